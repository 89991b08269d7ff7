//! Y-2, Y-3, Y-5, Y-11: the copy, on all replica groups at once. [`Copier::round`] lists its steps.

mod cleanup;
mod count;
mod keys;
mod merges;
mod open;
mod pace;
mod snapshot;
mod transfer;

use super::pair::Pair;
use super::site::Site;
use super::{Run, Step, settings};
use crate::observation::rebuild::{Ends, LookAsk};
use crate::rebuild::chunk::{Chunk, Size, border_below, left};
use crate::rebuild::method::Method;
use crate::rebuild::tails::Tails;
use crate::record::rebuild::{Group, Stage};
use cleanup::Cleaner;
use count::Counter;
use merges::Merges;
use pace::Pace;
use snapshot::Snapshot;

/// What the copy keeps between rounds. None of it is needed to trust a row.
#[derive(Debug, Clone, Default)]
pub(super) struct Copier {
    pub(super) cleaner: Cleaner,
    pub(super) counter: Counter,
    pub(super) pace: Pace,
    merges: Merges,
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
    /// Copies and proves one chunk in each group.
    pub(super) async fn round<S: Site>(&mut self, run: &mut Run<'_, S>, method: &Method) -> Step<Round> {
        let look = run.site.look(&LookAsk::of(&run.record.names)).await;
        let pairs = Pair::copiers(&run.record, &look)?;
        self.record_progress(run, &pairs);
        open::wait_for_unanswered(&mut run.record, &look)?;
        if settings::number(run, &look).await? || self.merges.hold(run, &look).await? {
            return Ok(Round::Behind);
        }
        let snapshot = Snapshot::after(run, &look).await?;
        let pairs = Pair::copiers(&run.record, &snapshot.look)?;
        if self.cleaner.delete_unproved(run, method, &snapshot, &mut self.pace, &mut self.tails).await? {
            return Ok(Round::Behind);
        }
        let goals = self.goals(run, method, &pairs, &snapshot.committed);
        let scanned = keys::scan(run, method, &pairs, &goals, &mut self.pace).await?;
        let chunks = self.next_chunks(run, method, &pairs, &scanned);
        transfer::copy_and_prove(run, method, &snapshot, chunks, &mut self.pace).await?;
        self.record_progress(run, &pairs);
        let has_more = self.next_chunks(run, method, &pairs, &goals).iter().any(Option::is_some);
        Ok(if has_more { Round::Behind } else { Round::CaughtUp })
    }

    /// The spec has changed, so what was learned under the old one may not hold.
    pub(super) fn start_afresh(&mut self) {
        self.pace.forget_failures();
        self.tails.iter_mut().for_each(|tails| tails.overruns = 0);
    }

    /// Whether every row of the paused target is copied and proved, and neither table has changed since.
    pub(super) async fn is_complete<S: Site>(
        &mut self,
        run: &Run<'_, S>,
        method: &Method,
        pairs: &[Pair<'_>],
    ) -> Step<bool> {
        let is_copied = |(group, pair): (&Group, &Pair<'_>)| {
            left(group, pair.tables.old).rows == 0 && cleanup::is_clean(group, method, pair)
        };
        if !run.record.groups.iter().zip(pairs).all(is_copied) {
            return Ok(false);
        }
        for (at, rows) in self.counter.count(run, method, pairs).await?.into_iter().enumerate() {
            let Some((old, new)) = rows.old.zip(rows.new) else { return Ok(false) };
            if old != new {
                self.cleaner.miscounted.insert(at);
                self.counter = Counter::default();
            }
        }
        Ok(self.cleaner.miscounted.is_empty())
    }

    fn record_progress<S: Site>(&mut self, run: &mut Run<'_, S>, pairs: &[Pair<'_>]) {
        self.tails.resize_with(pairs.len(), Tails::default);
        for (tails, pair) in self.tails.iter_mut().zip(pairs) {
            tails.watch(pair.tables.old, run.site.now().boot_ms);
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
    fn goals<S: Site>(
        &mut self,
        run: &Run<'_, S>,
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
                if let Some(start) =
                    self.tails[at].start(old, id, method.unit).filter(|_| run.record.stage != Stage::Paused)
                {
                    let uncopied = start.max(run.record.groups[at].watermark(id).end)..u64::MAX;
                    tail_bytes += Size::of(old.parts_in(id, &uncopied).iter()).bytes;
                    *end = start.min(*end);
                }
                *end = border_below(old, id, *end, method.unit);
            }
            self.tail_bytes = self.tail_bytes.max(tail_bytes);
        }
        goals
    }

    fn next_chunks<S: Site>(
        &self,
        run: &Run<'_, S>,
        method: &Method,
        pairs: &[Pair<'_>],
        goals: &[Ends],
    ) -> Vec<Option<Chunk>> {
        let limit = self.pace.limit(method, run.request.max_chunk_rows, run.throttle());
        let each = run.record.groups.iter().zip(pairs).zip(goals);
        each.map(|((group, pair), goal)| Chunk::next(group, pair.tables.old, goal, method.unit, limit))
            .collect()
    }
}
