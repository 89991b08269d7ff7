//! The operator's reads and KeeperMap writes on the in-process 26.x engine, which has no replication or DDL worker.

use super::authority::{compare_and_swap, probes};
use super::{CONTROL, Live, clock, contract, random, token};
use publication_e2e::cluster::CLUSTER;
use publication_operator::clickhouse::catalog::checkup::checkup;
use publication_operator::clickhouse::catalog::probe::ControlTableDefinition;
use publication_operator::clickhouse::{DistributedDdl, ReplicaCatalog, ReplicaProcesses, sql};
use publication_protocol::admission::preflight::PreflightAsk;
use publication_protocol::driver::ports::{Catalog, Ddl, Processes};
use publication_protocol::observation::backlog::EntryState;
use publication_protocol::observation::generation::TableFact;
use publication_protocol::observation::queue::{HostResult, host_result};
use publication_protocol::observation::replicas::{ReplicasAsk, Scope};
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::identity::{Action, RootId};

const TABLES: &[&str] = &[
    "CREATE TABLE shop.orders (id UInt64) ENGINE = MergeTree ORDER BY id",
    "INSERT INTO shop.orders SELECT number FROM numbers(10)",
    "CREATE TABLE shop.orders__pub_1 (id UInt64) ENGINE = ReplicatedMergeTree('/tables/new/{shard}', '{replica}') ORDER BY id",
    "CREATE VIEW shop.seen AS SELECT id FROM shop.orders",
];

#[tokio::test(flavor = "multi_thread")]
async fn reads_and_keeper_map_writes_on_the_newest_engine() {
    let live = Live::engine("ch-26").await;
    for statement in TABLES {
        live.cluster.sql(0, statement).await.unwrap();
    }
    control_table(&live).await;
    compare_and_swap(&live).await;
    contract::catalog_schemas(&live).await;
    contract::query_texts(&live).await;
    contract::errors(&live).await;
    tables(&live).await;
    preflight(&live).await;
    queue(&live).await;
    writers(&live).await;
}

fn shop(table: &str) -> TableName {
    TableName { database: "shop".into(), table: table.into() }
}

async fn control_table(live: &Live) {
    let root = RootId::draw(&random(7));
    live.cluster.sql(0, sql::control_table_text(CONTROL, root).text()).await.unwrap();
    let probe = probes(&live.connection()).await.remove(0);
    assert_eq!(probe.control_tables, [ControlTableDefinition::expected(CONTROL, root)]);
    assert_eq!(probe.control_database_engine.as_deref(), Some("Atomic"));
    assert_eq!(probe.ddl_queue_settings.as_deref(), Some("Map(String, String)"));
    assert!(probe.ddl_entry_format_version >= Some(2) && probe.view[0].is_local, "{probe:?}");
}

async fn tables(live: &Live) {
    let catalog = ReplicaCatalog::new(live.connection());
    for scope in [Scope::Each, Scope::Cluster] {
        let ask = ReplicasAsk {
            scope,
            cluster: CLUSTER.into(),
            database: "shop".into(),
            names: vec!["orders__pub_1".into(), "absent".into()],
            health_of: Some("orders__pub_1".into()),
            count_of: Some("orders".into()),
        };
        let answer = catalog.replicas(&ask).await;
        let [member] = &answer.replicas[..] else { panic!("{answer:?}") };
        assert!(matches!(member.tables["orders__pub_1"], TableFact::Generation { .. }), "{member:?}");
        assert_eq!(member.tables["absent"], TableFact::Absent);
        let health = member.health.as_ref().unwrap();
        assert_eq!((member.count, health.total_replicas, health.queue_size), (Some(10), 1, 0));
    }
    let names = vec!["orders".into(), "orders__retired_0".into()];
    let answer =
        catalog.states(&ReplicasAsk { names, database: "shop".into(), ..super::ask(Scope::Each) }).await;
    assert_eq!(answer.replicas.len(), 1, "{answer:?}");
    let present = catalog.borne("shop", &["orders", "absent"], &["orders"]).await.unwrap();
    assert_eq!(present[0].1, ["orders"]);
    assert_eq!(ReplicaProcesses::new(live.connection()).running(&["nobody".into()]).await, Some(false));
}

async fn preflight(live: &Live) {
    let ask = PreflightAsk {
        cluster: CLUSTER.into(),
        database: "shop".into(),
        target: "orders".into(),
        candidate: "orders__pub_1".into(),
        zookeeper_path: "/tables/new/01".into(),
        replaced_path: Some("/tables".into()),
        rollups: Vec::new(),
        backlog: false,
    };
    let answer = ReplicaCatalog::new(live.connection()).preflight(&ask).await;
    let [facts] = &answer.replicas[..] else { panic!("{answer:?}") };
    assert!(facts.definitions.iter().any(|definition| definition.name == shop("seen")), "{facts:?}");
    assert!(facts.tables.iter().any(|table| table.name == "orders" && table.bytes > 0), "{facts:?}");
    assert_eq!(facts.same_path, [shop("orders__pub_1")]);
    assert_eq!(facts.below_target, facts.same_path);
    assert_eq!(facts.replicas[0].names, ["r1"]);
    assert!(facts.grants.iter().any(|grant| grant.own), "{facts:?}");
    let checked = checkup(&live.connection()).await;
    assert_eq!(checked.grants[0].as_ref().unwrap().1, facts.grants);
}

/// Shows that the statements fit this engine's columns and types. The rows are the test's own.
async fn queue(live: &Live) {
    let tokens = [token(1, Action::Bootstrap)];
    let (token, port) = (tokens[0].as_str(), live.cluster.members[0].spec.tcp_port);
    let insert = format!(
        "INSERT INTO default.distributed_ddl_queue (entry, cluster, settings, host, port, status, exception_code, exception_text) \
         VALUES ('query-1', 'main', map('log_comment', '{token}'), '127.0.0.1', {port}, 'Finished', 0, ''), \
         ('query-2', 'main', map(), '127.0.0.1', {port}, 'Inactive', NULL, NULL)"
    );
    live.cluster.sql(0, &insert).await.unwrap();
    // N-8: system.zookeeper shows nothing on this engine, so the table answers.
    let ddl = DistributedDdl::new(live.connection(), clock()).through(std::sync::Arc::default());
    for rows in [ddl.scan(CLUSTER, &tokens).await, ddl.all_ours().await, ddl.bootstraps().await] {
        let Ok([row]) = rows.as_deref() else { panic!("{rows:?}") };
        let result = host_result(row.status.as_deref(), row.exception_code, row.exception_text);
        assert_eq!((row.entry.as_str(), result), ("query-1", HostResult::TerminalSuccess));
    }
    let backlog = ddl.backlog(CLUSTER).await.unwrap();
    let waiting: Vec<_> = backlog.iter().map(|row| (row.entry.as_str(), row.state)).collect();
    assert_eq!(waiting, [("query-2", EntryState::Inactive)]);
}

async fn writers(live: &Live) {
    for statement in [
        "CREATE TABLE shop.buffered (id UInt64) ENGINE = Buffer(shop, orders, 1, 3600, 3600, 100, 100, 1000000, 1000000)",
        "INSERT INTO shop.buffered SELECT 1",
        "CREATE TABLE shop.events (id UInt64) ENGINE = Null",
        "CREATE MATERIALIZED VIEW shop.feed TO shop.orders AS SELECT id FROM shop.events",
    ] {
        live.cluster.sql(0, statement).await.unwrap();
    }
    let answer = ReplicaCatalog::new(live.connection()).activity().await;
    let [member] = &answer.replicas[..] else { panic!("{answer:?}") };
    assert_eq!(member.holding, [shop("buffered")]);
    assert_eq!(member.triggers, [(shop("events"), shop("feed"))]);
    let to_orders = member.forwarders.iter().filter(|forwarder| forwarder.clause.contains("orders"));
    assert_eq!(to_orders.count(), 2, "{member:?}");
    assert!(member.settings.contains(&("allow_ddl".into(), "1".into())), "{member:?}");
}
