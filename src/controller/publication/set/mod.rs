//! One reconcile of a PublicationSet. Each table goes through the steps of a ClusterPublication; the protocol's coordinator
//! makes one pass for all of them, and one status shows it.

mod pass;
mod report;
pub(crate) mod status;

use super::input::{Input, Stage};
use super::reconcile::{is_given_up, next_look, within_limit};
use super::resolve::{Resolved, resolve};
use super::scheduling::turns::wake_next;
use super::{Context, expiry, gate, log, reprobe};
use crate::api::{ExtendedPublication, ExtendedSet, SetTable};
use crate::environment::{System, now};
use crate::kubernetes::writes::{Finalizer, Version, has_finalizer, set_finalizer};
use futures::TryFutureExt;
use futures::future::join_all;
use kube::runtime::controller::Action;
use kube::{Api, ResourceExt};
use publication_protocol::driver::set::SetTracker;
use publication_protocol::driver::{Conclusion, End, Report};
use publication_protocol::finding::Finding;
use publication_protocol::ports::Environment;
use std::sync::Arc;
use tracing::{Instrument, error_span};

/// The input of one reconcile.
struct SetInput {
    object: Arc<ExtendedSet>,
    /// See [`ExtendedSet::as_whole`].
    whole: Input,
    tables: Vec<Input>,
    /// The version of the object that every write of this reconcile goes over.
    version: Version,
}

impl SetInput {
    fn new(object: Arc<ExtendedSet>, ctx: &Context) -> Self {
        let (written, now_ms) = (&ctx.shared.caches.written, now().wall_ms);
        let input = |view: ExtendedPublication| Input::new(Arc::new(view), written, now_ms);
        let mut tables: Vec<Input> = object.tables().into_iter().map(input).collect();
        let mut whole = input(object.as_whole());
        // S-4: one witness stands for every table. Neither lost access nor a deleted cluster stops the set half way.
        let started = tables.iter().any(|table| table.state.holds_slot);
        for table in tables.iter_mut().chain([&mut whole]) {
            (table.state.holds_slot, table.prepared) = (started, started);
        }
        Self { whole, tables, version: Version::of(object.as_ref(), written), object }
    }
}

/// Reconciles one object.
pub(crate) async fn reconcile(object: Arc<ExtendedSet>, ctx: Arc<Context>) -> kube::Result<Action> {
    let (namespace, name) = (object.namespace(), object.name_any());
    let span = error_span!(parent: None, "set", namespace, object = name);
    by_stage(object, &ctx).inspect_err(crate::controller::log::failed).instrument(span).await
}

async fn by_stage(object: Arc<ExtendedSet>, ctx: &Context) -> kube::Result<Action> {
    let caches = &ctx.shared.caches;
    if !caches.ready.is_ready() || caches.written.is_ahead_of(object.as_ref()) {
        return Ok(caches.retry());
    }
    let set = SetInput::new(object, ctx);
    match set.whole.stage {
        Stage::New => {
            set_finalizer(&ctx.shared.client, set.object.as_ref(), Finalizer::Add, &set.version).await?;
            Ok(Action::await_change())
        }
        Stage::Active => within_limit(&set.whole, ctx, advance(&set, ctx)).await,
        Stage::Finished | Stage::Leaving => {
            set.tables.iter().for_each(|table| ctx.just_ended.forget(&table.object));
            let_go(&set, ctx).await?;
            expiry::settle(&set.whole.object, ctx).await
        }
    }
}

async fn advance(set: &SetInput, ctx: &Context) -> kube::Result<Action> {
    let resolved: Vec<Resolved> = join_all(set.tables.iter().map(|table| resolve(table, ctx))).await;
    let tables = || set.tables.iter().zip(&resolved);
    tables().for_each(|(table, resolved)| gate::before_pass(table, ctx, resolved));
    let mut conclusion = pass::run(set, ctx, &resolved).await;
    for concluded in conclusion.tables.iter_mut().chain([&mut conclusion.set]) {
        super::report::fail_withdrawn(&set.whole, concluded);
    }
    let whole = &conclusion.set;
    log::tell(&set.whole.object, &whole.report);
    report::report(set, ctx, &resolved, &conclusion).await?;
    reprobe::probe_cluster(&set.whole.object, ctx, &whole.report);

    if whole.is_final() {
        set.tables.iter().for_each(|table| wake_next(&table.object, ctx));
        return let_go(set, ctx).await;
    }
    let given_up = || tables().any(|(table, resolved)| is_given_up(table, ctx, resolved));
    if set.whole.object.is_deleted() && whole.is_standing_still() && given_up() {
        tracing::warn!(
            "deleting an unresolved set, as the orphan annotation allows; its Keeper records stay"
        );
        let action = let_go(set, ctx).await;
        // S-4: the upkeep now has to carry it on.
        for SetTable { database, target, .. } in set.object.spec.tables.iter().cloned() {
            ctx.shared.agenda.look_after(set.whole.cluster.clone(), (database, target), 0);
        }
        return action;
    }
    Ok(next_look(whole.report.requeue, set.whole.deadline_ms.map(|at| at.saturating_sub(now().wall_ms))))
}

/// B-6: ends the set of a table whose records the platform gave up.
pub(super) async fn end_lost(
    table: &ExtendedPublication,
    ctx: &Context,
    finding: Finding,
) -> kube::Result<()> {
    let api: Api<ExtendedSet> =
        Api::namespaced(ctx.shared.client.clone(), &table.namespace().unwrap_or_default());
    let object = api.get(&table.name_any()).await?;
    if object.is_finished() {
        // Another of its tables has ended it.
        return Ok(());
    }
    let mut set = SetInput::new(Arc::new(object), ctx);
    // The write must fail if the set has changed since its tables were judged.
    set.version = Version::exactly(table.resource_version(), &ctx.shared.caches.written);
    let states: Vec<_> = set.tables.iter().map(|table| &table.state).collect();
    let mut conclusion =
        SetTracker::default().not_connected(&states, finding.clone(), now(), &System.random());
    let failed =
        |input: &Input| Conclusion::of(&input.state, Report::of_nothing(End::Failed, vec![finding.clone()]));
    (conclusion.set, conclusion.tables) = (failed(&set.whole), set.tables.iter().map(failed).collect());
    report::write(&set, ctx, &[], &conclusion).await?;
    // The set's next reconcile removes its finalizer.
    ctx.shared.wake.publication(table);
    set.tables.iter().for_each(|table| wake_next(&table.object, ctx));
    Ok(())
}

/// Forgets the set and removes our finalizer.
async fn let_go(set: &SetInput, ctx: &Context) -> kube::Result<Action> {
    set.tables.iter().for_each(|table| ctx.forget(&table.uid));
    ctx.set_trackers.remove(&set.whole.uid);
    if has_finalizer(set.object.as_ref()) {
        set_finalizer(&ctx.shared.client, set.object.as_ref(), Finalizer::Remove, &set.version).await?;
    }
    Ok(Action::await_change())
}
