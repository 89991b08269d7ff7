//! who must learn that a publication's status says something new about its checks or its approval.

use super::Context;
use super::input::Input;
use super::scheduling::turns::wake_next;
use super::status::checks::waits_at_gate;
use crate::api::ClusterPublicationStatus;
use crate::controller::approval::wake_approvals;
use publication_protocol::driver::Conclusion;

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
    if waits_at_gate(new) && !waits_at_gate(old) {
        // It has left the line of its target.
        wake_next(&input.object, ctx);
    }
    wake_approvals(&input.object, &ctx.shared);
}

/// The cache shows by now that the object has left the line, so it may get its place back later.
pub(super) fn before_pass(input: &Input, ctx: &Context) {
    if waits_at_gate(&input.status) {
        ctx.just_ended.forget(&input.object);
    }
}
