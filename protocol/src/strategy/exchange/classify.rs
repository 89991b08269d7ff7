//! F: the classification, total and pure: phase, replica states and queue in, one class out.

use crate::observation::queue::{QueueDoubt, QueueView, Receipt};
use crate::strategy::exchange::replica::{Found, ReplicaState};
use crate::types::code::ErrorCode;
use crate::types::phase::Phase;

/// What the queue says of the present dispatch: the stored receipt if there is one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QueueSummary {
    /// Epoch 0.
    NothingDispatched,
    InProgress,
    TerminalSuccess,
    TerminalFailure,
    Unknown(QueueDoubt),
}

impl QueueSummary {
    /// From a stored receipt.
    pub fn of_receipt(receipt: &Receipt) -> Self {
        if receipt.is_success() { Self::TerminalSuccess } else { Self::TerminalFailure }
    }

    /// From a scan.
    pub fn of_view(view: &QueueView) -> Self {
        match view {
            QueueView::InProgress { .. } => Self::InProgress,
            QueueView::Terminal { receipt, .. } => Self::of_receipt(receipt),
            QueueView::Unknown(doubt) => Self::Unknown(*doubt),
        }
    }
}

/// F-3: why an outcome is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
pub enum Cause {
    /// The queue proves nothing.
    #[strum(transparent)]
    Queue(QueueDoubt),
    /// A replica's identities fit no state.
    MemberUnknown,
    /// A replica is in a state that only cleanup can give.
    MemberAhead,
    /// A replica does not answer.
    MemberUnobserved,
    /// Cluster and bound inventory differ.
    InventoryDrift,
    /// Everything pending although the queue says success: a server may have executed twice.
    PendingAfterSuccess,
}

impl Cause {
    pub const ALL: [Self; 13] = [
        Self::Queue(QueueDoubt::NotFound),
        Self::Queue(QueueDoubt::SeveralEntries),
        Self::Queue(QueueDoubt::EntryChanged),
        Self::Queue(QueueDoubt::QueryChanged),
        Self::Queue(QueueDoubt::ForeignStatement),
        Self::Queue(QueueDoubt::Hosts),
        Self::Queue(QueueDoubt::Status),
        Self::Queue(QueueDoubt::Unreadable),
        Self::MemberUnknown,
        Self::MemberAhead,
        Self::MemberUnobserved,
        Self::InventoryDrift,
        Self::PendingAfterSuccess,
    ];

    /// CamelCase, as in `status.cause`.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// F-3, api: what may pass by itself is waited for within a grace before it counts as stalled.
    pub fn is_transient(self) -> bool {
        matches!(self, Self::MemberUnobserved | Self::Queue(QueueDoubt::NotFound | QueueDoubt::Unreadable))
    }
}

/// Why cleanup does not go on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
pub enum CleanupBlock {
    /// As for an unknown outcome.
    #[strum(transparent)]
    Evidence(Cause),
    /// A replica still has the pending mapping: it reverted or never applied.
    MemberPending,
    /// An identity differs under a name of the operation (G-2).
    UnsafeIdentity,
    /// A drop failed on a replica that still bears the name (G-4).
    DropFailed,
    EpochLimit,
}

impl CleanupBlock {
    /// Those that are none of [`Cause`].
    pub const OWN: [Self; 4] =
        [Self::MemberPending, Self::UnsafeIdentity, Self::DropFailed, Self::EpochLimit];

    /// The public code.
    pub fn code(self) -> ErrorCode {
        match self {
            Self::UnsafeIdentity => ErrorCode::UnsafeCleanupIdentity,
            _ => ErrorCode::CleanupBlocked,
        }
    }

    /// CamelCase, as in `status.cause`.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// F: one class for every combination.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
pub enum Classification {
    /// PREPARED, all pending, nothing dispatched: dispatch after CAS.
    Ready,
    /// PREPARED and anything else: release (C-10) or wait.
    NotReady,
    /// RELEASED, ABANDONED, COMPLETED: nothing (H-2).
    Nothing,
    /// Wait.
    InProgress,
    /// Wait for the original entry only.
    PartialInProgress,
    /// Fail closed, keep both generations.
    PartialTerminal,
    /// Wait.
    CommittedPendingReceipt,
    /// Store the receipt, go to cleanup.
    Committed,
    /// Fail closed, no second dispatch.
    FailedUnchanged,
    /// No DDL, no cleanup.
    OutcomeUnknown(Cause),
    /// Next step of G.
    Cleanup,
    /// Published; no DDL.
    CleanupBlocked(CleanupBlock),
}

impl Classification {
    /// One of every kind.
    pub const EACH: [Self; 12] = [
        Self::Ready,
        Self::NotReady,
        Self::Nothing,
        Self::InProgress,
        Self::PartialInProgress,
        Self::PartialTerminal,
        Self::CommittedPendingReceipt,
        Self::Committed,
        Self::FailedUnchanged,
        Self::OutcomeUnknown(Cause::MemberUnknown),
        Self::Cleanup,
        Self::CleanupBlocked(CleanupBlock::MemberPending),
    ];

    /// CamelCase, as in `status.classification`.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// The cause, where there is one.
    pub fn cause(self) -> Option<&'static str> {
        match self {
            Self::OutcomeUnknown(cause) => Some(cause.as_str()),
            Self::CleanupBlocked(block) => Some(block.as_str()),
            _ => None,
        }
    }

    /// The public code, for the classes that are errors.
    pub fn code(self) -> Option<ErrorCode> {
        match self {
            Self::PartialTerminal => Some(ErrorCode::PartialTerminal),
            Self::FailedUnchanged => Some(ErrorCode::FailedUnchanged),
            Self::OutcomeUnknown(_) => Some(ErrorCode::OutcomeUnknown),
            Self::CleanupBlocked(block) => Some(block.code()),
            _ => None,
        }
    }

    /// Whether it may pass by itself (against: fails closed at once).
    pub fn is_transient(self) -> bool {
        match self {
            Self::OutcomeUnknown(cause) | Self::CleanupBlocked(CleanupBlock::Evidence(cause)) => {
                cause.is_transient()
            }
            Self::PartialTerminal | Self::FailedUnchanged | Self::CleanupBlocked(_) => false,
            _ => true,
        }
    }
}

/// F, the whole table.
pub fn classify(phase: Phase, states: &[&ReplicaState], queue: QueueSummary, drift: bool) -> Classification {
    if phase.is_final() {
        Classification::Nothing
    } else if phase == Phase::Prepared {
        let ready = !drift
            && all(states, |s| *s == ReplicaState::Pending)
            && queue == QueueSummary::NothingDispatched;
        if ready { Classification::Ready } else { Classification::NotReady }
    } else if phase.is_cleanup() {
        cleanup(states, drift)
    } else {
        dispatched(states, queue, drift)
    }
}

fn all(states: &[&ReplicaState], is: impl Fn(&ReplicaState) -> bool) -> bool {
    !states.is_empty() && states.iter().all(|s| is(s))
}

fn dispatched(states: &[&ReplicaState], queue: QueueSummary, drift: bool) -> Classification {
    use Classification as C;
    if let Some(cause) = doubt(states, drift) {
        return C::OutcomeUnknown(cause);
    }
    // Somebody has removed the old table everywhere, and the statement can change nothing any more (G-6).
    let has_finished = matches!(queue, QueueSummary::TerminalSuccess | QueueSummary::TerminalFailure);
    if has_finished && all(states, |s| *s == ReplicaState::Cleaned) {
        return C::Committed;
    }
    if states.iter().any(|s| matches!(s, ReplicaState::Retired(_) | ReplicaState::Cleaned)) {
        return C::OutcomeUnknown(Cause::MemberAhead);
    }
    let unobserved = states.iter().filter(|s| ***s == ReplicaState::Unobserved).count();
    let pending = states.iter().any(|s| **s == ReplicaState::Pending);
    let committed = states.iter().any(|s| **s == ReplicaState::Committed);
    match queue {
        QueueSummary::Unknown(doubt) => C::OutcomeUnknown(Cause::Queue(doubt)),
        // Unreachable by the record's own check (epoch >= 1 here); said without guessing.
        QueueSummary::NothingDispatched => C::OutcomeUnknown(Cause::Queue(QueueDoubt::NotFound)),
        QueueSummary::InProgress if unobserved > 0 && unobserved < states.len() => C::PartialInProgress,
        _ if unobserved > 0 || states.is_empty() => C::OutcomeUnknown(Cause::MemberUnobserved),
        QueueSummary::InProgress => match (pending, committed) {
            (true, true) => C::PartialInProgress,
            (false, true) => C::CommittedPendingReceipt,
            _ => C::InProgress,
        },
        QueueSummary::TerminalSuccess | QueueSummary::TerminalFailure => match (pending, committed) {
            (true, true) => C::PartialTerminal,
            (false, true) => C::Committed,
            _ if queue == QueueSummary::TerminalFailure => C::FailedUnchanged,
            _ => C::OutcomeUnknown(Cause::PendingAfterSuccess),
        },
    }
}

fn cleanup(states: &[&ReplicaState], drift: bool) -> Classification {
    if let Some(cause) = doubt(states, drift) {
        let unsafe_identity =
            states.iter().any(|s| matches!(s, ReplicaState::Unknown(m) if m.found != Found::Nothing));
        return Classification::CleanupBlocked(if unsafe_identity {
            CleanupBlock::UnsafeIdentity
        } else {
            CleanupBlock::Evidence(cause)
        });
    }
    if states.iter().any(|s| **s == ReplicaState::Pending) {
        return Classification::CleanupBlocked(CleanupBlock::MemberPending);
    }
    let silent = states.iter().any(|s| **s == ReplicaState::Unobserved);
    if states.is_empty() || silent {
        return Classification::CleanupBlocked(CleanupBlock::Evidence(Cause::MemberUnobserved));
    }
    Classification::Cleanup
}

fn doubt(states: &[&ReplicaState], drift: bool) -> Option<Cause> {
    if drift {
        Some(Cause::InventoryDrift)
    } else if states.iter().any(|s| matches!(s, ReplicaState::Unknown(_))) {
        Some(Cause::MemberUnknown)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// A variant that is new does not compile here before it is in its list, and explained to people (F-3).
    // proves: F-3
    #[test]
    fn the_lists_are_complete() {
        for (at, cause) in Cause::ALL.into_iter().enumerate() {
            let place = match cause {
                Cause::Queue(doubt) => doubt as usize,
                Cause::MemberUnknown => 8,
                Cause::MemberAhead => 9,
                Cause::MemberUnobserved => 10,
                Cause::InventoryDrift => 11,
                Cause::PendingAfterSuccess => 12,
            };
            assert_eq!(at, place, "{cause:?}");
        }
        for (at, block) in CleanupBlock::OWN.into_iter().enumerate() {
            let place = match block {
                CleanupBlock::Evidence(_) => panic!("a cause of its own"),
                CleanupBlock::MemberPending => 0,
                CleanupBlock::UnsafeIdentity => 1,
                CleanupBlock::DropFailed => 2,
                CleanupBlock::EpochLimit => 3,
            };
            assert_eq!(at, place, "{block:?}");
        }
        let words: BTreeSet<&str> = Classification::EACH.iter().map(|class| class.as_str()).collect();
        assert_eq!(words.len(), Classification::EACH.len());
    }
}
