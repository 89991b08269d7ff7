//! What the passes on one cluster share: what is known of its DDL queue (N-8), and the reads that wait for their turn.

use crate::api::PublicationCluster;
use crate::clickhouse::KeeperQueue;
use crate::clickhouse::shared_reads::SharedReads;
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;

/// UID and generation: another spec may name other servers.
type Spec = (Option<String>, Option<i64>);
type ByCluster = HashMap<ObjectRef<PublicationCluster>, (Spec, OfCluster)>;

#[derive(Default, Clone)]
pub(crate) struct OfCluster {
    pub(crate) ddl: Arc<KeeperQueue>,
    pub(crate) reads: Arc<SharedReads>,
}

#[derive(Default)]
pub(crate) struct Queues(Mutex<ByCluster>);

impl Queues {
    /// Those of this cluster, with its present spec.
    pub(crate) fn of(&self, cluster: &PublicationCluster) -> OfCluster {
        let spec = (cluster.uid(), cluster.metadata.generation);
        let mut all = self.0.lock();
        let known = all.entry(ObjectRef::from_obj(cluster)).or_default();
        if known.0.0 == spec.0 && known.0.1 > spec.1 {
            // A pass that began under an older spec must not discard what is known under the present one.
            return OfCluster::default();
        }
        if known.0 != spec {
            *known = (spec, OfCluster::default());
        }
        known.1.clone()
    }
}
