//! Y-11: the queries with which one group scans its uncopied rows.

use super::pace::Work;
use super::round::Round;
use crate::driver::rebuild::failure::Failure;
use crate::driver::rebuild::port::{Effort, Question, RebuildPort};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::request::Request;
use crate::observation::parts::{Ends, Parts};
use crate::rebuild::changes::Partitions;
use crate::rebuild::chunk::{ByShard, Chunk, Ranges};
use crate::rebuild::division::{Grouping, Keys};
use crate::rebuild::identity::Scan;
use crate::rebuild::lookup::Lookup;

/// Up to so many new rows, a query keeps their keys in memory.
const FEW_ROWS: u64 = 1 << 20;
/// Up to so many, it keeps their hashes.
const MANY_ROWS: u64 = 32 << 20;
/// Otherwise one query groups about this many rows, and spills them to disk.
const SHARE_ROWS: u64 = 128 << 20;
/// A sample of the keys has about this many rows.
const SAMPLE_ROWS: u64 = 2 << 20;
/// A query lists its partitions.
const PARTITIONS_MAX: usize = 1_000;

pub(super) struct Search<'a> {
    pub(super) group: usize,
    /// These are the uncopied rows.
    pub(super) rows: Chunk,
    pub(super) scans: Vec<&'a Scan>,
    /// The candidate may have rows.
    pub(super) has_begun: bool,
    /// The scan for joined keys takes only one of so many shares of the keys, because the comparison shows the others.
    pub(super) sampled_shares: Option<u64>,
    batches: Vec<Batch>,
    copied: Ends,
    rows_max: u64,
    effort: Effort,
}

/// The scans compare the rows in `ranges` with all rows below `ends`.
struct Batch {
    ranges: Ranges,
    ends: ByShard,
    all_rows: u64,
    /// It is `None` if the keys of all rows are grouped.
    new_keys: Option<Keys>,
}

/// Gives `None` if one query cannot keep the keys of so many new rows.
pub(super) fn new_keys(request: &Request, new_rows: u64, effort: Effort) -> Option<Keys> {
    let fits = |rows_max: u64| new_rows <= request.threshold(rows_max) >> effort.halvings;
    if fits(FEW_ROWS) { Some(Keys::OfNewRows) } else { fits(MANY_ROWS).then_some(Keys::OfManyNewRows) }
}

/// How many rows one query should group at most.
pub(super) fn rows_max(request: &Request, effort: Effort) -> u64 {
    request.threshold(SHARE_ROWS) >> effort.halvings
}

impl<'a> Search<'a> {
    pub(super) fn new(round: &Round<'a, '_, impl RebuildPort>, at: usize, goals: &[Ends]) -> Self {
        let (method, record, request) = (round.method, &round.run.record, round.run.request);
        let (group, parts) = (&record.groups[at], round.copiers[at].parts());
        let mut rows = Chunk::all(group, &goals[at]);
        // A rebalance has scanned most of its tails in earlier rounds.
        for (id, range) in rows.ranges.iter_mut().filter(|_| method.variant.crosses_shards()) {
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
        // Each query would read all of a candidate that has other partitions.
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
            // Above these blocks, a replica may have a later row of a key and lack an earlier one.
            let ends = if method.variant.crosses_shards() {
                round.by_shard(reached)
            } else {
                [(0, reached(at))].into()
            };
            let all_rows = round.copiers[record.linked(at)].iter().map(|it| it.source.rows()).sum();
            batches.push(batch(rows.ranges.clone(), ends, all_rows));
        }
        // Joined keys may be the cause of a difference, so all keys are scanned after any correction.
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

    pub(super) fn groups_all_keys(&self) -> bool {
        !self.scans.is_empty() && self.batches.iter().any(|it| it.new_keys.is_none())
    }

    /// How many rows its scans read together, if they group all keys.
    pub(super) fn all_rows(&self) -> u64 {
        self.scans.len() as u64 * self.batches.iter().map(|it| it.all_rows).sum::<u64>()
    }

    /// Gives the first scan that finds rows. It reports the rows of each query that has ended.
    pub(super) async fn run(
        &self,
        reader: Reader<'_, impl RebuildPort>,
        report: &(impl Fn(u64) + Sync),
    ) -> Result<Option<&'a Scan>, Failure> {
        for batch in &self.batches {
            // The reads for a few keys do not shrink with the new rows, so under a limit the copy might never catch up.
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
                    let question = Question::Scan { scan: scan.clone(), ranges, ends, keys };
                    if !reader.read(question, effort).await?.is_empty() {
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
        reader: &Reader<'_, impl RebuildPort>,
        scan: &Scan,
        batch: &Batch,
        effort: Effort,
    ) -> Result<bool, Failure> {
        let Some(lookup) = Lookup::of(scan, reader.method) else { return Ok(false) };
        let question = Question::Lookup { lookup, ranges: batch.ranges.clone(), copied: self.copied.clone() };
        match reader.read(question, effort).await {
            Err(failure) if failure.error.is_transient() => Err(failure),
            answer => Ok(answer.is_ok_and(|found| found.is_empty())),
        }
    }

    /// Gives the keys of each query that this scan needs.
    async fn keys(
        &self,
        reader: &Reader<'_, impl RebuildPort>,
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

/// Divides these rows into batches of whole partitions, each of which one query can take unless it is a single partition.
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
