//! docs/guides/sql.md, followed by a platform team and by an author who has only the printed role. Then the same set-up from
//! `init`, and what `doctor` says about wrong ones.

use crate::case::{Case, case};
use crate::commands::cli::{run, text};
use crate::install::init::{contains, init, spec_of};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::cluster::{PUBLISHER, query};
use publication_e2e::error::Context;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Error, Result, paths};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[case("requests_set_up_as_the_guide_says", 2, |s| Box::pin(set_up(s)))];

const ACCESS_DENIED: Option<i32> = Some(497);

async fn set_up(s: &mut Stage) -> Result<()> {
    // No other case expects request tables.
    s.spoilt = true;
    follow_the_guide(s).await?;
    s.env.cluster.reset_publisher().await?;
    from_init(s).await?;
    wrong_entries(s).await
}

/// The guide's blocks, with the names of this case.
fn blocks(s: &Stage) -> Result<[String; 11]> {
    let page = std::fs::read_to_string(paths::root().join("docs/guides/sql.md")).context("the guide")?;
    let page = page
        .replace("coupons", "orders")
        .replace("shop.orders", &format!("{}.orders", s.database))
        .replace("\"shop\"", &format!("\"{}\"", s.database))
        .replace("name: shop", &format!("name: {}", s.database))
        .replace("team: shop", "kubernetes.io/metadata.name: shop")
        .replace("--cluster analytics", &format!("--cluster {CLUSTER_OBJECT}"));
    let fenced = page.split("```").skip(1).step_by(2).filter_map(|block| block.split_once('\n'));
    let blocks: Vec<String> = fenced.map(|(_, body)| body.to_owned()).collect();
    blocks.try_into().ok().context("the eleven blocks of the guide")
}

async fn as_author(s: &Stage, member: usize, script: &str) -> Result<String> {
    let mut answers = String::new();
    for statement in script.split_terminator(";\n") {
        answers +=
            &query(member, s.env.cluster.member(member)?.http(), ("alice", "a"), statement, &[]).await?;
    }
    Ok(answers)
}

async fn outcome(s: &Stage, select: &str, wanted: &str) -> Result<()> {
    eventually(SOON, wanted, || async {
        let row = as_author(s, 1, select).await?;
        Ok(Seen::when(row.starts_with(wanted), row))
    })
    .await
}

async fn grant_everywhere(s: &Stage, script: &str) -> Result<()> {
    for statement in script.split_terminator(";\n") {
        s.env.cluster.sql_everywhere(statement).await?;
    }
    Ok(())
}

/// Waits until `doctor` has this exit code and says all of this about the requests.
async fn doctor(s: &Stage, code: i32, parts: &[&str]) -> Result<()> {
    let args = ["doctor", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM, "-o", "json"];
    eventually(SOON, &format!("doctor exits with {code} and says {parts:?}"), || async {
        let output = run(s.env.control_plane.kubeconfig(), &args, "").await?;
        let said = text(&output);
        Ok(Seen::when(
            output.status.code() == Some(code) && parts.iter().all(|part| said.contains(part)),
            said,
        ))
    })
    .await
}

async fn follow_the_guide(s: &mut Stage) -> Result<()> {
    // The test of the guides runs the other blocks.
    let [_init, request, select, _outcome, _count, _rows, withdraw, entry, grants, role, check] = blocks(s)?;
    let mut entry: Value = serde_yaml::from_str(&entry).context("the entry")?;
    s.platform(|cluster| cluster["spec"]["access"] = entry["access"].clone()).await?;
    doctor(s, 1, &["CREATE TABLE ON `publication`.`shop_requests` TO <user>"]).await?;
    grant_everywhere(s, &s.shell(&format!("cd \"$HOME\"\n{grants}cat grants.sql")).await?).await?;
    s.env.cluster.sql_everywhere("CREATE USER alice IDENTIFIED BY 'a'").await?;
    s.env.cluster.sql(0, &role).await?;
    eventually(SOON, "a healthy report", || async {
        let said = s.shell(&format!("{} --verbose && echo exit 0 || true", check.trim())).await?;
        Ok(Seen::when(
            said.contains("shop_requests is the same on every replica") && said.contains("exit 0"),
            said,
        ))
    })
    .await?;

    s.env.cluster.table_with_rows(&s.database, "orders", 3, 0).await?;
    as_author(s, 0, &request).await?;
    outcome(s, &select, "Succeeded").await?;
    // Its candidate has fewer rows than the request says, so it cannot win the race with its withdrawal.
    let next =
        |block: &str| block.replace("run-17", "run-18").replace("pub_17", "pub_18").replace("(1000)", "(9)");
    as_author(s, 0, &next(&(request + &withdraw))).await?;
    outcome(s, &next(&select), "Failed").await?;
    expect("rows by replica", &s.env.cluster.counts(&s.database, "orders").await?, &vec![1000, 1000])?;
    refused(s).await?;

    // Neither dbt's grants nor an entry that matches the control database widen that.
    entry["access"][0]["databases"] = json!([{"name": s.database}, {"name": "publication"}]);
    s.platform(|cluster| cluster["spec"]["access"] = entry["access"].take()).await?;
    let grants = grants.replace(" > grants.sql", " --dbt");
    grant_everywhere(s, &s.shell(&grants).await?).await?;
    as_author(s, 0, "SELECT count() FROM clusterAllReplicas(main, system.replicas)").await?;
    outcome(s, &select, "Succeeded").await?;
    refused(s).await
}

/// The author cannot touch the control table, write an answer, or attach a table to a Keeper path.
async fn refused(s: &Stage) -> Result<()> {
    for statement in [
        "SELECT * FROM publication.publication_authority",
        "INSERT INTO publication.publication_authority (target_key) VALUES ('x')",
        "ALTER TABLE publication.publication_authority UPDATE phase = 'x' WHERE 1",
        "DROP TABLE publication.publication_authority",
        "INSERT INTO publication.shop_requests (id, outcome) VALUES ('x', 'Succeeded')",
        "ALTER TABLE publication.shop_requests UPDATE outcome = 'Succeeded' WHERE 1",
        "DELETE FROM publication.shop_requests WHERE 1",
        &format!("CREATE TABLE {}.map (id String) ENGINE = KeeperMap('/map') PRIMARY KEY id", s.database),
    ] {
        let answer = as_author(s, 0, statement).await;
        let denied = matches!(answer, Err(Error::Sql { code: ACCESS_DENIED, .. }));
        expect(&format!("{statement} is denied: {answer:?}"), &denied, &true)?;
    }
    // Every author can read this path.
    let definition = as_author(s, 0, "SHOW CREATE TABLE publication.shop_requests").await?;
    let cluster = s.env.wait_cluster_ready(SOON).await?;
    let root = cluster["status"]["facadeRoot"].as_str().context("the root")?;
    expect(&format!("the control table's root in {definition}"), &definition.contains(root), &false)
}

async fn from_init(s: &mut Stage) -> Result<()> {
    let first = s.env.cluster.member(0)?.client();
    let endpoint = format!("http://{}", first.http());
    let common =
        ["--url", &endpoint, "--clickhouse-cluster", "main", "--database", &s.database, "--sql-requests"];
    for (table, why) in [
        ("publication.requests", "without a database"),
        ("publication_authority", "the control table"),
        ("requests", "with --allow-namespace"),
    ] {
        contains(&init(first.login(), &[&common[..], &[table]].concat(), 64).await?.1, why)?;
    }
    let args =
        [&common[..], &["init_requests", "--allow-namespace", SPACE, "--publisher", PUBLISHER]].concat();
    let (manifest, _) = init(first.login(), &args, 0).await?;
    let (script, _) = init(first.login(), &[&args[..], &["--sql"]].concat(), 0).await?;
    for statement in script.split_terminator(";\n") {
        first.sql(statement).await?;
    }
    let spec = spec_of(&manifest)?;
    s.platform(|cluster| cluster["spec"]["access"] = spec["access"].clone()).await?;
    doctor(s, 0, &["publication.init_requests is the same on every replica"]).await?;
    first.sql("GRANT ON CLUSTER main init_requests_author TO alice").await?;
    let requests = as_author(s, 1, "SELECT count() FROM publication.init_requests").await?;
    expect("requests in the new table", &requests.trim(), &"0")
}

async fn wrong_entries(s: &mut Stage) -> Result<()> {
    s.env.cluster.sql_everywhere("CREATE TABLE publication.taken (id String) ENGINE = Memory").await?;
    s.env.cluster.sql_everywhere(&format!("GRANT SELECT ON publication.taken TO {PUBLISHER}")).await?;
    let entry = |table: &str, namespace: &str| json!({"databases": [{"name": s.database}], "sqlRequests": {"table": table, "namespace": namespace}});
    let access = json!([entry("taken", SPACE), entry("init_requests", "nowhere")]);
    s.platform(|cluster| cluster["spec"]["access"] = access).await?;
    let findings = [
        "is not the operator's request table",
        "lacks ALTER UPDATE, ALTER DELETE, CREATE TABLE on publication.taken",
        "does not allow namespace shop",
        "namespace nowhere does not exist",
    ];
    doctor(s, 1, &findings).await
}
