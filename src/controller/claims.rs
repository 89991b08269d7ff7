//! A deletion of a PublicationCluster and a witness (C-14) that a pass is about to write there exclude each other. The caches
//! alone do not see to it: they show a witness only after it was written.

use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};

/// Which publications may dispatch on which cluster, by UID; in memory only, since a new process begins with full caches.
#[derive(Debug, Default)]
pub(crate) struct Claims(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    held: HashMap<String, String>,
    let_go: HashSet<String>,
}

impl Claims {
    /// Before a witness is written. False: the cluster was let go, and nothing may begin there.
    pub(crate) fn claim(&self, publication: &str, cluster: &str) -> bool {
        let mut state = self.0.lock();
        if state.let_go.contains(cluster) {
            return false;
        }
        state.held.insert(publication.to_owned(), cluster.to_owned());
        true
    }

    /// The publication shows no witness any more, or is over.
    pub(crate) fn give_back(&self, publication: &str) {
        self.0.lock().held.remove(publication);
    }

    /// Drops what is held for publications that are not there: one whose finalizer was taken away by hand ends without a pass.
    /// The cache is read under the lock: whoever claims is in it before.
    pub(crate) fn keep(&self, there: impl FnOnce() -> HashSet<String>) {
        let mut state = self.0.lock();
        let there = there();
        state.held.retain(|publication, _| there.contains(publication));
    }

    /// Before the cluster's finalizer goes. False: something may have begun there that the caches do not show yet.
    pub(crate) fn let_go(&self, cluster: &str) -> bool {
        let mut state = self.0.lock();
        if state.held.values().any(|held| held == cluster) {
            return false;
        }
        state.let_go.insert(cluster.to_owned());
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: C-14
    #[test]
    fn a_cluster_is_let_go_or_published_on_and_never_both() {
        let claims = Claims::default();
        assert!(claims.claim("p", "analytics"));
        assert!(!claims.let_go("analytics"), "the witness of p may be on its way");
        assert!(claims.let_go("another"));
        claims.keep(|| HashSet::from(["p".to_owned()]));
        assert!(!claims.let_go("analytics"), "p is there");
        claims.give_back("p");
        assert!(claims.let_go("analytics"));
        assert!(!claims.claim("p", "analytics"), "it would dispatch where nobody can look any more");
    }

    /// Its finalizer was taken away by hand.
    #[test]
    fn a_publication_that_vanished_holds_no_cluster() {
        let claims = Claims::default();
        assert!(claims.claim("p", "analytics"));
        claims.keep(HashSet::new);
        assert!(claims.let_go("analytics"));
    }
}
