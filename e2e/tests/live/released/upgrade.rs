//! Today's operator takes over the release's control table, with the release's grants.

use super::objects::restore;
use super::{fixture, stored, text};
use publication_e2e::cluster::{Lane, PUBLISHER, literal};
use publication_e2e::environment::{Environment, Options};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication, namespace};
use publication_e2e::poll::{Seen, eventually};
use serde_json::{Value, json};
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(120);
/// The format and the version of the binding row.
const BINDING: &str = "SELECT JSONExtractUInt(payload, 'schema'), _version FROM publication.publication_authority \
                       WHERE target_key = 'facade'";

/// Gives the servers the UUIDs, user and control table that the release worked with, and the last record of `shop.lost`.
async fn restore_servers(env: &mut Environment, members: &[Value]) {
    for (index, member) in members.iter().enumerate() {
        env.cluster.set_server_uuid(index, text(&member["serverUuid"]).parse().unwrap()).await.unwrap();
    }
    let cluster = &env.cluster;
    let password = literal(cluster.publisher_password());
    cluster.sql_everywhere(&format!("CREATE USER {PUBLISHER} IDENTIFIED BY {password}")).await.unwrap();
    for grant in fixture("grants.sql").lines().filter(|line| line.starts_with("GRANT")) {
        cluster.sql_everywhere(grant).await.unwrap();
    }
    cluster.create_database("publication").await.unwrap();
    for member in &cluster.members {
        member.sql(&fixture("control-table.sql")).await.unwrap();
    }
    let record = stored("records").into_iter().rfind(|row| text(&row["payload"]).contains("lost__pub_2"));
    for row in [stored("bindings").pop().unwrap(), record.unwrap()] {
        let insert = format!("INSERT INTO publication.publication_authority FORMAT JSONEachRow {row}");
        cluster.sql(0, &insert).await.unwrap();
    }
}

async fn restore_platform(env: &Environment, mut cluster: Value) {
    let mut shop = namespace("shop");
    shop["metadata"]["labels"] = json!({"team": "shop"});
    env.apply(&shop).await.unwrap();
    env.namespace(PLATFORM).await.unwrap();
    env.apply_secret(env.cluster.publisher_password()).await.unwrap();
    cluster["spec"]["members"] = env.publication_cluster()["spec"]["members"].clone();
    restore(&env.control_plane, Kind::Cluster, CLUSTER_OBJECT, &cluster).await;
}

async fn publish(env: &Environment, suffix: u8, outcome: &str) -> Value {
    let (name, candidate) = (format!("lost-{suffix}"), format!("lost__pub_{suffix}"));
    env.cluster.table_with_rows("shop", &candidate, 7, 0).await.unwrap();
    env.apply(&Publication::new("shop", &name, "shop", "lost", 7).candidate(&candidate).manifest())
        .await
        .unwrap();
    env.wait_outcome("shop", &name, outcome, WITHIN).await.unwrap()
}

async fn upgrade(lane: Lane) {
    let options = Options { name: "released".into(), publisher: false, lane, ..Options::default() };
    let mut env = Environment::start(options).await.unwrap();
    let cluster = stored("publicationclusters").pop().unwrap();
    restore_servers(&mut env, cluster["status"]["members"].as_array().unwrap()).await;
    restore_platform(&env, cluster).await;
    env.cluster.table_with_rows("shop", "lost", 10, 0).await.unwrap();
    env.start_operator().await.unwrap();
    let fenced = eventually(WITHIN, "the first probe upgrades the binding row", || async {
        let row = env.cluster.rows(0, BINDING).await?;
        Ok(Seen::when(row == [["2", "1"]], format!("{row:?}")))
    });
    fenced.await.unwrap();

    publish(&env, 3, "Succeeded").await;
    assert_eq!(env.cluster.counts("shop", "lost").await.unwrap(), [7, 7]);
    for member in &env.cluster.members {
        let tables = member.rows("SHOW TABLES FROM shop").await.unwrap().concat();
        let is_kept = tables.len() == 2 && tables[1].starts_with("lost__retired_");
        assert!(tables[0] == "lost" && is_kept, "{tables:?}");
    }
    let slots = env.slots().await.unwrap();
    assert_eq!((slots.len(), &slots[0].payload["schema"]), (1, &json!(2)));
    let recent = slots[0].payload["recent"].as_array().unwrap();
    let candidates: Vec<&str> = recent.iter().map(|operation| text(&operation["candidate"])).collect();
    assert_eq!(candidates, ["lost__pub_1", "lost__pub_2"]);
    assert_eq!(slots[0].payload["fenced"][0]["name"], "lost__pub_1");

    let fenced = publish(&env, 1, "Blocked").await;
    assert_eq!(fenced["status"]["error"]["code"], "CANDIDATE_NAME_SPENT");
    assert_eq!(env.cluster.rows(0, BINDING).await.unwrap(), [["2", "1"]], "the row is written once");
}

#[tokio::test(flavor = "multi_thread")]
async fn publishes_with_the_released_grants_and_record_on_25_8() {
    upgrade(Lane::V25_8).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn publishes_with_the_released_grants_and_record_on_24_8() {
    upgrade(Lane::V24_8).await;
}
