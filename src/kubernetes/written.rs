//! What we wrote last: a cache that lacks it shows an object as it was, and a pass over that would leave standing what it
//! takes for unwritten, or begin with what is over.

use crate::environment::now;
use kube::{Resource, ResourceExt};
use parking_lot::Mutex;
use std::collections::HashMap;

/// Longer than a change takes to the caches. Not for ever: an API server that was restored counts anew.
const AWAITED_MS: u64 = 10_000;
/// A watch that has died silently is noticed after a minute.
const KEPT_MS: u64 = 120_000;

/// Versions of objects by UID, and when they were written.
#[derive(Debug, Default)]
pub(crate) struct Written(Mutex<HashMap<String, (u64, u64)>>);

impl Written {
    /// An object as the API server answered a write of ours.
    pub(crate) fn note<K: Resource>(&self, object: &K) {
        self.note_at(object, now().boot_ms);
    }

    /// Whether this object, from a cache, is older than what we wrote, and the cache about to follow.
    pub(crate) fn is_ahead_of<K: Resource>(&self, object: &K) -> bool {
        self.age_at(object, now().boot_ms).is_some_and(|age| age < AWAITED_MS)
    }

    /// The same of a cache that may follow much later.
    pub(crate) fn is_newer_than<K: Resource>(&self, object: &K) -> bool {
        self.age_at(object, now().boot_ms).is_some()
    }

    fn note_at<K: Resource>(&self, object: &K, now_ms: u64) {
        let mut known = self.0.lock();
        known.retain(|_, (_, at)| now_ms.saturating_sub(*at) < KEPT_MS);
        if let (Some(uid), Some(version)) = (object.meta().uid.clone(), number(object)) {
            known.insert(uid, (version, now_ms));
        }
    }

    /// How long ago we wrote something newer than this object.
    fn age_at<K: Resource>(&self, object: &K, now_ms: u64) -> Option<u64> {
        let (version, at) = *self.0.lock().get(object.meta().uid.as_deref()?)?;
        let age = now_ms.saturating_sub(at);
        (number(object)? < version && age < KEPT_MS).then_some(age)
    }
}

/// Versions of one object are numbers that grow (Kubernetes API concepts, "Resource versions").
fn number<K: Resource>(object: &K) -> Option<u64> {
    object.resource_version()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::ClusterPublication;

    fn at(version: &str) -> ClusterPublication {
        let mut object = crate::telemetry::census::tests::object("orders", 1, &serde_json::json!({}));
        object.metadata.resource_version = Some(version.to_owned());
        object
    }

    // proves: F-2
    #[test]
    fn a_cache_without_our_last_write_is_waited_for_but_not_for_ever() {
        let written = Written::default();
        assert_eq!(written.age_at(&at("9"), 0), None, "nothing was written");
        written.note_at(&at("10"), 1_000);
        assert_eq!(written.age_at(&at("9"), 3_000), Some(2_000), "10 comes after 9");
        assert_eq!((written.age_at(&at("10"), 3_000), written.age_at(&at("11"), 3_000)), (None, None));
        assert_eq!(written.age_at(&at("9"), 1_000 + KEPT_MS), None);
        written.note_at(&at("other"), 1_000 + KEPT_MS);
        assert!(written.0.lock().is_empty(), "nothing is kept for objects that are long gone");
    }
}
