//! T-4: an operation that has changed nothing and cannot succeed drops its twin and ends, which frees the target.

use super::{Groups, Replacement, Stop, Write, identity};
use crate::observation::inventory::Replica;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{LOST_IN_THE_PAUSE, LateWrites, Partial, PartialStep, Record, Twin};
use crate::sql::local::Local;
use crate::strategy::exchange::classify::Classification;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::phase::Phase;
use crate::types::rule::Rule;
use crate::types::server_error::*;

/// A server's judgement of the statement, the two tables or the user's settings. Waiting changes none of them.
pub(super) const FINAL_ERRORS: [u32; 17] = [
    BAD_GET,
    BAD_ARGUMENTS,
    ILLEGAL_TYPE_OF_ARGUMENT,
    ILLEGAL_COLUMN,
    UNKNOWN_FUNCTION,
    UNKNOWN_IDENTIFIER,
    NOT_IMPLEMENTED,
    LOGICAL_ERROR,
    SYNTAX_ERROR,
    INCORRECT_QUERY,
    UNKNOWN_SETTING,
    INCOMPATIBLE_COLUMNS,
    INVALID_PARTITION_VALUE,
    SUPPORT_IS_DISABLED,
    TABLE_SIZE_EXCEEDS_MAX_DROP_SIZE_LIMIT,
    SETTING_CONSTRAINT_VIOLATION,
    SUSPICIOUS_TYPE_FOR_LOW_CARDINALITY,
];

impl Replacement<'_> {
    pub(super) fn final_error(&self) -> Option<u32> {
        self.partial.error.filter(|code| FINAL_ERRORS.contains(code))
    }

    /// Only while no REPLACE of the target can run. A table of a set ends with its set.
    pub(super) fn is_hopeless(&self, groups: &Groups<'_>) -> bool {
        let source_is_lost = groups.iter().any(|(group, replicas)| {
            replicas
                .iter()
                .all(|(_, its)| !its.source.engine.is_empty() && its.source.version() != group.source)
        });
        // T-4 also calls a partition "not replaced" if it has become empty.
        let never_sent = self.record.first_candidate() == self.source();
        let unchanged = self.questions(groups).all(|(_, _, it)| {
            let has_old_parts = it.replicas.iter().all(|(_, its)| it.has_old_parts(its));
            !it.mark.replaced && (never_sent || it.mark.block.is_none() || has_old_parts)
        });
        self.record.extension.set.is_none() && unchanged && (self.final_error().is_some() || source_is_lost)
    }

    pub(super) fn withdraw(&self, replicas: &ReplicasAnswer, cause: Option<u32>) -> Result<Write, Stop> {
        let all = self.record.payload.inventory.replicas.iter();
        let holders = |twin: &Twin| all.filter(|it| identity(replicas, it, &twin.name).is_some()).collect();
        let holders: Vec<&Replica> = self.partial.twin.as_ref().map(holders).unwrap_or_default();
        let Some((twin, replica)) = self.partial.twin.as_ref().zip(holders.first()) else {
            let mut write = self.abandon();
            if let Some(partial) = &mut write.record.extension.partial {
                (partial.stage, partial.error) = (PartialStep::Idle, cause);
                partial.twin = partial.second_twin.take();
            }
            return Ok(write);
        };
        let stage = PartialStep::Withdrawing(cause);
        let partial = if self.partial.stage == stage {
            let what = format!("{} is not dropped on {}", twin.name, self.name_of(replica));
            self.repeating(Classification::FailedUnchanged, &what)?
        } else {
            // Without identities, a verdict does not list the twin as retained.
            let twin = Some(Twin { identities: Vec::new(), ..twin.clone() });
            Partial { stage, twin, repeats: 0, error: None, ..self.partial.clone() }
        };
        Ok(self.write(partial, self.on_each(&holders, |_| Local::DropTwin(self.table(&twin.name)))))
    }
}

/// Why the operation has ended, if it was withdrawn. A verdict leaves the groups in the record.
pub(crate) fn withdrawn(record: &Record) -> Option<Finding> {
    const REMEDY: &str = "The target is free. Remove the cause, which system.query_log names for an error. Then publish again under a new candidate name, or repeat the rollback.";
    const INLINE_DISK: &str = "The target is free. Some versions of ClickHouse refuse every ALTER of a table with an inline disk(…), so its inserts cannot be delayed. Publish the whole table, or set targetWrites: Allow.";
    const WRITTEN: &str = "Stop the writers of these partitions, and publish a new candidate. To replace what they have written so far, give it discardWrites: true (--discard-writes).";
    let partial = record.extension.partial.as_deref().filter(|it| it.groups.is_empty() && !it.reverts)?;
    let names = &record.payload.names;
    let has_lost = record.extension.late_writes == Some(LateWrites::Refused);
    let lost = if has_lost { format!("; {LOST_IN_THE_PAUSE}") } else { String::new() };
    if partial.guard.as_ref().is_some_and(|guard| guard.superseded) {
        let message = format!(
            "target: a listed partition of {} was written to after the last check, so none was replaced; the new rows are in {}{lost}",
            names.target, names.candidate
        );
        return (record.phase == Phase::Abandoned)
            .then(|| Rule::T6.blocks(ErrorCode::Superseded, message).remedied(WRITTEN));
    }
    let cause = partial.error.map_or("a change of the candidate".to_owned(), server_error);
    let message = format!(
        "{cause} stopped the publication before it changed {}; the new rows are in {}{lost}",
        names.target, names.candidate
    );
    (record.phase == Phase::Abandoned).then(|| {
        Rule::T4.blocks(ErrorCode::FailedUnchanged, message).remedied(if partial.error == Some(BAD_GET) {
            INLINE_DISK
        } else {
            REMEDY
        })
    })
}
