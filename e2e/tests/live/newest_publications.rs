//! The operator and its commands on the in-process 26.x engine, as a cluster of one server with plain MergeTree tables.
//! To cover another statement, add a step that sends it: the last step fails on any statement that the engine refused.

use super::is_lts;
use super::newest_bed::{Bed, SHOP, WITHIN};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication, condition, set};
use publication_e2e::proxy::{Fault, Rewriter, Rule, Statement, StatementKind};
use serde_json::{Value, json};
use std::sync::Arc;

/// The end of a load with an unfit value, and the conflict that the self-test provokes.
const EXPECTED: [&str; 2] = ["which cannot hold", "(Node exists)"];
/// What the chart's page says that the self-test needs.
const FOR_THE_SELF_TEST: &str =
    "GRANT SELECT, INSERT, ALTER UPDATE, CREATE TABLE, DROP TABLE ON publication.* TO publisher";
const PLAIN: &str = "(id UInt64, day UInt8, next UInt64 DEFAULT id + 1, INDEX i next TYPE minmax) \
                     ENGINE = MergeTree PARTITION BY day ORDER BY id";
const PARENTHESISED: &str = "(id UInt64, day UInt8, next UInt64 DEFAULT (id + 1), INDEX i (next) TYPE minmax) \
                             ENGINE = MergeTree PARTITION BY (day) ORDER BY (id)";

#[tokio::test(flavor = "multi_thread")]
async fn publishes_on_the_newest_engine() {
    // The engine of 26.3 writes no part log, without which a candidate may not have a new partition.
    let spec = json!({"recovery": "Automatic", "targetWrites": if is_lts() { "Allow" } else { "Refuse" }});
    let bed = Bed::start_with("operator", 1, &spec, &["--partitions"]).await;
    let url = bed.env.proxies[0].url();
    let said = bed.run(&["init", "--url", &url, "--clickhouse-cluster", "main"]).await.1;
    assert!(said.contains("1 server in 1 shard") && said.contains("name: \"shop\""), "{said}");
    whole_tables(&bed).await;
    partitions(&bed).await;
    a_set_with_a_reference(&bed).await;
    a_repair(&bed).await;
    a_query(&bed).await;
    // A grant restarts the engine within its process, which it does not survive after the steps below.
    bed.sql(FOR_THE_SELF_TEST).await;
    bed.command(&["doctor", "--self-test", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM]).await;
    if !is_lts() {
        an_incremental_view(&bed).await;
    }
    lazy_tables_are_refused(&bed).await;
    other_versions(&bed).await;
    bed.assert_refused_only(&EXPECTED);
}

/// Each id is in the partition of its first digit.
async fn table(bed: &Bed, name: &str, definition: &str, ids: &[u64]) {
    bed.sql(&format!("CREATE TABLE shop.{name} {definition}")).await;
    bed.sql(&format!("INSERT INTO shop.{name} (id, day) SELECT arrayJoin({ids:?}) AS id, intDiv(id, 10)"))
        .await;
}

async fn assert_ids(bed: &Bed, name: &str, ids: &[u64]) {
    let found = bed.sql(&format!("SELECT arraySort(groupArray(id)) FROM shop.{name}")).await;
    assert_eq!(found, json!(ids).to_string(), "{name}");
}

fn publication(target: &str, suffix: &str, rows: u64) -> Publication {
    let candidate = format!("{target}__{suffix}");
    Publication::new(SHOP, &candidate.replace('_', "-"), SHOP, target, rows).candidate(&candidate)
}

async fn roll_back(bed: &Bed, target: &str) {
    bed.command(&["rollback", &format!("shop.{target}"), "-n", SHOP, "--timeout", "2m"]).await;
}

async fn whole_tables(bed: &Bed) {
    table(bed, "orders__pub_1", PLAIN, &[10, 20]).await;
    bed.apply_until(publication("orders", "pub_1", 2), "Succeeded").await;
    bed.sql("CREATE TABLE shop.orders_all AS shop.orders ENGINE = Distributed(main, shop, orders, (id))")
        .await;
    table(bed, "orders__pub_2", PARENTHESISED, &[11, 21]).await;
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
    bed.apply_until(checked, "Succeeded").await;
    assert_ids(bed, "orders", &[11, 21]).await;
    roll_back(bed, "orders").await;
    assert_ids(bed, "orders", &[10, 20]).await;
    let of = ["--cluster", CLUSTER_OBJECT, "-n", PLATFORM, "--database", SHOP];
    bed.command(&[&["inspect", "--target", "orders"], &of[..]].concat()).await;
    bed.command(&[&["history", "orders", "--live"], &of[..]].concat()).await;
}

// proves: T-2
async fn partitions(bed: &Bed) {
    table(bed, "visits", PLAIN, &[10, 20, 30]).await;
    bed.next_second().await;
    table(bed, "visits__part_1", &PARENTHESISED.replace("id + 1", "id + 2"), &[11, 21]).await;
    let terms = json!({"partitions": ["1", "2"], "retain": {"seconds": 3600}});
    let other = bed.apply_until(publication("visits", "part_1", 2).with(terms.clone()), "Blocked").await;
    assert_eq!(other["status"]["error"]["code"], "CANDIDATE_INVALID");
    bed.env.control_plane.kubectl(["delete", "cpub", "-n", SHOP, "visits--part-1"]).await.unwrap();
    table(bed, "visits__part_2", PARENTHESISED, &[11, 21]).await;
    bed.apply_until(publication("visits", "part_2", 2).with(terms), "Succeeded").await;
    assert_ids(bed, "visits", &[11, 21, 30]).await;
    roll_back(bed, "visits").await;
    assert_ids(bed, "visits", &[10, 20, 30]).await;
}

async fn a_set_with_a_reference(bed: &Bed) {
    for target in ["parents", "children"] {
        table(bed, target, PLAIN, &[10]).await;
        bed.next_second().await;
        table(bed, &format!("{target}__pub_1"), PLAIN, &[20]).await;
    }
    let link = json!({"name": "parent", "columns": ["id"], "table": "parents", "referencedColumns": ["id"]});
    let children = publication("children", "pub_1", 1).with(json!({"references": [link]}));
    bed.env.apply(&set("family", &[publication("parents", "pub_1", 1), children])).await.unwrap();
    let succeeded = |set: &Value| (set["status"]["outcome"] == "Succeeded").then_some(());
    bed.env.wait_for(Kind::Set, SHOP, "family", WITHIN, "Succeeded", succeeded).await.unwrap();
    assert_ids(bed, "parents", &[20]).await;
    assert_ids(bed, "children", &[20]).await;
}

/// The second EXCHANGE swaps the tables back.
async fn a_repair(bed: &Bed) {
    table(bed, "stock", PLAIN, &[10]).await;
    bed.next_second().await;
    table(bed, "stock__pub_1", PLAIN, &[20]).await;
    bed.env
        .rule(Rule::new(Fault::SendTwice).kind(StatementKind::Exchange).containing("stock__pub_1"))
        .unwrap();
    let dropping = publication("stock", "pub_1", 1).with(json!({"retain": {"seconds": 0}}));
    bed.apply_until(dropping, "Succeeded").await;
    assert_ids(bed, "stock", &[20]).await;
    assert_eq!(bed.sql("SHOW TABLES FROM shop LIKE 'stock%'").await, "stock");
}

async fn a_query(bed: &Bed) {
    let deduplicating = format!("{PARENTHESISED} SETTINGS non_replicated_deduplication_window = 100");
    table(bed, "sales", &deduplicating, &[10]).await;
    let publish = ["publish", "-n", SHOP, "--cluster", "platform/analytics", "--database", SHOP];
    let publish = [&publish[..], &["--target", "sales", "--timeout", "2m", "--query"]].concat();
    let (code, said) = bed.run(&[&publish[..], &["SELECT 1 AS id, 300 AS day"]].concat()).await;
    assert!(code != Some(0) && said.contains("the query returns `day` as UInt16"), "{said}");
    // This engine ignores insert_deduplicate, and the query asks it to drop equal blocks.
    let equal = "SELECT 10 + number * 0 AS id, 1 AS day FROM numbers(2) SETTINGS max_block_size = 1, \
                 min_insert_block_size_rows = 1, deduplicate_insert_select = 'enable_even_for_bad_queries'";
    bed.command(&[&publish[..], &[equal]].concat()).await;
    assert_ids(bed, "sales", &[10, 10]).await;
    let whole = "SELECT arrayJoin([10, 20]) AS id, intDiv(id, 10) AS day";
    bed.command(&[&publish[..], &[whole]].concat()).await;
    bed.command(&[&publish[..], &["SELECT 21 AS id, 2 AS day", "--partition", "2"]].concat()).await;
    assert_ids(bed, "sales", &[10, 21]).await;
}

/// A view that reads only new blocks would get a replaced partition a second time. One that writes to the target only appends.
// proves: B-9
async fn an_incremental_view(bed: &Bed) {
    const STREAMING: &str = "SETTINGS enable_block_number_column = 1, enable_block_offset_column = 1, \
        add_minmax_index_for_block_number_column = 1, add_minmax_index_for_block_offset_column = 1, \
        part_minmax_index_columns = 'with_block_number_offset'";
    const VIEW: [&str; 3] = [
        "CREATE MATERIALIZED VIEW shop.tail REFRESH EVERY 10 YEAR APPEND INCREMENTAL TO shop.seen EMPTY AS SELECT id, day FROM shop.clicks",
        "SYSTEM REFRESH VIEW shop.tail",
        "SYSTEM WAIT VIEW shop.tail",
    ];
    table(bed, "clicks", &format!("{PLAIN} {STREAMING}"), &[10, 20]).await;
    bed.next_second().await;
    for (name, ids) in [("clicks__part_1", &[10, 11][..]), ("clicks__pub_1", &[30])] {
        table(bed, name, &format!("{PLAIN} {STREAMING}"), ids).await;
    }
    bed.sql(&format!("CREATE TABLE shop.seen {PLAIN}")).await;
    bed.run_all(&VIEW).await;
    let edit = json!({"spec": {"accept": {"dependents": ["MaterializedView"]}}});
    bed.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &edit).await.unwrap();
    let partial = publication("clicks", "part_1", 2).with(json!({"partitions": ["1"]}));
    for refused in [publication("clicks", "pub_1", 1), partial.clone()] {
        let error = bed.apply_until(refused.clone(), "Blocked").await["status"]["error"].take();
        assert!(
            error["message"].as_str().unwrap().contains("reads clicks with APPEND INCREMENTAL"),
            "{error}"
        );
        bed.env.control_plane.kubectl(["delete", "cpub", "-n", SHOP, &refused.name]).await.unwrap();
    }
    let (code, said) = bed.rebuild("clicks", &["--order-by", "tuple()"]).await;
    assert!(code != Some(0) && said.contains("APPEND INCREMENTAL"), "{said}");

    bed.sql("DROP VIEW shop.tail").await;
    bed.apply_until(partial, "Succeeded").await;
    bed.sql("TRUNCATE TABLE shop.seen").await;
    bed.run_all(&VIEW).await;
    assert_ids(bed, "seen", &[10, 11, 20]).await;

    bed.next_second().await;
    table(bed, "seen__pub_1", PLAIN, &[50]).await;
    bed.apply_until(publication("seen", "pub_1", 1), "Succeeded").await;
    bed.sql("INSERT INTO shop.clicks (id, day) VALUES (60, 6)").await;
    bed.run_all(&VIEW[1..]).await;
    assert_ids(bed, "seen", &[50, 60]).await;
}

/// A table is refused while it is still loaded, and when it has become a `TableProxy`.
// proves: B-3
async fn lazy_tables_are_refused(bed: &Bed) {
    bed.sql("CREATE DATABASE shop_lazy ENGINE = Atomic SETTINGS lazy_load_tables = true").await;
    bed.sql(&format!("CREATE TABLE shop_lazy.orders__pub_1 {PLAIN}")).await;
    for name in ["loaded", "proxy"] {
        let refused =
            bed.apply_until(Publication::new(SHOP, name, "shop_lazy", "orders", 0), "Blocked").await;
        let error = &refused["status"]["error"];
        assert_eq!(error["code"], "TARGET_INVALID", "{error}");
        assert!(error["message"].as_str().unwrap().contains("has the setting lazy_load_tables"), "{error}");
        bed.env.control_plane.kubectl(["delete", "cpub", "-n", SHOP, name]).await.unwrap();
        bed.sql("DETACH DATABASE shop_lazy SYNC").await;
        bed.sql("ATTACH DATABASE shop_lazy").await;
    }
}

/// The version that the server reports, for as long as this is kept.
struct Reported(String);

impl Rewriter for Reported {
    fn rewrite(&self, statement: &Statement) -> Option<String> {
        let text = &statement.text;
        text.contains("version()").then(|| text.replace("version()", &format!("'{}'", self.0)))
    }
}

/// A server that is upgraded beyond the tested versions still rolls back. One below the minimum blocks.
// proves: B-4
async fn other_versions(bed: &Bed) {
    let probed = async |version: &str, seconds: u64, ready: &str, words: &str| {
        let reported = Arc::new(Reported(version.to_owned()));
        bed.env.proxies[0].rewrite_with(&reported);
        let edit = json!({"spec": {"statementTimeoutSeconds": seconds}});
        bed.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &edit).await.unwrap();
        let told = |cluster: &Value| {
            let found = condition(cluster, "Ready").filter(|it| it["status"] == ready)?;
            found["message"].as_str()?.contains(words).then_some(())
        };
        bed.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, WITHIN, words, told).await.unwrap();
        reported
    };
    let newer = probed("99.1.1.1", 41, "True", "warning: server version 99.1.1.1").await;
    roll_back(bed, "orders").await;
    assert_ids(bed, "orders", &[11, 21]).await;
    drop(newer);
    probed("23.8.1.1", 42, "False", "server version 23.8.1.1").await;
}
