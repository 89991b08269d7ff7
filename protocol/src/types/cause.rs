//! What a finding is about, where its code and its rule do not say.

use super::remedies;
use strum::{EnumString, IntoStaticStr};

/// Codes are frozen, so findings that need different handling or advice can share one. The cause tells them apart.
/// Its name is in `status.error.cause`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, EnumString, IntoStaticStr)]
pub enum FindingCause {
    ExtraReplica,
    KeeperOutage,
    ReplicasChanged,
    CandidateOnSomeReplicas,
    TargetDiffers,
    AlreadyRunning,
    MissingGrant,
    CheckUserUnreadable,
    AwaitsCopy,
    AwaitsPause,
    PauseTooShort,
}

impl FindingCause {
    /// A rebuild's publication shows these in `status.cause`, which tells the rebuild how far it may go.
    pub const IN_STATUS: [Self; 2] = [Self::AwaitsCopy, Self::AwaitsPause];

    pub(super) fn remedy(self) -> &'static str {
        match self {
            Self::ExtraReplica => remedies::EXTRA_REPLICA,
            Self::KeeperOutage => remedies::KEEPER_OUTAGE,
            Self::ReplicasChanged => remedies::REBOUND,
            Self::CandidateOnSomeReplicas => remedies::CANDIDATE_ON_SOME,
            Self::TargetDiffers => remedies::TARGET_DIFFERS,
            Self::AlreadyRunning => remedies::UNDER_WAY,
            Self::MissingGrant => "Run what `publication-operator grants` prints on that server.",
            Self::CheckUserUnreadable => "Ask the platform team for read access to the checkUser's Secret.",
            Self::AwaitsCopy => "See the TableRebuild for the progress of its copy.",
            Self::AwaitsPause => "See the TableRebuild for when it will pause the writers.",
            Self::PauseTooShort => "Raise maxPauseSeconds (--max-pause), or switch when fewer rows arrive.",
        }
    }
}
