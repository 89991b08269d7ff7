//! The chart, as a person installs and upgrades it with helm.

use std::path::{Path, PathBuf};

use k8s_openapi::api::core::v1::ServiceAccount;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

use super::ControlPlane;
use crate::error::{Context, Error, Result};
use crate::keeper_server::copy;
use crate::paths;

/// What `helm install` is asked for.
#[derive(Debug, Clone)]
pub struct ChartInstall {
    /// This tree's when there is none.
    pub chart: Option<PathBuf>,
    pub release: String,
    pub namespace: String,
    pub values: Value,
}

impl Default for ChartInstall {
    fn default() -> Self {
        Self {
            chart: None,
            release: "publication-operator".to_owned(),
            namespace: "publication-system".to_owned(),
            values: json!({}),
        }
    }
}

/// What it left: the operator runs as this ServiceAccount.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Installed {
    pub release: String,
    pub namespace: String,
    pub service_account: String,
}

/// This tree's.
pub fn chart() -> Result<PathBuf> {
    paths::existing(paths::root().join("charts/publication-operator"), "a complete checkout")
}

/// A copy of it in a new directory, as another version.
pub fn chart_as(version: &str, dir: &Path) -> Result<PathBuf> {
    copy(&chart()?, dir).context("copy the chart")?;
    let file = dir.join("Chart.yaml");
    let text = std::fs::read_to_string(&file).context("Chart.yaml")?;
    let lines = text.lines().map(|line| match line.split_once(':') {
        Some((key @ ("version" | "appVersion"), _)) => format!("{key}: \"{version}\"\n"),
        _ => format!("{line}\n"),
    });
    std::fs::write(&file, lines.collect::<String>()).context("Chart.yaml")?;
    Ok(dir.to_owned())
}

impl ControlPlane {
    /// Real helm, the real chart. Not `--wait`: without a node nothing gets ready.
    pub async fn install_chart(&self, install: ChartInstall) -> Result<Installed> {
        let chart = install.chart.map_or_else(chart, Ok)?.display().to_string();
        let (release, namespace) = (install.release, install.namespace);
        let values = self.values(&release, &install.values)?;
        let args = ["install", &release, &chart, "--namespace", &namespace, "--create-namespace"];
        self.helm(args.into_iter().chain(["--values", &values])).await?;
        let label = ListParams::default().labels(&format!("app.kubernetes.io/instance={release}"));
        let accounts: Api<ServiceAccount> = Api::namespaced(self.client(), &namespace);
        let found = accounts.list(&label).await.context("the chart's ServiceAccount")?.items;
        let [account] = found.as_slice() else {
            return Err(Error::other(
                "the chart's ServiceAccount",
                format!("{} of them, not one", found.len()),
            ));
        };
        let installed = Installed { service_account: account.name_any(), release, namespace };
        self.note_rights(&installed).await?;
        Ok(installed)
    }

    /// As docs/operations/upgrade.md says: the CRDs, then the release, with these values over those that it has.
    pub async fn upgrade_chart(&self, installed: &Installed, chart: &Path, values: &Value) -> Result<()> {
        let chart = chart.display().to_string();
        let crds = self.helm(["show", "crds", &chart]).await?;
        let apply = ["apply", "--server-side", "--force-conflicts", "-f", "-"];
        paths::output(&mut self.program("kubectl", apply)?, Some(&crds)).await?;
        let values = self.values(&installed.release, values)?;
        let args = ["upgrade", &installed.release, &chart, "--namespace", &installed.namespace];
        let with = ["--reset-then-reuse-values", "--values", &values];
        self.helm(args.into_iter().chain(with)).await?;
        self.note_rights(installed).await
    }

    /// Back to the revision before.
    pub async fn rollback_chart(&self, installed: &Installed) -> Result<()> {
        self.helm(["rollback", &installed.release, "--namespace", &installed.namespace]).await.map(drop)
    }

    fn values(&self, release: &str, values: &Value) -> Result<String> {
        let file = self.dir.join(format!("values-{release}.json"));
        std::fs::write(&file, values.to_string()).context("write chart values")?;
        Ok(file.display().to_string())
    }
}
