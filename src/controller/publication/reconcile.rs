//! One reconcile of a ClusterPublication or a PublicationSet: resolve -> observe -> decide -> perform -> report.

use super::input::{Input, Lifecycle};
use super::report::{self, report};
use super::reprobe::probe_cluster;
use super::resolve::{Resolved, resolve};
use super::scheduling::turns::wake_next;
use super::{Context, expiry, log, perform, rollups};
use crate::api::ClusterPublication;
use crate::controller::approval::wake_approvals;
use crate::environment::now;
use crate::kubernetes::finalizer::{Finalizer, Guarded, has_finalizer, set_finalizer};
use crate::kubernetes::refused::refusal;
use crate::kubernetes::result;
use crate::kubernetes::watch::awaits_conclusion;
use crate::kubernetes::writes::Version;
use futures::TryFutureExt;
use futures::future::join_all;
use kube::runtime::controller::Action;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::driver::{Conclusion, End, Report, Requeue};
use publication_protocol::types::finding::Finding;
use publication_protocol::types::limits::STALLED_REOBSERVE_MS;
use publication_protocol::types::phase::Phase;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;
use tracing::Instrument;

/// When to retry if the PublicationCluster is at its limit of concurrent reconciles, and no free place is offered before.
const LIMIT_RETRY: Duration = Duration::from_secs(2);
/// A deadline has passed only when more than its whole seconds have.
const DEADLINE_SLACK_MS: u64 = 50;

/// A ClusterPublication or a PublicationSet, as one reconcile sees it.
pub(super) trait Subject: Sync {
    type Stored: Guarded + Clone + DeserializeOwned + Serialize + Debug + Sync;

    /// The object, and the version that every write of this reconcile goes over.
    fn stored(&self) -> (&Self::Stored, &Version);
    /// The object as one publication, with its outcome and deadline.
    fn whole(&self) -> &Input;
    fn tables(&self) -> &[Input];
    /// Runs one pass of the protocol, and shows its result. `resolved` has an entry for each table.
    fn pass(
        &self,
        ctx: &Context,
        resolved: &[Resolved],
    ) -> impl Future<Output = kube::Result<Conclusion>> + Send;
    /// Shows a finding that no pass has made.
    fn show(
        &self,
        ctx: &Context,
        end: End,
        finding: Finding,
    ) -> impl Future<Output = kube::Result<()>> + Send;
}

impl Subject for Input {
    type Stored = ClusterPublication;

    fn stored(&self) -> (&ClusterPublication, &Version) {
        (&self.object, &self.version)
    }

    fn whole(&self) -> &Input {
        self
    }

    fn tables(&self) -> &[Input] {
        std::slice::from_ref(self)
    }

    async fn pass(&self, ctx: &Context, resolved: &[Resolved]) -> kube::Result<Conclusion> {
        let mut conclusion = perform::run(self, ctx, &resolved[0]).await;
        report::fail_withdrawn(self, &mut conclusion);
        log::tell(&self.object, &conclusion.report);
        report(self, ctx, &resolved[0], &conclusion).await?;
        Ok(conclusion)
    }

    async fn show(&self, ctx: &Context, end: End, finding: Finding) -> kube::Result<()> {
        let conclusion = Conclusion::of(&self.state, Report::of_nothing(end, vec![finding]));
        report::write(self, ctx, None, &conclusion).await
    }
}

/// Reconciles one ClusterPublication.
pub(crate) async fn reconcile(object: Arc<ClusterPublication>, ctx: Arc<Context>) -> kube::Result<Action> {
    let (span, caches) = (log::span(&object), &ctx.shared.caches);
    // An empty cache would say that there is no such cluster, and nobody else in the queue.
    if !caches.ready.is_ready() || caches.written.is_ahead_of(object.as_ref()) {
        return Ok(caches.retry());
    }
    let work = async {
        let input = Input::new(object, &caches.written, now().wall_ms).among(&ctx.shared);
        if ctx.pending_releases.take(&input.object) {
            release_record(&input, &ctx).await;
            // The API server shows the object as finished, and the cache has yet to.
            if input.lifecycle != Lifecycle::Finished {
                return Ok(Action::await_change());
            }
        }
        by_stage(&input, &ctx).await
    };
    work.inspect_err(crate::controller::log::failed).instrument(span).await
}

pub(super) async fn by_stage(subject: &impl Subject, ctx: &Context) -> kube::Result<Action> {
    let whole = subject.whole();
    let (shared, (object, version)) = (&ctx.shared, subject.stored());
    if result::restore(&shared.client, object, &shared.caches.written).await? {
        wake_approvals(&whole.object, shared);
        subject.tables().iter().for_each(|table| wake_next(&table.object, ctx));
        return Ok(shared.caches.retry());
    }
    match whole.lifecycle {
        Lifecycle::New => {
            // The write comes back as a change of the object, which starts the next reconcile.
            let added = set_finalizer(&shared.client, object, Finalizer::Add, version).await;
            if let Some(why) = added.as_ref().err().and_then(|error| refusal("the finalizer", error)) {
                subject.show(ctx, End::Stalled, why).await?;
            }
            added.map(|()| Action::await_change())
        }
        Lifecycle::Active => within_limit(whole, ctx, advance(subject, ctx)).await,
        Lifecycle::Finished | Lifecycle::Leaving => {
            subject.tables().iter().for_each(|table| ctx.just_ended.forget(&table.object));
            if let_go(subject, ctx).await? != Action::await_change() {
                return Ok(Action::requeue(LIMIT_RETRY));
            }
            expiry::settle(&whole.object, ctx).await
        }
    }
}

/// Does the work if the cluster has a free place, and else puts it off.
async fn within_limit(
    input: &Input,
    ctx: &Context,
    work: impl Future<Output = kube::Result<Action>>,
) -> kube::Result<Action> {
    let object = ObjectRef::from_obj(input.object.as_ref());
    let Some(permit) = ctx.limiter.try_acquire(input.cluster.clone(), object) else {
        ctx.put_off_ms.set(&input.uid, now().wall_ms);
        return Ok(Action::requeue(LIMIT_RETRY));
    };
    let action = work.await;
    if let Some(next) = ctx.limiter.release(&input.cluster, permit) {
        ctx.shared.wake.publication_named(next);
    }
    action
}

async fn advance(subject: &impl Subject, ctx: &Context) -> kube::Result<Action> {
    let (whole, tables) = (subject.whole(), subject.tables());
    let resolved: Vec<Resolved> = join_all(tables.iter().map(|table| resolve(table, ctx))).await;
    tables.iter().zip(&resolved).for_each(|(table, resolved)| super::gate::before_pass(table, ctx, resolved));
    let conclusion = subject.pass(ctx, &resolved).await?;
    probe_cluster(&whole.object, ctx, &conclusion);

    if conclusion.is_final() {
        tables.iter().for_each(|table| wake_next(&table.object, ctx));
        return let_go(subject, ctx).await;
    }
    let given_up = || tables.iter().zip(&resolved).any(|(table, resolved)| is_given_up(table, ctx, resolved));
    if whole.object.is_deleted() && conclusion.is_standing_still() && given_up() {
        tracing::warn!(
            "deleting an unresolved publication, as the orphan annotation allows; its Keeper record stays"
        );
        let action = let_go(subject, ctx).await;
        // Without the object, the upkeep has to carry on its repair or its set (Q-1, S-4).
        for table in tables {
            let target = (table.object.spec.database.clone(), table.object.spec.target.clone());
            ctx.shared.agenda.look_after(whole.cluster.clone(), target, 0);
        }
        return action;
    }
    let deadline_in_ms = whole.deadline_ms.map(|at| at.saturating_sub(now().wall_ms));
    Ok(next_look(conclusion.report.requeue, deadline_in_ms))
}

/// Ends an object whose records the platform gave up (B-6).
pub(crate) async fn end_lost(
    object: &Arc<ClusterPublication>,
    ctx: &Context,
    finding: Finding,
) -> kube::Result<()> {
    if object.is_of_set() {
        return super::set::end_lost(object, ctx, finding).await;
    }
    let input = Input::new(Arc::clone(object), &ctx.shared.caches.written, now().wall_ms);
    input.show(ctx, End::Failed, finding).await?;
    // The object's next reconcile removes its finalizer.
    ctx.shared.wake.publication(object);
    wake_next(object, ctx);
    Ok(())
}

/// Whether the platform listed the operation on the PublicationCluster. The record stays, and a verdict can still end it.
/// Under a new root the operation has another id than the status shows, so either id counts.
fn is_given_up(input: &Input, ctx: &Context, resolved: &Resolved) -> bool {
    let ids =
        [resolved.intent().map(|intent| intent.operation.to_string()), input.status.operation_id.clone()];
    let cluster = ctx.shared.caches.clusters.get(&input.cluster);
    cluster.is_some_and(|cluster| ids.iter().flatten().any(|id| cluster.has_given_up(id)))
}

/// Releases the record of a finished object, as if the object were deleted (C-10). If that fails, the object that waits for
/// the record asks for it again.
async fn release_record(input: &Input, ctx: &Context) {
    let mut resolved = resolve(input, ctx).await;
    let Ok(operation) = &mut resolved.operation else { return };
    operation.intent.deleted = true;
    if perform::run(input, ctx, &resolved).await.report.passed.contains(&Phase::Released) {
        tracing::info!("released the Keeper record that this ended publication still held");
    }
}

/// Forgets the object, drops its rollups' unused candidates, removes our finalizer, and annotates it with its result.
async fn let_go(subject: &impl Subject, ctx: &Context) -> kube::Result<Action> {
    subject.tables().iter().for_each(|table| ctx.forget(&table.uid));
    ctx.set_trackers.remove(&subject.whole().uid);
    let (object, version) = subject.stored();
    if has_finalizer(object) && !rollups::clean_up(subject.whole(), ctx).await {
        return Ok(Action::requeue(LIMIT_RETRY));
    }
    if awaits_conclusion(object, subject.whole().status.outcome) {
        set_finalizer(&ctx.shared.client, object, Finalizer::Conclude, version).await?;
    }
    Ok(Action::await_change())
}

/// A blocked object is reconciled rarely, but not later than its deadline.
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
