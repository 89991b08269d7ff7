//! What the operator reads about a replica's health.

use super::{Live, WITHIN, ask};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::Overlay;
use publication_operator::clickhouse::ReplicaCatalog;
use publication_protocol::driver::ports::Catalog;
use publication_protocol::observation::replicas::{Health, ReplicasAsk, Scope};

type Change = fn(&mut Health);

/// Of the second member.
async fn read(live: &Live, catalog: &ReplicaCatalog, table: &str) -> Health {
    let answer = catalog.replicas(&ReplicasAsk { health_of: Some(table.into()), ..ask(Scope::Each) }).await;
    let found = answer.replicas.iter().find(|member| member.server_uuid == live.servers()[1]);
    found.and_then(|member| member.health.clone()).unwrap_or_else(|| panic!("{answer:?}"))
}

/// Each column changes its own field and no other. No real fault changes just one column, so the proxy does.
// proves: B-8
pub async fn each_column(live: &Live) {
    let (proxies, connection) = live.through_proxies().await;
    let catalog = ReplicaCatalog::new(connection);
    let well = read(live, &catalog, "order").await;
    let columns: [(&str, &str, Change); 11] = [
        ("is_readonly", "1", |h| h.readonly = true),
        ("is_session_expired", "1", |h| h.session_expired = true),
        ("queue_size", "31", |h| h.queue_size = 31),
        ("lost_part_count", "32", |h| h.lost_parts = 32),
        ("parts_to_check", "33", |h| h.parts_to_check = 33),
        ("active_replicas", "34", |h| h.active_replicas = 34),
        ("total_replicas", "35", |h| h.total_replicas = 35),
        ("log_max_index", "36", |h| h.log_max_index = 36),
        ("log_pointer", "37", |h| h.log_pointer = 37),
        ("zookeeper_exception", "'gone'", |h| h.keeper_exception = true),
        // A server that lost a session and has a new one keeps saying this.
        ("last_queue_update_exception", "'Session expired'", |_| {}),
    ];
    for (column, value, change) in columns {
        proxies[1].overlay(Some(Overlay::system("replicas").change("table = 'order'", &[(column, value)])));
        let mut expected = well.clone();
        change(&mut expected);
        assert_eq!(read(live, &catalog, "order").await, expected, "{column}");
    }
}

// proves: B-8
pub async fn real_faults(live: &Live) {
    let (cluster, catalog) = (&live.cluster, ReplicaCatalog::new(live.connection()));
    let becomes = async |what: &str, wanted: fn(&Health) -> bool| {
        let look = || async {
            let health = read(live, &catalog, "faulty").await;
            Ok(Seen::when(wanted(&health), format!("{health:?}")))
        };
        eventually(WITHIN, what, look).await.unwrap();
    };
    cluster.table_with_rows("`my-db`", "faulty", 10, 0).await.unwrap();
    cluster.lag(1, "`my-db`", "faulty").await.unwrap();
    assert_eq!(read(live, &catalog, "faulty").await.queue_size, 1);
    cluster.catch_up(1, "`my-db`", "faulty").await.unwrap();

    let mutation = "ALTER TABLE `my-db`.faulty UPDATE value = 'changed' WHERE 1";
    cluster.members[1].sql_with(mutation, &[("mutations_sync", "2")]).await.unwrap();
    becomes("a finished mutation does not count", |h| h.unfinished_mutations == 0).await;
    cluster.sql_everywhere("SYSTEM STOP MERGES `my-db`.faulty").await.unwrap();
    cluster.sql_everywhere(&format!("{mutation} SETTINGS mutations_sync = 0")).await.unwrap();
    becomes("one mutation from each member waits", |h| h.unfinished_mutations == 2).await;
    cluster.sql_everywhere("KILL MUTATION WHERE table = 'faulty'").await.unwrap();
    becomes("the mutations are gone", |h| h.unfinished_mutations == 0).await;

    cluster.sql(1, "DETACH TABLE `my-db`.faulty SYNC").await.unwrap();
    cluster.sql(0, "SYSTEM DROP REPLICA 'r2' FROM TABLE `my-db`.faulty").await.unwrap();
    cluster.sql(1, "ATTACH TABLE `my-db`.faulty").await.unwrap();
    assert!(read(live, &catalog, "faulty").await.readonly);
    cluster.sql_everywhere("DROP TABLE `my-db`.faulty").await.unwrap();
}
