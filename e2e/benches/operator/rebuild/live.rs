//! A table under inserts, and the ways to give it another key.

use std::time::{Duration, Instant};

use publication_e2e::error::{Context, Error};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use publication_e2e::writers::{FIRST_ID, Writer, Writers, is_late};
use publication_e2e::{Environment, Result};
use serde::Deserialize;
use serde_json::{Value, json};

use super::shape::Shape;
use super::{SOURCE, long};
use crate::bed::{DATABASE, SPACE};
use crate::figures::Figure;

pub const WITHIN: Duration = Duration::from_secs(1_800);
/// Two writers make 10 inserts a second.
const PACE: Duration = Duration::from_millis(200);

/// The highest values among the statements on a table, on any server.
#[derive(Deserialize)]
pub struct Peaks {
    pub statement_ms: f64,
    pub memory_mib: f64,
}

/// A table with the rows of the source, its writers, and an empty candidate.
pub struct Live<'a> {
    env: &'a Environment,
    pub name: String,
    shape: Shape,
    rows: u64,
    /// The target, with its database.
    old: String,
    /// The candidate, likewise.
    new: String,
    /// On shards, the suffix of the Distributed table over each of the two.
    all: &'static str,
    /// When the table was ready, in microseconds by the server's clock.
    ready: String,
    writers: Writers,
}

impl<'a> Live<'a> {
    pub async fn start(env: &'a Environment, shape: Shape, rows: u64, way: &str) -> Result<Self> {
        let name = format!("{shape:?}_{rows}_{way}").to_lowercase();
        let old = format!("{DATABASE}.{name}");
        let new = format!("{old}__pub_new");
        shape.create(env, &name, shape.old_key()).await?;
        let is_sharded = env.cluster.shards().len() > 1;
        let candidate = format!("{name}__pub_new");
        shape.create(env, &candidate, if is_sharded { shape.old_key() } else { shape.new_key() }).await?;
        let all = if is_sharded { "_all" } else { "" };
        for local in [&name, &candidate].into_iter().filter(|_| is_sharded) {
            let definition =
                format!("AS {old} ENGINE = Distributed(main, {DATABASE}, {local}, cityHash64(id))");
            env.cluster.sql_everywhere(&format!("CREATE TABLE {DATABASE}.{local}{all} {definition}")).await?;
        }
        let partitions =
            long(env, &format!("SELECT DISTINCT _partition_id FROM {DATABASE}.{SOURCE}")).await?;
        for id in partitions.lines() {
            long(env, &format!("ALTER TABLE {old} ATTACH PARTITION ID '{id}' FROM {DATABASE}.{SOURCE}"))
                .await?;
        }
        env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {old}")).await?;
        let writers =
            start_writers(env, &format!("{old}{all}"), &[("prefer_localhost_replica", "0")]).await?;
        let ready = long(env, "SELECT toUnixTimestamp64Micro(now64(6))").await?;
        Ok(Self { env, name, shape, rows, old, new, all, ready, writers })
    }

    async fn exchange(&self) -> Result<()> {
        let Self { old, new, .. } = self;
        let on = self.env.cluster.on_cluster(DATABASE).await?;
        self.env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {new} LIGHTWEIGHT")).await?;
        long(self.env, &format!("EXCHANGE TABLES {old} AND {new} {on}")).await.map(drop)
    }

    /// The time of the copy and of a checksum of each table.
    pub async fn copy_and_exchange(&self) -> Result<Duration> {
        let [old, new] = [&self.old, &self.new].map(|table| format!("{table}{}", self.all));
        let begun = Instant::now();
        long(
            self.env,
            &format!("INSERT INTO {new} SETTINGS max_partitions_per_insert_block = 0, distributed_foreground_insert = 1, parallel_distributed_insert_select = 0 SELECT * FROM {old}"),
        )
        .await?;
        let copy = begun.elapsed();
        self.exchange().await?;
        let begun = Instant::now();
        for table in [old, new] {
            long(self.env, &format!("SELECT count(), {} FROM {table}", self.shape.checksum())).await?;
        }
        Ok(copy + begun.elapsed())
    }

    /// A view forwards the rows from a time in the near future on. Once that has passed, the earlier rows are copied.
    pub async fn view_with_cut_off(&self) -> Result<()> {
        let Self { old, new, .. } = self;
        let on = self.env.cluster.on_cluster(DATABASE).await?;
        let cut = self.writers.clock() + 5;
        let view = format!(
            "CREATE MATERIALIZED VIEW {old}_view {on} TO {new} AS SELECT * FROM {old} WHERE at >= {cut}"
        );
        long(self.env, &view).await?;
        eventually(WITHIN, "the cut-off", || async { Ok(Seen::when(self.writers.clock() > cut, "earlier")) })
            .await?;
        long(self.env, &format!("INSERT INTO {new} SELECT * FROM {old} WHERE at < {cut}")).await?;
        self.exchange().await?;
        long(self.env, &format!("DROP VIEW {old}_view {on}")).await.map(drop)
    }

    /// Starts a rebuild, and returns while its pause is held open.
    pub async fn paused(self) -> Result<Writers> {
        let sealed = self.env.rule(
            Rule::new(Fault::HoldAnswer)
                .kind(StatementKind::Alter)
                .containing("__pub_new` MODIFY SETTING max_parts"),
        )?;
        create_rebuild(self.env, &self.name, json!({})).await?;
        sealed.reached(1, WITHIN).await?;
        Ok(self.writers)
    }

    pub async fn peaks(&self) -> Result<Peaks> {
        self.env.cluster.sql_everywhere("SYSTEM FLUSH LOGS").await?;
        let Self { name, ready, .. } = self;
        let query = format!(
            "SELECT toFloat64(max(query_duration_ms)) AS statement_ms, max(memory_usage) / 1048576 AS memory_mib \
             FROM clusterAllReplicas(main, system.query_log) WHERE position(query, '{name}') > 0 \
             AND toUnixTimestamp64Micro(event_time_microseconds) > {ready} FORMAT JSONEachRow"
        );
        serde_json::from_str(&long(self.env, &query).await?).context("the query log")
    }

    /// Counts the acknowledged rows that the new table lacks or has twice, and drops the tables.
    pub async fn judge(self, name: &str) -> Result<[Figure; 3]> {
        let (cluster, target) = (&self.env.cluster, &self.old);
        self.writers.acknowledged(10).await?;
        let written = self.writers.stop().await?;
        if !self.all.is_empty() {
            cluster.sql_everywhere(&format!("SYSTEM FLUSH DISTRIBUTED {target}{}", self.all)).await?;
        }
        cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {target} LIGHTWEIGHT")).await?;
        let [lost, doubled] = written.lost_and_doubled(cluster, target, 0).await?;
        let earlier =
            format!("SELECT {} FROM {target}{} WHERE id < {FIRST_ID}", self.shape.count(), self.all);
        if long(self.env, &earlier).await?.trim() != self.rows.to_string() {
            return Err(Error::other(target, "it lacks earlier rows"));
        }
        let mut doubled = doubled.len();
        if self.shape == Shape::Summing {
            let summed = format!("SELECT id FROM {target} WHERE id >= {FIRST_ID} AND hits > 1");
            doubled += long(self.env, &summed).await?.lines().count();
        }
        drop_tables(self.env, &self.name).await?;
        let late = lost.iter().filter(|id| is_late(**id)).count();
        let counts = [("lost on time", lost.len() - late), ("lost late", late), ("doubled", doubled)];
        Ok(counts.map(|(what, count)| Figure::new(format!("{name}, {what}"), "rows", count as f64)))
    }
}

pub async fn start_writers(
    env: &Environment,
    table: &str,
    settings: &'static [(&str, &str)],
) -> Result<Writers> {
    let each = env.cluster.members.iter().map(|it| Writer {
        client: it.client(),
        table: table.to_owned(),
        settings,
    });
    let writers = Writers::start(each.collect(), PACE);
    writers.acknowledged(10).await?;
    Ok(writers)
}

/// Their merges would slow down whatever is measured next.
pub async fn drop_tables(env: &Environment, prefix: &str) -> Result<()> {
    let own = format!(
        "SELECT name FROM system.tables WHERE database = '{DATABASE}' AND startsWith(name, '{prefix}')"
    );
    for table in env.cluster.sql(0, &own).await?.lines() {
        env.cluster.sql_everywhere(&format!("DROP TABLE {DATABASE}.{table} SYNC")).await?;
    }
    Ok(())
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    pause_milliseconds: Vec<f64>,
    #[serde(default)]
    pub mixed_reads_milliseconds: f64,
}

impl Status {
    pub fn pause_ms(&self) -> f64 {
        self.pause_milliseconds.iter().sum()
    }
}

fn object_name(target: &str) -> String {
    target.replace('_', "-")
}

pub fn manifest(target: &str, mut spec: Value) -> Value {
    spec["clusterRef"] = json!({"name": CLUSTER_OBJECT, "namespace": PLATFORM});
    spec["database"] = json!(DATABASE);
    spec["target"] = json!(target);
    spec["candidate"] = json!(format!("{target}__pub_new"));
    json!({
        "apiVersion": "clickhouse.dpone.dev/v1alpha1",
        "kind": "TableRebuild",
        "metadata": {"name": object_name(target), "namespace": SPACE},
        "spec": spec,
    })
}

pub async fn create_rebuild(env: &Environment, target: &str, spec: Value) -> Result<String> {
    env.control_plane.create(Kind::Rebuild, SPACE, manifest(target, spec)).await?;
    Ok(object_name(target))
}

/// The time is from creating the object to `Succeeded`.
pub async fn rebuild(env: &Environment, target: &str, spec: Value) -> Result<(Duration, Status)> {
    let begun = Instant::now();
    let name = create_rebuild(env, target, spec).await?;
    let status = succeeded(env, &name).await?;
    Ok((begun.elapsed(), status))
}

pub async fn succeeded(env: &Environment, name: &str) -> Result<Status> {
    let ended = |object: &Value| object["status"]["outcome"].is_string().then(|| object["status"].clone());
    let status = env.wait_for(Kind::Rebuild, SPACE, name, WITHIN, "an outcome", ended).await?;
    if status["outcome"] != "Succeeded" {
        return Err(Error::other(name, status));
    }
    serde_json::from_value(status).context("the status")
}
