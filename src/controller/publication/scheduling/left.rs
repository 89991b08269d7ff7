//! C-10: a slot that is PREPARED for an object that has ended. The write was lost, came late, and took the slot when the deadline
//! had ended the object. Whoever waits for the slot finds it; the object's own pass releases it, as it would have done.

use crate::api::ClusterPublication;
use crate::controller::publication::resolve::is_finished;
use futures::channel::mpsc::UnboundedSender;
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use std::collections::HashSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Finished objects to which a slot was left, by UID.
#[derive(Debug)]
pub(crate) struct Left {
    uids: Mutex<HashSet<String>>,
    wake: UnboundedSender<ObjectRef<ClusterPublication>>,
}

impl Left {
    pub(crate) fn new(wake: UnboundedSender<ObjectRef<ClusterPublication>>) -> Self {
        Self { uids: Mutex::default(), wake }
    }

    /// This object, as a live GET shows it, holds a PREPARED slot: it is woken if it has ended.
    pub(crate) fn found(&self, object: &ClusterPublication) {
        if is_finished(object) {
            self.lock().extend(object.uid());
            // The receiver lives as long as the controller.
            let _ = self.wake.unbounded_send(ObjectRef::from_obj(object));
        }
    }

    /// Whether the slot was left to this object; told once.
    pub(crate) fn take(&self, object: &ClusterPublication) -> bool {
        object.metadata.uid.as_ref().is_some_and(|uid| self.lock().remove(uid))
    }

    fn lock(&self) -> MutexGuard<'_, HashSet<String>> {
        self.uids.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
