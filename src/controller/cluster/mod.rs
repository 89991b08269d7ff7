//! The controller of `PublicationCluster`. Start reading at `reconcile`.

mod context;
mod deletion;
mod follow;
mod guard;
mod observe;
mod perform;
pub(crate) mod reconcile;
mod requeue;
mod resolve;
pub(crate) mod status;

use super::publication;
use super::running::{CONCURRENCY, Stop, run_controller};
use crate::api::PublicationCluster;
use crate::kubernetes::undecodable::Undecodable;
use crate::kubernetes::watch::{changes, spec_hash};
use context::Context;
use futures::{Stream, StreamExt};
use kube::runtime::Controller;
use kube::runtime::controller::Config;
use kube::runtime::reflector::{self, ObjectRef};
use std::sync::Arc;

pub(super) async fn run(
    of_publications: Arc<publication::Context>,
    woken: impl Stream<Item = ObjectRef<PublicationCluster>> + Send + 'static,
    stop: Stop,
) {
    let shared = Arc::clone(&of_publications.shared);
    let ctx = Arc::new(Context::new(Arc::clone(&shared), of_publications));
    let (clusters, writer) = reflector::store();
    let (at, undecodable) = ((&shared.client, &shared.scope), Undecodable::new(&shared.client));
    let hash =
        |it: &PublicationCluster| spec_hash(it, deletion::lost_its_finalizer(it).then_some("unguarded"));
    let woken = woken.inspect({
        let ctx = Arc::clone(&ctx);
        move |cluster| ctx.forget_examination(cluster)
    });
    let stream = changes(at, writer, undecodable, shared.caches.ready.caches(), hash);
    let controller = Controller::for_stream(stream, clusters)
        .with_config(Config::default().concurrency(CONCURRENCY))
        .reconcile_on(woken)
        .graceful_shutdown_on(stop);
    run_controller(controller, reconcile::reconcile, ctx, &shared).await;
}
