//! `import` of one large table and of many small ones, from a server without Keeper.
//! By hand is one `INSERT … SELECT FROM remote()`, and a checksum on each side.

use std::process::Stdio;
use std::time::{Duration, Instant};

use publication_e2e::cluster::{CLUSTER, ClickHouseCluster, Client, ClusterSpec, Lane, query};
use publication_e2e::error::Context;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Environment, Error, Result, paths};
use serde_json::Value;
use tokio::process::Command;

use crate::bed::{self, DATABASE, SPACE};
use crate::figures::{Figure, ms};
use crate::idle::memory;
use crate::rebuild::cost::{self, CPU_MS};

const DAYS: u64 = 30;
const COLUMNS: &str = "(id UInt64, user_id UInt32, at DateTime, cents UInt32)";
const KEYS: &str = "PARTITION BY toDate(at) ORDER BY (user_id, at)";
const FIRST_SECOND: u64 = 1_767_225_600;
const SETTLES_WITHIN: Duration = Duration::from_secs(900);
/// The command for `--stop-writers`. It returns when the benchmark has removed the file.
pub const ASK: &str = "touch asked; while [ -e asked ]; do sleep 0.02; done";

const GOAL_TIMES_BY_HAND: f64 = 1.3;
const GOAL_PAUSE_SHARE: f64 = 0.1;
const GOAL_PAUSE_BESIDE_MS: f64 = 5_000.0;
const GOAL_SMALL_TABLES_MS: f64 = 300_000.0;
const GOAL_SMALL_TABLES_PAUSE_MS: f64 = 20_000.0;
const COMMAND_MIB_MAX: f64 = 100.0;

pub async fn measure() -> Result<Vec<Figure>> {
    let rows = bed::chosen("BENCH_ROWS", bed::sized(100_000_000, 30_000))?;
    let sides = Sides::start(1).await?;
    let (old, new) = (sides.source.member(0)?, sides.env.cluster.member(0)?);
    long(old, &format!("CREATE TABLE events {COLUMNS} ENGINE = MergeTree {KEYS}")).await?;
    let at = format!("{FIRST_SECOND} + intDiv(number * {DAYS} * 86400, {rows})");
    let values = format!("number, intHash32(number) % 1000000, {at}, intHash32(number + 1) % 10000");
    long(old, &format!("INSERT INTO events SELECT {values} FROM numbers({rows})")).await?;

    let engine = format!("ON CLUSTER {CLUSTER} {COLUMNS} ENGINE = ReplicatedMergeTree {KEYS}");
    long(new, &format!("CREATE TABLE by_hand {engine}")).await?;
    let (cpu, begun) = (sides.settled_cpu_ms().await?, Instant::now());
    let (user, password) = old.login();
    let remote =
        format!("remote('127.0.0.1:{}', {DATABASE}.events, '{user}', '{password}')", old.spec.tcp_port);
    long(new, &format!("INSERT INTO by_hand SELECT * FROM {remote}")).await?;
    sides.require_equal("events", "by_hand").await?;
    let (wall_by_hand, cpu_by_hand) = (ms(begun.elapsed()), sides.settled_cpu_ms().await? - cpu);
    long(new, &format!("DROP TABLE by_hand ON CLUSTER {CLUSTER} SYNC")).await?;

    let cpu = sides.settled_cpu_ms().await?;
    let copy = sides.import(&[], async || Ok(())).await?;
    print_costliest(&sides.env, copy.wall).await?;
    let copy_cpu = sides.settled_cpu_ms().await? - cpu + copy.cpu_ms;
    let last_rows = format!(
        "INSERT INTO events SELECT {rows} + number, 1, {FIRST_SECOND} + {DAYS} * 86400 - 1, 1 FROM numbers(1000)"
    );
    let finish = sides
        .import(&["--finish", "--stop-writers", ASK], async || long(old, &last_rows).await.map(drop))
        .await?;
    sides.require_equal("events", "events").await?;

    let name = format!("import of {rows} rows");
    let pause_goal = ms(copy.wall) * GOAL_PAUSE_SHARE + GOAL_PAUSE_BESIDE_MS;
    Ok(vec![
        Figure::new(format!("{name}: first copy"), "ms", ms(copy.wall)).against(wall_by_hand),
        Figure::new(format!("{name}: its processor time"), "ms", copy_cpu)
            .against(cpu_by_hand)
            .goal_times(GOAL_TIMES_BY_HAND),
        Figure::new(format!("{name}: --finish"), "ms", ms(finish.wall)),
        Figure::new(format!("{name}: writers stop"), "ms", ms(finish.pause)).goal(pause_goal),
        Figure::new(format!("{name}: command's peak memory"), "MiB", copy.peak_mib.max(finish.peak_mib))
            .goal(COMMAND_MIB_MAX),
    ])
}

pub async fn small_tables() -> Result<Vec<Figure>> {
    let tables = bed::chosen("BENCH_TABLES", bed::sized(200, 3))?;
    let sides = Sides::start(2).await?;
    let old = sides.source.member(0)?;
    for table in 0..tables {
        let rows = format!("SELECT number, {table}, {FIRST_SECOND} + number, 1 FROM numbers(1000)");
        long(old, &format!("CREATE TABLE small_{table} {COLUMNS} ENGINE = MergeTree {KEYS} AS {rows}"))
            .await?;
    }
    let last_row = format!("INSERT INTO small_0 VALUES (1000, 0, {FIRST_SECOND}, 1)");
    let run = sides
        .import(&["--finish", "--stop-writers", ASK], async || long(old, &last_row).await.map(drop))
        .await?;
    print_costliest(&sides.env, run.pause).await?;
    sides.require_equal("merge('^small_')", "merge('^small_')").await?;
    let name = format!("import of {tables} small tables");
    Ok(vec![
        Figure::new(&name, "ms", ms(run.wall)).goal(GOAL_SMALL_TABLES_MS),
        Figure::new(format!("{name}: writers stop"), "ms", ms(run.pause)).goal(GOAL_SMALL_TABLES_PAUSE_MS),
        Figure::new(format!("{name}: estimate of that"), "ms", run.estimate_ms()),
        Figure::new(format!("{name}: command's peak memory"), "MiB", run.peak_mib).goal(COMMAND_MIB_MAX),
    ])
}

/// Prints the queries on which the first new server has spent most time during the last `time`.
async fn print_costliest(env: &Environment, time: Duration) -> Result<()> {
    env.cluster.member(0)?.flush_query_log().await?;
    let costliest = format!(
        "WITH replaceRegexpAll(normalizeQuery(query), '`[^`]*`', 'T') AS text \
         SELECT count(), sum(query_duration_ms), round(sum({CPU_MS})) AS cpu, sum(ProfileEvents['ZooKeeperTransactions']), user, \
         any(left(text, 200)) FROM system.query_log WHERE type = 'QueryFinish' AND event_time >= now() - {} \
         GROUP BY user, left(text, 100) ORDER BY cpu DESC LIMIT 8",
        time.as_secs() + 1
    );
    println!("queries\tms\tCPU ms\tKeeper requests\tuser\n{}", env.cluster.sql(0, &costliest).await?);
    Ok(())
}

/// The source is dropped first, because its data is in the environment's directory.
pub struct Sides {
    pub source: ClickHouseCluster,
    pub env: Environment,
}

#[derive(Default)]
pub struct Run {
    pub report: Value,
    pub wall: Duration,
    /// It lasts from the request to stop the writers to the command's end.
    pub pause: Duration,
    /// These two are sampled. The memory leaves out the program's file.
    cpu_ms: f64,
    peak_mib: f64,
}

impl Run {
    pub fn estimate_ms(&self) -> f64 {
        self.report["estimatedPauseSeconds"].as_f64().unwrap_or_default() * 1_000.0
    }
}

impl Sides {
    pub async fn start(replicas: usize) -> Result<Self> {
        let mut env = bed::servers("import", vec![replicas]).await?;
        cost::enable_logs(&mut env).await?;
        let env = bed::with_operator(env, false).await?;
        env.cluster.create_database(DATABASE).await?;
        bed::as_after_init(&env).await?;
        let spec = ClusterSpec::alone(&env.work.subdir("source")?)?;
        let source = ClickHouseCluster::start_spec(spec, Lane::V25_8).await?;
        source.create_database(DATABASE).await?;
        Ok(Self { source, env })
    }

    /// Waits until no server merges, and gives the processor time that the servers of both sides have used so far.
    pub async fn settled_cpu_ms(&self) -> Result<f64> {
        let mut total = 0.0;
        for server in self.source.members.iter().chain(&self.env.cluster.members) {
            let busy =
                "SELECT (SELECT count() FROM system.merges) + (SELECT count() FROM system.replication_queue)";
            eventually(SETTLES_WITHIN, "the merges end", || async {
                // One merge may follow another after a moment.
                let before = server.sql(busy).await?;
                tokio::time::sleep(Duration::from_secs(1)).await;
                Ok(Seen::when(before.trim() == "0" && server.sql(busy).await? == before, before))
            })
            .await?;
            total += bed::cpu_ms(server.pid()?)?;
        }
        Ok(total)
    }

    pub async fn require_equal(&self, old: &str, new: &str) -> Result<()> {
        let checksum = |table| format!("SELECT count(), sum(cityHash64(*)) FROM {table}");
        let theirs = long(self.source.member(0)?, &checksum(old)).await?;
        for server in &self.env.cluster.members {
            let ours = long(server, &checksum(new)).await?;
            if ours != theirs {
                return Err(Error::other(new, format!("the source has {theirs}, and the copy {ours}")));
            }
        }
        Ok(())
    }

    /// `stop_writers` runs when the command asks for that.
    pub async fn import(
        &self,
        arguments: &[&str],
        stop_writers: impl AsyncFn() -> Result<()>,
    ) -> Result<Run> {
        let (old, new) = (self.source.member(0)?, self.env.cluster.member(0)?);
        let mut command = Command::new(paths::operator()?);
        command.args(["import", DATABASE, "-n", SPACE, "--cluster", &format!("{PLATFORM}/{CLUSTER_OBJECT}")]);
        command
            .args(arguments)
            .args(["-o", "json"])
            .env("CLICKHOUSE_CLUSTER", CLUSTER)
            .env("KUBECONFIG", self.env.control_plane.kubeconfig());
        for (prefix, server) in [("CLICKHOUSE_FROM", old), ("CLICKHOUSE", new)] {
            command.env(format!("{prefix}_URL"), format!("http://{}", server.http()));
            command.env(format!("{prefix}_USER"), server.login().0);
            command.env(format!("{prefix}_PASSWORD"), server.login().1);
        }
        command.current_dir(self.env.work.path()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let (begun, asked) = (Instant::now(), self.env.work.join("asked"));
        let child = command.kill_on_drop(true).spawn().context("import")?;
        let pid = child.id().and_then(|id| i32::try_from(id).ok()).context("the id of import")?;
        let mut ended = std::pin::pin!(child.wait_with_output());
        let (mut run, mut stopped) = (Run::default(), None);
        let output = loop {
            tokio::select! {
                output = &mut ended => break output.context("import")?,
                () = tokio::time::sleep(Duration::from_millis(20)) => {}
            }
            run.peak_mib = memory(pid, "RssAnon:").unwrap_or(0.0).max(run.peak_mib);
            run.cpu_ms = bed::cpu_ms(pid).unwrap_or(run.cpu_ms);
            if asked.exists() {
                stopped = Some(Instant::now());
                stop_writers().await?;
                std::fs::remove_file(&asked).context("answer import")?;
            }
        };
        if !output.status.success() {
            return Err(Error::other("import", String::from_utf8_lossy(&output.stderr)));
        }
        run.report = serde_json::from_slice(&output.stdout).context("the report")?;
        Ok(Run { wall: begun.elapsed(), pause: stopped.map(|it| it.elapsed()).unwrap_or_default(), ..run })
    }
}

/// Runs a statement in the database, without the time limit of other statements.
pub async fn long(server: &Client, statement: &str) -> Result<String> {
    query(server.index, server.http(), server.login(), statement, &[("database", DATABASE)]).await
}
