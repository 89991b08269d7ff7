//! A client that adds and updates rows, on each server in turn.

use super::tables::{Engine, MONTHS, Shape, Tables, Variant};
use crate::rebuild::trial::Trial;
use publication_e2e::{Error, Result};
use rand::rngs::StdRng;
use rand::seq::IteratorRandom;
use rand::{RngExt, SeedableRng};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;
use tokio::sync::{Mutex, Notify, watch};

const FIRST_IDS: u64 = 90;
const FIRST_INSERTS: u64 = 3;
const PACE: Duration = Duration::from_millis(1500);
const PAUSED_TABLE: i32 = 252;

pub struct Writer<'a> {
    trial: &'a Trial<'a>,
    tables: &'a Tables,
    /// How many inserts have been answered, even with a refusal.
    answered: watch::Sender<u64>,
    hurry: Notify,
    /// It is locked during an insert.
    is_stopped: Mutex<bool>,
    /// The acknowledged new ids that were not updated since, each with the number of its insert.
    added: RefCell<BTreeMap<u64, u64>>,
    first_safe_insert: Cell<u64>,
}

impl<'a> Writer<'a> {
    pub fn new(trial: &'a Trial<'a>, tables: &'a Tables) -> Self {
        Self {
            trial,
            tables,
            answered: watch::Sender::new(0),
            hurry: Notify::new(),
            is_stopped: Mutex::new(false),
            added: RefCell::new((0..FIRST_IDS).map(|id| (id, 0)).collect()),
            first_safe_insert: Cell::new(0),
        }
    }

    /// The rows that are there before the client starts.
    pub fn first_inserts(&self) -> Vec<String> {
        let rows = Vec::from_iter((0..FIRST_IDS).map(|id| (id, 1, 1)));
        rows.chunks((FIRST_IDS / FIRST_INSERTS) as usize)
            .map(|rows| self.tables.old.engine.rows(rows))
            .collect()
    }

    /// Each insert adds two ids to one of the first `busy_months`, and updates an older id. A refused insert is given up.
    pub async fn run(&self, seed: u64, busy_months: u64) -> Result<Infallible> {
        let mut random = StdRng::seed_from_u64(seed);
        let mut revisions = BTreeMap::from_iter((0..FIRST_IDS).map(|id| (id, 1)));
        for number in 0.. {
            let is_stopped = self.is_stopped.lock().await;
            if *is_stopped {
                break;
            }
            let month = random.random_range(0..busy_months);
            let new = [0, 1].map(|at| FIRST_IDS + (2 * number + at) * MONTHS + month);
            let older = revisions.iter().filter(|(id, _)| *id % MONTHS == month && self.may_update(**id));
            let (&id, &revision) = older.choose(&mut random).unwrap();
            let mut rows = Vec::from(new.map(|id| (id, 1, 1)));
            // A cancelled id never returns, so its signs add up to -1, 0 or 1 whichever parts are dropped.
            let collapses = self.tables.old.engine.collapses();
            rows.extend(collapses.then_some((id, revision, -1)));
            rows.extend((!collapses || random.random_bool(0.7)).then_some((id, number + 2, 1)));
            match self.insert(number, &rows).await {
                Ok(()) => {
                    revisions.remove(&id);
                    revisions.extend(
                        rows.iter().filter(|(.., sign)| *sign > 0).map(|&(id, revision, _)| (id, revision)),
                    );
                    let mut added = self.added.borrow_mut();
                    added.remove(&id);
                    added.extend(new.map(|id| (id, number)));
                }
                Err(Error::Sql { code: Some(PAUSED_TABLE), .. }) => {}
                Err(error) => return Err(Error::other("the writer", error)),
            }
            drop(is_stopped);
            self.answered.send_replace(number + 1);
            let _ = tokio::time::timeout(PACE, self.hurry.notified()).await;
        }
        std::future::pending().await
    }

    /// The first ids are all on the first shard, so in a rebalance their updates may go to another.
    fn may_update(&self, id: u64) -> bool {
        let shards = self.trial.stage.env.cluster.shards().len() as u64;
        let is_misplaced =
            self.tables.variant == Variant::Rebalance && id < FIRST_IDS && !id.is_multiple_of(shards);
        !(is_misplaced && self.tables.old.engine == Engine::Collapsing)
            || self.tables.shape == Shape::SplitKey
    }

    async fn insert(&self, number: u64, rows: &[(u64, u64, i8)]) -> Result<()> {
        let table = match self.tables.variant {
            Variant::Rebalance => "{table}_all SETTINGS distributed_foreground_insert = 1".to_owned(),
            _ => self.tables.source(),
        };
        let member = number as usize % self.trial.stage.env.cluster.members.len();
        self.trial
            .sql_on(member, &format!("INSERT INTO {table} {}", self.tables.old.engine.rows(rows)))
            .await
            .map(drop)
    }

    /// Waits for the answers to so many more inserts.
    pub async fn sent(&self, more: u64) {
        let wanted = *self.answered.borrow() + more;
        self.answered.subscribe().wait_for(|count| *count >= wanted).await.unwrap();
    }

    /// Has the next insert sent at once, and waits for its answer.
    pub async fn send_now(&self) {
        self.hurry.notify_waiters();
        self.sent(1).await;
    }

    /// Someone may have removed the rows so far, and those of the insert that is running.
    pub fn excuse_rows(&self) {
        self.first_safe_insert.set(*self.answered.borrow() + 1);
    }

    /// Gives the ids that nobody has removed or updated.
    pub async fn stop(&self) -> Vec<u64> {
        *self.is_stopped.lock().await = true;
        let added = self.added.borrow();
        added
            .iter()
            .filter(|(_, insert)| **insert >= self.first_safe_insert.get())
            .map(|(id, _)| *id)
            .collect()
    }
}
