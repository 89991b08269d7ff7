//! Servers that the operator has never seen, and the commands of somebody who sets them up.

use crate::commands::cli::text;
use crate::install::init::contains;
use crate::stage::{SOON, Stage, expect};
use publication_e2e::cluster::{ClickHouseCluster, ClusterSpec};
use publication_e2e::error::Context;
use publication_e2e::keeper_server::KeeperServer;
use publication_e2e::kubernetes::Kind;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::FaultProxy;
use publication_e2e::writers::{EVENTS, FIRST_ID, Writer, Writers, events};
use publication_e2e::{Result, paths};
use serde_json::json;
use std::process::{Output, Stdio};
use std::time::Duration;
use tokio::process::Command;

pub const ROWS: u64 = 2_000;

pub struct Newcomer<'a> {
    pub stage: &'a Stage,
    /// `init` reaches the first server through it.
    pub proxy: FaultProxy,
    pub cluster: ClickHouseCluster,
    pub keeper: KeeperServer,
    /// It does not exist at first.
    pub namespace: String,
}

impl<'a> Newcomer<'a> {
    /// The servers' configuration lacks the sections in `without`.
    pub async fn start(stage: &'a mut Stage, shards: &[usize], without: &[&str]) -> Result<Self> {
        // The stage's own PublicationCluster would be a second one that the namespace may use.
        stage
            .platform(|cluster| cluster["spec"]["access"][0]["namespaces"] = json!({"from": "Same"}))
            .await?;
        let namespace = format!("new-{}", stage.database);
        let keeper = KeeperServer::start(&stage.env.work.subdir(&format!("{namespace}-keeper"))?).await?;
        let mut spec = ClusterSpec::sharded(shards, keeper.address(), &stage.env.work.subdir(&namespace)?)?;
        spec.publisher = false;
        let removed: String = without.iter().flat_map(|name| ["<", name, " remove='1'/>"]).collect();
        for member in &spec.members {
            member.add_file("config.d/lacking.xml", &format!("<clickhouse>{removed}</clickhouse>"))?;
        }
        let cluster = ClickHouseCluster::start_spec(spec, stage.lane).await?;
        let proxy = FaultProxy::start(0, cluster.member(0)?.http()).await?;
        Ok(Self { stage, proxy, cluster, keeper, namespace })
    }

    /// Expects this exit code and these words, wherever lines break.
    pub async fn run(&self, line: &str, login: &[(&str, &str)], code: i32, words: &str) -> Result<Output> {
        let mut command = Command::new(paths::operator()?);
        command.args(line.split_whitespace()).args(["-n", &self.namespace]).stdin(Stdio::null());
        command
            .env_clear()
            .envs(login.iter().copied())
            .env("KUBECONFIG", self.stage.env.control_plane.kubeconfig());
        let output = command.kill_on_drop(true).output().await.context(line.to_owned())?;
        let said = text(&output);
        expect(&format!("exit code of {line}\n{said}"), &output.status.code(), &Some(code))?;
        contains(&Vec::from_iter(said.split_whitespace()).join(" "), words)?;
        Ok(output)
    }

    pub async fn init(&self, options: &str, code: i32, words: &str) -> Result<Output> {
        let (user, password) = self.cluster.member(0)?.login();
        let line = format!(
            "init --apply --url {} --clickhouse-cluster main --database shop {options}",
            self.proxy.url()
        );
        self.run(&line, &[("CLICKHOUSE_USER", user), ("CLICKHOUSE_PASSWORD", password)], code, words).await
    }

    /// `init` exits with 1 and these words, and changes nothing.
    pub async fn is_refused(&self, options: &str, words: &str) -> Result<Output> {
        let before = self.state().await?;
        let output = self.init(options, 1, words).await?;
        expect(&format!("after {options}"), &self.state().await?, &before)?;
        Ok(output)
    }

    /// It has no ClickHouse login, and names no cluster.
    pub async fn rebuild(&self, options: &str) -> Result<()> {
        self.run(&format!("rebuild {options} --yes --max-pause 60s --timeout 4m"), &[], 0, "").await.map(drop)
    }

    pub async fn kubectl(&self, line: &str) -> Result<String> {
        self.stage.env.control_plane.kubectl(line.split(' ').chain(["-n", &self.namespace])).await
    }

    pub async fn password(&self, secret: &str) -> Result<String> {
        self.kubectl(&format!("get secret {secret} -o go-template={{{{.data.password|base64decode}}}}")).await
    }

    /// Everything that `init` could create or change, and the tables that a rebuild would replace.
    pub async fn state(&self) -> Result<Vec<String>> {
        let mut state = vec![
            self.kubectl(&format!("get namespace {} --ignore-not-found -o name", self.namespace)).await?,
            self.kubectl("get secrets -o jsonpath={.items[*].metadata.resourceVersion}").await?,
            self.kubectl("get publicationclusters -o jsonpath={.items[*].spec}").await?,
        ];
        for member in &self.cluster.members {
            for query in [
                "SHOW ACCESS",
                "SHOW DATABASES",
                "SELECT name, uuid FROM system.tables WHERE database = 'shop' OR engine = 'KeeperMap' ORDER BY name",
            ] {
                state.push(member.sql(query).await?);
            }
        }
        Ok(state)
    }

    /// Creates `shop.events`, with all rows in the first shard.
    pub async fn events(&self, engine: &str) -> Result<()> {
        self.cluster.sql_everywhere("CREATE DATABASE IF NOT EXISTS shop").await?;
        self.cluster
            .create_table("shop", "events", &format!("({EVENTS}) ENGINE = {engine} ORDER BY id"))
            .await?;
        self.cluster.sql(0, &format!("INSERT INTO shop.events {}", events(ROWS))).await.map(drop)
    }

    /// Changes the key while a client inserts on each server, and finds every row on each.
    pub async fn rebuilds_under_inserts(&self) -> Result<()> {
        let writers = self.cluster.members.iter().map(|member| Writer {
            client: member.client(),
            table: "shop.events".to_owned(),
            settings: &[],
        });
        let writers = Writers::start(writers.collect(), Duration::from_secs(1));
        writers.acknowledged(2).await?;
        self.rebuild("shop.events --order-by user_id,at").await?;
        writers.acknowledged(2).await?;
        writers.stop().await?.exactly_once(&self.cluster, "shop.events").await?;
        let first_rows = format!("SELECT count(), uniqExact(id) FROM shop.events WHERE id < {FIRST_ID}");
        self.everywhere_gives(&first_rows, &format!("{ROWS}\t{ROWS}")).await?;
        let key = "SELECT sorting_key FROM system.tables WHERE database = 'shop' AND name = 'events'";
        self.everywhere_gives(key, "user_id, at").await
    }

    pub async fn everywhere_gives(&self, query: &str, wanted: &str) -> Result<()> {
        for member in &self.cluster.members {
            eventually(SOON, &format!("{query} gives {wanted}"), || async {
                let found = member.sql(query).await?;
                Ok(Seen::when(found.trim() == wanted, found))
            })
            .await?;
        }
        Ok(())
    }

    /// Removes the objects while their servers still run.
    pub async fn leave(self) -> Result<()> {
        let plane = &self.stage.env.control_plane;
        plane.forget_publications().await?;
        plane.delete(Kind::Cluster, &self.namespace, "clickhouse").await?;
        plane.wait_gone(Kind::Cluster, &self.namespace, "clickhouse", SOON).await
    }
}
