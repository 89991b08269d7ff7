//! Reconciles a PublicationSet. Each table goes through the steps of a ClusterPublication. The protocol's coordinator makes one
//! pass for all tables, and one status shows the result.

mod perform;
mod report;
pub(crate) mod status;

use super::input::Input;
use super::reconcile::{Subject, by_stage};
use super::resolve::Resolved;
use super::scheduling::turns::wake_next;
use super::{Context, log};
use crate::api::{ClusterPublication, PublicationSet};
use crate::environment::{System, now};
use crate::kubernetes::writes::Version;
use futures::TryFutureExt;
use kube::runtime::controller::Action;
use kube::{Api, ResourceExt};
use publication_protocol::driver::ports::Environment;
use publication_protocol::driver::set::SetTracker;
use publication_protocol::driver::{Conclusion, End, Report};
use publication_protocol::types::finding::Finding;
use std::sync::Arc;
use tracing::{Instrument, error_span};

/// The input of one reconcile.
struct SetInput {
    object: Arc<PublicationSet>,
    /// See [`PublicationSet::as_whole`].
    whole: Input,
    tables: Vec<Input>,
    /// The version of the object that every write of this reconcile goes over.
    version: Version,
}

impl SetInput {
    fn new(object: Arc<PublicationSet>, ctx: &Context) -> Self {
        let (written, now_ms) = (&ctx.shared.caches.written, now().wall_ms);
        let input = |view: ClusterPublication| Input::new(Arc::new(view), written, now_ms).among(&ctx.shared);
        let mut tables: Vec<Input> = object.tables().into_iter().map(input).collect();
        let mut whole = input(object.as_whole());
        // S-4: one witness stands for every table. Neither lost access nor a deleted cluster stops the set half way.
        let started = tables.iter().any(|table| table.state.holds_record);
        for table in tables.iter_mut().chain([&mut whole]) {
            (table.state.holds_record, table.prepared) = (started, started);
        }
        Self { whole, tables, version: Version::of(object.as_ref(), written), object }
    }
}

impl Subject for SetInput {
    type Stored = PublicationSet;

    fn stored(&self) -> (&PublicationSet, &Version) {
        (&self.object, &self.version)
    }

    fn whole(&self) -> &Input {
        &self.whole
    }

    fn tables(&self) -> &[Input] {
        &self.tables
    }

    async fn pass(&self, ctx: &Context, resolved: &[Resolved]) -> kube::Result<Conclusion> {
        let mut conclusion = perform::run(self, ctx, resolved).await;
        for concluded in conclusion.tables.iter_mut().chain([&mut conclusion.set]) {
            super::report::fail_withdrawn(&self.whole, concluded);
        }
        log::tell(&self.whole.object, &conclusion.set.report);
        report::report(self, ctx, resolved, &conclusion).await?;
        Ok(conclusion.set)
    }

    async fn show(&self, ctx: &Context, end: End, finding: Finding) -> kube::Result<()> {
        let states: Vec<_> = self.tables.iter().map(|table| &table.state).collect();
        let mut conclusion =
            SetTracker::default().not_connected(&states, finding.clone(), now(), &System.random());
        let of = |input: &Input| Conclusion::of(&input.state, Report::of_nothing(end, vec![finding.clone()]));
        (conclusion.set, conclusion.tables) = (of(&self.whole), self.tables.iter().map(of).collect());
        report::write(self, ctx, &[], &conclusion).await
    }
}

/// Reconciles one PublicationSet.
pub(crate) async fn reconcile(object: Arc<PublicationSet>, ctx: Arc<Context>) -> kube::Result<Action> {
    let (namespace, name, caches) = (object.namespace(), object.name_any(), &ctx.shared.caches);
    if !caches.ready.is_ready() || caches.written.is_ahead_of(object.as_ref()) {
        return Ok(caches.retry());
    }
    let span = error_span!(parent: None, "set", namespace, object = name);
    let set = SetInput::new(object, &ctx);
    by_stage(&set, &ctx).inspect_err(crate::controller::log::failed).instrument(span).await
}

/// B-6: ends the set of a table whose records the platform gave up.
pub(super) async fn end_lost(
    table: &ClusterPublication,
    ctx: &Context,
    finding: Finding,
) -> kube::Result<()> {
    let api: Api<PublicationSet> =
        Api::namespaced(ctx.shared.client.clone(), &table.namespace().unwrap_or_default());
    let object = api.get(&table.name_any()).await?;
    if object.is_finished() {
        // Another of its tables has ended it.
        return Ok(());
    }
    let mut set = SetInput::new(Arc::new(object), ctx);
    // The write must fail if the set has changed since its tables were judged.
    set.version = Version::exactly(table.resource_version(), &ctx.shared.caches.written);
    set.show(ctx, End::Failed, finding).await?;
    // The set's next reconcile removes its finalizer.
    ctx.shared.wake.publication(table);
    set.tables.iter().for_each(|table| wake_next(&table.object, ctx));
    Ok(())
}
