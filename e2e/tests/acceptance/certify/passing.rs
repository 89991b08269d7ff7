//! Runs on servers that work as they should.

use super::{Certifier, says, with_result};
use crate::commands::cli::{run, text};
use crate::publish::desk::ends;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{Lane, PUBLISHER};
use publication_e2e::error::Context;
use publication_e2e::keeper_server::Implementation;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use serde_json::json;

pub async fn everything(s: &mut Stage, skipped: &[&str]) -> Result<()> {
    let certifier = Certifier::new(s, |_| {}).await?;
    let report = certifier.run(s, &[], 0).await?;
    expect("what is skipped", &with_result(&report, "Skipped").as_slice(), &skipped)?;
    expect("how many have passed", &with_result(&report, "Passed").len(), &(18 - skipped.len()))?;
    certifier.has_left_nothing(s).await?;
    // 24.8 does not list the table of an INSERT INTO FUNCTION in the log's column `tables`.
    for member in &s.env.cluster.members {
        let into = format!("query LIKE '%{}%publication_certify_rebuild%'", s.database);
        let inserts = member.logged(&format!("query_kind = 'Insert' AND user = 'author' AND {into}")).await?;
        expect("each server has got inserts during the rebuild", &(inserts.len() > 2), &true)?;
    }
    Ok(())
}

pub async fn in_a_replicated_database(s: &mut Stage) -> Result<()> {
    s.replicated_database().await?;
    everything(s, &[]).await
}

/// An author sees less than an administrator, and a run that is not confirmed creates nothing.
pub async fn report(s: &mut Stage) -> Result<()> {
    let mut certifier = Certifier::bare(s).await?;
    ends(certifier.command(s)?.spawn().context("start certify")?, 3, "Nothing was created").await?;
    certifier.has_left_nothing(s).await?;

    let report = certifier.run(s, &["--only", "row-count"], 0).await?;
    expect("what has passed", &with_result(&report, "Passed"), &vec!["first", "row-count"])?;
    let (of, second) = (&report["environment"], &report["environment"]["servers"][1]);
    let hidden = [
        &of["operatorVersion"],
        &of["publicationClusterSettings"],
        &of["grants"]["operator"],
        &second["keeper"],
    ];
    expect("what an author may not read", &hidden, &[&json!("unknown"); 4])?;
    let version = s.env.cluster.sql(1, "SELECT version()").await?;
    let found = json!([second["version"], second["shard"], second["replica"], second["databaseEngine"]]);
    expect("the second server", &found, &json!([version.trim(), 1, 2, "Atomic"]))?;
    expect("the login's grants", &of["grants"]["login"].to_string().contains("DROP TABLE"), &true)?;

    certifier.kubeconfig = s.env.control_plane.kubeconfig().to_owned();
    s.env.cluster.sql_everywhere("GRANT SELECT ON system.* TO author").await?;
    s.env.cluster.sql_everywhere("GRANT SHOW USERS ON *.* TO author").await?;
    let report = certifier.run(s, &["--only", "second"], 0).await?;
    let (of, second) = (&report["environment"], &report["environment"]["servers"][1]);
    let found = json!([of["operatorVersion"], second["keeper"]["kind"], second["settings"]["insert_quorum"]]);
    let keeper = Implementation::selected()?.name();
    expect("what an administrator reads", &found, &json!([env!("CARGO_PKG_VERSION"), keeper, "0"]))?;
    expect("the operator's grants", &of["grants"]["operator"].to_string().contains(PUBLISHER), &true)?;
    let shown = report.to_string();
    expect(&format!("{shown} has the server's settings"), &second["serverSettings"].is_object(), &true)?;
    expect("the operator's password is shown", &shown.contains(s.env.cluster.publisher_password()), &false)?;
    certifier.has_left_nothing(s).await
}

pub async fn not_set_up(s: &mut Stage) -> Result<()> {
    s.platform(|cluster| {
        cluster["spec"]["accept"]["dependents"] = json!([]);
        cluster["spec"]["targetWrites"] = json!("Allow");
    })
    .await?;
    let certifier = Certifier::bare(s).await?;
    let only = "first,partitions,materialized-view,dictionary,later-write,racing-write,rebuild";
    let report = certifier.run(s, &["--only", only], 0).await?;
    expect("what has passed", &with_result(&report, "Passed"), &vec!["first"])?;
    for (feature, reason) in [
        ("partitions", "ALTER DELETE"),
        ("materialized-view", "accept.dependents"),
        ("dictionary", "DROP DICTIONARY"),
        ("later-write", "targetWrites"),
        ("racing-write", "targetWrites"),
        ("rebuild", "rebuildUser"),
    ] {
        says(&report, feature, reason)?;
    }
    certifier.has_left_nothing(s).await?;

    s.platform(|cluster| cluster["spec"]["access"][0]["approval"] = json!("Required")).await?;
    let before = s.executed("EXCHANGE").await?;
    let report = certifier.run(s, &["--only", "second"], 3).await?;
    says(&report, "second", "APPROVAL_REQUIRED")?;
    expect("EXCHANGE statements without an approval", &s.executed("EXCHANGE").await?, &before)?;
    certifier.has_left_nothing(s).await
}

pub async fn no_default_user(s: &mut Stage) -> Result<()> {
    let certifier = Certifier::new(s, |_| {}).await?;
    s.spoilt = true;
    let users = s.env.cluster.member(0)?.spec.dir.join("users.xml");
    let open = std::fs::read_to_string(&users).context("the users")?;
    std::fs::write(&users, open.replace("<password/>", "<password>closed</password>"))
        .context("the users")?;
    s.env.cluster.sql(0, "SYSTEM RELOAD USERS").await?;
    says(&certifier.run(s, &["--only", "first,dictionary"], 0).await?, "dictionary", "the user default")?;
    certifier.has_left_nothing(s).await
}

/// 24.8 has no workloads, and refuses such a rebuild itself.
pub async fn held_writers(s: &mut Stage) -> Result<()> {
    if s.lane == Lane::V24_8 {
        return Ok(());
    }
    let hold = json!({"workload": "writers"});
    let certifier = Certifier::new(s, |cluster| cluster["spec"]["access"][0]["holdWriters"] = hold).await?;
    // The workloads would stay for later cases.
    s.spoilt = true;
    let grants =
        run(s.env.control_plane.kubeconfig(), &["grants", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM], "")
            .await?;
    for line in
        text(&grants).lines().filter(|it| it.starts_with("CREATE") || it.starts_with("GRANT CREATE WORKLOAD"))
    {
        s.env.cluster.sql_everywhere(line).await?;
    }
    let report = certifier.run(s, &["--only", "first,rebuild,backfill,replicate"], 0).await?;
    for feature in ["rebuild", "backfill", "replicate"] {
        says(&report, feature, "would hold your real writers")?;
    }
    let closes = s
        .env
        .records()
        .iter()
        .any(|it| it.statement.kind.is_mutation() && it.statement.text.contains("WORKLOAD"));
    expect("the operator has changed a workload", &closes, &false)?;
    certifier.has_left_nothing(s).await
}
