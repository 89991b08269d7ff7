//! G-4: when a failed DROP is retried. Somebody has to ask for it, and one request gives one retry.
//!
//! A `requestedAt` annotation takes two passes. The first ties the request to the epoch of the failed statement, and the status
//! stores that. The second retries only if the record is still at that epoch. The retry itself moves the epoch on, so a
//! restart at any point neither loses the request nor repeats the retry.
//!
//! A verdict, or a change of the labels, other annotations or the PublicationCluster, allows a retry in the next pass.

use super::requeue::is_about_the_way;
use crate::driver::publication::{End, ObjectState, Report};
use crate::strategy::exchange::classify::{Classification, CleanupBlock};
use crate::types::code::ErrorCode;
use crate::types::phase::Phase;
use crate::types::rule::Rule;

/// What an object's status stores about retries.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RetryStatus {
    /// Digest of the labels, annotations and PublicationCluster with which the DROP failed.
    pub inputs_digest: Option<String>,
    /// The last `requestedAt` that was handled.
    pub last_handled: Option<String>,
    /// A `requestedAt` whose retry has not been dispatched yet.
    pub accepted: Option<AcceptedRetry>,
}

/// A request that is tied to one failed statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcceptedRetry {
    /// The value of the annotation.
    pub requested_at: String,
    /// The epoch of the failed statement.
    pub epoch: u64,
}

/// Changes that allow a retry, as far as this process has seen them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Changes {
    /// The digest of the inputs at the last pass that could judge the DROP.
    considered: Option<String>,
    /// A verdict took effect since that pass.
    pub(crate) verdict: bool,
}

impl Changes {
    pub(crate) fn allow_retry(&self, status: &RetryStatus, inputs: &str) -> bool {
        let before = self.considered.as_ref().or(status.inputs_digest.as_ref());
        self.verdict || before.is_some_and(|before| before != inputs)
    }

    pub(crate) fn after_pass(&mut self, report: &Report, inputs: String) {
        if could_judge_drop(report) {
            *self = Self { considered: Some(inputs), verdict: false };
        }
    }

    /// The status shows the digest only after a failed DROP, and for as long as nothing else is known.
    pub(crate) fn digest_to_show(&self, status: &RetryStatus, report: &Report) -> Option<String> {
        match report.class {
            Some(Classification::CleanupBlocked(CleanupBlock::DropFailed)) => {
                self.considered.as_ref().or(status.inputs_digest.as_ref()).cloned()
            }
            // This pass cannot tell whether the DROP still fails.
            None | Some(Classification::CleanupBlocked(_)) => status.inputs_digest.clone(),
            Some(_) => None,
        }
    }
}

impl RetryStatus {
    /// The annotation's value, if it is neither handled nor accepted.
    pub(crate) fn new_request<'a>(&self, object: &'a ObjectState) -> Option<&'a String> {
        let accepted = self.accepted.as_ref().map(|accepted| &accepted.requested_at);
        object.requested_at.as_ref().filter(|at| ![self.last_handled.as_ref(), accepted].contains(&Some(at)))
    }

    /// Moves the object's request on by what this pass did. True means that the next pass has to follow at once.
    pub(crate) fn after_pass(&mut self, object: &ObjectState, report: &Report) -> bool {
        if let Some(accepted) = self.accepted.take_if(|accepted| is_used_up(accepted, report)) {
            self.last_handled = Some(accepted.requested_at);
            return self.new_request(object).is_some();
        }
        let request = self.new_request(object).filter(|_| self.accepted.is_none());
        let Some(requested_at) = request.filter(|_| could_handle_request(object, report)).cloned() else {
            return false;
        };
        self.accepted =
            epoch_to_retry(report).map(|epoch| AcceptedRetry { requested_at: requested_at.clone(), epoch });
        if self.accepted.is_none() {
            self.last_handled = Some(requested_at);
        }
        self.accepted.is_some()
    }
}

/// The retry was dispatched, by this process or an earlier one, or something else rules it out.
fn is_used_up(accepted: &AcceptedRetry, report: &Report) -> bool {
    has_ended(report)
        || report.stored.as_ref().is_some_and(|stored| stored.record.epoch > accepted.epoch)
        || (report.end == End::Stalled
            && could_judge_drop(report)
            && report.class != Some(Classification::Cleanup))
}

/// The epoch of a failed cleanup statement that an earlier pass sent.
fn epoch_to_retry(report: &Report) -> Option<u64> {
    let failed = report.class == Some(Classification::CleanupBlocked(CleanupBlock::DropFailed))
        || report.findings.iter().any(|finding| finding.is_about(Rule::G4));
    let sent_now =
        report.passed.iter().any(|p| matches!(p, Phase::RetireDispatching | Phase::DropDispatching));
    report.stored.as_ref().filter(|_| failed && !sent_now).map(|stored| stored.record.epoch)
}

fn could_handle_request(object: &ObjectState, report: &Report) -> bool {
    let dispatched = report.stored.as_ref().map_or(object.holds_record, |stored| {
        !matches!(stored.record.phase, Phase::Prepared | Phase::Released)
    });
    let reached_servers = !report.findings.iter().any(is_about_the_way) && !was_interrupted(report);
    has_ended(report) || if dispatched { could_judge_drop(report) } else { reached_servers }
}

fn has_ended(report: &Report) -> bool {
    matches!(report.end, End::Succeeded | End::Failed | End::Gone)
}

/// A pass that could not read everything, or lost a race, leaves a change to the next pass.
fn could_judge_drop(report: &Report) -> bool {
    let unread = report.class.is_none_or(|class| class.code().is_some() && class.is_transient());
    !unread && !was_interrupted(report)
}

fn was_interrupted(report: &Report) -> bool {
    report.findings.iter().any(|finding| finding.code == ErrorCode::CasConflict || finding.is_about(Rule::N7))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::strategy::exchange::classify::Cause;

    const FAILED: Option<Classification> = Some(Classification::CleanupBlocked(CleanupBlock::DropFailed));

    // proves: G-4
    #[test]
    fn a_change_waits_for_a_pass_that_can_judge_the_drop() {
        let report = |class, findings| Report { class, ..Report::of_nothing(End::Stalled, findings) };
        let unread = Some(Classification::CleanupBlocked(CleanupBlock::Evidence(Cause::MemberUnobserved)));
        assert!(could_judge_drop(&report(FAILED, vec![])));
        assert!(could_judge_drop(&report(Some(Classification::Nothing), vec![])));
        assert!(!could_judge_drop(&report(None, vec![])), "the record could not be read");
        assert!(!could_judge_drop(&report(unread, vec![])), "a member could not be read");
        let second = Rule::C5.waits(ErrorCode::CasConflict, "another worker");
        assert!(!could_judge_drop(&report(FAILED, vec![second])));
    }

    /// Somebody labels the object while no operator runs: the next one has to see a change.
    // proves: G-4
    #[test]
    fn a_failed_drop_shows_what_it_was_tried_with() {
        let old = RetryStatus { inputs_digest: Some("1".into()), ..RetryStatus::default() };
        let shown = |considered: Option<&str>, class| {
            let changes = Changes { considered: considered.map(str::to_owned), verdict: false };
            changes.digest_to_show(&old, &Report { class, ..Report::of_nothing(End::Stalled, vec![]) })
        };
        assert_eq!(shown(Some("2"), FAILED).as_deref(), Some("2"));
        assert_eq!(shown(None, FAILED).as_deref(), Some("1"), "not considered by this process");
        assert_eq!(shown(Some("2"), None).as_deref(), Some("1"), "nothing was read");
        assert_eq!(shown(Some("2"), Some(Classification::Cleanup)), None);
    }
}
