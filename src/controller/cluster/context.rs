//! The state of the PublicationCluster controller.

use super::attempts::Attempt;
use crate::api::PublicationCluster;
use crate::controller::per_object::PerObject;
use crate::controller::publication;
use crate::controller::shared::Shared;
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::driver::Memory;
use std::sync::Arc;

/// What one reconcile of a cluster leaves to the next.
#[derive(Debug, Clone, Default)]
pub(crate) struct Remembered {
    pub(crate) memory: Memory,
    /// B-6: the last attempt to create the control table.
    pub(crate) attempt: Option<Attempt>,
    /// When the cluster was last examined, on this process's clock.
    pub(crate) examined_ms: Option<u64>,
}

/// What every reconcile of a PublicationCluster gets.
pub(crate) struct Context {
    pub(crate) shared: Arc<Shared>,
    /// Ends the publications whose records the platform gave up (B-6).
    pub(crate) publications: Arc<publication::Context>,
    pub(crate) remembered: PerObject<Remembered>,
}

impl Context {
    pub(crate) fn new(shared: Arc<Shared>, publications: Arc<publication::Context>) -> Self {
        Self { shared, publications, remembered: PerObject::default() }
    }

    /// The next reconcile examines the cluster again, even while its deletion is held back.
    pub(crate) fn forget_examination(&self, cluster: &ObjectRef<PublicationCluster>) {
        if let Some(uid) = self.shared.caches.clusters.get(cluster).and_then(|cluster| cluster.uid()) {
            self.remembered.update(&uid, |remembered| remembered.examined_ms = None);
        }
    }
}
