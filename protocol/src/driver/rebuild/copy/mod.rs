//! Y-2, Y-3, Y-5, Y-11: the copy, on all replica groups at once. [`Copier::round`] lists its steps.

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

use super::pair::Pair;
use super::port::RebuildPort;
use super::run::Run;
use super::sources;
use super::stop::Step;
use crate::observation::rebuild::Ends;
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
pub(super) struct Copier {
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

impl Copier {
    /// Copies and proves one chunk in each group, and in a backfill one for each view.
    pub(super) async fn round(
        &mut self,
        run: &mut Run<'_, impl RebuildPort>,
        method: &Method,
    ) -> Step<Round> {
        let snapshot = sources::snapshot(run.port, &run.record).await?;
        let pairs = Pair::copiers(&run.record, &snapshot)?;
        self.record_progress(run, &pairs);
        open::wait_for_unanswered(&mut run.record, &snapshot)?;
        if self.numbering.prepare(run, method, &snapshot, &mut self.cleaner).await?
            || self.merges.hold(run, &snapshot).await?
        {
            return Ok(Round::Behind);
        }
        let start = RoundStart::after(run, &snapshot).await?;
        let pairs = Pair::copiers(&run.record, &start.snapshot)?;
        if self.cleaner.delete_unproved(run, method, &start, &mut self.pace, &mut self.tails).await? {
            return Ok(Round::Behind);
        }
        let goals = self.goals(run, method, &pairs, &start.committed);
        let mut round = Round::CaughtUp;
        for method in method.each() {
            let mut sliced = run.record.groups.iter().filter_map(|group| group.sliced.as_ref());
            if sliced.any(|it| !method.copies(&it.partition)) {
                round = Round::Behind;
                continue;
            }
            let mut goals = goals.clone();
            goals.iter_mut().for_each(|goal| goal.retain(|id, _| method.copies(id)));
            let scanned = keys::scan(run, method, &pairs, &goals, &mut self.pace).await?;
            let chunks = self.next_chunks(run, method, &pairs, &scanned);
            transfer::copy_and_prove(run, method, &start, chunks, &mut self.pace).await?;
            self.record_progress(run, &pairs);
            if self.next_chunks(run, method, &pairs, &goals).iter().any(Option::is_some) {
                return Ok(Round::Behind);
            }
        }
        Ok(round)
    }

    /// Y-13. `pairs` have the target's own parts.
    pub(super) async fn compare_history(
        &mut self,
        run: &Run<'_, impl RebuildPort>,
        method: &Method,
        pairs: &[Pair<'_>],
        ends: Vec<Ends>,
    ) -> Step<()> {
        if !run.request.guards_history() {
            return Ok(());
        }
        self.history.compare(run, method, pairs, ends, &mut self.pace).await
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
        pairs: &[Pair<'_>],
    ) -> Step<bool> {
        let is_copied = |(group, pair): (&Group, &Pair<'_>)| {
            left(group, pair.tables.old).rows == 0 && cleanup::is_clean(group, method, pair)
        };
        if !run.record.groups.iter().zip(pairs).all(is_copied) {
            return Ok(false);
        }
        let counts = self.counter.count(run, method, pairs).await?;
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

    fn record_progress(&mut self, run: &mut Run<'_, impl RebuildPort>, pairs: &[Pair<'_>]) {
        self.tails.resize_with(pairs.len(), Tails::default);
        for (tails, pair) in self.tails.iter_mut().zip(pairs) {
            tails.watch(pair.tables.old, run.now_ms());
        }
        let left = Vec::from_iter(
            run.record.groups.iter().zip(pairs).map(|(group, pair)| left(group, pair.tables.old)),
        );
        run.view.rows_left = left.iter().map(|it| it.rows).sum();
        run.view.bytes_left = left.iter().map(|it| it.bytes).sum();
        run.view.bytes = Size::of(pairs.iter().flat_map(|pair| &pair.tables.old.parts)).bytes;
        run.view.bytes_per_second =
            self.pace.bytes_per_second(run.throttle()).map(|it| it * pairs.len() as u64);
        run.announce();
    }

    /// How far each group's partitions can be copied now.
    fn goals(
        &mut self,
        run: &Run<'_, impl RebuildPort>,
        method: &Method,
        pairs: &[Pair<'_>],
        committed: &[Ends],
    ) -> Vec<Ends> {
        let mut goals = committed.to_vec();
        self.tail_bytes = 0;
        for (at, goal) in goals.iter_mut().enumerate() {
            let old = pairs[at].tables.old;
            let mut tail_bytes = 0;
            for (id, end) in goal {
                let unit = method.of_partition(id).unit;
                if let Some(start) =
                    self.tails[at].start(old, id, unit).filter(|_| run.record.stage != Stage::Paused)
                {
                    let uncopied = start.max(run.record.groups[at].watermark(id).end)..u64::MAX;
                    tail_bytes += Size::of(old.parts_in(id, &uncopied).iter()).bytes;
                    *end = start.min(*end);
                }
                *end = border_below(old, id, *end, unit);
            }
            self.tail_bytes = self.tail_bytes.max(tail_bytes);
        }
        goals
    }

    fn next_chunks(
        &self,
        run: &Run<'_, impl RebuildPort>,
        method: &Method,
        pairs: &[Pair<'_>],
        goals: &[Ends],
    ) -> Vec<Option<Chunk>> {
        let limit = self.pace.limit(method, run.request.max_chunk_rows, run.throttle());
        let each = run.record.groups.iter().zip(pairs).zip(goals);
        // In a rebalance the others wait for the last slice, so that a lost one sets back no more than a part in each group.
        let is_slicing = method.sharding.is_some() && run.record.groups.iter().any(|it| it.sliced.is_some());
        each.map(|((group, pair), goal)| {
            Chunk::next(group, pair.tables.old, goal, method.unit, limit)
                .filter(|_| !is_slicing || group.sliced.is_some())
        })
        .collect()
    }
}
