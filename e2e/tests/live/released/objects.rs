//! Today's CRDs keep the objects of each release.

use super::{
    BACKFILLS, FEATURES, FIRST, GUARDS, IMPORTS, LEDGERS, REBUILDS, TAILS, UNIONS, assert_keeps, stored_by,
    text,
};
use kube::api::{Patch, PatchParams};
use publication_e2e::kubernetes::{ChartInstall, ControlPlane, Kind};
use publication_e2e::manifests::namespace;
use publication_e2e::workdir::WorkDir;
use serde_json::{Value, json};

/// Creates a stored object under this name, then writes its status. Returns what the API server kept.
pub async fn restore(kubernetes: &ControlPlane, kind: Kind, name: &str, object: &Value) -> Value {
    let space = text(&object["metadata"]["namespace"]);
    let mut new = object.clone();
    new["metadata"] = json!({"name": name});
    kubernetes.create(kind, space, new).await.unwrap();
    let status = Patch::Merge(json!({"status": object["status"]}));
    let kept = kubernetes.api(kind, space).patch_status(name, &PatchParams::default(), &status).await;
    serde_json::to_value(kept.unwrap()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_crds_accept_every_object_and_prune_nothing() {
    let work = WorkDir::new("released-objects").unwrap();
    let kubernetes = ControlPlane::start(work.path()).await.unwrap();
    kubernetes.install_chart(ChartInstall::default()).await.unwrap();
    let kinds = [
        (Kind::Publication, "clusterpublications"),
        (Kind::Cluster, "publicationclusters"),
        (Kind::Verdict, "publicationverdicts"),
        (Kind::Set, "publicationsets"),
        (Kind::Approval, "publicationapprovals"),
        (Kind::Placement, "tableplacements"),
    ];
    let of_rebuilds = [
        (Kind::Publication, "clusterpublications"),
        (Kind::Cluster, "publicationclusters"),
        (Kind::Rebuild, "tablerebuilds"),
        (Kind::Plan, "publicationplans"),
        (Kind::Prune, "publicationprunes"),
    ];
    let releases = [
        (FIRST, &kinds[..3]),
        (FEATURES, &kinds[..]),
        (REBUILDS, &of_rebuilds[..]),
        (BACKFILLS, &of_rebuilds[..3]),
        (LEDGERS, &of_rebuilds[..3]),
        (TAILS, &of_rebuilds[..3]),
        (UNIONS, &kinds[..]),
        (UNIONS, &of_rebuilds[2..]),
        (IMPORTS, &of_rebuilds[..3]),
        (IMPORTS, &[(Kind::Set, "publicationsets"), (Kind::Approval, "publicationapprovals")]),
        (GUARDS, &of_rebuilds[..3]),
        (GUARDS, &kinds[3..5]),
    ];
    for (release, kinds) in releases {
        for (kind, file) in kinds {
            for (line, object) in (1..).zip(stored_by(release, file)) {
                kubernetes.apply(&namespace(text(&object["metadata"]["namespace"]))).await.unwrap();
                let name = format!("v{}-line-{line}", release.replace('.', "-"));
                let kept = restore(&kubernetes, *kind, &name, &object).await;
                for part in ["spec", "status"] {
                    assert_keeps(&format!("{release}/{file}:{line} {part}"), &object[part], &kept[part]);
                }
            }
        }
    }
}
