//! `make demo BACKEND=pods`: tools/e2e-pods has started everything; here it is shown.

use std::path::PathBuf;

use super::terminal::Terminal;
use super::{Failure, story};
use crate::cluster::{ClickHouseCluster, External};
use crate::environment::Environment;
use crate::error::Context;
use crate::keeper_server::KeeperServer;
use crate::kubernetes::{ChartInstall, ControlPlane, Installed};
use crate::workdir::WorkDir;

pub async fn start(ui: &Terminal, external: &External) -> Result<Environment, Failure> {
    ui.title("1  Set-up: ClickHouse, Keeper and the operator are pods of a kind cluster");
    let kubeconfig = PathBuf::from(std::env::var_os("KUBECONFIG").context("KUBECONFIG")?);
    let work = WorkDir::temporary("demo")?;
    let control_plane = ControlPlane::elsewhere(&kubeconfig, &work.subdir("kubernetes")?).await?;
    let chart = ChartInstall::default();
    let env = Environment {
        drops_old_tables: false,
        operators: Vec::new(),
        proxies: Vec::new(),
        cluster: ClickHouseCluster::external(external),
        zookeeper: KeeperServer::elsewhere(external.keeper.clone()),
        control_plane,
        installed: Installed {
            service_account: chart.release.clone(),
            release: chart.release,
            namespace: chart.namespace,
        },
        operator_kubeconfig: kubeconfig,
        work,
    };
    story::kubectl(ui, &env, &["get", "pods", "-A"]).await?;
    story::kubectl(ui, &env, &["get", "pubc", "-A"]).await?;
    Ok(env)
}
