//! Compares the contents of the two tables of a rebuild. The checksums of the copy show only that the selected rows have arrived.
//! This comparison shows that no row was missed, and that none has changed since (Y-15).
//!
//! | tables | how they are compared | where |
//! |---|---|---|
//! | two MergeTree tables, or exact sums | The sums of their parts must be equal. | `totals.rs`, `part_sums.rs` |
//! | a backfill | The sums of the sources' parts, and of the candidate's, must be those of its ledger. | the same |
//! | merging engines, and kept partitions | One query merges a partition of both tables, and compares the results. | `partitions.rs`, `scope.rs` |
//!
//! Results are kept in memory only, so a new process compares again.

mod divisions;
mod part_sums;
mod partitions;
mod scope;
mod step;
mod summed;
mod totals;

pub(super) use part_sums::Batch;

use super::copier::Copier;
use super::copy::{CopyState, correct, is_comparable};
use super::pair::{Pair, sync_all};
use super::port::{Logged, RebuildPorts, Rows, Statements};
use super::query_log::{Doubt, hidden_changes};
use super::run::Run;
use super::stop::{Step, Stop, waits};
use crate::observation::rebuild::TableSnapshot;
use crate::rebuild::changes::{void, void_all};
use crate::rebuild::method::Method;
use crate::record::rebuild::{Compared, Contents, Group, Stage};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use partitions::MergedPartitions;
use std::collections::BTreeSet;
use step::{Comparing, Difference, Progress};
use totals::Totals;

/// The rebuild fails when the tables have differed this often in a row.
const DIFFERENCES_MAX: u32 = 10;
/// The record of the publication has their names too.
const COLUMNS_NAMED: usize = 100;

/// What the comparison keeps between passes.
#[derive(Debug, Clone, Default)]
pub(super) struct Comparer {
    pub(super) totals: Totals,
    pub(super) partitions: MergedPartitions,
    /// The next pass has these rows copied again.
    found: Vec<Difference>,
    differences: u32,
    /// Those of the record at the last comparison.
    corrections: u64,
    /// The copiers' versions at the last comparison, if its checksums depend on them.
    versions: Vec<String>,
    /// The comparison needs further passes.
    pub(super) is_running: bool,
}

impl Comparer {
    /// Compares some more while inserts run. The pass ends here unless all that can be compared before a pause is equal.
    /// It gives the snapshot that it has used.
    pub(super) async fn before_the_pause(
        &mut self,
        run: &mut Run<'_, impl Statements + Rows>,
        method: &Method,
        copy: &mut CopyState,
    ) -> Step<TableSnapshot> {
        let snapshot = run.snapshot().await;
        let copiers = Copier::all(&run.record, &snapshot)?;
        if !is_comparable(&run.record, method, &copiers) {
            return Err(Stop::Later(0, None));
        }
        if method.destination.crosses_shards() && !method.is_plain() {
            // A query across shards may read any replica.
            sync_all(run.port, &run.record, &Pair::all(&run.record.names, &snapshot)?).await?;
            if snapshot.servers.iter().flat_map(|it| &it.tables).any(|it| it.parts.mutating) {
                return Err(waits(Rule::Y15, "waiting until every replica has finished its mutations").into());
            }
        }
        // The phase of a small table would flicker with each check before a pause.
        run.view.is_proving = self.is_running || run.record.stage == Stage::Copying;
        run.view.progress.is_comparing = true;
        run.view.progress.comparison.resume(run.port.now().boot_ms);
        run.announce();
        let is_equal = self.compare(&mut Comparing::new(run, method, &copiers, copy)).await;
        self.is_running = matches!(is_equal, Ok(false));
        run.view.is_proving = self.is_running;
        let (summed, merged) = (self.totals.coverage(), self.partitions.coverage);
        let total = summed.rows + merged.rows;
        let done = if matches!(is_equal, Ok(true)) { total } else { summed.read + merged.read };
        run.view.progress.comparison.update(done, total, run.port.now().boot_ms);
        run.announce();
        if !is_equal? {
            return Err(Stop::Later(0, copy.cleaner.doubts.cause.as_deref().map(compares_again)));
        }
        self.differences = 0;
        copy.cleaner.doubts.cause = None;
        Ok(snapshot)
    }

    /// Compares what has changed since. Every row must be copied.
    /// If the tables are equal, it gives what each group's seal keeps for the audit. Otherwise it needs a newer snapshot.
    pub(super) async fn in_the_pause(
        &mut self,
        run: &mut Run<'_, impl Statements + Rows>,
        method: &Method,
        copy: &mut CopyState,
        copiers: &[Copier<'_>],
    ) -> Step<Option<Vec<Option<Contents>>>> {
        let changes_rows = run.request.changes_rows();
        let step = &mut Comparing::new(run, method, copiers, copy);
        if !self.compare(step).await? {
            return Ok(None);
        }
        let columns = BTreeSet::from_iter(method.each_in_use().flat_map(|it| &it.criteria.columns_left_out));
        let columns_left_out = columns.into_iter().take(COLUMNS_NAMED).cloned().collect();
        let mut compared = Compared { columns_left_out, changes_rows, ..Compared::default() };
        self.totals.count(step, &mut compared);
        self.partitions.count(step, &mut compared);
        let earlier_ms = self.partitions.changed_since_ms(step);
        let contents = |(at, copier): (usize, &Copier<'_>)| {
            (earlier_ms.is_none() && !method.needs_the_log()).then(|| Contents {
                parts: copier.tables.old.parts.digest(None),
                sum: self.totals.of_target(step, at),
                first_hour: step.first_hour(),
                revision: method.criteria.revision(),
            })
        };
        let contents = copiers.iter().enumerate().map(contents).collect();
        let compared_ms = earlier_ms.unwrap_or(step.as_of_ms);
        if !method.needs_the_log() {
            run.record.compared_ms = Some(compared_ms);
        }
        run.record.comparison = Some(compared);
        Ok(Some(contents))
    }

    /// Reads the query logs for the partitions that have changed, and are too large to be compared in the pause. It fails if they
    /// show a hidden change, and the next pass then compares those partitions again.
    pub(super) async fn follow_the_log(
        &mut self,
        run: &Run<'_, impl RebuildPorts>,
        method: &Method,
        copy: &mut CopyState,
        snapshot: &TableSnapshot,
    ) -> Step<()> {
        let copiers = Copier::all(&run.record, snapshot)?;
        let step = Comparing::new(run, method, &copiers, copy);
        let (since_ms, until_ms) = (self.partitions.changed_since_ms(&step), step.as_of_ms);
        let Some(since_ms) = since_ms else { return Ok(()) };
        let hidden = hidden_changes(run.port, &run.record, snapshot, since_ms, Doubt::Copy).await?;
        let Some(Logged { verb, .. }) = hidden.first() else {
            self.partitions.vouch_for(since_ms, until_ms);
            return Ok(());
        };
        let doubts = &mut copy.cleaner.doubts;
        doubts.add_all();
        Err(compares_again(doubts.cause.insert(format!("a statement with {verb}"))).into())
    }

    /// It is false while there is more to read, and fails if the tables differ.
    async fn compare(&mut self, step: &mut Comparing<'_, '_, impl Statements + Rows>) -> Step<bool> {
        step.copy.shortcuts.has_compared = true;
        let corrections = std::mem::replace(&mut self.corrections, step.run.record.corrections);
        let hashing = step.copiers.iter().filter(|_| step.method.criteria.json_version.is_some());
        let versions =
            std::mem::replace(&mut self.versions, hashing.map(|it| it.server.version.clone()).collect());
        if (corrections != self.corrections && !step.method.dictionaries.is_empty())
            || versions != self.versions
        {
            // The sums of the parts have the values of that time, or the formula of those versions.
            self.totals = Totals::default();
        }
        let progress = match self.totals.compare(step).await? {
            Progress::Equal => self.partitions.compare(step).await?,
            progress => progress,
        };
        match progress {
            Progress::Equal => Ok(true),
            Progress::Unfinished => Ok(false),
            Progress::Different(found) => {
                let why = waits(Rule::Y15, found[0].to_string());
                step.copy.shortcuts.unmerged.extend(found.iter().flat_map(|it| it.partitions.clone()));
                self.found = found;
                Err(why.into())
            }
        }
    }

    /// Voids the partitions in which the last comparison has found a difference.
    pub(super) fn repair<P>(&mut self, run: &mut Run<'_, P>, method: &Method) -> Step<()> {
        self.differences += u32::from(!self.found.is_empty());
        for difference in std::mem::take(&mut self.found) {
            if self.differences >= DIFFERENCES_MAX {
                let message = format!(
                    "after {DIFFERENCES_MAX} copies, {difference}; the target is as it was, so stop the statements or TTL merges that change copied rows, and start again"
                );
                return Err(Stop::Fail(Rule::Y15.blocks(ErrorCode::RowCountMismatch, message)));
            }
            let Difference { groups, partitions, .. } = &difference;
            correct(run, groups.clone(), &difference.to_string(), |groups: &mut [Group]| {
                if partitions.iter().all(|id| groups.iter().any(|group| group.watermark(id).end > 0)) {
                    void(groups, method, partitions);
                } else {
                    void_all(groups);
                }
            })?;
        }
        Ok(())
    }
}

fn compares_again(cause: &str) -> Finding {
    waits(
        Rule::Y15,
        format!(
            "the tables are compared again after {cause}; if that keeps coming, stop it until the switch"
        ),
    )
}
