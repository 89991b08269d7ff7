//! dbt as an author runs it: with a ClickHouse login for one family of databases, and without Kubernetes credentials.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};
use tokio::process::Command;

use crate::cluster::{CLUSTER, PUBLISHER};
use crate::error::{Context, Error, Result};
use crate::leash::{Launch, Leashed};
use crate::manifests::{self, DATABASE_PREFIX};
use crate::poll::eventually;
use crate::{Environment, paths};

/// The request table, and the namespace of its publications.
pub const REQUESTS: &str = "publication.shop_requests";
pub const NAMESPACE: &str = "shop";
const READY_WITHIN: Duration = Duration::from_secs(120);
const ENDS_WITHIN: Duration = Duration::from_secs(900);

/// Sets up the platform and an operator that serves [`REQUESTS`]. `cluster` is the PublicationCluster to begin with.
pub async fn serve_requests(env: &mut Environment, mut cluster: Value) -> Result<()> {
    let spec = json!({
        "recovery": "Automatic",
        "accept": {"dependents": ["View", "MaterializedView", "Dictionary"]},
        "access": [{"sqlRequests": {"table": "shop_requests", "namespace": NAMESPACE}}],
    });
    manifests::merge(&mut cluster["spec"], &spec);
    let partitions = format!(
        "GRANT ALTER DELETE, ALTER SETTINGS, SYSTEM SYNC REPLICA ON {DATABASE_PREFIX}*.* TO {PUBLISHER}"
    );
    let requests =
        format!("GRANT SELECT, CREATE TABLE, ALTER UPDATE, ALTER DELETE ON {REQUESTS} TO {PUBLISHER}");
    for grant in [partitions, requests] {
        env.cluster.sql_everywhere(&grant).await?;
    }
    env.namespace(NAMESPACE).await?;
    env.apply_platform().await?;
    env.apply(&cluster).await?;
    env.start_operator().await?;
    env.wait_cluster_ready(READY_WITHIN).await?;
    let read = format!("SELECT count() FROM {REQUESTS}");
    let served = || async { env.cluster.sql_everywhere(&read).await.map(Some) };
    eventually(READY_WITHIN, "the request table", served).await.map_err(|error| env.explain(&error))
}

#[derive(Debug)]
pub struct Project {
    /// The name of the user and of its database. Its other databases begin with it.
    pub name: String,
    /// Both targets, `prod` and `dev`, have this profile. `dev` builds in `<name>_dev`.
    pub profile: Value,
    /// All that `env_var()` finds.
    pub environment: BTreeMap<&'static str, String>,
    folder: PathBuf,
}

impl Project {
    /// A copy of this folder of the repository, without the package.
    pub async fn plain(env: &Environment, name: &str, source: &str) -> Result<Self> {
        let folder = env.work.join(name);
        paths::output(Command::new("cp").arg("-r").arg(paths::root().join(source)).arg(&folder), None)
            .await?;
        env.cluster.sql_everywhere(&format!("CREATE USER {name} IDENTIFIED BY 'secret'")).await?;
        for grant in fixture("grants.sql")?.lines() {
            env.cluster.sql_everywhere(&grant.replace("{author}", name)).await?;
        }
        let server = env.cluster.member(0)?.http();
        let profile = json!({
            "type": "clickhouse", "host": server.ip(), "port": server.port(), "user": name, "password": "secret",
            "schema": name, "cluster": CLUSTER, "threads": 4,
        });
        Ok(Self { name: name.to_owned(), profile, environment: BTreeMap::new(), folder })
    }

    /// The same with the package and the guide's set-up. It waits for publications when a run has the variable.
    pub async fn packaged(env: &Environment, name: &str, source: &str) -> Result<Self> {
        let project = Self::plain(env, name, source).await?;
        project.write("macros/publication.sql", &fixture("publication.sql")?)?;
        let package = paths::root().join("examples/dbt-package");
        project.write("packages.yml", &json!({"packages": [{"local": package}]}).to_string())?;
        // What `dbt deps` does for a local package.
        let packages = project.folder.join("dbt_packages");
        std::fs::create_dir(&packages).context("create dbt_packages")?;
        std::os::unix::fs::symlink(package, packages.join("publication")).context("link the package")?;
        Ok(project)
    }

    pub fn folder(&self) -> &Path {
        &self.folder
    }

    pub fn write(&self, file: &str, text: &str) -> Result<()> {
        let file = self.folder.join(file);
        let written = file.parent().map_or(Ok(()), std::fs::create_dir_all);
        written.and_then(|()| std::fs::write(&file, text)).context(format!("write {}", file.display()))
    }

    /// `command` is split at spaces.
    pub async fn start(&self, command: &str, vars: &Value) -> Result<Running> {
        let dbt = paths::existing(paths::root().join(".tools/venv-recipes/bin/dbt"), "tools/setup test")?;
        let mut dev = self.profile.clone();
        dev["schema"] = format!("{}_dev", self.name).into();
        let profiles = json!({"shop": {"target": "prod", "outputs": {"prod": self.profile, "dev": dev}}});
        self.write("profiles.yml", &profiles.to_string())?;
        self.write("output.log", "")?;
        let process = Launch::new("dbt", "/usr/bin/env", self.folder.join("output.log"))
            .args(["-i", "-C"])
            .arg(&self.folder)
            .args(["DO_NOT_TRACK=1", "DBT_USE_COLORS=false", "PYTHONDONTWRITEBYTECODE=1"])
            .arg(format!("HOME={}", self.folder.display()))
            .args(self.environment.iter().map(|(name, value)| format!("{name}={value}")))
            .arg(dbt)
            .args(command.split(' '))
            .args(["--vars", &vars.to_string()]);
        Ok(Running { process: process.start().await?, results: self.folder.join("target/run_results.json") })
    }

    pub async fn run(&self, command: &str, vars: &Value) -> Result<Run> {
        self.start(command, vars).await?.end().await
    }
}

fn fixture(name: &str) -> Result<String> {
    std::fs::read_to_string(paths::root().join("e2e/fixtures/dbt").join(name)).context(format!("read {name}"))
}

#[derive(Debug)]
pub struct Running {
    pub process: Leashed,
    results: PathBuf,
}

impl Running {
    /// An error only if dbt did not get as far as its nodes.
    pub async fn end(mut self) -> Result<Run> {
        let code = self.process.wait_exit(ENDS_WITHIN).await;
        let output = std::fs::read_to_string(self.process.log_path()).context("read dbt's output")?;
        let Ok(code @ (0 | 1)) = code else {
            return Err(Error::other(format!("dbt ended with {code:?}"), output));
        };
        let file = std::fs::read(&self.results).context(output.clone())?;
        let mut file: Value = serde_json::from_slice(&file).context("dbt's results")?;
        let nodes: Vec<Node> = serde_json::from_value(file["results"].take()).context("dbt's results")?;
        Ok(Run { succeeded: code == 0, output, nodes })
    }
}

#[derive(Debug)]
pub struct Run {
    pub succeeded: bool,
    pub output: String,
    pub nodes: Vec<Node>,
}

impl Run {
    /// A model or test by its name.
    pub fn node(&self, name: &str) -> Result<&Node> {
        let found = self.nodes.iter().find(|node| node.unique_id.split('.').nth(2) == Some(name));
        found.context(format!("{name} in {}", self.output))
    }
}

/// An entry of `run_results.json`.
#[derive(Debug, Deserialize)]
pub struct Node {
    pub unique_id: String,
    pub status: String,
    pub message: Option<String>,
    pub failures: Option<u64>,
    /// In seconds.
    pub execution_time: f64,
}
