//! What remains after a run, however it ends.

use super::{Certifier, says, with_result};
use crate::publish::desk::ends;
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, condition};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use serde_json::{Value, json};
use tokio::process::Command;

/// The run is killed while inserts are paused for its rebuild. Until then a second one is refused.
pub async fn killed(s: &mut Stage) -> Result<()> {
    let certifier = Certifier::new(s, |_| {}).await?;
    let other = certifier.elsewhere(s).await?;
    let held = s.env.rule(Rule::new(Fault::HoldRequest).kind(StatementKind::Exchange))?;
    let mut child = certifier.start(s, &["--only", "rebuild"])?;
    held.reached(1, SOON).await?;
    ends(other.start(s, &["--only", "first"])?, 3, "another certify is running").await?;
    child.kill().await.context("SIGKILL")?;
    held.release();
    expect("the killed run has left objects", &certifier.objects(s).await?.is_empty(), &false)?;

    let remedy = format!("Run certify with -n {}", certifier.space);
    ends(other.start(s, &["--only", "first"])?, 3, &remedy).await?;
    certifier.run(s, &["--only", "first"], 0).await?;
    certifier.has_left_nothing(s).await
}

/// Ctrl-C comes while a rollback is under way, whose target has a retained table.
pub async fn interrupted(s: &mut Stage) -> Result<()> {
    let certifier = Certifier::bare(s).await?;
    let held = s.env.rule(Rule::new(Fault::HoldRequest).kind(StatementKind::Exchange).nth(2))?;
    let child = certifier.start(s, &["--only", "rollback,set"])?;
    held.reached(1, SOON).await?;
    let id = child.id().context("the process")?.to_string();
    Command::new("sh").args(["-c", "kill -INT $0", &id]).status().await.context("SIGINT")?;
    let deleted = ["get", "cpub", "-n", &certifier.space, "-o", "jsonpath={..deletionTimestamp}"];
    eventually(SOON, "the rollback is being deleted", || async {
        Ok(Seen::when(!s.env.control_plane.kubectl(deleted).await?.is_empty(), "not yet"))
    })
    .await?;
    held.release();
    let report = certifier.ends(child, 3).await?;
    expect("what is unknown", &with_result(&report, "CouldNotTell"), &vec!["rollback", "set"])?;
    says(&report, "set", "interrupted")?;
    certifier.has_left_nothing(s).await
}

/// The records outlive their tables. They must neither grow in number, nor look like drift, nor block an expiry.
// proves: R-7
pub async fn repeated(s: &mut Stage) -> Result<()> {
    let certifier = Certifier::new(s, |cluster| cluster["spec"]["driftCheckSeconds"] = json!(1)).await?;
    let (keeper, mut rows) = (s.env.keeper(), Vec::new());
    for _ in 0..2 {
        certifier.run(s, &["--only", "first,rollback,rebuild", "--timeout", "30s"], 0).await?;
        let mut count = 0;
        for root in keeper.keeper_map_roots().await? {
            count += keeper.keeper_map_rows(&root).await?.len();
        }
        rows.push(count);
    }
    expect("rows of the control table after the second run", &rows[1], &rows[0])?;
    eventually(SOON * 3, "the records have forgotten their retained tables", || async {
        let slots = s.env.slots().await?;
        let retains = |payload: &Value| payload["retained"].as_array().is_some_and(|it| !it.is_empty());
        Ok(Seen::when(!slots.iter().any(|it| retains(&it.payload)), "some are listed"))
    })
    .await?;
    let cluster =
        s.env.control_plane.object(Kind::Cluster, PLATFORM, CLUSTER_OBJECT).await?.context("the cluster")?;
    let alerts =
        ["Drifted", "ExpiryBlocked"].map(|kind| condition(&cluster, kind).map(|it| it["status"].clone()));
    expect("Drifted and ExpiryBlocked", &alerts, &[Some(json!("False")), None])?;
    certifier.has_left_nothing(s).await
}

/// A user's table is never dropped or replaced, whatever its name. A login that could not clean up creates nothing.
pub async fn other_tables(s: &mut Stage) -> Result<()> {
    let (certifier, db) = (Certifier::bare(s).await?, &s.database);
    let sql = async |sql: String| s.env.cluster.sql(0, &sql).await;
    let names = ["publication_certify_second", "publication_certify_first__old"];
    for name in names {
        sql(format!("CREATE TABLE {db}.{name} ENGINE = MergeTree ORDER BY id AS SELECT number AS id, id AS value FROM numbers(77)")).await?;
    }
    certifier.run(s, &["--only", "view"], 0).await?;
    ends(certifier.start(s, &["--only", "first,second"])?, 3, "did not create their tables").await?;
    expect(
        "the older report",
        &std::fs::read_to_string(&certifier.report).context("the report")?.as_str(),
        &"",
    )?;
    for name in names {
        expect(name, &sql(format!("SELECT count() FROM {db}.{name}")).await?.trim(), &"77")?;
        sql(format!("DROP TABLE {db}.{name}")).await?;
    }

    sql("ALTER USER author SETTINGS force_primary_key = 1, insert_quorum = 3".to_owned()).await?;
    says(&certifier.run(s, &["--only", "second"], 3).await?, "second", "INSERT INTO")?;
    sql(format!("REVOKE DROP TABLE ON {db}.* FROM author")).await?;
    ends(certifier.start(s, &[])?, 3, "DROP TABLE").await?;
    certifier.has_left_nothing(s).await
}
