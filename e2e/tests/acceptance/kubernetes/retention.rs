//! How long objects stay: finished ones go after their time, and a PublicationCluster stays while it is used.

use crate::case::{Case, case};
use crate::looks::{TARGET, text, truth};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, Publication, condition};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("finished_objects_expire", 2, |s| Box::pin(finished_objects_expire(s))).dropping(),
    case("used_cluster_is_not_deleted", 2, |s| Box::pin(used_cluster_is_not_deleted(s))),
];

/// What succeeded goes, unless Flux manages it. What failed or is blocked stays, and so does every slot.
// proves: C-1
async fn finished_objects_expire(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    // Of another target: one that is older than what was published would be superseded, which is an end.
    let name = format!("{}-missing", s.name());
    let missing = Publication::new(SPACE, &name, &s.database, "items", 5);
    s.env.publish(&missing).await?;
    let blocked = |o: &Value| (o["status"]["outcome"] == "Blocked").then_some(());
    s.wait(&missing.name, "Blocked", blocked).await?;
    s.env.publish(&s.publication(5)).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    let mut synced =
        Publication::new(SPACE, &format!("{}-synced", s.name()), &s.database, "users", 2).manifest();
    synced["metadata"]["labels"] = json!({"kustomize.toolkit.fluxcd.io/name": "shop"});
    s.env.cluster.table_with_rows(&s.database, "users__pub_1", 2, 0).await?;
    s.env.apply(&synced).await?;
    let synced = text(&synced["metadata"]["name"]);
    s.env.wait_outcome(SPACE, synced, "Succeeded", SOON).await?;
    s.platform(|cluster| cluster["spec"]["history"] = json!({"publicationTTLSeconds": 1})).await?;
    s.env.control_plane.wait_gone(Kind::Publication, SPACE, &s.name(), SOON).await?;
    let mut late = s.publication(5).manifest();
    let name = format!("{}-late", s.name());
    late["metadata"]["name"] = name.as_str().into();
    late["spec"]["candidate"] = "orders__pub_9".into();
    late["spec"]["admissionDeadlineSeconds"] = 1.into();
    s.env.apply(&late).await?;
    s.env.wait_outcome(SPACE, &name, "Failed", SOON).await?;
    // Waited for: after the edit of its PublicationCluster it is judged anew.
    s.wait(&missing.name, "still there and Blocked", blocked).await?;
    let phases: Vec<String> = s
        .env
        .slots()
        .await?
        .into_iter()
        .filter(|slot| slot.payload["names"]["database"] == s.database)
        .map(|slot| slot.phase)
        .collect();
    expect("phases", &phases, &vec!["COMPLETED".to_owned(); 2])?;
    // The deadline above has outlasted its time to live.
    expect("what Flux manages", &truth(&s.env.publication(SPACE, synced).await?, "Ready"), &Some("True"))?;
    for name in [&missing.name, &name] {
        s.env.control_plane.delete(Kind::Publication, SPACE, name).await?;
        s.env.control_plane.wait_gone(Kind::Publication, SPACE, name, SOON).await?;
    }
    Ok(())
}

/// Deleted while a publication is in flight: it stays and says why, that one ends, nothing new begins, then it goes.
// proves: C-14, K30
async fn used_cluster_is_not_deleted(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let space = s.space_with_a_cluster("used").await?;
    let ask = |name: &str, target: &str| {
        let mut object = Publication::new(&space, name, &s.database, target, 5).manifest();
        object["spec"]["clusterRef"] = json!({ "name": CLUSTER_OBJECT });
        object
    };
    s.env.cluster.member(1)?.ddl_pause().await?;
    s.env.apply(&ask("first", TARGET)).await?;
    let dispatched = |o: &Value| (truth(o, "Dispatched") == Some("True")).then_some(());
    s.env.wait_for(Kind::Publication, &space, "first", SOON, "dispatched", dispatched).await?;
    // As `kubectl replace` with the manifest of the first day does.
    let bare = json!({"metadata": {"finalizers": []}});
    s.env.control_plane.merge_patch(Kind::Cluster, &space, CLUSTER_OBJECT, &bare).await?;
    let guarded = |o: &Value| (!o["metadata"]["finalizers"].is_null()).then_some(());
    s.env.wait_for(Kind::Cluster, &space, CLUSTER_OBJECT, SOON, "has its finalizer back", guarded).await?;
    s.env.control_plane.delete(Kind::Cluster, &space, CLUSTER_OBJECT).await?;
    let held = |o: &Value| condition(o, "DeletionBlocked").cloned();
    let held = s.env.wait_for(Kind::Cluster, &space, CLUSTER_OBJECT, SOON, "held back", held).await?;
    expect("reason", &text(&held["reason"]), &"InUse")?;
    expect("names it", &text(&held["message"]).contains(&format!("{space}/first")), &true)?;
    s.env.apply(&ask("second", "items")).await?;
    let refused = |o: &Value| (o["status"]["error"]["code"] == "REFERENCE_NOT_FOUND").then_some(());
    s.env.wait_for(Kind::Publication, &space, "second", SOON, "refused", refused).await?;
    s.env.cluster.member(1)?.ddl_resume().await?;
    s.env.wait_outcome(&space, "first", "Succeeded", SOON).await?;
    s.env.control_plane.wait_gone(Kind::Cluster, &space, CLUSTER_OBJECT, SOON).await?;
    s.published(5).await?;
    s.queued_one_swap().await
}
