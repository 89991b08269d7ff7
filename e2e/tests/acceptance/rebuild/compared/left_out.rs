//! What guards the rows and columns that the comparison leaves out.

use super::live::{MERGE, PLAIN};
use crate::rebuild::trial::{Table, Trial, has_outcome};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::proxy::{Rewriter, Statement, StatementKind};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Counts the chunks, and lets the second lose half of its rows.
#[derive(Default)]
struct Leak(AtomicUsize);

impl Rewriter for Leak {
    fn rewrite(&self, Statement { kind, text, .. }: &Statement) -> Option<String> {
        let is_copy = *kind == StatementKind::Insert && text.contains("'too late'");
        (is_copy && self.0.fetch_add(1, Ordering::SeqCst) == 1)
            .then(|| text.replace("WHERE _partition_id", "WHERE id % 2 = 0 AND _partition_id"))
    }
}

// proves: Y-5
pub async fn expiring_rows(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.one_operator().await?;
    let (trial, leak) = (Trial::new(s, "sessions"), Arc::new(Leak::default()));
    s.env.proxies.iter().for_each(|proxy| proxy.rewrite_with(&leak));
    let [old, new] = ["ORDER BY id TTL at", "ORDER BY user_id TTL at"].map(|keys| Table { keys, ..PLAIN });
    trial.create(old, new).await?;
    trial.sql("INSERT INTO {table} SELECT number, 1, now() + 1800 FROM numbers(100)").await?;
    trial.start(json!({})).await?;
    trial.caught_up().await?;
    trial.sql("INSERT INTO {table} SELECT number, 1, now() + 1800 FROM numbers(100, 100)").await?;
    has_outcome(&trial.switch().await?, &["Succeeded"])?;
    trial.has_rows("SELECT id FROM {table}", "SELECT number FROM numbers(200)").await?;
    expect("a chunk was copied again", &(leak.0.load(Ordering::SeqCst) > 2), &true)
}

/// The TTL drops a partition of the old table while the EXCHANGE is on its way.
// proves: Y-8
pub async fn expiry_before_the_audit(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    for (name, engine) in [("plain", "MergeTree"), ("replacing", "ReplacingMergeTree")] {
        let trial = Trial::new(s, name);
        let keys = ["(id, at)", "(at, id)"].map(|key| format!("PARTITION BY user_id ORDER BY {key} TTL at"));
        let [old, new] = keys.each_ref().map(|keys| Table { keys, engine, ..PLAIN });
        trial.create(old, new).await?;
        trial.sql("SYSTEM STOP TTL MERGES {table}").await?;
        trial.sql("INSERT INTO {table} SELECT number, number % 2, now() + [-60, 900000][number % 2 + 1] FROM numbers(100)").await?;
        trial.start(json!({})).await?;
        let exchange = trial.switch_until(StatementKind::Exchange, "").await?;
        trial.sql("SYSTEM START TTL MERGES {table}").await?;
        trial.until_true("SELECT count() = 50 FROM {table}").await?;
        exchange.release();
        has_outcome(&trial.ending().await?, &["Succeeded"])?;
        trial.has_rows("SELECT count() FROM {table} WHERE user_id = 1", "SELECT 50").await?;
    }
    s.unmarked().await
}

/// The dropped part has no key of its own, and its array is not compared. The other partition is copied only once.
// proves: Y-15
pub async fn dropped_part(s: &mut Stage) -> Result<()> {
    const COPY_OF_2025: &str = "SELECT toInt64(splitByChar('_', _part)[2]) FROM {copy} WHERE year = 2025";
    s.allow_rebuilds(|_| {}).await?;
    s.one_operator().await?;
    let trial = Trial::new(s, "tags");
    let old = Table {
        columns: "year UInt16, id UInt64, tags SimpleAggregateFunction(groupUniqArrayArray, Array(UInt8))",
        engine: "AggregatingMergeTree",
        keys: "PARTITION BY year ORDER BY (year, id) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1",
    };
    trial.create(old, Table { keys: "PARTITION BY year ORDER BY (id, year)", ..old }).await?;
    for row in ["2025, 1, [0]", "2026, 1, [1]", "2026, 1, [2]", "2026, 1, [3]"] {
        trial.sql(&format!("INSERT INTO {{table}} VALUES ({row})")).await?;
    }
    let middle = trial.sql("SELECT _part FROM {table} WHERE tags = [2]").await?;
    trial.start(json!({})).await?;
    trial.until_true("SELECT uniqArray(tags) = 4 FROM {table}__pub_new").await?;
    trial.suspend().await?;
    let first_block = trial.sql(&COPY_OF_2025.replace("{copy}", "{table}__pub_new")).await?;
    trial.sql(&format!("ALTER TABLE {{table}} DROP PART '{}'", middle.trim())).await?;
    trial.sql(MERGE).await?;
    trial.change(json!({"suspend": false})).await?;
    has_outcome(&trial.switch().await?, &["Succeeded"])?;
    trial.has_rows("SELECT arrayJoin(tags) FROM {table} FINAL", "SELECT arrayJoin([0, 1, 3])").await?;
    trial.has_rows(&COPY_OF_2025.replace("{copy}", "{table}"), &format!("SELECT {first_block}")).await
}
