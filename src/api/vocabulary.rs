//! The words of the status fields, in one place: CamelCase as users read them.
//!
//! The status holds them as strings, so that an older operator can read what a newer one wrote.

use strum::{IntoStaticStr, VariantArray};

/// `status.phase`: phase of the authority record (protocol H).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, IntoStaticStr, VariantArray)]
#[strum(const_into_str)]
pub enum Phase {
    Prepared,
    Dispatching,
    InProgress,
    Committed,
    RetireDispatching,
    RetirePending,
    DropDispatching,
    DropPending,
    Completed,
    Released,
    Abandoned,
}

impl Phase {
    /// Every value, in the order of the protocol.
    pub const ALL: &'static [Self] = Self::VARIANTS;

    /// As written in a status.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}

/// `status.replicas[].statement` and `status.publication.result`: a queue result (protocol E).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, IntoStaticStr, VariantArray)]
#[strum(const_into_str)]
pub enum StatementResult {
    InProgress,
    TerminalSuccess,
    TerminalFailure,
    Unknown,
}

impl StatementResult {
    /// Every value, in the order of the protocol.
    pub const ALL: &'static [Self] = Self::VARIANTS;

    /// As written in a status.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}

/// Condition types of all kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, IntoStaticStr, VariantArray)]
#[strum(const_into_str)]
pub enum ConditionType {
    /// ClusterPublication: admission passed.
    Admitted,
    /// ClusterPublication: the candidate is complete and healthy on every replica.
    CandidateConverged,
    /// ClusterPublication: this operation holds the target's record.
    SlotAcquired,
    /// ClusterPublication: the publishing statement was sent.
    Dispatched,
    /// ClusterPublication: its message gives the outcome of each replica.
    ReplicasCommitted,
    /// ClusterPublication: the predecessor is gone everywhere.
    CleanedUp,
    /// ClusterPublication: the operation ended well.
    Succeeded,
    /// ClusterPublication and PublicationCluster (kstatus).
    Ready,
    /// ClusterPublication, only while true (kstatus).
    Reconciling,
    /// ClusterPublication, only while true (kstatus).
    Stalled,
    /// PublicationCluster: the control table exists and agrees on every replica.
    FacadeReady,
    /// PublicationCluster: nothing new is dispatched.
    Suspended,
    /// PublicationVerdict: took effect.
    Applied,
    /// PublicationVerdict: did not take effect.
    Refused,
    /// ClusterPublication: deleted, but unresolved. PublicationCluster: deleted, but unresolved publications use it.
    DeletionBlocked,
    /// PublicationCluster: its endpoints reach other replicas than unresolved publications are bound to.
    RepointingBlocked,
    /// PublicationCluster, only while true: a retained table is due and cannot be dropped or renamed.
    ExpiryBlocked,
    /// PublicationCluster: a published table differs from its record.
    Drifted,
    /// PublicationApproval: its digest is the publication's.
    Accepted,
    /// PublicationCluster, only while true: a repair whose ClusterPublication is gone cannot continue.
    RepairBlocked,
    /// PublicationCluster, only while true: a request table cannot be used.
    RequestsBlocked,
}

impl ConditionType {
    /// Every value, in the order of the protocol.
    pub const ALL: &'static [Self] = Self::VARIANTS;

    /// As written in a status.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}
