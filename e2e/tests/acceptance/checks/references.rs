//! References on real servers: neither side can publish an orphan, alone, in a race, in a set or across shards.

use crate::case::{Case, case};
use crate::checks::{check_queries, expect_in, expect_results};
use crate::commands::cli::{run, run_until, text};
use crate::shapes::TWO_BY_TWO;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{EVERYWHERE, SHARDED};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{self, Publication};
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("references_hold_on_both_sides", 2, |s| Box::pin(both_sides(s))).by_default(),
    case("references_survive_a_racing_parent_and_child", 2, |s| Box::pin(race(s))),
    case("references_clear_a_dead_claim", 2, |s| Box::pin(dead_claim(s))),
    case("references_judge_partitions", 2, |s| Box::pin(partitions(s))),
    case("references_see_every_shard", TWO_BY_TWO, |s| Box::pin(across_shards(s))),
];

const VIOLATED: &str = "REFERENCE_VIOLATED";

fn reference() -> Value {
    json!({"name": "who", "columns": ["customer"], "table": "customers", "referencedColumns": ["id"]})
}

/// A table of `customers` or `orders`, by the beginning of its name, with one row for each key.
async fn build(s: &Stage, table: &str, keys: &str) -> Result<()> {
    create(s, table, SHARDED).await?;
    insert(s, 0, table, keys).await
}

async fn create(s: &Stage, table: &str, engine: &str) -> Result<()> {
    let layout = match table.starts_with("orders") {
        true => format!(
            "(customer Nullable(UInt32), day UInt8, note String) ENGINE = {engine} PARTITION BY day ORDER BY day"
        ),
        false => {
            format!("(id UInt64, day UInt8, note String) ENGINE = {engine} PARTITION BY day ORDER BY id")
        }
    };
    s.env.cluster.create_table(&s.database, table, &layout).await
}

/// Keys from 100 on go into the second partition.
async fn insert(s: &Stage, member: usize, table: &str, keys: &str) -> Result<()> {
    let (cluster, db) = (&s.env.cluster, &s.database);
    let rows = format!("SELECT arrayJoin([{keys}]) AS key, if(ifNull(key, 0) < 100, 1, 2), 'note'");
    cluster.sql(member, &format!("INSERT INTO {db}.{table} {rows}")).await?;
    cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {db}.{table}")).await
}

fn publication(s: &Stage, candidate: &str, fields: Value) -> Publication {
    let (target, _) = candidate.split_once("__").unwrap_or_default();
    let name = format!("{}-{}", s.database, candidate.replace("__", "-").replace('_', "-"));
    let publication =
        Publication::new(SPACE, &name, &s.database, target, 0).candidate(candidate).with(fields);
    Publication { rows: json!({"min": 1}), ..publication }
}

async fn start(s: &Stage, candidate: &str, fields: Value) -> Result<String> {
    let publication = publication(s, candidate, fields);
    s.env.publish(&publication).await?;
    Ok(publication.name)
}

/// The status once it has an outcome.
async fn settled(s: &Stage, name: &str) -> Result<Value> {
    s.wait(name, "an outcome", |o| o["status"]["outcome"].is_string().then(|| o["status"].clone())).await
}

async fn succeeded(s: &Stage, name: &str) -> Result<Value> {
    s.wait(name, "Succeeded", |o| (o["status"]["outcome"] == "Succeeded").then(|| o["status"].clone())).await
}

async fn published(s: &Stage, candidate: &str, fields: Value) -> Result<Value> {
    succeeded(s, &start(s, candidate, fields).await?).await
}

async fn violated(s: &Stage, name: &str, words: &str) -> Result<Value> {
    let status = settled(s, name).await?;
    expect(&format!("{name}: {status}"), &status["error"]["code"], &json!(VIOLATED))?;
    expect_in(&status["error"]["message"].to_string(), words)?;
    Ok(status)
}

async fn delete(s: &Stage, name: &str) -> Result<()> {
    s.env.control_plane.delete(Kind::Publication, SPACE, name).await
}

async fn look_again(s: &Stage, name: &str) -> Result<()> {
    let patch = json!({"metadata": {"annotations": {"clickhouse.dpone.dev/requestedAt": "again"}}});
    s.env.control_plane.merge_patch(Kind::Publication, SPACE, name, &patch).await
}

/// On each replica of a cluster of one shard.
async fn expect_no_orphan(s: &Stage) -> Result<()> {
    let db = &s.database;
    let count = format!(
        "SELECT count() FROM {db}.orders WHERE customer IS NOT NULL AND customer NOT IN (SELECT id FROM {db}.customers)"
    );
    for member in &s.env.cluster.members {
        expect("orphans", &member.sql(&count).await?.trim(), &"0")?;
    }
    Ok(())
}

async fn record(s: &Stage, target: &str) -> Result<Option<Value>> {
    let mut payloads = s.env.slots().await?.into_iter().map(|slot| slot.payload);
    Ok(payloads.find(|it| it["names"]["database"] == s.database.as_str() && it["names"]["target"] == target))
}

async fn counter(s: &mut Stage, name: &str) -> Result<u64> {
    let metrics = s.env.operator(0)?.metrics().await?;
    let value = metrics.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
    value.trim().parse().context(format!("{name} in {metrics}"))
}

/// What `plan` and the operator say of references that cannot hold. Nothing is written.
async fn bad_input(s: &Stage) -> Result<()> {
    let db = &s.database;
    s.env
        .cluster
        .sql_everywhere(&format!("CREATE VIEW {db}.seen AS SELECT throwIf(number = 0) AS id FROM numbers(1)"))
        .await?;
    let with = |name: &str, field: &str, value: Value| {
        let mut changed = reference();
        (changed["name"], changed[field]) = (json!(name), value);
        changed
    };
    let list = json!([
        reference(),
        with("table", "table", json!("nobody")),
        with("column", "referencedColumns", json!(["it's"])),
        with("type", "referencedColumns", json!(["note"])),
        with("view", "table", json!("seen")),
        with("unchecked", "validate", json!(false)),
    ]);
    let bad = publication(s, "orders__pub_1", json!({"references": list}));
    let results = [
        "who Failed 2",
        "table Failed 0",
        "column Failed 0",
        "type Failed 0",
        "view Failed 0",
        "unchecked Skipped 0",
    ];
    let (kubeconfig, manifest) = (s.env.control_plane.kubeconfig(), bad.manifest().to_string());
    let planned = run_until(kubeconfig, &["plan", "-f", "-", "-o", "json"], &manifest, 1).await?;
    expect_results(
        &serde_json::from_slice::<Value>(&planned.stdout).context(text(&planned))?["references"],
        &results,
    )?;

    let bad = Publication { name: format!("{db}-bad"), ..bad };
    s.env.publish(&bad).await?;
    let scanned = |o: &Value| (o["status"]["references"][0]["count"] == 2).then(|| o["status"].clone());
    expect_results(&s.wait(&bad.name, "scanned", scanned).await?["references"], &results)?;
    let screen = text(&run(kubeconfig, &["status", &bad.name, "-n", SPACE], "").await?);
    for words in [
        format!("2 rows of {db}.orders would have no parent in {db}.customers"),
        format!("the table {db}.nobody does not exist"),
        format!("{db}.customers has no column"),
        "is String; they need the same type".to_owned(),
        format!("{db}.seen has the engine View"),
    ] {
        expect_in(&screen, &words)?;
    }
    let foreign = json!({"references": [with("foreign", "database", json!("payroll"))]});
    let denied = Publication { name: format!("{db}-denied"), ..publication(s, "orders__pub_1", foreign) };
    s.env.publish(&denied).await?;
    let error = settled(s, &denied.name).await?["error"].to_string();
    expect_in(&error, "REFERENCE_DENIED")?;
    expect_in(&error, "may not publish payroll.customers")?;
    expect("statements with an effect", &s.effects(), &0)?;
    delete(s, &bad.name).await?;
    delete(s, &denied.name).await
}

// proves: U-1, U-2
async fn both_sides(s: &mut Stage) -> Result<()> {
    let db = s.database.clone();
    build(s, "customers", "1, 2, 3").await?;
    build(s, "orders__pub_1", "1, 2, NULL, 7, 7").await?;
    bad_input(s).await?;

    // The parent has never been published, and gets its record now.
    insert(s, 0, "customers", "7").await?;
    let first = published(s, "orders__pub_1", json!({"references": [reference()]})).await?;
    expect_results(&first["references"], &["who Passed 0"])?;
    let listed = record(s, "customers").await?.unwrap_or_default()["references"]["children"].clone();
    expect("children of the parent", &listed, &json!([{"database": db, "table": "orders"}]))?;

    build(s, "customers__pub_1", "1, 2, 3").await?;
    let refused = start(s, "customers__pub_1", json!({})).await?;
    violated(s, &refused, &format!("reference who of {db}.orders: 2 rows")).await?;
    delete(s, &refused).await?;
    // Nobody refers to 3.
    build(s, "customers__pub_2", "1, 2, 7, 8").await?;
    let parent = published(s, "customers__pub_2", json!({"retain": {"seconds": 3600}})).await?;
    expect_results(&parent["references"], &["who Passed 0"])?;

    // An omitted field keeps the list.
    build(s, "orders__pub_2", "1, 8").await?;
    expect_results(&published(s, "orders__pub_2", json!({})).await?["references"], &["who Passed 0"])?;
    let restore = json!({"restore": {"operationId": parent["operationId"]}});
    let rollback = start(s, "customers__pub_back", restore.clone()).await?;
    violated(s, &rollback, "1 row of").await?;
    expect_no_orphan(s).await?;
    // It would scan again whenever the child changes.
    delete(s, &rollback).await?;
    s.env.control_plane.wait_gone(Kind::Publication, SPACE, &rollback, SOON).await?;

    // An empty list removes it, and the parent's next operation forgets the child.
    build(s, "orders__pub_3", "9").await?;
    let scans = check_queries(s);
    published(s, "orders__pub_3", json!({"references": []})).await?;
    published(s, "customers__pub_again", restore).await?;
    expect("scans without a reference", &check_queries(s), &scans)?;
    expect(
        "references of the parent",
        &record(s, "customers").await?.unwrap_or_default()["references"],
        &Value::Null,
    )?;
    together(s).await
}

/// Neither candidate fits the other live table.
async fn together(s: &Stage) -> Result<()> {
    build(s, "orders__pub_4", "20").await?;
    build(s, "customers__pub_4", "20").await?;
    let child = publication(s, "orders__pub_4", json!({"references": [reference()]}));
    let manifest = manifests::set(&s.database, &[child, publication(s, "customers__pub_4", json!({}))]);
    let planned =
        run_until(s.env.control_plane.kubeconfig(), &["plan", "-f", "-"], &manifest.to_string(), 0).await?;
    expect(&text(&planned), &planned.status.code(), &Some(0))?;
    s.env.apply(&manifest).await?;
    let set = crate::sets::kind::ended(s, &s.database, "Succeeded").await?;
    expect_results(&set["status"]["tables"][0]["references"], &["who Passed 0"])?;
    expect_no_orphan(s).await
}

/// In each round both candidates fit the live tables, and do not fit each other.
// proves: U-3
async fn race(s: &mut Stage) -> Result<()> {
    const WAITS: &str = "publication_reference_waits_total";
    build(s, "customers", "1, 2, 3, 4").await?;
    build(s, "orders__pub_0", "1").await?;
    published(s, "orders__pub_0", json!({"references": [reference()]})).await?;
    let waits = counter(s, WAITS).await?;
    // The first has passed its last check, and its EXCHANGE is on the way.
    for (first, second) in [
        (("orders__pub_1", "1, 2"), ("customers__pub_1", "1, 3, 4")),
        (("customers__pub_2", "1, 2, 4"), ("orders__pub_2", "1, 3")),
    ] {
        build(s, first.0, first.1).await?;
        build(s, second.0, second.1).await?;
        let exchange = s.env.rule(s.fault(Fault::HoldRequest, StatementKind::Exchange))?;
        let winner = start(s, first.0, json!({})).await?;
        exchange.reached(1, SOON).await?;
        let loser = start(s, second.0, json!({})).await?;
        s.wait(&loser, "waits", |o| (o["status"]["error"]["code"] == "AUTHORITY_CONFLICT").then_some(()))
            .await?;
        exchange.release();
        succeeded(s, &winner).await?;
        look_again(s, &loser).await?;
        s.wait(&loser, VIOLATED, |o| (o["status"]["error"]["code"] == VIOLATED).then_some(())).await?;
        expect_no_orphan(s).await?;
        delete(s, &loser).await?;
    }
    expect("waits were counted", &(counter(s, WAITS).await? >= waits + 2), &true)?;

    // Both have passed their scans before either takes a record.
    build(s, "orders__pub_3", "1, 4").await?;
    build(s, "customers__pub_3", "1, 2").await?;
    let taking = s.env.rule(s.fault_of_cas(Fault::HoldRequest, "PREPARED").times(2))?;
    let names = [start(s, "orders__pub_3", json!({})).await?, start(s, "customers__pub_3", json!({})).await?];
    taking.reached(2, SOON).await?;
    taking.release();
    let mut ends = Vec::new();
    for name in &names {
        let ended = |o: &Value| {
            let (outcome, code) = (&o["status"]["outcome"], &o["status"]["error"]["code"]);
            (outcome == "Succeeded" || code == VIOLATED).then(|| outcome == "Succeeded")
        };
        ends.push(s.wait(name, "published or refused", ended).await?);
    }
    expect("exactly one is published", &(ends[0] != ends[1]), &true)?;
    expect_no_orphan(s).await
}

/// A row and its parent may be on different shards, and a parent may be whole on every server.
// proves: U-1, U-2
async fn across_shards(s: &mut Stage) -> Result<()> {
    let on_shards = async |table: &str, first: &str, second: &str| {
        build(s, table, first).await?;
        insert(s, 2, table, second).await
    };
    on_shards("customers", "1, 2", "3, 4").await?;
    create(s, "regions", EVERYWHERE).await?;
    insert(s, 0, "regions", "1, 3, 4, 5").await?;
    on_shards("orders__pub_1", "3, 4", "1, 5, NULL").await?;
    let wide = json!({"name": "where", "columns": ["customer", "note"], "table": "regions", "referencedColumns": ["id", "note"]});
    let child = start(s, "orders__pub_1", json!({"references": [reference(), wide]})).await?;
    expect_results(
        &violated(s, &child, "1 row of").await?["references"],
        &["who Failed 1", "where Passed 0"],
    )?;
    insert(s, 0, "customers", "5").await?;
    look_again(s, &child).await?;
    succeeded(s, &child).await?;

    on_shards("customers__pub_1", "3, 4", "2").await?;
    let refused = start(s, "customers__pub_1", json!({})).await?;
    violated(s, &refused, "2 rows of").await?;
    delete(s, &refused).await?;
    on_shards("customers__pub_2", "3, 5", "1, 4").await?;
    published(s, "customers__pub_2", json!({})).await.map(drop)
}

/// The partitions that stay count, and those that are replaced do not.
// proves: U-1, U-2
async fn partitions(s: &mut Stage) -> Result<()> {
    crate::partitions::grant(s).await?;
    crate::partitions::grant(s).await?;
    let first = || json!({"partitions": ["1"]});
    build(s, "customers", "1, 2, 100").await?;
    build(s, "orders__pub_1", "1, 100").await?;
    published(s, "orders__pub_1", json!({"references": [reference()]})).await?;
    build(s, "customers__part_1", "3").await?;
    let refused = start(s, "customers__part_1", first()).await?;
    violated(s, &refused, "1 row of").await?;
    delete(s, &refused).await?;
    build(s, "customers__part_2", "1, 3").await?;
    as_planned(s, "customers__part_2", first()).await?;

    insert(s, 0, "orders", "50, 51, 150").await?;
    build(s, "orders__part_1", "3").await?;
    let child = start(s, "orders__part_1", first()).await?;
    violated(s, &child, "1 row of").await?;
    insert(s, 0, "customers", "150").await?;
    look_again(s, &child).await?;
    succeeded(s, &child).await?;
    expect("rows of the child", &s.env.cluster.counts(&s.database, "orders").await?, &vec![3, 3])?;
    // A list that is declared again, one that is removed, and then none.
    for (candidate, list) in [
        ("orders__part_2", json!([reference()])),
        ("orders__part_3", json!([])),
        ("orders__part_4", Value::Null),
    ] {
        build(s, candidate, "1").await?;
        as_planned(s, candidate, json!({"partitions": ["1"], "references": list})).await?;
    }
    expect_no_orphan(s).await
}

/// Without `retain`, `plan` shows a twin if and only if the operator makes one.
async fn as_planned(s: &Stage, candidate: &str, fields: Value) -> Result<()> {
    let manifest = publication(s, candidate, fields.clone()).manifest().to_string();
    let planned = run_until(s.env.control_plane.kubeconfig(), &["plan", "-f", "-"], &manifest, 0).await?;
    let (planned, before) = (text(&planned), s.env.records().len());
    published(s, candidate, fields).await?;
    let sent = format!("{:?}", s.env.records().split_off(before));
    for words in ["CREATE TABLE `", "REPLACE PARTITION"] {
        expect(&format!("{words} in\n{planned}"), &planned.contains(words), &sent.contains(words))?;
    }
    Ok(())
}

/// The operator dies with both records taken, and the child's object goes.
// proves: U-3
async fn dead_claim(s: &mut Stage) -> Result<()> {
    build(s, "customers", "1, 2").await?;
    build(s, "orders__pub_1", "1, 2").await?;
    build(s, "customers__pub_1", "1").await?;
    let taken = s.env.rule(s.fault(Fault::HoldAnswer, StatementKind::Insert).nth(2))?;
    start(s, "orders__pub_1", json!({"references": [reference()]})).await?;
    taken.reached(1, SOON).await?;
    s.env.operator(0)?.kill9().await?;
    taken.release();
    s.env.control_plane.forget_publications().await?;
    s.env.operator(0)?.restart().await?;
    // The child was never published, so its reference does not count.
    let parent = start(s, "customers__pub_1", json!({})).await?;
    s.env.wait_outcome(SPACE, &parent, "Succeeded", 3 * SOON).await?;
    expect("stale resets", &counter(s, "publication_reference_stale_resets_total").await?, &1)?;
    expect("the child", &s.env.cluster.generation(0, &s.database, "orders").await?, &None)
}
