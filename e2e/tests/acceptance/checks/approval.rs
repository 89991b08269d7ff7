//! Approval, by people who have only the chart's roles: what they see, what voids it, and who may give it.

use crate::case::{Case, case};
use crate::checks::{expect_in, expect_results, receipt, with_check_user};
use crate::commands::cli::{run, text};
use crate::looks::CANDIDATE;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::{GROUP, Kind};
use publication_e2e::manifests::condition;
use publication_e2e::poll::{Seen, eventually};
use serde_json::{Value, json};
use std::path::PathBuf;

pub const CASES: &[Case] = &[
    case("checks_and_approval_by_the_right_person", 2, |s| Box::pin(by_the_right_person(s))).by_default(),
    case("checks_wait_for_approval_without_holding_up_others", 2, |s| Box::pin(holds_up_nobody(s))),
    case("checks_follow_the_tables_that_they_read", 2, |s| Box::pin(other_table(s))),
];

/// The kubeconfig of somebody who has only this role in the authors' namespace.
pub async fn person(s: &Stage, role: &str) -> Result<PathBuf> {
    let (plane, name) = (&s.env.control_plane, format!("{}-{role}", s.database));
    plane.kubectl(["create", "serviceaccount", &name, "-n", SPACE]).await?;
    let (role, account) = (format!("--clusterrole={role}"), format!("--serviceaccount={SPACE}:{name}"));
    plane.kubectl(["create", "rolebinding", &name, "-n", SPACE, &role, &account]).await?;
    let user = format!("system:serviceaccount:{SPACE}:{name}");
    eventually(SOON, "the role is in effect", || async {
        Ok(Seen::when(plane.may(&user, "get", "clusterpublications", SPACE).await?, "not yet"))
    })
    .await?;
    plane.kubeconfig_for_token(&name, &plane.service_account_token(SPACE, &name).await?)
}

/// Waits until the publication wants an approval of another digest than this one.
async fn next_digest(s: &Stage, not: &str) -> Result<String> {
    let waits = |o: &Value| {
        o["status"]["error"]["code"] == "APPROVAL_REQUIRED" && o["status"]["approvalDigest"] != not
    };
    let status = s.nudged_until("it waits for an approval", SOON, waits).await?["status"].clone();
    expect("outcome", &status["outcome"], &Value::Null)?;
    status["approvalDigest"].as_str().map(str::to_owned).context("status.approvalDigest")
}

async fn approval_says(s: &Stage, name: &str, reason: &str) -> Result<()> {
    let says = |o: &Value| (condition(o, "Accepted")?["reason"] == reason).then_some(());
    s.env.wait_for(Kind::Approval, SPACE, name, SOON, reason, says).await
}

// proves
async fn by_the_right_person(s: &mut Stage) -> Result<()> {
    let demand = |cluster: &mut Value| cluster["spec"]["access"][0]["approval"] = "Required".into();
    s.platform(demand).await?;
    s.tables(true, 2).await?;
    let (db, name) = (s.database.clone(), s.name());
    s.env.cluster.load_rows(&db, CANDIDATE, 3, 200).await?;
    let before = s.generations().await?;
    let (author, approver) =
        (person(s, "publication-author").await?, person(s, "publication-approver").await?);
    let spec =
        json!({"approval": "None", "discardWrites": true, "checks": [{"name": "key", "unique": ["id"]}]});
    s.env.publish(&s.publication(5).with(spec)).await?;
    let first = next_digest(s, "").await?;
    let approve = async |who: &PathBuf, more: &[&str], code: i32| {
        let output = run(who, &[&["approve", name.as_str(), "-n", SPACE], more].concat(), "").await?;
        expect(&text(&output), &output.status.code(), &Some(code)).map(|()| text(&output))
    };
    let refused = approve(&author, &["--yes"], 1).await?;
    for part in ["3 -> 5 (+2)", "key  Passed", &first, "That takes the role publication-approver"] {
        expect_in(&refused, part)?;
    }
    expect_in(&approve(&approver, &[], 1).await?, "no terminal to confirm on")?;

    // Neither a merge, nor a writer to the live table, nor a restart changes what is to be approved.
    s.env.cluster.sql(0, &format!("OPTIMIZE TABLE {db}.{CANDIDATE} FINAL SETTINGS alter_sync = 2")).await?;
    s.env.cluster.load_rows(&db, "orders", 1, 50).await?;
    s.forget().await?;
    let looked_again =
        |o: &Value| o["status"]["change"]["previousRows"] == 4 && o["status"]["approvalDigest"].is_string();
    s.nudged_until("it has seen the new row", SOON, looked_again).await?;
    expect("digest", &next_digest(s, "").await?, &first)?;

    // Approved while the cluster is suspended, and changed before it goes on. The row count stays the same.
    s.platform(|cluster| {
        demand(cluster);
        cluster["spec"]["suspend"] = true.into();
    })
    .await?;
    approve(&approver, &["--digest", &first], 0).await?;
    let stale = format!("{name}-{}", &first[..12]);
    approval_says(s, &stale, "Accepted").await?;
    let update = format!(
        "ALTER TABLE {db}.{CANDIDATE} UPDATE value = 'other' WHERE id = 100 SETTINGS mutations_sync = 2"
    );
    s.env.cluster.sql(0, &update).await?;
    s.platform(demand).await?;
    let second = next_digest(s, &first).await?;
    approval_says(s, &stale, "Stale").await?;
    expect_in(&approve(&approver, &["--digest", &first], 1).await?, "have changed")?;

    // A status that shows the old digest, and an approver, authorises nothing.
    let forged = json!({"status": {"approvalDigest": first, "approvedBy": stale}}).to_string();
    s.env
        .control_plane
        .kubectl(["patch", "cpub", &name, "-n", SPACE, "--subresource=status", "--type=merge", "-p", &forged])
        .await?;
    expect("digest", &next_digest(s, &first).await?, &second)?;
    expect_in(
        &s.env.publication(SPACE, &name).await?["status"]["error"].to_string(),
        &format!("{stale} is stale"),
    )?;
    expect("statements with an effect", &s.effects(), &0)?;
    s.expect_tables(&[before.before(), before.before()]).await?;

    approve(&approver, &["--yes", "--reason", "reviewed"], 0).await?;
    let done = s.env.wait_outcome(SPACE, &name, "Succeeded", SOON).await?;
    s.published(5).await?;
    let given = format!("{name}-{}", &second[..12]);
    expect("approvedBy", &done["status"]["approvedBy"], &json!(given))?;
    approval_says(s, &given, "Accepted").await?;
    let checked = receipt(s).await?["extension"]["checked"].clone();
    expect(
        "approval in the receipt",
        &(&checked["approval"]["name"], &checked["approval"]["digest"]),
        &(&json!(given), &json!(second)),
    )
}

// proves: R-4
async fn holds_up_nobody(s: &mut Stage) -> Result<()> {
    s.tables(true, 2).await?;
    let early = json!({
        "apiVersion": format!("{GROUP}/v1alpha1"), "kind": "PublicationApproval", "metadata": {"name": s.name(), "namespace": SPACE},
        "spec": {"publicationRef": {"name": s.name()}, "approvalDigest": "0".repeat(64)},
    });
    s.env.apply(&early).await?;
    approval_says(s, &s.name(), "ReferenceNotFound").await?;
    let spec = json!({"approval": "OnWarning", "checks": [{"name": "size", "maxShrinkPercent": 0, "severity": "Warn"}]});
    s.env.publish(&s.publication(2).with(spec.clone())).await?;
    next_digest(s, "").await?;
    approval_says(s, &s.name(), "Stale").await?;

    // Without a warning the same spec needs no approval.
    s.env.cluster.table_with_rows(&s.database, "orders__pub_2", 4, 0).await?;
    let mut newer = s.publication(4).candidate("orders__pub_2").with(spec);
    newer.name.push_str("-2");
    s.env.publish(&newer).await?;
    let done = s.env.wait_outcome(SPACE, &newer.name, "Succeeded", SOON).await?;
    expect_results(&done["status"]["checks"], &["size Passed 0"])?;
    expect("approvalDigest", &done["status"]["approvalDigest"], &Value::Null)?;
    expect("rows", &s.env.cluster.counts(&s.database, "orders").await?, &vec![4, 4])?;
    s.queued_one_swap().await?;
    s.env.control_plane.delete(Kind::Approval, SPACE, &s.name()).await
}

/// The candidate stays the same, and the table that its check reads is replaced.
// proves
async fn other_table(s: &mut Stage) -> Result<()> {
    with_check_user(s, |cluster| cluster["spec"]["accept"] = json!({"dependents": ["RowPolicy"]})).await?;
    s.tables(true, 5).await?;
    let (cluster, db) = (&s.env.cluster, &s.database);
    cluster.table_with_rows(db, "customers", 5, 100).await?;
    cluster.table_with_rows(db, "fewer", 3, 100).await?;
    let sql = "SELECT 1 FROM {candidate:Identifier} WHERE id NOT IN (SELECT id FROM customers)";
    let spec = json!({"approval": "Required", "checks": [{"name": "known", "sql": sql}]});
    s.env.publish(&s.publication(5).with(spec)).await?;
    next_digest(s, "").await?;
    cluster.sql(0, &format!("EXCHANGE TABLES {db}.customers AND {db}.fewer ON CLUSTER main")).await?;
    let failed = |o: &Value| o["status"]["error"]["code"] == "CHECK_FAILED";
    let status = s.nudged_until("the check fails", SOON, failed).await?["status"].clone();
    expect_results(&status["checks"], &["known Failed 2"])?;
    expect("approvalDigest", &status["approvalDigest"], &Value::Null)?;

    // A policy that hides the two rows from the checkUser must not let the check pass.
    let policy = format!("hides ON {db}.*");
    cluster.sql_everywhere(&format!("CREATE ROW POLICY {policy} USING id < 103 TO checker")).await?;
    cluster
        .sql_everywhere(&format!("CREATE ROW POLICY rest ON {db}.* USING 1 TO ALL EXCEPT checker"))
        .await?;
    let request = json!({"metadata": {"annotations": {format!("{GROUP}/requestedAt"): "now"}}});
    s.env.control_plane.merge_patch(Kind::Publication, SPACE, &s.name(), &request).await?;
    let hidden = s.blocked("CHECK_NOT_RUN").await;
    cluster.sql_everywhere(&format!("DROP ROW POLICY hides, rest ON {db}.*")).await?;
    expect_in(&hidden?["status"]["error"].to_string(), "read 3 of the candidate's 5 rows")
}
