//! A new sorting key for a table that takes inserts: by a TableRebuild, and by the two usual recipes.

use std::time::{Duration, Instant};

use publication_e2e::cluster::query;
use publication_e2e::error::{Context, Error};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::writers::{EVENTS, FIRST_ID, Writer, Writers, events, is_late};
use publication_e2e::{Environment, Result, demo};
use serde_json::{Value, json};

use crate::bed::{self, DATABASE, SPACE, sized};
use crate::figures::{Figure, ms};
use crate::idle::memory;

const SOURCE: &str = "source";
const WITHIN: Duration = Duration::from_secs(1_800);
/// Two writers make 10 inserts a second.
const PACE: Duration = Duration::from_millis(200);

pub async fn measure() -> Result<Vec<Figure>> {
    let mut env = bed::start("rebuild", 2, false).await?;
    let mut figures = Vec::new();
    env.cluster.table_with_rows(DATABASE, "other", 1, 0).await?;
    demo::allow_rebuilds(&env).await?;
    for millions in [10, 100] {
        let rows = (millions * sized(1_000_000, 100)) as u64;
        create(&env, SOURCE, "id").await?;
        long(&env, &format!("INSERT INTO {DATABASE}.{SOURCE} {}", events(rows))).await?;
        long(&env, &format!("OPTIMIZE TABLE {DATABASE}.{SOURCE} FINAL SETTINGS alter_sync = 2")).await?;
        let name = |what: &str| format!("rebuild, {millions} million: {what}");

        let table = Live::start(&env, &format!("copied_{millions}")).await?;
        let by_hand = table.copy_and_exchange().await?;
        figures.extend(table.judge(&name("copy"), rows).await?);

        let table = Live::start(&env, &format!("viewed_{millions}")).await?;
        table.view_with_cut_off().await?;
        figures.extend(table.judge(&name("view"), rows).await?);

        let table = Live::start(&env, &format!("rebuilt_{millions}")).await?;
        let (time, pause_ms) = table.rebuild().await?;
        figures.extend(table.judge(&name("operator"), rows).await?.map(|figure| figure.goal(0.0)));
        figures.extend([
            Figure::new(name("time"), "ms", ms(time)).against(ms(by_hand)).goal_times(1.5),
            Figure::new(name("longest pause"), "ms", pause_ms).goal(2_000.0),
            Figure::new(name("peak memory"), "MiB", memory(env.operator(0)?.process().pid(), "VmHWM:")?),
        ]);
        env.cluster.sql_everywhere(&format!("DROP TABLE {DATABASE}.{SOURCE} SYNC")).await?;
    }
    Ok(figures)
}

async fn create(env: &Environment, table: &str, key: &str) -> Result<()> {
    let engine = "ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')";
    let definition = format!("({EVENTS}) ENGINE = {engine} PARTITION BY toYYYYMM(at) ORDER BY ({key})");
    env.cluster.create_table(DATABASE, table, &definition).await
}

/// Without the time limit of other statements.
async fn long(env: &Environment, statement: &str) -> Result<String> {
    let first = env.cluster.member(0)?;
    query(0, first.http(), first.login(), statement, &[]).await
}

/// A table with the rows of the source, its writers, and an empty candidate.
struct Live<'a> {
    env: &'a Environment,
    name: String,
    /// The target and the candidate, with their database.
    tables: [String; 2],
    writers: Writers,
}

impl<'a> Live<'a> {
    async fn start(env: &'a Environment, name: &str) -> Result<Self> {
        let tables = [format!("{DATABASE}.{name}"), format!("{DATABASE}.{name}__pub_new")];
        create(env, name, "id").await?;
        create(env, &format!("{name}__pub_new"), "user_id, at").await?;
        for month in 202_601..=202_603 {
            long(
                env,
                &format!("ALTER TABLE {} ATTACH PARTITION {month} FROM {DATABASE}.{SOURCE}", tables[0]),
            )
            .await?;
        }
        env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {}", tables[0])).await?;
        let each = env.cluster.members.iter();
        let each =
            each.map(|member| Writer { client: member.client(), table: tables[0].clone(), settings: &[] });
        let writers = Writers::start(each.collect(), PACE);
        writers.acknowledged(10).await?;
        Ok(Self { env, name: name.to_owned(), tables, writers })
    }

    async fn exchange(&self) -> Result<()> {
        let ([old, new], on) = (&self.tables, self.env.cluster.on_cluster(DATABASE).await?);
        self.env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {new} LIGHTWEIGHT")).await?;
        long(self.env, &format!("EXCHANGE TABLES {old} AND {new} {on}")).await.map(drop)
    }

    /// The time of the copy and of a checksum of each table.
    async fn copy_and_exchange(&self) -> Result<Duration> {
        let ([old, new], begun) = (&self.tables, Instant::now());
        long(self.env, &format!("INSERT INTO {new} SELECT * FROM {old}")).await?;
        let copy = begun.elapsed();
        self.exchange().await?;
        let begun = Instant::now();
        for table in &self.tables {
            long(self.env, &format!("SELECT count(), sum(cityHash64(*)) FROM {table}")).await?;
        }
        Ok(copy + begun.elapsed())
    }

    /// A view forwards the rows from a time in the near future on. Once that has passed, the earlier rows are copied.
    async fn view_with_cut_off(&self) -> Result<()> {
        let ([old, new], on) = (&self.tables, self.env.cluster.on_cluster(DATABASE).await?);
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

    /// From creating the object to `Succeeded`, and the longest pause.
    async fn rebuild(&self) -> Result<(Duration, f64)> {
        let name = self.name.replace('_', "-");
        let manifest = json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1",
            "kind": "TableRebuild",
            "metadata": {"name": name, "namespace": SPACE},
            "spec": {
                "clusterRef": {"name": CLUSTER_OBJECT, "namespace": PLATFORM}, "database": DATABASE,
                "target": self.name, "candidate": format!("{}__pub_new", self.name),
            },
        });
        let begun = Instant::now();
        self.env.control_plane.create(Kind::Rebuild, SPACE, manifest).await?;
        let ended =
            |object: &Value| object["status"]["outcome"].is_string().then(|| object["status"].clone());
        let status = self.env.wait_for(Kind::Rebuild, SPACE, &name, WITHIN, "an outcome", ended).await?;
        if status["outcome"] != "Succeeded" {
            return Err(Error::other(name, status));
        }
        let pauses = status["pauseMilliseconds"].as_array().into_iter().flatten().filter_map(Value::as_f64);
        Ok((begun.elapsed(), pauses.reduce(f64::max).context("a pause")?))
    }

    /// Counts the acknowledged rows that the new table lacks or has twice, and drops the tables.
    async fn judge(self, name: &str, rows: u64) -> Result<[Figure; 3]> {
        let (cluster, target) = (&self.env.cluster, &self.tables[0]);
        self.writers.acknowledged(10).await?;
        let written = self.writers.stop().await?;
        cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {target} LIGHTWEIGHT")).await?;
        let [lost, doubled] = written.lost_and_doubled(cluster, target, 0).await?;
        if long(self.env, &format!("SELECT count() FROM {target} WHERE id < {FIRST_ID}")).await?.trim()
            != rows.to_string()
        {
            return Err(Error::other(target, "it lacks earlier rows"));
        }
        // Their merges would slow down whatever is measured next.
        let own = format!(
            "SELECT name FROM system.tables WHERE database = '{DATABASE}' AND startsWith(name, '{}')",
            self.name
        );
        for table in cluster.sql(0, &own).await?.lines() {
            cluster.sql_everywhere(&format!("DROP TABLE {DATABASE}.{table} SYNC")).await?;
        }
        let late = lost.iter().filter(|id| is_late(**id)).count();
        let counts = [("lost on time", lost.len() - late), ("lost late", late), ("doubled", doubled.len())];
        Ok(counts.map(|(what, count)| Figure::new(format!("{name}, {what}"), "rows", count as f64)))
    }
}
