//! Plans and runs the queries with which one replica group scans the keys of its uncopied rows. They look for rows that the
//! candidate would merge differently than the target does (Y-11).

use super::pace::Work;
use super::round::Round;
use crate::driver::rebuild::failure::Failure;
use crate::driver::rebuild::port::{Effort, Rows, Sought, Statements};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::request::Request;
use crate::observation::parts::{Ends, Parts};
use crate::rebuild::changes::Partitions;
use crate::rebuild::chunks::chunk::{ByShard, Chunk, Ranges};
use crate::rebuild::comparison::division::{Grouping, Keys};
use crate::rebuild::comparison::identity::Scan;
use crate::rebuild::method::lookup::Lookup;

/// With up to this many new rows, a scan keeps their keys in memory.
const FEW_ROWS: u64 = 1 << 20;
/// With up to this many new rows, a scan keeps the hashes of their keys in memory.
const MANY_ROWS: u64 = 32 << 20;
/// A scan that has to GROUP BY all keys is split into queries of about this many rows, which may spill to disk.
const SHARE_ROWS: u64 = 128 << 20;
/// A scan that checks only a sample of the keys groups about this many rows.
const SAMPLE_ROWS: u64 = 2 << 20;
/// One query covers at most this many partitions, because its text lists them all.
const PARTITIONS_MAX: usize = 1_000;

pub(super) struct Search<'a> {
    pub(super) group: usize,
    /// The uncopied rows whose keys are scanned.
    pub(super) rows: Chunk,
    pub(super) scans: Vec<&'a Scan>,
    /// Whether the copy has begun, so that the candidate may already have rows.
    pub(super) has_begun: bool,
    /// With `Some(n)`, the scan for different rows that would get the same key checks only one in n keys. The final comparison of
    /// the tables finds any others.
    pub(super) sampled_shares: Option<u64>,
    batches: Vec<Batch>,
    copied: Ends,
    rows_max: u64,
    effort: Effort,
}

/// The rows that are scanned together. The new rows in `ranges` are checked against all rows in the blocks below `ends`.
struct Batch {
    ranges: Ranges,
    ends: ByShard,
    all_rows: u64,
    /// How a query limits itself to the keys of the new rows. `None` if it has to group the keys of all rows.
    new_keys: Option<Keys>,
}

/// Chooses whether a scan keeps the keys of the new rows in memory, or only their hashes. Returns `None` if there are too many
/// for either.
pub(super) fn new_keys(request: &Request, new_rows: u64, effort: Effort) -> Option<Keys> {
    let fits = |rows_max: u64| new_rows <= request.threshold(rows_max) >> effort.halvings;
    if fits(FEW_ROWS) { Some(Keys::OfNewRows) } else { fits(MANY_ROWS).then_some(Keys::OfManyNewRows) }
}

/// How many rows one query should group at most.
pub(super) fn rows_max(request: &Request, effort: Effort) -> u64 {
    request.threshold(SHARE_ROWS) >> effort.halvings
}

impl<'a> Search<'a> {
    pub(super) fn new(round: &Round<'a, '_, impl Statements + Rows>, at: usize, goals: &[Ends]) -> Self {
        let (method, record, request) = (round.method, &round.run.record, round.run.request);
        let (group, parts) = (&record.groups[at], round.copiers[at].parts());
        let mut rows = Chunk::all(group, &goals[at]);
        // A rebalance or a union scans the newest parts long before it copies them, so skip the blocks that earlier rounds have scanned.
        for (id, range) in rows.ranges.iter_mut().filter(|_| method.pools_rows()) {
            range.start = group.watermark(id).scanned.clamp(range.start, range.end);
        }
        let copied = |at: usize| -> Ends {
            record.groups[at].copied.iter().map(|(id, done)| (id.clone(), done.end)).collect()
        };
        let has_begun = group.copied.values().any(|done| done.end > 0) || parts.new.rows() > 0;
        let effort = round.pace.effort(Work::Scan, round.run.throttle());
        let rows_max = rows_max(request, effort);
        let batch = |ranges: Ranges, ends: ByShard, all_rows: u64| {
            let own = Chunk { ranges, ..Chunk::default() };
            let new_keys = new_keys(request, own.new_rows(group, parts.old), effort).filter(|_| has_begun);
            Batch { ranges: own.ranges, ends, all_rows, new_keys }
        };
        let mut batches = Vec::new();
        // Scan a few partitions at a time if possible. That does not pay if the candidate has rows and another partition key,
        // because each query would then read all of the candidate.
        if method.scans_each_partition_alone() && (method.keeps_partitions() || !has_begun) {
            for ranges in by_partition(&rows, parts.old, rows_max) {
                let ends = Ends::from_iter(ranges.iter().map(|(id, range)| (id.clone(), range.end)));
                let all_rows = ends.iter().map(|(id, end)| parts.old.rows_below(id, *end)).sum();
                batches.push(batch(ranges, [(0, ends)].into(), all_rows));
            }
        } else {
            let reached = |at: usize| -> Ends {
                let ranges = Chunk::all(&record.groups[at], &goals[at]).ranges.into_iter();
                copied(at).into_iter().chain(ranges.map(|(id, range)| (id, range.end))).collect()
            };
            // The scan stops at these blocks. Above them, a lagging replica may have a later row of a
            // key but lack an earlier one.
            let ends = if method.pools_rows() { round.by_shard(reached) } else { [(0, reached(at))].into() };
            let all_rows = round.copiers[record.linked(at)].iter().map(|it| it.source.rows()).sum();
            batches.push(batch(rows.ranges.clone(), ends, all_rows));
        }
        // Only the first scan may use a sample. If rows had to be copied again, the cause may be rows that share a new key, so
        // all keys are scanned then.
        let may_sample =
            method.compares_joined_keys() && record.is_before_its_first_comparison() && !has_begun;
        let shares = parts.old.rows() / (request.threshold(SAMPLE_ROWS) >> effort.halvings).max(1);
        Self {
            group: at,
            rows,
            scans: method.scans.iter().collect(),
            has_begun,
            sampled_shares: (may_sample && shares > 1).then_some(shares),
            batches,
            copied: copied(at),
            rows_max,
            effort,
        }
    }

    /// Makes this a search of all rows, also of those that are copied already. It advances no watermark.
    pub(super) fn of_all_rows(mut self) -> Self {
        self.rows = Chunk::default();
        self.batches.iter_mut().for_each(|it| it.new_keys = None);
        self
    }

    pub(super) fn groups_all_keys(&self) -> bool {
        !self.scans.is_empty() && self.batches.iter().any(|it| it.new_keys.is_none())
    }

    /// How many rows all scans of this search read in total, assuming that they group all keys. The progress display uses it.
    pub(super) fn all_rows(&self) -> u64 {
        self.scans.len() as u64 * self.batches.iter().map(|it| it.all_rows).sum::<u64>()
    }

    /// Runs the scans, and returns the first that finds a bad row. After each query,
    /// it calls `report` with the number of rows covered.
    pub(super) async fn run(
        &self,
        reader: Reader<'_, impl Rows>,
        report: &(impl Fn(u64) + Sync),
    ) -> Result<Option<&'a Scan>, Failure> {
        for batch in &self.batches {
            // A scan for a few keys ignores the rate limit. It reads about as much however few rows are new, so under the limit
            // the copy might never catch up.
            let are_few = batch.new_keys == Some(Keys::OfNewRows);
            let effort =
                Effort { bytes_per_second: self.effort.bytes_per_second.filter(|_| !are_few), ..self.effort };
            for &scan in &self.scans {
                if are_few && self.passes_the_lookup(&reader, scan, batch, effort).await? {
                    continue;
                }
                let each = self.keys(&reader, scan, batch).await?;
                let rows = batch.all_rows / each.len().max(1) as u64;
                for keys in each {
                    let (ranges, ends) = (batch.ranges.clone(), batch.ends.clone());
                    let fault = Sought::Scan { scan: scan.clone(), ranges, ends, keys };
                    if reader.finds(fault, effort).await? {
                        return Ok(Some(scan));
                    }
                    report(rows);
                }
            }
        }
        Ok(None)
    }

    async fn passes_the_lookup(
        &self,
        reader: &Reader<'_, impl Rows>,
        scan: &Scan,
        batch: &Batch,
        effort: Effort,
    ) -> Result<bool, Failure> {
        let Some(lookup) = Lookup::of(scan, reader.method) else { return Ok(false) };
        let uncleared = Sought::Lookup { lookup, ranges: batch.ranges.clone(), copied: self.copied.clone() };
        match reader.finds(uncleared, effort).await {
            Err(failure) if failure.error.is_transient() => Err(failure),
            answer => Ok(answer.is_ok_and(|found| !found)),
        }
    }

    /// Splits this scan into queries, and returns the set of keys that each of them covers.
    async fn keys(
        &self,
        reader: &Reader<'_, impl Rows>,
        scan: &Scan,
        batch: &Batch,
    ) -> Result<Vec<Keys>, Failure> {
        match (scan, &batch.new_keys, self.sampled_shares) {
            (Scan::Hidden { .. }, ..) => Ok(vec![Keys::all()]),
            (_, Some(keys), _) => Ok(vec![keys.clone()]),
            (Scan::Joined { .. }, None, Some(shares)) => Ok(vec![Keys::first_of(shares)]),
            _ => {
                let elements = reader.method.dividing_elements(scan, self.has_begun);
                let grouping = Grouping { elements, rows: batch.all_rows, rows_max: self.rows_max };
                let partitions = reader
                    .method
                    .scans_each_partition_alone()
                    .then(|| Partitions::from_iter(batch.ranges.keys().cloned()));
                reader.divide(&grouping, partitions, self.effort).await
            }
        }
    }
}

/// Divides `rows` into batches of whole partitions, with at most `rows_max` rows each.
/// A larger partition gets a batch of its own.
fn by_partition(rows: &Chunk, source: &Parts, rows_max: u64) -> Vec<Ranges> {
    let (mut batches, mut batch_rows) = (Vec::<Ranges>::new(), 0);
    for (id, range) in &rows.ranges {
        let own_rows = source.rows_below(id, range.end);
        batch_rows += own_rows;
        match batches.last_mut().filter(|it| batch_rows <= rows_max && it.len() < PARTITIONS_MAX) {
            Some(batch) => _ = batch.insert(id.clone(), range.clone()),
            None => {
                batches.push([(id.clone(), range.clone())].into());
                batch_rows = own_rows;
            }
        }
    }
    batches
}
