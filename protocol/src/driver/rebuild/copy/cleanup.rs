//! Y-3: before each chunk, the candidate loses every row that is not proved, or that the target no longer has.
//!
//! A DELETE counts as done only when a query finds none of its rows, so it does not matter what became of the statement.

use super::round::Round;
use crate::driver::rebuild::copier::Copier;
use crate::driver::rebuild::failure::done;
use crate::driver::rebuild::port::{Change, Deletion, Question, RebuildPort, Tally};
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::stop::{Step, Stop, waits};
use crate::observation::parts::Parts;
use crate::observation::rebuild::Both;
use crate::rebuild::changes;
use crate::rebuild::changes::{Partitions, Replay, is_candidate_intact, may_miss_expired_rows};
use crate::rebuild::method::Method;
use crate::rebuild::tails::Tails;
use crate::record::rebuild::{Group, Rebuild, Stage};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::collections::BTreeMap;
use std::ops::Range;

/// The rebuild fails when the copy is set back this often without getting further than before.
const SETBACKS_MAX: usize = 10;

#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct Cleaner {
    /// Each group's source, as it was when the candidate last agreed with it.
    agreed: BTreeMap<usize, Parts>,
    setbacks: usize,
    /// The fewest rows that were left to copy at a setback, which shows whether the copy gets further.
    rows_left: Option<u64>,
}

/// Whether each candidate should have exactly the rows below its watermarks, because the next round would have nothing to delete.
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

impl Cleaner {
    /// Deletes the candidate's rows that are not proved, or no longer right. It is true if there were any.
    pub(super) async fn delete_unproved(
        &mut self,
        round: &mut Round<'_, '_, impl RebuildPort>,
        tails: &mut [Tails],
    ) -> Step<bool> {
        let (method, copiers) = (round.method, round.copiers);
        let mut conditions = Vec::new();
        for (at, copier) in copiers.iter().enumerate() {
            let linked = round.run.record.linked(at);
            if !is_candidate_intact(&round.run.record.groups[at], method, copier.parts().new) {
                self.correct(round.run, linked.clone(), "a change of the candidate", changes::void_all)?;
            }
            let group = &round.run.record.groups[at];
            if group.ledger.is_none()
                && group
                    .copied
                    .iter()
                    .any(|(id, done)| done.end > 0 && method.of_partition(id).feed.is_some())
            {
                self.correct(round.run, linked.clone(), "an upgrade of the operator", changes::void_all)?;
            }
            let groups = &mut round.run.record.groups;
            let parts = Vec::from_iter(copiers[linked.clone()].iter().map(Copier::parts));
            let has_lost_slices = changes::undo_lost_slices(&mut groups[linked.clone()], method, &parts);
            round.pace.lost_slices += u32::from(has_lost_slices);
            let mixed = changes::mixed(&groups[at], method, &copier.source);
            tails[at].overruns += u32::from(!mixed.is_empty());
            changes::void(&mut groups[linked], method, &mixed);
            conditions.push(self.follow_source(round, at).await?);
        }
        let mut deletes = Vec::new();
        for (at, condition) in conditions.into_iter().enumerate() {
            let (Both { old, new }, group) = (copiers[at].parts(), &round.run.record.groups[at]);
            let partitions = group.proved.iter().flat_map(|it| it.void.clone()).collect();
            let deletion = Deletion { blocks: group.unproved(new), partitions, condition };
            let is_done = deletion == Deletion::default()
                || ask(round, at, Question::Undeleted(deletion.clone())).await?.is_empty();
            let group = &mut round.run.record.groups[at];
            if is_done {
                group.copied.iter_mut().for_each(|(id, watermark)| watermark.accept(old, id));
                group.accept_candidate(new);
                if !method.criteria.target_expiry.is_empty() {
                    group.followed_mutation =
                        group.followed_mutation.max(copiers[at].tables.old.parts.last_mutation);
                }
                self.agreed.insert(at, old.clone());
            } else {
                group.proved.get_or_insert_default().is_deleting = true;
                deletes.push((at, Change::Delete(deletion)));
            }
        }
        if deletes.is_empty() {
            return Ok(false);
        }
        let groups = Vec::from_iter(deletes.iter().map(|(at, _)| *at));
        let orders = round.record(deletes).await?;
        for (at, outcome) in groups.into_iter().zip(round.run.journal.send(orders).await?) {
            round.answered(at, outcome);
            done("ALTER TABLE … DELETE on the candidate", &copiers[at].server.label, outcome)?;
        }
        Ok(true)
    }

    /// Voids the partitions whose rows have changed in the source since they were copied. If DELETEs explain the change and the
    /// candidate can repeat them, it gives their condition instead.
    async fn follow_source(
        &mut self,
        round: &mut Round<'_, '_, impl RebuildPort>,
        at: usize,
    ) -> Step<Option<String>> {
        let (reader, Copier { server, tables, source }) = (round.reader(at), &round.copiers[at]);
        let group = &mut round.run.record.groups[at];
        let mut changed = changes::changed(group, source, self.agreed.get(&at), server.now_seconds());
        let misses_rows = may_miss_expired_rows(group, reader.method, tables.old.parts.last_mutation);
        if (changed.is_empty() && !misses_rows) || reader.method.only_compares {
            return Ok(None);
        }
        let finished = reader.port.finished_mutations(&server.uuid, &tables.old.name).await?;
        let mut condition = None;
        if let Some(replay) = Replay::of(group, reader.method, tables.old, &changed, &finished) {
            match reader.try_expression(&replay.condition.old).await {
                Ok(()) => {
                    for (id, watermark) in &mut group.copied {
                        watermark.is_inferred |= replay.explained.contains(id);
                    }
                    changed = &changed - &replay.explained;
                    condition = Some(replay.condition.new);
                }
                Err(error) if error.is_transient() => return Err(reader.refused(error).into()),
                Err(_) => {}
            }
        }
        let is_unrepeated = misses_rows && condition.is_none();
        if changed.is_empty() && !is_unrepeated {
            return Ok(condition);
        }
        let mutations = changes::mutations_since(group, reader.method, &changed, &finished);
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
        // If the candidate's own TTL will delete those rows, only a DELETE is worth the copy of their partitions.
        if !criteria.target_expiry.is_empty() && (criteria.outlives_target || (has_deleted && is_unrepeated))
        {
            changed.extend(with_expired_rows(round, linked.clone()).await?);
        }
        self.correct(round.run, linked, cause, |groups| changes::void(groups, reader.method, &changed))?;
        Ok(condition)
    }

    /// Lets `void` take back proved rows of these groups. If it does, the copy is set back.
    pub(in crate::driver::rebuild) fn correct<P>(
        &mut self,
        run: &mut Run<'_, P>,
        linked: Range<usize>,
        cause: &str,
        void: impl FnOnce(&mut [Group]),
    ) -> Step<()> {
        let record = &mut run.record;
        let mut groups = record.groups[linked.clone()].to_vec();
        void(&mut groups);
        if groups.iter().zip(&record.groups[linked.clone()]).any(|(now, before)| now.copied != before.copied)
        {
            outside_of_a_pause(record)?;
            let is_further =
                record.stage == Stage::Proved || self.rows_left.is_none_or(|best| run.view.rows_left < best);
            if is_further {
                self.rows_left = Some(run.view.rows_left);
                self.setbacks = 0;
            }
            self.setbacks += 1;
            run.view.setback = Some(cause.to_owned());
            record.set_back();
        }
        record.groups.splice(linked, groups);
        // One mutation sets every shard back.
        if self.setbacks > SETBACKS_MAX * record.groups.len() {
            let message = format!(
                "the copy did not catch up in {SETBACKS_MAX} tries, and the target is as it was: its copied rows keep changing, last through {cause}; stop UPDATEs, and DELETEs that the candidate cannot repeat"
            );
            return Err(Stop::Fail(Rule::Y3.blocks(ErrorCode::CandidateNotConverged, message)));
        }
        Ok(())
    }
}

/// The partitions in which the candidates of these groups may have rows that the target's TTL has deleted.
async fn with_expired_rows(
    round: &mut Round<'_, '_, impl RebuildPort>,
    groups: Range<usize>,
) -> Step<Partitions> {
    let mut partitions = Partitions::new();
    for at in groups.clone() {
        let question = Question::Outlived { now_seconds: round.copiers[at].server.now_seconds() };
        partitions.extend(ask(round, at, question).await?.into_iter().map(|it| it.partition));
    }
    if !partitions.is_empty() && round.method.old_partition.is_none() {
        let copied = round.run.record.groups[groups].iter().flat_map(|it| it.copied.keys());
        return Ok(copied.cloned().collect());
    }
    Ok(partitions)
}

fn outside_of_a_pause(record: &Rebuild) -> Result<(), Finding> {
    if record.stage == Stage::Paused {
        return Err(waits(Rule::Y3, "copied rows have changed, and have to be copied again"));
    }
    Ok(())
}

async fn ask(round: &mut Round<'_, '_, impl RebuildPort>, at: usize, question: Question) -> Step<Vec<Tally>> {
    let answer = round.reader(at).read(question, round.pace.effort(None)).await;
    Ok(answer.map_err(|it| round.pace.failed("a query of the candidate", round.copiers[at].server, it))?)
}
