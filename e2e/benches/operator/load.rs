//! `publish` from a query, a CSV file and a Parquet file, each beside the same INSERT by hand.

use std::process::Stdio;
use std::time::{Duration, Instant};

use bytes::Bytes;
use publication_e2e::cluster::SHARDED;
use publication_e2e::error::{Context, Error};
use publication_e2e::{Environment, Result, paths};
use tokio::process::Command;

use crate::bed::{self, DATABASE, SPACE};
use crate::figures::{Figure, ms, percentile};
use crate::idle::memory;

const COLUMNS: &str = "id UInt64, day Date, price Decimal(9, 2), name String";
/// How much longer than by hand the load may take, apart from the publication.
const QUERY_GOAL: f64 = 1.1;
const FILE_GOAL: f64 = 1.5;
const MEMORY_GOAL: f64 = 64.0;

pub async fn measure() -> Result<Vec<Figure>> {
    let env = bed::start_dropping("load", 2, false).await?;
    env.cluster.create_database(DATABASE).await?;
    for table in ["orders", "by_hand"] {
        env.cluster
            .create_table(DATABASE, table, &format!("({COLUMNS}) ENGINE = {SHARDED} ORDER BY id"))
            .await?;
    }
    let rows = bed::sized(10_000_000, 1_000);
    let select = |rows: usize| {
        format!(
            "SELECT number AS id, toDate('2026-01-01') + number % 365 AS day, \
             CAST(toDecimal64(number % 100000, 2) / 100, 'Decimal(9, 2)') AS price, \
             concat('name ', toString(number % 1000)) AS name FROM numbers({rows})"
        )
    };
    let (query, few) = (select(rows), select(1));
    let insert = format!("INSERT INTO {DATABASE}.by_hand SETTINGS insert_deduplicate = 0");
    let mut sources =
        vec![("query", "--query", query.clone(), Bytes::from(format!("{insert} {query}")), QUERY_GOAL)];
    for (name, format) in [("CSV file", "CSVWithNames"), ("Parquet file", "Parquet")] {
        // Other writers store a day as Parquet's DATE, which ClickHouse does only for a Date32.
        let export = format!("SELECT * REPLACE (toDate32(day) AS day) FROM ({query}) FORMAT {format}");
        let data = post(&env, export.into()).await?;
        let file = env.work.write(format, &data)?.display().to_string();
        let by_hand = [format!("{insert} FORMAT {format}\n").as_bytes(), &data].concat();
        sources.push((name, "--file", file, by_hand.into(), FILE_GOAL));
    }
    let mut figures = Vec::new();
    for (name, flag, source, by_hand, goal) in sources {
        let (mut times, mut hands, mut empty, mut peak) = (Vec::new(), Vec::new(), Vec::new(), 0.0_f64);
        for _ in 0..bed::sized(3, 1) {
            // Once to replace the large table, whose DROP is no part of the least that a publication costs.
            publish(&env, ["--query", &few]).await?;
            empty.push(publish(&env, ["--query", &few]).await?.0);
            let begun = Instant::now();
            post(&env, by_hand.clone()).await?;
            hands.push(ms(begun.elapsed()));
            env.cluster.sql(0, &format!("TRUNCATE TABLE {DATABASE}.by_hand")).await?;
            let (took, used) = publish(&env, [flag, &source]).await?;
            times.push(took);
            peak = peak.max(used);
            if env.cluster.counts(DATABASE, "orders").await? != [rows as u64; 2] {
                return Err(Error::other(name, "the table lacks rows"));
            }
        }
        let (hand, empty) = (percentile(&hands, 0.5)?, percentile(&empty, 0.5)?);
        let name = format!("{rows} rows from a {name}");
        figures
            .push(Figure::new(&name, "ms", percentile(&times, 0.5)?).against(hand).goal(hand * goal + empty));
        figures.push(Figure::new(format!("{name}: memory"), "MiB", peak).goal(MEMORY_GOAL));
    }
    Ok(figures)
}

/// A statement whose data or answer need not be text.
async fn post(env: &Environment, body: Bytes) -> Result<Bytes> {
    let member = env.cluster.member(0)?;
    let (user, password) = member.login();
    let request =
        http::Request::post("/").header("X-ClickHouse-User", user).header("X-ClickHouse-Key", password);
    let answer = publication_e2e::http::send(member.http(), request.body(body).context("a request")?).await?;
    if !answer.status().is_success() {
        return Err(Error::other("a statement by hand", String::from_utf8_lossy(answer.body())));
    }
    Ok(answer.into_body())
}

/// The time of the whole command, and its peak memory.
async fn publish(env: &Environment, source: [&str; 2]) -> Result<(f64, f64)> {
    let (member, mut command) = (env.cluster.member(0)?, Command::new(paths::operator()?));
    let (user, password) = member.login();
    command.args(["publish", "-n", SPACE, "--cluster", "platform/analytics"]);
    command.args(["--database", DATABASE, "--target", "orders"]).args(source);
    command
        .env("KUBECONFIG", env.control_plane.kubeconfig())
        .env("CLICKHOUSE_URL", format!("http://{}", member.http()));
    command.env("CLICKHOUSE_USER", user).env("CLICKHOUSE_PASSWORD", password);
    let begun = Instant::now();
    let child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .context("publish")?;
    let (pid, mut peak) = (child.id().context("a process")?.cast_signed(), 0.0);
    // The kernel keeps the peak, so the last reading covers the load, which ends long before the command.
    let watch = async {
        loop {
            peak = memory(pid, "VmHWM:").unwrap_or(peak);
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let output = tokio::select! {
        output = child.wait_with_output() => output.context("publish")?,
        never = watch => never,
    };
    match output.status.success() {
        true => Ok((ms(begun.elapsed()), peak)),
        false => Err(Error::other("publish", String::from_utf8_lossy(&output.stderr))),
    }
}
