//! Outages of Keeper and the API server, slots of objects that cannot go on, and what a finished publication reports.

use crate::case::{Case, case};
use crate::looks::{text, truth};
use crate::stage::{SOON, SPACE, Stage, expect};
use kube::api::{Patch, PatchParams};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::{GROUP, Kind};
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, condition};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Outcome, StatementKind};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("outage_of_the_api_server", 2, |s| Box::pin(api_server_down(s))),
    case("outage_of_keeper_shows_on_the_cluster", 2, |s| Box::pin(keeper_down(s))),
    case("outage_delays_prepared_past_the_deadline", 2, |s| Box::pin(late_prepared(s))),
    case("outage_of_status_writes_frees_the_slot", 2, |s| Box::pin(status_unwritable(s))),
    case("finished_publication_reads_as_finished", 2, |s| Box::pin(finished(s))).dropping(),
];

fn log(s: &Stage) -> Result<String> {
    std::fs::read_to_string(s.env.operators[0].log_path()).context("the operator's log")
}

async fn publishes(s: &Stage, name: &str) -> Result<Value> {
    let object = s.env.wait_outcome(SPACE, name, "Succeeded", SOON * 2).await?;
    s.published(5).await?;
    s.queued_one_swap().await?;
    Ok(object)
}

/// The server stays down until each of the four watches has failed about ten times, well past its longest pause.
async fn api_server_down(s: &mut Stage) -> Result<()> {
    // The controller manager needs a while to reconnect, and other cases wait for it.
    s.spoilt = true;
    s.tables(true, 5).await?;
    let failures = |s: &Stage| log(s).map(|log| log.matches("a watch failed").count());
    let before = failures(s)?;
    s.env.control_plane.kill_api_server().await?;
    eventually(SOON, "40 failed watches", || async {
        let failed = failures(s)? - before;
        Ok(Seen::when(failed >= 40, failed))
    })
    .await?;
    s.env.control_plane.restart_api_server().await?;
    s.env.publish(&s.publication(5)).await?;
    publishes(s, &s.name()).await.map(drop)
}

// proves: B-5
async fn keeper_down(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    s.tables(true, 5).await?;
    s.env.zookeeper.kill9().await?;
    s.env.publish(&s.publication(5)).await?;
    let outage = |cluster: &Value| {
        let ready = condition(cluster, "Ready")?;
        let shown = ready["reason"] == "AuthorityUnavailable" && text(&ready["message"]).contains("Keeper");
        shown.then(|| cluster.clone())
    };
    let cluster = s.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, "the outage", outage).await?;
    expect("Ready", &truth(&cluster, "Ready"), &Some("False"))?;
    expect("FacadeReady, which running publications need", &truth(&cluster, "FacadeReady"), &Some("True"))?;
    s.env.zookeeper.restart().await?;
    s.env.wait_cluster_ready(SOON).await?;
    publishes(s, &s.name()).await?;
    s.spoilt = false;
    Ok(())
}

/// The operator waits 30 s for the response to its write, so the deadline has passed when it looks again.
// proves: C-10
async fn late_prepared(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let held = s.env.rule(s.fault(Fault::HoldRequest, StatementKind::Insert))?;
    let mut manifest = s.publication(5).manifest();
    manifest["spec"]["admissionDeadlineSeconds"] = json!(29);
    s.env.apply(&manifest).await?;
    held.reached(1, SOON).await?;
    let failed = s.env.wait_outcome(SPACE, &s.name(), "Failed", SOON).await?;
    expect("code", &text(&failed["status"]["error"]["code"]), &"ADMISSION_DEADLINE")?;
    held.release();
    eventually(SOON, "the server has answered the late INSERT", || async {
        let outcome = s.requests(StatementKind::Insert).remove(0).outcome;
        Ok(Seen::when(matches!(outcome, Outcome::Answered { .. }), format!("{outcome:?}")))
    })
    .await?;
    expect("phase in Keeper", &s.slot().await?.phase.as_str(), &"RELEASED")?;
    s.expect_entries(0, 0, 0).await
}

/// Installs an admission policy that rejects every status write of this case's publication, and waits until it does.
async fn reject_status_writes(s: &Stage) -> Result<()> {
    let name = s.name();
    let rule = json!({
        "apiGroups": [GROUP], "apiVersions": ["*"], "operations": ["UPDATE"],
        "resources": ["clusterpublications/status"], "resourceNames": [name],
    });
    let policy =
        json!({"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "false"}]});
    let binding = json!({"policyName": name, "validationActions": ["Deny"]});
    for (kind, spec) in [("ValidatingAdmissionPolicy", policy), ("ValidatingAdmissionPolicyBinding", binding)]
    {
        let version = "admissionregistration.k8s.io/v1";
        s.env
            .apply(&json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}))
            .await?;
    }
    let api = s.env.control_plane.api(Kind::Publication, SPACE);
    eventually(SOON, "the policy is enforced", || async {
        let patch = Patch::Merge(json!({"status": {"cause": "Test"}}));
        let tried = api.patch_status(&name, &PatchParams::default().dry_run(), &patch).await;
        Ok(Seen::when(tried.is_err_and(|error| error.to_string().contains("denied")), "it is not"))
    })
    .await
}

// proves: C-10, C-14
async fn status_unwritable(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let prepared = s.env.rule(s.fault(Fault::HoldAnswer, StatementKind::Insert))?;
    s.env.publish(&s.publication(5)).await?;
    prepared.reached(1, SOON).await?;
    reject_status_writes(s).await?;
    prepared.release();
    // A rejected status write is otherwise retried once a minute.
    s.nudged_until("a release", SOON, |_| !s.cas_requests("RELEASED").is_empty()).await?;
    s.expect_entries(0, 0, 0).await?;
    let mut newer = s.publication(5);
    newer.name.push_str("-newer");
    s.env.publish(&newer).await?;
    publishes(s, &newer.name).await.map(drop)
}

async fn finished(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.publish(&s.publication(5)).await?;
    let object = publishes(s, &s.name()).await?;
    expect("classification", &text(&object["status"]["classification"]), &"Completed")?;
    // A slow replica adds phases between these.
    let steps = [
        "Prepared",
        "Dispatching",
        "publish",
        "RetireDispatching",
        "retire",
        "DropDispatching",
        "drop",
        "Completed",
    ];
    let step = |line: &str| steps.into_iter().find(|step| line.contains(&format!("\"{step}\"")));
    // A text log line has the short form of the id.
    let operation = &text(&object["status"]["operationId"])[..12];
    let mut logged: Vec<&str> =
        log(s)?.lines().filter(|line| line.contains(operation)).filter_map(step).collect();
    logged.dedup();
    expect("order in the log", &logged, &steps.to_vec())
}
