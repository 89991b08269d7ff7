//! The controller of `PublicationPrune`. It has its own watch, so a missing CRD or right stops nothing else.

mod mentions;
mod reconcile;
mod site;

use super::running::{CONCURRENCY, caught, retry, told};
use super::shared::Shared;
use crate::api::PublicationPrune;
use crate::kubernetes::undecodable::Undecodable;
use crate::kubernetes::watch::changes;
use futures::StreamExt;
use kube::runtime::controller::Config;
use kube::runtime::{Controller, predicates, reflector};
use std::sync::Arc;

/// Runs until `stop`. No request is waited for: the upkeep finishes a move that has taken its record.
pub(super) async fn run(shared: Arc<Shared>, stop: impl Future<Output = ()>) {
    let (requests, writer) = reflector::store();
    let (at, undecodable) = ((&shared.client, &shared.scope), Undecodable::new(&shared.client));
    let stream = changes(at, writer, undecodable, || {}, predicates::generation::<PublicationPrune>);
    let answering = Controller::for_stream(stream, requests)
        .with_config(Config::default().concurrency(CONCURRENCY))
        .run(
            |request, shared| caught(reconcile::reconcile(request, shared)),
            |request, error, shared| retry(request.as_ref(), error, &shared),
            Arc::clone(&shared),
        )
        .for_each(told);
    tokio::select! {
        () = answering => {}
        () = stop => {}
    }
}
