//! Limits the reconciles that run on one PublicationCluster, so that replicas that do not answer delay no other cluster.

use crate::api::{ClusterPublication, PublicationCluster};
use kube::runtime::reflector::ObjectRef;
use parking_lot::Mutex;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The passes share most of their reads, so the servers get far fewer queries at a time.
const OF_ONE_CLUSTER: usize = 32;

type Cluster = ObjectRef<PublicationCluster>;
type Publication = ObjectRef<ClusterPublication>;

#[derive(Debug)]
struct Places {
    free: Arc<Semaphore>,
    /// Who found none, first come first.
    waiting: VecDeque<Publication>,
}

/// The places of each PublicationCluster that has a reconcile running. Nobody waits inside a reconcile: that would use up the
/// places that all clusters share.
#[derive(Debug, Default)]
pub(crate) struct ConcurrencyLimiter(Mutex<HashMap<Cluster, Places>>);

impl ConcurrencyLimiter {
    /// A permit for one reconcile. If the cluster is at its limit, the object joins the line instead.
    pub(crate) fn try_acquire(&self, cluster: Cluster, object: Publication) -> Option<OwnedSemaphorePermit> {
        let mut all = self.0.lock();
        all.retain(|of, places| *of == cluster || places.free.available_permits() < OF_ONE_CLUSTER);
        let new = || Places { free: Arc::new(Semaphore::new(OF_ONE_CLUSTER)), waiting: VecDeque::new() };
        let places = all.entry(cluster).or_insert_with(new);
        let permit = Arc::clone(&places.free).try_acquire_owned().ok();
        if permit.is_some() {
            places.waiting.retain(|other| *other != object);
        } else if !places.waiting.contains(&object) {
            places.waiting.push_back(object);
        }
        permit
    }

    /// Gives a permit back, and returns the object that has waited longest.
    pub(crate) fn release(&self, cluster: &Cluster, permit: OwnedSemaphorePermit) -> Option<Publication> {
        let mut all = self.0.lock();
        drop(permit);
        all.get_mut(cluster)?.waiting.pop_front()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(name: &str) -> Cluster {
        ObjectRef::new(name).within("platform")
    }

    fn object(name: &str) -> Publication {
        ObjectRef::new(name).within("shop")
    }

    #[test]
    fn a_cluster_that_keeps_its_places_takes_none_of_another() {
        let limiter = ConcurrencyLimiter::default();
        let take = |name: &str| limiter.try_acquire(cluster(name), object("a"));
        let mut hung: Vec<_> = (0..OF_ONE_CLUSTER).map(|_| take("hung").expect("a place")).collect();
        assert!(take("hung").is_none());
        assert!(take("other").is_some());
        hung.pop();
        assert!(take("hung").is_some(), "given back");
    }

    #[test]
    fn a_place_that_is_given_back_is_offered_to_whoever_has_waited_longest() {
        let limiter = ConcurrencyLimiter::default();
        let take = |name: &str| limiter.try_acquire(cluster("busy"), object(name));
        let mut taken: Vec<_> = (0..OF_ONE_CLUSTER).map(|_| take("running").expect("a place")).collect();
        assert!(["a", "b", "a", "c"].iter().all(|name| take(name).is_none()));
        let mut release = || limiter.release(&cluster("busy"), taken.pop().unwrap());
        assert_eq!(release(), Some(object("a")));
        assert!(take("b").is_some(), "its own retry came first");
        assert_eq!([release(), release()], [Some(object("c")), None]);
    }
}
