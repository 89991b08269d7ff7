//! The state of the PublicationCluster controller.

use super::guard::InUse;
use crate::api::PublicationCluster;
use crate::controller::per_object::PerObject;
use crate::controller::publication;
use crate::controller::shared::Shared;
use crate::environment::now;
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::driver::bootstrap::Memory;
use publication_protocol::types::canonical::Digest;
use std::sync::Arc;

/// What one reconcile of a cluster leaves to the next.
#[derive(Debug, Clone, Default)]
pub(super) struct Remembered {
    pub(super) bootstrap: Memory,
    /// Reconciles in a row that left something to retry.
    failures: u32,
    pub(super) examination: Option<Examination>,
    /// the inventory that every unfinished record was found to have.
    pub(super) followed: Option<Digest>,
}

/// The last examination whose result is in the status.
#[derive(Debug, Clone)]
pub(super) struct Examination {
    /// On this process's monotonic clock.
    pub(super) at_ms: u64,
    pub(super) in_use: InUse,
}

/// What every reconcile of a PublicationCluster gets.
pub(crate) struct Context {
    pub(crate) shared: Arc<Shared>,
    /// Ends the publications whose records the platform gave up (B-6).
    pub(super) publications: Arc<publication::Context>,
    pub(super) remembered: PerObject<Remembered>,
}

impl Context {
    pub(crate) fn new(shared: Arc<Shared>, publications: Arc<publication::Context>) -> Self {
        Self { shared, publications, remembered: PerObject::default() }
    }

    /// Returns how many reconciles in a row have failed, including this one.
    pub(super) fn count_failures(&self, uid: &str, failed: bool) -> u32 {
        let failures = if failed { self.remembered.get(uid).failures.saturating_add(1) } else { 0 };
        self.remembered.update(uid, |remembered| remembered.failures = failures);
        failures
    }

    pub(super) fn remember_examination(&self, uid: &str, in_use: &InUse) {
        let examination = Examination { at_ms: now().boot_ms, in_use: in_use.clone() };
        self.remembered.update(uid, |remembered| remembered.examination = Some(examination));
    }

    /// The next reconcile examines the cluster again, even while its deletion is held back.
    pub(crate) fn forget_examination(&self, cluster: &ObjectRef<PublicationCluster>) {
        if let Some(uid) = self.shared.caches.clusters.get(cluster).and_then(|cluster| cluster.uid()) {
            self.remembered.update(&uid, |it| (it.examination, it.followed) = (None, None));
        }
    }
}
