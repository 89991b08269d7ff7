//! T-5, S-4: a set is reverted. The partitions that were replaced are replaced once more, by the same rules, from the twin.
//!
//! If they may have been written to since, a second twin gets them first, and is retained in the place of the first (T-6).

use super::{Groups, Replacement, Stop, Write, identity};
use crate::admission::partitions::{highest_blocks, mark};
use crate::observation::inventory::Replica;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{LateWrites, Mark, Partial, PartialStep, VerdictNote};
use crate::strategy::exchange::classify::{Cause, Classification};
use crate::types::code::ErrorCode;
use crate::types::phase::Phase;
use crate::types::rule::Rule;

impl<'a> Replacement<'a> {
    /// The set's verdict, if it is to revert.
    pub(crate) fn under(self, revert: Option<&'a VerdictNote>) -> Self {
        Self { revert, ..self }
    }

    pub(super) fn is_reverting(&self) -> bool {
        self.revert.is_some() || self.partial.reverts
    }

    /// A revert needs the recorded target, but not the candidate.
    pub(super) fn has_target(&self, replicas: &ReplicasAnswer) -> bool {
        let payload = &self.record.payload;
        let mut all = payload.inventory.replicas.iter().zip(self.record.tables());
        all.all(|(replica, own)| identity(replicas, replica, self.target()) == own.predecessor.as_ref())
    }

    /// Stores the direction. None while a REPLACE from the candidate may still run.
    pub(super) fn turn_back(
        &self,
        servers: &ReplicasAnswer,
        groups: &Groups<'_>,
    ) -> Option<Result<Write, Stop>> {
        let verdict = self.revert.filter(|_| !self.partial.reverts)?;
        if matches!(
            self.partial.stage,
            PartialStep::Replacing | PartialStep::Fencing(_) | PartialStep::Judging(_)
        ) {
            return None;
        }
        let mut partial =
            Partial { reverts: true, stage: PartialStep::Idle, repeats: 0, ..self.partial.clone() };
        let ids = &self.partial.partitions;
        let present = Vec::from_iter(
            groups.iter().map(|(_, replicas)| Vec::from_iter(ids.iter().map(|id| mark(replicas, id)))),
        );
        let published = partial.guard.as_mut().and_then(|guard| guard.published.take());
        let is_unwritten = published == Some(highest_blocks(ids, present.iter().map(Vec::as_slice)));
        for ((group, (_, replicas)), present) in partial.groups.iter_mut().zip(groups).zip(present) {
            if group.marks.iter().any(|mark| mark.replaced)
                && let Err(stop) = self.has_twin(servers, replicas.iter().map(|(replica, _)| *replica))
            {
                return Some(Err(stop));
            }
            let twins = replicas.iter().map(|(_, its)| &its.twin);
            let fullest = twins.max_by_key(|twin| twin.partitions.values().map(|it| it.rows).sum::<u64>());
            group.source = fullest?.version();
            for (mark, present) in group.marks.iter_mut().zip(present) {
                // Without a block number, any row of the partition counts as a write.
                *mark = match mark.replaced {
                    true if is_unwritten => present,
                    was_replaced => Mark { replaced: !was_replaced, ..Mark::default() },
                };
            }
        }
        let mut write = self.write(partial, Vec::new());
        // The late rows that the twin has kept become live again.
        write.record.extension.late_writes.take_if(|late| *late == LateWrites::Kept);
        write.record.note_once(verdict, self.now.wall_ms);
        Some(Ok(write))
    }

    /// A table that only has the twin's name could have any rows, or none.
    pub(super) fn has_twin<'m>(
        &self,
        replicas: &ReplicasAnswer,
        mut group: impl Iterator<Item = &'m Replica>,
    ) -> Result<(), Stop> {
        let inventory = &self.record.payload.inventory;
        let is_there = |replica: &Replica| {
            let twin = self.partial.verified_twin()?;
            let at = inventory.replicas.iter().position(|its| its == replica)?;
            Some(identity(replicas, replica, &twin.name)? == twin.identities.get(at)?.as_ref()?)
        };
        let Some(replica) = group.find(|replica| is_there(replica) != Some(true)) else { return Ok(()) };
        let message = format!(
            "MemberUnknown: the table with the old partitions of {} is missing or changed on {}, so they cannot be restored",
            self.target(),
            self.name_of(replica)
        );
        let finding = Rule::T5.blocks(ErrorCode::OutcomeUnknown, message);
        Err(Stop { class: Classification::OutcomeUnknown(Cause::MemberUnknown), finding })
    }

    /// Every replica has the old partitions again.
    pub(super) fn abandon(&self) -> Write {
        let mut write = self.write(Partial { groups: Vec::new(), ..self.partial.clone() }, Vec::new());
        write.record.phase = Phase::Abandoned;
        write
    }
}
