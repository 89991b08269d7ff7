//! What a finding is about, where its code and its rule do not say.

use super::finding::Finding;
use super::remedies;
use strum::{EnumIter, EnumString, IntoEnumIterator, IntoStaticStr};

/// Codes are frozen, so findings that need different handling or advice can share one. The cause tells them apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumIter, EnumString, IntoStaticStr)]
#[non_exhaustive]
#[allow(missing_docs)]
pub enum FindingCause {
    ExtraReplica,
    KeeperOutage,
    ReplicasChanged,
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

    fn remedy(self) -> &'static str {
        match self {
            Self::ExtraReplica => remedies::EXTRA_REPLICA,
            Self::KeeperOutage => remedies::KEEPER_OUTAGE,
            Self::ReplicasChanged => remedies::REBOUND,
            Self::AlreadyRunning => remedies::UNDER_WAY,
            Self::MissingGrant => "Run what `publication-operator grants` prints on that server.",
            Self::CheckUserUnreadable => "Ask the platform team for read access to the checkUser's Secret.",
            Self::AwaitsCopy => "See the TableRebuild for the progress of its copy.",
            Self::AwaitsPause => "See the TableRebuild for when it will pause the writers.",
            Self::PauseTooShort => "Raise maxPauseSeconds, or switch when fewer rows arrive.",
        }
    }

    /// The released finding and the released reports can gain no field, so a cause travels as its remedy.
    pub fn of_remedy(remedy: &str) -> Option<Self> {
        Self::iter().find(|cause| cause.remedy() == remedy)
    }
}

impl Finding {
    pub(crate) fn because(self, cause: impl Into<Option<FindingCause>>) -> Self {
        self.remedied(cause.into().map(FindingCause::remedy))
    }

    #[doc(hidden)]
    pub fn cause(&self) -> Option<FindingCause> {
        FindingCause::of_remedy(self.remedy?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::code::ErrorCode;

    #[test]
    fn no_two_causes_share_a_remedy() {
        for cause in FindingCause::iter() {
            assert_eq!(
                Finding::wait(ErrorCode::CandidateNotConverged, "Y-4", "").because(cause).cause(),
                Some(cause)
            );
        }
    }
}
