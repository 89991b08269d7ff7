//! The last decision of a pass: what becomes of the object, also when the record could not be read.

use crate::admission::checks::Audit;
use crate::admission::rollups::Job;
use crate::driver::publication::{
    End, ObjectState, Progress, Report, Requeue, RetryStatus, SetConflicts, WaitedFor,
};
use crate::record::Extension;
use crate::sql::parse::TableName;
use crate::strategy::exchange::classify::{Cause, Classification};
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;

const CHANGE_AGAIN_MS: u64 = 5_000;
const DEADLINE_PASSED: &str = "admissionDeadlineSeconds passed before dispatch";

/// The result of a pass for the object. The controller shows it and changes nothing in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conclusion {
    /// How the pass ended, and its evidence.
    pub report: Report,
    /// Of the last record that the pass read or wrote, even if that is another operation's and so not [`Report::stored`].
    pub extension: Extension,
    /// verified writes that renamed a retained table. [`Report::passed`] does not have them.
    pub move_writes: usize,
    /// Q: whether a repair began or ended in this pass.
    pub repair: Progress,
    /// the checks and the approval, if the pass got as far as judging them.
    pub audit: Option<Box<Audit>>,
    /// C-10: the deadline ended the object before the record could be read. A PREPARED record may still have to be released.
    pub release_pending: bool,
    /// What the object was waiting for, if the deadline ended it in this pass.
    pub waited_for: Option<WaitedFor>,
    /// G-4: what the status must say about retries from now on.
    pub retry: RetryStatus,
    /// S-3: the sets that the pass waits for, or has aborted.
    pub conflicts: SetConflicts,
    /// H-2: what the record says of a completed operation that no longer holds it.
    pub listed: Option<Box<crate::driver::recreated::Listed>>,
    pub rollups: Following,
}

/// What a pass says of the rollups that follow the publication (Z-2).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Following {
    /// The caller starts this job once the status shows its candidates.
    pub job: Option<Box<Job>>,
    /// The pass has got the result of a job.
    pub has_result: bool,
    /// Why that result can no longer be used.
    pub outdated: Option<Finding>,
    /// That result is being published, so other publications of these rollups should go on waiting.
    pub is_in_use: bool,
    /// How the pass has ended for each rollup.
    pub tables: Vec<(TableName, Conclusion)>,
}

impl Conclusion {
    /// Applies to the report of a pass what only the object can tell.
    pub fn of(object: &ObjectState, report: Report) -> Self {
        let mut conclusion = Self {
            report,
            extension: Extension::default(),
            move_writes: 0,
            repair: Progress::default(),
            audit: None,
            release_pending: false,
            waited_for: None,
            retry: object.retry.clone(),
            conflicts: SetConflicts::default(),
            listed: None,
            rollups: Following::default(),
        };
        conclusion.let_undispatched_go(object);
        conclusion.wait_for_membership(object);
        conclusion.keep_blocked(object);
        conclusion.apply_deadline(object);
        conclusion
    }

    /// Whether the object needs no further pass, so that its finalizer can go.
    pub fn is_final(&self) -> bool {
        !self.release_pending && matches!(self.report.end, End::Gone | End::Succeeded | End::Failed)
    }

    /// Whether the operation is blocked, or waits without progress. The platform may give up such an object.
    pub fn is_standing_still(&self) -> bool {
        let Report { end, requeue, passed, .. } = &self.report;
        *end == End::Stalled || (*end == End::Waiting && *requeue != Requeue::Now && passed.is_empty())
    }

    /// U-3: whether the pass waits for an operation on the other side of a reference.
    pub fn waits_for_reference(&self) -> bool {
        // A pass that has judged references found its own record free.
        let is_other_side = self.audit.as_ref().is_some_and(|audit| !audit.references.is_empty())
            || self.extension.set.as_ref().is_some_and(|set| set.guest);
        let waits = |finding: &Finding| {
            finding.code == ErrorCode::AuthorityConflict && (is_other_side || finding.is_about(Rule::U3))
        };
        self.conflicts.guest_is_held || self.report.findings.iter().any(waits)
    }

    /// whether the pass has ended on what a change of the cluster looks like.
    pub fn sees_change_of_cluster(&self) -> bool {
        let is_drift =
            self.report.class.and_then(Classification::cause) == Some(Cause::InventoryDrift.as_str());
        let is_change = |finding: &Finding| match finding.code {
            // The operator has found that only a verdict helps.
            _ if finding.is_about(Rule::X2) || finding.is_about(Rule::V3) => false,
            ErrorCode::IncompleteInventory => true,
            ErrorCode::AuthorityUnavailable => finding.is_about(Rule::B5),
            _ => is_drift || finding.cause == Some(FindingCause::ExtraReplica),
        };
        self.is_blocked_only_by(is_change)
    }

    fn is_blocked_only_by(&self, test: impl Fn(&Finding) -> bool) -> bool {
        let mut blocking = self.report.findings.iter().filter(|it| it.severity == Severity::Block).peekable();
        blocking.peek().is_some() && blocking.all(test)
    }

    /// nobody has to act on a change that the operator follows. A table that a replica lacks may come too.
    fn wait_for_membership(&mut self, object: &ObjectState) {
        if !object.expects_changes || self.report.end != End::Stalled {
            return;
        }
        let is_of_tables =
            |finding: &Finding| [Rule::B3, Rule::B7, Rule::P3].iter().any(|it| finding.is_about(*it));
        // the operator gives a new server the candidate, and replaces its outdated target.
        let will_be_supplied = |finding: &Finding| {
            matches!(finding.cause, Some(FindingCause::CandidateOnSomeReplicas | FindingCause::TargetDiffers))
        };
        if self.sees_change_of_cluster()
            || (object.has_new_server && self.is_blocked_only_by(will_be_supplied))
        {
            self.report.end = End::Waiting;
        } else if !self.report.findings.iter().any(is_of_tables) {
            return;
        }
        self.report.requeue = self.report.requeue.min(Requeue::AfterMs(CHANGE_AGAIN_MS));
    }

    /// The pass did not end the operation, and did not see a record of it.
    fn saw_no_record(&self) -> bool {
        self.report.stored.is_none() && matches!(self.report.end, End::Waiting | End::Stalled)
    }

    /// C-14: nothing was dispatched for an object that does not hold the record. If it is deleted, it goes even though the
    /// record cannot be read. C-11 frees a record that it may have prepared.
    fn let_undispatched_go(&mut self, object: &ObjectState) {
        if object.deleted && !object.holds_record && self.saw_no_record() && !self.report.findings.is_empty()
        {
            (self.report.end, self.report.requeue) = (End::Gone, Requeue::Never);
        }
    }

    /// F-3: a new process does not know how long a problem has lasted, so an object stays Blocked while its reason lasts.
    fn keep_blocked(&mut self, object: &ObjectState) {
        let same_reason =
            object.blocked_by.zip(self.report.findings.first()).is_some_and(|((code, rule), now)| {
                code == now.code && rule.is_none_or(|rule| now.is_about(rule))
            });
        if same_reason && self.report.end == End::Waiting {
            self.report.end = End::Stalled;
        }
    }

    /// The deadline ends the wait even though the record cannot be read, and its finding says what the wait was for.
    ///
    /// C-14: nothing was dispatched for an object that does not hold the record, and nothing will be: a witness would be written
    /// over the same version of the object as this outcome. Only the record can tell of an operation that objects share.
    fn apply_deadline(&mut self, object: &ObjectState) {
        let undispatched = !object.holds_record && !object.shares_operation;
        if object.deadline_passed && undispatched && self.saw_no_record() {
            self.waited_for = summary(&self.report.findings);
            (self.report.end, self.release_pending) = (End::Failed, true);
        } else if self.report.findings.first().is_some_and(|f| f.code == ErrorCode::AdmissionDeadline) {
            // This pass made no admission, so the status has the last reason.
            self.waited_for.clone_from(&object.waits_for);
        } else {
            return;
        }
        self.waited_for.take_if(|_| object.deadline_message.is_some());
        let message = object.deadline_message.clone().unwrap_or_else(|| match &self.waited_for {
            Some(WaitedFor { code: Some(code), message }) => {
                format!("{DEADLINE_PASSED}; it waited for: {code}: {message}")
            }
            Some(WaitedFor { code: None, message }) => format!("{DEADLINE_PASSED}; it waited for: {message}"),
            None => format!("{DEADLINE_PASSED}; create a new object"),
        });
        self.report.findings = vec![Rule::Api.blocks(ErrorCode::AdmissionDeadline, message)];
    }
}

/// The first finding's code, with every distinct message under that code.
fn summary(findings: &[Finding]) -> Option<WaitedFor> {
    let code = findings.first()?.code;
    let mut messages: Vec<&str> = Vec::new();
    for finding in findings.iter().filter(|finding| finding.code == code) {
        if !messages.contains(&finding.message.as_str()) {
            messages.push(&finding.message);
        }
    }
    Some(WaitedFor { code: Some(code), message: messages.join("; ") })
}
