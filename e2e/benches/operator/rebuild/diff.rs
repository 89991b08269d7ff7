//! `diff` of two large tables: equal, with ten changed rows, and with every row changed. By hand is one checksum of each table.

use std::process::Stdio;
use std::time::{Duration, Instant};

use publication_e2e::cluster::CLUSTER;
use publication_e2e::error::Context;
use publication_e2e::{Environment, Error, Result, paths};
use serde_json::{Value, json};
use tokio::process::Command;

use super::live::drop_tables;
use super::shape::{OLD_KEY, Shape, sizes};
use super::source::{self, SOURCE};
use super::{long, named, number};
use crate::bed::{self, DATABASE};
use crate::figures::{Figure, ms, percentile, printed};
use crate::idle::memory;

const TABLES: [&str; 2] = ["compared_old", "compared_new"];
const CHANGED: u64 = 10;
/// The figures of equal tables and of ten changed rows are medians.
const RUNS: usize = 3;
const GOAL_TIMES_IF_EQUAL: f64 = 1.3;
const GOAL_TIMES_IF_CHANGED: f64 = 4.0;
const GOAL_SHARE_OF_RELADIFF: f64 = 0.1;
const COMMAND_MIB_MAX: f64 = 100.0;
const QUERY_MIB_MAX: f64 = 2_048.0;

pub async fn measure() -> Result<Vec<Figure>> {
    let env = &bed::servers("diff", vec![1]).await?;
    env.cluster.create_database(DATABASE).await?;
    let mut figures = Vec::new();
    for shape in Shape::selected(&[Shape::MergeTree, Shape::Hits, Shape::Logs, Shape::Json])? {
        for rows in if shape.is_wide() { shape.sizes()? } else { sizes(&[100])? } {
            source::load(env, shape.source(), rows).await?;
            for table in TABLES {
                source::create(env, shape, table).await?;
                source::attach_to(env, &format!("{DATABASE}.{table}")).await?;
            }
            figures.extend(printed(
                compare(env, &named(&format!("diff of {shape:?}"), rows), shape, rows).await?,
            ));
            drop_tables(env, "compared").await?;
            drop_tables(env, SOURCE).await?;
        }
    }
    let most = "SELECT max(memory_usage) / 1048576 FROM system.query_log WHERE startsWith(query_id, 'diff-')";
    env.cluster.member(0)?.flush_query_log().await?;
    figures.push(
        Figure::new("diff: most memory of a query", "MiB", number(env, most).await?).goal(QUERY_MIB_MAX),
    );
    Ok(figures)
}

async fn compare(env: &Environment, name: &str, shape: Shape, rows: u64) -> Result<Vec<Figure>> {
    let [old, new] = TABLES.map(|table| format!("{DATABASE}.{table}"));
    let mut figures = Vec::new();
    let mut peak_mib = 0.0_f64;
    for (case, changed, goal) in
        [("equal", 0, GOAL_TIMES_IF_EQUAL), ("ten changed", CHANGED, GOAL_TIMES_IF_CHANGED)]
    {
        for (second, table) in [&old, &new].into_iter().enumerate() {
            // Each new key gets another time in each table.
            let values = format!(
                "{rows} + number * {}, 1, toDateTime(1767225600 + {second}) FROM numbers({changed})",
                rows / CHANGED
            );
            long(env, &format!("INSERT INTO {table} ({OLD_KEY}, at) SELECT {values}")).await?;
        }
        let (mut ours, mut by_hand) = (Vec::new(), Vec::new());
        for _ in 0..if shape.is_wide() { 1 } else { RUNS } {
            let begun = Instant::now();
            for table in [&old, &new] {
                long(env, &format!("SELECT {} FROM {table}", shape.checksum())).await?;
            }
            by_hand.push(ms(begun.elapsed()));
            let run = diff(env, &[&old, &new], &json!({"changed": changed, "atLeast": false})).await?;
            ours.push(ms(run.wall));
            peak_mib = peak_mib.max(run.peak_mib);
        }
        let ours = percentile(&ours, 0.5)?;
        figures.push(
            Figure::new(format!("{name}: {case}"), "ms", ours)
                .against(percentile(&by_hand, 0.5)?)
                .goal_times(goal),
        );
        if !shape.is_wide() {
            let figure = Figure::new(format!("{name}: {case}, beside reladiff"), "ms", ours);
            figures
                .push(figure.against(ms(reladiff(env, changed).await?)).goal_times(GOAL_SHARE_OF_RELADIFF));
        }
    }
    long(env, &format!("CREATE VIEW {new}_later AS SELECT * REPLACE (at + 7 AS at) FROM {new}")).await?;
    let run =
        diff(env, &[&old, &format!("{new}_later"), "--key", OLD_KEY], &json!({"atLeast": true})).await?;
    figures.push(Figure::new(format!("{name}: all changed"), "ms", ms(run.wall)));
    figures.push(
        Figure::new(format!("{name}: command's peak memory"), "MiB", peak_mib.max(run.peak_mib))
            .goal(COMMAND_MIB_MAX),
    );
    Ok(figures)
}

pub(super) struct Run {
    wall: Duration,
    /// It is sampled, and leaves out the program's file.
    peak_mib: f64,
}

/// Fails unless the report of the table has these fields.
pub(super) async fn diff(env: &Environment, arguments: &[&str], expected: &Value) -> Result<Run> {
    let server = env.cluster.member(0)?;
    let (user, password) = server.login();
    let mut command = Command::new(paths::operator()?);
    command.arg("diff").args(arguments).args(["-o", "json", "--show", "10", "--clickhouse-cluster", CLUSTER]);
    command
        .env("CLICKHOUSE_URL", format!("http://{}", server.http()))
        .env("CLICKHOUSE_USER", user)
        .env("CLICKHOUSE_PASSWORD", password);
    let begun = Instant::now();
    let child = command.stdout(Stdio::piped()).kill_on_drop(true).spawn().context("diff")?;
    let pid = child.id().and_then(|id| i32::try_from(id).ok()).context("the id of diff")?;
    let (mut ended, mut peak_mib) = (std::pin::pin!(child.wait_with_output()), 0.0);
    let output = loop {
        tokio::select! {
            output = &mut ended => break output.context("diff")?,
            () = tokio::time::sleep(Duration::from_millis(20)) => peak_mib = memory(pid, "RssAnon:").unwrap_or(0.0).max(peak_mib),
        }
    };
    let wall = begun.elapsed();
    let report: Value = serde_json::from_slice(&output.stdout).context("the report of diff")?;
    let table = &report["tables"][0];
    if report["verdict"] == "CouldNotTell"
        || expected.as_object().into_iter().flatten().any(|(field, value)| table[field] != *value)
    {
        return Err(Error::other("diff", report));
    }
    Ok(Run { wall, peak_mib })
}

/// It gets the unique key that it needs, and prints a line for each side of a changed row.
async fn reladiff(env: &Environment, changed: u64) -> Result<Duration> {
    let server = env.cluster.member(0)?;
    let (user, password) = server.login();
    let address = format!("clickhouse://{user}:{password}@127.0.0.1:{}/{DATABASE}", server.spec.tcp_port);
    let program =
        paths::existing(paths::root().join(".tools/venv-reladiff/bin/reladiff"), "tools/setup reladiff")?;
    let mut command = Command::new(program);
    command.args([&address, TABLES[0], &address, TABLES[1]]);
    command.args(["--algorithm", "hashdiff", "-k", "id", "-c", "user_id", "-c", "at", "--threads", "2"]);
    let begun = Instant::now();
    let lines = paths::output(&mut command, None).await?.lines().count() as u64;
    if lines != 2 * changed {
        return Err(Error::other("reladiff", format!("it printed {lines} lines")));
    }
    Ok(begun.elapsed())
}
