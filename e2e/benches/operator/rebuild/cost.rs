//! What a run has cost the servers, by their query logs and part logs.

use std::time::{Duration, Instant};

use publication_e2e::error::{Context, Error};
use publication_e2e::{Environment, Result};
use serde::Deserialize;

use super::{WITHIN, long, number};
use crate::bed::DATABASE;
use crate::figures::{Figure, ms};

/// The processor time in a row of either log.
pub const CPU_MS: &str =
    "(ProfileEvents['UserTimeMicroseconds'] + ProfileEvents['SystemTimeMicroseconds']) / 1000";
const PROFILE_EVENTS: &str = "<clickhouse><profiles><default><log_profile_events>1</log_profile_events></default></profiles></clickhouse>";
/// A replicated table looks for a merge after each insert and each merge, so it has found none if it rests this long.
const QUIET: Duration = Duration::from_millis(1_500);
const LOOK_EVERY: Duration = Duration::from_millis(500);

pub async fn enable_logs(env: &mut Environment) -> Result<()> {
    for index in 0..env.cluster.members.len() {
        let member = env.cluster.member(index)?;
        member.spec.add_file("users.d/profile_events.xml", PROFILE_EVENTS)?;
        env.kill_member(index).await?;
        env.restart_member(index).await?;
    }
    Ok(())
}

pub struct Run {
    pub wall: Duration,
    /// Selects its queries in the query log, with their parts on other servers.
    pub condition: String,
}

#[derive(Deserialize)]
pub struct Queries {
    pub cpu_ms: f64,
    pub longest_ms: f64,
    pub memory_mib: f64,
}

impl Run {
    /// Its rows of the query logs, to follow FROM.
    pub fn logged(&self) -> String {
        format!(
            "clusterAllReplicas(main, system.query_log) WHERE type != 'QueryStart' AND {}",
            self.condition
        )
    }

    /// Flushes the logs first.
    pub async fn queries(&self, env: &Environment) -> Result<Queries> {
        env.cluster.sql_everywhere("SYSTEM FLUSH LOGS").await?;
        let query = format!(
            "SELECT sum({CPU_MS}) AS cpu_ms, toFloat64(max(query_duration_ms)) AS longest_ms, \
             max(memory_usage) / 1048576 AS memory_mib FROM {} FORMAT JSONEachRow",
            self.logged()
        );
        let queries: Queries = serde_json::from_str(&long(env, &query).await?).context("the query log")?;
        if queries.cpu_ms > 0.0 {
            Ok(queries)
        } else {
            Err(Error::other("the query log", "it has no processor time"))
        }
    }
}

pub struct Cost {
    wall_ms: f64,
    pub queries: Queries,
    merges_ms: f64,
}

impl Cost {
    /// Waits for the merges of the new table, which has this name by now. Its writers must have stopped.
    pub async fn settled(env: &Environment, run: &Run, table: &str) -> Result<Self> {
        settle(env, table).await?;
        let queries = run.queries(env).await?;
        let merges = format!(
            "SELECT sum({CPU_MS}) FROM clusterAllReplicas(main, system.part_log) WHERE event_type IN ('MergeParts', 'MutatePart') \
             AND table_uuid GLOBAL IN (SELECT uuid FROM system.tables WHERE database = '{DATABASE}' AND name = '{table}')"
        );
        Ok(Self { wall_ms: ms(run.wall), queries, merges_ms: number(env, &merges).await? })
    }

    pub fn figures(&self, name: &str) -> [Figure; 3] {
        [
            ("wall time", self.wall_ms),
            ("CPU of queries", self.queries.cpu_ms),
            ("CPU of merges", self.merges_ms),
        ]
        .map(|(what, value)| Figure::new(format!("{name}, {what}"), "ms", value))
    }

    /// The goal is a multiple of the processor time of the queries by hand.
    pub fn against(&self, name: &str, by_hand: &Self, goal: f64) -> [Figure; 5] {
        let [wall, queries, merges] = self.figures(name);
        let [longest, memory] = self.queries.peaks(name);
        [
            wall.against(by_hand.wall_ms),
            queries.against(by_hand.queries.cpu_ms).goal_times(goal),
            merges.against(by_hand.merges_ms),
            longest.against(by_hand.queries.longest_ms),
            memory.against(by_hand.queries.memory_mib),
        ]
    }
}

impl Queries {
    pub fn peaks(&self, name: &str) -> [Figure; 2] {
        [
            Figure::new(format!("{name}, longest statement"), "ms", self.longest_ms),
            Figure::new(format!("{name}, peak query memory"), "MiB", self.memory_mib),
        ]
    }
}

/// Waits until no merge is queued or running, and the number of parts stays the same.
async fn settle(env: &Environment, table: &str) -> Result<()> {
    let count = |from: &str, condition: &str| {
        format!(
            "SELECT count() FROM clusterAllReplicas(main, system.{from}) \
             WHERE database = '{DATABASE}' AND table = '{table}' AND {condition}"
        )
    };
    // A merge stays in the queue while it runs.
    let (merges, parts) = (count("replication_queue", "type = 'MERGE_PARTS'"), count("parts", "active"));
    let begun = Instant::now();
    let (mut quiet_since, mut last) = (begun, None);
    while begun.elapsed() < WITHIN {
        let resting_parts =
            if number(env, &merges).await? > 0.0 { None } else { Some(long(env, &parts).await?) };
        if resting_parts.is_none() || resting_parts != last {
            (quiet_since, last) = (Instant::now(), resting_parts);
        } else if quiet_since.elapsed() >= QUIET {
            return Ok(());
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Err(Error::other(table, "its merges do not settle"))
}
