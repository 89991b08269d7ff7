//! Before each INSERT of the copy, this deletes the candidate's rows that are not verified, or that the target no longer
//! has (Y-3).
//!
//! A DELETE counts as done only when a query finds none of its rows, so it does not matter what became of the statement.

use super::doubts::Doubts;
use super::pace::Work;
use super::round::Round;
use super::setback::correct;
use crate::driver::rebuild::copier::Copier;
use crate::driver::rebuild::failure::Failure;
use crate::driver::rebuild::failure::{done, result_of};
use crate::driver::rebuild::port::{
    Change, CountOf, Deletion, Process, Queries, Rows, Sought, Statements, Tables,
};
use crate::driver::rebuild::stop::{Step, waits};
use crate::observation::parts::Parts;
use crate::observation::rebuild::Both;
use crate::rebuild::changes;
use crate::rebuild::changes::bulk;
use crate::rebuild::changes::replay::{Outcome, Replay, mutations_since};
use crate::rebuild::changes::{Partitions, is_candidate_intact, may_miss_expired_rows};
use crate::rebuild::chunks::chunk::{Ranges, Size, scaled};
use crate::rebuild::chunks::tails;
use crate::rebuild::chunks::tails::Tails;
use crate::rebuild::method::Method;
use crate::rebuild::space::storage::Storage;
use crate::record::rebuild::{Group, Rebuild, Stage};
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::collections::BTreeMap;
use std::ops::Range;

/// One DELETE names at most this many partitions, because it lists the blocks of each, and its text has to fit into Keeper.
const PARTITIONS_MAX: usize = 1_000;
/// The most disk space that a DELETE is assumed to need. By the time a mutation has written this much, the server has begun to
/// remove the parts that it replaced.
const REWRITTEN_BYTES_MAX: u64 = 512 << 30;

#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct Cleaner {
    /// For each replica group, the source's parts at the last time when the candidate had nothing to delete. Later changes are
    /// judged against them.
    agreed: BTreeMap<usize, Parts>,
    pub(in crate::driver::rebuild) doubts: Doubts,
    /// A warning for the status, which says why lightweight DELETEs on the target are repeated on the candidate as ALTER DELETE.
    /// `None` while they can be repeated as lightweight ones.
    pub(in crate::driver::rebuild) cannot_mask: Option<String>,
}

/// Whether the two tables can be compared now: in every replica group, the candidate should have exactly the rows that are
/// recorded as copied, with nothing left to delete.
pub(in crate::driver::rebuild) fn is_comparable(
    record: &Rebuild,
    method: &Method,
    copiers: &[Copier<'_>],
) -> bool {
    record.groups.iter().zip(copiers).all(|(group, copier)| is_clean(group, method, copier))
}

fn is_clean(group: &Group, method: &Method, copier: &Copier<'_>) -> bool {
    let Both { old, new } = copier.parts();
    !(old.mutating || new.mutating)
        && group.open.is_none()
        && group.proved.as_ref().is_some_and(|it| it.void.is_empty() && !it.is_deleting)
        && group.unproved(new).is_empty()
        && is_candidate_intact(group, method, new)
        && group.sliced.is_none()
        && changes::mixed(group, method, old).is_empty()
        && (method.only_compares || changes::changed(group, old, None, 0).is_empty())
        && !may_miss_expired_rows(group, method, copier.tables.old.parts.last_mutation)
}

/// Each partition's newest parts (its tail) are copied last, so that their rows can be deleted again separately. If a merge has
/// made that impossible, this treats the copied tails like all other copied rows.
pub(in crate::driver::rebuild) fn give_up_merged_tails(
    record: &mut Rebuild,
    method: &Method,
    copiers: &[Copier<'_>],
) {
    let parts = Vec::from_iter(copiers.iter().map(Copier::parts));
    for linked in record.all_linked() {
        bulk::give_up_merged_tails(&mut record.groups[linked.clone()], method, &parts[linked]);
    }
}

impl Cleaner {
    /// Deletes the candidate's rows that are not verified, or that have changed in the source since.
    /// Returns true if there were any.
    pub(super) async fn delete_unproved(
        &mut self,
        round: &mut Round<'_, '_, impl Statements + Rows>,
        tails: &mut [Tails],
    ) -> Step<bool> {
        let (method, copiers) = (round.method, round.copiers);
        // Do this first: it can change which blocks count as verified, and `is_candidate_intact` below depends on that.
        give_up_merged_tails(&mut round.run.record, method, copiers);
        for (at, copier) in copiers.iter().enumerate() {
            let linked = round.run.record.linked(at);
            if !is_candidate_intact(&round.run.record.groups[at], method, copier.parts().new) {
                correct(round.run, linked.clone(), "a change of the candidate", changes::void_all)?;
            }
            let group = &round.run.record.groups[at];
            if group.ledger.is_none()
                && group
                    .copied
                    .iter()
                    .any(|(id, done)| done.end > 0 && !method.of_partition(id).reads_the_target())
            {
                correct(round.run, linked, "an upgrade of the operator", changes::void_all)?;
            }
        }
        wait_for_merges_of_lost_slices(round).await?;
        for linked in round.run.record.all_linked() {
            Self::follow_merges(round, linked.clone(), &mut tails[linked]);
        }
        let mut replays = Vec::new();
        for (at, copier) in copiers.iter().enumerate() {
            let replay = self.follow_source(round, at).await?;
            if replay.is_some() && is_too_large_for_the_pause(round, copier) {
                return Err(waits(
                    Rule::Y3,
                    "the target has had a DELETE, which the candidate must repeat first",
                )
                .into());
            }
            replays.push(replay);
        }
        let mut deletes = Vec::new();
        for (at, replay) in replays.into_iter().enumerate() {
            let (Both { old, new }, group) = (copiers[at].parts(), &round.run.record.groups[at]);
            let mut deletion = uncounted_rows(group, new);
            if round.run.record.groups[round.run.record.linked(at)].iter().all(|it| it.copied.is_empty()) {
                self.doubts.add_group(at);
            }
            self.doubts.add(at, &deletion.partitions);
            let masks = replay.as_ref().is_some_and(|it| it.is_lightweight) && self.can_mask(round);
            let repeated = Deletion { condition: replay.map(|it| it.condition.new), ..Deletion::default() };
            if !masks {
                deletion.condition.clone_from(&repeated.condition);
            }
            // A lightweight DELETE cannot share a statement with the ALTER DELETE, so if both are needed,
            // it waits for a later round.
            let change = if !copiers[at].owns_candidate {
                None
            } else if let Some(rows) = next_to_delete(round, at, deletion).await? {
                check_room(round, at, &rows).await?;
                Some(Change::Delete(rows))
            } else if masks && has_rows(round, at, &repeated).await? {
                Some(Change::Mask(repeated))
            } else {
                None
            };
            let group = &mut round.run.record.groups[at];
            if let Some(change) = change {
                group.proved.get_or_insert_default().is_deleting = true;
                deletes.push((at, change));
                continue;
            }
            group.accept_target(old);
            group.accept_candidate(new);
            if !method.criteria.target_expiry.is_empty() {
                group.followed_mutation =
                    group.followed_mutation.max(copiers[at].tables.old.parts.last_mutation);
            }
            self.agreed.insert(at, old.clone());
        }
        if deletes.is_empty() {
            return Ok(false);
        }
        self.send(round, deletes).await.map(|()| true)
    }

    async fn send(
        &mut self,
        round: &mut Round<'_, '_, impl Statements + Rows>,
        deletes: Vec<(usize, Change)>,
    ) -> Step<()> {
        let sent =
            Vec::from_iter(deletes.iter().map(|(at, change)| (*at, matches!(change, Change::Mask(_)))));
        let orders = round.record(deletes).await?;
        for ((at, masks), outcome) in sent.into_iter().zip(round.run.journal.send(orders).await?) {
            round.answered(at, outcome);
            let server = &round.copiers[at].server.label;
            match result_of(outcome) {
                Err(error) if masks && !error.is_transient() => self.stop_masking(
                    round,
                    &format!("it failed on {server} with {error}; the rebuildUser needs ALTER UPDATE for it, which `grants` prints"),
                ),
                _ => done("a DELETE on the candidate", server, outcome)?,
            }
        }
        Ok(())
    }

    fn can_mask(&mut self, round: &mut Round<'_, '_, impl Process>) -> bool {
        if round.method.mapping.new.forbids_masks && self.cannot_mask.is_none() {
            self.stop_masking(round, "the new table has a projection");
        }
        self.cannot_mask.is_none()
    }

    fn stop_masking<P>(&mut self, round: &mut Round<'_, '_, P>, why: &str) {
        let warning = format!(
            "a lightweight DELETE is repeated as an ALTER DELETE, which rewrites whole parts, because {why}"
        );
        if self.cannot_mask.replace(warning.clone()).is_none() {
            round.run.view.warnings.push(warning);
        }
    }

    /// Marks copied rows to be deleted and copied again after a merge in the source. That is needed if the merge has replaced a
    /// part that was being copied in slices, or has combined copied rows with uncopied ones.
    fn follow_merges(round: &mut Round<'_, '_, impl Process>, linked: Range<usize>, tails: &mut [Tails]) {
        let (method, is_paused) = (round.method, round.run.record.stage == Stage::Paused);
        let left_bytes = round.run.request.threshold(tails::BYTES);
        let groups = &mut round.run.record.groups[linked.clone()];
        let parts = Vec::from_iter(round.copiers[linked].iter().map(Copier::parts));
        round.pace.lost_slices += u32::from(changes::undo_lost_slices(groups, method, &parts));

        for ((group, own), tails) in groups.iter().zip(&parts).zip(tails) {
            let has_overrun = changes::mixed(group, method, own.old).iter().any(|id| {
                let left = tails.start(own.old, id, method.of_partition(id).unit, left_bytes);
                left.is_none_or(|start| start >= group.watermark(id).end)
                    || !bulk::is_bulk_apart(group, method, own.old, id)
            });
            tails.overruns += u32::from(has_overrun);
        }
        let in_the_bulk = bulk::undo_mixed_tails(groups, method, &parts);
        changes::void(groups, method, &in_the_bulk);
        if let Some(id) = in_the_bulk.first().filter(|_| !is_paused) {
            round
                .run
                .view
                .set_back(format!("an insert into partition {id} whose rows combine with copied ones"));
        }
    }

    /// Finds the partitions whose rows have changed in the source since they were copied, and marks them to be copied again. If
    /// DELETEs explain a change and can be repeated on the candidate, this returns those DELETEs instead.
    async fn follow_source(
        &mut self,
        round: &mut Round<'_, '_, impl Statements + Rows>,
        at: usize,
    ) -> Step<Option<Replay>> {
        let (reader, Copier { server, tables, source, .. }) = (round.reader(at), &round.copiers[at]);
        let group = &mut round.run.record.groups[at];
        let mut changed = changes::changed(group, source, self.agreed.get(&at), server.now_seconds());
        let misses_rows = may_miss_expired_rows(group, reader.method, tables.old.parts.last_mutation);
        if (changed.is_empty() && !misses_rows) || reader.method.only_compares {
            return Ok(None);
        }
        let finished = reader.port.finished_mutations(&server.uuid, &tables.old.name).await?;
        let mut repeated = None;
        if let Some(replay) = Replay::of(group, reader.method, tables.old, &changed, &finished) {
            let mut tried = reader.try_expression(&replay.condition.old).await;
            if tried.is_ok() && replay.outcome == Outcome::Doubtful {
                tried = reader.try_added_values().await;
            }
            match tried {
                Ok(()) => {
                    for (id, watermark) in &mut group.copied {
                        watermark.is_inferred |= replay.explained.contains(id);
                    }
                    changed = &changed - &replay.explained;
                    if replay.outcome == Outcome::Doubtful {
                        self.doubts.add(at, &replay.explained);
                        self.doubts.cause =
                            Some("a DELETE by columns outside the keys, or on a table that allows lightweight UPDATEs".to_owned());
                    }
                    repeated = Some(replay);
                }
                Err(error) if error.is_transient() => return Err(reader.refused(error).into()),
                Err(_) => {}
            }
        }
        let is_unrepeated = misses_rows && repeated.is_none();
        if changed.is_empty() && !is_unrepeated {
            return Ok(repeated);
        }
        let mutations = mutations_since(group, reader.method, &changed, &finished);
        let has_deleted = mutations.iter().any(|it| it.deletes().is_some());
        let is_mutated = |id: &String| source.mutations.get(id) > Some(&group.watermark(id).mutation);
        let cause = if has_deleted {
            "a DELETE that the candidate cannot repeat"
        } else if is_unrepeated || changed.iter().any(is_mutated) {
            "an UPDATE or another mutation"
        } else {
            "a part that was dropped, attached or replaced"
        };
        let linked = round.run.record.linked(at);
        let criteria = &reader.method.criteria;
        // The candidate may still have rows that the target's TTL removed before this change, so the change missed them. Copy
        // their partitions again, unless the candidate's own TTL will remove them too and no unrepeated
        // DELETE was meant for them.
        if !criteria.target_expiry.is_empty() && (criteria.outlives_target || (has_deleted && is_unrepeated))
        {
            changed.extend(with_expired_rows(round, linked.clone()).await?);
        }
        correct(round.run, linked, cause, |groups| changes::void(groups, reader.method, &changed))?;
        Ok(repeated)
    }
}

/// If a source part has vanished while it was copied in slices, this waits for the candidate's running merges. Only their result
/// shows whether the slices can still be deleted separately, and a wrong guess would restart the whole copy.
async fn wait_for_merges_of_lost_slices(round: &Round<'_, '_, impl Tables>) -> Step<()> {
    let has_lost = |(group, copier): (&Group, &Copier<'_>)| {
        group.sliced.as_ref().is_some_and(|it| it.part_in(&copier.source).is_none())
    };
    if !round.method.mapping.new.merges_rows()
        || !round.run.record.groups.iter().zip(round.copiers).any(has_lost)
    {
        return Ok(());
    }
    for Copier { server, tables, .. } in round.copiers {
        if !round.run.port.merging_parts(&server.uuid, &tables.new.name).await?.is_empty() {
            return Err(waits(Rule::Y2, "waiting for the candidate's parts to merge").into());
        }
    }
    Ok(())
}

/// Whether inserts are paused, and repeating a DELETE on the candidate might take longer than the pause may last. The estimate
/// assumes that the DELETE reads the whole table.
fn is_too_large_for_the_pause<P>(round: &Round<'_, '_, P>, copier: &Copier<'_>) -> bool {
    let (request, bytes) = (round.run.request, Size::of(copier.source.list.iter()).bytes);
    round.run.record.stage == Stage::Paused
        && round.pace.estimate_ms(bytes) > request.threshold(request.max_pause_ms)
}

/// Selects the candidate's rows to delete: those that are not verified, and those that are marked to be copied again.
fn uncounted_rows(group: &Group, new: &Parts) -> Deletion {
    let (partitions, tails) =
        group.proved.as_ref().map(|it| (it.void.clone(), it.void_tails.clone())).unwrap_or_default();
    let mut tail_blocks = Ranges::new();
    if let Some(bulk) = group.bulk.as_ref().filter(|_| !tails.is_empty()) {
        tail_blocks = new.blocks_from(&bulk.candidate_ends);
        tail_blocks.retain(|id, _| bulk.candidate_ends.contains_key(id));
    }
    Deletion { blocks: group.unproved(new), partitions, tails, tail_blocks, condition: None }
}

/// Returns as much of `rows` as one DELETE can list. Returns `None` only if queries find none of `rows` in the candidate.
async fn next_to_delete(
    round: &mut Round<'_, '_, impl Statements + Rows>,
    at: usize,
    mut rows: Deletion,
) -> Step<Option<Deletion>> {
    let take =
        |all: &mut Ranges| Ranges::from_iter(std::iter::from_fn(|| all.pop_first()).take(PARTITIONS_MAX));
    loop {
        let (blocks, tail_blocks) = (take(&mut rows.blocks), take(&mut rows.tail_blocks));
        let first = Deletion { blocks, tail_blocks, ..rows.clone() };
        if has_rows(round, at, &first).await? {
            return Ok(Some(first));
        }
        if rows.blocks.is_empty() && rows.tail_blocks.is_empty() {
            return Ok(None);
        }
    }
}

/// Checks that the disks have room for an ALTER DELETE, which rewrites the remaining rows of each part that it touches. A query
/// counts those rows only if a volume has no room for a second copy of all its candidate parts (Y-19).
async fn check_room(
    round: &mut Round<'_, '_, impl Statements + Rows>,
    at: usize,
    rows: &Deletion,
) -> Step<()> {
    const WHAT: &str = "a DELETE";
    if round.room.check(WHAT, |volume| volume.used.new.min(REWRITTEN_BYTES_MAX)).is_ok() {
        return Ok(());
    }
    let (reader, effort) = (round.reader(at), round.pace.effort(Work::Copy, None));
    let rewritten = reader.timed(reader.with(effort).count(CountOf::Rewritten(rows.clone()))).await;
    let rewritten = rewritten.map_err(|it| query_failed(round, at, it))?;
    let copier = &round.copiers[at];
    let all_bytes = round.room.servers.get(&copier.server.uuid).map_or(0, Storage::candidate_bytes);
    let bytes = scaled(all_bytes, rewritten, copier.parts().new.rows()).min(REWRITTEN_BYTES_MAX);
    Ok(round.room.check(WHAT, |volume| volume.used.new.min(bytes))?)
}

async fn has_rows(
    round: &mut Round<'_, '_, impl Statements + Rows>,
    at: usize,
    rows: &Deletion,
) -> Step<bool> {
    if *rows == Deletion::default() {
        return Ok(false);
    }
    let found =
        round.reader(at).finds(Sought::Undeleted(rows.clone()), round.pace.effort(Work::Copy, None)).await;
    Ok(found.map_err(|it| query_failed(round, at, it))?)
}

/// Returns the target's partitions for which the candidate may still have rows that the target's TTL has deleted.
async fn with_expired_rows(
    round: &mut Round<'_, '_, impl Statements + Rows>,
    groups: Range<usize>,
) -> Step<Partitions> {
    let mut partitions = Partitions::new();
    for at in groups.clone() {
        let (reader, effort) = (round.reader(at), round.pace.effort(Work::Copy, None));
        let outlived = reader.timed(reader.with(effort).outlived(reader.server.now_seconds())).await;
        partitions.extend(outlived.map_err(|it| query_failed(round, at, it))?);
    }
    if !partitions.is_empty() && round.method.old_partition.is_none() {
        let copied = round.run.record.groups[groups].iter().flat_map(|it| it.copied.keys());
        return Ok(copied.cloned().collect());
    }
    Ok(partitions)
}

fn query_failed<P>(round: &mut Round<'_, '_, P>, at: usize, failure: Failure) -> Finding {
    round.pace.failed(Work::Copy, "a query of the candidate", round.copiers[at].server, failure)
}
