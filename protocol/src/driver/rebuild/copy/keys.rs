//! Y-11: scans the keys of all uncopied rows before any of them is copied. Merges only remove rows, so the copy then finds no
//! row that the scan has not seen.

use super::pace::{Failure, Pace, timed};
use crate::driver::rebuild::copier::Copier;
use crate::driver::rebuild::failure::misfit;
use crate::driver::rebuild::port::{Effort, Keys, Question, RebuildPort};
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::stop::{Step, Stop};
use crate::observation::parts::Ends;
use crate::rebuild::chunk::{Chunk, border_below};
use crate::rebuild::identity::Scan;
use crate::rebuild::method::Method;
use crate::record::rebuild::Group;
use futures_util::future::join_all;

/// Up to so many new rows, a scan keeps their keys in memory and skips all other rows.
const FEW_ROWS: u64 = 1 << 20;
/// Otherwise one query takes a share of the keys with about this many rows, and spills them to disk.
const SHARE_ROWS: u64 = 128 << 20;

/// The scans of one group.
struct Search<'a> {
    group: usize,
    copier: &'a Copier<'a>,
    /// The uncopied rows. Each is compared with all rows below `ends`.
    rows: Chunk,
    ends: Ends,
    queries: Vec<Keys>,
    effort: Effort,
}

/// Gives each group's goal as far as it is scanned.
pub(super) async fn scan(
    run: &mut Run<'_, impl RebuildPort>,
    method: &Method,
    copiers: &[Copier<'_>],
    goals: &[Ends],
    pace: &mut Pace,
) -> Step<Vec<Ends>> {
    if method.scans.is_empty() {
        return Ok(goals.to_vec());
    }
    let port = run.port;
    let scanned = |at: usize, group: &Group| -> Ends {
        let below = |id: &str, end: u64| {
            border_below(&copiers[at].source, id, end.min(group.watermark(id).scanned), method.unit)
        };
        goals[at].iter().map(|(id, end)| (id.clone(), below(id, *end))).collect()
    };
    let mut searches = Vec::new();
    for (at, group) in run.record.groups.iter().enumerate() {
        let has_rows_below =
            |ends: &Ends| Chunk::all(group, ends).parts(&copiers[at].source).next().is_some();
        // New rows are compared with the candidate, so that must first get all rows of the last scan.
        if group.sliced.is_none() && !has_rows_below(&scanned(at, group)) && has_rows_below(&goals[at]) {
            let all_rows = copiers[run.record.linked(at)].iter().map(|it| it.source.rows()).sum();
            searches.push(Search::new(
                at,
                group,
                &copiers[at],
                &goals[at],
                all_rows,
                pace.effort(run.throttle()),
            ));
        }
    }
    // Across shards, shares cover the rows of every group. The first search runs them, so that its failure is seen first.
    let bulk = searches.iter().position(Search::is_bulk);
    if let Some(at) = bulk.filter(|_| method.variant.crosses_shards()) {
        searches.swap(0, at);
        searches[1..].iter_mut().for_each(|it| it.queries.clear());
    }
    run.view.is_proving = bulk.is_some();
    run.announce();
    let results = join_all(searches.iter().map(|it| it.run(port, method))).await;
    run.view.is_proving = false;

    for (Search { group, copier, rows, .. }, result) in searches.into_iter().zip(results) {
        match result {
            Err(Failure { error, .. }) if error.is_about_a_row() => {
                return Err(Stop::Fail(misfit(port, method, copier.server, &rows, error).await));
            }
            Err(failure) => return Err(pace.failed("the scan of the keys", copier.server, failure).into()),
            Ok(Some(scan)) => {
                // A row may seem uncancelled only because a merge or a DELETE has just taken its partner away.
                let snapshot = run.snapshot().await;
                let now = &Copier::all(&run.record, &snapshot)?[group].source;
                let is_mutated = now.mutating || now.mutations != copier.source.mutations;
                if !matches!(scan, Scan::Uncancelled { .. })
                    || (rows.is_intact(now, method.unit) && !is_mutated)
                {
                    return Err(Stop::Fail(scan.finding(method, &copier.server.label)));
                }
            }
            Ok(None) => {
                for (id, range) in rows.ranges {
                    let watermark = run.record.groups[group].copied.entry(id.clone()).or_default();
                    watermark.scanned = range.end;
                    watermark.accept(&copier.source, &id);
                }
            }
        }
    }
    Ok(run.record.groups.iter().enumerate().map(|(at, group)| scanned(at, group)).collect())
}

/// The queries that cover the keys of so many new rows, or else those of all rows.
pub(super) fn queries(new_rows: Option<u64>, all_rows: u64, effort: Effort) -> Vec<Keys> {
    if new_rows.is_some_and(|rows| rows <= FEW_ROWS >> effort.halvings) {
        return vec![Keys::OfNewRows];
    }
    let shares = all_rows.div_ceil(SHARE_ROWS) << effort.halvings.min(4);
    (0..shares).map(|share| Keys::Share { share, shares }).collect()
}

impl<'a> Search<'a> {
    fn new(
        at: usize,
        group: &Group,
        copier: &'a Copier<'a>,
        goal: &Ends,
        all_rows: u64,
        mut effort: Effort,
    ) -> Self {
        let rows = Chunk::all(group, goal);
        let mut ends: Ends = group.copied.iter().map(|(id, done)| (id.clone(), done.end)).collect();
        ends.extend(rows.ranges.iter().map(|(id, range)| (id.clone(), range.end)));
        let has_begun = group.copied.values().any(|done| done.end > 0) || copier.tables.new.parts.rows() > 0;
        let queries = queries(has_begun.then(|| rows.new_rows(group, &copier.source)), all_rows, effort);
        if queries == [Keys::OfNewRows] {
            // Its reads do not shrink with the new rows, so under a limit the copy might never catch up.
            effort.bytes_per_second = None;
        }
        Self { group: at, copier, rows, ends, queries, effort }
    }

    fn is_bulk(&self) -> bool {
        self.queries != [Keys::OfNewRows]
    }

    /// The first scan that finds rows.
    async fn run<'m>(
        &self,
        port: &impl RebuildPort,
        method: &'m Method,
    ) -> Result<Option<&'m Scan>, Failure> {
        for keys in &self.queries {
            for scan in &method.scans {
                let question = Question::Scan {
                    scan: scan.clone(),
                    ranges: self.rows.ranges.clone(),
                    ends: self.ends.clone(),
                    keys: *keys,
                };
                if !timed(port, port.ask(method, &self.copier.server.uuid, question, self.effort))
                    .await?
                    .is_empty()
                {
                    return Ok(Some(scan));
                }
            }
        }
        Ok(None)
    }
}
