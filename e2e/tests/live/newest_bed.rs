//! The operator on the in-process 26.x engine, with plain MergeTree tables. Its users have only the grants that `grants` prints.

use super::is_lts;
use publication_e2e::cluster::{Lane, Member};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication, merge, secret};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Overlay, Rule};
use publication_e2e::{Environment, Options, paths};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::Duration;

pub const WITHIN: Duration = Duration::from_secs(240);
/// The database, and the authors' namespace.
pub const SHOP: &str = "shop";
/// Probes for whether the query cache judges functions, and for a query that still runs.
const PROBES: [&str; 2] = ["QUERY_CACHE_USED_WITH_NONDETERMINISTIC_FUNCTIONS", "No query to kill"];
/// Probes for what the engine of 26.3 lacks. The operator asks whether the query log exists only after a read of it has failed.
const LACKING_ON_LTS: [&str; 2] = ["There is no port named", "identifier 'system.query_log'"];
const ALL_CONNECTION_TRIES_FAILED: u16 = 279;

/// The in-process engine of 26.3 writes no query log, so a rebuild cannot know the writers.
fn unavoidable_risk() -> Option<&'static str> {
    is_lts().then_some("LostInserts")
}

pub struct Bed {
    pub env: Environment,
}

impl Bed {
    /// One server, with the dependents that `init` accepts. `options` are those of `grants`.
    pub async fn start(name: &str, options: &[&str]) -> Self {
        let accept = json!({"accept": {"dependents": ["View", "MaterializedView", "Dictionary"]}});
        Self::start_with(name, 1, &accept, options).await
    }

    /// `spec` has further fields of the PublicationCluster.
    pub async fn start_with(name: &str, shards: usize, spec: &Value, options: &[&str]) -> Self {
        let (name, lane) = (format!("newest-{name}"), Lane::engine().unwrap());
        let setup = Options { name, lane, shards, members: 1, ..Options::default() };
        let mut bed = Self { env: Environment::start(setup).await.unwrap() };
        if shards > 1 && is_lts() {
            bed.keep_shards_apart().await;
        }
        bed.apply_platform(spec).await;
        bed.grant(options).await;
        bed.env.cluster.sql_everywhere("CREATE DATABASE shop").await.unwrap();
        bed.env.start_operator().await.unwrap();
        bed.env.wait_cluster_ready(WITHIN).await.unwrap();
        bed
    }

    /// The engine of 26.3 has no native port, so none can query another. With one port for both, each takes every shard for itself.
    async fn keep_shards_apart(&mut self) {
        let cluster = &mut self.env.cluster;
        let one_port = cluster.respec(|spec| {
            spec.members[1].host = "localhost".to_owned();
            spec.members[1].tcp_port = spec.members[0].tcp_port;
        });
        one_port.unwrap();
        for shard in 0..2 {
            cluster.restart(shard).await.unwrap();
        }
        for (proxy, shard) in self.env.proxies.iter().zip(1..) {
            let others = format!("shard_num != {shard}");
            proxy.overlay(Some(Overlay::system("clusters").change(&others, &[("is_local", "0")])));
        }
        let apart = Rule::new(Fault::Exception(ALL_CONNECTION_TRIES_FAILED));
        self.env.rule(apart.containing("clusterAllReplicas").lasting()).unwrap();
    }

    async fn apply_platform(&self, spec: &Value) {
        self.env.apply_platform().await.unwrap();
        self.env.namespace(SHOP).await.unwrap();
        let mut cluster = self.env.publication_cluster();
        for (field, user) in [("checkUser", "checker"), ("rebuildUser", "rebuilder")] {
            let mut login = secret("");
            login["metadata"]["name"] = user.into();
            login["stringData"]["username"] = user.into();
            self.env.apply(&login).await.unwrap();
            self.env.cluster.sql_everywhere(&format!("CREATE USER {user}")).await.unwrap();
            cluster["spec"]["access"][0][field] = json!({"secretRef": {"name": user}});
        }
        merge(&mut cluster["spec"], spec);
        self.env.apply(&cluster).await.unwrap();
    }

    /// Runs what `grants` prints with these options.
    pub async fn grant(&self, options: &[&str]) {
        let printed =
            self.command(&[&["grants", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM], options].concat()).await;
        for grant in printed.lines().filter(|line| line.starts_with("GRANT")) {
            self.env.cluster.sql_everywhere(grant).await.unwrap();
        }
    }

    /// The directory of the first engine.
    pub fn home(&self) -> PathBuf {
        self.env.cluster.members[0].spec.dir.clone()
    }

    /// With all rights, on the first engine.
    pub async fn sql(&self, statement: &str) -> String {
        self.env.cluster.sql(0, statement).await.unwrap().trim().to_owned()
    }

    /// A candidate that is created in the second of its plain target's last write is refused.
    pub async fn next_second(&self) {
        let begun = self.sql("SELECT now()").await;
        let passed = eventually(WITHIN, "the next second", || async {
            let now = self.sql("SELECT now()").await;
            Ok(Seen::when(now != begun, now))
        });
        passed.await.unwrap();
    }

    pub async fn run_all(&self, statements: &[&str]) {
        for statement in statements {
            self.sql(statement).await;
        }
    }

    /// The exit code and the output of a command, whose own login has all rights.
    pub async fn run(&self, args: &[&str]) -> (Option<i32>, String) {
        self.run_as(self.env.cluster.members[0].login(), args).await
    }

    /// The same with this user and password.
    pub async fn run_as(&self, (user, password): (&str, &str), args: &[&str]) -> (Option<i32>, String) {
        let mut command = tokio::process::Command::new(paths::operator().unwrap());
        command.args(args).env("KUBECONFIG", self.env.control_plane.kubeconfig());
        command.env("CLICKHOUSE_URL", self.env.proxies[0].url());
        command.env("CLICKHOUSE_USER", user).env("CLICKHOUSE_PASSWORD", password);
        let output = command.output().await.unwrap();
        let [said, complained] = [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
        (output.status.code(), format!("{said}{complained}"))
    }

    /// The output of a command that must succeed.
    pub async fn command(&self, args: &[&str]) -> String {
        let (code, said) = self.run(args).await;
        assert_eq!(code, Some(0), "{args:?}\n{said}\n{:#?}", self.refused(&[]));
        said
    }

    /// Runs `rebuild` for this table of the shop.
    /// The command is `rebuild`, unless the first option is `backfill`.
    pub async fn rebuild(&self, table: &str, options: &[&str]) -> (Option<i32>, String) {
        let (command, options) = match options {
            ["backfill", rest @ ..] => ("backfill", rest),
            _ => ("rebuild", options),
        };
        let place = [command, table, "--database", SHOP, "-n", SHOP, "--cluster", "platform/analytics"];
        let risks = unavoidable_risk().map(|risk| vec!["--accept", risk]).unwrap_or_default();
        self.run(&[&place[..], &["--yes", "--max-pause", "60s", "--timeout", "4m"], &risks, options].concat())
            .await
    }

    pub async fn rebuilds(&self, table: &str, options: &[&str]) {
        let (code, said) = self.rebuild(table, options).await;
        assert_eq!(code, Some(0), "{table} {options:?}\n{said}\n{:#?}", self.refused(&[]));
    }

    /// Creates a TableRebuild into `<target>__pub_new` with these further fields, and returns its first status with an outcome.
    pub async fn apply_rebuild(&self, target: &str, fields: &Value) -> Value {
        let mut object = json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "TableRebuild", "metadata": {"name": target, "namespace": SHOP},
            "spec": {
                "clusterRef": {"name": CLUSTER_OBJECT, "namespace": PLATFORM}, "database": SHOP,
                "target": target, "candidate": format!("{target}__pub_new"), "maxPauseSeconds": 60,
            },
        });
        merge(&mut object["spec"], fields);
        let asked = fields["accept"].as_array().into_iter().flatten().cloned();
        object["spec"]["accept"] = asked.chain(unavoidable_risk().map(Value::from)).collect();
        self.env.apply(&object).await.unwrap();
        let ended = |it: &Value| it["status"]["outcome"].is_string().then(|| it["status"].clone());
        self.env.wait_for(Kind::Rebuild, SHOP, target, WITHIN, "an outcome", ended).await.unwrap()
    }

    pub async fn apply_until(&self, publication: Publication, outcome: &str) -> Value {
        self.env.apply(&publication.manifest()).await.unwrap();
        self.env.wait_outcome(SHOP, &publication.name, outcome, WITHIN).await.unwrap()
    }

    /// The statements that an engine has refused with none of these errors.
    fn refused(&self, expected: &[&str]) -> Vec<String> {
        let log = |member: &Member| std::fs::read_to_string(member.spec.dir.with_extension("log")).unwrap();
        let logs = String::from_iter(self.env.cluster.members.iter().map(log));
        let lacking: &[&str] = if is_lts() { &LACKING_ON_LTS } else { &[] };
        let is_expected =
            |line: &str| PROBES.iter().chain(lacking).chain(expected).any(|error| line.contains(error));
        logs.lines()
            .filter(|line| line.starts_with("REFUSED") && !is_expected(line))
            .map(str::to_owned)
            .collect()
    }

    pub fn assert_refused_only(&self, expected: &[&str]) {
        let refused = self.refused(expected);
        assert!(refused.is_empty(), "{refused:#?}");
    }
}
