//! Orders the copy in a rebalance of a CollapsingMergeTree. A cancelling row must reach the candidate after the state row that it
//! cancels, which may be on another shard. So a first pass copies the rows that change shards, and a second those that
//! stay (Y-14).

use super::pace::Work;
use super::round::Round;
use super::setback::correct;
use crate::driver::rebuild::port::{Process, Queries, Rows, Statements};
use crate::driver::rebuild::stop::Step;
use crate::observation::parts::Ends;
use crate::rebuild::changes::{Partitions, void};
use crate::rebuild::chunks::chunk::{Chunk, Size, uncopied};
use crate::rebuild::chunks::sources::{MOVING, moving};
use crate::rebuild::method::Pass;
use futures_util::future::join_all;

/// For each replica group and partition, the first block that cannot be copied yet, because one of its keys still has uncopied
/// rows on another shard.
pub(super) struct Waiting(Vec<Ends>);

impl Waiting {
    /// Finds the rows that must wait for rows on another shard, and lowers `goals` to stop before them. It queries only the
    /// `busy` partitions and those of the next chunks. Others may have such rows too, but checking all would read the whole table
    /// for each chunk.
    pub(super) async fn read<'a, 'r, P: Statements + Rows>(
        round: &mut Round<'a, 'r, P>,
        busy: &Partitions,
        goals: &mut [Ends],
        next_chunks: impl Fn(&Round<'a, 'r, P>, &[Ends]) -> Vec<Option<Chunk>>,
    ) -> Step<Self> {
        let (mut waiting, mut unread) = (Self(vec![Ends::new(); goals.len()]), open_partitions(round));
        loop {
            waiting.hold_back(round, goals);
            let mut due = busy.clone();
            for chunk in next_chunks(round, goals).into_iter().flatten() {
                due.extend(chunk.ranges.keys().map(|key| key.trim_start_matches(MOVING).to_owned()));
            }
            due.retain(|id| unread.remove(id));
            if due.is_empty() {
                return Ok(waiting);
            }
            waiting.add(round, &due).await?;
        }
    }

    async fn add(
        &mut self,
        round: &mut Round<'_, '_, impl Statements + Rows>,
        partitions: &Partitions,
    ) -> Step<()> {
        let groups = &round.run.record.groups;
        let moved = round.by_shard(|at| {
            partitions.iter().map(|id| (id.clone(), groups[at].watermark(&moving(id)).end)).collect()
        });
        let (effort, readers) = (
            round.pace.effort(Work::Scan, None),
            Vec::from_iter((0..groups.len()).map(|at| round.reader(at))),
        );
        let answers =
            join_all(readers.iter().map(|it| it.timed(it.with(effort).waiting(moved.clone())))).await;
        for ((copier, answer), blocks) in round.copiers.iter().zip(answers).zip(&mut self.0) {
            let found = answer
                .map_err(|it| round.pace.failed(Work::Scan, "the scan of the keys", copier.server, it))?;
            blocks.extend(found);
        }
        round.pace.succeeded(Work::Scan);
        Ok(())
    }

    /// Marks a partition to be copied again if a row that should have waited for another shard is copied already. Returns true if
    /// there was any such partition.
    pub(super) fn void_overtaken(&self, round: &mut Round<'_, '_, impl Process>) -> Step<bool> {
        let mut overtaken = Partitions::new();
        for (group, blocks) in round.run.record.groups.iter().zip(&self.0) {
            overtaken.extend(blocks.keys().filter(|id| blocks[*id] < group.watermark(id).end).cloned());
        }
        if overtaken.is_empty() {
            return Ok(false);
        }
        let cause = "a row that was inserted on the wrong shard";
        correct(round.run, 0..self.0.len(), cause, |groups| void(groups, round.method, &overtaken))?;
        Ok(true)
    }

    /// Lowers `goals` so that the second pass of a rebalance stops before the rows that must wait for another shard. Returns the
    /// bytes that this leaves to copy while inserts are paused, in the replica group that has the most.
    pub(super) fn hold_back(&self, round: &Round<'_, '_, impl Rows>, goals: &mut [Ends]) -> u64 {
        if round.method.pass.earlier().is_none() {
            return 0;
        }
        let mut bytes = vec![0; goals.len()];
        for (at, goal) in goals.iter_mut().enumerate() {
            for (id, end) in goal {
                // Only the first pass (the rows that change shards) scans the keys,
                // so the second pass must never get ahead of it.
                let moved = round.run.record.groups[at].watermark(&moving(id)).end;
                let limit = self.0[at].get(id).map_or(moved, |block| moved.min(*block));
                bytes[at] += Size::of(round.copiers[at].source.within(id, &(limit..*end)).iter()).bytes;
                *end = limit.min(*end);
            }
        }
        bytes.into_iter().max().unwrap_or(0)
    }
}

/// Returns the partitions in which the first pass of a rebalance leaves rows beyond `goals` for later. Each round checks them for
/// rows that were copied in the wrong order, because finding one only while inserts are paused would abort that pause.
pub(super) fn busy_partitions<P>(round: &Round<'_, '_, P>, goals: &[Ends]) -> Partitions {
    let mut busy = Partitions::new();
    for (copier, goal) in round.copiers.iter().zip(goals) {
        let beyond = copier.source.list.iter().filter(|it| goal.get(&it.partition) <= Some(&it.max_block));
        busy.extend(beyond.filter_map(|it| it.partition.strip_prefix(MOVING)).map(str::to_owned));
    }
    busy
}

/// Returns the partitions in which the order of a rebalance's two passes can go wrong: the first pass still has rows to move to
/// other shards, and the second has begun to copy the rows that stay, or is about to.
fn open_partitions(round: &Round<'_, '_, impl Process>) -> Partitions {
    let groups = &round.run.record.groups;
    // While a large part is copied in slices, no other part is started, so there is nothing to check.
    if groups.iter().any(|it| it.sliced.is_some()) {
        return Partitions::new();
    }
    let unfinished =
        groups.iter().zip(round.copiers).flat_map(|(group, it)| uncopied(group, &it.source).into_keys());
    unfinished
        .filter_map(|key| key.strip_prefix(MOVING))
        .filter(|id| round.method.pass != Pass::Moving || groups.iter().any(|it| it.watermark(id).end > 0))
        .map(str::to_owned)
        .collect()
}
