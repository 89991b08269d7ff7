//! Report: shows the driver's conclusion in the receipt, the status and events.

use super::input::Input;
use super::resolve::Resolved;
use super::{Context, events, status};
use crate::api::Outcome;
use crate::environment::kube_now;
use crate::kubernetes::writes::apply_status_over;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::{Conclusion, End};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::rule::Rule;

/// W-4: an ordinary object that is deleted before its dispatch goes without an outcome. A request needs one for its row, and
/// only this pass knows that nothing was sent.
pub(super) fn fail_withdrawn(input: &Input, conclusion: &mut Conclusion) {
    if conclusion.report.end != End::Gone || input.object.request_table().is_none() {
        return;
    }
    let what = if input.object.is_deleted() { "the object was deleted" } else { "the request was withdrawn" };
    let before = input
        .status
        .error
        .as_ref()
        .map(|error| format!("; it waited for: {}: {}", error.code, error.message));
    let message = format!("{what}, and no table was changed{}", before.unwrap_or_default());
    conclusion.report.end = End::Failed;
    conclusion.report.findings = vec![Rule::W4.blocks(ErrorCode::AdmissionDeadline, message)];
}

/// Shows the conclusion, unless the status says more than this pass could find out.
pub(super) async fn report(
    input: &Input,
    ctx: &Context,
    resolved: &Resolved,
    conclusion: &Conclusion,
) -> kube::Result<()> {
    if is_no_news(input, resolved, conclusion) {
        return Ok(());
    }
    write(input, ctx, resolved.intent(), conclusion).await?;
    super::rollups::start(input, ctx, Some(resolved), conclusion);
    Ok(())
}

pub(super) fn is_no_news(input: &Input, resolved: &Resolved, conclusion: &Conclusion) -> bool {
    let end = conclusion.report.end;
    let still_pending = conclusion.release_pending && input.release_pending;
    // Waiting for the cluster's next examination says nothing about what blocked the object.
    let still_blocked =
        resolved.cluster_unexamined && end == End::Waiting && input.status.outcome == Some(Outcome::Blocked);
    end == End::Gone || still_pending || still_blocked || (conclusion.conflicts.yields && end == End::Waiting)
}

pub(super) fn facts<'a>(
    input: &Input,
    intent: Option<&Intent>,
    conclusion: &'a Conclusion,
) -> status::Facts<'a> {
    let (object, report) = (&input.object, &conclusion.report);
    let listed = conclusion.listed.as_deref();
    // H-2: the operation may have run under the id that another Kubernetes cluster gave it.
    let recorded =
        report.stored.as_ref().map(|stored| stored.record.operation).or(listed.map(|it| it.entry.operation));
    status::Facts {
        generation: object.metadata.generation,
        deleted: object.is_deleted(),
        release_pending: conclusion.release_pending,
        uid: object.metadata.uid.clone(),
        operation: intent.map(|intent| recorded.unwrap_or(intent.operation).to_string()),
        listed,
        root: intent.map(|intent| intent.root),
        retry: conclusion.retry.clone(),
        waited_for: conclusion.waited_for.as_ref(),
        extension: &conclusion.extension,
        audit: conclusion.audit.as_deref(),
        report,
    }
}

/// Writes the status if it says something new.
pub(super) async fn write(
    input: &Input,
    ctx: &Context,
    intent: Option<&Intent>,
    conclusion: &Conclusion,
) -> kube::Result<()> {
    let (object, old, report) = (input.object.as_ref(), &input.status, &conclusion.report);
    let mut new = status::project(old, &facts(input, intent, conclusion), &kube_now());
    new.rollups = ctx.rollup_runs.listed(&input.uid, &conclusion.rollups, new.rollups);
    let mut written = Ok(());
    if new != *old {
        // The receipt comes first, so that an object that shows an outcome has one.
        if new.outcome.is_some() {
            ctx.shared.receipts.keep_of_report(object, report).await;
        }
        written = apply_status_over(&ctx.shared.client, object, &new, &input.version).await;
    }
    if written.is_ok() && new != *old {
        super::gate::announce(input, ctx, &new, conclusion);
    }
    if written.is_ok() && !new.holds_record() {
        ctx.shared.claims.give_back(&input.uid);
    }
    // After any other error the status may have been written, or never will be.
    let again = matches!(&written, Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409));
    events::publish(ctx, object, old, report, !again).await;
    written
}
