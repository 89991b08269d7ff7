//! How a step ends a pass early.

use crate::authority::Unverified;
use crate::driver::cas;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

/// Each round leaves parts in the candidate, so a rebuild that waits for a person takes its time.
pub(super) const IDLE_MS: u64 = 5_000;
pub(super) const RETRY_MS: u64 = 500;

pub(super) type Step<T> = Result<T, Stop>;

pub(super) enum Stop {
    /// Nothing is wrong. The next pass follows after so many milliseconds.
    Later(u64, Option<Finding>),
    /// Something stands in the way, and the next pass tries again.
    Wait(Finding),
    /// The rebuild cannot succeed.
    Fail(Finding),
    /// C-4: a statement may have been sent twice, so the operator must stop.
    Halt,
}

impl From<Finding> for Stop {
    fn from(finding: Finding) -> Self {
        Self::Wait(finding)
    }
}

impl From<Unverified> for Stop {
    fn from(why: Unverified) -> Self {
        cas::reason_to_wait(why).map_or(Self::Halt, Self::Wait)
    }
}

/// The rebuild waits for something that passes by itself.
pub(super) fn waits(rule: Rule, message: impl Into<String>) -> Finding {
    rule.waits(ErrorCode::CandidateNotConverged, message)
}
