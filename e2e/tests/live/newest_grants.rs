//! What the in-process 26.x engine hides from a user, and what the operator does about it.

use super::is_lts;
use super::newest_bed::{Bed, SHOP, WITHIN};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication};
use publication_e2e::proxy::Overlay;
use serde_json::{Value, json};

const REMEDY: &str = "GRANT SHOW COLUMNS ON *.* TO <user>";
const DOCTOR: [&str; 7] = ["doctor", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM, "-o", "json"];

async fn candidate(bed: &Bed, number: u64) -> Publication {
    let name = format!("orders__pub_{number}");
    bed.sql(&format!(
        "CREATE TABLE shop.{name} ENGINE = MergeTree ORDER BY id AS SELECT toUInt64({number}) AS id"
    ))
    .await;
    Publication::new(SHOP, &format!("orders-{number}"), SHOP, "orders", 1).candidate(&name)
}

async fn blocked(bed: &Bed, publication: Publication) -> Value {
    bed.apply_until(publication.clone(), "Blocked").await["status"]["error"].take()
}

async fn delete(bed: &Bed, publication: &Publication) {
    bed.env.control_plane.kubectl(["delete", "cpub", "-n", SHOP, &publication.name]).await.unwrap();
}

/// The user has the grants of earlier releases. 26.3 needs no more, so it sees the same feeder without the new one.
// proves: B-4, B-9, Y-4
#[tokio::test(flavor = "multi_thread")]
async fn a_hidden_definition_blocks_until_it_is_granted() {
    let accept = json!({"accept": {"dependents": ["MaterializedView"]}});
    let bed = Bed::start_with("hidden", 1, &accept, &[]).await;
    bed.sql("REVOKE SHOW COLUMNS ON *.* FROM publisher").await;
    bed.apply_until(candidate(&bed, 1).await, "Succeeded").await;
    assert_eq!(bed.command(&DOCTOR).await.contains(REMEDY), !is_lts());

    bed.run_all(&[
        "CREATE DATABASE other",
        "CREATE TABLE other.inbox (id UInt64) ENGINE = MergeTree ORDER BY id",
        "CREATE MATERIALIZED VIEW other.feed TO shop.orders AS SELECT id FROM other.inbox",
    ])
    .await;
    let second = candidate(&bed, 2).await;
    if !is_lts() {
        let error = blocked(&bed, second.clone()).await;
        let message = error["message"].as_str().unwrap();
        assert!(
            error["code"] == "ACCESS_DENIED" && message.contains("other.feed") && message.contains(REMEDY),
            "{error}"
        );
        delete(&bed, &second).await;
        let (code, said) = bed.run(&DOCTOR).await;
        assert!(code == Some(1) && said.contains("other.feed") && said.contains(REMEDY), "{said}");
        let (code, said) = bed.rebuild("orders", &["--order-by", "tuple()"]).await;
        assert!(code != Some(0) && said.contains("other.feed") && said.contains("SHOW COLUMNS"), "{said}");
        assert_eq!(bed.sql("SELECT id FROM shop.orders").await, "1");
        bed.grant(&[]).await;
    }
    assert!(!bed.command(&DOCTOR).await.contains(REMEDY));
    bed.apply_until(second, "Succeeded").await;
    assert_eq!(bed.sql("SELECT id FROM shop.orders").await, "2");
    let (code, said) = bed.rebuild("orders", &["--order-by", "tuple()"]).await;
    assert!(code != Some(0) && said.contains("other.inbox feeds it"), "{said}");
    bed.assert_refused_only(&[]);
}

/// On 26.3 such a table has the engine `TableProxy` until it is used.
// proves: B-9
#[tokio::test(flavor = "multi_thread")]
async fn a_dependent_that_is_not_loaded_yet_is_seen() {
    let bed = Bed::start("lazy", &[]).await;
    bed.apply_until(candidate(&bed, 1).await, "Succeeded").await;
    bed.run_all(&[
        "CREATE DATABASE other ENGINE = Atomic SETTINGS lazy_load_tables = true",
        "CREATE TABLE other.everything (id UInt64) ENGINE = Merge(shop, '^orders')",
        "DETACH DATABASE other SYNC",
        "ATTACH DATABASE other",
    ])
    .await;
    let error = blocked(&bed, candidate(&bed, 2).await).await;
    assert!(error["message"].as_str().unwrap().contains("other.everything also reads"), "{error}");
    assert_eq!(bed.sql("SELECT id FROM shop.orders").await, "1");
}

/// 26.11 accepts a KeeperMap table in `information_schema`, where `init` asks whether the server has a prefix for them.
#[tokio::test(flavor = "multi_thread")]
async fn init_creates_no_table_before_its_confirmation() {
    let bed = Bed::start("probe", &[]).await;
    bed.run_all(&["DROP USER checker", "DROP USER rebuilder"]).await;
    // The engine has no storage for the users that `init` would create.
    let storage = Overlay::system("user_directories").change("1", &[("type", "'local_directory'")]);
    bed.env.proxies[0].overlay(Some(storage));
    let url = bed.env.proxies[0].url();
    let place = ["--clickhouse-cluster", "main", "--database", SHOP, "--name", "second", "-n", PLATFORM];
    let init =
        ["init", "--apply", "-v", "--url", &url, "--no-retrying-proxy", "--rebuilds", "--hold-writers"];
    let (code, said) = bed.run(&[&init[..], &place].concat()).await;
    assert_ne!(code, Some(0), "{said}");
    // From 26.11 the server lists a root workload without a name.
    assert!(said.contains("IN `all_queries` SETTINGS"), "{said}");
    assert!(bed.env.records().iter().any(|it| it.statement.text.contains("publication_probe")), "{said}");
    assert!(!said.contains("keeper_map_path_prefix"), "{said}");
    assert_eq!(bed.sql("EXISTS TABLE information_schema.publication_probe").await, "0");
}

/// From 26.11, `CREATE` and `DROP` do not include the rights for workloads, and the scheduler's nodes have other names.
// proves: Y-17
#[tokio::test(flavor = "multi_thread")]
async fn writers_are_held_once_the_rights_for_workloads_are_granted() {
    let bed = Bed::start("held", &[]).await;
    let hold = json!([{"op": "add", "path": "/spec/access/0/holdWriters", "value": {"workload": "writers"}}]);
    let patch = [
        "patch",
        "publicationcluster",
        CLUSTER_OBJECT,
        "-n",
        PLATFORM,
        "--type=json",
        "-p",
        &hold.to_string(),
    ];
    bed.env.control_plane.kubectl(patch).await.unwrap();
    let printed = bed.command(&["grants", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM]).await;
    // The engine is restarted after a GRANT, and does not load the workloads that it has stored.
    let printed = printed.replace(" IF NOT EXISTS", "").replace("\nCREATE ", "\nCREATE OR REPLACE ");
    let workloads = Vec::from_iter(printed.lines().filter(|line| line.starts_with("CREATE")));
    bed.run_all(&[
        "GRANT CREATE, DROP, SYSTEM ON *.* TO publisher",
        "CREATE TABLE shop.events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)",
        "CREATE TABLE shop.events__pub_new (id UInt64) ENGINE = MergeTree ORDER BY tuple()",
    ])
    .await;
    bed.run_all(&workloads).await;
    let includes =
        "SELECT parent_group = 'CREATE' FROM system.privileges WHERE privilege = 'CREATE WORKLOAD'";
    if bed.sql(includes).await == "0" {
        let status = bed.apply_rebuild("events", &json!({})).await;
        assert!(
            status["conditions"].to_string().contains("lacks CREATE WORKLOAD, DROP WORKLOAD"),
            "{status}"
        );
        bed.env.control_plane.delete(Kind::Rebuild, SHOP, "events").await.unwrap();
        bed.env.control_plane.wait_gone(Kind::Rebuild, SHOP, "events", WITHIN).await.unwrap();
    }
    bed.grant(&[]).await;
    bed.run_all(&workloads).await;
    let status = bed.apply_rebuild("events", &json!({})).await;
    assert_eq!(status["outcome"], "Succeeded", "{status}");
    let closings = bed.env.records().into_iter().filter(|it| it.statement.text.contains("per_second = 0."));
    assert_eq!(closings.count(), 1);
    assert_eq!(bed.sql("SELECT sum(id) FROM shop.events SETTINGS workload = 'writers'").await, "45");
}
