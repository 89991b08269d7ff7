//! Y-2, Y-3, Y-5, Y-11: the copy, on all replica groups at once. [`CopyState::round`] lists its steps.

mod cleanup;
mod count;
mod history;
mod keys;
mod merges;
mod numbering;
mod open;
mod pace;
mod start;
mod transfer;
mod zones;

use super::copier::Copier;
use super::port::RebuildPort;
use super::run::Run;
use super::stop::Step;
use crate::observation::parts::Ends;
use crate::rebuild::chunk::{Chunk, Size, border_below, left};
use crate::rebuild::method::Method;
use crate::rebuild::tails::Tails;
use crate::record::rebuild::{Group, Stage};
use cleanup::Cleaner;
pub(super) use cleanup::Setback;
use count::Counter;
use history::Comparison;
use merges::Merges;
use numbering::Numbering;
use pace::Pace;
use start::RoundStart;

/// What the copy keeps between rounds. None of it is needed to trust a row.
#[derive(Debug, Clone, Default)]
pub(super) struct CopyState {
    pub(super) cleaner: Cleaner,
    pub(super) counter: Counter,
    pub(super) pace: Pace,
    pub(super) history: Comparison,
    merges: Merges,
    numbering: Numbering,
    /// In the order of the record's groups.
    tails: Vec<Tails>,
    /// What only the pause can copy, in the largest group.
    pub(super) tail_bytes: u64,
}

/// How a round has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Round {
    /// There is more to do at once.
    Behind,
    /// All that the round saw at its start is copied and proved, apart from the tails.
    CaughtUp,
}

impl CopyState {
    /// Copies and proves one chunk in each group, and in a backfill one for each view.
    pub(super) async fn round(
        &mut self,
        run: &mut Run<'_, impl RebuildPort>,
        method: &Method,
    ) -> Step<Round> {
        let snapshot = run.snapshot().await;
        let copiers = Copier::all(&run.record, &snapshot)?;
        self.record_progress(run, &copiers);
        open::wait_for_unanswered(&mut run.record, &snapshot)?;
        if self.numbering.prepare(run, method, &snapshot, &mut self.cleaner).await?
            || self.merges.hold(run, &snapshot).await?
        {
            return Ok(Round::Behind);
        }
        let start = RoundStart::after(run, &snapshot).await?;
        let copiers = Copier::all(&run.record, &start.snapshot)?;
        if self.cleaner.delete_unproved(run, method, &start, &mut self.pace, &mut self.tails).await? {
            return Ok(Round::Behind);
        }
        let goals = self.goals(run, method, &copiers, &start.committed);
        let mut round = Round::CaughtUp;
        for method in method.each() {
            let mut sliced = run.record.groups.iter().filter_map(|group| group.sliced.as_ref());
            if sliced.any(|it| !method.copies(&it.partition)) {
                round = Round::Behind;
                continue;
            }
            let mut goals = goals.clone();
            goals.iter_mut().for_each(|goal| goal.retain(|id, _| method.copies(id)));
            let scanned = keys::scan(run, method, &copiers, &goals, &mut self.pace).await?;
            let chunks = self.next_chunks(run, method, &copiers, &scanned);
            transfer::copy_and_prove(run, method, &start, chunks, &mut self.pace).await?;
            self.record_progress(run, &copiers);
            if self.next_chunks(run, method, &copiers, &goals).iter().any(Option::is_some) {
                return Ok(Round::Behind);
            }
        }
        Ok(round)
    }

    /// Y-13: compares what the target has in this snapshot with the candidate, unless the user has accepted its loss.
    pub(super) async fn compare_history(
        &mut self,
        run: &Run<'_, impl RebuildPort>,
        method: &Method,
        copiers: &[Copier<'_>],
    ) -> Step<()> {
        if !run.request.guards_history() {
            return Ok(());
        }
        self.history.compare(run, method, copiers, &mut self.pace).await
    }

    /// The spec has changed, so what was learned under the old one may not hold.
    pub(super) fn start_afresh(&mut self) {
        self.pace.forget_failures();
        self.history.forget_losses();
        self.tails.iter_mut().for_each(|tails| tails.overruns = 0);
    }

    /// Whether every row of the paused target is copied and proved, and neither table has changed since.
    pub(super) async fn is_complete(
        &mut self,
        run: &Run<'_, impl RebuildPort>,
        method: &Method,
        copiers: &[Copier<'_>],
    ) -> Step<bool> {
        let is_copied = |(group, copier): (&Group, &Copier<'_>)| {
            left(group, &copier.source).rows == 0 && cleanup::is_clean(group, method, copier)
        };
        if !run.record.groups.iter().zip(copiers).all(is_copied) {
            return Ok(false);
        }
        let counts = self.counter.count(run, method, copiers).await?;
        for linked in run.record.all_linked().into_iter().filter(|_| !counts.is_empty()) {
            let old: Option<u64> = counts[linked.clone()].iter().map(|rows| rows.old).sum();
            let new: Option<u64> = counts[linked.clone()].iter().map(|rows| rows.new).sum();
            let Some((old, new)) = old.zip(new) else { return Ok(false) };
            if old != new {
                self.cleaner.miscounted.insert(linked.start);
                self.counter = Counter::default();
            }
        }
        Ok(self.cleaner.miscounted.is_empty())
    }

    fn record_progress(&mut self, run: &mut Run<'_, impl RebuildPort>, copiers: &[Copier<'_>]) {
        self.tails.resize_with(copiers.len(), Tails::default);
        for (tails, copier) in self.tails.iter_mut().zip(copiers) {
            tails.watch(&copier.source, run.now_ms());
        }
        let left = Vec::from_iter(
            run.record.groups.iter().zip(copiers).map(|(group, copier)| left(group, &copier.source)),
        );
        run.view.rows_left = left.iter().map(|it| it.rows).sum();
        run.view.bytes_left = left.iter().map(|it| it.bytes).sum();
        run.view.bytes = Size::of(copiers.iter().flat_map(|copier| &copier.source.list)).bytes;
        run.view.bytes_per_second =
            self.pace.bytes_per_second(run.throttle()).map(|it| it * copiers.len() as u64);
        run.announce();
    }

    /// How far each group's partitions can be copied now.
    fn goals(
        &mut self,
        run: &Run<'_, impl RebuildPort>,
        method: &Method,
        copiers: &[Copier<'_>],
        committed: &[Ends],
    ) -> Vec<Ends> {
        let mut goals = committed.to_vec();
        self.tail_bytes = 0;
        for (at, goal) in goals.iter_mut().enumerate() {
            let source = &copiers[at].source;
            let mut tail_bytes = 0;
            for (id, end) in goal {
                let unit = method.of_partition(id).unit;
                if let Some(start) =
                    self.tails[at].start(source, id, unit).filter(|_| run.record.stage != Stage::Paused)
                {
                    let uncopied = start.max(run.record.groups[at].watermark(id).end)..u64::MAX;
                    tail_bytes += Size::of(source.within(id, &uncopied).iter()).bytes;
                    *end = start.min(*end);
                }
                *end = border_below(source, id, *end, unit);
            }
            self.tail_bytes = self.tail_bytes.max(tail_bytes);
        }
        goals
    }

    fn next_chunks(
        &self,
        run: &Run<'_, impl RebuildPort>,
        method: &Method,
        copiers: &[Copier<'_>],
        goals: &[Ends],
    ) -> Vec<Option<Chunk>> {
        let limit = self.pace.limit(method, run.request.max_chunk_rows, run.throttle());
        let each = run.record.groups.iter().zip(copiers).zip(goals);
        // In a rebalance the others wait for the last slice, so that a lost one sets back no more than a part in each group.
        let is_slicing =
            method.variant.crosses_shards() && run.record.groups.iter().any(|it| it.sliced.is_some());
        each.map(|((group, copier), goal)| {
            Chunk::next(group, &copier.source, goal, method.unit, limit)
                .filter(|_| !is_slicing || group.sliced.is_some())
        })
        .collect()
    }
}
