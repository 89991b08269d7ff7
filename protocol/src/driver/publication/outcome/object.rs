//! What the driver needs to know of the Kubernetes object when it cannot read the record.

use crate::types::code::ErrorCode;
use crate::types::rule::Rule;

/// The object at the start of a pass: what its author asked for, and what its status says from earlier passes.
///
/// Unlike an [`crate::driver::intent::Intent`], this is known even when the PublicationCluster is missing or not ready.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[allow(clippy::struct_excessive_bools)] // Independent facts.
pub struct ObjectState {
    /// The object is being deleted.
    pub deleted: bool,
    /// `admissionDeadlineSeconds` is over.
    pub deadline_passed: bool,
    /// C-14: the status shows a witness and no release after it, so a statement may have been dispatched.
    pub holds_record: bool,
    /// The object has an `invocationId`, so another object may have dispatched the same operation.
    pub shares_operation: bool,
    /// The status says that the candidate has converged.
    pub converged: bool,
    /// The status says that the object is ready and waits only for the record.
    pub waits_for_record: bool,
    /// The status says Blocked, with this code. A stored status may lack the rule.
    pub blocked_by: Option<(ErrorCode, Option<Rule>)>,
    /// What the status says that the object waits for.
    pub waits_for: Option<WaitedFor>,
    /// The message with which the deadline has ended the object in an earlier pass.
    pub deadline_message: Option<String>,
    /// G-4: what the status says about retries of a failed DROP.
    pub retry: crate::driver::publication::RetryStatus,
    /// the cluster has `membership: Follow`, and the object is young enough to wait for that without a word.
    pub expects_changes: bool,
    /// the cluster has a new server, whose tables the operator brings up to date.
    pub has_new_server: bool,
    /// The value of the `requestedAt` annotation.
    pub requested_at: Option<String>,
}

/// What kept an object from being dispatched.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WaitedFor {
    /// None if nothing was wrong: the cluster was suspended, or another object went first.
    pub code: Option<ErrorCode>,
    /// The same for a person.
    pub message: String,
}
