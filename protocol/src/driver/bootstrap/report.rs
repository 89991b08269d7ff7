//! What a pass found, and what the status must remember of it.

use super::Stage;
use super::retry::Attempt;
use crate::types::cause::FindingCause;
use crate::types::finding::Finding;
use crate::types::identity::RootId;
use crate::types::rule::Rule;
use std::collections::BTreeMap;

/// The end of a pass.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Report {
    /// How far the pass got.
    pub progress: Progress,
    /// Why the cluster is not ready. `None` means that it is ready.
    pub finding: Option<Finding>,
    /// The input for the next pass of this process.
    pub memory: Memory,
    /// The pass wrote the binding row and read it back from the same server.
    pub write_verified: bool,
    /// C-4 was broken. The operator must send no more statements.
    pub halt: bool,
}

/// What one process remembers between passes. Losing it changes only when the next attempt happens.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Memory {
    /// The last CREATE, if it did not succeed.
    pub(super) attempt: Option<Attempt>,
    /// C-13: since when each publication's record has been older than its status, by UID.
    pub(super) stale_since: BTreeMap<String, u64>,
}

/// How far a pass got. The default describes a pass that did not reach the replicas.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Progress {
    /// The root for the status. `None` leaves the status as it is.
    pub root: Option<RootId>,
    /// This pass chose the root, so nothing has been published under it.
    pub new_root: bool,
    /// The control table is on every replica and bound to this cluster.
    pub bound: bool,
    /// Publications may use the control table.
    pub ready: bool,
    /// What `spec.acceptAuthorityLoss` did while the control table exists.
    pub loss: Option<LossOutcome>,
}

/// The effect of `spec.acceptAuthorityLoss` on a control table that exists.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum LossOutcome {
    /// The loss cannot be accepted yet, for this reason.
    Pending(Finding),
    /// This many publications were marked Failed.
    Accepted(usize),
}

/// What the status must say about the control table after a pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Readiness {
    /// Publications may use it. The stage is [`Stage::Proven`].
    Ready,
    /// Publications may not use it. The next pass starts from this stage.
    NotReady(Stage),
    /// The pass learned nothing about it, and running publications still need their root.
    Unchanged,
}

impl Progress {
    /// A later pass must look at `spec.acceptAuthorityLoss` again.
    pub fn loss_is_pending(&self) -> bool {
        matches!(self.loss, Some(LossOutcome::Pending(_)))
    }

    /// B-6: only a new root takes the stage back to [`Stage::Creating`].
    pub fn readiness(&self, before: Stage, finding: Option<&Finding>) -> Readiness {
        let faults_the_table =
            |f: &Finding| (f.is_about(Rule::B5) || f.is_about(Rule::B6)) && !is_keeper_outage(f);
        if self.ready {
            Readiness::Ready
        } else if !self.bound && (before == Stage::Creating || self.new_root) {
            Readiness::NotReady(Stage::Creating)
        } else if self.bound || finding.is_some_and(faults_the_table) {
            Readiness::NotReady(if before == Stage::Proven { Stage::Proven } else { Stage::Bound })
        } else {
            Readiness::Unchanged
        }
    }
}

/// The finding says that a server answers but cannot reach Keeper.
pub fn is_keeper_outage(finding: &Finding) -> bool {
    finding.cause == Some(FindingCause::KeeperOutage)
}
