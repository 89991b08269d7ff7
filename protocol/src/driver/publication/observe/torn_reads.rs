//! F: a read that a running statement may have torn is checked before it stops an operation.

use super::Observed;
use crate::authority::read::AuthorityRead;
use crate::driver::publication::{OBSERVATIONS_PER_PASS_MAX, Pass, Stage, Then};
use crate::strategy::exchange::classify::{Cause, Classification, CleanupBlock};
use crate::strategy::exchange::replica::ReplicaState;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::ServerUuid;
use std::collections::{BTreeMap, BTreeSet};

/// A replica that runs a statement while it is read shows identities that never were. The next read of that replica is sound,
/// but it may catch another replica in the same statement.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct TornReads {
    /// An observation has been repeated in this pass.
    repeated: bool,
    /// The replicas whose tables fitted no state in the last observation.
    unknown: BTreeSet<ServerUuid>,
}

impl TornReads {
    /// Takes note of an observation. A `doubtful` one is repeated if it is the first, or if it confirms no unknown replica.
    pub(crate) fn repeats(&mut self, states: &BTreeMap<ServerUuid, ReplicaState>, doubtful: bool) -> bool {
        let unknown = states.iter().filter(|(_, state)| matches!(state, ReplicaState::Unknown(_)));
        let before =
            std::mem::replace(&mut self.unknown, unknown.map(|(server, _)| server.clone()).collect());
        let is_unconfirmed = !self.unknown.is_empty() && self.unknown.is_disjoint(&before);
        let repeats = doubtful && (!self.repeated || is_unconfirmed);
        self.repeated |= repeats;
        repeats
    }

    /// The record has changed, so the next read may catch the same replica in the next statement.
    pub(crate) fn forget_answers(&mut self) {
        self.unknown.clear();
    }
}

impl Observed {
    /// T-4: whether to read the replicas again before this class stops the replacement of partitions.
    pub(crate) fn reads_again(
        &mut self,
        states: &BTreeMap<ServerUuid, ReplicaState>,
        class: Option<Classification>,
    ) -> bool {
        let repeats = self.torn_reads.repeats(states, class.is_some_and(may_be_torn));
        self.count += u32::from(repeats);
        repeats && self.count <= OBSERVATIONS_PER_PASS_MAX
    }
}

/// Reads the record again. The findings hold unless it has a newer version by now.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Confirming {
    findings: Vec<Finding>,
}

impl Confirming {
    pub(crate) fn begin(findings: Vec<Finding>) -> Then {
        Then::ReadRecord(Stage::Confirming(Self { findings }))
    }

    /// Ends a pass that judged the tables without holding the record. Another operation may have taken the record since it was
    /// read, and half a swap looks like a broken table. After a whole swap, the candidate looks stale.
    pub(crate) fn before_ending(findings: Vec<Finding>) -> Then {
        let may_be_a_swap = |finding: &Finding| {
            finding.severity == Severity::Block
                && matches!(
                    finding.code,
                    ErrorCode::TargetInvalid | ErrorCode::UnsafeCleanupIdentity | ErrorCode::Superseded
                )
        };
        if findings.iter().any(may_be_a_swap) { Self::begin(findings) } else { Then::Trouble(findings) }
    }

    pub(crate) fn resume(self, pass: &Pass, read: &AuthorityRead) -> Then {
        let Self { findings } = self;
        let judged = pass.seen_record.as_ref().map(|stored| stored.version);
        if read.rows.iter().any(|(_, row)| row.as_ref().map(|row| row.version) > judged) {
            return Then::again();
        }
        if findings.iter().any(|finding| finding.code == ErrorCode::Superseded) {
            return Then::fail(findings);
        }
        Then::Trouble(findings)
    }
}

pub(crate) fn may_be_torn(class: Classification) -> bool {
    matches!(
        class,
        Classification::OutcomeUnknown(Cause::MemberUnknown)
            | Classification::CleanupBlocked(
                CleanupBlock::UnsafeIdentity | CleanupBlock::Evidence(Cause::MemberUnknown)
            )
    )
}
