//! One reconciliation of a ClusterPublication: a page of named steps.

use super::Context;
use super::log;
use super::pass::{Resolved, observe, prepare, run};
use super::reprobe::probe_cluster;
use super::scheduling::turns::wake_next;
use super::{deadline, events, expiry, status};
use crate::api::{ClusterPublication, Outcome};
use crate::cluster_access::deadline_ms;
use crate::environment::kube_now;
use crate::environment::now;
use crate::kubernetes::writes::{Finalizer, Version, apply_status_over, has_finalizer, set_finalizer};
use futures::TryFutureExt;
use kube::ResourceExt;
use kube::runtime::controller::Action;
use publication_protocol::driver::{End, Report, Requeue};
use publication_protocol::finding::Finding;
use publication_protocol::intent::Intent;
use publication_protocol::limits::STALLED_REOBSERVE_MS;
use publication_protocol::phase::Phase;
use std::sync::Arc;
use std::time::Duration;
use tracing::Instrument;

/// How soon a publication asks again whose PublicationCluster has enough passes under way.
const PLACE_AGAIN: Duration = Duration::from_millis(500);
/// A deadline is over when more than its whole seconds are.
const DEADLINE_SLACK_MS: u64 = 50;

/// Reconciles one object.
pub(crate) async fn reconcile(object: Arc<ClusterPublication>, ctx: Arc<Context>) -> kube::Result<Action> {
    let span = log::span(&object);
    reconciled(object, ctx).inspect_err(crate::controller::log::failed).instrument(span).await
}

async fn reconciled(object: Arc<ClusterPublication>, ctx: Arc<Context>) -> kube::Result<Action> {
    // An empty cache would say that there is no such cluster, and nobody else in the queue.
    if !ctx.shared.caches.ready.is_ready() || ctx.shared.caches.written.is_ahead_of(object.as_ref()) {
        return Ok(ctx.shared.caches.retry());
    }
    let deleted = object.metadata.deletion_timestamp.is_some();
    if ctx.pending_releases.take(&object) {
        free(&object, &ctx).await;
        // The cache may be behind the end that the API server knows of.
        if !object.is_finished() {
            return Ok(Action::await_change());
        }
    }
    // An object that says it is finished causes no query.
    if object.is_finished() || (deleted && !has_finalizer(object.as_ref())) {
        ctx.just_ended.forget(&object);
        retire(&object, &ctx, &Version::of(object.as_ref(), &ctx.shared.caches.written)).await?;
        return expiry::settle(&object, &ctx).await;
    }
    if !has_finalizer(object.as_ref()) {
        // The write comes back as a change of the object, which starts the pass.
        let version = Version::of(object.as_ref(), &ctx.shared.caches.written);
        set_finalizer(&ctx.shared.client, object.as_ref(), Finalizer::Add, &version).await?;
        return Ok(Action::await_change());
    }
    let Some(_place) = ctx.limiter.try_acquire(object.cluster_ref()) else {
        return Ok(Action::requeue(PLACE_AGAIN));
    };
    // A deadline that passes during the pass is the next one's: this one has read the slot without it.
    let begun_ms = now().wall_ms;
    let (resolved, report) = observe(&object, &ctx).await;
    let report = still_blocked(&object, undispatched_goes(&object, report));
    let (report, pending) = deadline::ends(&object, report, begun_ms);
    counted(&ctx, &report);
    log::tell(&object, &report);
    if pending && object.is_release_pending() {
        return Ok(next_look(report.requeue, None));
    }
    project(&object, &ctx, &resolved, &report, pending).await?;
    if pending {
        return Ok(next_look(report.requeue, None));
    }
    probe_cluster(&object, &ctx, &report);
    if matches!(report.end, End::Gone | End::Succeeded | End::Failed) {
        wake_next(&object, &ctx);
        return retire(&object, &ctx, &resolved.version).await;
    }
    // One that waits for ever is let go as well: the platform has said that it knows.
    let waits = report.end == End::Waiting && report.requeue != Requeue::Now && report.passed.is_empty();
    let unresolved = report.end == End::Stalled || waits;
    if deleted && unresolved && is_orphan(&object, &ctx, resolved.operation.as_deref()) {
        tracing::warn!("an unresolved object goes, as the platform allowed; its record stays");
        return retire(&object, &ctx, &resolved.version).await;
    }
    let to_come = deadline_ms(&object).filter(|at| begun_ms <= *at);
    Ok(next_look(report.requeue, to_come.map(|at| at.saturating_sub(now().wall_ms))))
}

fn counted(ctx: &Context, report: &Report) {
    ctx.shared.metrics.record(report);
    if report.end == End::Halted {
        ctx.shared.halt();
    }
}

/// B-6: an object whose records the platform gave up.
pub(crate) async fn end_lost(
    object: &Arc<ClusterPublication>,
    ctx: &Context,
    finding: Finding,
) -> kube::Result<()> {
    let resolved = Resolved::of(object, ctx);
    project(object, ctx, &resolved, &Report::of_nothing(End::Failed, vec![finding]), false).await?;
    // The finalizer goes with the next pass, and whoever waited for the target looks again.
    ctx.shared.wake.publication(object);
    wake_next(object, ctx);
    Ok(())
}

/// The platform, not the author, lets a fail-closed object go: its operation is listed on the PublicationCluster. The
/// record stays, and a verdict can still end the operation. Under another root than the one that the object shows, the operation
/// has another id; people read the one that is shown.
fn is_orphan(object: &ClusterPublication, ctx: &Context, operation: Option<&str>) -> bool {
    let shown = object.status.as_ref().and_then(|s| s.operation_id.as_deref());
    ctx.shared
        .caches
        .clusters
        .get(&object.cluster_ref())
        .is_some_and(|cluster| [operation, shown].into_iter().flatten().any(|id| cluster.has_given_up(id)))
}

/// C-10: as if it were deleted, for it has ended. If it cannot be done now, whoever waits for the slot finds it again.
async fn free(object: &Arc<ClusterPublication>, ctx: &Arc<Context>) {
    let mut resolved = Resolved::of(object, ctx);
    if let Ok((cluster, intent)) = prepare(object, ctx, &mut resolved).await {
        let report = run(object, ctx, &cluster, Intent { deleted: true, ..intent }, &resolved.version).await;
        counted(ctx, &report);
        if report.passed.contains(&Phase::Released) {
            tracing::info!("a slot that was left to this ended object is free again");
        }
    }
}

/// The story is over: the object may go whenever somebody deletes it.
async fn retire(object: &ClusterPublication, ctx: &Context, version: &Version) -> kube::Result<Action> {
    ctx.forget(&object.uid().unwrap_or_default());
    if has_finalizer(object) {
        set_finalizer(&ctx.shared.client, object, Finalizer::Remove, version).await?;
    }
    Ok(Action::await_change())
}

/// C-14: an object that shows no witness, or a release after it, has nothing dispatched: deleted, it goes although nothing can
/// be read (C-11 frees the slot).
fn undispatched_goes(object: &ClusterPublication, report: Report) -> Report {
    let unread = report.slot.is_none()
        && !report.findings.is_empty()
        && matches!(report.end, End::Waiting | End::Stalled);
    if !unread || object.metadata.deletion_timestamp.is_none() || object.holds_slot() {
        return report;
    }
    Report { end: End::Gone, requeue: Requeue::Never, ..report }
}

/// A new process does not know for how long something has lasted: what is blocked stays so as long as its reason does.
fn still_blocked(object: &ClusterPublication, report: Report) -> Report {
    let blocked = object.status.as_ref().filter(|status| status.outcome == Some(Outcome::Blocked));
    let before = blocked.and_then(|status| status.error.as_ref());
    // One code can have several reasons, and the message ends with the rule.
    let same = before.zip(report.findings.first()).is_some_and(|(before, now)| {
        before.code == now.code.as_str() && before.message.ends_with(&format!("({})", now.rule))
    });
    if same && report.end == End::Waiting { Report { end: End::Stalled, ..report } } else { report }
}

/// Writes the status if, and only if, it says something new.
async fn project(
    object: &Arc<ClusterPublication>,
    ctx: &Context,
    resolved: &Resolved,
    report: &Report,
    release_pending: bool,
) -> kube::Result<()> {
    let old = object.status.clone().unwrap_or_default();
    // A cluster that is about to be examined again says nothing new of what has stopped.
    let unread = resolved.unexamined && report.end == End::Waiting;
    if report.end == End::Gone || (unread && old.outcome == Some(Outcome::Blocked)) {
        return Ok(());
    }
    let facts = status::Facts {
        generation: object.metadata.generation,
        deleted: object.metadata.deletion_timestamp.is_some(),
        release_pending,
        uid: object.uid(),
        operation: resolved.operation.clone(),
        root: resolved.root,
        inputs: ctx.remembered.get(&object.uid().unwrap_or_default()).inputs,
        report,
    };
    let new = status::project(&old, &facts, &kube_now());
    // Before the status: an object that says how it ended has its receipt.
    if new != old && new.outcome.is_some() {
        ctx.shared.receipts.keep_of_report(object, report).await;
    }
    let written = if new == old {
        Ok(())
    } else {
        apply_status_over(&ctx.shared.client, object.as_ref(), &new, &resolved.version).await
    };
    if written.is_ok() && !new.holds_slot() {
        ctx.shared.claims.give_back(&object.uid().unwrap_or_default());
    }
    // After any other error the status may have been written, or never will be.
    let again = matches!(&written, Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409));
    events::publish(ctx, object, &old, report, !again).await;
    written
}

/// Rarely looked at is what stands still; a deadline that is still to come must not wait for that.
fn next_look(requeue: Requeue, deadline_in_ms: Option<u64>) -> Action {
    match requeue {
        Requeue::Now => Action::requeue(Duration::from_millis(50)),
        Requeue::AfterMs(ms) => {
            let deadline = deadline_in_ms.map_or(u64::MAX, |ms| ms + DEADLINE_SLACK_MS);
            Action::requeue(Duration::from_millis(ms.min(STALLED_REOBSERVE_MS).min(deadline)))
        }
        Requeue::Never => Action::await_change(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use publication_protocol::code::ErrorCode;
    use serde_json::json;

    // proves: C-14
    #[test]
    fn what_was_released_goes_although_nothing_can_be_read() {
        let after = |phase: &str, end: End, findings: Vec<Finding>| {
            let status = json!({"authorityVersion": 3, "phase": phase});
            let mut object = crate::telemetry::census::tests::object("orders", 1, &status);
            let stays = undispatched_goes(&object, Report::of_nothing(end, findings.clone())).end;
            assert_eq!(stays, end, "nobody deleted it");
            object.metadata.deletion_timestamp = Some(kube_now());
            undispatched_goes(&object, Report::of_nothing(end, findings)).end
        };
        let mut unseen = crate::telemetry::census::tests::object("orders", 1, &json!({}));
        unseen.metadata.deletion_timestamp = Some(kube_now());
        let silent = || vec![Finding::wait(ErrorCode::EndpointUnavailable, "B-2", "h1 does not answer")];
        let report = Report::of_nothing(End::Stalled, silent());
        assert_eq!(undispatched_goes(&unseen, report).end, End::Gone, "it never showed a witness");
        assert_eq!(after("Released", End::Waiting, silent()), End::Gone);
        assert_eq!(after("Released", End::Stalled, silent()), End::Gone);
        assert_eq!(after("InProgress", End::Waiting, silent()), End::Waiting, "it was dispatched");
        assert_eq!(
            after("Released", End::Waiting, vec![]),
            End::Waiting,
            "the record moves: looked at again"
        );
    }

    // proves: F-3
    #[test]
    fn what_is_blocked_stays_so_over_a_restart_as_long_as_its_reason_does() {
        let blocked = json!({"outcome": "Blocked", "error": {"code": "ENDPOINT_UNAVAILABLE", "message": "h1 is away (B-2)"}});
        let after = |status: &serde_json::Value, code: ErrorCode| {
            let object = crate::telemetry::census::tests::object("orders", 1, status);
            let report = Report::of_nothing(End::Waiting, vec![Finding::wait(code, "B-2", "h1 is away")]);
            still_blocked(&object, report).end
        };
        assert_eq!(after(&blocked, ErrorCode::EndpointUnavailable), End::Stalled);
        assert_eq!(after(&blocked, ErrorCode::RowCountMismatch), End::Waiting, "another reason");
        let other =
            json!({"outcome": "Blocked", "error": {"code": "ENDPOINT_UNAVAILABLE", "message": "x (G-2)"}});
        assert_eq!(after(&other, ErrorCode::EndpointUnavailable), End::Waiting, "another rule");
        assert_eq!(after(&json!({}), ErrorCode::EndpointUnavailable), End::Waiting, "not long enough yet");
    }

    // proves: F-3
    #[test]
    fn a_deadline_is_not_slept_through() {
        let after = |ms| Action::requeue(Duration::from_millis(ms));
        assert_eq!(next_look(Requeue::AfterMs(600_000), None), after(600_000));
        assert_eq!(next_look(Requeue::AfterMs(600_000), Some(1_000)), after(1_000 + DEADLINE_SLACK_MS));
        assert_eq!(next_look(Requeue::AfterMs(250), Some(1_000)), after(250), "a look before it is no loss");
        let now = after(DEADLINE_SLACK_MS);
        assert_eq!(next_look(Requeue::AfterMs(600_000), Some(0)), now, "it passed during the pass");
        assert_eq!(next_look(Requeue::Never, Some(1_000)), Action::await_change());
    }
}
