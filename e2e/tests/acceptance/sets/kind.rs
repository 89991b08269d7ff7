//! The PublicationSet kind, as authors, approvers and the platform use it.

use crate::case::{Case, case};
use crate::checks::approval::person;
use crate::checks::{expect_in, expect_results};
use crate::commands::cli::{run, text};
use crate::looks::truth;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{self, CLUSTER_OBJECT, PLATFORM, Publication, condition};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};
use std::path::Path;

pub const CASES: &[Case] = &[
    case("setkind_two_tables", 2, |s| Box::pin(two_tables(s))).by_default().dropping(),
    case("setkind_one_approval_receipt_and_rollback", 2, |s| Box::pin(reviewed(s))),
    case("setkind_bad_input_changes_nothing", 2, |s| Box::pin(bad_input(s))),
    case("setkind_after_an_upgrade_and_on_a_deleted_cluster", 2, |s| Box::pin(platform_changes(s))),
];

/// Not in the order of their names.
const TARGETS: [&str; 2] = ["orders", "items"];

/// Waits until the set is as wanted.
pub async fn set_is(
    s: &Stage,
    name: &str,
    what: &str,
    is: impl Fn(&Value) -> bool + Send + Sync,
) -> Result<Value> {
    s.env.wait_for(Kind::Set, SPACE, name, SOON, what, |set| is(set).then(|| set.clone())).await
}

/// Waits for this outcome. Another one that is final ends the wait.
pub async fn ended(s: &Stage, name: &str, outcome: &str) -> Result<Value> {
    let ends =
        |set: &Value| [outcome, "Succeeded", "Failed"].iter().any(|end| set["status"]["outcome"] == *end);
    let set = set_is(s, name, outcome, ends).await?;
    if set["status"]["outcome"] == outcome {
        return Ok(set);
    }
    Err(Error::other(format!("outcome {outcome}"), format!("ended otherwise: {}", set["status"])))
}

fn table(s: &Stage, target: &str) -> Publication {
    Publication::new(SPACE, "", &s.database, target, 5)
}

/// Targets of 3 rows and candidates of 5, and their set, which has the database's name.
pub async fn built(s: &Stage) -> Result<Value> {
    for target in TARGETS {
        s.env.cluster.table_with_rows(&s.database, target, 3, 0).await?;
        s.env.cluster.table_with_rows(&s.database, &format!("{target}__pub_1"), 5, 100).await?;
    }
    Ok(manifests::set(&s.database, &TARGETS.map(|target| table(s, target))))
}

pub async fn expect_rows(s: &Stage, rows: u64) -> Result<()> {
    for target in TARGETS {
        expect(target, &s.env.cluster.counts(&s.database, target).await?, &vec![rows; 2])?;
    }
    Ok(())
}

/// Runs a command in the authors' namespace, and returns what it printed.
async fn command(who: &Path, args: &[&str], stdin: &str, code: i32) -> Result<String> {
    let output = run(who, &[args, &["-n", SPACE]].concat(), stdin).await?;
    expect(&format!("{args:?}: {}", text(&output)), &output.status.code(), &Some(code))
        .map(|()| text(&output))
}

/// What `tables` says about a target of this case.
pub async fn listed(s: &Stage, who: &Path, target: &str) -> Result<Value> {
    let all: Value =
        serde_json::from_str(&command(who, &["tables", "-o", "json"], "", 0).await?).context("tables")?;
    let mut rows = all["tables"].as_array().into_iter().flatten();
    rows.find(|row| row["database"] == s.database && row["target"] == target)
        .cloned()
        .context(format!("{target} in {all}"))
}

// proves: S-1, S-4
async fn two_tables(s: &mut Stage) -> Result<()> {
    let (mut set, name) = (built(s).await?, s.database.clone());
    set["spec"]["invocationId"] = "nightly".into();
    let held = s.env.rule(s.fault(Fault::HoldRequest, StatementKind::Exchange))?;
    s.env.apply(&set).await?;
    held.reached(1, SOON).await?;
    // A label that arrives during a pass costs the set nothing of its status.
    let label = json!({"metadata": {"labels": {"team": "shop"}}});
    s.env.control_plane.merge_patch(Kind::Set, SPACE, &name, &label).await?;
    held.release();
    let done = ended(s, &name, "Succeeded").await?;
    expect_rows(s, 5).await?;
    s.expect_entries(2, 2, 2).await?;
    expect("tablesCommitted", &done["status"]["tablesCommitted"], &json!("2/2"))?;
    for kind in ["Admitted", "Dispatched", "ReplicasCommitted", "CleanedUp", "Succeeded", "Ready"] {
        expect(kind, &truth(&done, kind), &Some("True"))?;
    }
    for (at, target) in TARGETS.into_iter().enumerate() {
        let row = &done["status"]["tables"][at];
        let shown = json!([row["target"], row["phase"], row["replicasCommitted"]]);
        expect("row", &shown, &json!([target, "Completed", "2/2"]))?;
    }

    // The same run again, as after a scheduler's retry.
    let again = format!("{name}-again");
    set["metadata"]["name"] = again.as_str().into();
    s.env.apply(&set).await?;
    let repeated = ended(s, &again, "Succeeded").await?;
    expect(
        "reason",
        &condition(&repeated, "Ready").map(|c| &c["reason"]),
        &Some(&json!("AlreadyPublished")),
    )?;
    s.expect_entries(2, 2, 2).await?;

    s.platform(|cluster| cluster["spec"]["history"] = json!({"publicationTTLSeconds": 1})).await?;
    s.env.control_plane.wait_gone(Kind::Set, SPACE, &name, SOON).await?;
    let admin = s.env.control_plane.kubeconfig();
    let receipt =
        command(admin, &["receipt", &name, "--platform-namespace", PLATFORM, "-o", "json"], "", 0).await?;
    expect_in(&command(admin, &["verify-receipt", "-"], &receipt, 0).await?, "all the tables of one set")
}

// proves: S-1, R-4, R-6
async fn reviewed(s: &mut Stage) -> Result<()> {
    let (mut set, name) = (built(s).await?, s.database.clone());
    // Only the second table has checks. Its warning asks for an approval, which covers both.
    let alike =
        format!("ALTER TABLE {name}.items__pub_1 UPDATE value = 'same' WHERE 1 SETTINGS mutations_sync = 2");
    s.env.cluster.sql(0, &alike).await?;
    let checks =
        json!([{"name": "key", "unique": ["id"]}, {"name": "tag", "unique": ["value"], "severity": "Warn"}]);
    let more =
        json!({"approval": "OnWarning", "retain": {"seconds": 3600}, "tables": [{}, {"checks": checks}]});
    manifests::merge(&mut set["spec"], &more);
    let (author, approver) =
        (person(s, "publication-author").await?, person(s, "publication-approver").await?);
    let admin = s.env.control_plane.kubeconfig();
    let plan = command(admin, &["plan", "-f", "-"], &set.to_string(), 0).await?;
    for part in [&format!("{name}.orders: Admissible"), &format!("{name}.items: Admissible"), "key  Passed"] {
        expect_in(&plan, part)?;
    }
    s.env.apply(&set).await?;
    let waits = |set: &Value| {
        set["status"]["error"]["code"] == "APPROVAL_REQUIRED" && set["status"]["approvalDigest"].is_string()
    };
    let waiting = set_is(s, &name, "it waits for an approval", waits).await?;
    expect_results(&waiting["status"]["tables"][1]["checks"], &["key Passed 0", "tag Warned 4"])?;
    let digest = waiting["status"]["approvalDigest"].as_str().context("approvalDigest")?;
    expect_in(&command(&author, &["approve", &name, "--yes"], "", 1).await?, "publication-approver")?;
    expect("statements with an effect", &s.effects(), &0)?;

    let review = command(&approver, &["approve", &name, "--digest", digest], "", 0).await?;
    expect("changes shown", &review.matches("3 -> 5 (+2)").count(), &2)?;
    let done = ended(s, &name, "Succeeded").await?;
    expect_rows(s, 5).await?;
    let approval = format!("{name}-{}", &digest[..12]);
    expect("approvedBy", &done["status"]["approvedBy"], &json!(approval))?;
    let accepted = |o: &Value| (truth(o, "Accepted") == Some("True")).then_some(());
    s.env.wait_for(Kind::Approval, SPACE, &approval, SOON, "accepted", accepted).await?;
    expect_in(&command(&author, &["status", &name, "--watch"], "", 0).await?, "Tables (2/2 published)")?;

    let receipt = command(admin, &["receipt", &name, "-o", "json"], "", 0).await?;
    expect_in(&receipt, &approval)?;
    command(admin, &["verify-receipt", "-", "--live"], &receipt, 0).await?;
    let mut partial: Value = serde_json::from_str(&receipt).context("the receipt")?;
    partial["tables"].as_array_mut().and_then(Vec::pop).context("a table of the receipt")?;
    command(admin, &["verify-receipt", "-"], &partial.to_string(), 1).await?;

    let whole = format!("set/{name}");
    let items = listed(s, &author, "items").await?;
    let shown =
        json!([items["rows"], items["retained"].as_array().map(Vec::len), items["lastPublication"]["name"]]);
    expect("the row of a set's table", &shown, &json!([5, 1, whole]))?;
    expect_in(&command(&author, &["status", &format!("{name}.items")], "", 0).await?, "a set of 2 tables")?;
    expect_in(
        &command(&author, &["rollback", &format!("{name}.orders")], "", 1).await?,
        &format!("rollback {whole}"),
    )?;
    for _run_and_repeat in 0..2 {
        command(&author, &["rollback", &whole, "--timeout", "60s"], "", 0).await?;
        expect_rows(s, 3).await?;
    }
    expect("EXCHANGE entries", &s.entries("EXCHANGE").await?, &4)
}

// proves: S-1
async fn bad_input(s: &mut Stage) -> Result<()> {
    built(s).await?;
    let db = s.database.clone();
    let with_orders = |name: &str, other: &[Publication]| {
        manifests::set(&format!("{db}-{name}"), &[&[table(s, "orders")], other].concat())
    };
    let many: Vec<_> = (0..32).map(|n| table(s, &format!("t{n}"))).collect();
    for (set, by_the_server, by_plan) in [
        (
            with_orders("twice", &[table(s, "orders").candidate("orders__pub_2")]),
            "orders is listed more than once".to_owned(),
            "orders is listed twice",
        ),
        (with_orders("many", &many), "must have at most 32 items".to_owned(), "not 33"),
        (
            with_orders("named", &[table(s, "items").candidate("orders__pub_2")]),
            format!("table {db}.items: candidate: must begin"),
            "items: Blocked",
        ),
    ] {
        let refused = s.env.apply(&set).await.err().context(format!("a refusal of {}", set["metadata"]))?;
        expect_in(&refused.to_string(), &by_the_server)?;
        let plan =
            command(s.env.control_plane.kubeconfig(), &["plan", "-f", "-"], &set.to_string(), 1).await?;
        expect_in(&plan, by_plan)?;
    }

    let failing = json!({"checks": [{"name": "key", "unique": ["absent"]}]});
    for (name, other, code) in [
        ("denied", Publication { database: "finance".into(), ..table(s, "items") }, "REFERENCE_DENIED"),
        ("missing", table(s, "items").candidate("items__pub_9"), "CANDIDATE_INVALID"),
        ("checked", table(s, "items").with(failing), "CHECK_NOT_RUN"),
    ] {
        let (set, name) = (with_orders(name, std::slice::from_ref(&other)), format!("{db}-{name}"));
        s.env.apply(&set).await?;
        let said = set_is(s, &name, code, |set| set["status"]["error"]["code"] == code).await?;
        expect_in(&said["status"]["error"]["message"].to_string(), &format!("\"{}.items: ", other.database))?;
        s.env.control_plane.delete(Kind::Set, SPACE, &name).await?;
        s.env.control_plane.wait_gone(Kind::Set, SPACE, &name, SOON).await?;
    }

    let mut late = with_orders("late", &[Publication { rows: json!({"exact": 6}), ..table(s, "items") }]);
    late["spec"]["admissionDeadlineSeconds"] = 2.into();
    s.env.apply(&late).await?;
    let failed = ended(s, &format!("{db}-late"), "Failed").await?;
    expect("code", &failed["status"]["error"]["code"], &json!("ADMISSION_DEADLINE"))?;
    expect("statements with an effect, in Keeper too", &s.effects(), &0)?;
    expect_rows(s, 3).await
}

// proves: O-2, C-14
async fn platform_changes(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    let (set, name) = (built(s).await?, s.database.clone());
    let role = ["get", "clusterrole", "publication-operator", "-o", "json"];
    let role: Value = serde_json::from_str(&s.env.control_plane.kubectl(role).await?).context("the role")?;
    let grant = async |s: &Stage, rules: String, lists: bool| {
        let (plane, patch) = (&s.env.control_plane, format!("{{\"rules\": {rules}}}"));
        plane.kubectl(["patch", "clusterrole", "publication-operator", "--type=merge", "-p", &patch]).await?;
        eventually(SOON, "the role is in effect", || async {
            Ok(Seen::when(
                plane.may(&s.env.operator_user(), "list", "publicationsets", "").await? == lists,
                "not yet",
            ))
        })
        .await
    };

    // The role is still that of the release before.
    s.env.control_plane.rights_are_withheld_in("")?;
    grant(s, role["rules"].to_string().replace("publicationsets", "others"), false).await?;
    s.env.operator(0)?.restart().await?;
    s.env.apply(&set).await?;
    s.env.cluster.table_with_rows(&name, "single__pub_1", 5, 0).await?;
    s.env.publish(&Publication { name: name.clone(), ..table(s, "single") }).await?;
    s.env.wait_outcome(SPACE, &name, "Succeeded", SOON).await?;
    expect_rows(s, 3).await?;

    let held = s.env.rule(s.fault(Fault::HoldRequest, StatementKind::Exchange))?;
    grant(s, role["rules"].to_string(), true).await?;
    held.reached(1, SOON).await?;
    s.env.control_plane.delete(Kind::Cluster, PLATFORM, CLUSTER_OBJECT).await?;
    let kept = |cluster: &Value| Some(condition(cluster, "DeletionBlocked")?["message"].to_string());
    let why = s.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, "kept", kept).await?;
    expect_in(&why, &format!("{SPACE}/{name}"))?;
    held.release();
    ended(s, &name, "Succeeded").await?;
    expect_rows(s, 5).await?;
    s.env.control_plane.wait_gone(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON).await
}
