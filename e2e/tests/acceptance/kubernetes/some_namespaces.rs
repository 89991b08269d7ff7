//! The operator in some namespaces only (docs/operations/deployment.md): the chart's Roles are enough for it, and nothing elsewhere is
//! touched.

use crate::case::{Case, case};
use crate::looks::{TARGET, text};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::evidence::check_one_shot;
use publication_e2e::kubernetes::{ApiCall, ChartInstall, Installed, Kind, chart};
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication, condition};
use publication_e2e::operator::OperatorLaunch;
use publication_e2e::poll::{Seen, eventually};
use serde_json::{Value, json};
use std::time::Duration;

pub const CASES: &[Case] = &[
    case("some_namespaces_only", 2, |s| Box::pin(some_namespaces_only(s))).dropping(),
    case("watched_namespace_deleted_too_early", 2, |s| Box::pin(deleted_too_early(s))),
];

const GRACE: Duration = Duration::from_secs(15);
const KINDS: [&str; 9] = [
    "clusterpublications",
    "publicationapprovals",
    "publicationclusters",
    "publicationplans",
    "publicationprunes",
    "publicationsets",
    "publicationverdicts",
    "tableplacements",
    "tablerebuilds",
];

fn user_of(installed: &Installed) -> String {
    format!("system:serviceaccount:{}:{}", installed.namespace, installed.service_account)
}

/// A release of its own instead of the usual operator, run as its chart has it. Without `secrets` it reads them in all watched.
async fn instead(s: &mut Stage, watched: &[&str], secrets: &[&str]) -> Result<Installed> {
    expect("exit code", &s.env.operator(0)?.terminate(GRACE).await?, &0)?;
    let release = format!("{}-scoped", s.database);
    let values = json!({"watchNamespaces": watched, "secrets": {"namespaces": secrets}, "personas": {"create": false}});
    let install = ChartInstall { namespace: release.clone(), release, values, ..ChartInstall::default() };
    let installed = s.env.control_plane.install_chart(install).await?;
    may_what_it_needs(s, &installed, watched).await?;
    launched(s, &installed).await?;
    Ok(installed)
}

/// A process with what its Deployment says of namespaces.
async fn launched(s: &mut Stage, installed: &Installed) -> Result<()> {
    let label = format!("app.kubernetes.io/instance={}", installed.release);
    let args = ["get", "deployment", "-n", &installed.namespace, "-l", &label, "-o", "json"];
    let found: Value =
        serde_json::from_str(&s.env.control_plane.kubectl(args).await?).context("Deployment")?;
    let env = found["items"][0]["spec"]["template"]["spec"]["containers"][0]["env"].clone();
    let named = |v: &&Value| v["name"] == "WATCH_NAMESPACES";
    let given = env.as_array().into_iter().flatten().find(named);
    let kubeconfig = s.env.control_plane.operator_kubeconfig(installed).await?;
    let mut launch = OperatorLaunch::new(format!("operator-{}", installed.release), kubeconfig);
    if let Some(given) = given {
        launch = launch.env("WATCH_NAMESPACES", text(&given["value"]));
    }
    s.env.launch_operator(launch).await.map(drop)
}

/// Rights arrive a moment after they were stored; those to everything never do.
async fn may_what_it_needs(s: &Stage, installed: &Installed, watched: &[&str]) -> Result<()> {
    let (control_plane, user) = (&s.env.control_plane, user_of(installed));
    for namespace in watched {
        eventually(SOON, "the Role is known", || async {
            let may = control_plane.may(&user, "watch", KINDS[0], namespace).await?;
            Ok(Seen::when(may, "no right to watch"))
        })
        .await?;
    }
    for kind in KINDS {
        let everywhere = control_plane.may(&user, "list", kind, "").await?;
        expect(&format!("list {kind} in all namespaces"), &everywhere, &false)?;
    }
    Ok(())
}

/// As somebody created it, and as nobody has changed it.
async fn untouched(s: &Stage, kind: Kind, namespace: &str, name: &str) -> Result<()> {
    let object = s.env.control_plane.object(kind, namespace, name).await?;
    let object = object.context(format!("{kind:?} {namespace}/{name}"))?;
    let found = (&object["status"], &object["metadata"]["finalizers"]);
    expect(
        &format!("status and finalizers of {kind:?} {namespace}/{name}"),
        &found,
        &(&json!({"observedGeneration": -1}), &Value::Null),
    )
}

/// What the API server has seen of it: nothing refused, and nothing outside of these namespaces but one UID.
fn nothing_elsewhere(s: &Stage, user: &str, watched: &[&str]) -> Result<()> {
    let calls = s.env.control_plane.api_calls()?;
    let own: Vec<ApiCall> = calls.into_iter().filter(|call| call.user == user).collect();
    let refused: Vec<&ApiCall> = own.iter().filter(|call| call.code == 403).collect();
    expect("refused calls", &refused, &vec![])?;
    let uid = |call: &ApiCall| {
        (call.verb.as_str(), call.resource.as_str(), call.name.as_str())
            == ("get", "namespaces", "kube-system")
    };
    let elsewhere: Vec<&ApiCall> =
        own.iter().filter(|call| !watched.contains(&call.namespace.as_str()) && !uid(call)).collect();
    expect("calls elsewhere", &elsewhere, &vec![])?;
    for namespace in watched {
        let watches = own.iter().filter(|call| call.verb == "watch" && call.namespace == *namespace);
        let mut kinds: Vec<&str> = watches.map(|call| call.resource.as_str()).collect();
        kinds.sort_unstable();
        kinds.dedup();
        expect(&format!("kinds watched in {namespace}"), &kinds, &KINDS.to_vec())?;
    }
    Ok(())
}

async fn some_namespaces_only(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.cluster.table_with_rows(&s.database, "orders__pub_2", 7, 200).await?;
    s.env.cluster.table_with_rows(&s.database, "items__pub_1", 5, 300).await?;
    let inside = format!("{}-inside", s.database);
    s.env.namespace(&inside).await?;
    let watched = [PLATFORM, inside.as_str()];
    let installed = instead(s, &watched, &[]).await?;

    // There before anything that is published, with everything that a publication needs.
    let outside = s.space_with_a_cluster("outside").await?;
    let ignored = Publication::new(&outside, "items", &s.database, "items", 5);
    s.env.publish(&ignored).await?;

    let first = Publication::new(&inside, "first", &s.database, TARGET, 5);
    s.env.publish(&first).await?;
    s.env.wait_outcome(&inside, &first.name, "Succeeded", SOON).await?;
    let mut foreign = Publication::new(&inside, "foreign", &s.database, "items", 5).manifest();
    foreign["spec"]["clusterRef"]["namespace"] = outside.as_str().into();
    s.env.apply(&foreign).await?;
    let refused = |o: &Value| {
        let error = &o["status"]["error"];
        (error["code"] == "REFERENCE_DENIED").then(|| text(&error["message"]).to_owned())
    };
    let said = s.env.wait_for(Kind::Publication, &inside, "foreign", SOON, "refused", refused).await?;
    let whole = said.contains("clusterRef.namespace") && said.contains("watchNamespaces");
    expect(&format!("field and remedy in {said:?}"), &whole, &true)?;

    // Begun after the others were there, and ended: they would have had their turn.
    let second =
        Publication::new(&inside, "second", &s.database, TARGET, 7).candidate("orders__pub_2").overlapping();
    s.env.publish(&second).await?;
    s.env.wait_outcome(&inside, &second.name, "Succeeded", SOON).await?;
    expect("rows", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![7, 7])?;
    untouched(s, Kind::Publication, &outside, &ignored.name).await?;
    untouched(s, Kind::Cluster, &outside, CLUSTER_OBJECT).await?;
    expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &2)?;

    // A process that starts anew lists the same.
    let index = s.env.operators.len() - 1;
    s.env.operator(index)?.restart().await?;
    s.env.control_plane.delete(Kind::Publication, &inside, "foreign").await?;
    s.env.control_plane.wait_gone(Kind::Publication, &inside, "foreign", SOON).await?;
    untouched(s, Kind::Publication, &outside, &ignored.name).await?;
    nothing_elsewhere(s, &user_of(&installed), &watched)?;
    check_one_shot(&s.env.records())?;
    gone(s, &installed, &outside, &ignored.name).await
}

/// Before the usual operator is back, which would publish it.
async fn gone(s: &mut Stage, installed: &Installed, outside: &str, ignored: &str) -> Result<()> {
    s.env.control_plane.delete(Kind::Publication, outside, ignored).await?;
    s.env.control_plane.delete(Kind::Cluster, outside, CLUSTER_OBJECT).await?;
    uninstalled(s, installed).await
}

async fn uninstalled(s: &mut Stage, installed: &Installed) -> Result<()> {
    s.env.operators.truncate(1);
    let args = ["uninstall", &installed.release, "-n", &installed.namespace];
    s.env.control_plane.helm(args).await.map(drop)
}

/// With a namespace its Role goes at once, and the finalizers in it stay: until all namespaces are watched.
async fn deleted_too_early(s: &mut Stage) -> Result<()> {
    let inside = s.space_with_a_cluster("inside").await?;
    let installed = instead(s, &[PLATFORM, &inside], &[PLATFORM, &inside]).await?;
    let ready = |o: &Value| (condition(o, "Ready")?["status"] == "True").then_some(());
    s.env.wait_for(Kind::Cluster, &inside, CLUSTER_OBJECT, SOON, "Ready", ready).await?;
    let (control_plane, user) = (&s.env.control_plane, user_of(&installed));
    control_plane.rights_are_withheld_in(&inside)?;
    // The namespace takes what is in it in any order; here the Role goes first.
    control_plane.kubectl(["delete", "rolebinding", "--all", "-n", &inside]).await?;
    eventually(SOON, "the Role is gone", || async {
        let may = control_plane.may(&user, "watch", KINDS[0], &inside).await?;
        Ok(Seen::when(!may, "it may watch"))
    })
    .await?;
    s.delete_namespace(&inside).await?;
    eventually(SOON, "the operator may not let the cluster go", || async {
        let refused =
            |c: &ApiCall| c.user == user && c.verb == "patch" && c.namespace == inside && c.code == 403;
        Ok(Seen::when(s.env.control_plane.api_calls()?.iter().any(refused), "no call was refused"))
    })
    .await?;
    // Ended before its Roles go: the one that starts next has all rights.
    s.env.operators.truncate(1);
    // Helm cannot make a Role in a namespace that is going away.
    let all = json!({"watchNamespaces": [], "secrets": {"namespaces": [PLATFORM]}});
    s.env.control_plane.upgrade_chart(&installed, &chart()?, &all).await?;
    eventually(SOON, "the ClusterRole is known", || async {
        let may = s.env.control_plane.may(&user, "watch", KINDS[0], "").await?;
        Ok(Seen::when(may, "no right to watch"))
    })
    .await?;
    launched(s, &installed).await?;
    s.namespace_gone(&inside).await?;
    uninstalled(s, &installed).await
}
