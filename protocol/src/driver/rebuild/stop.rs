//! How a step ends early.

use super::port::Process;
use crate::authority::Unverified;
use crate::driver::cas;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use futures_util::future::{Either, select};
use std::pin::pin;

/// Each round leaves parts in the candidate, so a rebuild that waits for a person takes its time.
pub(super) const IDLE_MS: u64 = 5_000;
pub(super) const RETRY_MS: u64 = 500;
/// How often the servers are asked while inserts are paused.
pub(super) const POLL_MS: u64 = 15;

pub(super) type Step<T> = Result<T, Stop>;

pub(super) enum Stop {
    /// Nothing is wrong. The next pass follows after so many milliseconds.
    Later(u64, Option<Finding>),
    /// Something stands in the way, and the next pass tries again.
    Wait(Finding),
    /// The rebuild cannot succeed.
    Fail(Finding),
    /// A statement may have been sent twice, so the operator must stop (C-4).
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

/// Gives `None` if the time runs out first, or the pass is interrupted. The work is then dropped, which is as safe as a crash.
pub(super) async fn within<T>(port: &impl Process, ms: u64, work: impl Future<Output = T>) -> Option<T> {
    let until_ms = port.now().boot_ms + ms;
    let timer = async {
        while port.now().boot_ms < until_ms && !port.is_interrupted() {
            port.sleep(POLL_MS).await;
        }
    };
    match select(pin!(work), pin!(timer)).await {
        Either::Left((result, _)) => Some(result),
        Either::Right(_) => None,
    }
}
