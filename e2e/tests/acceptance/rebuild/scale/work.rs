//! A statement's work must not grow with the table, with a part, with the database, or with the server's cores.

use super::query_log::{Work, at_most, now};
use super::{NEW, OLD, load, rows, succeeds_with};
use crate::rebuild::bed::USER;
use crate::rebuild::trial::{Table, Trial, set_profile};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use serde_json::json;

const ROWS: u64 = 1_000_000;
const NEW_ROWS: u64 = 2_000;

// proves: Y-5
pub async fn new_rows(s: &mut Stage) -> Result<()> {
    let work = remainder(s, "SYSTEM STOP MERGES {table}").await?;
    at_most("rows read for the remainder", work.read_rows, ROWS / 10)
}

/// Finding these rows takes a scan of the part's block numbers, but no set of its keys.
// proves: Y-5
pub async fn merged_rows(s: &mut Stage) -> Result<()> {
    let work = remainder(s, "OPTIMIZE TABLE {table} FINAL").await?;
    at_most("rows written for the remainder", work.written_rows, NEW_ROWS)?;
    at_most("bytes of memory for the remainder", work.peak_memory, 32 << 20)
}

/// The work for a few scattered keys that arrive after the bulk copy, and are followed by the statement `then`.
async fn remainder(s: &mut Stage, then: &str) -> Result<Work> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "accounts");
    let engine = "ReplacingMergeTree(amount)";
    trial.create(Table { engine, ..OLD }, Table { engine, ..NEW }).await?;
    load(&trial, &rows(ROWS)).await?;
    trial.start(json!({})).await?;
    trial.caught_up().await?;
    trial.change(json!({"suspend": true})).await?;
    trial.wait("suspended", |status| status["conditions"].to_string().contains("Suspended")).await?;

    let begun = now(&trial).await?;
    let scattered = format!("SELECT id * {} + 1, account, amount FROM ({})", ROWS / NEW_ROWS, rows(NEW_ROWS));
    load(&trial, &scattered).await?;
    trial.sql(then).await?;
    trial.change(json!({"suspend": false})).await?;
    succeeds_with(&trial, &format!("{} UNION ALL {scattered}", rows(ROWS))).await?;
    Work::since(&trial, begun).await
}

/// A pause reads the tables and their parts several times.
// proves: Y-6
pub async fn many_tables(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "crowded");
    trial.create(OLD, NEW).await?;
    for at in 0..100 {
        trial.sql(&format!("CREATE TABLE {{db}}.other_{at} AS {{table}}")).await?;
    }
    load(&trial, &rows(100)).await?;
    trial.start(json!({})).await?;
    succeeds_with(&trial, &rows(100)).await?;
    trial.sql("SYSTEM FLUSH LOGS").await?;
    let largest = "SELECT maxOrNull(read_rows) FROM system.query_log WHERE hasAll(tables, ['system.tables', 'system.detached_parts']) \
                   AND NOT has(tables, 'system.grants') AND query LIKE '%the_crowded_table%'";
    at_most("rows read for one look at the tables", trial.sql(largest).await?.trim().parse().unwrap(), 50)
}

// proves: Y-5
pub async fn many_threads(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let few = wide_table(s, 8).await?;
    let many = wide_table(s, 64).await?;
    set_profile(s, "NONE").await?;
    at_most("bytes of memory with 64 threads", many.peak_memory, few.peak_memory * 3 / 2)
}

async fn wide_table(s: &Stage, threads: u32) -> Result<Work> {
    // The last two settings give each thread a share of so small a table.
    let profile = format!(
        "max_threads = {threads}, max_insert_threads = {threads}, \
         merge_tree_min_rows_for_concurrent_read = 1, merge_tree_min_bytes_for_concurrent_read = 1"
    );
    set_profile(s, &profile).await?;
    let trial = Trial::new(s, &format!("threads_{threads}"));
    let attributes: String = (0..100).map(|n| format!(", attribute_{n} Nullable(String)")).collect();
    let columns = &format!("{}{attributes}", OLD.columns);
    let keys = "ORDER BY (id, account) SETTINGS index_granularity = 128";
    trial.create(Table { columns, keys, ..OLD }, Table { columns, ..NEW }).await?;
    let values: String = (0..100).map(|n| format!(", if(account = {n}, NULL, hex(id + {n}))")).collect();
    // These rows fit into one block of the INSERT. Whether two blocks are in memory together would be a matter of chance.
    let rows = format!("SELECT *{values} FROM ({})", rows(70_000));
    load(&trial, &rows).await?;
    trial.start(json!({})).await?;
    succeeds_with(&trial, &rows).await?;
    Work::of(&trial).await
}

/// In wide parts, one thread alone would need more than the default limit. The candidate asks for those, and must end with its own setting.
// proves: Y-2
pub async fn many_columns(s: &mut Stage) -> Result<()> {
    const LIMIT: u64 = 2 << 30;
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "wide");
    let attributes: String = (0..300).map(|n| format!(", attribute_{n} Nullable(UInt32)")).collect();
    let columns = &format!("{}{attributes}", OLD.columns);
    let keys = "ORDER BY (account, id) SETTINGS min_bytes_for_wide_part = 0";
    trial.create(Table { columns, ..OLD }, Table { columns, keys, ..NEW }).await?;
    let values: String = (0..300).map(|n| format!(", nullIf(toUInt32(account + {n}), 300)")).collect();
    let rows = format!("SELECT *{values} FROM ({})", rows(200_000));
    load(&trial, &rows).await?;
    let definitions = trial.definitions(&trial.candidate).await?;
    trial.start(json!({})).await?;
    succeeds_with(&trial, &rows).await?;
    trial.ends_as(&definitions).await?;
    expect("the limit in the status", &trial.ending().await?["memoryBytes"], &json!(LIMIT))?;
    at_most("bytes of memory", Work::of(&trial).await?.peak_memory, LIMIT)?;
    let inserts = format!(
        "SELECT DISTINCT Settings['max_memory_usage'], exception_code FROM system.query_log \
         WHERE user = '{USER}' AND query_kind = 'Insert' AND query LIKE '%{{db}}%attribute_299%'"
    );
    expect(
        "the limits and errors of the INSERTs",
        &trial.sql(&inserts).await?.trim(),
        &&*format!("{LIMIT}\t0"),
    )
}

// proves: Y-2
pub async fn large_part(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let small = ordered_copy(s, ROWS / 5).await?;
    let large = ordered_copy(s, ROWS).await?;
    at_most("bytes of memory for five times the rows", large.peak_memory, small.peak_memory * 2)?;
    at_most("rows read by one statement", large.largest_read, small.largest_read * 2)
}

/// Without a version column, the order of the copy decides which row wins.
async fn ordered_copy(s: &Stage, count: u64) -> Result<Work> {
    let trial = Trial::new(s, &format!("rows_{count}"));
    let columns = &format!("{}, body String", OLD.columns);
    let engine = "ReplacingMergeTree";
    trial.create(Table { columns, engine, ..OLD }, Table { columns, engine, ..NEW }).await?;
    let rows = format!("SELECT *, repeat(hex(id), 16) FROM ({})", rows(count));
    load(&trial, &rows).await?;
    trial.sql("OPTIMIZE TABLE {table} FINAL").await?;
    // Each thread needs memory of its own, and the smaller table would not keep several busy.
    trial.start(json!({"maxChunkRows": ROWS / 10, "maxThreads": 1})).await?;
    succeeds_with(&trial, &rows).await?;
    Work::of(&trial).await
}

/// Each chunk leaves a part, and merges begin only while the copy rests. They go row by row, so that further chunks arrive meanwhile.
// proves: Y-2
pub async fn many_chunks(s: &mut Stage) -> Result<()> {
    const CHUNK_ROWS: u64 = 2_000;
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "sums");
    let (engine, rows) = ("SummingMergeTree(amount)", rows(135 * CHUNK_ROWS));
    let keys = "ORDER BY (account, id) SETTINGS merge_max_block_size = 1";
    trial.create(Table { engine, ..OLD }, Table { engine, keys, ..NEW }).await?;
    load(&trial, &rows).await?;
    trial.start(json!({"maxChunkRows": CHUNK_ROWS})).await?;
    for chunks in [64, 128] {
        trial
            .wait("64 more chunks", |status| status["rowsCopied"].as_u64() >= Some(chunks * CHUNK_ROWS))
            .await?;
    }
    trial.caught_up().await?;
    let parts = trial.sql(&format!("SELECT uniqExact(_part) FROM {{db}}.{}", trial.candidate)).await?;
    at_most("parts of the candidate", parts.trim().parse().unwrap(), 100)?;
    succeeds_with(&trial, &rows).await?;
    at_most("rows written", Work::of(&trial).await?.written_rows, 135 * CHUNK_ROWS)?;
    let started = format!(
        "SELECT count() > 0 FROM clusterAllReplicas(main, system.query_log) \
         WHERE user = '{USER}' AND type = 'QueryFinish' AND query LIKE 'OPTIMIZE%{{db}}%'"
    );
    expect("whether the rebuild has started a merge", &trial.sql(&started).await?.trim(), &"1")
}
