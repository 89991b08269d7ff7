//! Limits the reconciles that run on one PublicationCluster, so that replicas that do not answer delay no other cluster.

use crate::api::ExtendedCluster;
use kube::runtime::reflector::ObjectRef;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// One pass is a handful of small queries to each member.
const OF_ONE_CLUSTER: usize = 8;

/// One semaphore for each PublicationCluster that has a reconcile running.
#[derive(Debug, Default)]
pub(crate) struct ConcurrencyLimiter(Mutex<HashMap<ObjectRef<ExtendedCluster>, Arc<Semaphore>>>);

impl ConcurrencyLimiter {
    /// A permit for one reconcile, or none if the cluster is at its limit.
    pub(crate) fn try_acquire(&self, cluster: ObjectRef<ExtendedCluster>) -> Option<OwnedSemaphorePermit> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, places| places.available_permits() < OF_ONE_CLUSTER);
        let places = all.entry(cluster).or_insert_with(|| Arc::new(Semaphore::new(OF_ONE_CLUSTER)));
        Arc::clone(places).try_acquire_owned().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_that_keeps_its_places_takes_none_of_another() {
        let limiter = ConcurrencyLimiter::default();
        let take = |name: &str| limiter.try_acquire(ObjectRef::new(name).within("platform"));
        let mut hung: Vec<_> = (0..OF_ONE_CLUSTER).map(|_| take("hung").expect("a place")).collect();
        assert!(take("hung").is_none());
        assert!(take("other").is_some());
        hung.pop();
        assert!(take("hung").is_some(), "given back");
    }
}
