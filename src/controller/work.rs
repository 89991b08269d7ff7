//! Builds what the controllers share, and runs them all.

use super::running::{Stop, answer_each};
use super::shared::{Caches, Shared, StopFlag, Wakeups};
use super::{
    agenda, approval, cluster, per_object, placement, plan, prune, publication, queues, rebuild, requests,
    served_waits, set_cache, sets, upkeep, verdict,
};
use crate::api::{ClusterPublication, PublicationSet};
use crate::environment::now;
use crate::kubernetes::leader::Term;
use crate::kubernetes::refused::Refused;
use crate::kubernetes::scope::Scope;
use crate::kubernetes::undecodable::Undecodable;
use crate::receipts::store::ReceiptStore;
use crate::telemetry::health::Readiness;
use crate::telemetry::metrics::Metrics;
use futures::FutureExt;
use kube::Client;
use kube::runtime::reflector::store::Writer;
use kube::runtime::reflector::{self, Store};
use std::sync::Arc;

/// What a process has before it works.
pub(super) struct Parts {
    pub(super) client: Client,
    pub(super) scope: Scope,
    pub(super) kube_uid: String,
    pub(super) name: String,
    /// The metrics count the objects in these two caches.
    pub(super) publications: (Store<ClusterPublication>, Writer<ClusterPublication>),
    pub(super) sets: (Store<PublicationSet>, Writer<PublicationSet>),
    pub(super) metrics: Arc<Metrics>,
    pub(super) ready: Arc<Readiness>,
    pub(super) term: Arc<Term>,
}

/// Runs the controllers until `stop`, and until what is under way has ended.
pub(super) async fn work(parts: Parts, stop: Stop) {
    let Parts { client, scope, kube_uid, name, publications, sets, metrics, ready, term } = parts;
    let (clusters, approvals, verdicts) = (reflector::store(), reflector::store(), reflector::store());
    let (wake, woken) = Wakeups::channels();
    let shared = Arc::new(Shared {
        receipts: ReceiptStore::new(client.clone(), clusters.0.clone(), {
            let wake = wake.clone();
            move |cluster| wake.cluster(cluster)
        }),
        caches: Caches {
            clusters: clusters.0,
            publications: publications.0,
            sets: set_cache::SetCache::new(sets.0, &client),
            verdicts: verdicts.0,
            approvals: approvals.0,
            approvals_ready: Arc::new(Readiness::new(1)),
            undecodable: Undecodable::new(&client),
            ready,
            written: Arc::default(),
            since_ms: now().wall_ms,
        },
        client,
        scope,
        kube_uid,
        name,
        metrics,
        stop: StopFlag::new(term),
        wake,
        agenda: agenda::Agenda::default(),
        claims: Arc::default(),
        queues: queues::Queues::default(),
        served_waits: served_waits::ServedWaits::default(),
        has_new_server: per_object::PerObject::default(),
        refused: Refused::default(),
    });
    let stop = announced(stop, Arc::clone(&shared)).boxed().shared();
    let of_publications = Arc::new(publication::Context::new(Arc::clone(&shared)));
    let (cluster_changed, changed_clusters) = futures::channel::mpsc::unbounded();
    let wiring = publication::controller::Wiring {
        publications: publications.1,
        clusters: clusters.1,
        woken: woken.publications,
        after_verdict: woken.after_verdict,
        cluster_changed,
    };
    let (wake, hash) = (shared.wake.clone(), requests::watching::<ClusterPublication>(&shared));
    let on_change = move |publication: &ClusterPublication| {
        rebuild::wake_if_awaited(publication, &wake);
        hash(publication)
    };
    tracing::info!(namespaces = %shared.scope, "running");
    futures::join!(
        upkeep::run(Arc::clone(&shared), stop.clone()),
        cluster::run(Arc::clone(&of_publications), woken.clusters, stop.clone()),
        publication::controller::run(Arc::clone(&of_publications), wiring, on_change, stop.clone()),
        sets::run(of_publications, sets.1, (woken.sets, changed_clusters), stop.clone()),
        placement::run(Arc::clone(&shared), woken.placements, stop.clone()),
        // A plan writes nothing, and the upkeep finishes a prune that has taken its record.
        answer_each(&shared, plan::reconcile, plan::BEGUN_MAX, stop.clone()),
        answer_each(&shared, prune::reconcile::reconcile, super::running::CONCURRENCY, stop.clone()),
        rebuild::run(Arc::clone(&shared), woken.rebuilds, woken.paused, stop.clone()),
        requests::run(Arc::clone(&shared), stop.clone()),
        approval::run(&shared, approvals.1, woken.approvals, stop.clone()),
        verdict::run(&shared, verdicts.1, stop),
    );
    tracing::info!("stopped");
}

/// Waits for `stop`, and then forbids new statements.
async fn announced(stop: Stop, shared: Arc<Shared>) {
    stop.await;
    shared.stop.set();
    tracing::info!(
        "stopping: the operator finishes the statements that it is sending and starts no new ones"
    );
}
