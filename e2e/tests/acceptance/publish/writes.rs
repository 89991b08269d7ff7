//! No publication drops a row that was written to the live table, unless it says so.

use super::desk::{Desk, rows};
use super::meaning::{during_a_load, on_every_replica, sql};
use crate::case::{Case, case};
use crate::rollback::undoing;
use crate::shapes::{ONE_SERVER, TWO_BY_TWO};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::COLUMNS;
use publication_e2e::error::Context;
use publication_e2e::poll::eventually;
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("target_writes_are_refused", 2, |s| Box::pin(whole_tables(s))),
    case("target_writes_on_one_server", ONE_SERVER, |s| Box::pin(whole_tables(s))),
    case("target_writes_on_another_shard", TWO_BY_TWO, |s| Box::pin(another_shard(s))),
    case("target_writes_to_partitions", 2, |s| Box::pin(partitions(s))),
    case("target_writes_during_a_slow_count", 2, |s| Box::pin(during_a_slow_count(s))),
    case("target_writes_after_a_rebuild", 2, |s| Box::pin(after_a_rebuild(s))),
];

const REFUSED: (i32, &str) = (1, "discardWrites");
const PUBLISHED: (i32, &str) = (0, "Succeeded");

async fn create(s: &Stage, table: &str) -> Result<()> {
    // The default of official servers. The test servers have 0.
    s.merge_tree(
        table,
        COLUMNS,
        "",
        "PARTITION BY intDiv(id, 10) ORDER BY id SETTINGS old_parts_lifetime = 480",
    )
    .await
}

async fn fill(s: &Stage, table: &str, id: u64) -> Result<()> {
    sql(s, &[&format!("INSERT INTO {table} VALUES ({id}, '')")]).await
}

async fn build(s: &Stage, table: &str, id: u64) -> Result<()> {
    create(s, table).await?;
    fill(s, table, id).await
}

async fn publish(s: &Stage, desk: &Desk, args: &[&str], (code, words): (i32, &str)) -> Result<()> {
    desk.run(s, &[&["--min-rows", "1", "--candidate"], args].concat(), code, words).await.map(drop)
}

async fn has_ids(s: &Stage, ids: &str) -> Result<()> {
    if s.env.cluster.members.len() > 1 {
        s.env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {}.orders", s.database)).await?;
    }
    on_every_replica(s, "SELECT id FROM orders ORDER BY id", ids).await
}

/// The last check reads the last writes together with the candidate's row count, which can take seconds.
// proves: X-6, D-1
async fn during_a_slow_count(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let count = s.fault(Fault::HoldAnswer, StatementKind::Select).containing("count()) AS rows");
    // The first two are those of admission.
    let count = s.env.rule(count.nth(3))?;
    s.env.publish(&s.publication(5)).await?;
    count.reached(1, SOON).await?;
    s.on_first("INSERT INTO {db}.orders (id) SELECT 77 + sleep(0.6)").await?;
    count.release();
    s.env.wait_outcome(SPACE, &s.name(), "Failed", SOON).await?;
    s.everywhere_gives("SELECT count() FROM {db}.orders", "4").await
}

// proves: X-6
async fn whole_tables(s: &mut Stage) -> Result<()> {
    let desk = Desk::new(s).await?;
    build(s, "orders", 1).await?;
    build(s, "orders__pub_early", 1).await?;
    fill(s, "orders", 2).await?;
    s.next_second_on_one_server().await?;
    // Two refreshes overlap, and are published in the order of their creation.
    create(s, "orders__pub_quick").await?;
    create(s, "orders__pub_slow").await?;
    fill(s, "orders__pub_quick", 3).await?;
    sql(s, &["OPTIMIZE TABLE orders FINAL"]).await?;

    // The merge neither hides the insert nor counts as one.
    publish(s, &desk, &["orders__pub_early"], REFUSED).await?;
    has_ids(s, "1 2").await?;
    publish(s, &desk, &["orders__pub_quick"], PUBLISHED).await?;
    fill(s, "orders__pub_slow", 4).await?;
    publish(s, &desk, &["orders__pub_slow", "--retain", "1h", "--accept", "OverlappingLoads"], PUBLISHED)
        .await?;
    fill(s, "orders", 5).await?;
    let rollback = format!("publication-operator rollback {}.orders -n {}", s.database, desk.space);
    expect(
        "a rollback that hides a row",
        &s.shell(&format!("{rollback} >&2"))
            .await
            .is_err_and(|it| it.to_string().contains("--hide-new-rows")),
        &true,
    )?;
    has_ids(s, "4 5").await?;
    s.shell(&format!("{rollback} --hide-new-rows")).await?;
    has_ids(s, "3").await?;

    s.env.cluster.sql_everywhere("GRANT URL, CREATE TEMPORARY TABLE ON *.* TO author").await?;
    build(s, "orders__pub_waived", 1).await?;
    let update = "ALTER TABLE orders UPDATE value = 'changed' WHERE 1 SETTINGS mutations_sync = 2";
    during_a_load(s, &desk, &rows(1), update, &[], REFUSED).await?;
    has_ids(s, "3").await?;
    publish(s, &desk, &["orders__pub_waived", "--discard-writes"], PUBLISHED).await?;
    during_a_load(s, &desk, &rows(1), "INSERT INTO orders VALUES (70, '')", &["--discard-writes"], PUBLISHED)
        .await?;
    has_ids(s, "0").await
}

// proves: X-6
async fn another_shard(s: &mut Stage) -> Result<()> {
    let desk = Desk::new(s).await?;
    build(s, "orders", 1).await?;
    build(s, "orders__pub_1", 2).await?;
    // It writes nothing until it ends.
    let slow = format!(
        "INSERT INTO {}.orders SELECT sum(sleepEachRow(0.2)), '' FROM numbers(9999) SETTINGS max_block_size = 1",
        s.database
    );
    let args = ["orders__pub_1", "--allow-empty-shards", "--name", "waits"];
    let waits = async {
        let running = "SELECT 1 FROM system.processes WHERE query_id = 'slow'";
        eventually(SOON, "the insert", || async { Ok(s.env.cluster.rows(3, running).await?.pop()) }).await?;
        publish(s, &desk, &[&args[..], &["--timeout", "0"]].concat(), (2, "has not finished")).await?;
        let is_held = |object: &Value| (object["status"]["error"]["rule"] == "X-6").then_some(());
        s.env
            .wait_for(
                publication_e2e::kubernetes::Kind::Publication,
                &desk.space,
                "waits",
                SOON,
                "a wait",
                is_held,
            )
            .await?;
        s.env.cluster.sql(3, &format!("INSERT INTO {}.orders VALUES (3, '')", s.database)).await?;
        s.env.cluster.sql(3, "KILL QUERY WHERE query_id = 'slow'").await
    };
    tokio::join!(s.env.cluster.member(3)?.sql_with(&slow, &[("query_id", "slow")]), waits).1?;
    publish(s, &desk, &args, REFUSED).await?;
    s.env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {}.orders", s.database)).await?;
    expect("rows", &s.env.cluster.counts(&s.database, "orders").await?, &vec![1; 4])
}

// proves: X-6
async fn partitions(s: &mut Stage) -> Result<()> {
    crate::partitions::grant(s).await?;
    let desk = Desk::new(s).await?;
    for (table, id) in
        [("orders", 1), ("orders__part_old", 2), ("orders__part_new", 3), ("orders__part_ten", 10)]
    {
        build(s, table, id).await?;
    }
    fill(s, "orders", 11).await?;
    publish(s, &desk, &["orders__part_new", "--partition", "0", "--retain", "1h"], PUBLISHED).await?;
    publish(s, &desk, &["orders__part_old", "--partition", "0"], REFUSED).await?;
    publish(s, &desk, &["orders__part_ten", "--partition", "1"], REFUSED).await?;
    has_ids(s, "3 11").await?;
    desk.roll_back(s).await?;
    has_ids(s, "1 11").await
}

// proves: X-6
async fn after_a_rebuild(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    build(s, "orders", 1).await?;
    for (round, outcome, ids) in [("quiet", "Succeeded", "1"), ("busy", "Failed", "1 2")] {
        let (name, candidate) = (format!("{}-{round}", s.database), format!("orders__pub_{round}"));
        s.merge_tree(&candidate, COLUMNS, "", "ORDER BY (value, id)").await?;
        s.rebuild_as(&name, json!({"target": "orders", "candidate": candidate})).await?;
        s.rebuild_status(&name, "success", |status| status["outcome"] == "Succeeded").await?;
        let all = s.env.control_plane.kubectl(["get", "cpub", "-n", SPACE, "-o", "json"]).await?;
        let all: Value = serde_json::from_str(&all).context("the publications")?;
        let switch =
            all["items"].as_array().into_iter().flatten().find(|it| it["spec"]["candidate"] == candidate);
        if round == "busy" {
            fill(s, "orders", 2).await?;
        }
        let back = undoing(s, switch.context("the switch")?, &format!("un{round}"), 1);
        s.env.publish(&back).await?;
        s.env.wait_outcome(SPACE, &back.name, outcome, SOON).await?;
        has_ids(s, ids).await?;
    }
    s.shell(&format!("publication-operator rollback {}.orders -n {SPACE} --hide-new-rows", s.database))
        .await?;
    has_ids(s, "1").await
}
