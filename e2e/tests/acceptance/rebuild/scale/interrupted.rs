//! An interruption costs a chunk, however much was copied before it. `REBUILD_ONLY=summing` plays one engine.

use super::query_log::{Work, at_most, now};
use super::{NEW, OLD, load, rows, succeeds_with};
use crate::rebuild::bed::USER;
use crate::rebuild::trial::{Table, Trial, is_selected};
use crate::stage::{SOON, Stage};
use futures::future::try_join_all;
use publication_e2e::error::Context;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::Installed;
use publication_e2e::{Error, Result};
use serde_json::json;

const ENGINES: [(&str, &str); 3] = [
    ("plain", "MergeTree"),
    ("replacing", "ReplacingMergeTree(amount)"),
    ("summing", "SummingMergeTree(amount)"),
];
const CHUNK: u64 = 1024;
/// Chunks before the first kill. Reading them again would exceed [`READ_PER_KILL`].
const HEAD_START: usize = 24;
/// Up to three chunks are copied, proved in both tables or undone between two kills.
const READ_PER_KILL: u64 = 16 * CHUNK;

#[derive(Clone, Copy, PartialEq)]
pub enum Victim {
    Statement,
    Server,
    Operator,
}

/// One engine's rebuild. They run side by side, since the operator waits out each unanswered statement.
struct Run {
    name: &'static str,
    candidate: Vec<String>,
    /// Keeps the copy from running ahead of the others.
    held: Installed,
    last_kill: Option<u64>,
    kills: u64,
}

// proves: Y-2, Y-3
pub async fn resumes(s: &mut Stage, victims: &[Victim]) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let kills = victims.len() as u64;
    let selected = ENGINES.into_iter().filter(|(name, _)| is_selected(name));
    let mut runs = try_join_all(selected.map(|(name, engine)| Run::start(s, name, engine, kills))).await?;
    runs.first().context("the engines that REBUILD_ONLY selects")?;
    for &victim in victims {
        try_join_all(runs.iter().map(|run| run.has_resumed(s))).await?;
        try_join_all(runs.iter_mut().map(|run| run.enter_next_chunk(s, victim))).await?;
        match victim {
            Victim::Statement => {}
            Victim::Server => {
                s.env.kill_member(0).await?;
                s.env.restart_member(0).await?;
            }
            Victim::Operator => {
                s.env.operator(0)?.kill9().await?;
                s.env.operator(0)?.restart().await?;
            }
        }
    }
    try_join_all(runs.iter().map(|run| async { run.finish(s).await.context(run.name) })).await.map(drop)
}

/// The copy must outlast the head start, and three chunks for each kill.
fn row_count(kills: u64) -> u64 {
    (HEAD_START as u64 + 3 * kills + 2) * CHUNK
}

impl Run {
    async fn start(s: &Stage, name: &'static str, engine: &str, kills: u64) -> Result<Self> {
        let trial = Trial::new(s, name);
        // A chunk takes half a second, so that it can be caught running.
        let columns = &format!("{}, pace UInt8 MATERIALIZED sleepEachRow(0.0005)", NEW.columns);
        let fine = |table: Table| format!("{} SETTINGS index_granularity = 128", table.keys);
        trial
            .create(Table { engine, keys: &fine(OLD), ..OLD }, Table { columns, engine, keys: &fine(NEW) })
            .await?;
        load(&trial, &rows(row_count(kills))).await?;
        let candidate = trial.definitions(&trial.candidate).await?;
        let held = trial.hold_chunk(HEAD_START)?;
        trial.start(json!({"maxChunkRows": CHUNK})).await?;
        Ok(Self { name, candidate, held, last_kill: None, kills })
    }

    /// Waits for a chunk to land, and judges the work since the last kill.
    async fn has_resumed(&self, s: &Stage) -> Result<()> {
        let trial = Trial::new(s, self.name);
        if let Some(status) = trial.copied_until(&self.held).await? {
            return Err(Error::other(format!("{}: the copy ended before the last kill", self.name), status));
        }
        let Some(killed) = self.last_kill else {
            // A killed server loses the entries that it has not flushed.
            return s.env.cluster.sql_everywhere("SYSTEM FLUSH LOGS").await;
        };
        let work = Work::since(&trial, killed).await?;
        at_most(&format!("{}: rows read around one kill", self.name), work.read_rows, READ_PER_KILL)
    }

    /// Lets the copy go on until a chunk is running, and kills that statement if it is the victim.
    async fn enter_next_chunk(&mut self, s: &Stage, victim: Victim) -> Result<()> {
        let trial = Trial::new(s, self.name);
        let action =
            if victim == Victim::Statement { "KILL QUERY" } else { "SELECT 1 FROM system.processes" };
        let statement =
            format!("{action} WHERE user = '{USER}' AND position(query, '{}') > 0", trial.chunk_statement());
        self.held.remove();
        eventually(SOON, &format!("{}: a running chunk", self.name), || async {
            Ok(Seen::when(!trial.sql(&statement).await?.is_empty(), "none"))
        })
        .await?;
        // The second, because the first may still be sent before the kill.
        self.held = trial.hold_chunk(2)?;
        self.last_kill = Some(now(&trial).await?);
        Ok(())
    }

    async fn finish(&self, s: &Stage) -> Result<()> {
        self.has_resumed(s).await?;
        self.held.remove();
        let trial = Trial::new(s, self.name);
        let count = row_count(self.kills);
        succeeds_with(&trial, &rows(count)).await?;
        trial.ends_as(&self.candidate).await?;
        let work = Work::of(&trial).await?;
        at_most("rows written", work.written_rows, count + self.kills * CHUNK)?;
        at_most("rows read by one statement", work.largest_read, READ_PER_KILL)
    }
}
