//! Generated rebuilds against a model that computes the right rows without a server. `REBUILD_SEEDS=1..201` plays more seeds.

mod change;
mod definition;
mod expected;
mod filter;
mod history;
mod merge;
mod theme;

use super::PAUSED;
use super::bed::LONG;
use super::trial::{Table, Trial, error_names, has_outcome, play_all, same_rows};
use crate::seeds::chosen_seeds;
use crate::stage::{Stage, expect};
use change::Change;
use definition::{Definition, EXPIRED_DAY, Row};
use expected::{Conflict, Expected};
use filter::Filter;
use history::{History, Moment};
use publication_e2e::error::Context;
use publication_e2e::proxy::{Fault, FaultProxy, Rule, StatementKind};
use publication_e2e::{Error, Result};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::Value;

const QUICK: &str = "1..4";

// proves: Y-1, Y-3, Y-5, Y-11, Y-18
pub async fn seeds(s: &mut Stage) -> Result<()> {
    let seeds = chosen_seeds("REBUILD_SEEDS", QUICK)?.into_iter();
    s.allow_rebuilds(|_| {}).await?;
    play_all(s, seeds.map(|seed| (format!("seed_{seed}"), seed)), async |trial, seed| {
        // The statements of hundreds of seeds would fill the memory.
        trial.stage.env.proxies.iter().for_each(FaultProxy::clear_log);
        let scenario = Scenario::generate(seed);
        scenario.play(trial).await.map_err(|error| Error::other(error.to_string(), &scenario))
    })
    .await
}

struct Scenario {
    change: Change,
    history: History,
    /// The writes during the copy arrive after this chunk.
    held_chunk: usize,
    expected: Expected,
}

impl Scenario {
    fn generate(seed: u64) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let (mut change, history) = theme::draw(seed, &mut random);
        let held_chunk = if change.spec["maxChunkRows"].is_null() { 1 } else { random.random_range(1..=3) };
        let expected = match Filter::generate(seed, &change, &history, &mut random) {
            Some(filter) => {
                change.copy_only(&filter.sql());
                Expected::of(&change, &filter.select(&history))
            }
            None => Expected::of(&change, &history),
        };
        Self { change, history, held_chunk, expected }
    }

    async fn play(&self, trial: &Trial<'_>) -> Result<()> {
        let Change { old, new, .. } = &self.change;
        trial
            .create(
                Table { columns: &old.columns_sql(), engine: old.engine.sql(), keys: &old.keys_sql() },
                Table { columns: &new.columns_sql(), engine: new.engine.sql(), keys: &new.keys_sql() },
            )
            .await?;
        let target = trial.definitions(&trial.target).await?;
        let candidate = trial.definitions(&trial.candidate).await?;
        let status = self.rebuild(trial).await?;
        let verdict = if status["outcome"] == "Succeeded" {
            self.judge_success(trial).await.and(trial.ends_as(&candidate).await)
        } else {
            self.judge_stop(trial, &status).await.and(trial.ends_as(&target).await)
        };
        verdict.map_err(|error| Error::other(format!("{error}\nstatus"), status))
    }

    /// Sends every write, also if the rebuild stops early. Gives its last status.
    async fn rebuild(&self, trial: &Trial<'_>) -> Result<Value> {
        self.write(trial, Moment::BeforeTheCopy).await?;
        let chunk = trial.hold_chunk(self.held_chunk)?;
        trial.start(self.change.spec.clone()).await?;
        trial.copied_until(&chunk).await?;
        let written = self.write(trial, Moment::DuringTheCopy).await;
        chunk.remove();
        written?;

        trial.caught_up().await?;
        self.write(trial, Moment::CaughtUp).await?;

        let pause = Rule::new(Fault::HoldRequest).kind(StatementKind::Update).containing(PAUSED);
        let pause = trial.stage.env.rule(pause.containing(&trial.target))?;
        tokio::select! {
            status = trial.switch() => drop(status?),
            reached = pause.reached(1, LONG * 2) => reached?,
        }
        let written = self.write(trial, Moment::BeforeThePause).await;
        pause.remove();
        written?;
        trial.outcome().await
    }

    async fn write(&self, trial: &Trial<'_>, moment: Moment) -> Result<()> {
        let members = trial.stage.env.cluster.members.len();
        for write in self.history.writes.iter().filter(|write| write.moment == moment) {
            trial.sql_on(write.replica % members, &write.statement).await?;
        }
        Ok(())
    }

    async fn judge_success(&self, trial: &Trial<'_>) -> Result<()> {
        let Some(rows) = &self.expected.rows else {
            return Err(Error::other("the rebuild succeeded", "it had to stop"));
        };
        let new = &self.change.new;
        let certain = |row: Row| {
            if !self.expected.joins_sums {
                return row;
            }
            let mut certain = new.identity(&row);
            certain.extend(row.into_iter().filter(|(name, _)| ["amount", "users"].contains(name)));
            certain
        };
        self.compare(trial, new, rows, certain).await.context("the rebuild succeeded")
    }

    async fn judge_stop(&self, trial: &Trial<'_>, status: &Value) -> Result<()> {
        let old = &self.change.old;
        let rows = merge::visible(old, &self.history.kept);
        self.compare(trial, old, &rows, |row| row).await.context("the rebuild stopped")?;
        let conflicts = &self.expected.conflicts;
        if conflicts.is_empty() {
            return Err(Error::other("a harmless change was refused", &status["error"]["message"]));
        }
        if !conflicts.contains(&Conflict::UnsupportedEngines) {
            has_outcome(status, &["Failed"])?;
        }
        let is_named = conflicts.iter().any(|conflict| match conflict {
            Conflict::UnsupportedEngines => error_names(status, "MergeTree"),
            Conflict::Deduplication => error_names(status, "Deduplication"),
            Conflict::TiedRows => error_names(status, "version"),
            Conflict::JoinedCollapsingRows => {
                ["Collapsing", "cancel"].iter().any(|word| error_names(status, word))
            }
            Conflict::Split { column } => error_names(status, column),
        });
        expect(&format!("one of {conflicts:?} in {}", status["error"]["message"]), &is_named, &true)
    }

    /// Compares the `certain` values of the rows that no TTL may remove, on every replica.
    async fn compare(
        &self,
        trial: &Trial<'_>,
        table: &Definition,
        wanted: &[Row],
        certain: impl Fn(Row) -> Row,
    ) -> Result<()> {
        let has_ttl = self.change.old.has_ttl || table.has_ttl;
        let stays = |row: &Row| !has_ttl || row["day"] != EXPIRED_DAY;
        for (member, answer) in trial.read_everywhere(&table.select_sql()).await?.iter().enumerate() {
            let found = answer.lines().map(|line| table.parse(line)).filter(stays).map(&certain);
            same_rows(member, found, wanted.iter().filter(|row| stays(row)).cloned().map(&certain))?;
        }
        Ok(())
    }
}

impl std::fmt::Display for Scenario {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Change { old, new, spec } = &self.change;
        writeln!(f, "\nold: {old}\nnew: {new}\nspec: {spec}")?;
        writeln!(
            f,
            "may succeed: {}; may stop for: {:?}",
            self.expected.rows.is_some(),
            self.expected.conflicts
        )?;
        writeln!(f, "history, with the copy held after chunk {}:", self.held_chunk)?;
        for write in &self.history.writes {
            writeln!(f, "  {:?}, replica {}: {}", write.moment, write.replica, write.statement)?;
        }
        Ok(())
    }
}
