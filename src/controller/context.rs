//! What all reconciliations share.

use super::claims::Claims;
use super::cluster::attempts::Attempt;
use super::publication::scheduling::left::Left;
use super::publication::scheduling::places::Places;
use super::publication::scheduling::turns::Ended;
use super::publication::status::phase_time::Entered;
use crate::api::{ClusterPublication, PublicationCluster};
use crate::environment::now;
use crate::kubernetes::leader::Term;
use crate::kubernetes::refused::Refused;
use crate::kubernetes::scope::Scope;
use crate::kubernetes::written::Written;
use crate::receipts::store::Lists;
use crate::telemetry::health::Readiness;
use crate::telemetry::metrics::Metrics;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::Client;
use kube::runtime::controller::Action;
use kube::runtime::events::Recorder;
use kube::runtime::reflector::{ObjectRef, Store};
use publication_protocol::canonical::Digest;
use publication_protocol::driver::{Memory, Retries};
use publication_protocol::receipt::Look;
use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

const STARTING_MS: u64 = 10_000;

/// Remembered between passes over one object, in memory only.
#[derive(Debug, Clone, Default)]
pub(crate) struct Remembered {
    pub(crate) memory: Memory,
    pub(crate) retries: Retries,
    /// G-4: what a person may have changed since the last pass; none = first pass of this process.
    pub(crate) inputs: Option<String>,
    /// For the receipt: what was written and seen of the present operation.
    pub(crate) history: (Option<Digest>, Vec<Look>),
    /// For the time that it takes.
    pub(crate) entered: Option<Entered>,
    /// When a pass saw the record, and that an older object goes first, on this process's clock.
    pub(crate) behind_ms: Option<u64>,
    /// B-6: the last attempt to create a facade.
    pub(crate) attempt: Option<Attempt>,
    /// When a cluster was examined last, on this process's clock.
    pub(crate) examined_ms: Option<u64>,
}

/// What all reconciliations share.
pub(crate) struct Context {
    pub(crate) client: Client,
    /// Where anything is looked at.
    pub(crate) scope: Scope,
    /// UID of the Kubernetes cluster: that of its kube-system namespace.
    pub(crate) kube_uid: String,
    pub(crate) clusters: Store<PublicationCluster>,
    pub(crate) publications: Store<ClusterPublication>,
    pub(crate) recorder: Recorder,
    pub(crate) metrics: Arc<Metrics>,
    /// All caches have their first list.
    pub(crate) ready: Arc<Readiness>,
    /// Wakes objects that wait behind another one of the same target.
    pub(crate) wake: futures::channel::mpsc::UnboundedSender<ObjectRef<ClusterPublication>>,
    /// Has a cluster probed: a pass found its facade otherwise than its status says.
    pub(crate) probe: futures::channel::mpsc::UnboundedSender<ObjectRef<PublicationCluster>>,
    remembered: Mutex<HashMap<String, Remembered>>,
    verdicts: Mutex<HashSet<String>>,
    /// A cluster is let go, or published on.
    pub(crate) claims: Arc<Claims>,
    /// Slots that ended objects still hold.
    pub(crate) left: Arc<Left>,
    /// Nobody waits for them any more.
    pub(crate) ended: Ended,
    /// When this process began to work, by the wall clock.
    pub(crate) since_ms: u64,
    /// Passes that are under way.
    pub(crate) places: Places,
    pub(crate) receipts: Lists,
    pub(crate) written: Arc<Written>,
    /// Writes that the API server did not take.
    pub(crate) refused: Refused,
    stopping: Arc<AtomicBool>,
    term: Arc<Term>,
    halted: AtomicBool,
}

impl Context {
    #[allow(clippy::too_many_arguments)]
    pub(crate) fn new(
        client: Client,
        scope: Scope,
        kube_uid: String,
        clusters: Store<PublicationCluster>,
        publications: Store<ClusterPublication>,
        recorder: Recorder,
        metrics: Arc<Metrics>,
        ready: Arc<Readiness>,
        wake: futures::channel::mpsc::UnboundedSender<ObjectRef<ClusterPublication>>,
        probe: futures::channel::mpsc::UnboundedSender<ObjectRef<PublicationCluster>>,
        stopping: Arc<AtomicBool>,
        term: Arc<Term>,
    ) -> Self {
        let (remembered, verdicts, halted) = (Mutex::default(), Mutex::default(), AtomicBool::new(false));
        Self {
            client,
            scope,
            kube_uid,
            clusters,
            publications,
            recorder,
            metrics,
            ready,
            left: Arc::new(Left::new(wake.clone())),
            wake,
            probe,
            remembered,
            verdicts,
            claims: Arc::default(),
            ended: Ended::default(),
            since_ms: now().wall_ms,
            places: Places::default(),
            receipts: Lists::default(),
            written: Arc::default(),
            refused: Refused::default(),
            stopping,
            term,
            halted,
        }
    }

    /// How soon caches are looked at again that have no first list yet, or lack our last write. After a while it is a kind or a
    /// right that is missing, and there may be thousands of objects.
    pub(crate) fn caches_again(&self) -> Action {
        let starting = now().wall_ms.saturating_sub(self.since_ms) < STARTING_MS;
        let soon = starting || self.ready.is_ready();
        Action::requeue(if soon { Duration::from_millis(200) } else { Duration::from_secs(5) })
    }

    pub(crate) fn remembered(&self, uid: &str) -> Remembered {
        self.lock().get(uid).cloned().unwrap_or_default()
    }

    pub(crate) fn status_is_unwritable(&self, object: &ClusterPublication) -> bool {
        let Some(uid) = &object.metadata.uid else { return false };
        self.lock().get(uid).is_some_and(|known| known.retries.status_is_unwritable())
    }

    pub(crate) fn remember(&self, uid: &str, what: Remembered) {
        self.lock().insert(uid.to_owned(), what);
    }

    pub(crate) fn forget(&self, uid: &str) {
        self.lock().remove(uid);
        self.claims.give_back(uid);
        self.take_verdict(uid);
    }

    /// G-4: a verdict took effect that concerns this object.
    pub(crate) fn verdict_took_effect(&self, uid: &str) {
        self.verdicts.lock().unwrap_or_else(PoisonError::into_inner).insert(uid.to_owned());
    }

    /// G-4: whether one did since the last pass began.
    pub(crate) fn take_verdict(&self, uid: &str) -> bool {
        self.verdicts.lock().unwrap_or_else(PoisonError::into_inner).remove(uid)
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, HashMap<String, Remembered>> {
        self.remembered.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Nothing new is dispatched: shutting down, C-4 was broken, or another process may lead. The lease is asked itself:
    /// whoever renews it may come late, or may have been suspended with us.
    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::SeqCst) || self.halted.load(Ordering::SeqCst) || self.term.is_over()
    }

    /// C-4: a correctness failure stops all dispatching until somebody restarts the operator knowingly.
    pub(crate) fn halt(&self) {
        self.halted.store(true, Ordering::SeqCst);
        self.metrics.halt();
        tracing::error!("a correctness check failed: nothing is dispatched any more (C-4, H-1)");
    }
}

/// Whole seconds, as Kubernetes stores them: finer ones would look like a change at each pass.
pub(crate) fn kube_now() -> Time {
    let seconds = k8s_openapi::jiff::Timestamp::now().as_second();
    Time(
        k8s_openapi::jiff::Timestamp::from_second(seconds)
            .unwrap_or(k8s_openapi::jiff::Timestamp::UNIX_EPOCH),
    )
}
