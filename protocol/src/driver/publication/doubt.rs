//! F: which observations are repeated before they stop an operation.

use crate::strategy::exchange::classify::{Cause, Classification, CleanupBlock};
use crate::strategy::exchange::replica::MemberState;
use crate::types::identity::ServerUuid;
use std::collections::{BTreeMap, BTreeSet};

/// A member that runs a statement while it is read shows identities that never were. The next read of that member is sound,
/// but it may catch another member in the same statement.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Doubt {
    /// An observation has been repeated in this pass.
    repeated: bool,
    /// The members whose tables fitted no state in the last observation.
    unknown: BTreeSet<ServerUuid>,
}

impl Doubt {
    /// Takes note of an observation. A `doubtful` one is repeated if it is the first, or if it confirms no unknown member.
    pub(super) fn repeats(&mut self, states: &BTreeMap<ServerUuid, MemberState>, doubtful: bool) -> bool {
        let unknown = states.iter().filter(|(_, state)| matches!(state, MemberState::Unknown(_)));
        let before =
            std::mem::replace(&mut self.unknown, unknown.map(|(server, _)| server.clone()).collect());
        let is_unconfirmed = !self.unknown.is_empty() && self.unknown.is_disjoint(&before);
        let repeats = doubtful && (!self.repeated || is_unconfirmed);
        self.repeated |= repeats;
        repeats
    }
}

pub(super) fn may_be_torn(class: Classification) -> bool {
    matches!(
        class,
        Classification::OutcomeUnknown(Cause::MemberUnknown)
            | Classification::CleanupBlocked(
                CleanupBlock::UnsafeIdentity | CleanupBlock::Evidence(Cause::MemberUnknown)
            )
    )
}
