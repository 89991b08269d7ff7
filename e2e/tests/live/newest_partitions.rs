//! A publication of partitions on the in-process 26.x engine, up to the cleanup, which needs a DDL worker.

use super::authority::{inventory, probes};
use super::clickhouse_support::intent;
use super::publish::World;
use super::{CONTROL, Live, clock, is_lts, random};
use publication_e2e::cluster::CLUSTER;
use publication_operator::clickhouse::{Authority, DistributedDdl, ReplicaCatalog, sql};
use publication_protocol::admission::Terms;
use publication_protocol::authority::Mutation;
use publication_protocol::authority::control_table::ControlTableBinding;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::ports::ControlTable;
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::{ObjectState, Tracker};
use publication_protocol::record::Retention;
use publication_protocol::types::identity::{Names, RootId};
use std::sync::Arc;

/// The twin has no source for partition 2, and the target none for partition 3.
const TABLES: &[&str] = &[
    "CREATE TABLE shop.orders (p UInt8, at DateTime, value String) ENGINE = MergeTree PARTITION BY p ORDER BY at",
    "CREATE TABLE shop.orders__part_1 AS shop.orders",
    "INSERT INTO shop.orders SELECT arrayJoin([1, 3, 4]), 0, 'old'",
    "INSERT INTO shop.orders__part_1 SELECT arrayJoin([1, 2]), 0, 'new' FROM numbers(5)",
];

// proves: T-3, T-5
#[tokio::test(flavor = "multi_thread")]
async fn a_partition_that_the_source_lacks_is_emptied_and_kept() {
    let live = Live::engine("ch-26-partitions").await;
    live.cluster
        .sql(0, "GRANT ALTER DELETE, ALTER SETTINGS ON shop.*, TABLE ENGINE ON * TO publisher")
        .await
        .unwrap();
    let root = RootId::draw(&random(7));
    for statement in TABLES.iter().copied().chain([sql::control_table_text(CONTROL, root).text()]) {
        live.cluster.sql(0, statement).await.unwrap();
    }
    // 26.3 empties the partition instead.
    if !is_lts() {
        let bare = "ALTER TABLE shop.orders REPLACE PARTITION ID '3' FROM shop.orders__part_1";
        let refusal = live.cluster.sql(0, bare).await.unwrap_err().to_string();
        assert!(refusal.contains("Code: 36"), "{refusal}");
    }

    let (world, connection) = (World { clock: clock(), seed: 20.into() }, live.connection());
    let control = Authority::new(Arc::clone(&connection));
    let members = inventory(&probes(&connection).await);
    control
        .mutate(
            &members.replicas[0].server_uuid,
            &Mutation::Insert(ControlTableBinding::of(&members).encode()),
        )
        .await;
    let ddl = DistributedDdl::new(Arc::clone(&connection), Arc::clone(&world.clock));
    let catalog = ReplicaCatalog::new(connection);
    let ports =
        Ports { control: &control, catalog: &catalog, ddl: &ddl, owners: &world, environment: &world };
    let mut terms = Terms::unguarded();
    terms.partitions.list = ["1", "2", "3"].map(String::from).into();
    terms.partitions.may_be_empty = vec!["3".into()];
    terms.retention = Retention::asked(Some(3_600), None);
    let intent = intent(Names::of_either(CLUSTER, "shop", "orders", "orders__part_1").unwrap(), root, 30_000);
    let request = Request {
        object: &ObjectState::default(),
        intent: Intent { terms, ..intent },
        inputs_digest: String::new(),
    };
    let conclusion = reconcile(request, &mut Tracker::default(), &ports, || None, |_| {}).await;

    let rows = async |table: &str| {
        let query = format!("SELECT DISTINCT p, value FROM shop.{table} ORDER BY p");
        live.cluster.rows(0, &query).await.unwrap().concat().join(" ")
    };
    assert_eq!(rows("orders").await, "1 new 2 new 4 old", "{:?}", conclusion.report.findings);
    let twin = conclusion.extension.partial.unwrap().verified_twin().unwrap().name.clone();
    assert_eq!(rows(&twin).await, "1 old 3 old");
}

/// The engine cannot create a `Replicated` database, but it opens one. It then refuses exactly the statements that a server would
/// write into that database's log, and runs the others.
// proves: T-3, P-6
#[tokio::test(flavor = "multi_thread")]
async fn a_replicated_database_passes_on_every_change_but_a_replace() {
    let live = Live::engine("ch-26-log").await;
    let cluster = &live.cluster;
    for statement in TABLES {
        cluster.sql(0, statement).await.unwrap();
    }
    let file = cluster.members[0].spec.dir.join("data/metadata/shop.sql");
    let atomic = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, atomic.replace("Atomic", "Replicated('/shop', 's', 'r')")).unwrap();
    // This restarts the engine.
    cluster.sql(0, "SYSTEM RELOAD CONFIG").await.unwrap();

    let from = "FROM shop.orders__part_1";
    let replace =
        format!("ALTER TABLE shop.orders REPLACE PARTITION ID '1' {from}, REPLACE PARTITION ID '2' {from}");
    for (statement, is_passed_on) in [
        (replace.as_str(), is_lts()),
        ("ALTER TABLE shop.orders DELETE WHERE p = 1", true),
        ("DELETE FROM shop.orders WHERE p = 1", true),
        ("ALTER TABLE shop.orders MODIFY SETTING max_parts_in_total = 0", true),
        ("ALTER TABLE shop.orders RESET SETTING max_parts_in_total", true),
        ("ALTER TABLE shop.orders MOVE PARTITION ID '1' TO VOLUME 'default'", true),
        ("ALTER TABLE shop.orders ADD COLUMN note String", true),
        ("CREATE TABLE shop.twin AS shop.orders", true),
        ("RENAME TABLE shop.orders__part_1 TO shop.orders__part_2", true),
        ("EXCHANGE TABLES shop.orders AND shop.orders__part_1", true),
        ("DROP TABLE shop.orders__part_1", true),
        ("OPTIMIZE TABLE shop.orders", false),
    ] {
        match cluster.sql(0, statement).await.map_err(|error| error.to_string()) {
            Ok(_) => assert!(!is_passed_on, "{statement}"),
            Err(error) => assert!(is_passed_on && error.contains("Code: 392"), "{statement}: {error}"),
        }
    }
}
