//! What the command makes the server do, by its query log.

use crate::database::Database;
use crate::expected::require;
use publication_e2e::Result;
use serde_json::json;

const ROWS: u64 = 200_000;

/// `changed` is the condition for the rows with another amount.
async fn orders(db: &Database, table: &str, changed: &str) -> Result<()> {
    db.sql(&format!(
        "CREATE TABLE {table} (id UInt64, day Date, amount UInt32) ENGINE = MergeTree PARTITION BY toYYYYMM(day) ORDER BY id;
        INSERT INTO {table} SELECT number, toDate('2026-01-01') + number % 90, number + ({changed}) FROM numbers({ROWS})"
    ))
    .await
    .map(drop)
}

fn reads(table: &str) -> String {
    format!("is_initial_query AND has(tables, '$db.{table}')")
}

async fn has_only_read(db: &Database) -> Result<()> {
    let others = db
        .logged("count()", "query_kind NOT IN ('Select', 'Describe', 'Explain', 'Show') OR written_rows > 0");
    require(others.await? == 0, "only reads in the query log")
}

pub async fn equal_tables_once(db: Database) -> Result<()> {
    orders(&db, "a", "0").await?;
    orders(&db, "b", "0").await?;
    db.diff("$db.a $db.b --max-threads 1", json!({"exit": 0})).await?;
    for table in ["a", "b"] {
        let read = db.logged("sum(read_rows)", &reads(table)).await?;
        require(
            (ROWS..ROWS * 11 / 10).contains(&read),
            &format!("one read of {table}, but {read} rows were read"),
        )?;
        let unlimited =
            format!("{} AND read_rows >= {ROWS} AND Settings['max_threads'] != '1'", reads(table));
        require(db.logged("count()", &unlimited).await? == 0, "reads with one thread")?;
    }
    has_only_read(&db).await
}

pub async fn do_not_grow(db: Database) -> Result<()> {
    orders(&db, "old", "0").await?;
    let mut queries = Vec::new();
    for (table, every) in [("one", ROWS), ("thousand", 200), ("many", 20), ("every", 1)] {
        orders(&db, table, &format!("number % {every} = 0")).await?;
        let outcome = db.run(&format!("$db.old $db.{table} --show 10 -o json")).await?;
        outcome.exits_with(1)?;
        let (report, planted) = (&outcome.json()?["tables"][0], ROWS / every);
        let changed = report["changed"].as_u64().unwrap_or_default();
        let is_bound = planted > 1000 && report["atLeast"] == true && (1..=planted).contains(&changed);
        let is_exact = report["atLeast"] == false && changed == planted;
        outcome.require(is_exact || is_bound, &format!("{planted} changed rows, or a lower bound"))?;
        outcome.require(report["onlyLeft"] == 0 && report["onlyRight"] == 0, "only changed rows")?;
        queries.push(db.logged("count()", &reads(table)).await?);
    }
    let is_level = queries[0] > 0 && queries.iter().all(|count| *count <= queries[0]);
    require(is_level, &format!("no more reads than for one difference, found {queries:?}"))?;
    has_only_read(&db).await
}
