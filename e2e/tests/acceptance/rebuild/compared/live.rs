//! A rebuild under a writer, and the rows that it must end with.

use super::builds::Build;
use crate::rebuild::bed::LONG;
use crate::rebuild::trial::{Table, Trial, has_outcome, same_rows};
use crate::stage::expect;
use publication_e2e::Result;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Installed, Rule, StatementKind};
use publication_e2e::writers::{EVENTS, FIRST_ID, Writer, Writers};
use serde_json::{Value, json};
use std::time::Duration;

/// Only OPTIMIZE merges its parts. The rows of [`Trial::insert_ids`] and those of the writer share one partition.
pub const PLAIN: Table = Table {
    columns: EVENTS,
    engine: "MergeTree",
    keys: "PARTITION BY toYear(at) ORDER BY (id, user_id) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1",
};
pub const REPLACING: Table = Table { engine: "ReplacingMergeTree", ..PLAIN };
pub const REORDERED: &str = "PARTITION BY toYear(at) ORDER BY (user_id, id)";
pub const MERGE: &str = "OPTIMIZE TABLE {table} FINAL SETTINGS optimize_throw_if_noop = 1";
const PACE: Duration = Duration::from_millis(500);

impl Trial<'_> {
    /// Inserts one part.
    pub(super) async fn insert_ids(&self, first: u64, count: u64) -> Result<()> {
        let rows =
            format!("SELECT number, number % 7, toDateTime('2026-02-01') FROM numbers({first}, {count})");
        self.sql(&format!("INSERT INTO {{table}} (id, user_id, at) {rows}")).await.map(drop)
    }

    /// Inserts three parts of this many rows, and gives the name of the second.
    pub(super) async fn insert_three_parts(&self, rows: u64) -> Result<String> {
        for part in 0..3 {
            self.insert_ids(part * rows, rows).await?;
        }
        Ok(self.sql(&format!("SELECT _part FROM {{table}} WHERE id = {rows}")).await?.trim().to_owned())
    }

    /// Starts a writer into the table with this suffix.
    pub(super) async fn keep_inserting(&self, suffix: &str) -> Result<Writers> {
        let table = format!("{}.{}{suffix}", self.stage.database, self.target);
        let client = self.stage.env.cluster.member(0)?.client();
        let writers = Writers::start(vec![Writer { client, table, settings: &[] }], PACE);
        writers.acknowledged(1).await?;
        Ok(writers)
    }

    /// Waits until the query gives 1.
    pub async fn until_true(&self, query: &str) -> Result<()> {
        eventually(LONG, query, || async {
            let found = self.sql(query).await?;
            Ok(Seen::when(found.trim() == "1", found))
        })
        .await
    }

    /// Allows the switch, and returns while this statement of it is held on its way.
    pub async fn switch_until(&self, kind: StatementKind, text: &str) -> Result<Installed> {
        let rule = Rule::new(Fault::HoldRequest).kind(kind).containing(&self.candidate).containing(text);
        let held = self.stage.env.rule(rule.containing(&self.stage.database))?;
        tokio::select! {
            status = self.switch() => expect("the outcome before the held statement", &status?, &Value::Null)?,
            reached = held.reached(1, LONG * 2) => reached?,
        }
        Ok(held)
    }
}

pub struct Live<'a> {
    trial: &'a Trial<'a>,
    writers: Writers,
    /// The candidate's definitions before the start.
    wanted: Vec<String>,
}

impl<'a> Live<'a> {
    pub async fn start(trial: &'a Trial<'a>, build: Build, spec: Value) -> Result<Self> {
        let wanted = trial.definitions(&trial.candidate).await?;
        let writers = trial.keep_inserting("").await?;
        build.start(trial, spec).await?;
        Ok(Self { trial, writers, wanted })
    }

    pub async fn caught_up(trial: &'a Trial<'a>, build: Build, spec: Value) -> Result<Self> {
        let live = Self::start(trial, build, spec).await?;
        let status = trial.caught_up().await?;
        expect(&format!("the outcome in {status}"), &status["outcome"], &Value::Null)?;
        Ok(live)
    }

    /// Waits until the operator has copied a row that the writer inserts from now on.
    pub async fn next_round(&self) -> Result<()> {
        let last = self.trial.sql("SELECT max(id) FROM {table}").await?;
        self.writers.all_get_in().await?;
        self.trial.wake().await?;
        self.trial.until_true(&format!("SELECT max(id) > {} FROM {{table}}__pub_new", last.trim())).await
    }

    /// The target's rows apart from the writer's. Their number shows that the case has done what it meant to.
    pub async fn rows(&self, count: usize) -> Result<String> {
        let rows = self.read().await?;
        expect("the old table's rows", &rows.lines().count(), &count)?;
        Ok(rows)
    }

    async fn read(&self) -> Result<String> {
        let query =
            format!("SELECT id, cityHash64(*) FROM {{table}} WHERE id < {FIRST_ID} SETTINGS final = 1");
        self.trial.sql(&query).await
    }

    /// The old table has this many [`Self::rows`] now, and the new one must have the same after the switch.
    pub async fn switches_with(self, count: usize) -> Result<()> {
        let rows = self.rows(count).await?;
        self.trial.change(json!({"suspend": false})).await?;
        self.trial.switch().await?;
        self.ends_with(&rows).await
    }

    /// The rebuild succeeds, and the new table has these [`Self::rows`] and each of the writer's once.
    pub async fn ends_with(self, rows: &str) -> Result<()> {
        let (trial, stage) = (self.trial, self.trial.stage);
        has_outcome(&trial.outcome().await?, &["Succeeded"])?;
        same_rows(0, self.read().await?.lines(), rows.lines())?;
        self.writers.all_get_in().await?;
        let table = format!("{}.{}", stage.database, trial.target);
        self.writers.stop().await?.exactly_once(&stage.env.cluster, &table).await?;
        trial.ends_as(&self.wanted).await
    }
}
