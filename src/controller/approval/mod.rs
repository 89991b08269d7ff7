//! The PublicationApproval controller. It only tells people whether an approval matches: a publication's reconcile reads the
//! approval's spec itself, and compares it with a digest that it has just computed.

pub(crate) mod reconcile;

use super::shared::Shared;
use crate::api::{ExtendedPublication, PublicationApproval, PublicationKind, PublicationRef};
use crate::cluster_access::checks::approval_of;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::record::Approval;
use std::sync::Arc;

/// The publication that an approval names, from the cache.
fn publication_of(approval: &PublicationApproval, shared: &Shared) -> Option<Arc<ExtendedPublication>> {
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
pub(crate) fn of(object: &ExtendedPublication, shared: &Shared) -> Vec<Approval> {
    shared.caches.approvals.state().iter().filter_map(|approval| approval_of(object, approval)).collect()
}

/// An approval has appeared.
pub(crate) fn wake_publication(approval: &PublicationApproval, shared: &Shared) {
    if let Some(object) = publication_of(approval, shared).filter(|object| !object.is_finished()) {
        shared.wake.publication(&object);
    }
}

/// The publication's status has changed.
pub(crate) fn wake_approvals(object: &ExtendedPublication, shared: &Shared) {
    let all = shared.caches.approvals.state();
    all.iter()
        .filter(|approval| approval_of(object, approval).is_some())
        .for_each(|a| shared.wake.approval(a));
}
