//! I: the stable error codes, one table.

use std::fmt;
use strum::{EnumDiscriminants, IntoStaticStr, VariantArray};

/// A public, stable error code.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, EnumDiscriminants, IntoStaticStr, VariantArray,
)]
#[strum(serialize_all = "SCREAMING_SNAKE_CASE")]
#[strum_discriminants(name(CamelCase), vis(pub(self)), derive(IntoStaticStr))]
pub enum ErrorCode {
    /// The manifest breaks a rule of A.
    SpecInvalid,
    /// A referenced object or key is not there.
    ReferenceNotFound,
    /// Secret or CA without keys, or malformed.
    CredentialsInvalid,
    /// More fenced names than a record can carry (C-9).
    FenceLimit,
    UnsupportedTopology,
    IncompleteInventory,
    CapabilityMissing,
    /// An endpoint does not answer.
    EndpointUnavailable,
    /// ClickHouse refuses user or right.
    AccessDenied,
    /// The platform does not allow this namespace or database.
    ReferenceDenied,
    /// Control table or Keeper cannot be read.
    AuthorityUnavailable,
    /// Another operation holds the record (C-8).
    AuthorityConflict,
    AuthorityMalformed,
    AuthorityLost,
    /// A race for the same version.
    CasConflict,
    CasOutcomeUnknown,
    TargetInvalid,
    CandidateInvalid,
    CandidateNotConverged,
    RowCountMismatch,
    CandidateNameSpent,
    NameTooLong,
    DependentsPresent,
    IdentityDrift,
    /// A newer object was published there.
    Superseded,
    /// `admissionDeadlineSeconds` passed before dispatch.
    AdmissionDeadline,
    PartialTerminal,
    FailedUnchanged,
    OutcomeUnknown,
    /// F, G.
    CleanupBlocked,
    /// F, G-2.
    UnsafeCleanupIdentity,
    VerdictStale,
    InternalInvariant,
    GenerationNotRetained,
    /// the checks have no result yet for the candidate as it is.
    ChecksRunning,
    CheckFailed,
    CheckNotRun,
    ApprovalRequired,
    PlacementBlocked,
    ReferenceViolated,
    /// The new rows are live, but somebody wrote to the old ones meanwhile (G-7, T-6).
    LateWrites,
    /// A delay of the inserts ran out before the REPLACE (T-6).
    ServersTooSlow,
}

impl ErrorCode {
    pub const ALL: &'static [Self] = Self::VARIANTS;

    /// As in `status.error.code`.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// As a condition's reason: the same code in CamelCase.
    pub fn reason(self) -> &'static str {
        CamelCase::from(self).into()
    }
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::ErrorCode;

    #[test]
    fn reasons_map_one_to_one() {
        for code in ErrorCode::ALL {
            let squeezed = code.as_str().replace('_', "").to_lowercase();
            assert_eq!(squeezed, code.reason().to_lowercase());
        }
        assert_eq!(ErrorCode::ALL.len(), 42);
    }
}
