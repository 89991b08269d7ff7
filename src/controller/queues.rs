//! N-8: what this process knows of each cluster's DDL queue.

use crate::api::PublicationCluster;
use crate::clickhouse::KeeperQueue;
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;

/// UID and generation: another spec may name other servers.
type Spec = (Option<String>, Option<i64>);
type ByCluster = HashMap<ObjectRef<PublicationCluster>, (Spec, Arc<KeeperQueue>)>;

#[derive(Default)]
pub(crate) struct Queues(Mutex<ByCluster>);

impl Queues {
    /// The queue of this cluster, with its present spec.
    pub(crate) fn of(&self, cluster: &PublicationCluster) -> Arc<KeeperQueue> {
        let spec = (cluster.uid(), cluster.metadata.generation);
        let mut all = self.0.lock();
        let known = all.entry(ObjectRef::from_obj(cluster)).or_default();
        if known.0.0 == spec.0 && known.0.1 > spec.1 {
            // A pass that began under an older spec must not discard what is known under the present one.
            return Arc::default();
        }
        if known.0 != spec {
            *known = (spec, Arc::default());
        }
        Arc::clone(&known.1)
    }
}
