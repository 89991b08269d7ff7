//! The PublicationApproval controller. It only tells people whether an approval matches: a publication's reconcile reads the
//! approval's spec itself, and compares it with a digest that it has just computed.

pub(crate) mod reconcile;

use super::running::{CONCURRENCY, Stop, run_controller};
use super::shared::Shared;
use crate::api::{ClusterPublication, PublicationApproval, PublicationKind, PublicationRef};
use crate::cluster_access::checks::approval_of;
use crate::kubernetes::undecodable::Undecodable;
use crate::kubernetes::watch::{changes, intent_hash};
use futures::{Stream, TryStreamExt};
use kube::runtime::Controller;
use kube::runtime::controller::Config;
use kube::runtime::reflector::ObjectRef;
use kube::runtime::reflector::store::Writer;
use publication_protocol::record::Approval;
use std::sync::Arc;

pub(super) async fn run(
    shared: &Arc<Shared>,
    writer: Writer<PublicationApproval>,
    woken: impl Stream<Item = ObjectRef<PublicationApproval>> + Send + 'static,
    stop: Stop,
) {
    let (at, undecodable) = ((&shared.client, &shared.scope), Undecodable::new(&shared.client));
    let listed = shared.caches.approvals_ready.caches();
    let stream = changes(at, writer, undecodable, listed, |it| intent_hash(it, None)).inspect_ok({
        let shared = Arc::clone(shared);
        move |new| wake_publication(new, &shared)
    });
    let controller = Controller::for_stream(stream, shared.caches.approvals.clone())
        .with_config(Config::default().concurrency(CONCURRENCY))
        .reconcile_on(woken)
        .graceful_shutdown_on(stop);
    run_controller(controller, reconcile::reconcile, Arc::clone(shared), shared).await;
}

/// The publication that an approval names, from the cache.
fn publication_of(approval: &PublicationApproval, shared: &Shared) -> Option<Arc<ClusterPublication>> {
    let (namespace, PublicationRef { kind, name }) =
        (approval.metadata.namespace.as_deref()?, &approval.spec.publication_ref);
    match kind.unwrap_or_default() {
        PublicationKind::ClusterPublication => {
            shared.caches.publications.get(&ObjectRef::new(name).within(namespace))
        }
        PublicationKind::PublicationSet => {
            Some(Arc::new(shared.caches.sets.get(namespace, name)?.as_whole()))
        }
    }
}

/// The approvals that name a publication, stale ones included.
pub(crate) fn of(object: &ClusterPublication, shared: &Shared) -> Vec<Approval> {
    shared.caches.approvals.state().iter().filter_map(|approval| approval_of(object, approval)).collect()
}

/// An approval has appeared.
fn wake_publication(approval: &PublicationApproval, shared: &Shared) {
    if let Some(object) = publication_of(approval, shared).filter(|object| !object.is_finished()) {
        shared.wake.publication(&object);
    }
}

/// The publication's status has changed.
pub(crate) fn wake_approvals(object: &ClusterPublication, shared: &Shared) {
    let all = shared.caches.approvals.state();
    all.iter()
        .filter(|approval| approval_of(object, approval).is_some())
        .for_each(|a| shared.wake.approval(a));
}
