//! C-10: a record that is PREPARED for an object that has ended. The write was lost, came late, and took the record when the deadline
//! had ended the object. Whoever waits for the record finds it; the object's own pass releases it, as it would have done.

use crate::api::ClusterPublication;
use crate::controller::shared::Wakeups;
use kube::ResourceExt;
use parking_lot::Mutex;
use std::collections::HashSet;

/// Finished objects to which a record was left, by UID.
#[derive(Debug)]
pub(crate) struct PendingReleases {
    uids: Mutex<HashSet<String>>,
    wake: Wakeups,
}

impl PendingReleases {
    pub(crate) fn new(wake: Wakeups) -> Self {
        Self { uids: Mutex::default(), wake }
    }

    /// This object, as a live GET shows it, holds a PREPARED record: it is woken if it has ended.
    pub(crate) fn found(&self, object: &ClusterPublication) {
        if object.is_finished() {
            self.uids.lock().extend(object.uid());
            self.wake.publication(object);
        }
    }

    /// Whether the record was left to this object; told once.
    pub(crate) fn take(&self, object: &ClusterPublication) -> bool {
        object.metadata.uid.as_ref().is_some_and(|uid| self.uids.lock().remove(uid))
    }
}
