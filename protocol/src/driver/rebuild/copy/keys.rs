//! Before rows are copied, this scans their keys for rows that the candidate would merge differently than the target does. Merges
//! only remove rows, so the later copy reads no row that the scan has not seen (Y-11).

use super::pace::Work;
use super::round::Round;
use super::search::Search;
use super::setback::correct;
use crate::driver::rebuild::copier::Copier;
use crate::driver::rebuild::failure::Failure;
use crate::driver::rebuild::port::{Rows, Statements};
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::stop::{Step, Stop};
use crate::observation::parts::Ends;
use crate::rebuild::changes::void_all;
use crate::rebuild::chunks::chunk::{Chunk, border_below};
use crate::rebuild::comparison::identity::Scan;
use crate::rebuild::method::Method;
use crate::rebuild::method::input::Input;
use crate::record::rebuild::{Group, Rebuild, Stage, Unscanned};
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct Scanner {
    /// The replica groups that have scanned the rows which were inserted during their first copy. The value is
    /// `record.corrections` at that time, so an entry stops counting when rows have to be copied again.
    backlogs: BTreeMap<usize, u64>,
    /// How long the last round spent on key scans that would be skipped if `spec.accept` had `UncheckedKeys`.
    pub(in crate::driver::rebuild) skippable_ms: u64,
    /// True while a scan runs that `UncheckedKeys` would skip. It stays true if the future is dropped during that scan.
    pub(in crate::driver::rebuild) is_in_skippable_scan: bool,
}

impl Scanner {
    /// Runs the key scans that are due, and returns `goals` lowered to the blocks that are scanned and so may be copied.
    /// `committed` is like `goals`, but includes the newest parts, which are left for the pause.
    pub(super) async fn scan(
        &mut self,
        round: &mut Round<'_, '_, impl Statements + Rows>,
        goals: &[Ends],
        committed: &[Ends],
    ) -> Step<Vec<Ends>> {
        let (method, copiers) = (round.method, round.copiers);
        let lacks_a_whole_scan = follow_the_copies(&mut round.run.record, method);
        if method.scans.is_empty() {
            return Ok(goals.to_vec());
        }
        let scanned = |at: usize, group: &Group| -> Ends {
            let below = |id: &str, end: u64| {
                border_below(&copiers[at].source, id, end.min(group.watermark(id).scanned), method.unit)
            };
            goals[at].iter().map(|(id, end)| (id.clone(), below(id, *end))).collect()
        };
        // A rebalance or a union also scans the newest parts now, so that it does not pause the inserts only to find a bad key in them.
        let reach = if method.pools_rows() { committed } else { goals };
        let mut searches =
            Vec::from_iter(lacks_a_whole_scan.then(|| Search::new(round, 0, reach).of_all_rows()));
        for (at, group) in round.run.record.groups.iter().enumerate() {
            let has_rows =
                |below: &Ends| Chunk::all(group, below).parts(&copiers[at].source).next().is_some();
            // A scan compares new rows with the candidate, so it must wait until all rows of the previous scan are copied.
            if group.sliced.is_none() && !has_rows(&scanned(at, group)) && has_rows(&reach[at]) {
                searches.push(Search::new(round, at, reach));
            }
        }
        for search in &mut searches {
            round.run.record.unscanned.is_sampled |= search.sampled_shares.is_some();
            if self.may_skip(round, search) {
                // Keep the scan for rows that a new `is_deleted` column would hide. It is cheap,
                // because it reads only the new rows.
                search.scans.retain(|it| matches!(it, Scan::Hidden { .. }));
                round.run.record.unscanned.is_accepted = true;
            }
        }
        // Across servers, a scan of all keys covers the rows of every group, so one search is enough. Put that search first, so
        // that its failure is seen before any other group is recorded as scanned.
        let bulk = searches.iter().position(Search::groups_all_keys);
        if let Some(at) = bulk.filter(|_| method.pools_rows()) {
            searches.swap(0, at);
            searches[1..].iter_mut().for_each(|it| it.scans.clear());
        }
        round.run.view.is_proving = bulk.is_some();
        let begun_ms = round.run.now_ms();
        self.is_in_skippable_scan =
            method.can_skip_scans() && !round.run.request.skips_last_scans() && bulk.is_none();
        let results = run_all(round, &searches).await;
        self.skippable_ms = if self.is_in_skippable_scan { round.run.now_ms() - begun_ms } else { 0 };
        self.is_in_skippable_scan = false;
        round.run.view.is_proving = false;

        for (search, result) in searches.into_iter().zip(results) {
            match result {
                Err(failure) => {
                    let what = "the scan of the keys";
                    return Err(round.failed(Work::Scan, what, search.group, &search.rows, failure).await);
                }
                Ok(Some(scan)) => fail_unless_overtaken(round, &search, scan).await?,
                Ok(None) => self.accept(round, search),
            }
        }
        round.run.record.has_scanned_copies |= lacks_a_whole_scan;
        Ok(round.run.record.groups.iter().enumerate().map(|(at, group)| scanned(at, group)).collect())
    }

    /// Whether `UncheckedKeys` in `spec.accept` lets this scan be skipped. It never does for the rows that existed at the start,
    /// those that were inserted during their copy, or those that have to be copied again after a change.
    fn may_skip<P>(&self, round: &Round<'_, '_, P>, search: &Search<'_>) -> bool {
        let Round { run, method, .. } = round;
        let has_scanned_the_backlog = run.record.stage != Stage::Copying
            || self.backlogs.get(&search.group) == Some(&run.record.corrections);
        run.request.skips_last_scans()
            && method.can_skip_scans()
            && search.has_begun
            && has_scanned_the_backlog
    }

    fn accept<P>(&mut self, round: &mut Round<'_, '_, P>, search: Search<'_>) {
        round.pace.succeeded(Work::Scan);
        if search.has_begun {
            self.backlogs.insert(search.group, round.run.record.corrections);
        }
        for (id, range) in search.rows.ranges {
            let watermark = round.run.record.groups[search.group].copied.entry(id.clone()).or_default();
            watermark.scanned = range.end;
            watermark.accept(&round.copiers[search.group].source, &id);
        }
    }
}

/// Notes whether a union copies rows without comparing them with the other copies. Returns true if it needs that comparison and has
/// not made it for all rows: at its start, and after a risk was taken back or equal copies have come to differ (Y-21).
fn follow_the_copies(record: &mut Rebuild, method: &Method) -> bool {
    let Input::Copies(copies) = &method.input else { return false };
    if method.scans.iter().any(|it| matches!(it, Scan::Shared { .. } | Scan::Joined { .. })) {
        return !record.has_scanned_copies;
    }
    record.has_scanned_copies = copies.rivals().is_empty();
    false
}

/// Runs the key scans of all replica groups concurrently, and reports the progress of long ones.
async fn run_all<'a>(
    round: &mut Round<'_, '_, impl Statements + Rows>,
    searches: &[Search<'a>],
) -> Vec<Result<Option<&'a Scan>, Failure>> {
    let (is_long, total) = (round.run.view.is_proving, searches.iter().map(Search::all_rows).sum());
    if is_long {
        round.run.view.progress.scan.update(0, total, round.run.port.now().boot_ms);
    }
    round.run.announce();
    let (run, done) = (&*round.run, AtomicU64::new(0));
    let report = |rows: u64| {
        if is_long {
            let mut view = run.view.clone();
            view.progress.scan.update(done.fetch_add(rows, Relaxed) + rows, total, run.now_ms());
            run.port.announce(&view);
        }
    };
    let results =
        join_all(Vec::from_iter(searches.iter().map(|it| it.run(round.reader(it.group), &report)))).await;
    if is_long && results.iter().all(Result::is_ok) {
        round.run.view.progress.scan.update(total, total, round.run.port.now().boot_ms);
    }
    results
}

/// Fails the rebuild because a key scan has found a bad row, with one exception. A collapsing row may look uncancelled only
/// because a merge or a DELETE removed its counterpart during the scan. If the source has changed, the next round scans again.
async fn fail_unless_overtaken(
    round: &Round<'_, '_, impl Statements + Rows>,
    search: &Search<'_>,
    scan: &Scan,
) -> Step<()> {
    let (method, Copier { server, source, .. }) = (round.method, &round.copiers[search.group]);
    let snapshot = round.run.snapshot().await;
    let now = &Copier::all(&round.run.record, &snapshot)?[search.group].source;
    let is_same =
        search.rows.is_intact(now, method.unit) && !now.mutating && now.mutations == source.mutations;
    if is_same || !matches!(scan, Scan::Uncancelled { .. }) {
        let listing = round.run.port.listing(method, scan);
        let finding = scan.finding(&method.mapping, method.pools_rows(), &server.label, listing);
        // A few shared rows leave the copy intact, and their scan is cheap to repeat, so the author can still decide about them.
        let can_wait = matches!(scan, Scan::Shared { .. }) && !search.groups_all_keys();
        return Err(if can_wait { Stop::Wait(finding) } else { Stop::Fail(finding) });
    }
    Ok(())
}

/// Starts the whole copy again if key scans were skipped or sampled, and a changed `spec.accept` no longer allows that.
pub(in crate::driver::rebuild) fn follow_accepted_risks<P>(
    run: &mut Run<'_, P>,
    method: &Method,
) -> Step<()> {
    let Unscanned { is_sampled, is_accepted } = run.record.unscanned;
    if (is_sampled && !method.compares_joined_keys()) || (is_accepted && !run.request.skips_last_scans()) {
        let all = 0..run.record.groups.len();
        correct(run, all, "a change of spec.accept that needs a scan of all keys", void_all)?;
        run.record.unscanned = Unscanned::default();
    }
    Ok(())
}
