//! What the catalogs say: members, tables under hostile names, running statements.

use super::{Live, WITHIN, ask};
use publication_e2e::cluster::{CLUSTER, PUBLISHER};
use publication_e2e::poll::{Seen, eventually};
use publication_operator::clickhouse::{Connection, ReplicaCatalog, ReplicaProcesses};
use publication_protocol::driver::ports::{Catalog, Processes};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::generation::TableFact;
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk, Scope};
use std::sync::Arc;

// proves: B-2, B-3, B-8, A-4
pub async fn members(live: &Live) {
    let cluster = &live.cluster;
    let database = "my-db";
    cluster.create_database("`my-db`").await.unwrap();
    let hostile = ["qry_1.cus", "order", "a`b", "a\\b", "таблица"];
    for name in hostile {
        let quoted = format!("`{}`", name.replace('\\', "\\\\").replace('`', "\\`"));
        cluster.create_replicated("`my-db`", &quoted, "id UInt64, value String", "id").await.unwrap();
    }
    cluster.load_rows("`my-db`", "`order`", 10, 0).await.unwrap();
    for member in &cluster.members {
        member.sql("CREATE TABLE `my-db`.plain (id UInt64) ENGINE = MergeTree ORDER BY id").await.unwrap();
    }
    let connection = live.connection();
    let catalog = ReplicaCatalog::new(Arc::clone(&connection));
    let mut names: Vec<String> = hostile.iter().map(|n| (*n).to_owned()).collect();
    names.extend(["plain".to_owned(), "absent".to_owned()]);
    let ask = |scope| ReplicasAsk {
        scope,
        cluster: CLUSTER.into(),
        database: database.into(),
        names: names.clone(),
        health_of: Some("order".into()),
        count_of: Some("order".into()),
    };
    let each = catalog.replicas(&ask(Scope::Each)).await;
    let all = catalog.replicas(&ask(Scope::Cluster)).await;
    for answer in [&each, &all] {
        check_members(live, answer, &hostile);
    }
    let sorted = |answer: ReplicasAnswer| {
        let mut members = answer.replicas;
        members.sort();
        members
    };
    // Both scopes say the same, field by field.
    assert_eq!(sorted(each), sorted(all));
    // A table that is nowhere has no count and no health, which is not a failure.
    let ask =
        ReplicasAsk { count_of: Some("nope".into()), health_of: Some("nope".into()), ..ask(Scope::Cluster) };
    let answer = catalog.replicas(&ask).await;
    assert_eq!(answer.replicas.len(), 2, "{answer:?}");
    assert!(answer.replicas.iter().all(|m| m.count.is_none() && m.health.is_none()));
    let ask = ReplicasAsk { scope: Scope::Each, ..ask };
    assert_eq!(catalog.replicas(&ask).await.replicas.len(), 2);
}

fn check_members(live: &Live, answer: &ReplicasAnswer, hostile: &[&str]) {
    assert!(answer.failures.is_empty(), "{answer:?}");
    let mut found: Vec<_> = answer.replicas.iter().map(|m| m.server_uuid.clone()).collect();
    let mut servers = live.servers();
    found.sort();
    servers.sort();
    assert_eq!(found, servers);
    for member in &answer.replicas {
        assert_eq!(member.database_engine.as_deref(), Some("Atomic"));
        assert_eq!((member.view.len(), member.count), (2, Some(10)));
        let health = member.health.as_ref().unwrap();
        assert_eq!((health.total_replicas, health.active_replicas, health.readonly), (2, 2, false));
        for name in hostile {
            let fact = &member.tables[*name];
            assert!(
                matches!(fact, TableFact::Generation { path_macros, .. } if *path_macros == ["{shard}"]),
                "{name}: {fact:?}"
            );
            assert_eq!(fact.identity(), answer.replicas[0].tables[*name].identity());
        }
        assert_eq!(member.tables["absent"], TableFact::Absent);
        assert_eq!(member.tables["plain"].identity().map(|plain| plain.zookeeper_path.as_str()), Some(""));
    }
}

// proves: K19, B-2
pub async fn hidden_is_not_absent(live: &Live) {
    let catalog = ReplicaCatalog::new(live.connection());
    let member = &live.cluster.members[1];
    member.sql(&format!("REVOKE ALL ON `my-db`.* FROM {PUBLISHER}")).await.unwrap();
    let label = format!("127.0.0.1:{}", member.spec.http_port);
    for (scope, answered) in [(Scope::Each, 1), (Scope::Cluster, 0)] {
        let answer = catalog.replicas(&ask(scope)).await;
        assert_eq!(answer.failures, [(label.clone(), ReadFailure::AccessDenied)], "{scope:?}");
        assert_eq!(answer.replicas.len(), answered);
    }
    live.cluster.reset_publisher().await.unwrap();
    live.cluster.grant_on("my-db").await.unwrap();
    assert_eq!(catalog.replicas(&ask(Scope::Each)).await.replicas.len(), 2);
}

// proves: J-3
pub async fn running_statements(live: &Live) {
    let both = ReplicaProcesses::new(live.connection());
    let mut spec = live.spec();
    spec.endpoints.remove(0);
    let second = ReplicaProcesses::new(Arc::new(Connection::new(spec).unwrap()));
    let slow = "SELECT sleepEachRow(0.1) AS x FROM numbers(6000)";
    // The second member knows a query that the first one passes on only by its initial_query_id.
    let passed_on = format!("SELECT * FROM clusterAllReplicas({CLUSTER}, view({slow}))");
    for (id, initiator, query) in [("chpub1-direct", 1, slow), ("chpub1-passed-on", 0, &passed_on)] {
        let ids = [id.to_owned()];
        assert_eq!(both.running(&ids).await, Some(false));
        let settings = [("query_id", id), ("max_block_size", "1")];
        let seen = async {
            let runs = || async { Ok(Seen::when(second.running(&ids).await == Some(true), "not running")) };
            eventually(WITHIN, id, runs).await.unwrap();
            assert_eq!(both.running(&ids).await, Some(true));
            assert_eq!(both.running(&["chpub1-other".to_owned()]).await, Some(false));
            live.cluster
                .sql_everywhere(&format!("KILL QUERY WHERE initial_query_id = '{id}' SYNC"))
                .await
                .unwrap();
        };
        let (_cancelled, ()) = tokio::join!(live.cluster.members[initiator].sql_with(query, &settings), seen);
        assert_eq!(both.running(&ids).await, Some(false));
    }
}
