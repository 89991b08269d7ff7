//! What all controllers use. Each keeps its own state in the `Context` of its folder.

use super::claims::Claims;
use super::queues::Queues;
use super::set_cache::SetCache;
use crate::api::{
    ClusterPublication, PublicationApproval, PublicationCluster, PublicationSet, TableRebuild, table_of_set,
};
use crate::environment::now;
use crate::kubernetes::leader::Term;
use crate::kubernetes::refused::Refused;
use crate::kubernetes::scope::Scope;
use crate::kubernetes::undecodable::Undecodable;
use crate::kubernetes::written::Written;
use crate::receipts::store::ReceiptStore;
use crate::telemetry::health::Readiness;
use crate::telemetry::metrics::Metrics;
use futures::channel::mpsc::{UnboundedReceiver, UnboundedSender, unbounded};
use kube::Client;
use kube::runtime::controller::Action;
use kube::runtime::reflector::{ObjectRef, Store};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How long after the start a cache without its first list is taken to be merely slow.
const STARTING_MS: u64 = 10_000;

/// What all controllers use.
pub(crate) struct Shared {
    pub(crate) client: Client,
    /// The namespaces that the operator watches.
    pub(crate) scope: Scope,
    /// UID of the Kubernetes cluster: that of its kube-system namespace.
    pub(crate) kube_uid: String,
    /// How a status names this operator to another one.
    pub(crate) name: String,
    pub(crate) caches: Caches,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) stop: StopFlag,
    pub(crate) wake: Wakeups,
    pub(crate) agenda: super::agenda::Agenda,
    /// Keeps a cluster from being deleted while a publication starts on it.
    pub(crate) claims: Arc<Claims>,
    pub(crate) queues: Queues,
    pub(crate) served_waits: super::served_waits::ServedWaits,
    /// whether each PublicationCluster has a new server, or may be about to get one.
    pub(crate) has_new_server: super::per_object::PerObject<bool>,
    pub(crate) receipts: ReceiptStore,
    /// Backoff after writes that the API server refused.
    pub(crate) refused: Refused,
}

impl Shared {
    /// C-4: after a correctness failure nothing is dispatched until somebody restarts the operator.
    pub(crate) fn halt(&self) {
        self.stop.set();
        self.metrics.halt();
        tracing::error!(
            "an internal safety check failed; the operator has halted and sends no more statements (C-4, H-1)"
        );
    }
}

/// The watched objects, and what tells whether they are current.
pub(crate) struct Caches {
    pub(crate) clusters: Store<PublicationCluster>,
    pub(crate) publications: Store<ClusterPublication>,
    pub(crate) sets: SetCache,
    pub(crate) verdicts: Store<crate::api::PublicationVerdict>,
    pub(crate) approvals: Store<PublicationApproval>,
    /// Not part of `ready`: a role that may not list approvals must stop only the publications that need one.
    pub(crate) approvals_ready: Arc<Readiness>,
    /// The publications that are missing from the cache because they do not decode.
    pub(crate) undecodable: Undecodable,
    /// Whether every cache has its first list.
    pub(crate) ready: Arc<Readiness>,
    /// Our own last writes, which a cache may not show yet.
    pub(crate) written: Arc<Written>,
    /// When this process began to fill them, by the wall clock.
    pub(crate) since_ms: u64,
}

impl Caches {
    /// Every ClusterPublication, and every table of a PublicationSet as a publication.
    pub(crate) fn tables(&self) -> Vec<Arc<ClusterPublication>> {
        let mut all = self.publications.state();
        all.extend(self.sets.all().iter().flat_map(|viewed| viewed.tables.iter().cloned()));
        all
    }

    /// When to retry because a cache has no first list yet, or lacks our last write. If that lasts, a CRD or a permission is
    /// missing, and there may be thousands of objects to retry.
    pub(crate) fn retry(&self) -> Action {
        let starting = now().wall_ms.saturating_sub(self.since_ms) < STARTING_MS;
        let soon = starting || self.ready.is_ready();
        Action::requeue(if soon { Duration::from_millis(200) } else { Duration::from_secs(5) })
    }
}

/// Says that nothing new may be dispatched: the process is shutting down, has halted, or may no longer be the leader.
pub(crate) struct StopFlag {
    set: AtomicBool,
    pub(crate) term: Arc<Term>,
}

impl StopFlag {
    pub(crate) fn new(term: Arc<Term>) -> Self {
        Self { set: AtomicBool::new(false), term }
    }

    pub(crate) fn set(&self) {
        self.set.store(true, Ordering::SeqCst);
    }

    /// Checks the lease directly: the task that renews it may be late, or may have been suspended with us.
    pub(crate) fn is_set(&self) -> bool {
        self.set.load(Ordering::SeqCst) || self.term.is_over()
    }
}

/// Asks a controller to reconcile an object now. A send fails only after that controller has ended, and is then ignored.
#[derive(Debug, Clone)]
pub(crate) struct Wakeups {
    publications: UnboundedSender<ObjectRef<ClusterPublication>>,
    after_verdict: UnboundedSender<ObjectRef<ClusterPublication>>,
    clusters: UnboundedSender<ObjectRef<PublicationCluster>>,
    approvals: UnboundedSender<ObjectRef<PublicationApproval>>,
    sets: UnboundedSender<WokenSet>,
    placements: UnboundedSender<ObjectRef<PublicationCluster>>,
    paused: UnboundedSender<ObjectRef<PublicationCluster>>,
    rebuilds: UnboundedSender<ObjectRef<TableRebuild>>,
    /// A rebuild that has paused inserts waits within its pass, until its publication has written its record.
    pub(crate) switching: tokio::sync::watch::Sender<()>,
}

/// The receiving ends of [`Wakeups`].
pub(crate) struct Woken {
    pub(crate) publications: UnboundedReceiver<ObjectRef<ClusterPublication>>,
    pub(crate) after_verdict: UnboundedReceiver<ObjectRef<ClusterPublication>>,
    pub(crate) clusters: UnboundedReceiver<ObjectRef<PublicationCluster>>,
    pub(crate) approvals: UnboundedReceiver<ObjectRef<PublicationApproval>>,
    pub(crate) placements: UnboundedReceiver<ObjectRef<PublicationCluster>>,
    pub(crate) paused: UnboundedReceiver<ObjectRef<PublicationCluster>>,
    pub(crate) rebuilds: UnboundedReceiver<ObjectRef<TableRebuild>>,
    pub(crate) sets: UnboundedReceiver<WokenSet>,
}

/// A set to reconcile.
#[derive(Debug)]
pub(crate) struct WokenSet {
    pub(crate) set: ObjectRef<PublicationSet>,
    /// G-4: the UID of its table that a verdict concerns.
    pub(crate) verdict_on: Option<String>,
}

impl Wakeups {
    pub(crate) fn channels() -> (Self, Woken) {
        let (publications, after_verdict, clusters) = (unbounded(), unbounded(), unbounded());
        let (approvals, sets) = (unbounded(), unbounded());
        let (placements, paused, rebuilds) = (unbounded(), unbounded(), unbounded());
        (
            Self {
                publications: publications.0,
                after_verdict: after_verdict.0,
                clusters: clusters.0,
                approvals: approvals.0,
                sets: sets.0,
                placements: placements.0,
                paused: paused.0,
                rebuilds: rebuilds.0,
                switching: tokio::sync::watch::Sender::new(()),
            },
            Woken {
                publications: publications.1,
                after_verdict: after_verdict.1,
                clusters: clusters.1,
                approvals: approvals.1,
                sets: sets.1,
                placements: placements.1,
                paused: paused.1,
                rebuilds: rebuilds.1,
            },
        )
    }

    pub(crate) fn publication(&self, object: &ClusterPublication) {
        self.publication_named(ObjectRef::from_obj(object));
    }

    pub(crate) fn publication_named(&self, object: ObjectRef<ClusterPublication>) {
        if !self.set_of(&object, false) {
            let _ = self.publications.unbounded_send(object);
        }
    }

    /// If the object is a table of a set, wakes that set.
    fn set_of(&self, table: &ObjectRef<ClusterPublication>, after_verdict: bool) -> bool {
        let Some(uid) = table.extra.uid.as_ref().filter(|uid| table_of_set(uid).is_some()) else {
            return false;
        };
        let set = ObjectRef::new(&table.name).within(table.namespace.as_deref().unwrap_or_default());
        let _ = self.sets.unbounded_send(WokenSet { set, verdict_on: after_verdict.then(|| uid.clone()) });
        true
    }

    /// G-4: a verdict that concerns this publication took effect.
    pub(crate) fn after_verdict(&self, object: &ClusterPublication) {
        let object = ObjectRef::from_obj(object);
        if !self.set_of(&object, true) {
            let _ = self.after_verdict.unbounded_send(object);
        }
    }

    pub(crate) fn approval(&self, object: &PublicationApproval) {
        let _ = self.approvals.unbounded_send(ObjectRef::from_obj(object));
    }

    /// Every TablePlacement of this cluster.
    pub(crate) fn placements(&self, cluster: ObjectRef<PublicationCluster>) {
        let _ = self.placements.unbounded_send(cluster);
    }

    /// Y-7: a rebuild has paused tables of this cluster at some time, and may have left them so.
    pub(crate) fn paused(&self, cluster: ObjectRef<PublicationCluster>) {
        let _ = self.paused.unbounded_send(cluster);
    }

    pub(crate) fn rebuild(&self, object: ObjectRef<TableRebuild>) {
        let _ = self.rebuilds.unbounded_send(object);
    }

    /// A publication saw something else than the cluster's status says.
    pub(crate) fn cluster(&self, cluster: ObjectRef<PublicationCluster>) {
        let _ = self.clusters.unbounded_send(cluster);
    }
}
