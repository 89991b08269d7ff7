//! The chart against a real API server: installed, upgraded, rolled back and removed; who may do what; pods; kustomize.

use std::path::PathBuf;
use std::time::Duration;

use publication_e2e::kubernetes::{ChartInstall, ControlPlane, Kind, chart, chart_as};
use publication_e2e::paths;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::workdir::WorkDir;
use serde_json::{Value, json};

const SOON: Duration = Duration::from_secs(30);
const OLDER: &str = "0.0.9";
const NEW_FIELD: &str = "admissionDeadlineSeconds";
/// Kinds of what the chart makes, and its label.
const MADE: [&str; 5] = [
    "get",
    "deployments,services,serviceaccounts,roles,rolebindings,clusterroles,clusterrolebindings,\
     validatingadmissionpolicies,validatingadmissionpolicybindings",
    "-A",
    "--output=name",
    "--selector=app.kubernetes.io/instance",
];

/// The release before this one: another version, and one field less.
fn older_chart(work: &WorkDir) -> PathBuf {
    let chart = chart_as(OLDER, &work.join("older")).unwrap();
    let file = chart.join("crds/clusterpublications.yaml");
    let mut crd: serde_yaml::Value = serde_yaml::from_str(&std::fs::read_to_string(&file).unwrap()).unwrap();
    let schema = &mut crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
    let fields = schema["properties"]["spec"]["properties"].as_mapping_mut().unwrap();
    fields.remove(NEW_FIELD).unwrap();
    std::fs::write(file, serde_yaml::to_string(&crd).unwrap()).unwrap();
    chart
}

fn sample(name: &str) -> String {
    paths::root().join("config/samples").join(name).display().to_string()
}

async fn deployment(control_plane: &ControlPlane) -> Value {
    let args = ["get", "deployment", "publication-operator", "-n", "publication-system", "--output=json"];
    serde_json::from_str(&control_plane.kubectl(args).await.unwrap()).unwrap()
}

/// Image and log level, as the Deployment has them.
async fn runs(control_plane: &ControlPlane) -> (String, String) {
    let container = deployment(control_plane).await["spec"]["template"]["spec"]["containers"][0].take();
    let env = container["env"].as_array().unwrap();
    let level = env.iter().find(|variable| variable["name"] == "RUST_LOG").unwrap();
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    (text(&container["image"]), text(&level["value"]))
}

/// Everything of the samples' objects that an upgrade must not change.
async fn stored(control_plane: &ControlPlane) -> Vec<Value> {
    let objects = [
        (Kind::Publication, "shop", "orders-20261130"),
        (Kind::Cluster, "platform", "analytics"),
        (Kind::Verdict, "platform", "orders-20261130-revert"),
    ];
    let mut found = Vec::new();
    for (kind, namespace, name) in objects {
        let object = control_plane.object(kind, namespace, name).await.unwrap().unwrap();
        let meta = &object["metadata"];
        found.push(json!([meta["uid"], meta["generation"], meta["deletionTimestamp"], object["spec"]]));
    }
    found
}

#[tokio::test(flavor = "multi_thread")]
async fn upgrade_rollback_and_removal_keep_the_objects() {
    upgrade_roll_back_and_remove("helm").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_same_with_helm_3() {
    upgrade_roll_back_and_remove("helm3").await;
}

async fn upgrade_roll_back_and_remove(helm: &'static str) {
    let work = WorkDir::new("chart").unwrap();
    let mut control_plane = ControlPlane::start(work.path()).await.unwrap();
    control_plane.helm = helm;
    let this = chart().unwrap().display().to_string();
    control_plane.helm(["install", "trial", &this, "--dry-run=server"]).await.unwrap();
    assert_eq!(control_plane.kubectl(MADE).await.unwrap(), "");

    let values = json!({"log": {"level": "debug"}});
    let older = ChartInstall { chart: Some(older_chart(&work)), values, ..ChartInstall::default() };
    let installed = control_plane.install_chart(older).await.unwrap();
    let (image, level) = runs(&control_plane).await;
    assert_eq!((image, level.as_str()), (format!("publication-operator:{OLDER}"), "debug"));
    for namespace in ["shop", "platform"] {
        control_plane.kubectl(["create", "namespace", namespace]).await.unwrap();
    }
    for file in ["platform.yaml", "author.yaml", "verdict.yaml"] {
        control_plane.kubectl(["apply", "-f", &sample(file)]).await.unwrap();
    }
    let newer = sample("author-first.yaml");
    let refused = control_plane.kubectl(["apply", "-f", &newer]).await.unwrap_err().to_string();
    assert!(refused.contains(&format!("unknown field \"spec.{NEW_FIELD}\"")), "{refused}");
    let before = stored(&control_plane).await;

    let values = json!({"metrics": {"service": {"enabled": true}}});
    control_plane.upgrade_chart(&installed, &chart().unwrap(), &values).await.unwrap();
    let (image, level) = runs(&control_plane).await;
    let version = env!("CARGO_PKG_VERSION");
    assert_eq!((image, level.as_str()), (format!("publication-operator:{version}"), "debug"));
    assert!(control_plane.kubectl(MADE).await.unwrap().contains("service/publication-operator-metrics"));
    assert_eq!(stored(&control_plane).await, before);
    // The API server takes a new schema up a moment after it was stored.
    eventually(SOON, "the new field is known", || async {
        control_plane.kubectl(["apply", "-f", &newer]).await.map(|_| Seen::Done(()))
    })
    .await
    .unwrap();
    let user = format!("system:serviceaccount:{}:{}", installed.namespace, installed.service_account);
    assert!(control_plane.may(&user, "watch", "clusterpublications", "shop").await.unwrap());
    let mut may = Vec::new();
    for (verb, lease) in
        [("patch", "publication-operator"), ("get", "other"), ("patch", "other"), ("delete", "")]
    {
        let what = format!("leases.coordination.k8s.io/{lease}");
        let asked =
            ["auth", "can-i", verb, what.trim_end_matches('/'), "-n", &installed.namespace, "--as", &user];
        may.push(control_plane.kubectl(asked).await.is_ok());
    }
    assert_eq!(may, [true, false, false, false], "its own Lease and no other");

    control_plane.rollback_chart(&installed).await.unwrap();
    assert_eq!(runs(&control_plane).await.0, format!("publication-operator:{OLDER}"));
    assert_eq!(stored(&control_plane).await, before);
    let first = control_plane.object(Kind::Publication, "shop", "customers-1").await.unwrap().unwrap();
    assert_eq!(first["spec"][NEW_FIELD], 3600, "the CRDs stay as they are");

    control_plane.helm(["uninstall", &installed.release, "-n", &installed.namespace]).await.unwrap();
    eventually(SOON, "everything of the chart is gone", || async {
        let left = control_plane.kubectl(MADE).await?;
        Ok(Seen::when(left.is_empty(), left))
    })
    .await
    .unwrap();
    assert_eq!(stored(&control_plane).await, before);
    control_plane.install_chart(ChartInstall::default()).await.unwrap();
    assert_eq!(stored(&control_plane).await, before);
}

/// Rights to our kinds in a namespace, by the role of Kubernetes that a user has there.
async fn rights(control_plane: &ControlPlane) -> Vec<String> {
    let mut found = Vec::new();
    for user in ["view", "edit", "admin"] {
        for kind in [
            "clusterpublications",
            "publicationapprovals",
            "publicationclusters",
            "publicationsets",
            "publicationverdicts",
            "tableplacements",
            "tablerebuilds",
        ] {
            for verb in ["get", "create", "patch", "delete"] {
                if control_plane.may(user, verb, kind, "team").await.unwrap() {
                    found.push(format!("{user}: {verb} {kind}"));
                }
            }
        }
    }
    found
}

#[tokio::test(flavor = "multi_thread")]
async fn personas_are_part_of_kubernetes_roles_and_verdicts_of_none() {
    let work = WorkDir::new("personas").unwrap();
    let control_plane = ControlPlane::start(work.path()).await.unwrap();
    let installed = control_plane.install_chart(ChartInstall::default()).await.unwrap();
    control_plane.kubectl(["create", "namespace", "team"]).await.unwrap();
    for role in ["view", "edit", "admin"] {
        let (bound, user) = (format!("--clusterrole={role}"), format!("--user={role}"));
        control_plane.kubectl(["create", "rolebinding", role, "-n", "team", &bound, &user]).await.unwrap();
    }
    let read = |user: &str| {
        let kinds = [
            "clusterpublications",
            "publicationapprovals",
            "publicationclusters",
            "publicationsets",
            "publicationverdicts",
            "tableplacements",
            "tablerebuilds",
        ];
        kinds.map(|kind| format!("{user}: get {kind}")).to_vec()
    };
    let publish = |user: &str| {
        let both = |kind| ["create", "delete"].map(|verb| format!("{user}: {verb} {kind}"));
        let mut all = [both("clusterpublications"), both("publicationsets"), both("tablerebuilds")].concat();
        all.push(format!("{user}: patch tablerebuilds"));
        all
    };
    let write = |kind: &str| ["create", "patch", "delete"].map(|verb| format!("admin: {verb} {kind}"));
    let own = [write("publicationclusters"), write("tableplacements")].concat();
    let mut wanted = [read("view"), read("edit"), read("admin")].concat();
    wanted.extend(publish("edit").into_iter().chain(publish("admin")).chain(own));
    wanted.sort();
    let become_these = async |what: &str, wanted: &[String]| {
        eventually(SOON, what, || async {
            let mut found = rights(&control_plane).await;
            found.sort();
            Ok(Seen::when(found == wanted, format!("{found:?}")))
        })
        .await
        .unwrap();
    };
    become_these("rights of the roles", &wanted).await;

    let values = json!({"personas": {"aggregate": false}});
    control_plane.upgrade_chart(&installed, &chart().unwrap(), &values).await.unwrap();
    become_these("no rights any more", &[]).await;
}

/// With the operator's own token, which RBAC lets write every ConfigMap.
#[tokio::test(flavor = "multi_thread")]
async fn the_operator_writes_no_config_maps_but_receipts() {
    const RECEIPTS: [&str; 2] =
        ["publication-receipt-0123456789abcdef01234567", "publication-receipts-0123456789ab"];
    let work = WorkDir::new("receipts-policy").unwrap();
    let control_plane = ControlPlane::start(work.path()).await.unwrap();
    let installed = control_plane.install_chart(ChartInstall::default()).await.unwrap();
    control_plane.kubectl(["create", "namespace", "platform"]).await.unwrap();
    control_plane.kubectl(["create", "configmap", "settings", "-n", "platform"]).await.unwrap();
    let kubeconfig = control_plane.operator_kubeconfig(&installed).await.unwrap().display().to_string();
    let operator = async |args: &[&str]| {
        let own = ["--kubeconfig", &kubeconfig, "-n", "platform"];
        control_plane.kubectl(own.into_iter().chain(args.iter().copied())).await
    };
    let words = "the operator writes no ConfigMaps but receipts";
    // Nothing is written by it: the policy takes effect a moment after it was stored.
    let try_other = ["create", "configmap", "other", "--dry-run=server"];
    eventually(SOON, "another name is refused", || async {
        let told = operator(&try_other).await.err().map(|error| error.to_string()).unwrap_or_default();
        Ok(Seen::when(told.contains(words), told))
    })
    .await
    .unwrap();
    let manifest = |name: &str| {
        let map = json!({
            "apiVersion": "v1", "kind": "ConfigMap", "data": {"key": "value"},
            "metadata": {"name": name, "namespace": "platform"},
        });
        work.write(&format!("{name}.json"), map.to_string()).unwrap().display().to_string()
    };
    let like = [
        "publication-receipt",
        "publication-receipt-x",
        "publication-receipts-0a.b",
        "a-publication-receipt-0a",
    ];
    for name in like.into_iter().chain(["settings"]) {
        let file = manifest(name);
        let refused = operator(&["apply", "--server-side", "-f", &file]).await.unwrap_err().to_string();
        assert!(refused.contains(words), "{name}: {refused}");
    }
    let refused =
        operator(&["delete", "configmap", "settings", "--wait=false"]).await.unwrap_err().to_string();
    assert!(refused.contains(words), "{refused}");
    for name in RECEIPTS {
        let file = manifest(name);
        operator(&["apply", "--server-side", "-f", &file]).await.unwrap();
        operator(&["patch", "configmap", name, "-p", "{\"data\":{\"key\":\"other\"}}"]).await.unwrap();
        operator(&["delete", "configmap", name, "--wait=false"]).await.unwrap();
    }
    // Nobody else is meant.
    control_plane.kubectl(["create", "configmap", "other", "-n", "platform"]).await.unwrap();
    let found = control_plane.kubectl(["get", "configmaps", "-n", "platform", "-o", "name"]).await.unwrap();
    let own = |line: &&str| !line.contains("kube-root-ca");
    assert_eq!(found.lines().filter(own).collect::<Vec<_>>(), ["configmap/other", "configmap/settings"]);

    let values = json!({"receiptsPolicy": {"enabled": false}});
    control_plane.upgrade_chart(&installed, &chart().unwrap(), &values).await.unwrap();
    eventually(SOON, "RBAC alone decides", || async {
        let try_third = ["create", "configmap", "third", "--dry-run=server"];
        let told = operator(&try_third).await.err().map(|error| error.to_string());
        Ok(Seen::when(told.is_none(), format!("{told:?}")))
    })
    .await
    .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn kustomize_gives_a_pod_that_a_restricted_namespace_takes() {
    let work = WorkDir::new("kustomize").unwrap();
    let control_plane = ControlPlane::start(work.path()).await.unwrap();
    for directory in ["config/default", "config/network-policy"] {
        let directory = paths::root().join(directory).display().to_string();
        control_plane.kubectl(["apply", "--server-side", "-k", &directory]).await.unwrap();
    }
    let mut pod = deployment(&control_plane).await["spec"]["template"].take();
    pod["apiVersion"] = "v1".into();
    pod["kind"] = "Pod".into();
    pod["metadata"]["name"] = "operator".into();
    pod["metadata"]["namespace"] = "publication-system".into();
    let judged = async |pod: &Value| {
        let file = work.write("pod.json", pod.to_string()).unwrap().display().to_string();
        control_plane.kubectl(["apply", "--dry-run=server", "-f", &file]).await
    };
    judged(&pod).await.unwrap();
    pod["spec"]["containers"][0]["securityContext"]["capabilities"].take();
    let refused = judged(&pod).await.unwrap_err().to_string();
    assert!(refused.contains("restricted"), "the namespace takes anything: {refused}");
}
