//! The operator is upgraded and rolled back while a publication is under way, and meets an object that it cannot decode.

use crate::case::{Case, case};
use crate::looks::truth;
use crate::stage::{SOON, SPACE, Stage, expect};
use kube::api::{Patch, PatchParams};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::evidence::check_one_shot;
use publication_e2e::kubernetes::{Kind, chart_as};
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication, condition};
use publication_e2e::poll::{Seen, eventually};
use serde_json::{Value, json};
use std::time::Duration;

pub const CASES: &[Case] = &[
    case("upgrade_and_rollback_under_way", 2, |s| Box::pin(upgrade_and_rollback_under_way(s))).dropping(),
    case("undecodable_cluster_authorises_nothing", 2, |s| Box::pin(undecodable_cluster(s))),
    case("undecodable_publication_keeps_its_cluster", 2, |s| Box::pin(undecodable_publication(s))),
];

/// Well below `terminationGracePeriodSeconds` of the chart.
const GRACE: Duration = Duration::from_secs(15);

/// What the Deployment's strategy does: the old process ends before the new one starts.
async fn recreated(s: &mut Stage) -> Result<()> {
    let operator = s.env.operator(0)?;
    expect("exit code", &operator.terminate(GRACE).await?, &0)?;
    operator.restart().await
}

async fn version_of(s: &Stage, name: &str) -> Result<Value> {
    Ok(s.env.publication(SPACE, name).await?["metadata"]["resourceVersion"].clone())
}

// proves: D-2
async fn upgrade_and_rollback_under_way(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let done = s.publication(5);
    s.env.publish(&done).await?;
    s.env.wait_outcome(SPACE, &done.name, "Succeeded", SOON).await?;
    let released = |o: &Value| o["metadata"]["finalizers"].is_null().then_some(());
    s.wait(&done.name, "without finalizer", released).await?;
    let untouched = version_of(s, &done.name).await?;

    s.env.cluster.table_with_rows(&s.database, "orders__pub_2", 7, 200).await?;
    let mut next = s.publication(7).candidate("orders__pub_2");
    next.name = format!("{}-next", s.database);
    s.env.cluster.member(1)?.ddl_pause().await?;
    s.env.publish(&next).await?;
    s.wait(&next.name, "dispatched", |o| (truth(o, "Dispatched") == Some("True")).then_some(())).await?;

    let newer = chart_as("99.0.0", &s.env.work.join(&format!("newer-{}", s.database)))?;
    let installed = s.env.installed.clone();
    s.env.control_plane.upgrade_chart(&installed, &newer, &json!({"log": {"level": "debug"}})).await?;
    recreated(s).await?;
    s.env.control_plane.rollback_chart(&installed).await?;
    recreated(s).await?;

    s.env.cluster.member(1)?.ddl_resume().await?;
    s.env.wait_outcome(SPACE, &next.name, "Succeeded", SOON).await?;
    s.published(7).await?;
    expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &2)?;
    check_one_shot(&s.env.records())?;
    expect("the finished publication", &version_of(s, &done.name).await?, &untouched)
}

async fn set_cluster_conditions(s: &Stage, conditions: &Value) -> Result<()> {
    let patch = Patch::Merge(json!({"status": {"conditions": conditions}}));
    let clusters = s.env.control_plane.api(Kind::Cluster, PLATFORM);
    clusters.patch_status(CLUSTER_OBJECT, &PatchParams::default(), &patch).await.context("status").map(drop)
}

/// The cache has a Ready PublicationCluster when a version arrives that does not decode.
// proves: O-2
async fn undecodable_cluster(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let conditions = s.env.wait_cluster_ready(SOON).await?["status"]["conditions"].take();
    let mut undecodable = conditions.clone();
    // The API server accepts this time, and the operator's time library does not.
    undecodable[0]["lastTransitionTime"] = "9999-12-31T23:59:59Z".into();
    set_cluster_conditions(s, &undecodable).await?;
    let events = ["get", "events", "-n", PLATFORM, "--field-selector=reason=Undecodable,type=Warning"];
    eventually(SOON, "an event that names the field", || async {
        let listed = s.env.control_plane.kubectl(events).await?;
        Ok(Seen::when(listed.contains("status.conditions[0].lastTransitionTime"), listed))
    })
    .await?;

    s.env.publish(&s.publication(5)).await?;
    s.status("without a cluster", |object| object["status"]["error"]["code"] == "REFERENCE_NOT_FOUND")
        .await?;
    expect("statements with an effect", &s.effects(), &0)?;

    set_cluster_conditions(s, &conditions).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await
}

// proves: O-2, C-14
async fn undecodable_publication(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let space = s.space_with_a_cluster("undecodable").await?;
    let mut manifest = Publication::new(&space, "first", &s.database, "orders", 5).manifest();
    manifest["spec"]["clusterRef"] = json!({ "name": CLUSTER_OBJECT });
    s.env.cluster.member(1)?.ddl_pause().await?;
    s.env.apply(&manifest).await?;
    let dispatched =
        |o: &Value| (truth(o, "Dispatched") == Some("True")).then(|| o["status"]["startTime"].clone());
    let started = s.env.wait_for(Kind::Publication, &space, "first", SOON, "dispatched", dispatched).await?;

    let publications = s.env.control_plane.api(Kind::Publication, &space);
    let set_start_time = async |time: Value| {
        let patch = Patch::Merge(json!({"status": {"startTime": time}}));
        publications.patch_status("first", &PatchParams::default(), &patch).await.context("status").map(drop)
    };
    set_start_time("9999-12-31T23:59:59Z".into()).await?;
    let events = ["get", "events", "-n", &space, "--field-selector=reason=Undecodable"];
    eventually(SOON, "an event that names the field", || async {
        let listed = s.env.control_plane.kubectl(events).await?;
        Ok(Seen::when(listed.contains("status.startTime"), listed))
    })
    .await?;

    s.env.control_plane.delete(Kind::Cluster, &space, CLUSTER_OBJECT).await?;
    let blocked = |o: &Value| condition(o, "DeletionBlocked")?["message"].as_str().map(str::to_owned);
    let message = s.env.wait_for(Kind::Cluster, &space, CLUSTER_OBJECT, SOON, "held back", blocked).await?;
    expect("names the publication", &message.contains(&format!("{space}/first")), &true)?;

    set_start_time(started).await?;
    s.env.cluster.member(1)?.ddl_resume().await?;
    s.env.wait_outcome(&space, "first", "Succeeded", SOON).await?;
    s.env.control_plane.wait_gone(Kind::Cluster, &space, CLUSTER_OBJECT, SOON).await?;
    s.published(5).await?;
    s.queued_one_swap().await
}
