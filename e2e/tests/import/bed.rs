//! The servers that all cases share: a new cluster with its operator, and the sources.

use crate::source::{Certificates, GRAPHITE, Origin, Source};
use futures::future::try_join_all;
use publication_e2e::cluster::{CLUSTER, ClickHouseCluster, Lane, Member};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, as_after_init, condition, merge};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Environment, Options, Result, paths};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::PathBuf;
use std::time::Duration;
use tokio::process::Command;

pub const NAMESPACE: &str = "shop";
pub const SOON: Duration = Duration::from_secs(60);

/// The servers of the new cluster.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub enum Layout {
    /// One shard of two replicas.
    Replicas,
    /// Two shards of two replicas.
    Shards,
    /// Two shards of one replica. The second joins with [`NewCluster::grow`].
    Growing,
    /// The in-process engine 26.12 as the only server, with plain tables.
    Engine,
}

/// The fields are dropped from the top.
pub struct Bed {
    pub layout: Layout,
    sources: BTreeMap<Origin, Source>,
    certificates: Certificates,
    pub new: NewCluster,
}

pub struct NewCluster {
    pub env: Environment,
    /// It is for a ServiceAccount with the chart's role for authors.
    pub kubeconfig: PathBuf,
    pub source_ca: PathBuf,
    /// The PublicationCluster's spec when a case begins.
    spec: Value,
}

impl Bed {
    pub async fn start(layout: Layout) -> Result<Self> {
        let (shards, members) = match layout {
            Layout::Replicas => (1, 2),
            Layout::Shards => (2, 2),
            Layout::Growing => (2, 1),
            Layout::Engine => (1, 1),
        };
        let mut options =
            Options { name: "import".to_owned(), publisher: false, shards, members, ..Options::default() };
        if layout == Layout::Engine {
            (options.lane, options.publisher) = (Lane::Engine26_12, true);
        }
        let mut env = Environment::start(options).await?;
        if layout == Layout::Growing {
            env.cluster.list_all_but(&[1]).await?;
        }
        let certificates = Certificates::new()?;
        let source_ca = env.work.write("source-ca.pem", &certificates.ca)?;
        let trust =
            format!("<openSSL><client><caConfig>{}</caConfig></client></openSSL>", source_ca.display());
        // An import replicates its tables on a server that has the macros for that.
        let plain = if layout == Layout::Engine { r#"<macros remove="1"/>"# } else { "" };
        for member in &env.cluster.members {
            let settings = format!("<clickhouse>{trust}{plain}{GRAPHITE}</clickhouse>");
            member.spec.add_file("config.d/import.xml", &settings)?;
        }
        // A server reads these settings only when it starts.
        try_join_all(env.cluster.members.iter_mut().map(Member::restart)).await?;
        env.start_operator().await?;
        match layout {
            Layout::Engine => set_up_without_init(&env).await?,
            _ => init(&env, layout == Layout::Growing).await?,
        }
        let kubeconfig = author(&env).await?;
        let mut new = NewCluster { env, kubeconfig, source_ca, spec: Value::Null };
        new.open_every_database().await?;
        Ok(Self { layout, sources: BTreeMap::new(), certificates, new })
    }

    /// A source starts when the first case needs it.
    pub async fn with_source(&mut self, origin: Origin) -> Result<(&mut NewCluster, &mut Source)> {
        let source = match self.sources.entry(origin) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(Source::start(origin, &self.certificates).await?),
        };
        Ok((&mut self.new, source))
    }
}

impl NewCluster {
    /// Adds the second shard to the cluster, and runs `init` again.
    pub async fn grow(&mut self) -> Result<()> {
        self.spec["access"][0]["databases"] = json!([{"name": "shop"}]);
        // On loopback each server has another port, so no `memberUrl` fits both.
        let endpoint = |it: &Member| json!({"endpoint": format!("http://{}", it.http())});
        self.spec["members"] = self.env.cluster.members.iter().map(endpoint).collect();
        self.spec["discovery"] = Value::Null;
        self.env.cluster.list_all_but(&[]).await?;
        self.env
            .control_plane
            .merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &json!({"spec": self.spec}))
            .await?;
        init(&self.env, true).await?;
        self.open_every_database().await
    }

    /// Extends what `init` has set up for `shop` to the cases' databases, whose names begin with that word.
    async fn open_every_database(&mut self) -> Result<()> {
        let grants = self.env.cluster.rows(0, "SHOW GRANTS FOR ALL").await?.concat();
        let ClickHouseCluster { spec, members, .. } = &self.env.cluster;
        for grant in grants.iter().filter(|grant| grant.contains(" ON shop")) {
            for member in members.iter().filter(|it| !spec.unlisted.contains(&it.index)) {
                member.sql(&grant.replace(" ON shop.* ", " ON shop*.* ")).await?;
            }
        }
        let object = self.env.control_plane.object(Kind::Cluster, PLATFORM, CLUSTER_OBJECT).await?;
        self.spec = object.context("the PublicationCluster")?["spec"].take();
        self.spec["access"][0]["databases"] = json!([{"prefix": "shop"}]);
        // A merge patch removes what a case has set only if it names the field.
        self.spec["targetWrites"] = Value::Null;
        self.amend(&json!({})).await
    }

    /// Gives the PublicationCluster its first spec with these fields, and waits until the operator has accepted that.
    pub async fn amend(&self, fields: &Value) -> Result<()> {
        let mut spec = self.spec.clone();
        merge(&mut spec, fields);
        let patch = json!({"spec": spec});
        self.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &patch).await?;
        let examined = |cluster: &Value| {
            let ready = condition(cluster, "Ready")?;
            (ready["status"] == "True" && ready["observedGeneration"] == cluster["metadata"]["generation"])
                .then_some(())
        };
        self.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, "Ready", examined).await
    }
}

async fn init(env: &Environment, rebuilds: bool) -> Result<()> {
    let first = env.cluster.member(0)?;
    let (user, password) = first.login();
    let line = format!(
        "init --apply --yes --url http://{} --clickhouse-cluster {CLUSTER} --database shop --name {CLUSTER_OBJECT} \
         -n {PLATFORM} --allow-namespace {NAMESPACE} --no-retrying-proxy --partitions",
        first.http()
    );
    let mut command = Command::new(paths::operator()?);
    command
        .args(line.split(' ').chain(rebuilds.then_some("--rebuilds")))
        .env_clear()
        .env("KUBECONFIG", env.control_plane.kubeconfig());
    command.envs([("CLICKHOUSE_USER", user), ("CLICKHOUSE_PASSWORD", password)]);
    paths::output(&mut command, None).await.map(drop)
}

/// `init` finds no place on the engine in which it could store users.
async fn set_up_without_init(env: &Environment) -> Result<()> {
    env.cluster
        .sql(0, "GRANT ALTER DELETE, ALTER SETTINGS ON shop*.*, TABLE ENGINE ON * TO publisher")
        .await?;
    env.apply_platform().await?;
    let mut cluster = env.publication_cluster();
    as_after_init(&mut cluster);
    env.apply(&cluster).await
}

async fn author(env: &Environment) -> Result<PathBuf> {
    let plane = &env.control_plane;
    env.namespace(NAMESPACE).await?;
    plane.kubectl(["create", "serviceaccount", "author", "-n", NAMESPACE]).await?;
    let binding = format!(
        "create rolebinding author -n {NAMESPACE} --serviceaccount={NAMESPACE}:author --clusterrole=publication-author"
    );
    plane.kubectl(binding.split(' ')).await?;
    let user = format!("system:serviceaccount:{NAMESPACE}:author");
    eventually(SOON, "the author's role is known", || async {
        Ok(Seen::when(plane.may(&user, "create", "clusterpublications", NAMESPACE).await?, "no right"))
    })
    .await?;
    plane.kubeconfig_for_token("author", &plane.service_account_token(NAMESPACE, "author").await?)
}
