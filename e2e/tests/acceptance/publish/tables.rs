//! `publish` creates a target, changes its columns, and finds the partitions itself.

use super::desk::{Desk, ends, rows};
use super::meaning::{during_a_load, no_candidate, on_every_replica, sql};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, SHARDED};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use serde_json::{Value, json};

/// Leaves out the old tables that are kept for a rollback.
const TABLES: &str = "SELECT name FROM system.tables WHERE database = currentDatabase() \
                      AND NOT startsWith(name, 'orders__retired_') ORDER BY name";

fn columns(table: &str) -> String {
    format!(
        "SELECT name, type FROM system.columns WHERE database = currentDatabase() AND table = '{table}' ORDER BY position"
    )
}

/// What the query that `said` offers for this check returns on the last replica.
async fn offenders(s: &Stage, said: &str, check: &str) -> Result<String> {
    let mut lines =
        said.lines().skip_while(|line| !line.contains(&format!("rows that fail the check {check}")));
    let query = lines.nth(1).context(format!("a query for {check} in\n{said}"))?;
    let found = s.env.cluster.sql(s.env.cluster.members.len() - 1, query).await?;
    Ok(found.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// Deletes the publication `bad` and drops its candidate, as the guide says.
async fn start_again(s: &Stage, desk: &Desk) -> Result<()> {
    let object = s.env.publication(&desk.space, "bad").await?;
    s.env.control_plane.kubectl(["delete", "cpub", "bad", "-n", &desk.space]).await?;
    let (candidate, on_cluster) =
        (object["spec"]["candidate"].as_str(), s.env.cluster.on_cluster(&s.database).await?);
    sql(s, &[&format!("DROP TABLE DB.{} {on_cluster}", candidate.context("a candidate")?)]).await
}

pub async fn new_table(s: &mut Stage) -> Result<()> {
    let desk = Desk::new(s).await?;
    desk.profile(s, &[("data_type_default_nullable", "1"), ("session_timezone", "Asia/Tokyo")]).await?;
    let query = "SELECT intDiv(number, {step:UInt8}) AS id, toDateTime(1767297600) AS at, nullIf(number, 1) AS `it's` FROM numbers(2)";
    let design = ["--query", query, "--order-by", "id, `it's` -- why", "--partition-by", "DATE(at)"];
    let checks = ["--param", "step=2", "--unique", "id", "--not-null", "it's", "--name", "bad"];
    let said = desk.run(s, &[&design[..], &checks].concat(), 4, "CHECK_FAILED").await?;
    expect("duplicates", &offenders(s, &said, "unique").await?.as_str(), &"0 2")?;
    let status = s.shell(&format!("publication-operator status bad -n {}", desk.space)).await?;
    expect("NULLs", &offenders(s, &status, "not-null").await?.as_str(), &r"0 2026-01-01 20:00:00 \N")?;
    start_again(s, &desk).await?;
    on_every_replica(s, TABLES, "").await?;

    desk.run(s, &[&design[..], &["--param", "step=1", "--unique", "id"]].concat(), 0, "creates it").await?;
    on_every_replica(s, &columns("orders"), r"id UInt64 at DateTime it\'s Nullable(UInt64)").await?;
    on_every_replica(s, "SELECT id, _partition_id FROM orders ORDER BY id", "0 20260101 1 20260101").await?;

    // The next night's run has the same options, however the server spells them.
    let again = ["--query", query, "--param", "step=2", "--order-by"];
    let same = ["(id,`it's`)", "--partition-by", "toDate(at)", "--engine", "MergeTree()"];
    desk.run(s, &[&again[..], &["id"]].concat(), 1, "exists with ORDER BY id, `it").await?;
    desk.run(
        s,
        &[&again[..], &[same[0], "--engine", "SummingMergeTree"]].concat(),
        1,
        "exists with MergeTree",
    )
    .await?;
    desk.run(s, &[&again[..], &same].concat(), 0, "Succeeded").await?;
    on_every_replica(s, "SELECT id FROM orders", "0 0").await?;
    on_every_replica(s, TABLES, "orders").await
}

pub async fn bad_design(s: &mut Stage) -> Result<()> {
    let (desk, query) = (Desk::new(s).await?, rows(5));
    let entries = s.own_entries().await?.len();
    let refused: [(&[&str], i32, &str); 11] = [
        (&[], 1, "pass --order-by"),
        (&["--evolve"], 1, "pass --order-by"),
        (&["--engine", "MergeTree"], 64, "--order-by"),
        (&["--order-by", "nothing"], 1, "--order-by: Code: 47"),
        (&["--order-by", "id) TTL (now()"], 1, "--order-by: its brackets"),
        (&["--order-by", "id", "--engine", "Log"], 1, "--engine: name an engine"),
        (&["--order-by", "id", "--engine", "MergeTree TTL now()"], 1, "--engine: name an engine"),
        (&["--order-by", "id", "--engine", "ReplicatedMergeTree('/a', 'b')"], 1, "without a Keeper path"),
        (&["--order-by", "id", "--sharding-key", "value"], 1, "its type is String"),
        (&["--order-by", "id", "--partitions-from-data"], 1, "has no partition key"),
        (&["--order-by", "id", "--unique", "nothing"], 1, "has no column"),
    ];
    for (args, code, words) in refused {
        desk.run(s, &[&["--query", &query], args].concat(), code, words).await?;
    }
    expect("statements", &s.own_entries().await?.len(), &entries)?;
    let fails = "SELECT number AS id, throwIf(number = 3) AS value FROM numbers(5)";
    desk.run(s, &["--query", fails, "--order-by", "id", "--sharding-key", "id"], 1, "Dropped").await?;
    on_every_replica(s, TABLES, "").await?;

    let other = s.env.cluster.member(1)?;
    for (table, words) in [("orders_all", "another table of that name"), ("orders", "but it does on")] {
        other
            .sql(&format!("CREATE TABLE {}.{table} ENGINE = MergeTree ORDER BY id AS {query}", s.database))
            .await?;
        desk.run(s, &["--query", &query, "--order-by", "id", "--sharding-key", "id"], 1, words).await?;
    }
    no_candidate(s).await
}

/// Each run found no target. The later one must not replace what the other has published.
pub async fn created_meanwhile(s: &mut Stage) -> Result<()> {
    let desk = Desk::new(s).await?;
    s.env.cluster.sql_everywhere("GRANT URL ON *.* TO author").await?;
    let create = format!("CREATE TABLE DB.orders ON CLUSTER main ({COLUMNS}) ENGINE = {SHARDED} ORDER BY id");
    during_a_load(s, &desk, &rows(5), &create, &["--order-by", "id"], (1, "created during the load")).await?;
    no_candidate(s).await?;
    sql(s, &["DROP TABLE DB.orders ON CLUSTER main"]).await?;

    // Both loads have ended, and wait for a person.
    let has =
        |code: &'static str| move |object: &Value| (object["status"]["error"]["code"] == code).then_some(());
    for (name, id) in [("first", "1"), ("second", "2")] {
        let query = format!("SELECT {id} AS id");
        let design = ["--query", &query, "--order-by", "id", "--partition-by", "id", "--partition", id];
        let held = ["--approval", "Required", "--name", name, "--timeout", "0"];
        desk.run(s, &[&design[..], &held].concat(), 2, "has not finished").await?;
        s.env
            .wait_for(Kind::Publication, &desk.space, name, SOON, "waiting", has("APPROVAL_REQUIRED"))
            .await?;
    }
    s.shell(&format!("publication-operator approve first -n {} --yes", desk.space)).await?;
    s.env.wait_outcome(&desk.space, "first", "Succeeded", SOON).await?;
    s.env.control_plane.kubectl(["label", "cpub", "second", "-n", &desk.space, "look=again"]).await?;
    s.env.wait_for(Kind::Publication, &desk.space, "second", SOON, "blocked", has("TARGET_INVALID")).await?;
    on_every_replica(s, "SELECT id FROM orders", "1").await
}

pub async fn from_data(s: &mut Stage) -> Result<()> {
    let desk = Desk::new(s).await?;
    crate::partitions::grant(s).await?;
    let query = "SELECT id, intDiv(id, 10) AS day, {value:String} AS value FROM (SELECT arrayJoin({ids:Array(UInt8)}) AS id)";
    let run = async |ids: &str, value: &str, more: &[&str], code, words| {
        let (ids, value) = (format!("ids={ids}"), format!("value={value}"));
        let design =
            ["--query", query, "--order-by", "id", "--partition-by", "day", "--partitions-from-data"];
        desk.run(s, &[&design[..], &["--param", &ids, "--param", &value], more].concat(), code, words).await
    };
    run("[10,11,20,30]", "old", &[], 0, "partitions 1, 2, 3").await?;
    run("[12,40]", "new", &["--max-partitions", "1"], 1, "--max-partitions allows 1 of these 2").await?;
    run("[]", "new", &["--min-rows", "0"], 1, "no partition to replace").await?;
    for _ in 0..2 {
        run("[12,40]", "new", &["--max-partitions", "2", "--invocation-id", "1"], 0, "Succeeded").await?;
    }
    let listed = desk.objects(s).await?.into_iter().filter_map(|it| it["spec"].get("partitions").cloned());
    expect("spec.partitions", &listed.collect::<Vec<_>>(), &vec![json!(["1", "4"])])?;
    on_every_replica(s, "SELECT id, value FROM orders ORDER BY id", "12 new 20 old 30 old 40 new").await?;

    // The duplicate is in a partition that stays.
    let said = run("[20]", "old", &["--unique", "value", "--name", "bad"], 4, "CHECK_FAILED").await?;
    let found = offenders(s, &said, "unique").await?;
    expect(&format!("duplicates in {found}"), &(found.contains("old 2") && found.contains("new 2")), &true)?;
    start_again(s, &desk).await?;
    let wider = ["--query", "SELECT *, 1 AS more FROM orders", "--evolve", "--partitions-from-data"];
    desk.run(s, &wider, 1, "only some partitions").await?;
    on_every_replica(s, TABLES, "orders").await
}

pub async fn evolves(s: &mut Stage) -> Result<()> {
    let desk = Desk::new(s).await?;
    let create = format!(
        "CREATE TABLE DB.orders ON CLUSTER main (id UInt8 COMMENT 'UInt8, (so far' CODEC(ZSTD(3)), `a UInt8` UInt8 DEFAULT 7, total Int64, \
         twice UInt64 MATERIALIZED id * 2, INDEX by_total total TYPE minmax GRANULARITY 1) \
         ENGINE = {SHARDED} ORDER BY id SETTINGS index_granularity = 100 COMMENT 'Orders'"
    );
    sql(s, &[&create, "INSERT INTO orders VALUES (1, 1, 1)"]).await?;
    let definition =
        "SELECT create_table_query FROM system.tables WHERE database = currentDatabase() AND name = 'orders'";
    let before = s.env.cluster.member(0)?.sql_with(definition, &[("database", &s.database)]).await?;
    let query =
        "SELECT toDateTime(0) AS at, toNullable(300) AS id, nullIf(1, 1) AS `a UInt8`, toInt8(-1) AS total";
    desk.run(s, &["--query", query], 1, "add it with --evolve").await?;
    desk.run(
        s,
        &["--query", "SELECT 1 AS id, 2 AS more", "--evolve"],
        1,
        "does not return the column `total`",
    )
    .await?;
    let huge = "SELECT 1 AS id, 18446744073709551615 AS total, 2 AS more";
    desk.run(s, &["--query", huge, "--evolve"], 1, "cannot hold one of its values").await?;
    on_every_replica(s, definition, before.trim()).await?;

    desk.run(s, &["--query", query, "--evolve", "--retain", "1h"], 0, "widen `id` from UInt8 to UInt16")
        .await?;
    let after = before
        .replace("`id` UInt8", "`id` UInt16")
        .replace("` UInt8 DEFAULT", "` Nullable(UInt8) DEFAULT")
        .replace(", INDEX", ", `at` DateTime, INDEX");
    on_every_replica(s, definition, after.trim()).await?;
    on_every_replica(s, "SELECT id, `a UInt8`, total, twice FROM orders", r"300 \N -1 600").await?;
    desk.roll_back(s).await?;
    on_every_replica(s, definition, before.trim()).await?;
    no_candidate(s).await
}

pub async fn on_shards(s: &mut Stage, replicated: bool) -> Result<()> {
    if replicated {
        s.replicated_database().await?;
    }
    let desk = Desk::new(s).await?;
    s.env.cluster.sql_everywhere("GRANT TABLE ENGINE ON ReplicatedReplacingMergeTree TO author").await?;
    let cluster = if replicated { s.database.as_str() } else { "main" };
    let run = async |select: &str, more: &[&str], code, words| {
        let query = format!("SELECT {select} FROM numbers(10)");
        let design = [
            "--query",
            &query,
            "--clickhouse-cluster",
            cluster,
            "--order-by",
            "id",
            "--engine",
            "ReplacingMergeTree(v)",
        ];
        desk.run(s, &[&design[..], more].concat(), code, words).await
    };
    let (first, key) = ("toUInt8(number) AS id, 1 AS v, 1 AS n", ["--sharding-key", "id >= 3"]);
    run(first, &[], 1, "with --sharding-key").await?;
    let twice = "toUInt8(number) AS id, 1 AS v, if(id IN (0, 9), 0, id) AS n";
    let said =
        run(twice, &[&key[..], &["--unique", "n", "--name", "bad"]].concat(), 4, "CHECK_FAILED").await?;
    expect("duplicates across shards", &offenders(s, &said, "unique").await?.as_str(), &"0 2")?;
    start_again(s, &desk).await?;
    on_every_replica(s, TABLES, "").await?;

    run(first, &key, 0, "Succeeded").await?;
    expect("rows", &s.env.cluster.counts(&s.database, "orders").await?, &vec![3, 3, 7, 7])?;
    on_every_replica(s, "SELECT count() FROM orders_all", "10").await?;
    run(first, &["--sharding-key", "id"], 1, "exists with the key id >= 3").await?;

    // The sharding key keeps its type. A failed load leaves the Distributed table as it was.
    let evolve = [&key[..], &["--evolve", "--invocation-id", "2"]].concat();
    run("number + 300 AS id, 1 AS v, 1000 AS n", &evolve, 1, "cannot hold one of its values").await?;
    on_every_replica(s, &columns("orders_all"), "id UInt8 v UInt8 n UInt8").await?;
    let second = "number AS id, 1 AS v, 1000 AS n, 'x' AS note";
    run(second, &evolve, 0, "Succeeded").await?;
    let content = "SELECT count(), sum(n), any(note) FROM orders_all";
    on_every_replica(s, content, "10 10000 x").await?;
    on_every_replica(s, &columns("orders"), "id UInt8 v UInt8 n UInt16 note String").await?;

    // A repeat completes a run that ended right after its publication.
    let on_cluster = s.env.cluster.on_cluster(&s.database).await?;
    sql(s, &[&format!("ALTER TABLE DB.orders_all {on_cluster} DROP COLUMN note")]).await?;
    run(second, &evolve, 0, "Resuming").await?;
    on_every_replica(s, content, "10 10000 x").await?;
    no_candidate(s).await
}

pub async fn on_one_server(s: &mut Stage) -> Result<()> {
    let desk = Desk::new(s).await?;
    // Left over from an earlier table, it would cut every id down to a byte.
    let engine = "Distributed(main, currentDatabase(), orders)";
    sql(s, &[&format!("CREATE TABLE orders_all (id UInt8) ENGINE = {engine}")]).await?;
    desk.run(s, &["--query", &rows(5), "--order-by", "tuple()"], 0, "Succeeded").await?;
    on_every_replica(s, &columns("orders_all"), "id UInt64").await?;
    sql(s, &["DROP TABLE orders_all"]).await?;
    desk.run(
        s,
        &["--query", "SELECT *, 1 AS n FROM orders", "--order-by", "tuple()", "--evolve"],
        0,
        "add `n`",
    )
    .await?;
    on_every_replica(
        s,
        "SELECT engine FROM system.tables WHERE database = currentDatabase() AND name = 'orders'",
        "ReplicatedMergeTree",
    )
    .await?;
    s.published(5).await?;

    sql(
        s,
        &[
            "DROP TABLE orders SYNC",
            "CREATE TABLE orders (id UInt64, value String) ENGINE = MergeTree ORDER BY id",
        ],
    )
    .await?;
    let replicated = ["--query", &rows(5), "--order-by", "id", "--engine", "ReplicatedMergeTree"];
    desk.run(s, &replicated, 1, "exists with MergeTree").await.map(drop)
}

pub async fn evolves_and_rolls_back(s: &mut Stage) -> Result<()> {
    const CONTENT: &str = "SELECT DISTINCT * EXCEPT id, toTypeName(n), toTypeName(day) FROM orders_all";
    const OLD: &str = "1 1.5 2026-01-02 [1] UInt8 Date";
    let desk = Desk::new(s).await?;
    let narrow = "SELECT number AS id, 1 AS n, 1.5::Decimal(9, 1) AS price, toDate('2026-01-02') AS day, [1] AS list FROM numbers(4)";
    let wide = "SELECT number AS id, 1000 AS n, 1.25::Decimal(18, 2) AS price, toDate32('1950-01-02') AS day, [1000] AS list, 'x' AS note FROM numbers(4)";
    desk.run(s, &["--query", narrow, "--order-by", "id", "--sharding-key", "id"], 0, "Succeeded").await?;
    let failing = desk.start(s, &["--query", wide, "--evolve", "--unique", "n", "-o", "json"])?;
    let output = failing.wait_with_output().await.context("publish")?;
    let status: Value = serde_json::from_slice(&output.stdout).context("the status")?;
    let ending = json!([output.status.code(), status["outcome"], status["error"]["code"]]);
    expect("a failed check", &ending, &json!([4, "Blocked", "CHECK_FAILED"]))?;
    on_every_replica(s, CONTENT, OLD).await?;

    let shown =
        ends(desk.start_on_a_terminal(s, &["--query", wide, "--evolve", "--retain", "1h"])?, 0, "is live")
            .await?;
    let undo =
        shown.split_once("To undo it:").and_then(|(_, rest)| rest.lines().next()).context("a command")?;
    ends(desk.start_printed(s, undo)?, 0, "Succeeded").await?;
    on_every_replica(s, CONTENT, OLD).await?;
    let redo = format!("publication-operator rollback orders -n {} --evolve", desk.space);
    ends(desk.start_printed(s, &redo)?, 0, "Succeeded").await?;
    on_every_replica(s, CONTENT, "1000 1.25 1950-01-02 [1000] x UInt16 Date32").await?;
    no_candidate(s).await?;

    // As in 0.1.2, the publication gets as far as its approval.
    let wider = wide.replace("1000 AS n", "100000 AS n");
    let gated = ["--query", &wider, "--evolve", "--approval", "Required", "--deadline", "15s"];
    let said = desk.run(s, &gated, 1, "APPROVAL_REQUIRED").await?;
    expect(&said, &said.contains("has to change before the approval"), &true)
}
