//! An upgrade that forgot the CRDs: the operator waits for them, with the chart's rights and no others.

use publication_e2e::kubernetes::{ChartInstall, ControlPlane};
use publication_e2e::operator::OperatorLaunch;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::workdir::WorkDir;
use publication_e2e::{http, paths};
use serde_json::{Value, json};
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(120);
const FIELD: &str = "evidenceDigest";

async fn remove_status_field(kubernetes: &ControlPlane) {
    let path = format!("/spec/versions/0/schema/openAPIV3Schema/properties/status/properties/{FIELD}");
    let patch = json!([{"op": "remove", "path": path}]).to_string();
    let crd = "crd/clusterpublications.clickhouse.dpone.dev";
    kubernetes.kubectl(["patch", crd, "--type=json", "--patch", &patch]).await.unwrap();
    let served = eventually(WITHIN, "the older schema is served", || async {
        let text =
            kubernetes.kubectl(["get", "--raw", "/openapi/v3/apis/clickhouse.dpone.dev/v1alpha1"]).await?;
        let document: Value = serde_json::from_str(&text).unwrap();
        let schema = &document["components"]["schemas"]["dev.dpone.clickhouse.v1alpha1.ClusterPublication"];
        let status = &schema["properties"]["status"]["properties"];
        Ok(Seen::when(status.is_object() && status[FIELD].is_null(), "not yet"))
    });
    served.await.unwrap();
}

// proves: O-2
#[tokio::test(flavor = "multi_thread")]
async fn the_operator_is_ready_only_after_the_current_crds_are_applied() {
    let work = WorkDir::new("released-crds").unwrap();
    let kubernetes = ControlPlane::start(work.path()).await.unwrap();
    let installed = kubernetes.install_chart(ChartInstall::default()).await.unwrap();
    remove_status_field(&kubernetes).await;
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
    logged(&[&format!("ClusterPublication.status.{FIELD}"), "kubectl apply --server-side"]).await;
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
