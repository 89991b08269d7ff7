//! `import` of one partition of wide rows that takes an insert every second, at two sizes.
//! By hand is one `INSERT … SELECT FROM remote()`, and a checksum on each side.

use std::cell::Cell;
use std::time::{Duration, Instant};

use publication_e2e::cluster::CLUSTER;
use publication_e2e::{Error, Result};
use tokio::sync::Mutex;

use crate::bed::{self, DATABASE};
use crate::figures::{Figure, ms, printed};
use crate::import::{ASK, Sides, long};

/// A row has about 500 bytes before compression.
const COLUMNS: &str = "(id UInt64, at DateTime, user_id UInt32, kind LowCardinality(String), url String, agent String, payload String, \
    tags Array(UInt32), amount Float64)";
const VALUES: &str = "number, 1767225600 + intDiv(number, 100), intHash32(number) % 1000000, toString(number % 20), \
    concat('https://shop.example/products/', hex(sipHash128(number % 100000))), repeat(concat('agent ', toString(number % 300), ' '), 10), \
    repeat(hex(sipHash128(number)), 8), range(number % 16), number / 7";
const ROW_BYTES: u64 = 500;
const INSERTED_ROWS: u64 = 1_000;

const GOAL_PAUSE_MS: f64 = 5_000.0;
const GOAL_PERCENT_IN_PAUSE: f64 = 2.0;

pub async fn measure() -> Result<Vec<Figure>> {
    let (rows, mut figures) = (bed::chosen("BENCH_ROWS", bed::sized(10_000_000, 400_000))?, Vec::new());
    for engine in ["MergeTree", "ReplacingMergeTree"] {
        for rows in [rows / 10, rows] {
            figures.extend(printed(one_table(engine, rows).await?));
        }
    }
    Ok(figures)
}

async fn one_table(engine: &str, rows: u64) -> Result<Vec<Figure>> {
    let sides = Sides::start(1).await?;
    let (old, new) = (sides.source.member(0)?, sides.env.cluster.member(0)?);
    let insert = async |first: u64, count: u64| {
        long(old, &format!("INSERT INTO events SELECT {VALUES} FROM numbers({first}, {count})")).await
    };
    long(old, &format!("CREATE TABLE events {COLUMNS} ENGINE = {engine} ORDER BY id")).await?;
    insert(0, rows).await?;
    long(
        new,
        &format!(
            "CREATE TABLE by_hand ON CLUSTER {CLUSTER} {COLUMNS} ENGINE = Replicated{engine} ORDER BY id"
        ),
    )
    .await?;
    sides.settled_cpu_ms().await?;
    let ((user, password), begun) = (old.login(), Instant::now());
    let remote =
        format!("remote('127.0.0.1:{}', {DATABASE}.events, '{user}', '{password}')", old.spec.tcp_port);
    long(new, &format!("INSERT INTO by_hand SELECT * FROM {remote}")).await?;
    sides.require_equal("events", "by_hand").await?;
    let by_hand = ms(begun.elapsed());
    long(new, &format!("DROP TABLE by_hand ON CLUSTER {CLUSTER} SYNC")).await?;

    // The writer holds the lock during each insert.
    let (next, is_stopped) = (Cell::new(rows), Mutex::new(false));
    let write = async {
        loop {
            let stopped = is_stopped.lock().await;
            if !*stopped {
                insert(next.replace(next.get() + INSERTED_ROWS), INSERTED_ROWS).await?;
            }
            drop(stopped);
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    let stop = async || {
        *is_stopped.lock().await = true;
        insert(next.get(), INSERTED_ROWS).await.map(drop)
    };
    let import = async {
        let copy = sides.import(&[], async || Ok(())).await?;
        Ok::<_, Error>((copy, sides.import(&["--finish", "--stop-writers", ASK], stop).await?))
    };
    let (copy, finish) = tokio::select! {
        runs = import => runs?,
        failed = write => return failed,
    };
    sides.require_equal("events", "events").await?;

    let megabytes = (rows * ROW_BYTES) as f64 / 1e6;
    let name = format!("import of {megabytes} MB of {engine}");
    let percent =
        |field: &str| finish.report["tables"][0][field].as_f64().unwrap_or(f64::NAN) * 100.0 / rows as f64;
    Ok(vec![
        Figure::new(format!("{name}: first copy"), "ms", ms(copy.wall)).against(by_hand).goal_times(1.0),
        Figure::new(format!("{name}: its rate"), "MB/s", megabytes / copy.wall.as_secs_f64()),
        Figure::new(format!("{name}: --finish"), "ms", ms(finish.wall)),
        Figure::new(format!("{name}: rows that --finish copies"), "%", percent("copiedRows")),
        Figure::new(format!("{name}: of these in the pause"), "%", percent("copiedRowsInPause"))
            .goal(GOAL_PERCENT_IN_PAUSE),
        Figure::new(format!("{name}: writers stop"), "ms", ms(finish.pause)).goal(GOAL_PAUSE_MS),
        Figure::new(format!("{name}: estimate of that"), "ms", finish.estimate_ms()),
    ])
}
