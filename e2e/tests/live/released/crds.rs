//! An upgrade that forgot the CRDs: the operator waits for them, with the chart's rights and no others.

use publication_e2e::kubernetes::{ChartInstall, ControlPlane};
use publication_e2e::operator::OperatorLaunch;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::workdir::WorkDir;
use publication_e2e::{http, paths};
use serde_json::{Value, json};
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(120);

/// A kind, a path below its schema, and what the log calls that.
const REMOVED: [(&str, &str, &str); 4] = [
    ("ClusterPublication", "status/properties/evidenceDigest", "ClusterPublication.status.evidenceDigest"),
    ("TableRebuild", "spec/properties/where", "TableRebuild.spec.where"),
    ("TableRebuild", "spec/properties/accept/items/enum/0", "TableRebuild.spec.accept[] = "),
    ("PublicationPrune", "status/properties/completionTime", "PublicationPrune.status.completionTime"),
];

/// Returns when the API server serves the older schema.
async fn remove(kubernetes: &ControlPlane, kind: &str, path: &str) {
    let served = async || {
        let text = kubernetes
            .kubectl(["get", "--raw", "/openapi/v3/apis/clickhouse.dpone.dev/v1alpha1"])
            .await
            .ok()?;
        let document: Value = serde_json::from_str(&text).unwrap();
        document
            .pointer(&format!("/components/schemas/dev.dpone.clickhouse.v1alpha1.{kind}/properties"))
            .cloned()
    };
    let before = eventually(WITHIN, "the schema is served", || async {
        Ok(served().await.map_or(Seen::not_yet("not yet"), Seen::Done))
    });
    let before = before.await.unwrap();
    let schema = "/spec/versions/0/schema/openAPIV3Schema";
    // The rules of a spec name its fields.
    let patch = json!([
        {"op": "add", "path": format!("{schema}/x-kubernetes-validations"), "value": []},
        {"op": "add", "path": format!("{schema}/properties/spec/x-kubernetes-validations"), "value": []},
        {"op": "remove", "path": format!("{schema}/properties/{path}")},
    ]);
    let crd = format!("crd/{}s.clickhouse.dpone.dev", kind.to_lowercase());
    kubernetes.kubectl(["patch", &crd, "--type=json", "--patch", &patch.to_string()]).await.unwrap();
    let older = eventually(WITHIN, "the older schema is served", || async {
        Ok(Seen::when(served().await.is_some_and(|now| now != before), "not yet"))
    });
    older.await.unwrap();
}

// proves: O-2
#[tokio::test(flavor = "multi_thread")]
async fn the_operator_is_ready_only_after_the_current_crds_are_applied() {
    let work = WorkDir::new("released-crds").unwrap();
    let kubernetes = ControlPlane::start(work.path()).await.unwrap();
    let installed = kubernetes.install_chart(ChartInstall::default()).await.unwrap();
    for (kind, path, _) in REMOVED {
        remove(&kubernetes, kind, path).await;
    }
    let kubeconfig = kubernetes.operator_kubeconfig(&installed).await.unwrap();
    let launch =
        OperatorLaunch::new("operator", kubeconfig).env("POD_NAMESPACE", installed.namespace.clone());
    let mut operator = launch.arg("--leader-elect").spawn(work.path()).await.unwrap();

    let logged = async |words: &[&str]| {
        let what = format!("a log line with {words:?}");
        let found = eventually(WITHIN, &what, || async {
            let log = paths::tail(operator.log_path(), 50);
            Ok(Seen::when(log.lines().any(|line| words.iter().all(|word| line.contains(word))), log))
        });
        found.await.unwrap();
        let status = async |path: &str| http::get(operator.address(), path).await.unwrap().0;
        assert_eq!((status("/livez").await, status("/readyz").await), (200, 503));
    };
    logged(&["kubectl apply --server-side"]).await;
    let log = paths::tail(operator.log_path(), 50);
    assert_eq!(REMOVED.iter().find(|(.., name)| !log.contains(name)), None, "{log}");
    let crds = paths::root().join("crds").display().to_string();
    kubernetes.kubectl(["delete", "-k", &crds]).await.unwrap();
    logged(&["PublicationCluster, ClusterPublication, PublicationVerdict"]).await;
    let leases = kubernetes.kubectl(["get", "leases", "-n", &installed.namespace, "--output=name"]).await;
    assert_eq!(leases.unwrap(), "", "an operator that is not ready does not stand for election");

    // The command of the log line.
    let printed =
        paths::output(tokio::process::Command::new(paths::operator().unwrap()).arg("crds"), None).await;
    let file = work.join("crds.yaml");
    std::fs::write(&file, printed.unwrap()).unwrap();
    let apply = ["apply", "--server-side", "--force-conflicts", "-f", file.to_str().unwrap()];
    kubernetes.kubectl(apply).await.unwrap();
    operator.ready().await.unwrap();
}
