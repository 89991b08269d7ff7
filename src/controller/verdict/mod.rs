//! The controller of `PublicationVerdict`.

mod asked;
mod rebound;
pub(crate) mod reconcile;

use super::per_object::PerObject;
use super::running::{CONCURRENCY, Stop, run_controller};
use super::shared::Shared;
use crate::api::PublicationVerdict;
use crate::kubernetes::undecodable::Undecodable;
use crate::kubernetes::watch::{changes, intent_hash};
use kube::runtime::Controller;
use kube::runtime::controller::Config;
use kube::runtime::reflector::store::Writer;
use publication_protocol::driver::Memory;
use std::sync::Arc;

/// What every reconcile of a PublicationVerdict gets.
pub(crate) struct Context {
    pub(crate) shared: Arc<Shared>,
    /// The backoff of verdicts that wait.
    remembered: PerObject<Memory>,
}

pub(super) async fn run(shared: &Arc<Shared>, writer: Writer<PublicationVerdict>, stop: Stop) {
    let (at, undecodable) = ((&shared.client, &shared.scope), Undecodable::new(&shared.client));
    let stream = changes(at, writer, undecodable, shared.caches.ready.caches(), |it| intent_hash(it, None));
    let controller = Controller::for_stream(stream, shared.caches.verdicts.clone())
        .with_config(Config::default().concurrency(CONCURRENCY))
        .graceful_shutdown_on(stop);
    let ctx = Context { shared: Arc::clone(shared), remembered: PerObject::default() };
    run_controller(controller, reconcile::reconcile, Arc::new(ctx), shared).await;
}
