//! A small event must cost little, and a table may have thousands of partitions.

use super::query_log::{Work, at_most};
use super::{NEW, OLD, load, rows, succeeds_with};
use crate::rebuild::PAUSED;
use crate::rebuild::bed::{LONG, USER};
use crate::rebuild::trial::{SMALL_THRESHOLDS, Table, Trial, has_outcome, stops_with};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use serde_json::json;

const MEMORY_LIMIT_EXCEEDED: u16 = 241;
const REPLACING: &str = "ReplacingMergeTree";

/// Eight INSERTs fail, and then there is memory again.
// proves: Y-2, Y-15
pub async fn lack_of_memory(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "short");
    trial.create(Table { engine: REPLACING, ..OLD }, Table { engine: REPLACING, ..NEW }).await?;
    load(&trial, &rows(1_000)).await?;
    let rule = Rule::new(Fault::Exception(MEMORY_LIMIT_EXCEEDED)).kind(StatementKind::Insert);
    let _failing = s.env.rule(rule.containing(&trial.candidate).containing("'too late'").times(8))?;
    trial.start(json!({})).await?;
    succeeds_with(&trial, &rows(1_000)).await?;
    trial.sql("SYSTEM FLUSH LOGS").await?;
    let comparisons = format!(
        "SELECT query LIKE '% FINAL %', Settings['max_threads'] FROM system.query_log \
         WHERE user = '{USER}' AND query LIKE '%__our_differs%{{db}}%' AND read_rows >= 1000"
    );
    trial.has_rows(&comparisons, "SELECT 1, '4'").await
}

/// One row is larger than the memory limit. The rebuild continues once that is raised.
// proves: Y-2
pub async fn row_over_the_limit(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|cluster| cluster["spec"]["checks"] = json!({"maxMemoryBytes": 64 << 20})).await?;
    let trial = Trial::new(s, "huge");
    let columns = &format!("{}, body String", OLD.columns);
    trial.create(Table { columns, ..OLD }, Table { columns, ..NEW }).await?;
    let rows = format!("SELECT *, repeat(repeat('x', 100), if(id = 4, 1000000, 1)) FROM ({})", rows(10));
    load(&trial, &rows).await?;
    trial.start(json!({})).await?;
    stops_with(&trial.outcome().await?, "Blocked", "checks.maxMemoryBytes")?;
    let raised = json!({"spec": {"checks": {"maxMemoryBytes": 2_u64 << 30}}});
    s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &raised).await?;
    trial.change(json!({"cutover": "Automatic"})).await?;
    has_outcome(&trial.ending().await?, &["Succeeded"])?;
    trial
        .has_rows(
            "SELECT id, length(body) FROM {table}",
            "SELECT 2 * number, if(number = 2, 100000000, 100) FROM numbers(10)",
        )
        .await
}

/// The candidate has merged the first slices of a part, and then that part merges. No row may be there twice, also without FINAL.
// proves: Y-2, Y-3
pub async fn merged_slices(s: &mut Stage) -> Result<()> {
    s.use_test_build().await?;
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "sliced");
    let keys = "ORDER BY (id, account) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1";
    trial.create(Table { engine: REPLACING, keys, ..OLD }, Table { engine: REPLACING, ..NEW }).await?;
    load(&trial, &format!("SELECT id + 1, account, amount FROM ({})", rows(2_000))).await?;
    load(&trial, &rows(6_000)).await?;
    let held = trial.hold_chunk(3)?;
    trial.start_annotated(SMALL_THRESHOLDS, json!({"maxChunkRows": 2_000})).await?;
    held.reached(1, LONG).await?;
    // The operator proves this chunk before it sees the change.
    trial.change(json!({"suspend": true})).await?;
    held.release();
    trial.suspend().await?;
    trial.has_rows("SELECT count() FROM {table}__pub_new", "SELECT 6000").await?;
    trial.sql("OPTIMIZE TABLE {table}__pub_new FINAL").await?;
    // A new version and a DELETE concern rows of the first slices.
    load(&trial, "SELECT 2, 1, 777").await?;
    trial.sql("OPTIMIZE TABLE {table} FINAL").await?;
    trial.sql("DELETE FROM {table} WHERE id = 4").await?;
    trial.sql("CREATE TABLE {db}.wanted ENGINE = Memory AS SELECT * FROM {table} FINAL").await?;
    trial.change(json!({"suspend": false})).await?;
    has_outcome(&trial.switch().await?, &["Succeeded"])?;
    trial.has_rows("SELECT * FROM {table}", "SELECT * FROM {db}.wanted").await?;
    at_most("rows written", Work::of(&trial).await?.written_rows, 14_000)
}

/// An UPDATE is killed after it has changed one part. The next DELETE seems to explain that part's new name.
// proves: Y-15
pub async fn killed_update(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "killed");
    let engine = "ReplicatedMergeTree('/clickhouse/tables/{uuid}', 'r1')";
    let keys = "PARTITION BY intDiv(id, 1000) ORDER BY id";
    trial.create(Table { engine, keys, ..OLD }, Table { engine, ..NEW }).await?;
    load(&trial, &rows(1_000)).await?;
    trial.start(json!({})).await?;
    trial.caught_up().await?;
    trial.suspend().await?;
    let update = "ALTER TABLE {table} UPDATE amount = throwIf(id >= 1000) WHERE 1";
    trial.sql_with(0, &format!("{update} SETTINGS mutations_sync = 0"), &[]).await?;
    trial.until_true("SELECT countIf(amount = 0) = 500 FROM {table}").await?;
    trial.sql("KILL MUTATION WHERE database = '{db}' SETTINGS log_queries = 0").await?;
    trial.sql("DELETE FROM {table} WHERE id IN (2, 1002)").await?;
    trial.change(json!({"suspend": false})).await?;
    let wanted = format!(
        "SELECT id, account, if(id < 1000, 0, amount) FROM ({}) WHERE id NOT IN (2, 1002)",
        rows(1_000)
    );
    succeeds_with(&trial, &wanted).await
}

/// The writers do not wait while a large table repeats a DELETE. The switch takes a second pause.
// proves: Y-3
pub async fn delete_in_the_pause(s: &mut Stage) -> Result<()> {
    s.use_test_build().await?;
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "erased");
    trial.create(OLD, NEW).await?;
    load(&trial, &rows(1_000_000)).await?;
    trial.start_annotated(SMALL_THRESHOLDS, json!({"maxPauseSeconds": 20})).await?;
    let pause = trial.switch_until(StatementKind::Update, PAUSED).await?;
    trial.sql("DELETE FROM {table} WHERE id = 4").await?;
    pause.remove();
    succeeds_with(&trial, &format!("SELECT * FROM ({}) WHERE id != 4", rows(1_000_000))).await?;
    expect("the pauses", &trial.ending().await?["pauseMilliseconds"].as_array().map(Vec::len), &Some(2))
}

// proves: Y-2
pub async fn daily_partitions(s: &mut Stage) -> Result<()> {
    let [old, new] = ["toYYYYMMDD", "toYYYYMM"]
        .map(|it| format!("PARTITION BY {it}(toDate(10000 + intDiv(id, 2))) ORDER BY id"));
    partitions(s, &old, &new, 5_000).await
}

/// The ids of these partitions are hashes, so the record is longer than the default `max_query_size`.
// proves: Y-2
pub async fn large_record(s: &mut Stage) -> Result<()> {
    partitions(s, "PARTITION BY toString(id) ORDER BY id", NEW.keys, 6_000).await?;
    let longest = "SELECT max(length(payload)) > 262144 FROM publication.publication_authority";
    s.everywhere_gives(longest, "1").await
}

/// Each row has a partition of its own.
async fn partitions(s: &mut Stage, old: &str, new: &str, count: u64) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "many");
    trial.create(Table { keys: old, ..OLD }, Table { keys: new, ..OLD }).await?;
    let insert = format!("INSERT INTO {{table}} {}", rows(count));
    trial.sql_with(0, &insert, &[("max_partitions_per_insert_block", "0")]).await?;
    trial.start(json!({})).await?;
    succeeds_with(&trial, &rows(count)).await
}
