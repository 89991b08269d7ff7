//! Users whose profile or grants matter only on 26.x.

use super::is_lts;
use super::newest_bed::{Bed, SHOP};
use publication_e2e::manifests::Publication;
use publication_e2e::paths;
use serde_json::json;

const TABLE: &str = "CREATE TABLE shop.orders ENGINE = MergeTree ORDER BY id AS SELECT toUInt64(1) AS id";

/// The engine of 26.3 has neither setting.
// proves: B-2
#[tokio::test(flavor = "multi_thread")]
async fn a_profile_that_changes_how_the_server_answers_is_overridden() {
    if is_lts() {
        return;
    }
    let bed = Bed::start("answers", &[]).await;
    bed.sql(TABLE).await;
    let author = ("author", "");
    bed.run_all(&["CREATE USER author", "GRANT ALL ON *.* TO author"]).await;
    for (number, profile, key) in [
        (2_u64, "run_query_in_background = 1", "tuple()"),
        (3, "framing_output_format = 'JSONEachPacketString'", "id"),
    ] {
        for user in ["publisher", "checker", "rebuilder", "author"] {
            bed.sql(&format!("ALTER USER {user} SETTINGS {profile}")).await;
        }
        let name = format!("orders__pub_{number}");
        bed.next_second().await;
        bed.sql(&format!("CREATE TABLE shop.{name} AS shop.orders")).await;
        bed.sql(&format!("INSERT INTO shop.{name} VALUES ({number})")).await;
        let check = json!({"name": "own", "sql": "SELECT 1 FROM {candidate:Identifier} WHERE id = 0"});
        let publication = Publication::new(SHOP, &format!("orders-{number}"), SHOP, "orders", 1);
        bed.apply_until(publication.candidate(&name).with(json!({"checks": [check]})), "Succeeded").await;

        let place = ["publish", "-n", SHOP, "--cluster", "platform/analytics", "--database", SHOP];
        let query = "SELECT id * 10 AS id FROM shop.orders";
        let load = ["--target", "orders", "--timeout", "2m", "--query", query];
        let (code, said) = bed.run_as(author, &[&place[..], &load].concat()).await;
        assert_eq!(code, Some(0), "{said}");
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
    bed.sql("CREATE USER author").await;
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
    let (code, said) = bed.run_as(("author", ""), &[&load[..], &place].concat()).await;
    assert_eq!((code, bed.sql("SELECT id FROM shop.orders").await.as_str()), (Some(0), "2"), "{said}");
    // The engine cannot replicate, so the command gets only as far as the list of tables.
    let (_, said) =
        bed.run_as(("author", ""), &[&["replicate", SHOP, "--dry-run"][..], &place].concat()).await;
    assert!(said.contains("Plain tables: 1."), "{said}");

    // dbt cannot connect to the engine of 26.3, so its calls of `cluster` and `clusterAllReplicas` are taken from the macros.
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
