//! Clients that keep inserting into a table, and remember which rows were acknowledged.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::Notify;
use tokio::task::JoinSet;

use crate::cluster::{ClickHouseCluster, Client};
use crate::error::{Error, Result};
use crate::poll::{Seen, eventually};

/// The columns that the writers fill.
pub const EVENTS: &str = "id UInt64, user_id UInt32, at DateTime";
/// Rows that were there before the writers have lower ids.
pub const FIRST_ID: u64 = 1 << 40;
const IDS_PER_START: u64 = 1_000_000;
/// The errors that the guide tells writers to retry.
const REFUSED: [i32; 2] = [252, 741];
const WITHIN: Duration = Duration::from_secs(180);

/// `count` rows with the ids from 0, in three months.
pub fn events(count: u64) -> String {
    format!(
        "SELECT number, intHash32(number) % 100000, toDateTime('2026-01-01', 'UTC') + number * 7919 % 6700000 FROM numbers({count})"
    )
}

/// Every tenth row of a writer has the time of a minute ago.
pub fn is_late(id: u64) -> bool {
    id.is_multiple_of(10)
}

/// The writers' clock, which starts after the last of [`events`].
fn clock(begun: Instant) -> u64 {
    1_774_000_000 + begun.elapsed().as_secs()
}

/// One client: where it inserts, and with which settings.
#[derive(Debug, Clone)]
pub struct Writer {
    pub client: Client,
    /// With its database.
    pub table: String,
    pub settings: &'static [(&'static str, &'static str)],
}

/// What the writers have been told.
#[derive(Debug, Default)]
pub struct Written {
    /// Each id with the table that it was sent to.
    pub acknowledged: BTreeMap<u64, String>,
    /// The codes of all other errors. None stands for an insert that broke off.
    errors: BTreeSet<Option<i32>>,
    /// How often an insert was refused, and sent again.
    pub refusals: u64,
    /// How long each insert has taken.
    pub durations: Vec<Duration>,
}

/// How far one writer has come.
#[derive(Debug)]
struct Progress {
    table: String,
    /// Ends the wait between two inserts.
    wake: Arc<Notify>,
    /// When the last insert was sent that has got any answer.
    last_answered: Option<Instant>,
    /// When the last insert was sent that the server has acknowledged.
    last_acknowledged: Option<Instant>,
}

/// Running writers. They end when this is dropped.
#[derive(Debug)]
pub struct Writers {
    tasks: JoinSet<()>,
    /// Any other error but a refusal fails [`Self::stop`].
    pub expected_errors: &'static [Option<i32>],
    begun: Instant,
    stop: Arc<AtomicBool>,
    written: Arc<Mutex<Written>>,
    each: Vec<Arc<Mutex<Progress>>>,
}

impl Writers {
    /// Each inserts one row, waits for `pace`, and so on. They take turns, so that a short step of the operator also meets an insert.
    pub fn start(writers: Vec<Writer>, pace: Duration) -> Self {
        let begun = Instant::now();
        let mut running = Self {
            tasks: JoinSet::new(),
            expected_errors: &[],
            begun,
            stop: Arc::default(),
            written: Arc::default(),
            each: Vec::new(),
        };
        // No two starts share an id: a table would skip the equal insert, while its views count it again.
        static NEXT_RANGE: AtomicU64 = AtomicU64::new(FIRST_ID);
        let ids = Arc::new(AtomicU64::new(NEXT_RANGE.fetch_add(IDS_PER_START, Ordering::SeqCst)));
        let count = writers.len() as u32;
        for (turn, Writer { client, table, settings }) in (1..).zip(writers) {
            let wake = Arc::new(Notify::new());
            let progress = Arc::new(Mutex::new(Progress {
                table: table.clone(),
                wake: Arc::clone(&wake),
                last_answered: None,
                last_acknowledged: None,
            }));
            running.each.push(Arc::clone(&progress));
            let (ids, stop, written) =
                (Arc::clone(&ids), Arc::clone(&running.stop), Arc::clone(&running.written));
            running.tasks.spawn(async move {
                let mut refused = None;
                let own_turn = pace * turn / count;
                let mut wait = own_turn;
                while refused.is_some() || !stop.load(Ordering::SeqCst) {
                    let id = refused.take().unwrap_or_else(|| ids.fetch_add(1, Ordering::SeqCst));
                    let insert = format!(
                        "INSERT INTO {table} (id, user_id, at) VALUES ({id}, {}, {})",
                        id % 97,
                        clock(begun) - 60 * u64::from(is_late(id))
                    );
                    let sent = Instant::now();
                    let answer = client.sql_with(&insert, settings).await;
                    let is_acknowledged = answer.is_ok();
                    {
                        let mut written = written.lock().unwrap_or_else(PoisonError::into_inner);
                        written.durations.push(sent.elapsed());
                        match answer {
                            Ok(_) => drop(written.acknowledged.insert(id, table.clone())),
                            Err(Error::Sql { code: Some(code), .. }) if REFUSED.contains(&code) => {
                                (refused, written.refusals) = (Some(id), written.refusals + 1);
                            }
                            Err(Error::Sql { code, .. }) => drop(written.errors.insert(code)),
                            Err(_) => drop(written.errors.insert(None)),
                        }
                    }
                    {
                        let mut progress = progress.lock().unwrap_or_else(PoisonError::into_inner);
                        progress.last_answered = Some(sent);
                        if is_acknowledged {
                            progress.last_acknowledged = Some(sent);
                        }
                    }
                    let was_woken = tokio::time::timeout(wait, wake.notified()).await.is_ok();
                    wait = if was_woken { own_turn } else { pace };
                }
            });
        }
        running
    }

    /// The `at` of a row that is written now.
    pub fn clock(&self) -> u64 {
        clock(self.begun)
    }

    /// Waits until so many more inserts have been acknowledged.
    pub async fn acknowledged(&self, more: usize) -> Result<()> {
        let count = || self.written.lock().unwrap_or_else(PoisonError::into_inner).acknowledged.len();
        let wanted = count() + more;
        eventually(WITHIN, "the writers' inserts", || async { Ok(Seen::when(count() >= wanted, count())) })
            .await
    }

    /// Wakes the writers, and waits until the server has acknowledged a new insert of each.
    pub async fn all_get_in(&self) -> Result<()> {
        self.wake_all("an acknowledged insert of each writer", |progress| progress.last_acknowledged).await
    }

    /// The same, but a refusal counts too.
    pub async fn all_try(&self) -> Result<()> {
        self.wake_all("an answer to each writer", |progress| progress.last_answered).await
    }

    async fn wake_all(&self, what: &str, last_sent: fn(&Progress) -> Option<Instant>) -> Result<()> {
        let now = Instant::now();
        eventually(WITHIN, what, || async {
            let mut behind = Vec::new();
            for progress in &self.each {
                let progress = progress.lock().unwrap_or_else(PoisonError::into_inner);
                if last_sent(&progress).is_none_or(|sent| sent < now) {
                    progress.wake.notify_waiters();
                    behind.push(progress.table.clone());
                }
            }
            let errors = &self.written.lock().unwrap_or_else(PoisonError::into_inner).errors;
            Ok(Seen::when(behind.is_empty(), format!("none into {behind:?}; errors {errors:?}")))
        })
        .await
    }

    /// Waits until inserts have been refused so often.
    pub async fn refused(&self, times: u64) -> Result<()> {
        let count = || self.written.lock().unwrap_or_else(PoisonError::into_inner).refusals;
        eventually(WITHIN, "refused inserts", || async { Ok(Seen::when(count() >= times, count())) }).await
    }

    /// Lets each writer finish its insert, also one that is being refused.
    pub async fn stop(mut self) -> Result<Written> {
        self.stop.store(true, Ordering::SeqCst);
        for progress in &self.each {
            progress.lock().unwrap_or_else(PoisonError::into_inner).wake.notify_one();
        }
        let ended =
            tokio::time::timeout(WITHIN, async { while self.tasks.join_next().await.is_some() {} }).await;
        ended.map_err(|_| Error::other("writers", "an insert is still being refused"))?;
        let mut written = std::mem::take(&mut *self.written.lock().unwrap_or_else(PoisonError::into_inner));
        written.errors.retain(|code| !self.expected_errors.contains(code));
        if !written.errors.is_empty() {
            return Err(Error::other("writers", format!("undocumented errors {:?}", written.errors)));
        }
        Ok(written)
    }
}

impl Written {
    /// The acknowledged ids that the table lacks, and the ids that it has more than once, on this replica of each shard.
    pub async fn lost_and_doubled(
        &self,
        cluster: &ClickHouseCluster,
        table: &str,
        replica: usize,
    ) -> Result<[Vec<u64>; 2]> {
        let mut found: BTreeMap<u64, u32> = BTreeMap::new();
        for shard in cluster.shards() {
            let ids = format!("SELECT id FROM {table} WHERE id >= {FIRST_ID}");
            for id in cluster
                .sql(shard[replica % shard.len()], &ids)
                .await?
                .lines()
                .filter_map(|id| id.parse().ok())
            {
                *found.entry(id).or_default() += 1;
            }
        }
        let lost = self.acknowledged.keys().filter(|id| !found.contains_key(id)).copied().collect();
        Ok([lost, found.into_iter().filter(|(_, times)| *times > 1).map(|(id, _)| id).collect()])
    }

    /// Waits for queues, buffers and replication, until every replica has each acknowledged row exactly once.
    pub async fn exactly_once(&self, cluster: &ClickHouseCluster, table: &str) -> Result<()> {
        for replica in 0..cluster.shards().iter().map(Vec::len).max().unwrap_or(1) {
            eventually(WITHIN / 2, &format!("every row once in {table} on replica {replica}"), || async {
                let [lost, doubled] = self.lost_and_doubled(cluster, table, replica).await?;
                let [lost, doubled] = [lost, doubled]
                    .map(|ids| Vec::from_iter(ids.into_iter().map(|id| (id, self.acknowledged.get(&id)))));
                Ok(Seen::when(
                    lost.is_empty() && doubled.is_empty(),
                    format!("lost {lost:?}, doubled {doubled:?}"),
                ))
            })
            .await?;
        }
        Ok(())
    }
}
