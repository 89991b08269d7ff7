//! T-3, T-4: REPLACE PARTITION, what follows when its answer is lost, and the commit.

use super::evidence::Question;
use super::{BATCH, BY_HAND, Groups, Replacement, Stop, Write, identity, is_before, lagging};
use crate::admission::partitions::ttl::{other_deadline, other_ttl};
use crate::admission::partitions::{mark, shown};
use crate::authority::local::LocalOutcome;
use crate::observation::inventory::Replica;
use crate::observation::partitions::Answering;
use crate::observation::queue::{QueueDoubt, Receipt};
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Group, Partial, PartialStep};
use crate::sql::engine::EngineName;
use crate::sql::local::Local;
use crate::strategy::exchange::classify::{Cause, Classification};
use crate::types::code::ErrorCode;
use crate::types::phase::Phase;
use crate::types::rule::Rule;

/// From this version on, a plain table records on disk that parts were replaced.
const COVERS_REPLACED_PARTS: (u32, u32) = (26, 6);

const AWAIT_READERS: &str = "The server deletes them when no query reads them any more, and the publication then continues. Do not restart it before that.";
const REPLACE_AGAIN: &str = "Save any rows that were inserted into that partition since, and run ALTER TABLE … REPLACE PARTITION ID … FROM the table with the new rows on that server. The publication then continues.";
const TTL_BY_HAND: &str = "Give that table the target's TTL, after MODIFY SETTING materialize_ttl_recalculate_only = 1 on every replica. Then replace the partitions by hand, and end the publication with a verdict: see docs/guides/partitions.md.";

pub(super) fn is_replaced(partial: &Partial) -> bool {
    !partial.groups.iter().any(is_open)
}

fn is_open(group: &Group) -> bool {
    group.marks.iter().any(|mark| !mark.replaced)
}

/// Whether this replica has the source's parts as they were admitted.
fn has_source(group: &Group, (_, its): &Answering<'_>) -> bool {
    its.source.version() == group.source
}

/// Notes the statements that were acknowledged, if each open group got its own. The answer to one that a `Replicated` database
/// has passed on to all shards does not say what each of them did.
pub(super) fn acknowledge(partial: &mut Partial, outcomes: &[LocalOutcome]) {
    if outcomes.len() != partial.groups.iter().filter(|group| is_open(group)).count() {
        return;
    }
    for (group, outcome) in partial.groups.iter_mut().filter(|group| is_open(group)).zip(outcomes) {
        if *outcome == LocalOutcome::Done {
            group
                .marks
                .iter_mut()
                .filter(|mark| !mark.replaced)
                .take(BATCH)
                .for_each(|mark| mark.replaced = true);
        }
    }
    if is_replaced(partial) {
        partial.stage = PartialStep::Idle;
    } else if !outcomes.is_empty() && outcomes.iter().all(|outcome| *outcome == LocalOutcome::Done) {
        // The next batch is no repeat.
        (partial.stage, partial.repeats, partial.error) = (PartialStep::Idle, 0, None);
    }
}

impl Replacement<'_> {
    /// Stores the block numbers, and sends one statement to one replica of each group.
    pub(super) fn replace(&self, servers: &ReplicasAnswer, groups: &Groups<'_>) -> Result<Write, Stop> {
        let mut partial = match self.record.first_candidate() == self.source() {
            true => self.partial.clone(),
            false => {
                self.repeating(self.failure(), &format!("{} is not replaced yet", self.open_ones(groups)))?
            }
        };
        let mut executors = Vec::new();
        for (group, replicas) in groups.iter().filter(|(group, _)| is_open(group)) {
            if self.partial.reverts {
                self.has_twin(servers, replicas.iter().map(|(server, _)| *server))?;
            }
            executors.push(self.executor(group, replicas, partial.repeats)?);
            self.follows_the_ttl(group, replicas)?;
        }
        let spreader = executors.iter().position(|executor| self.spreads(servers, executor));
        let open = partial.groups.iter_mut().zip(groups).filter(|(next, _)| is_open(next));
        let mut statements = Vec::new();
        for ((next, (group, replicas)), executor) in open.zip(executors) {
            let mut partitions = Vec::new();
            for (id, old) in
                self.partial.partitions.iter().zip(&mut next.marks).filter(|(_, old)| !old.replaced)
            {
                *old = mark(replicas, id);
                partitions.push(id.clone());
            }
            if spreader.is_none() {
                partitions.truncate(BATCH);
            } else if let Some((other, _)) = replicas.iter().find(|replica| !has_source(group, replica)) {
                // The database chooses the replica that runs the statement.
                return Err(self.lacks_source(other));
            }
            let health = servers.replicas.iter().find(|its| its.server_uuid == executor.server_uuid);
            next.log_index =
                health.and_then(|its| its.health.as_ref()).map_or(0, |health| health.log_max_index);
            let (table, from) = (self.table(self.target()), self.table(self.source()));
            statements.push((executor, Local::ReplacePartitions { table, from, partitions }));
        }
        if let Some(spreader) = spreader {
            if statements.len() < groups.len() || statements.windows(2).any(|pair| pair[0].1 != pair[1].1) {
                let message = format!(
                    "{} is not replaced, and the Replicated database would repeat a statement on the other shards too; the new rows are in {}",
                    self.open_ones(groups),
                    self.source()
                );
                let finding = Rule::T4.blocks(ErrorCode::PartialTerminal, message).remedied(BY_HAND);
                return Err(Stop { class: Classification::PartialTerminal, finding });
            }
            statements = vec![statements.swap_remove(spreader)];
        }
        partial.stage = PartialStep::Replacing;
        Ok(self.write(partial, statements))
    }

    /// T-2: the target's TTL may have changed since the source was admitted, or since the twin was made.
    fn follows_the_ttl(&self, group: &Group, replicas: &[Answering<'_>]) -> Result<(), Stop> {
        let (target, source) = (self.target(), self.source());
        let mut whole = replicas.iter().filter(|replica| has_source(group, replica));
        let other = whole.find_map(|(_, its)| {
            other_ttl(its, target, source).or_else(|| other_deadline(its, target, source))
        });
        other.map_or(Ok(()), |finding| {
            Err(Stop { class: self.failure(), finding: finding.remedied(TTL_BY_HAND) })
        })
    }

    fn lacks_source(&self, replica: &Replica) -> Stop {
        let message = format!(
            "candidate: {} on {} no longer has the parts that were admitted",
            self.source(),
            self.name_of(replica)
        );
        let finding = Rule::T3.blocks(ErrorCode::CandidateInvalid, message).remedied(BY_HAND);
        Stop { class: self.failure(), finding }
    }

    /// T-3: a replica that lacks a part of the source would take that part from every replica of the target.
    fn executor<'m>(
        &self,
        group: &Group,
        replicas: &[Answering<'m>],
        turn: u32,
    ) -> Result<&'m Replica, Stop> {
        let whole: Vec<&Answering<'m>> =
            replicas.iter().filter(|replica| has_source(group, replica)).collect();
        if let Some((first, _)) = replicas.first().filter(|_| whole.is_empty()) {
            return Err(self.lacks_source(first));
        }
        let writable: Vec<&Replica> =
            whole.iter().filter(|(_, its)| !its.readonly).map(|(server, _)| *server).collect();
        writable.get(turn as usize % writable.len().max(1)).copied().ok_or_else(|| {
            let message =
                format!("target: {} is read-only on every replica of shard {}", self.target(), group.shard);
            Rule::T3.waits(ErrorCode::TargetInvalid, message).into()
        })
    }

    /// The statement is not known to be done. Unless that is proved now, the source is renamed so that it cannot run late.
    pub(super) fn settle_or_fence(&self, replicas: &ReplicasAnswer, groups: &Groups<'_>) -> Write {
        let mut partial = self.partial.clone();
        for (group, at, question) in self.open_questions(groups) {
            partial.groups[group].marks[at].replaced = question.is_proved();
        }
        if is_replaced(&partial) {
            return self.write(Partial { stage: PartialStep::Idle, ..partial }, Vec::new());
        }
        let names = &self.record.payload.names;
        let next = if partial.reverts { self.fresh_twin() } else { names.fresh_source(self.random) };
        let statements = self.rename(&self.lacking(replicas, &next), self.source(), &next);
        self.write(Partial { stage: PartialStep::Fencing(next), ..partial }, statements)
    }

    /// The old name is never used again, so a RENAME that comes twice or late only fails.
    pub(super) fn fence(&self, replicas: &ReplicasAnswer, next: &str) -> Result<Write, Stop> {
        let (source, mut lacking) = (self.source(), self.lacking(replicas, next));
        if self.is_reverting() {
            // A source that is gone is fenced too.
            lacking.retain(|replica| identity(replicas, replica, source).is_some());
        }
        if let Some(replica) = lacking.first() {
            let what = format!("{source} is not renamed to {next} on {}", self.name_of(replica));
            let partial = self.repeating(unknown(), &what)?;
            return Ok(self.write(partial, self.rename(&lacking, source, next)));
        }
        let mut write = self.write(
            Partial { stage: PartialStep::Judging(source.to_owned()), ..self.partial.clone() },
            Vec::new(),
        );
        let reverting = write.record.extension.partial.as_mut().filter(|partial| partial.reverts);
        match reverting.and_then(|partial| partial.twin.as_mut()) {
            Some(twin) => next.clone_into(&mut twin.name),
            None => next.clone_into(&mut write.record.payload.names.candidate),
        }
        // a rollback's source is a retained generation.
        for kept in write.record.extension.retained.iter_mut().filter(|kept| kept.name == source) {
            next.clone_into(&mut kept.name);
        }
        Ok(write)
    }

    /// No statement can run any more, so what the replicas show is final.
    pub(super) fn judge(&self, groups: &Groups<'_>) -> Result<Write, Stop> {
        let mut partial = Partial { stage: PartialStep::Idle, ..self.partial.clone() };
        for (group, at, question) in self.open_questions(groups) {
            // In doubt, a revert restores the partition.
            let doubt = (self.revert.is_some() && !self.partial.reverts).then_some(true);
            partial.groups[group].marks[at].replaced = question.was_replaced().or(doubt).ok_or_else(|| {
                let message = format!(
                    "EntryNotFound: the operator cannot tell whether partition {} of {} was replaced on {}, and a second REPLACE would erase later inserts; the new rows are in {}",
                    question.partition,
                    self.target(),
                    self.first_of(question.replicas),
                    self.source()
                );
                Stop { class: unknown(), finding: Rule::T4.blocks(ErrorCode::OutcomeUnknown, message).remedied(BY_HAND) }
            })?;
        }
        Ok(self.write(partial, Vec::new()))
    }

    /// T-4: every replica has applied every range. From here on the source is the table to drop.
    pub(super) fn commit(&self, replicas: &ReplicasAnswer, groups: &Groups<'_>) -> Result<Write, Stop> {
        for (_, _, question) in self.questions(groups) {
            for (replica, its) in question.replicas {
                if !its.target.engine.is_replicated() {
                    self.outlasts_a_restart(replicas, &question, (replica, its))?;
                }
                if its.queued_ranges > 0 || question.has_old_parts(its) {
                    return Err(lagging(self.target(), &self.name_of(replica)));
                }
                if its.target.rows(question.partition) == 0 && its.source.rows(question.partition) > 0 {
                    let message = format!(
                        "partition {} of {} is empty on {} although it was replaced; {} is kept",
                        question.partition,
                        self.target(),
                        self.name_of(replica),
                        self.source()
                    );
                    let finding = Rule::T4.blocks(ErrorCode::PartialTerminal, message).remedied(BY_HAND);
                    return Err(Stop { class: Classification::PartialTerminal, finding });
                }
            }
        }
        if self.partial.second_twin.is_some() {
            // The target has all rows of the first twin again.
            return self.withdraw(replicas, None);
        }
        if self.partial.reverts {
            return Ok(self.abandon());
        }
        let mut write = self.write(Partial { groups: Vec::new(), ..self.partial.clone() }, Vec::new());
        write.record.turn();
        let payload = &mut write.record.payload;
        let codes =
            payload.inventory.replicas.iter().map(|replica| (replica.server_uuid.clone(), 0)).collect();
        if let Some(publish) = payload.dispatches.first_mut() {
            publish.receipt = Some(Receipt::of(codes));
        }
        write.record.phase = Phase::Committed;
        Ok(write)
    }

    /// An older server marks the replaced parts of a plain table only in its memory. If it restarts before it has deleted their
    /// files, it loads them again beside the new ones (T-4).
    fn outlasts_a_restart(
        &self,
        replicas: &ReplicasAnswer,
        question: &Question<'_>,
        (replica, its): Answering<'_>,
    ) -> Result<(), Stop> {
        let (id, target, source, server) =
            (question.partition, self.target(), self.source(), self.name_of(replica));
        if question.has_old_parts(its) {
            let message = format!(
                "partition {id} of {target} has its old rows again on {server}, as after a restart; the new rows are in {source}"
            );
            let finding = Rule::T4.blocks(ErrorCode::PartialTerminal, message).remedied(REPLACE_AGAIN);
            return Err(Stop { class: Classification::PartialTerminal, finding });
        }
        if its.has_replaced_parts_on_disk(id) && is_before(replicas, replica, COVERS_REPLACED_PARTS) {
            let message = format!(
                "{server} has not deleted the old parts of partition {id} of {target} yet, and a restart would bring them back"
            );
            return Err(Rule::T4
                .waits(ErrorCode::CandidateNotConverged, message)
                .remedied(AWAIT_READERS)
                .into());
        }
        Ok(())
    }

    /// Each partition of each group, with the positions of both.
    pub(super) fn questions<'g>(
        &'g self,
        groups: &'g Groups<'g>,
    ) -> impl Iterator<Item = (usize, usize, Question<'g>)> {
        groups.iter().enumerate().flat_map(move |(number, (group, replicas))| {
            let marks = self.partial.partitions.iter().zip(&group.marks).enumerate();
            marks.map(move |(at, (partition, mark))| {
                (number, at, Question { partition, mark: *mark, log_index: group.log_index, replicas })
            })
        })
    }

    fn open_questions<'g>(
        &'g self,
        groups: &'g Groups<'g>,
    ) -> impl Iterator<Item = (usize, usize, Question<'g>)> {
        self.questions(groups).filter(|(_, _, question)| !question.mark.replaced)
    }

    /// The first group that is not done, for people.
    fn open_ones(&self, groups: &Groups<'_>) -> String {
        let open: Vec<_> = self.open_questions(groups).collect();
        let Some((first, _, question)) = open.first() else { return self.target().to_owned() };
        let ids: Vec<&str> =
            open.iter().filter(|(group, ..)| group == first).map(|(.., it)| it.partition).collect();
        format!("{} ({}) on {}", self.target(), shown(&ids), self.first_of(question.replicas))
    }

    fn first_of(&self, replicas: &[Answering<'_>]) -> String {
        replicas.first().map(|(replica, _)| self.name_of(replica)).unwrap_or_default()
    }

    /// What it means if no further partition can be replaced.
    fn failure(&self) -> Classification {
        let some = self.partial.groups.iter().flat_map(|group| &group.marks).any(|mark| mark.replaced);
        if some { Classification::PartialTerminal } else { Classification::FailedUnchanged }
    }
}

fn unknown() -> Classification {
    Classification::OutcomeUnknown(Cause::Queue(QueueDoubt::NotFound))
}
