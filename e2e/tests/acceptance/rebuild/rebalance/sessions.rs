//! A CollapsingMergeTree of sessions, as in Plausible. Each page view cancels the state of its session, and inserts the next one.

use crate::rebuild::trial::{Table, Trial, has_outcome, same_rows};
use crate::stage::Stage;
use publication_e2e::Result;

const SESSIONS: Table = Table {
    columns: "session UInt64, site UInt32, start DateTime('UTC'), views UInt32, exit_page Nullable(String), sign Int8",
    engine: "CollapsingMergeTree(sign)",
    keys: "PARTITION BY toYYYYMM(start) ORDER BY (site, toDate(start), session)",
};
const READS: [&str; 2] = [
    "SELECT * FROM {table} FINAL",
    "SELECT session, sum(sign) AS live, sum(sign * views) AS total FROM {table} GROUP BY session HAVING live != 0 OR total != 0",
];

/// The sessions have up to seven page views. After its last one, every fifth session is deleted.
async fn page_view(trial: &Trial<'_>, nth: u64) -> Result<()> {
    let rows = format!(
        "SELECT number, number % 9, toDateTime('2026-01-28', 'UTC') + number * 200, {nth} - (sign < 0) AS views, \
         nullIf(toString(views % 3), '0'), sign FROM numbers(2500) ARRAY JOIN [-1, 1] AS sign \
         WHERE views BETWEEN 1 AND (1 + number % 7 AS last) AND ({nth} <= last OR number % 5 = 0)"
    );
    for (suffix, sign) in [("", -1), ("", 1), ("_wanted", -1), ("_wanted", 1)] {
        trial.insert_through(suffix, &format!("{rows} AND sign = {sign}")).await?;
    }
    Ok(())
}

/// With another sharding key, each shard gives rows to the other one. Its parts have both those and the updates of arriving keys.
// proves: Y-14
pub async fn updated_on_their_new_shards(s: &mut Stage) -> Result<()> {
    s.allow_rebalances().await?;
    let trial = &Trial::new(s, "sessions");
    trial.create(SESSIONS, SESSIONS).await?;
    trial.create_beside("_wanted", SESSIONS).await?;
    trial.distribute("_wanted", "session").await?;
    for (nth, key) in [(1, "site"), (2, "site"), (3, "session")] {
        trial.distribute("", key).await?;
        page_view(trial, nth).await?;
    }
    trial.sync("{table}").await?;
    trial.sql_everywhere("OPTIMIZE TABLE {table} PARTITION 202601 FINAL").await?;
    for table in ["{table}", "{table}_wanted"] {
        trial.sql_everywhere(&format!("DELETE FROM {table} WHERE session % 35 = 7")).await?;
    }

    let held = trial.hold_chunk(3)?;
    trial.start(trial.rebalance(&["MixedReads", "RepeatedInserts"])).await?;
    trial.copied_until(&held).await?;
    page_view(trial, 4).await?;
    held.release();
    trial.caught_up().await?;
    page_view(trial, 5).await?;
    has_outcome(&trial.switch().await?, &["Succeeded"])?;
    page_view(trial, 6).await?;

    trial.sync("{table}_wanted").await?;
    for statement in ["SELECT 1", "OPTIMIZE TABLE {table} FINAL"] {
        trial.sql_everywhere(statement).await?;
        for read in READS {
            let wanted = trial.read_everywhere(&read.replace("{table}", "{table}_wanted")).await?;
            for (member, found) in trial.read_everywhere(read).await?.iter().enumerate() {
                same_rows(member, found.lines(), wanted[member].lines())?;
            }
        }
    }
    Ok(())
}
