//! how long this process has watched each target's open statements. A verdict does not wait that long again.

use super::agenda::Target;
use crate::api::PublicationCluster;
use crate::environment::now;
use kube::runtime::reflector::ObjectRef;
use parking_lot::Mutex;
use publication_protocol::driver::verdict::Waits;
use publication_protocol::record::Record;
use std::collections::HashMap;

#[derive(Default)]
pub(crate) struct ServedWaits(Mutex<HashMap<(ObjectRef<PublicationCluster>, Target), Waits>>);

impl ServedWaits {
    /// A pass has read or written this record.
    pub(crate) fn note(&self, cluster: &ObjectRef<PublicationCluster>, record: &Record) {
        let names = &record.payload.names;
        let key = (cluster.clone(), (names.database.clone(), names.target.clone()));
        let mut all = self.0.lock();
        let mut waits = all.remove(&key).unwrap_or_default();
        waits.note(record, now());
        if !waits.is_empty() {
            all.insert(key, waits);
        }
    }

    pub(crate) fn of(&self, cluster: ObjectRef<PublicationCluster>, target: Target) -> Waits {
        let all = self.0.lock();
        all.get(&(cluster, target)).cloned().unwrap_or_default()
    }
}
