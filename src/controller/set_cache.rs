//! The watched PublicationSets, and their tables as publications.

use crate::api::{ClusterPublication, PublicationSet};
use crate::kubernetes::listed::Listed;
use crate::kubernetes::scope::Scope;
use crate::kubernetes::undecodable::Undecodable;
use kube::api::ListParams;
use kube::runtime::reflector::{ObjectRef, Store};
use kube::{Client, ResourceExt};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// How long the first list may take before the operator asks whether it is forbidden.
const ASK_AFTER: Duration = Duration::from_secs(2);

/// A set, and the views that were made of it.
pub(crate) struct Viewed {
    pub(crate) set: Arc<PublicationSet>,
    /// See [`PublicationSet::as_whole`].
    pub(crate) whole: ClusterPublication,
    pub(crate) tables: Vec<Arc<ClusterPublication>>,
}

pub(crate) struct SetCache {
    pub(crate) store: Store<PublicationSet>,
    /// The sets that are missing from the store because they do not decode.
    pub(crate) undecodable: Undecodable,
    /// By UID. Every reconcile of a publication asks for all tables.
    viewed: Mutex<HashMap<String, Arc<Viewed>>>,
}

impl SetCache {
    pub(crate) fn new(store: Store<PublicationSet>, client: &Client) -> Self {
        Self { store, undecodable: Undecodable::new(client), viewed: Mutex::default() }
    }

    /// Every set in the store, with its tables.
    pub(crate) fn all(&self) -> Vec<Arc<Viewed>> {
        let mut known = self.viewed.lock();
        let mut before = std::mem::take(&mut *known);
        for set in self.store.state() {
            let uid = set.uid().unwrap_or_default();
            let same = before.remove(&uid).filter(|viewed| Arc::ptr_eq(&viewed.set, &set));
            let new = move || {
                Arc::new(Viewed {
                    whole: set.as_whole(),
                    tables: set.tables().into_iter().map(Arc::new).collect(),
                    set,
                })
            };
            known.insert(uid, same.unwrap_or_else(new));
        }
        known.values().cloned().collect()
    }

    pub(crate) fn get(&self, namespace: &str, name: &str) -> Option<Arc<PublicationSet>> {
        self.store.get(&ObjectRef::new(name).within(namespace))
    }
}

/// Whether the operator's role lacks the right, as after an upgrade that left the role as it was.
pub(crate) fn is_forbidden(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if matches!(status.code, 403 | 404))
}

/// Returns if the operator may not list sets. Everything else then goes on without them; until then it waits for their list,
/// because an unfinished set must keep its cluster.
pub(crate) async fn until_forbidden(client: &Client, scope: &Scope) {
    loop {
        tokio::time::sleep(ASK_AFTER).await;
        for api in scope.apis::<Listed<PublicationSet>>(client) {
            if api.list(&ListParams::default().limit(1)).await.is_err_and(|error| is_forbidden(&error)) {
                tracing::warn!(
                    "the operator may not list PublicationSets, so they wait; see docs/operations/upgrade.md"
                );
                return;
            }
        }
    }
}
