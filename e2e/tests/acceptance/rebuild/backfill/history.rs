//! Targets that know more than their sources.

use crate::rebuild::bed::LONG;
use crate::rebuild::trial::{Table, Trial, has_outcome, same_rows, stops_with};
use crate::stage::Stage;
use publication_e2e::Result;
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use serde_json::json;

const SOURCE: Table = Table {
    columns: "id UInt64, site UInt32, at DateTime('UTC'), bytes UInt32",
    engine: "MergeTree",
    keys: "PARTITION BY toYYYYMM(at) ORDER BY (site, at)",
};
const DAILY: Table = Table {
    columns: "day Date, site UInt32, views UInt64, traffic UInt64",
    engine: "SummingMergeTree",
    keys: "PARTITION BY toYYYYMM(day) ORDER BY (site, day)",
};
const QUERY: &str = "SELECT toDate(at) AS day, site, count() AS views, sum(bytes) AS traffic FROM {table}_raw GROUP BY day, site";
const READ: &str = "SELECT * FROM {table} FINAL";

/// They are in January and February.
fn page_views(first: u64, rows: u64) -> String {
    let at = "toDateTime('2026-01-29', 'UTC') + number * 7919 % 500009";
    format!("SELECT number, number % 5, {at}, number % 1000 FROM numbers({first}, {rows})")
}

/// A client corrects January in the target just before the pause.
// proves: Y-13
pub async fn late_correction(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "corrected");
    trial.create_rollup(DAILY, SOURCE).await?;
    trial.create_beside("_wanted", DAILY).await?;
    trial.create_views("_wanted", &[QUERY]).await?;
    // February lacks these rows, so it has to be recomputed.
    let in_february = "number * 7919 % 500009 > 300000";
    trial.sql(&format!("INSERT INTO {{table}}_raw {} WHERE {in_february}", page_views(0, 500))).await?;
    trial.create_views("", &[QUERY]).await?;
    trial.sql(&format!("INSERT INTO {{table}}_raw {}", page_views(500, 2_000))).await?;

    let pause = format!("{}_raw` MODIFY SETTING max_parts", trial.target);
    let held = s.env.rule(Rule::new(Fault::HoldRequest).kind(StatementKind::Alter).containing(pause))?;
    trial.start_with_only(json!({"backfill": {}})).await?;
    held.reached(1, LONG).await?;
    for table in ["{table}", "{table}_wanted"] {
        trial.sql(&format!("INSERT INTO {table} VALUES ('2026-01-30', 1, 1, 0)")).await?;
    }
    held.release();
    let status = trial.outcome().await?;
    stops_with(&status, "Blocked", "LostHistory")?;
    stops_with(&status, "Blocked", "shrink")?;
    stops_with(&status, "Blocked", "of the target: 202601")?;

    // After that write, the table no longer counts as new.
    trial.change(json!({"backfill": {"keepPartitions": ["202601"]}, "accept": ["RecomputedValues"]})).await?;
    has_outcome(&trial.ending().await?, &["Succeeded"])?;
    trial.has_rows(READ, "SELECT * FROM {table}_wanted FINAL").await
}

/// The first backfill takes its mark off the source while the second is suspended, and a merge then loses the block numbers.
// proves: Y-2, Y-12
pub async fn shared_source(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let (first, second) = (Trial::new(s, "first"), Trial::new(s, "second"));
    first.create_rollup(DAILY, Table { keys: "ORDER BY id", ..SOURCE }).await?;
    second.create(DAILY, DAILY).await?;
    let source = format!("{}_raw", first.target);
    let (query, before) =
        (QUERY.replace("{table}_raw", &format!("{{db}}.{source}")), first.definitions(&source).await?);
    first.sql(&format!("INSERT INTO {{table}}_raw {}", page_views(0, 1_000))).await?;
    for trial in [&first, &second] {
        trial.create_views("", &[&query]).await?;
        trial.start(json!({"backfill": {}})).await?;
        trial.caught_up().await?;
    }
    second.suspend().await?;
    has_outcome(&first.switch().await?, &["Succeeded"])?;
    first.sql(&format!("INSERT INTO {{table}}_raw {}", page_views(1_000, 10))).await?;
    first.sql("OPTIMIZE TABLE {table}_raw FINAL").await?;
    second.change(json!({"suspend": false})).await?;
    has_outcome(&second.switch().await?, &["Succeeded"])?;
    for trial in [&first, &second] {
        trial.has_rows(READ, &query).await?;
    }
    same_rows(0, first.definitions(&source).await?.iter(), before.iter())
}
