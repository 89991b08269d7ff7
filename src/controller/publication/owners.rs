//! What the protocol asks of Kubernetes: the witness (C-14) and whether an owner is gone (C-11).

use super::scheduling::pending_releases::PendingReleases;
use super::status;
use crate::api::ClusterPublication;
use crate::controller::claims::Claims;
use crate::kubernetes::scope::Scope;
use crate::kubernetes::writes::{Version, apply_status_over};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::{Client, ResourceExt};
use publication_protocol::driver::ports::Owners;
use publication_protocol::record::Owner;
use publication_protocol::types::identity::RootId;
use std::sync::Arc;

/// Serves one pass over one object.
#[derive(Clone)]
pub(crate) struct ObjectOwners {
    pub(crate) client: Client,
    pub(crate) scope: Scope,
    pub(crate) object: Arc<ClusterPublication>,
    /// UID of the PublicationCluster.
    pub(crate) cluster: String,
    pub(crate) claims: Arc<Claims>,
    pub(crate) pending_releases: Arc<PendingReleases>,
    pub(crate) operation: String,
    pub(crate) version: Version,
    pub(crate) now: fn() -> Time,
}

impl Owners for ObjectOwners {
    async fn witness(&self, root: RootId, version: u64) -> bool {
        if !self.claims.claim(&self.object.uid().unwrap_or_default(), &self.cluster) {
            tracing::warn!("the PublicationCluster was deleted; the publication will not start");
            return false;
        }
        let old = self.object.status.clone().unwrap_or_default();
        let facts = (self.object.metadata.generation, self.operation.as_str(), root, version);
        let shown = status::witness(&old, facts, &(self.now)());
        match apply_status_over(&self.client, self.object.as_ref(), &shown, &self.version).await {
            Ok(()) => true,
            Err(error) => {
                tracing::warn!(error = %error, "the operator could not write the Keeper record's version to the status; it sends no statement until it can");
                false
            }
        }
    }

    async fn owner_gone(&self, owner: &Owner) -> Option<bool> {
        is_gone(owner, (&self.client, &self.scope), &self.pending_releases).await
    }
}

/// C-11; none = not known. An owner that has ended is asked to release its record.
pub(super) async fn is_gone(
    owner: &Owner,
    (client, scope): (&Client, &Scope),
    pending_releases: &PendingReleases,
) -> Option<bool> {
    // Where nobody looks nothing is known to be gone.
    if !scope.holds(&owner.namespace) {
        return None;
    }
    let found = crate::cluster_access::owner::find(client, owner).await.ok()?;
    found.iter().for_each(|object| pending_releases.found(object));
    Some(found.is_none())
}

#[cfg(test)]
#[path = "owners_tests.rs"]
mod tests;
