//! Repeats passes until the writers' pause would be short, and estimates it.

use super::copier::Copier;
use super::rules::marks::Mark;
use super::rules::slices::Partition;
use super::table::{ShardCopy, Table};
use super::{Import, Result, each_statement};
use crate::author::Error::Refused;
use std::collections::BTreeMap;
use std::pin::pin;
use std::time::{Duration, Instant};

/// A round is short if it takes no longer than this, or reads no more.
const SHORT_TIME: Duration = Duration::from_secs(2);
const SHORT_BYTES: u64 = 16 << 20;
/// The rounds do not shrink if this many in a row were not a fifth shorter than the shortest before.
const LONG_ROUNDS_MAX: usize = 3;
/// The source rests for this long between two rounds, while the writers are being stopped.
const REST: Duration = Duration::from_secs(2);
/// What follows the last copy takes about this many seconds for one table.
const PUBLISHING_SECONDS: f64 = 1.0;
/// Each table then costs the new servers about as much as so many reads of its definition.
const READS_PER_TABLE: f64 = 10.0;
/// So many of those reads are timed together, which also shows how many the servers can do at once.
const TIMED_READS: usize = 16;

/// A partition that is worth slices, as of the last pass.
struct Large<'a, 'p> {
    table: &'a Table,
    copy: &'a ShardCopy,
    partition: &'p Partition,
    source: Mark,
}

impl Import<'_> {
    /// Does what the pause would, and gives the bytes that it has read.
    async fn round(&mut self) -> Result<u64> {
        let (begun, before) = (Instant::now(), self.shared.read_bytes.get());
        self.catch_up().await?;
        self.replicate().await?;
        self.last_round = begun.elapsed();
        Ok(self.shared.read_bytes.get() - before)
    }

    /// Repeats rounds until one is short, or until they no longer shrink. `--finish` gives up if they are then longer than its patience.
    pub(crate) async fn shorten_the_pause(&mut self) -> Result<()> {
        let (mut shortest, mut long_rounds, patience) = (Duration::MAX, 0, self.shared.patience);
        while self.large_partitions(|_| true) > 0 && long_rounds < LONG_ROUNDS_MAX {
            let bytes = self.round().await?;
            // A merge at the end of a round can have spoilt a large slice.
            let spoilt = self.large_partitions(|it| {
                it.partition.unproved(&it.source).bytes() > SHORT_BYTES.max(2 * bytes)
            });
            if (self.last_round <= SHORT_TIME || bytes <= SHORT_BYTES) && (spoilt == 0 || !self.finishes) {
                return Ok(());
            }
            (patience.tell)(&format!(
                "A round took {:.1} s. Catching up again.",
                self.last_round.as_secs_f64()
            ));
            long_rounds = if self.last_round < shortest / 5 * 4 { 0 } else { long_rounds + 1 };
            shortest = shortest.min(self.last_round);
        }
        let pause = self.last_round + self.time_of_whole_partitions();
        if !self.finishes || long_rounds == 0 || pause <= patience.limit {
            return Ok(());
        }
        Err(Refused(format!(
            "the source changes as fast as it is copied, so the writers would have to stop for {} s. Nothing was published. \
             Slow its writers, end its mutations, or lift a limit on the copy. To accept that pause, give --wait a longer time",
            pause.as_secs()
        )))
    }

    /// Goes on with rounds until `stopping` ends. A round is never cut off, and its error shows again in the pause.
    pub(crate) async fn keep_up<T>(&mut self, stopping: impl Future<Output = T>) -> T {
        let mut stopping = pin!(stopping);
        while self.large_partitions(|_| true) > 0 {
            if let Ok(stopped) = tokio::time::timeout(REST, &mut stopping).await {
                return stopped;
            }
            let mut round = pin!(self.round());
            tokio::select! {
                ended = &mut round => if ended.is_err() { break },
                stopped = &mut stopping => {
                    let _ = round.await;
                    return stopped;
                }
            }
        }
        stopping.await
    }

    /// Gives the seconds for which the writers would have to stop now.
    pub(crate) async fn estimate(&self) -> Result<f64> {
        let published =
            Vec::from_iter(self.tables.iter().filter(|it| !it.is_live() && it.report.borrow().rows > 0));
        let (begun, timed) = (Instant::now(), published.iter().cycle().take(TIMED_READS));
        each_statement(timed, async |table| self.shared.destination.target(&table.live).await).await?;
        let per_table = READS_PER_TABLE * begun.elapsed().as_secs_f64() / TIMED_READS as f64;
        let rest = self.last_round + self.time_of_whole_partitions();
        Ok(rest.as_secs_f64() + PUBLISHING_SECONDS + per_table * published.len() as f64)
    }

    /// Gives a warning for each table that has a large partition which the pause would read whole.
    pub(crate) fn whole_partitions(&self) -> Vec<String> {
        let mut causes = BTreeMap::new();
        self.large_partitions(|it| {
            causes.extend(self.cause_to_read_whole(it).map(|cause| (&it.table.name, cause)));
            true
        });
        Vec::from_iter(causes.iter().map(|(name, cause)| {
            format!("the writers wait while a whole partition of {name} is read, because {cause}")
        }))
    }

    fn cause_to_read_whole(&self, large: &Large<'_, '_>) -> Option<&'static str> {
        let Large { table, copy, partition, .. } = large;
        if partition.may_lose_a_row(Copier::expiry_horizon(&self.shared.source.shards[copy.shard])) {
            Some("a row that it got lately expires within the hour, and may have replaced an older one")
        } else if partition.is_busy && table.slice_definition().is_none() {
            Some("its definition has a secret, so it cannot be copied in slices")
        } else {
            (self.finishes && partition.slices() == 0)
                .then_some("the source has just merged or changed all of it")
        }
    }

    /// No round shows this time, unless it has copied those partitions whole.
    fn time_of_whole_partitions(&self) -> Duration {
        let mut time = Duration::ZERO;
        self.large_partitions(|it| {
            let is_whole = it.partition.slices() != 1 && self.cause_to_read_whole(it).is_some();
            time += it.partition.copy_time.filter(|_| is_whole).unwrap_or_default();
            true
        });
        time
    }

    /// Counts the partitions that are worth slices, and meet a condition.
    fn large_partitions<'s>(&'s self, mut counts: impl FnMut(&Large<'s, '_>) -> bool) -> usize {
        let mut count = 0;
        for table in self.tables.iter().filter(|it| !it.is_live()) {
            for copy in &table.copies {
                for (id, partition) in copy.partitions.borrow().iter() {
                    let large = Large { table, copy, partition, source: copy.listing.source.of(id) };
                    count += usize::from(large.source.bytes() > self.shared.small_bytes && counts(&large));
                }
            }
        }
        count
    }
}
