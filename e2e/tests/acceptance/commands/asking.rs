//! Authors ask the operator, which has the Secret: `publish` before a load, and `plan`.

use crate::case::{Case, case};
use crate::commands::cli::{run_until, text};
use crate::kubernetes::authors::{Author, forbidden};
use crate::publish::desk::{Desk, ENDLESS, rows};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, PUBLISHER, SHARDED};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::GROUP;
use publication_e2e::manifests::{self, PLATFORM, Publication};
use publication_e2e::poll::{Seen, eventually};
use serde_json::{Value, json};
use std::path::Path;

pub const CASES: &[Case] = &[
    case("asking_refuses_before_a_load_that_would_never_end", 2, |s| Box::pin(before_the_load(s))),
    case("asking_gives_an_author_the_plan_of_the_platform", 2, |s| Box::pin(same_plan(s))),
    case("asking_is_optional_without_its_crd", 2, |s| Box::pin(optional(s))),
];

/// Exit code 1 with these words, and neither a load nor a candidate.
async fn refused(s: &Stage, desk: &Desk, more: &[&str], words: &str) -> Result<()> {
    let args = [&["--query", ENDLESS], more].concat();
    let said = tokio::time::timeout(SOON, desk.run(s, &args, 1, words)).await.context(words.to_owned())??;
    expect(
        &format!("a load, and a remedy in\n{said}"),
        &(said.contains("Loading"), said.contains("-> ")),
        &(false, true),
    )?;
    let left = format!("SHOW TABLES FROM {} LIKE 'orders\\_\\_%'", s.database);
    for member in &s.env.cluster.members {
        expect("candidates", &member.sql(&left).await?.trim(), &"")?;
    }
    Ok(())
}

async fn plans(s: &Stage, space: &str) -> Result<Vec<Value>> {
    let list = s.env.control_plane.kubectl(["get", "pubp", "-n", space, "-o", "json"]).await?;
    let list: Value = serde_json::from_str(&list).context("the plans")?;
    Ok(list["items"].as_array().cloned().unwrap_or_default())
}

async fn before_the_load(s: &mut Stage) -> Result<()> {
    let (cluster, db) = (&s.env.cluster, s.database.clone());
    let layout = format!("({COLUMNS}) ENGINE = {SHARDED} PARTITION BY intDiv(id, 100) ORDER BY id");
    cluster.create_table(&db, "orders", &layout).await?;
    cluster.sql(0, &format!("INSERT INTO {db}.orders SELECT number, 'old' FROM numbers(3)")).await?;
    cluster.sql(1, &format!("SYSTEM SYNC REPLICA {db}.orders")).await?;
    let desk = Desk::new(s).await?;

    let dictionary = format!(
        "CREATE DICTIONARY {db}.names ({COLUMNS}) PRIMARY KEY id SOURCE(CLICKHOUSE(DB '{db}' TABLE 'orders')) LAYOUT(FLAT()) LIFETIME(0)"
    );
    let policy = format!("CREATE ROW POLICY tenant ON {db}.orders USING id > 0 TO author");
    for (obstacle, words, removal) in [
        (policy, "row policy tenant", format!("DROP ROW POLICY tenant ON {db}.orders")),
        (dictionary, "add Dictionary to accept.dependents", format!("DROP DICTIONARY {db}.names")),
        (
            format!("REVOKE DROP TABLE ON {db}.* FROM {PUBLISHER}"),
            "the operator's user lacks DROP TABLE",
            format!("GRANT DROP TABLE ON {db}.* TO {PUBLISHER}"),
        ),
    ] {
        cluster.sql_everywhere(&obstacle).await?;
        refused(s, &desk, &[], words).await?;
        cluster.sql_everywhere(&removal).await?;
    }
    refused(s, &desk, &["--partition", "0"], "lacks what partitions need").await?;
    refused(s, &desk, &["--cluster", "platform/none"], "platform/none does not exist").await?;

    // Admission reaches these only after it has counted the rows.
    crate::partitions::grant(s).await?;
    cluster
        .sql_everywhere(&format!("ALTER USER {PUBLISHER} SETTINGS max_partition_size_to_drop = 1"))
        .await?;
    refused(s, &desk, &["--partition", "0,7", "--rows", "9"], "max_partition_size_to_drop is 1").await?;
    cluster.sql_everywhere(&format!("ALTER USER {PUBLISHER} SETTINGS NONE")).await?;
    cluster.create_distributed(&db, "orders_all", "orders", "rand()").await?;
    refused(s, &desk, &["--distribute-by", "orders_all", "--min-rows", "9"], "has a sharding key that")
        .await?;
    let checks = s.env.work.write("sql-check.yaml", "- {name: own, sql: SELECT 1}")?.display().to_string();
    refused(s, &desk, &["--checks-file", &checks], "sql needs a checkUser").await?;

    s.platform(|cluster| cluster["spec"]["access"][0]["databases"] = json!([{"name": "other"}])).await?;
    refused(s, &desk, &[], &format!("does not let namespace {} publish database {db}", desk.space)).await?;
    expect("objects", &desk.objects(s).await?.len(), &0)?;
    expect("rows", &s.env.cluster.counts(&db, "orders").await?, &vec![3, 3])?;

    // What only an empty candidate has wrong stops nothing, and a warning comes first.
    s.platform(|_| ()).await?;
    s.env.wait_cluster_ready(SOON).await?;
    s.env.cluster.sql_everywhere(&format!("CREATE VIEW {db}.recent AS SELECT id FROM {db}.orders")).await?;
    let args = ["--query", &rows(105), "--partition", "0,1", "--rows", "105", "--max-shrink-percent", "0"];
    let said = desk.run(s, &args, 0, "Succeeded").await?;
    let before = said.split_once("Loading").context(said.clone())?.0;
    expect(&format!("the view in\n{before}"), &before.contains(&format!("view {db}.recent")), &true)?;
    expect("new rows", &s.env.cluster.counts(&db, "orders").await?, &vec![105, 105])?;
    expect("plans that are left", &plans(s, &desk.space).await?.len(), &0)
}

async fn plan(kubeconfig: &Path, manifest: &str, more: &[&str], code: i32) -> Result<String> {
    let output = run_until(kubeconfig, &[&["plan", "-f", "-"], more].concat(), manifest, code).await?;
    expect(&format!("exit code of\n{}", text(&output)), &output.status.code(), &Some(code))?;
    Ok(text(&output))
}

async fn author(s: &Stage) -> Result<(String, Author)> {
    let space = format!("{}-authors", s.database);
    s.env.namespace(&space).await?;
    Ok((space.clone(), Author::new(s, &space).await?))
}

async fn same_plan(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.cluster.table_with_rows(&s.database, "items__pub_1", 2, 0).await?;
    let ((space, author), db) = (author(s).await?, s.database.clone());
    let own = Path::new(&author.kubeconfig);
    let publication = |target: &str, rows| Publication::new(&space, target, &db, target, rows);

    // Made by hand and left behind. It names a namespace that the author has no right in.
    let by_hand = |name: &str, space: &str, manifest: String| {
        json!({"apiVersion": format!("{GROUP}/v1alpha1"), "kind": "PublicationPlan",
            "metadata": {"name": name, "namespace": space}, "spec": {"manifest": manifest}})
    };
    let elsewhere = Publication::new(PLATFORM, "orders", &db, "orders", 5).manifest().to_string();
    forbidden("a plan elsewhere", author.create(s, &by_hand("a", PLATFORM, elsewhere.clone())).await)?;
    let mut odd = publication("orders", 5).manifest();
    odd["spec"]["clusterRef"]["name"] = json!("analytics/status");
    let made = [
        ("a", elsewhere, format!("{space}/orders on platform/analytics")),
        ("b", odd.to_string(), "spec.clusterRef.name".to_owned()),
        ("c", "[]".to_owned(), "kind: must be".to_owned()),
        ("d", "{".to_owned(), "is not JSON".to_owned()),
    ];
    for (name, manifest, words) in made {
        author.create(s, &by_hand(name, &space, manifest)).await?;
        eventually(SOON, &words, || async {
            let all = Value::from(plans(s, &space).await?).to_string();
            Ok(Seen::when(all.contains(&words), all))
        })
        .await?;
    }

    let entries = s.own_entries().await?.len();
    let checked =
        |column| publication("orders", 5).with(json!({"checks": [{"name": "key", "unique": [column]}]}));
    let both = [publication("orders", 5), publication("items", 2)];
    let several = format!("{}\n---\n{}\n", both[0].manifest(), publication("items", 3).manifest());
    let asked: [(String, &[&str], i32); 6] = [
        (checked("id").manifest().to_string(), &[], 0),
        (checked("id").manifest().to_string(), &["-o", "json"], 0),
        (checked("nothing").manifest().to_string(), &["-o", "yaml"], 1),
        (checked("nothing").manifest().to_string(), &["--skip-checks"], 0),
        (manifests::set("both", &both).to_string(), &[], 0),
        (several, &["-o", "json"], 2),
    ];
    for (manifest, more, code) in asked {
        let platforms = plan(s.env.control_plane.kubeconfig(), &manifest, more, code).await?;
        expect("the author's plan", &plan(own, &manifest, more, code).await?, &platforms)?;
    }
    expect("statements", &s.own_entries().await?.len(), &entries)?;

    // One table of a set in a database that is not open: no server is asked about any.
    let closed = Publication::new(&space, "closed", "closed", "orders", 5);
    let asked = s.env.records().len();
    for manifest in [closed.manifest(), manifests::set("mixed", &[publication("orders", 5), closed])] {
        let said = plan(own, &manifest.to_string(), &["-o", "json"], 1).await?;
        let shown = ["REFERENCE_DENIED", "(main)", "\"host\""].map(|words| said.contains(words));
        expect(&format!("the refusal, the cluster and a server in\n{said}"), &shown, &[true, false, false])?;
    }
    let queries = format!("{:?}", s.env.records().split_off(asked));
    expect("queries about the candidates", &queries.contains("orders__pub_1"), &false)?;

    eventually(2 * SOON, "the operator has deleted what was left", || async {
        let left = plans(s, &space).await?;
        Ok(Seen::when(left.is_empty(), format!("{left:?}")))
    })
    .await
}

async fn optional(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    s.tables(true, 5).await?;
    let desk = Desk::new(s).await?;
    s.env.control_plane.kubectl(["delete", "crd", &format!("publicationplans.{GROUP}")]).await?;
    desk.run(s, &["--query", &rows(8)], 0, "before the load: the PublicationPlan CRD is not installed")
        .await?;
    expect("rows", &s.env.cluster.counts(&s.database, "orders").await?, &vec![8, 8])
}
