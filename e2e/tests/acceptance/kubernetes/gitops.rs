//! What Helm, Flux and Argo CD do to our objects: they wait for them, and create them again.

use super::backups::{allow_definitions, defined};
use crate::case::{Case, case};
use crate::checks::expect_in;
use crate::looks::{TARGET, text};
use crate::shapes::ONE_SERVER;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::{GROUP, Kind};
use publication_e2e::manifests::{self, CLUSTER_OBJECT, PLATFORM, Publication};
use publication_e2e::operator::OperatorLaunch;
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("helm_waits_for_the_outcome", 2, |s| Box::pin(helm_waits(s))),
    case("tracked_publications_outlast_the_ttl", 2, |s| Box::pin(outlast_the_ttl(s))),
    case("rebuilds_that_flux_creates_again", ONE_SERVER, |s| Box::pin(repeated(s))),
    case("rebuild_names_a_second_operator", ONE_SERVER, |s| Box::pin(two_releases(s))),
];

/// Installs or upgrades a release that consists of this object, and waits for it.
async fn helm(s: &Stage, release: &str, object: &Value, timeout: &str) -> Result<String> {
    let release = format!("{}-{release}", s.database);
    let chart = s.env.work.subdir(&release)?;
    s.env.work.write(&format!("{release}/Chart.yaml"), "{apiVersion: v2, name: tables, version: 1.0.0}")?;
    s.env.work.subdir(&format!("{release}/templates"))?;
    s.env.work.write(&format!("{release}/templates/object.yaml"), object.to_string())?;
    let chart = chart.display().to_string();
    let line = ["upgrade", "--install", &release, &chart, "-n", SPACE, "--wait", "--timeout", timeout];
    s.env.control_plane.helm(line).await
}

async fn helm_fails(s: &Stage, release: &str, object: &Value) -> Result<()> {
    let failure =
        helm(s, release, object, "3s").await.err().context(format!("Helm took {release} for ready"))?;
    expect_in(&failure.to_string(), "not ready")
}

async fn helm_waits(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    s.tables(true, 5).await?;
    let of_kind = |kind: &str, namespace: &str, spec: Value| json!({"apiVersion": format!("{GROUP}/v1alpha1"), "kind": kind, "metadata": {"name": "waited-for", "namespace": namespace}, "spec": spec});
    let zeros = "0".repeat(64);
    let verdict = json!({
        "clusterRef": {"name": CLUSTER_OBJECT}, "database": s.database, "target": TARGET, "operationId": zeros,
        "decision": "NotApplied", "evidenceDigest": zeros, "reason": "a test",
    });
    let approval = json!({"publicationRef": {"name": "wrong-count"}, "approvalDigest": zeros});
    let mut cluster = s.env.publication_cluster()["spec"].take();
    cluster["auth"]["secretRef"]["name"] = "missing".into();
    // None of them can succeed.
    let objects = [
        (Kind::Publication, Publication::new(SPACE, "wrong-count", &s.database, TARGET, 6).manifest()),
        (Kind::Set, manifests::set("waited-for", &[Publication::new(SPACE, "", &s.database, "items", 1)])),
        (Kind::Rebuild, s.rebuild_manifest("waited-for", &json!({}))),
        (Kind::Placement, s.placement("waited-for", &json!({"table": "items", "replication": 1}))),
        (Kind::Approval, of_kind("PublicationApproval", SPACE, approval)),
        (Kind::Verdict, of_kind("PublicationVerdict", PLATFORM, verdict)),
        (Kind::Cluster, of_kind("PublicationCluster", PLATFORM, cluster)),
    ];
    let release = |kind: &Kind| format!("{kind:?}").to_lowercase();
    s.env.operator(0)?.kill9().await?;
    for (kind, object) in &objects {
        helm_fails(s, &release(kind), object).await?;
    }
    s.env.operator(0)?.restart().await?;
    for (kind, object) in &objects {
        let (namespace, name) = (text(&object["metadata"]["namespace"]), text(&object["metadata"]["name"]));
        let is_seen = |it: &Value| it["status"]["conditions"].is_array().then_some(());
        s.env.wait_for(*kind, namespace, name, SOON, "a status", is_seen).await?;
        helm_fails(s, &release(kind), object).await?;
    }
    expect("rows", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![3; 2])?;

    helm(s, "right", &s.publication(5).manifest(), "2m").await?;
    s.published(5).await
}

async fn outlast_the_ttl(s: &mut Stage) -> Result<()> {
    let publication = |target: &str| {
        Publication::new(SPACE, &format!("{}-{target}", s.database), &s.database, target, 2).manifest()
    };
    let [by_helm, mut by_argo, by_hand] = ["helm", "argo", "hand"].map(publication);
    by_argo["metadata"]["annotations"] = json!({"argocd.argoproj.io/tracking-id": "shop"});
    let name = |object: &Value| text(&object["metadata"]["name"]).to_owned();
    let mut uids = Vec::new();
    for object in [&by_helm, &by_argo, &by_hand] {
        s.env.cluster.table_with_rows(&s.database, text(&object["spec"]["candidate"]), 2, 0).await?;
        match object == &by_helm {
            true => helm(s, "kept", object, "2m").await.map(drop)?,
            false => s.env.apply(object).await?,
        }
        uids.push(
            s.env.wait_outcome(SPACE, &name(object), "Succeeded", SOON).await?["metadata"]["uid"].take(),
        );
    }
    // The object that nobody tracks is the youngest, so it is the last whose time is over.
    s.platform(|cluster| cluster["spec"]["history"] = json!({"publicationTTLSeconds": 3})).await?;
    s.env.control_plane.wait_gone(Kind::Publication, SPACE, &name(&by_hand), SOON).await?;
    helm(s, "kept", &by_helm, "30s").await?;
    for (object, uid) in [&by_helm, &by_argo].into_iter().zip(uids) {
        expect("UID", &s.env.publication(SPACE, &name(object)).await?["metadata"]["uid"], &uid)?;
    }
    Ok(())
}

async fn ending(s: &Stage, name: &str) -> Result<Value> {
    s.rebuild_status(name, "its end", |status| status["phase"] == "Completed").await
}

async fn delete(s: &Stage, name: &str) -> Result<()> {
    s.env.control_plane.delete(Kind::Rebuild, SPACE, name).await?;
    s.env.control_plane.wait_gone(Kind::Rebuild, SPACE, name, SOON).await
}

// proves: Y-20
async fn repeated(s: &mut Stage) -> Result<()> {
    const KEY: &str = "SELECT sorting_key FROM system.tables WHERE database = '{db}' AND name = 'events'";
    allow_definitions(s).await?;
    s.events().await?;
    let years = [("last-year", "at"), ("this-year", "(user_id, at)")].map(|(name, key)| {
        let mut object = defined(s, name, &json!({"definition": {"orderBy": key}}));
        object["metadata"]["labels"] = json!({"kustomize.toolkit.fluxcd.io/name": "shop"});
        (name, object)
    });
    let mut times = Vec::new();
    for (name, object) in &years {
        s.env.apply(object).await?;
        times.push(ending(s, name).await?["completionTime"].take());
    }
    let tables = s.tables_of(0).await?;
    for (name, _) in &years {
        delete(s, name).await?;
    }
    for (_, object) in &years {
        s.env.apply(object).await?;
    }
    let (old, new) = (ending(s, "last-year").await?, ending(s, "this-year").await?);
    s.everywhere_gives(KEY, "user_id, at").await?;
    s.expect_tables(&[tables]).await?;
    expect("outcomes", &[&old, &new].map(|it| text(&it["outcome"])), &["Failed", "Succeeded"])?;
    expect("code", &text(&old["error"]["code"]), &"SUPERSEDED")?;
    expect_in(text(&old["error"]["message"]), text(&times[0]))?;

    // A change in Git reaches an object that has ended, and whoever waits for it sees the same result.
    s.env
        .control_plane
        .merge_patch(Kind::Rebuild, SPACE, "this-year", &json!({"spec": {"maxThreads": 2}}))
        .await?;
    expect("outcome", &text(&ending(s, "this-year").await?["outcome"]), &"Succeeded")?;

    // A hook is meant to run again.
    delete(s, "last-year").await?;
    let [(_, mut hook), _] = years;
    hook["metadata"]["annotations"] = json!({"argocd.argoproj.io/hook": "Sync"});
    s.env.apply(&hook).await?;
    ending(s, "last-year").await?;
    s.everywhere_gives(KEY, "at").await
}

async fn two_releases(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    let launch = OperatorLaunch::new("second", s.env.operator_kubeconfig.clone());
    s.env.launch_operator(launch.env("HOSTNAME", "second-release")).await?;
    s.rebuild(json!({"maxChunkRows": 2_000, "cutover": "Manual"})).await?;
    let writers = s.writers(&[]).await?;
    let names_it =
        |it: &Value| text(&it["status"]["error"]["message"]).contains("/second-release").then_some(());
    s.env.wait_for(Kind::Rebuild, SPACE, &s.database, SOON, "the other operator", names_it).await?;

    s.one_operator().await?;
    s.change_rebuild(json!({"maxChunkRows": null, "cutover": "Automatic"})).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.has_every_row(writers, ("user_id, at", "1")).await
}
