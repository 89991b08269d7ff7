//! So many passes of one PublicationCluster at once: members that do not answer hold up nobody else's publications.

use crate::api::PublicationCluster;
use kube::runtime::reflector::ObjectRef;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// One pass is a handful of small queries to each member.
const OF_ONE_CLUSTER: usize = 8;

/// By PublicationCluster, those that are in use.
#[derive(Debug, Default)]
pub(crate) struct Places(Mutex<HashMap<ObjectRef<PublicationCluster>, Arc<Semaphore>>>);

impl Places {
    /// A place until it is dropped; none = all are taken.
    pub(crate) fn take(&self, cluster: ObjectRef<PublicationCluster>) -> Option<OwnedSemaphorePermit> {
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
        let places = Places::default();
        let take = |name: &str| places.take(ObjectRef::new(name).within("platform"));
        let mut hung: Vec<_> = (0..OF_ONE_CLUSTER).map(|_| take("hung").expect("a place")).collect();
        assert!(take("hung").is_none());
        assert!(take("other").is_some());
        hung.pop();
        assert!(take("hung").is_some(), "given back");
    }
}
