//! The operator and its commands on the in-process 26.x engine, as a cluster of one server with plain MergeTree tables.
//! To cover another statement, add a step that sends it: the last step fails on any statement that the engine refused.

use super::in_process;
use publication_e2e::cluster::ClickHouseCluster;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication, condition, secret, set};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use publication_e2e::workdir::WorkDir;
use publication_e2e::zookeeper::ZooKeeper;
use publication_e2e::{Environment, Options, paths};
use serde_json::{Value, json};
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(120);
const SHOP: &str = "shop";
/// Probes for what this engine lacks, the conflict that the self-test provokes, and the end of a load with an unfit value.
const EXPECTED: [&str; 5] = [
    "which cannot hold",
    "No query to kill",
    "identifier 'system.zookeeper'",
    "There is no port named",
    "(Node exists)",
];
const PLAIN: &str = "(id UInt64, day UInt8, next UInt64 DEFAULT id + 1, INDEX i next TYPE minmax) \
                     ENGINE = MergeTree PARTITION BY day ORDER BY id";
const PARENTHESISED: &str = "(id UInt64, day UInt8, next UInt64 DEFAULT (id + 1), INDEX i (next) TYPE minmax) \
                             ENGINE = MergeTree PARTITION BY (day) ORDER BY (id)";

#[tokio::test(flavor = "multi_thread")]
async fn publishes_on_the_newest_engine() {
    let work = WorkDir::new("ch-26-operator").unwrap();
    let zookeeper = ZooKeeper::start(&work.subdir("zookeeper").unwrap()).await.unwrap();
    let (_engine, external) = in_process::start_external(&zookeeper.address(), work.path()).await;
    let queue = "CREATE TABLE default.distributed_ddl_queue AS system.distributed_ddl_queue ENGINE = Memory";
    ClickHouseCluster::external(&external).sql(0, queue).await.unwrap();
    let options = Options { name: "newest".into(), external: Some(external), ..Options::default() };
    let mut env = Environment::start(options).await.unwrap();
    env.apply_platform().await.unwrap();
    let mut checker = secret("unchecked");
    checker["metadata"]["name"] = "checker".into();
    checker["stringData"]["username"] = "checker".into();
    env.apply(&checker).await.unwrap();
    let mut cluster = env.publication_cluster();
    cluster["spec"]["recovery"] = "Automatic".into();
    cluster["spec"]["access"][0]["checkUser"] = json!({"secretRef": {"name": "checker"}});
    env.apply(&cluster).await.unwrap();
    env.namespace(SHOP).await.unwrap();
    sql(&env, "CREATE DATABASE shop").await;
    env.start_operator().await.unwrap();
    env.wait_cluster_ready(WITHIN).await.unwrap();

    let url = env.proxies[0].url();
    // The engine lacks the system table in which `init` looks for Keeper.
    let said = run(&env, &["init", "--endpoint", &url]).await.1;
    assert!(said.contains("1 server in 1 shard") && said.contains("name: \"shop\""), "{said}");
    command(&env, &["doctor", "--self-test", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM]).await;
    whole_tables(&env).await;
    partitions(&env).await;
    a_set_with_a_reference(&env).await;
    a_repair(&env).await;
    a_query(&env).await;
    lazy_tables_are_refused(&env).await;
    other_versions(&env, &work).await;

    let log = std::fs::read_to_string(work.join("engine.log")).unwrap();
    let mut refused: Vec<&str> = log.lines().filter(|line| line.starts_with("REFUSED")).collect();
    refused.retain(|line| !EXPECTED.iter().any(|error| line.contains(error)));
    assert!(refused.is_empty(), "{refused:#?}");
}

async fn sql(env: &Environment, statement: &str) -> String {
    env.cluster.sql(0, statement).await.unwrap().trim().to_owned()
}

async fn run(env: &Environment, args: &[&str]) -> (bool, String) {
    let mut command = tokio::process::Command::new(paths::operator().unwrap());
    command.args(args).env("KUBECONFIG", env.control_plane.kubeconfig());
    command.env("CLICKHOUSE_URL", env.proxies[0].url()).env("CLICKHOUSE_USER", "default");
    let output = command.output().await.unwrap();
    let [said, complained] = [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    (output.status.success(), format!("{said}{complained}"))
}

async fn command(env: &Environment, args: &[&str]) {
    let (succeeded, said) = run(env, args).await;
    assert!(succeeded, "{args:?}\n{said}");
}

/// Each id is in the partition of its first digit.
async fn table(env: &Environment, name: &str, definition: &str, ids: &[u64]) {
    sql(env, &format!("CREATE TABLE shop.{name} {definition}")).await;
    sql(env, &format!("INSERT INTO shop.{name} (id, day) SELECT arrayJoin({ids:?}) AS id, intDiv(id, 10)"))
        .await;
}

async fn assert_ids(env: &Environment, name: &str, ids: &[u64]) {
    let found = sql(env, &format!("SELECT arraySort(groupArray(id)) FROM shop.{name}")).await;
    assert_eq!(found, json!(ids).to_string(), "{name}");
}

fn publication(target: &str, suffix: &str, rows: u64) -> Publication {
    let candidate = format!("{target}__{suffix}");
    Publication::new(SHOP, &candidate.replace('_', "-"), SHOP, target, rows).candidate(&candidate)
}

async fn apply_until(env: &Environment, publication: Publication, outcome: &str) -> Value {
    env.apply(&publication.manifest()).await.unwrap();
    env.wait_outcome(SHOP, &publication.name, outcome, WITHIN).await.unwrap()
}

async fn roll_back(env: &Environment, target: &str) {
    command(env, &["rollback", &format!("shop.{target}"), "-n", SHOP, "--timeout", "2m"]).await;
}

async fn whole_tables(env: &Environment) {
    table(env, "orders__pub_1", PLAIN, &[10, 20]).await;
    apply_until(env, publication("orders", "pub_1", 2), "Succeeded").await;
    sql(env, "CREATE TABLE shop.orders_all AS shop.orders ENGINE = Distributed(main, shop, orders, (id))")
        .await;
    table(env, "orders__pub_2", PARENTHESISED, &[11, 21]).await;
    let checks = json!([
        {"name": "key", "unique": ["id"]},
        {"name": "filled", "notNull": ["day"]},
        {"name": "size", "maxShrinkPercent": 20},
        {"name": "columns", "schema": "Identical"},
        {"name": "same", "replicasAgree": true},
        {"name": "own", "sql": "SELECT 1 FROM {candidate:Identifier} WHERE id = 0"},
    ]);
    let checked = publication("orders", "pub_2", 2).with(
        json!({"checks": checks, "distributeBy": {"table": "orders_all"}, "retain": {"seconds": 3600}}),
    );
    apply_until(env, checked, "Succeeded").await;
    assert_ids(env, "orders", &[11, 21]).await;
    roll_back(env, "orders").await;
    assert_ids(env, "orders", &[10, 20]).await;
    let of = ["--cluster", CLUSTER_OBJECT, "-n", PLATFORM, "--database", SHOP];
    command(env, &[&["inspect", "--target", "orders"], &of[..]].concat()).await;
    command(env, &[&["history", "orders", "--live"], &of[..]].concat()).await;
}

// proves: T-2
async fn partitions(env: &Environment) {
    table(env, "visits", PLAIN, &[10, 20, 30]).await;
    table(env, "visits__part_1", &PARENTHESISED.replace("id + 1", "id + 2"), &[11, 21]).await;
    let terms = json!({"partitions": ["1", "2"], "retain": {"seconds": 3600}});
    let other = apply_until(env, publication("visits", "part_1", 2).with(terms.clone()), "Blocked").await;
    assert_eq!(other["status"]["error"]["code"], "CANDIDATE_INVALID");
    env.control_plane.kubectl(["delete", "cpub", "-n", SHOP, "visits--part-1"]).await.unwrap();
    table(env, "visits__part_2", PARENTHESISED, &[11, 21]).await;
    apply_until(env, publication("visits", "part_2", 2).with(terms), "Succeeded").await;
    assert_ids(env, "visits", &[11, 21, 30]).await;
    roll_back(env, "visits").await;
    assert_ids(env, "visits", &[10, 20, 30]).await;
}

async fn a_set_with_a_reference(env: &Environment) {
    for target in ["parents", "children"] {
        table(env, target, PLAIN, &[10]).await;
        table(env, &format!("{target}__pub_1"), PLAIN, &[20]).await;
    }
    let link = json!({"name": "parent", "columns": ["id"], "table": "parents", "referencedColumns": ["id"]});
    let children = publication("children", "pub_1", 1).with(json!({"references": [link]}));
    env.apply(&set("family", &[publication("parents", "pub_1", 1), children])).await.unwrap();
    let succeeded = |set: &Value| (set["status"]["outcome"] == "Succeeded").then_some(());
    env.wait_for(Kind::Set, SHOP, "family", WITHIN, "Succeeded", succeeded).await.unwrap();
    assert_ids(env, "parents", &[20]).await;
    assert_ids(env, "children", &[20]).await;
}

/// The second EXCHANGE swaps the tables back.
async fn a_repair(env: &Environment) {
    table(env, "stock", PLAIN, &[10]).await;
    table(env, "stock__pub_1", PLAIN, &[20]).await;
    env.rule(Rule::new(Fault::SendTwice).kind(StatementKind::Exchange).containing("stock__pub_1")).unwrap();
    apply_until(env, publication("stock", "pub_1", 1), "Succeeded").await;
    assert_ids(env, "stock", &[20]).await;
    assert_eq!(sql(env, "SHOW TABLES FROM shop LIKE 'stock%'").await, "stock");
}

async fn a_query(env: &Environment) {
    let deduplicating = format!("{PARENTHESISED} SETTINGS non_replicated_deduplication_window = 100");
    table(env, "sales", &deduplicating, &[10]).await;
    let publish = ["publish", "-n", SHOP, "--cluster", "platform/analytics", "--database", SHOP];
    let publish = [&publish[..], &["--target", "sales", "--timeout", "2m", "--query"]].concat();
    let (loaded, said) = run(env, &[&publish[..], &["SELECT 1 AS id, 300 AS day"]].concat()).await;
    assert!(!loaded && said.contains("the query returns `day` as UInt16"), "{said}");
    // This engine ignores insert_deduplicate, and the query asks it to drop equal blocks.
    let equal = "SELECT 10 + number * 0 AS id, 1 AS day FROM numbers(2) SETTINGS max_block_size = 1, \
                 min_insert_block_size_rows = 1, deduplicate_insert_select = 'enable_even_for_bad_queries'";
    command(env, &[&publish[..], &[equal]].concat()).await;
    assert_ids(env, "sales", &[10, 10]).await;
    let whole = "SELECT arrayJoin([10, 20]) AS id, intDiv(id, 10) AS day";
    command(env, &[&publish[..], &[whole]].concat()).await;
    command(env, &[&publish[..], &["SELECT 21 AS id, 2 AS day", "--partition", "2"]].concat()).await;
    assert_ids(env, "sales", &[10, 21]).await;
}

/// A table is refused while it is still loaded, and when it has become a `TableProxy`.
// proves: B-3
async fn lazy_tables_are_refused(env: &Environment) {
    sql(env, "CREATE DATABASE shop_lazy ENGINE = Atomic SETTINGS lazy_load_tables = true").await;
    sql(env, &format!("CREATE TABLE shop_lazy.orders__pub_1 {PLAIN}")).await;
    for name in ["loaded", "proxy"] {
        let refused =
            apply_until(env, Publication::new(SHOP, name, "shop_lazy", "orders", 0), "Blocked").await;
        let error = &refused["status"]["error"];
        assert_eq!(error["code"], "TARGET_INVALID", "{error}");
        assert!(error["message"].as_str().unwrap().contains("has the setting lazy_load_tables"), "{error}");
        env.control_plane.kubectl(["delete", "cpub", "-n", SHOP, name]).await.unwrap();
        sql(env, "DETACH DATABASE shop_lazy SYNC").await;
        sql(env, "ATTACH DATABASE shop_lazy").await;
    }
}

/// A server that is upgraded beyond the tested versions still rolls back. One below the minimum blocks.
// proves: B-4
async fn other_versions(env: &Environment, work: &WorkDir) {
    let probed = async |version: &str, seconds: u64, ready: &str, words: &str| {
        work.write("version", version).unwrap();
        let edit = json!({"spec": {"statementTimeoutSeconds": seconds}});
        env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &edit).await.unwrap();
        let told = |cluster: &Value| {
            let found = condition(cluster, "Ready").filter(|it| it["status"] == ready)?;
            found["message"].as_str()?.contains(words).then_some(())
        };
        env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, WITHIN, words, told).await.unwrap();
    };
    probed("99.1.1.1", 41, "True", "warning: server version 99.1.1.1").await;
    roll_back(env, "orders").await;
    assert_ids(env, "orders", &[11, 21]).await;
    probed("23.8.1.1", 42, "False", "server version 23.8.1.1").await;
}
