//! A load has all rows of the tables that its query reads, with their stored values, or is refused.

use super::desk::{Desk, rows};
use super::meaning::{no_candidate, on_every_replica, sql};
use crate::case::{Case, case};
use crate::shapes::TWO_BY_ONE;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, SHARDED};
use publication_e2e::error::Context;

pub const CASES: &[Case] = &[
    case("publish_source_without_a_distributed_table", TWO_BY_ONE, |s| Box::pin(local_tables(s))),
    case("publish_source_that_replicas_do_not_share", 2, |s| Box::pin(plain_copies(s))),
    case("publish_source_keeps_columns_that_are_left_out", TWO_BY_ONE, |s| Box::pin(left_out(s))),
];

const OTHER_ROWS: &str = "other servers have other rows";

async fn local_tables(s: &mut Stage) -> Result<()> {
    let (cluster, database) = (&s.env.cluster, &s.database);
    cluster.sharded_with_rows(database, "orders", &[2, 1], 0).await?;
    cluster.create_distributed(database, "orders_all", "orders", "id >= 3").await?;
    cluster.sharded_with_rows(database, "items", &[100, 100], 0).await?;
    cluster.create_with_engine(database, "regions", "ReplacingMergeTree").await?;
    sql(
        s,
        &[
            &format!("CREATE TABLE logged ON CLUSTER main ({COLUMNS}) ENGINE = Log"),
            "CREATE TABLE merged AS items ENGINE = Merge(currentDatabase(), '^items$')",
            "CREATE TABLE buffered AS items ENGINE = Buffer(currentDatabase(), items, 1, 9, 9, 9, 9, 9999, 9999)",
            "CREATE MATERIALIZED VIEW feed TO items AS SELECT * FROM orders WHERE 0",
            "CREATE VIEW below AS SELECT * FROM items WHERE id < {most:UInt64}",
            "SYSTEM STOP MERGES DB.regions",
        ],
    )
    .await?;
    for member in [0, 1] {
        cluster.sql(member, &format!("INSERT INTO {database}.logged VALUES ({member}, '')")).await?;
    }
    // The first shard has each region twice until a merge.
    for member in [0, 0, 1] {
        cluster.insert_on(member, database, "regions", 10, 0).await?;
    }
    let desk = Desk::new(s).await?;
    cluster.sql_everywhere("GRANT CREATE TEMPORARY TABLE ON *.* TO author").await?;
    for source in ["items", "logged", "merged", "merge('^items$')", "buffered", "feed", "below(most = 999)"] {
        desk.run(s, &["--query", &format!("SELECT * FROM {source}")], 1, OTHER_ROWS).await?;
    }
    s.published_by_shard(&[2, 1]).await?;
    sql(s, &["DROP VIEW feed"]).await?;

    let all_shards = format!("cluster('main', {database}.items)");
    desk.run(s, &["--query", "SELECT * FROM items"], 1, &all_shards).await?;
    let joined =
        format!("SELECT id, r.value AS value FROM orders_all AS o JOIN {database}.regions AS r USING id");
    for (query, by_shard) in [
        (format!("SELECT * FROM {all_shards}"), [3, 197]),
        ("SELECT * FROM regions FINAL".to_owned(), [3, 7]),
        (format!("{joined} SETTINGS final = 1"), [3, 7]),
    ] {
        let said = desk.run(s, &["--query", &query], 0, "Succeeded").await?;
        expect(&format!("a warning in\n{said}"), &said.contains("warning"), &false)?;
        s.published_by_shard(&by_shard).await?;
    }
    Ok(())
}

async fn plain_copies(s: &mut Stage) -> Result<()> {
    let (cluster, database) = (&s.env.cluster, &s.database);
    cluster.table_with_rows(database, "orders", 3, 0).await?;
    cluster.create_with_engine(database, "staged", "MergeTree").await?;
    let (desk, args) = (Desk::new(s).await?, ["--query", "SELECT * FROM staged"]);
    cluster.insert_on(0, database, "staged", 5, 0).await?;
    desk.run(s, &args, 0, "Loaded 5 rows").await?;
    cluster.insert_on(1, database, "staged", 5, 5).await?;
    desk.run(s, &args, 1, OTHER_ROWS).await?;
    cluster.create_distributed(database, "staged_all", "staged", "rand()").await?;
    let through_function = format!("SELECT * FROM cluster(main, {database}.staged)");
    for query in ["SELECT * FROM staged_all", &through_function] {
        desk.run(s, &["--query", query], 1, "on one replica of each shard").await?;
    }
    cluster.insert_on(0, database, "staged", 5, 5).await?;
    cluster.insert_on(1, database, "staged", 5, 0).await?;
    desk.run(s, &args, 0, "Succeeded").await?;
    desk.run(s, &["--query", "SELECT * FROM staged_all"], 0, "Loaded 10 rows").await?;
    on_every_replica(s, "SELECT count() FROM orders", "10").await
}

async fn left_out(s: &mut Stage) -> Result<()> {
    let create = format!(
        "CREATE TABLE orders ON CLUSTER main (id UInt64, value String DEFAULT 'new', token UInt64 MATERIALIZED rand64(), \
         twice UInt64 MATERIALIZED id * 2) ENGINE = {SHARDED} PARTITION BY id % 2 ORDER BY id"
    );
    let all = "CREATE TABLE orders_all ON CLUSTER main AS orders ENGINE = Distributed(main, currentDatabase(), orders, id >= 3)";
    sql(s, &[&create, all, &format!("INSERT INTO orders {}", rows(3))]).await?;
    // Only the other shard has a value that is not the default.
    s.env.cluster.sql(1, &format!("INSERT INTO {}.orders VALUES (4, 'new'), (5, 'own')", s.database)).await?;
    let desk = Desk::new(s).await?;
    crate::partitions::grant(s).await?;
    let stored = "SELECT id, value, token, twice FROM {db}.orders_all WHERE id > 0 ORDER BY id";
    let before = s.on_first(stored).await?;

    let refused: [(&[&str], &str); 3] = [
        (&["SELECT * FROM orders_all WHERE id > 0"], "Return `token` to keep them"),
        (&["SELECT id, token FROM orders_all"], "Return `value` to keep them"),
        (&["SELECT id, token FROM orders_all WHERE id % 2", "--partitions-from-data"], "Return `value`"),
    ];
    for (args, words) in refused {
        desk.run(s, &[&["--query"], args].concat(), 1, words).await?;
    }
    no_candidate(s).await?;
    let even = "SELECT id, token FROM orders_all WHERE id % 2 = 0";
    desk.run(s, &["--query", even, "--partitions-from-data"], 0, "Succeeded").await?;
    let whole = ["--query", "SELECT *, token FROM orders_all WHERE id > 0", "--name", "whole"];
    desk.run(s, &whole, 0, "Succeeded").await?;
    expect("the stored values", &s.on_first(stored).await?, &before)?;

    // The twin of the partitions may not have expired yet.
    let status = s.env.publication(&desk.space, "whole").await?["status"].take();
    let mut retained = status["retained"].as_array().into_iter().flatten();
    let own = retained.find(|kept| kept["operationId"] == status["operationId"]);
    let table = own.and_then(|kept| kept["table"].as_str()).context("the old table")?;
    let old_rows = format!("SELECT * FROM cluster(main, {}.{table})", s.database);
    desk.run(s, &["--query", &old_rows], 1, "Return `token` to keep them").await.map(drop)
}
