//! One measured run, by hand or by the operator. Both get `BENCH_THREADS` threads.

use std::time::Instant;

use publication_e2e::cluster::{PUBLISHER, query};
use publication_e2e::{Environment, Result};
use serde_json::{Value, json};

use super::cost::Run;
use super::estimates::Estimates;
use super::object::{Status, create_rebuild, follow};
use super::{REBUILDER, number};
use crate::bed::chosen;
use crate::figures::Figure;

pub fn threads() -> Result<u64> {
    chosen("BENCH_THREADS", 4)
}

/// The switch comes between the copy and the checksums, and is not measured.
pub async fn by_hand(
    env: &Environment,
    copy: &str,
    switch: impl Future<Output = Result<()>>,
    checksums: &[String],
) -> Result<Run> {
    let (threads, comment) = (threads()?.to_string(), uuid::Uuid::new_v4().to_string());
    let settings = [
        ("max_threads", threads.as_str()),
        ("max_insert_threads", threads.as_str()),
        ("log_comment", comment.as_str()),
    ];
    let first = env.cluster.member(0)?;
    let begun = Instant::now();
    query(0, first.http(), first.login(), copy, &settings).await?;
    let copying = begun.elapsed();
    switch.await?;
    let begun = Instant::now();
    for checksum in checksums {
        query(0, first.http(), first.login(), checksum, &settings).await?;
    }
    Ok(Run { wall: copying + begun.elapsed(), condition: format!("log_comment = '{comment}'") })
}

pub struct Rebuild {
    pub run: Run,
    pub status: Status,
    estimates: Estimates,
}

/// Measures from creating the object to `Succeeded`.
pub async fn by_operator(env: &Environment, target: &str, mut spec: Value) -> Result<Rebuild> {
    const NOW: &str = "SELECT toUnixTimestamp64Micro(now64(6))";
    spec["maxThreads"] = json!(threads()?);
    let from = number(env, NOW).await?;
    let (begun, mut estimates) = (Instant::now(), Estimates::default());
    let name = create_rebuild(env, target, spec).await?;
    let status = follow(env, &name, |status| estimates.note(begun.elapsed(), status)).await?;
    let wall = begun.elapsed();
    let until = number(env, NOW).await?;
    // The DDL worker has no user, and only the operator sends it statements during this time.
    let condition = format!(
        "(hasAny([user, initial_user], ['{PUBLISHER}', '{REBUILDER}']) OR startsWith(query, '/* ddl_entry=')) \
         AND toUnixTimestamp64Micro(query_start_time_microseconds) BETWEEN {from} AND {until}"
    );
    Ok(Rebuild { run: Run { wall, condition }, status, estimates })
}

impl Rebuild {
    /// The figures that come from its status.
    pub fn figures(&self, name: &str, pause_goal_ms: f64) -> Vec<Figure> {
        let mut figures =
            vec![Figure::new(format!("{name}, pause"), "ms", self.status.pause_ms()).goal(pause_goal_ms)];
        let mixed_ms = self.status.mixed_reads_milliseconds;
        if mixed_ms > 0.0 {
            figures.push(Figure::new(format!("{name}, mixed reads, at most"), "ms", mixed_ms));
        }
        figures.extend(self.estimates.figures(name));
        figures
    }
}
