//! what checks and approval need from a reconcile, before its pass and after its status write.

use super::Context;
use super::input::Input;
use super::resolve::Resolved;
use super::scheduling::turns::wake_next;
use super::status::checks::waits_at_gate;
use crate::api::{CheckStatus, ClusterPublicationStatus};
use crate::controller::approval::wake_approvals;
use publication_protocol::driver::Conclusion;
use publication_protocol::record::{CheckKind, CheckOutcome};
use publication_protocol::types::finding::Severity;

/// The status was written, and has changed.
pub(super) fn announce(
    input: &Input,
    ctx: &Context,
    new: &ClusterPublicationStatus,
    conclusion: &Conclusion,
) {
    let old = &input.status;
    let results = conclusion.audit.iter().flat_map(|audit| &audit.checked.results);
    for (check, shown) in results.zip(&new.checks) {
        if !old.checks.contains(shown) {
            ctx.shared.metrics.checks.ended(check.kind, check.result);
        }
    }
    for found in conclusion.audit.iter().flat_map(|audit| &audit.references) {
        let shows = |row: &CheckStatus, result: CheckOutcome| {
            row.name == found.name && row.result == <&str>::from(result)
        };
        if let Some(result) =
            found.result.filter(|result| !old.references.iter().any(|row| shows(row, *result)))
        {
            ctx.shared.metrics.checks.ended(CheckKind::Reference, result);
        }
    }
    if waits_at_gate(new) && !waits_at_gate(old) {
        // It has left the line of its target.
        wake_next(&input.object, ctx);
    }
    wake_approvals(&input.object, &ctx.shared);
}

/// Cancels the checks of an object that may no longer publish, and lets one that has left the line get its place back later.
pub(super) fn before_pass(input: &Input, ctx: &Context, resolved: &Resolved) {
    let stopped = match &resolved.operation {
        Ok(operation) => operation.intent.suspended || operation.intent.denied.is_some(),
        Err(why) => why.severity == Severity::Block,
    };
    if stopped {
        ctx.check_runs.forget(&input.uid);
    }
    // The cache shows by now that it has left the line.
    if waits_at_gate(&input.status) {
        ctx.just_ended.forget(&input.object);
    }
}
