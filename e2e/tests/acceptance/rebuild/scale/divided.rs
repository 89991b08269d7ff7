//! A large table is scanned and compared in samples and ranges of its keys, which must hide nothing.

use super::query_log::at_most;
use super::{OLD, load, rows};
use crate::rebuild::bed::{LONG, USER};
use crate::rebuild::trial::{SMALL_THRESHOLDS, Table, Trial, has_outcome, stops_with};
use crate::stage::Stage;
use publication_e2e::Result;
use publication_e2e::proxy::{Fault, Rule};
use serde_json::json;

const MEMORY_LIMIT_EXCEEDED: u16 = 241;
const REPLACING: Table = Table {
    engine: "ReplacingMergeTree",
    keys: "ORDER BY (id, account) SETTINGS index_granularity = 1024",
    ..OLD
};

/// The sample misses the one row that occurs twice. FINAL would show it, but lacks memory, so both tables are grouped.
// proves: Y-11, Y-15
pub async fn joined_key(s: &mut Stage) -> Result<()> {
    s.use_test_build().await?;
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "joined");
    trial.create(OLD, REPLACING).await?;
    load(&trial, &rows(100_000)).await?;
    load(&trial, "SELECT 2, 1, 2").await?;
    let rule =
        Rule::new(Fault::Exception(MEMORY_LIMIT_EXCEEDED)).containing(" FINAL ").containing("IN ('all'");
    let failing = s.env.rule(rule.times(3))?;
    trial.start_annotated(SMALL_THRESHOLDS, json!({})).await?;
    failing.reached(3, LONG).await?;
    stops_with(&trial.switch().await?, "Failed", "some rows have the same sorting key")
}

/// A row policy hides the same rows from the copy and from the comparison, and is gone before the survey for the pause.
// proves: Y-15
pub async fn row_policy(s: &mut Stage) -> Result<()> {
    s.use_test_build().await?;
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "filtered");
    trial.create(OLD, REPLACING).await?;
    load(&trial, &rows(200_000)).await?;
    let held = trial.hold_chunk(1)?;
    trial
        .start_annotated(SMALL_THRESHOLDS, json!({"accept": ["Deduplication"], "maxChunkRows": 100_000}))
        .await?;
    held.reached(1, LONG).await?;
    trial.sql(&format!("CREATE ROW POLICY hiding ON {{table}} USING id != 300000 TO {USER}")).await?;
    held.release();
    stops_with(&trial.outcome().await?, "Blocked", "a row policy hides")?;
    trial.sql("SYSTEM FLUSH LOGS").await?;
    at_most("rows compared under the policy", read_by(&trial, "__our_differs").await?, 0)?;
    trial.sql("DROP ROW POLICY hiding ON {table}").await?;
    trial.change(json!({"cutover": "Automatic"})).await?;
    has_outcome(&trial.ending().await?, &["Succeeded"])?;
    trial.has_rows("SELECT count() FROM {table} FINAL", "SELECT 200000").await
}

/// The ranges narrow the reads of every shard.
// proves: Y-11, Y-14, Y-15
pub async fn across_shards(s: &mut Stage) -> Result<()> {
    const ROWS: u64 = 400_000;
    s.use_test_build().await?;
    s.allow_rebuilds(|_| {}).await?;
    s.grant_besides("--rebalance").await?;
    let trial = Trial::new(s, "spread");
    trial.create(REPLACING, REPLACING).await?;
    let engine = format!("Distributed(main, {{db}}, {}, intDiv(id, 2))", trial.target);
    trial.sql_everywhere(&format!("CREATE TABLE {{table}}_all AS {{table}} ENGINE = {engine}")).await?;
    load(&trial, &rows(ROWS)).await?;
    let rebalance = json!({"distributed": format!("{}_all", trial.target)});
    let spec = json!({"rebalance": rebalance, "accept": ["MixedReads", "Deduplication"]});
    trial.start_annotated(SMALL_THRESHOLDS, spec).await?;
    has_outcome(&trial.switch().await?, &["Succeeded"])?;
    let checksum =
        |shard: &str| format!("SELECT count(), sum(cityHash64(toUInt64({shard}), id, account, amount))");
    let wanted = format!("{} FROM ({})", checksum("intDiv(id, 2) % 2 + 1"), rows(ROWS));
    trial.has_rows(&format!("{} FROM {{table}}_all", checksum("_shard_num")), &wanted).await?;
    trial.sql("SYSTEM FLUSH LOGS").await?;
    at_most("rows scanned", read_by(&trial, "__our_variant").await?, ROWS * 11 / 10)?;
    at_most("rows compared", read_by(&trial, "__our_differs").await?, ROWS * 23 / 10)
}

/// The rows that the queries with this text have read for the first server.
async fn read_by(trial: &Trial<'_>, text: &str) -> Result<u64> {
    let query = format!(
        "SELECT sum(read_rows) FROM system.query_log WHERE user = '{USER}' AND is_initial_query AND query LIKE '%{text}%{{db}}%'"
    );
    Ok(trial.sql(&query).await?.trim().parse().unwrap())
}
