//! T-6: how long each cluster has lately taken under a delay of inserts, so that the next publication begins with one that fits.

use crate::api::PublicationCluster;
use kube::runtime::reflector::ObjectRef;
use parking_lot::Mutex;
use std::collections::HashMap;

/// The load of a cluster changes, and a needlessly long delay slows its writers.
const KEPT_MS: u64 = 600_000;

#[derive(Debug, Clone, Copy)]
struct Round {
    took_ms: u64,
    /// By the monotonic clock.
    noted_ms: u64,
}

#[derive(Debug, Default)]
pub(super) struct DelayRounds(Mutex<HashMap<ObjectRef<PublicationCluster>, Round>>);

impl DelayRounds {
    /// 0 if there is no recent one.
    pub(super) fn of(&self, cluster: &ObjectRef<PublicationCluster>, now_ms: u64) -> u64 {
        let mut all = self.0.lock();
        all.retain(|_, round| now_ms < round.noted_ms + KEPT_MS);
        all.get(cluster).map_or(0, |round| round.took_ms)
    }

    /// One quick round in a crowd does not show that the load is over, so it only halves the figure.
    pub(super) fn note(&self, cluster: &ObjectRef<PublicationCluster>, took_ms: u64, now_ms: u64) {
        let took_ms = took_ms.max(self.of(cluster, now_ms) / 2);
        self.0.lock().insert(cluster.clone(), Round { took_ms, noted_ms: now_ms });
    }
}
