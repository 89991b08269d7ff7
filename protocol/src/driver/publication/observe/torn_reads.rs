//! F: a read that a running statement may have torn is checked before it stops an operation.

use crate::authority::read::AuthorityRead;
use crate::driver::publication::{Driver, End, Next, OBSERVATIONS_PER_PASS_MAX, Requeue, State, Tick};
use crate::strategy::exchange::classify::{Cause, Classification, CleanupBlock};
use crate::strategy::exchange::replica::MemberState;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::ServerUuid;
use std::collections::{BTreeMap, BTreeSet};

/// A member that runs a statement while it is read shows identities that never were. The next read of that member is sound,
/// but it may catch another member in the same statement.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct TornReads {
    /// An observation has been repeated in this pass.
    repeated: bool,
    /// The members whose tables fitted no state in the last observation.
    unknown: BTreeSet<ServerUuid>,
}

impl TornReads {
    /// Takes note of an observation. A `doubtful` one is repeated if it is the first, or if it confirms no unknown member.
    pub(crate) fn repeats(&mut self, states: &BTreeMap<ServerUuid, MemberState>, doubtful: bool) -> bool {
        let unknown = states.iter().filter(|(_, state)| matches!(state, MemberState::Unknown(_)));
        let before =
            std::mem::replace(&mut self.unknown, unknown.map(|(server, _)| server.clone()).collect());
        let is_unconfirmed = !self.unknown.is_empty() && self.unknown.is_disjoint(&before);
        let repeats = doubtful && (!self.repeated || is_unconfirmed);
        self.repeated |= repeats;
        repeats
    }

    /// The record has changed, so the next read may catch the same member in the next statement.
    pub(crate) fn forget_members(&mut self) {
        self.unknown.clear();
    }
}

impl Driver {
    /// T-4: whether to read the members again before this class stops the replacement of partitions.
    pub(crate) fn doubts_partition_members(&mut self, class: Option<Classification>) -> bool {
        let repeats = self.observed.torn_reads.repeats(&self.observed.states, class.is_some_and(may_be_torn));
        self.observed.count += u32::from(repeats);
        repeats && self.observed.count <= OBSERVATIONS_PER_PASS_MAX
    }

    /// Ends a pass that judged the tables without holding the record. Another operation may have taken the record since it was
    /// read, and half a swap looks like a broken table. After a whole swap, the candidate looks stale.
    pub(crate) fn end_unheld(&mut self, findings: Vec<Finding>, tick: &Tick) -> Next {
        let may_be_a_swap = |finding: &Finding| {
            finding.severity == Severity::Block
                && matches!(
                    finding.code,
                    ErrorCode::TargetInvalid | ErrorCode::UnsafeCleanupIdentity | ErrorCode::Superseded
                )
        };
        if findings.iter().any(may_be_a_swap) {
            return self.read_slot(State::Confirming(findings));
        }
        self.end_with_all(findings, tick)
    }

    /// The findings hold unless the record has a newer version by now.
    pub(crate) fn confirmed(&mut self, findings: Vec<Finding>, read: &AuthorityRead, tick: &Tick) -> Next {
        let judged = self.seen_slot.as_ref().map(|slot| slot.version);
        if read.rows.iter().any(|(_, row)| row.as_ref().map(|row| row.version) > judged) {
            return self.finish(End::Waiting, vec![], Requeue::Now);
        }
        if findings.iter().any(|finding| finding.code == ErrorCode::Superseded) {
            return self.finish(End::Failed, findings, Requeue::Never);
        }
        self.end_with_all(findings, tick)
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
