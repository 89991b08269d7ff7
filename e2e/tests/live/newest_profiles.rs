//! Users whose profile or grants matter only on 26.x.

use super::in_process::is_lts;
use super::newest_bed::{Bed, SHOP};
use publication_e2e::manifests::Publication;
use publication_e2e::paths;
use publication_e2e::proxy::{Rewriter, Statement};
use serde_json::json;
use std::sync::Arc;

const TABLE: &str = "CREATE TABLE shop.orders ENGINE = MergeTree ORDER BY id AS SELECT toUInt64(1) AS id";

/// The engine has no HTTP interface of its own, so this gives the answers that one has under a profile with this setting.
struct Profile {
    setting: &'static str,
    default: &'static str,
    /// What runs in place of a statement that does not set the default.
    answer: &'static str,
}

impl Rewriter for Profile {
    fn rewrite(&self, statement: &Statement) -> Option<String> {
        let is_pinned = statement.params.get(self.setting).is_some_and(|value| value == self.default);
        (!is_pinned).then(|| self.answer.to_owned())
    }
}

// proves: B-2
#[tokio::test(flavor = "multi_thread")]
async fn a_profile_that_changes_how_the_server_answers_is_overridden() {
    if is_lts() {
        return;
    }
    let bed = Bed::start("answers", &[]).await;
    bed.sql(TABLE).await;
    let background =
        Profile { setting: "run_query_in_background", default: "0", answer: "SELECT 1 FORMAT Null" };
    let framing = Profile {
        setting: "framing_output_format",
        default: "None",
        answer: r#"SELECT '{"packet":"data","data":"1"}' FORMAT TSVRaw"#,
    };
    for (number, profile, key) in [(2_u64, background, "tuple()"), (3, framing, "id")] {
        let profile = Arc::new(profile);
        bed.env.proxies[0].rewrite_with(&profile);
        let name = format!("orders__pub_{number}");
        bed.next_second().await;
        bed.sql(&format!("CREATE TABLE shop.{name} AS shop.orders")).await;
        bed.sql(&format!("INSERT INTO shop.{name} VALUES ({number})")).await;
        let check = json!({"name": "own", "sql": "SELECT 1 FROM {candidate:Identifier} WHERE id = 0"});
        let publication = Publication::new(SHOP, &format!("orders-{number}"), SHOP, "orders", 1);
        bed.apply_until(publication.candidate(&name).with(json!({"checks": [check]})), "Succeeded").await;

        let place = ["publish", "-n", SHOP, "--cluster", "platform/analytics", "--database", SHOP];
        let query = "SELECT id * 10 AS id FROM shop.orders";
        bed.command(&[&place[..], &["--target", "orders", "--timeout", "2m", "--query", query]].concat())
            .await;
        bed.rebuilds("orders", &["--order-by", key]).await;
        let found =
            "SELECT id, (SELECT sorting_key != '' FROM system.tables WHERE name = 'orders') FROM shop.orders";
        assert_eq!(bed.sql(found).await, format!("{}\t{}", number * 10, u8::from(key == "id")));
    }
}

/// From 26.3, a table function that names a system table needs a grant on it, even on one that every user may read.
#[tokio::test(flavor = "multi_thread")]
async fn an_author_needs_only_the_grants_of_the_guide() {
    let bed = Bed::start("author", &[]).await;
    let guide = std::fs::read_to_string(paths::root().join("docs/guides/publish-command.md")).unwrap();
    bed.run_all(&Vec::from_iter(guide.lines().filter(|line| line.starts_with("GRANT ")))).await;
    bed.sql(TABLE).await;
    let place = ["-n", SHOP, "--cluster", "platform/analytics"];
    let load = [
        "publish",
        "--database",
        SHOP,
        "--target",
        "orders",
        "--query",
        "SELECT id + 1 AS id FROM shop.orders",
    ];
    let (code, said) = bed.run_as("author", &[&load[..], &place].concat()).await;
    assert_eq!((code, bed.sql("SELECT id FROM shop.orders").await.as_str()), (Some(0), "2"), "{said}");
    // The engine cannot replicate, so the command gets only as far as the list of tables.
    let (_, said) = bed.run_as("author", &[&["replicate", SHOP, "--dry-run"][..], &place].concat()).await;
    assert!(said.contains("Plain tables: 1."), "{said}");

    // dbt cannot connect to the engine, so its calls of `cluster` and `clusterAllReplicas` are taken from the macros.
    let mut calls = 0;
    for file in ["dbt", "dbt-package"] {
        let macros =
            std::fs::read_to_string(paths::root().join("examples").join(file).join("macros/publication.sql"));
        for line in macros.unwrap().lines().filter(|line| line.contains("cluster[1:-1]) ~ ', ")) {
            let (_, rest) = line.split_once("cluster[1:-1]) ~ '").unwrap();
            // One macro begins its call in this line, and adds a SELECT on `system.tables` later.
            let arguments =
                rest.replace("' -%}", "select name from system.tables where name = 'orders'))').rows");
            let query =
                format!("SELECT count() FROM cluster('main'{}", arguments.split_once("').rows").unwrap().0);
            let server = bed.env.cluster.member(0).unwrap().http();
            let answer = publication_e2e::cluster::query(0, server, ("author", ""), &query, &[]).await;
            assert_eq!(answer.unwrap().trim(), "1", "{query}");
            calls += 1;
        }
    }
    assert_eq!(calls, 4);
}
