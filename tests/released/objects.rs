//! Objects of every kind, with their status.

use super::{FEATURES, FIRST, stored_by, text};
use kube::api::{Patch, PatchParams};
use publication_e2e::kubernetes::{ChartInstall, ControlPlane, Kind};
use publication_e2e::manifests::namespace;
use publication_e2e::workdir::WorkDir;
use publication_operator::api::{
    ClusterPublication, Extended, ExtendedCluster, ExtendedPublication, ExtendedSet, PublicationApproval,
    PublicationCluster, PublicationVerdict, TablePlacement,
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

/// Everything in `old` is in `new`, which may have more fields.
fn assert_keeps(path: &str, old: &Value, new: &Value) {
    match (old, new) {
        (Value::Object(fields), Value::Object(_)) => {
            fields.iter().for_each(|(key, old)| assert_keeps(&format!("{path}.{key}"), old, &new[key]));
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            old.iter().zip(new).for_each(|(old, new)| assert_keeps(&format!("{path}[]"), old, new));
        }
        _ => assert_eq!(old, new, "{path}"),
    }
}

fn round_trip<T: DeserializeOwned + Serialize>(release: &str, file: &str) {
    for object in stored_by(release, file) {
        let typed: T = serde_json::from_value(object.clone()).unwrap_or_else(|e| panic!("{e}: {object}"));
        assert_keeps(text(&object["metadata"]["name"]), &object, &serde_json::to_value(typed).unwrap());
    }
}

#[test]
fn the_types_keep_every_field() {
    round_trip::<ClusterPublication>(FIRST, "clusterpublications");
    round_trip::<PublicationCluster>(FIRST, "publicationclusters");
    round_trip::<PublicationVerdict>(FIRST, "publicationverdicts");
    round_trip::<ExtendedPublication>(FEATURES, "clusterpublications");
    round_trip::<ExtendedCluster>(FEATURES, "publicationclusters");
    round_trip::<Extended<PublicationVerdict>>(FEATURES, "publicationverdicts");
    round_trip::<ExtendedSet>(FEATURES, "publicationsets");
    round_trip::<PublicationApproval>(FEATURES, "publicationapprovals");
    round_trip::<TablePlacement>(FEATURES, "tableplacements");
}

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
    for (release, kinds) in [(FIRST, &kinds[..3]), (FEATURES, &kinds[..])] {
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
