//! The environment, piece by piece, so that each is seen to start.

use std::path::Path;
use std::time::Duration;

use futures::future::try_join_all;

use super::terminal::Terminal;
use super::{Failure, samples};
use crate::cluster::{ClickHouseCluster, ClusterSpec, Lane};
use crate::environment::Environment;
use crate::error::Result;
use crate::keeper_server::{self, Implementation, KeeperServer};
use crate::kubernetes::{ChartInstall, ControlPlane};
use crate::manifests::{self, CONTROL_DATABASE, PLATFORM};
use crate::paths;
use crate::proxy::{FaultProxy, Tls};
use crate::workdir::WorkDir;

pub const OPERATOR_LOG: &str = "operator-0.log";
const MEMBERS: usize = 2;
const READY_WITHIN: Duration = Duration::from_secs(60);
const TAIL_LINES: usize = 12;

/// What is missing is said before anything is started.
fn check_tools() -> Result<()> {
    for tool in ["etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "helm"] {
        paths::tool(tool)?;
    }
    Implementation::selected()?.program()?;
    Lane::V25_8.program()?;
    paths::operator()?;
    paths::leash().map(|_| ())
}

/// An error of a step, with the end of the log that has the reason.
pub fn of_log<T>(result: Result<T>, log: impl AsRef<Path>) -> Result<T, Failure> {
    result.map_err(|error| Failure::with_log(error, log.as_ref(), TAIL_LINES))
}

/// Starts everything for the story, and registers the cluster with the platform's sample.
pub async fn start(ui: &Terminal) -> Result<Environment, Failure> {
    ui.title("1  Set-up: everything runs on this machine and is removed at the end");
    let mut env = processes(ui, &[MEMBERS], true).await?;
    env.cluster.create_database(CONTROL_DATABASE).await?;
    let tls = Tls::new(false)?;
    let proxies = env.cluster.members.iter().map(|m| FaultProxy::start_tls(m.index, m.spec.http(), &tls));
    env.proxies = try_join_all(proxies).await?;
    let registered = ui.step("PublicationCluster", platform(&env, &tls), |seen: &String| seen.clone()).await;
    of_log(registered, env.work.join(OPERATOR_LOG))?;
    Ok(env)
}

/// Starts the servers and the operator. `shards` has the number of replicas of each shard, and `publisher` says whether
/// the operator's ClickHouse user is created.
pub async fn processes(ui: &Terminal, shards: &[usize], publisher: bool) -> Result<Environment, Failure> {
    check_tools()?;
    let work = WorkDir::temporary("demo")?;
    let ((zookeeper, cluster), control_plane) =
        tokio::try_join!(clickhouse(ui, &work, shards, publisher), control_plane(ui, &work))?;

    let chart = ChartInstall::default();
    let what = "helm install";
    let say = format!("charts/{} into namespace {}", chart.release, chart.namespace);
    let installed = ui.step(what, control_plane.install_chart(chart), |_| say).await;
    let installed = of_log(installed, work.join("kubernetes/apiserver.log"))?;
    let operator_kubeconfig = control_plane.operator_kubeconfig(&installed).await?;

    let mut env = Environment {
        drops_old_tables: false,
        operators: Vec::new(),
        proxies: Vec::new(),
        cluster,
        zookeeper,
        control_plane,
        installed,
        operator_kubeconfig,
        work,
    };
    let user = env.operator_user();
    let say = move |_: &usize| {
        format!("a process, as {}", user.replace("system:serviceaccount:", "ServiceAccount "))
    };
    let started = ui.step("publication-operator", env.start_operator(), say).await;
    of_log(started, env.work.join(OPERATOR_LOG))?;
    Ok(env)
}

async fn clickhouse(
    ui: &Terminal,
    work: &WorkDir,
    shards: &[usize],
    publisher: bool,
) -> Result<(KeeperServer, ClickHouseCluster), Failure> {
    let home = work.subdir("keeper")?;
    let say = |zookeeper: &KeeperServer| format!("one node at {}", zookeeper.address());
    let zookeeper = ui.step(Implementation::selected()?.name(), KeeperServer::start(&home), say).await;
    let zookeeper = of_log(zookeeper, home.join(keeper_server::LOG))?;
    let spec = ClusterSpec { publisher, ..ClusterSpec::sharded(shards, zookeeper.address(), work.path())? };
    let say = |cluster: &ClickHouseCluster| {
        let members: Vec<String> = cluster.members.iter().map(|m| m.spec.shown()).collect();
        members.join(" and ")
    };
    let cluster = ClickHouseCluster::start_spec(spec, Lane::V25_8);
    let cluster = of_log(ui.step("2 ClickHouse servers", cluster, say).await, work.join("member-0.log"))?;
    Ok((zookeeper, cluster))
}

async fn control_plane(ui: &Terminal, work: &WorkDir) -> Result<ControlPlane, Failure> {
    let dir = work.subdir("kubernetes")?;
    let say = |control_plane: &ControlPlane| format!("Kubernetes at {}", control_plane.server());
    let started = ui.step("etcd, kube-apiserver", ControlPlane::start(&dir), say).await;
    of_log(started, dir.join("apiserver.log"))
}

/// The platform team's part: namespaces, Secret, CA and PublicationCluster from the sample.
async fn platform(env: &Environment, tls: &Tls) -> Result<String> {
    env.namespace(PLATFORM).await?;
    let mut shop = manifests::namespace("shop");
    // The sample's PublicationCluster lets in the namespaces with this label.
    shop["metadata"]["labels"] = serde_json::json!({"team": "shop"});
    env.apply(&shop).await?;
    let endpoints: Vec<String> = env.proxies.iter().map(FaultProxy::url).collect();
    let text = samples::platform(env.cluster.publisher_password(), &tls.ca, &endpoints)?;
    env.apply_yaml(&text).await?;
    env.wait_cluster_ready(READY_WITHIN).await?;
    Ok(format!("{} with these endpoints, over TLS: Ready", samples::PLATFORM))
}
