//! A replicated table stores or drops repeated inserts as the plain one did, also after the application's migration has run again.

use crate::rebuild::defined::command::without_login;
use crate::stage::{Stage, expect};
use publication_e2e::Result;

const PLAIN: &str = "(id UInt64) ENGINE = MergeTree ORDER BY id";

impl Stage {
    async fn replicated_events(&mut self, definition: &str) -> Result<()> {
        self.allow_replicate().await?;
        self.create("TABLE", "events", definition).await?;
        self.replicate_says("events", 0, &[]).await.map(drop)
    }

    /// Runs the migration as a Job would, and expects it to succeed with these words.
    async fn migrate(&self, definition: &str, words: &str) -> Result<String> {
        let file = self.env.work.write("events.sql", format!("CREATE TABLE events {definition}"))?;
        let (file, table) = (file.display().to_string(), format!("{}.events", self.database));
        let args = ["rebuild", &table, "--definition", &file, "--if-changed", "--yes", "--max-pause", "60s"];
        without_login(self, &args, 0, words).await
    }

    /// The definition is that of the table, both for the operator and for the command with a ClickHouse login.
    async fn is_unchanged_by(&self, definition: &str) -> Result<()> {
        self.migrate(definition, "Nothing was copied").await?;
        let file = self.env.work.write("events.sql", format!("CREATE TABLE events {definition}"))?;
        let args = ["events", "--definition", &file.display().to_string(), "--if-changed"];
        self.rebuild_command(&args, 0, &["Nothing was copied"]).await
    }

    async fn stores_of_three(&self, id: u64, wanted: &str) -> Result<()> {
        for _ in 0..3 {
            self.on_first(&format!("INSERT INTO {{db}}.events SETTINGS async_insert = 0 VALUES ({id})"))
                .await?;
        }
        let count = format!("SELECT count() FROM {{db}}.events WHERE id = {id}");
        expect("equal rows on the first member", &self.on_first(&count).await?.as_str(), &wanted)?;
        self.everywhere_gives(&count, wanted).await
    }
}

// proves: Y-16, Y-21
pub async fn after_a_migration(s: &mut Stage) -> Result<()> {
    const WARNING: &str = "drops an insert that equals a recent one";
    s.replicated_events(PLAIN).await?;
    s.is_unchanged_by(PLAIN).await?;
    s.stores_of_three(1, "3").await?;

    let said = s.migrate(&PLAIN.replace("BY id", "BY tuple()"), "has its new definition").await?;
    expect(&said, &said.contains(WARNING), &false)?;
    s.stores_of_three(2, "3").await?;

    let replicated = PLAIN.replace("MergeTree", "ReplicatedMergeTree");
    s.migrate(&replicated, "has its new definition").await?;
    s.stores_of_three(3, "3").await?;
    s.migrate(&format!("{replicated} SETTINGS replicated_deduplication_window = 50"), WARNING).await?;
    s.stores_of_three(6, "1").await?;
    s.is_unchanged_by(PLAIN).await?;

    s.migrate(
        &format!("{replicated} SETTINGS replicated_deduplication_window = 0"),
        "has its new definition",
    )
    .await?;
    s.stores_of_three(4, "3").await?;

    s.migrate(&format!("{PLAIN} SETTINGS non_replicated_deduplication_window = 50"), WARNING).await?;
    s.stores_of_three(5, "1").await
}

// proves: Y-16, Y-21
pub async fn with_a_window(s: &mut Stage) -> Result<()> {
    let windowed = format!("{PLAIN} SETTINGS non_replicated_deduplication_window = 50");
    s.replicated_events(&windowed).await?;
    let years = "SELECT arrayMap(it -> intDiv(toUInt64(it), 365 * 86400), extractAll(engine_full, 'window_seconds[a-z_]* = ([0-9]+)')) \
                 FROM system.tables WHERE database = '{db}' AND name = 'events'";
    expect("how long both windows last", &s.on_first(years).await?.as_str(), &"[100,100]")?;
    s.is_unchanged_by(&windowed).await?;
    s.stores_of_three(1, "1").await?;

    s.is_unchanged_by(PLAIN).await?;
    s.migrate(&format!("{PLAIN} SETTINGS non_replicated_deduplication_window = 0"), "has its new definition")
        .await?;
    s.stores_of_three(2, "3").await
}
