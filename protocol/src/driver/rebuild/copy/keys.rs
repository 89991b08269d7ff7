//! Y-11: scans the keys of all uncopied rows before any of them is copied. Merges only remove rows, so the copy then finds no
//! row that the scan has not seen.

use super::pace::Work;
use super::round::Round;
use crate::driver::rebuild::copier::Copier;
use crate::driver::rebuild::failure::Failure;
use crate::driver::rebuild::port::{Effort, Keys, Question, RebuildPort};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::request::Request;
use crate::driver::rebuild::stop::{Step, Stop};
use crate::observation::parts::{Ends, Parts};
use crate::rebuild::chunk::{ByShard, Chunk, Ranges, border_below};
use crate::rebuild::identity::Scan;
use crate::record::rebuild::Group;
use futures_util::future::join_all;

/// Up to so many new rows, a scan keeps their keys in memory and skips all other rows.
const FEW_ROWS: u64 = 1 << 20;
/// Otherwise one query takes a share of the keys with about this many rows, and spills them to disk.
const SHARE_ROWS: u64 = 128 << 20;
/// A query lists its partitions.
const PARTITIONS_MAX: usize = 1_000;

/// The scans of one group.
struct Search {
    group: usize,
    /// The uncopied rows.
    rows: Chunk,
    queries: Vec<Query>,
}

/// It compares the rows in `ranges` that have these keys with all rows below `ends`.
struct Query {
    ranges: Ranges,
    ends: ByShard,
    keys: Keys,
    effort: Effort,
}

/// Gives each group's goal as far as it is scanned. `committed` has the goals with their tails.
pub(super) async fn scan(
    round: &mut Round<'_, '_, impl RebuildPort>,
    goals: &[Ends],
    committed: &[Ends],
) -> Step<Vec<Ends>> {
    let (method, copiers) = (round.method, round.copiers);
    if method.scans.is_empty() {
        return Ok(goals.to_vec());
    }
    let scanned = |at: usize, group: &Group| -> Ends {
        let below = |id: &str, end: u64| {
            border_below(&copiers[at].source, id, end.min(group.watermark(id).scanned), method.unit)
        };
        goals[at].iter().map(|(id, end)| (id.clone(), below(id, *end))).collect()
    };
    // A rebalance scans the tails too, so that it does not pause the inserts only to fail.
    let reach = if method.variant.crosses_shards() { committed } else { goals };
    let mut searches = Vec::new();
    for (at, group) in round.run.record.groups.iter().enumerate() {
        let has_rows = |below: &Ends| Chunk::all(group, below).parts(&copiers[at].source).next().is_some();
        // A scan compares new rows with the candidate, so it waits until all rows of the last scan are copied.
        if group.sliced.is_none() && !has_rows(&scanned(at, group)) && has_rows(&reach[at]) {
            searches.push(Search::new(round, at, reach));
        }
    }
    // Across shards, shares cover the rows of every group. The first search runs them, so that its failure is seen first.
    let bulk = searches.iter().position(|it| it.queries.iter().any(|query| query.keys != Keys::OfNewRows));
    if let Some(at) = bulk.filter(|_| method.variant.crosses_shards()) {
        searches.swap(0, at);
        searches[1..].iter_mut().for_each(|it| it.queries.clear());
    }
    round.run.view.is_proving = bulk.is_some();
    round.run.announce();
    let results = join_all(searches.iter().map(|it| it.run(round.reader(it.group)))).await;
    round.run.view.is_proving = false;

    for (Search { group, rows, .. }, result) in searches.into_iter().zip(results) {
        let Copier { server, source, .. } = &copiers[group];
        match result {
            Err(failure) => {
                return Err(round.failed(Work::Scan, "the scan of the keys", group, &rows, failure).await);
            }
            Ok(Some(scan)) => {
                // A row may seem uncancelled only because a merge or a DELETE has just taken its partner away.
                let snapshot = round.run.snapshot().await;
                let now = &Copier::all(&round.run.record, &snapshot)?[group].source;
                let is_same =
                    rows.is_intact(now, method.unit) && !now.mutating && now.mutations == source.mutations;
                if is_same || !matches!(scan, Scan::Uncancelled { .. }) {
                    let listing = round.run.port.listing(method, scan);
                    return Err(Stop::Fail(scan.finding(method, &server.label, listing)));
                }
            }
            Ok(None) => {
                round.pace.succeeded(Work::Scan);
                for (id, range) in rows.ranges {
                    let watermark = round.run.record.groups[group].copied.entry(id.clone()).or_default();
                    watermark.scanned = range.end;
                    watermark.accept(source, &id);
                }
            }
        }
    }
    Ok(round.run.record.groups.iter().enumerate().map(|(at, group)| scanned(at, group)).collect())
}

/// The queries that cover the keys of so many new rows, or else those of all rows.
pub(super) fn queries(request: &Request, new_rows: Option<u64>, all_rows: u64, effort: Effort) -> Vec<Keys> {
    if new_rows.is_some_and(|rows| rows <= request.threshold(FEW_ROWS) >> effort.halvings) {
        return vec![Keys::OfNewRows];
    }
    Keys::shares(all_rows.div_ceil(request.threshold(SHARE_ROWS)) << effort.halvings).collect()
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

impl Search {
    fn new(round: &Round<'_, '_, impl RebuildPort>, at: usize, goals: &[Ends]) -> Self {
        let (group, parts) = (&round.run.record.groups[at], round.copiers[at].parts());
        let mut rows = Chunk::all(group, &goals[at]);
        // A rebalance has scanned most of its tails in earlier rounds.
        for (id, range) in rows.ranges.iter_mut().filter(|_| round.method.variant.crosses_shards()) {
            range.start = group.watermark(id).scanned.clamp(range.start, range.end);
        }
        let reached = |at: usize| {
            let group = &round.run.record.groups[at];
            let mut ends: Ends = group.copied.iter().map(|(id, done)| (id.clone(), done.end)).collect();
            ends.extend(Chunk::all(group, &goals[at]).ranges.into_iter().map(|(id, range)| (id, range.end)));
            ends
        };
        // Above these blocks, a replica may have a later row of a key and lack an earlier one.
        let ends = if round.method.variant.crosses_shards() {
            round.by_shard(reached)
        } else {
            [(0, reached(at))].into()
        };
        let has_begun = group.copied.values().any(|done| done.end > 0) || parts.new.rows() > 0;
        let (request, effort) = (round.run.request, round.pace.effort(Work::Scan, round.run.throttle()));
        let plan = |ranges: Ranges, ends: ByShard, all_rows: u64| {
            let own = Chunk { ranges, ..Chunk::default() };
            let each = queries(request, has_begun.then(|| own.new_rows(group, parts.old)), all_rows, effort);
            each.into_iter().map(move |keys| {
                // The reads for a few keys do not shrink with the new rows, so under a limit the copy might never catch up.
                let bytes_per_second = effort.bytes_per_second.filter(|_| keys != Keys::OfNewRows);
                let effort = Effort { bytes_per_second, ..effort };
                Query { ranges: own.ranges.clone(), ends: ends.clone(), keys, effort }
            })
        };
        // Each query would read all of a candidate that has other partitions.
        let can_divide =
            round.method.scans_each_partition_alone() && (round.method.keeps_partitions() || !has_begun);
        let mut queries = Vec::new();
        if can_divide {
            for ranges in by_partition(&rows, parts.old, request.threshold(SHARE_ROWS) >> effort.halvings) {
                let ends = Ends::from_iter(ranges.iter().map(|(id, range)| (id.clone(), range.end)));
                let all_rows = ends.iter().map(|(id, end)| parts.old.rows_below(id, *end)).sum();
                queries.extend(plan(ranges, [(0, ends)].into(), all_rows));
            }
        } else {
            let all_rows = round.copiers[round.run.record.linked(at)].iter().map(|it| it.source.rows()).sum();
            queries.extend(plan(rows.ranges.clone(), ends, all_rows));
        }
        Self { group: at, rows, queries }
    }

    /// Gives the first scan that finds rows.
    async fn run<'a>(&self, reader: Reader<'a, impl RebuildPort>) -> Result<Option<&'a Scan>, Failure> {
        for Query { ranges, ends, keys, effort } in &self.queries {
            for scan in &reader.method.scans {
                let (ranges, ends) = (ranges.clone(), ends.clone());
                let question = Question::Scan { scan: scan.clone(), ranges, ends, keys: *keys };
                if !reader.read(question, *effort).await?.is_empty() {
                    return Ok(Some(scan));
                }
            }
        }
        Ok(None)
    }
}
