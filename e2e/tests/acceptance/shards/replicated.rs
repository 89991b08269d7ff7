//! P-6: `Replicated` databases: publishing, the commands, refusals, and a control database with that engine.

use crate::case::{Case, case};
use crate::commands::cli;
use crate::looks::{CANDIDATE, TARGET, text};
use crate::shapes::TWO_BY_TWO;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::ddl::count_kind;
use publication_e2e::error::Context;
use publication_e2e::keeper::database_path;
use publication_e2e::manifests::{CLUSTER_OBJECT, CONTROL_DATABASE, PLATFORM};
use publication_e2e::proxy::StatementKind;
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("replicated_first_publication", TWO_BY_TWO, |s| Box::pin(first_publication(s))).by_default(),
    case("replicated_other_replicas_are_refused", TWO_BY_TWO, |s| Box::pin(other_replicas(s))),
    case("replicated_control_database", 2, |s| Box::pin(control_database(s))),
];

/// What a command prints with `-o json`.
async fn command(s: &Stage, args: &[&str], stdin: &str, code: i32) -> Result<Value> {
    let args = [args, &["-o", "json"]].concat();
    let output = cli::run_until(s.env.control_plane.kubeconfig(), &args, stdin, code).await?;
    let shown = cli::text(&output);
    expect(&format!("exit code of\n{shown}"), &output.status.code(), &Some(code))?;
    serde_json::from_slice(&output.stdout).context(shown)
}

async fn plan(s: &Stage, code: i32) -> Result<Value> {
    command(s, &["plan", "-f", "-"], &s.publication(7).manifest().to_string(), code).await
}

async fn doctor(s: &Stage, more: &[&str]) -> Result<Value> {
    command(s, &[&["doctor", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM], more].concat(), "", 0).await
}

/// One of these findings has this level and says this.
fn says(findings: &Value, level: &str, part: &str) -> Result<()> {
    let mut all = findings.as_array().into_iter().flatten();
    let found = all.any(|finding| finding["level"] == level && text(&finding["message"]).contains(part));
    expect(&format!("{level}: {part} in {findings:#}"), &found, &true)
}

// proves: P-6, B-4
async fn first_publication(s: &mut Stage) -> Result<()> {
    s.replicated_database().await?;
    s.sharded_tables(&[], &[3, 4]).await?;
    s.env.cluster.sql_everywhere(&format!("REVOKE CLUSTER ON *.* FROM {PUBLISHER}")).await?;
    let rename = format!("RENAME TABLE `{db}`.`{CANDIDATE}` TO `{db}`.`{TARGET}`", db = s.database);
    expect("planned", &plan(s, 0).await?["statements"][0]["sql"], &json!(rename))?;
    s.env.publish(&s.publication(7)).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published_by_shard(&[3, 4]).await?;
    s.expect_entries(0, 1, 0).await?;
    let sent: Vec<String> =
        s.requests(StatementKind::Rename).into_iter().map(|r| r.statement.text.clone()).collect();
    expect("sent", &sent, &vec![rename])?;
    let recorded = json!({"keeperPath": database_path(&s.database)});
    expect("database in the record", &s.slot().await?.payload["database"], &recorded)?;
    let receipt = s.shell(&format!("publication-operator receipt {} -n {SPACE} -o json", s.name())).await?;
    let verify = ["verify-receipt", "-", "--live"];
    command(s, &verify, &receipt, 0).await?;
    let receipt: Value = serde_json::from_str(&receipt).context("the receipt")?;
    expect("database in the receipt", &receipt["extension"]["database"], &recorded)
}

// proves: P-6, B-3
async fn other_replicas(s: &mut Stage) -> Result<()> {
    s.replicated_database().await?;
    let (cluster, database) = (&s.env.cluster, &s.database);
    let path = database_path(database);
    s.sharded_tables(&[2, 1], &[3, 4]).await?;
    cluster.leave_database_replica(database, "03|r9").await?;
    let message = format!("database: {database} also has replica 'r9' of shard '03' at ");
    says(&plan(s, 1).await?["findings"], "block", &message)?;
    says(&doctor(s, &[]).await?["checks"], "warn", &message)?;
    s.env.publish(&s.publication(7)).await?;
    let error = &s.blocked("UNSUPPORTED_TOPOLOGY").await?["status"]["error"];
    expect(&format!("{error}"), &text(&error["message"]).starts_with(&message), &true)?;
    expect(&format!("{error}"), &text(&error["remedy"]).contains("SYSTEM DROP DATABASE REPLICA"), &true)?;
    expect("statements with an effect", &s.effects(), &0)?;

    cluster.sql(3, &format!("DROP DATABASE {database} SYNC")).await?;
    cluster.sql(0, &format!("SYSTEM DROP DATABASE REPLICA '03|r9' FROM DATABASE {database}")).await?;
    cluster
        .sql(3, &format!("CREATE DATABASE {database} ENGINE = Replicated('{path}-2', '02', 'r2')"))
        .await?;
    s.nudge().await?;
    let message = format!("has the Keeper path {path}-2 on {}, not {path}", s.member_name(3));
    s.status(&message, |o| text(&o["status"]["error"]["message"]).contains(&message)).await?;
    expect("statements with an effect", &s.effects(), &0)?;

    // The remedy: the replica joins, and fetches its tables.
    cluster.sql(3, &format!("DROP DATABASE {database} SYNC")).await?;
    cluster.join_database(3, database, "").await?;
    s.nudged_until("Succeeded", SOON, |o| o["status"]["outcome"] == "Succeeded").await?;
    s.published_by_shard(&[3, 4]).await?;
    s.queued_one_swap().await
}

/// No statement has ON CLUSTER, and the cluster is the control database's own.
// proves: P-6, B-1, B-6
async fn control_database(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    s.shell(&format!("kubectl delete publicationcluster {CLUSTER_OBJECT} -n {PLATFORM}")).await?;
    let cluster = &s.env.cluster;
    cluster.sql_everywhere(&format!("DROP DATABASE {CONTROL_DATABASE} SYNC")).await?;
    cluster.create_replicated_database(CONTROL_DATABASE).await?;
    cluster.sql_everywhere(&format!("REVOKE CLUSTER ON *.* FROM {PUBLISHER}")).await?;
    let self_test = "CREATE TABLE, DROP TABLE, SELECT, INSERT, ALTER UPDATE";
    cluster.sql_everywhere(&format!("GRANT {self_test} ON {CONTROL_DATABASE}.* TO {PUBLISHER}")).await?;
    cluster.sql_everywhere(&format!("GRANT TABLE ENGINE ON MergeTree TO {PUBLISHER}")).await?;
    let queued = s.env.ddl_entries().await?.len();
    s.platform(|object| object["spec"]["clusterName"] = CONTROL_DATABASE.into()).await?;
    s.env.wait_cluster_ready(SOON).await?;
    let log = s.env.keeper().database_entries(CONTROL_DATABASE).await?;
    expect("CREATE entries in the log", &count_kind(&log, "CREATE", None), &1)?;

    s.replicated_database().await?;
    s.tables(true, 7).await?;
    s.env.publish(&s.publication(7)).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(7).await?;
    s.queued_one_swap().await?;

    let checks = &doctor(s, &["--self-test"]).await?["checks"];
    says(checks, "ok", &format!("{CONTROL_DATABASE} is Replicated on every replica"))?;
    says(
        checks,
        "ok",
        &format!("{CONTROL_DATABASE}, {}: the replicas are those of the cluster", s.database),
    )?;
    says(checks, "ok", "every replica has the tables swapped")?;
    says(checks, "ok", "the scratch tables were dropped")?;
    expect("entries in the DDL queue", &s.env.ddl_entries().await?.len(), &queued)
}
