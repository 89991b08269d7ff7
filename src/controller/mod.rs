//! The controllers: observe -> decide -> perform -> project. Decisions are the protocol crate's.

mod aftermath;
mod agenda;
mod approval;
mod claims;
mod cluster;
#[cfg(test)]
mod health_fixtures;
mod log;
mod per_object;
mod placement;
mod plan;
mod prune;
mod publication;
mod queues;
mod rebuild;
mod repairs;
mod requests;
mod running;
mod served_waits;
mod set_cache;
mod sets;
mod shared;
#[cfg(test)]
mod status_size_tests;
mod upkeep;
mod verdict;

pub(crate) use rebuild::last_paused;
#[doc(hidden)]
pub use rebuild::standalone::StandaloneRebuild;

use crate::api::{ExtendedCluster, ExtendedPublication, ExtendedSet, ExtendedVerdict, PublicationApproval};
use crate::environment::now;
use crate::kubernetes::crds;
use crate::kubernetes::leader::{Candidacy, Candidate, Term};
use crate::kubernetes::refused::Refused;
use crate::kubernetes::scope::Scope;
use crate::kubernetes::undecodable::Undecodable;
use crate::kubernetes::watch::{changes, intent_hash, spec_hash};
use crate::receipts::store::ReceiptStore;
use crate::telemetry::census::Census;
use crate::telemetry::health;
use crate::telemetry::metrics::Metrics;
use futures::future::{self, BoxFuture};
use futures::{FutureExt, StreamExt, TryStreamExt};
use k8s_openapi::api::core::v1::Namespace;
use kube::runtime::Controller;
use kube::runtime::controller::Config;
use kube::runtime::reflector::store::Writer;
use kube::runtime::reflector::{self, ObjectRef, Store};
use kube::{Api, Client, ResourceExt};
use parking_lot::Mutex;
use publication::expiry;
use running::{CONCURRENCY, PUBLICATIONS, drive};
use shared::{Caches, Shared, StopFlag, Wakeups};
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// Passes that go on when leadership is lost: they begin nothing new. Their end is of no account to the next leader.
const DRAIN_AFTER_LOSS: Duration = Duration::from_secs(30);
/// The API server gives a request up after a minute. A pass that waited on would keep its place, and whoever waits for it.
const ANSWER_WITHIN: Duration = Duration::from_secs(75);
/// How soon an API server that was away at the start is asked again.
const API_AGAIN: Duration = Duration::from_secs(2);

/// Why the operator cannot run.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The API server does not answer, or does not know us.
    #[error("the Kubernetes API cannot be used: {0}")]
    Kube(#[from] kube::Error),
    /// The listening address is taken.
    #[error("cannot listen for health checks and metrics: {0}")]
    Listen(#[from] std::io::Error),
    /// kube-system without a UID.
    #[error("the namespace kube-system has no UID")]
    NoKubeUid,
    /// Another process leads, or may. What starts next stands by again.
    #[error(
        "leadership was lost; this process has started nothing since, and must be restarted to become leader again"
    )]
    LeadershipLost,
}

/// What a process is told at its start.
#[derive(Debug, Clone)]
pub struct Settings {
    /// Which API server, and as whom.
    pub kubernetes: kube::Config,
    /// Address of `/livez`, `/readyz` and `/metrics`.
    pub listen: SocketAddr,
    /// None: it works whoever else does.
    pub candidacy: Option<Candidacy>,
    /// Where it works.
    pub scope: Scope,
}

/// Runs until SIGTERM or SIGINT, or until leadership is lost.
///
/// # Errors
/// [`RunError`]: at start, or when leadership is lost.
pub async fn run(settings: Settings) -> Result<(), RunError> {
    let client = Client::try_from(answering(settings.kubernetes, ANSWER_WITHIN))?;
    let listener = health::bind(settings.listen).await?;
    let ready = Arc::new(health::Readiness::new(5));
    let (publications, sets) = (reflector::store(), reflector::store());
    let census = Census::new(publications.0.clone(), Arc::clone(&ready)).with_sets(sets.0.clone());
    let metrics = Arc::new(Metrics::new(census));
    tokio::spawn(health::serve(listener, Arc::clone(&ready), Arc::clone(&metrics)));
    let signal = shutdown_signal().boxed().shared();
    let kube_uid = tokio::select! {
        () = signal.clone() => return Ok(()),
        uid = kube_uid(&client) => uid?,
    };
    // Before the election: a standby counts as ready, and a rollout would then stop the operator that still works.
    tokio::select! {
        () = signal.clone() => return Ok(()),
        () = crds::wait_until_current(&client) => {}
    }
    let (scope, name) = (settings.scope, own_name(&client, settings.candidacy.as_ref()));

    let Some(candidacy) = settings.candidacy else {
        let term = Term::unlimited();
        metrics.lead(true);
        let parts = Parts { client, scope, kube_uid, name, publications, sets, metrics, ready, term };
        work(parts, signal).await;
        return Ok(());
    };
    ready.stand_by(true);
    let mut candidate = Candidate::new(&client, &candidacy);
    tokio::select! {
        () = signal.clone() => return Ok(()),
        () = candidate.elected() => {}
    }
    ready.stand_by(false);
    metrics.lead(true);
    let held = candidate.keep();
    let (lost, term) = (held.lost.clone(), Arc::clone(&held.term));
    let stop = future::select(signal, lost.clone()).map(drop).boxed().shared();
    let parts = Parts {
        client,
        scope,
        kube_uid,
        name,
        publications,
        sets,
        metrics: Arc::clone(&metrics),
        ready,
        term,
    };
    let overdue = async {
        lost.clone().await;
        tracing::error!("leadership was lost; this process starts no new work and will exit");
        metrics.lead(false);
        tokio::time::sleep(DRAIN_AFTER_LOSS).await;
    };
    tokio::select! {
        () = work(parts, stop) => {}
        () = overdue => tracing::warn!("running reconciles did not finish in time; the next leader will resume them"),
    }
    let ousted = lost.now_or_never().is_some();
    held.give_back().await;
    if ousted { Err(RunError::LeadershipLost) } else { Ok(()) }
}

/// UID of the Kubernetes cluster. An API server that is away is waited for: a process that ended instead would be started again
/// after ever longer pauses.
async fn kube_uid(client: &Client) -> Result<String, RunError> {
    loop {
        match Api::<Namespace>::all(client.clone()).get_metadata("kube-system").await {
            Ok(system) => return system.uid().ok_or(RunError::NoKubeUid),
            Err(kube::Error::Api(status)) if (400..500).contains(&status.code) && status.code != 429 => {
                return Err(kube::Error::Api(status).into());
            }
            Err(error) => tracing::warn!(%error, "the Kubernetes API does not respond; retrying"),
        }
        tokio::time::sleep(API_AGAIN).await;
    }
}

/// All processes of one release of the chart share their Lease, and so this name.
fn own_name(client: &Client, candidacy: Option<&Candidacy>) -> String {
    let namespace = candidacy.and_then(|it| it.namespace.as_deref()).unwrap_or(client.default_namespace());
    let name = candidacy.map(|it| it.lease.clone()).or_else(|| std::env::var("HOSTNAME").ok());
    format!("{namespace}/{}", name.as_deref().unwrap_or("publication-operator"))
}

/// What is not answered within this time never will be. Watches are begun anew more often than that.
fn answering(mut kubernetes: kube::Config, within: Duration) -> kube::Config {
    kubernetes.read_timeout = Some(within);
    kubernetes.reset_reader_on_write = true;
    // A pass that fails is repeated whole, and a watch as well: retries of each request would take many minutes.
    kubernetes.default_retry = false;
    kubernetes
}

/// What a process has before it works.
struct Parts {
    client: Client,
    scope: Scope,
    kube_uid: String,
    name: String,
    /// Of which the metrics tell.
    publications: (Store<ExtendedPublication>, Writer<ExtendedPublication>),
    sets: (Store<ExtendedSet>, Writer<ExtendedSet>),
    metrics: Arc<Metrics>,
    ready: Arc<health::Readiness>,
    term: Arc<Term>,
}

/// The controllers, until `stop` comes to pass and what is under way has ended.
async fn work(parts: Parts, stop: future::Shared<BoxFuture<'static, ()>>) {
    let Parts { client, scope, kube_uid, name, publications, sets, metrics, ready, term } = parts;
    let (publications, publication_writer) = publications;
    let (clusters, cluster_writer) = reflector::store();
    // A second watch of the few clusters: publications wait for what its status says. They read what woke them.
    let (watched, watch_writer) = reflector::store();
    let (approvals, approval_writer) = reflector::store();
    let (verdicts, verdict_writer) = reflector::store();
    let (wake, woken) = Wakeups::channels();
    let shared = Arc::new(Shared {
        client: client.clone(),
        scope: scope.clone(),
        kube_uid,
        name,
        receipts: ReceiptStore::new(client.clone(), watched.clone(), {
            let wake = wake.clone();
            move |cluster| wake.cluster(cluster)
        }),
        caches: Caches {
            clusters: watched,
            publications: publications.clone(),
            sets: set_cache::SetCache::new(sets.0, &client),
            verdicts: verdicts.clone(),
            approvals: approvals.clone(),
            approvals_ready: Arc::new(health::Readiness::new(1)),
            undecodable: Undecodable::new(&client),
            ready: Arc::clone(&ready),
            written: Arc::default(),
            since_ms: now().wall_ms,
        },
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
    let of_publications = Arc::new(publication::Context::new(Arc::clone(&shared)));
    let of_clusters = Arc::new(cluster::Context::new(Arc::clone(&shared), Arc::clone(&of_publications)));
    let at = (&client, &scope);
    let undecodable = || Undecodable::new(&client);
    let cluster_stream = changes(at, cluster_writer, undecodable(), ready.caches(), |c: &ExtendedCluster| {
        spec_hash(c, cluster::lost_its_finalizer(c).then_some("unguarded"))
    });
    let publication_stream =
        changes(at, publication_writer, shared.caches.undecodable.clone(), ready.caches(), {
            let (wake, hash) = (shared.wake.clone(), requests::watching::<ExtendedPublication>(&shared));
            move |publication| {
                rebuild::wake_if_awaited(publication, &wake);
                hash(publication)
            }
        });
    let verdict_stream = changes(at, verdict_writer, undecodable(), ready.caches(), |v: &ExtendedVerdict| {
        intent_hash(v, None)
    });
    let approval_stream = changes(
        at,
        approval_writer,
        undecodable(),
        shared.caches.approvals_ready.caches(),
        |a: &PublicationApproval| intent_hash(a, None),
    )
    .inspect_ok({
        let shared = Arc::clone(&shared);
        move |new| approval::wake_publication(new, &shared)
    });
    let cluster_changes = changes(at, watch_writer, undecodable(), ready.caches(), |c: &ExtendedCluster| {
        spec_hash(
            c,
            c.status
                .as_ref()
                .map(|s| format!("{:?}{:?}{:?}", s.facade_root, s.inventory_digest, s.conditions))
                .as_deref(),
        )
    });

    let signal = {
        let shared = Arc::clone(&shared);
        async move {
            stop.await;
            shared.stop.set();
            tracing::info!(
                "stopping: the operator finishes the statements that it is sending and starts no new ones"
            );
        }
    };
    let (stop_clusters, stop_publications, stop_verdicts) = {
        let signal = signal.boxed().shared();
        (signal.clone(), signal.clone(), signal)
    };
    let for_upkeep = upkeep::run(Arc::clone(&shared), stop_clusters.clone());
    let (cluster_changed, changed_clusters) = futures::channel::mpsc::unbounded();
    let wakes = (woken.sets, changed_clusters);
    let for_sets = sets::run(Arc::clone(&of_publications), sets.1, wakes, stop_clusters.clone());
    let for_placements = placement::run(Arc::clone(&shared), woken.placements, stop_clusters.clone());
    // A plan writes nothing, and the upkeep finishes a prune that has taken its record.
    let for_plans = running::answer_each(&shared, plan::reconcile, stop_clusters.clone());
    let for_prunes = running::answer_each(&shared, prune::reconcile::reconcile, stop_clusters.clone());
    let for_rebuilds = rebuild::run(Arc::clone(&shared), woken.rebuilds, woken.paused, stop_clusters.clone());
    let for_requests = requests::run(Arc::clone(&shared), stop_clusters.clone());
    let config = Config::default().concurrency(CONCURRENCY);
    let controller = Controller::for_stream(cluster_stream, clusters)
        .with_config(config.clone())
        .reconcile_on(woken.clusters.inspect({
            let ctx = Arc::clone(&of_clusters);
            move |cluster| ctx.forget_examination(cluster)
        }))
        .graceful_shutdown_on(stop_clusters);
    let for_clusters = drive(controller, cluster::reconcile::reconcile, of_clusters, &shared);
    let (users, upkept) = (publications.clone(), Arc::clone(&shared));
    let ttls: Mutex<HashMap<ObjectRef<ExtendedCluster>, _>> = Mutex::default();
    let controller = Controller::for_stream(publication_stream, publications)
        .with_config(config.clone().concurrency(PUBLICATIONS))
        .watches_stream(cluster_changes, move |cluster| {
            upkept.agenda.wake.notify_one();
            upkept.wake.placements(ObjectRef::from_obj(&cluster));
            // Of another cluster with the name finished publications may have waited for one.
            let ttl = (cluster.uid(), expiry::ttl(&cluster));
            let mut known = ttls.lock();
            let new = known.insert(ObjectRef::from_obj(&cluster), ttl.clone()) != Some(ttl);
            let _ = cluster_changed.unbounded_send((ObjectRef::from_obj(&cluster), new));
            users_of(&users, &cluster, new)
        })
        .reconcile_on(woken.publications)
        .reconcile_on(woken.after_verdict.inspect({
            let ctx = Arc::clone(&of_publications);
            move |object| ctx.verdict_took_effect(object)
        }))
        .graceful_shutdown_on(stop_publications);
    let for_publications = drive(controller, publication::reconcile::reconcile, of_publications, &shared);
    let controller = Controller::for_stream(approval_stream, approvals)
        .with_config(config.clone())
        .reconcile_on(woken.approvals)
        .graceful_shutdown_on(stop_verdicts.clone());
    let for_approvals = drive(controller, approval::reconcile::reconcile, Arc::clone(&shared), &shared);
    let controller = Controller::for_stream(verdict_stream, verdicts)
        .with_config(config)
        .graceful_shutdown_on(stop_verdicts);
    let for_verdicts = drive(
        controller,
        verdict::reconcile::reconcile,
        Arc::new(verdict::Context::new(Arc::clone(&shared))),
        &shared,
    );
    tracing::info!(namespaces = %scope, "running");
    futures::join!(
        for_upkeep,
        for_clusters,
        for_publications,
        for_sets,
        for_placements,
        for_plans,
        for_prunes,
        for_rebuilds,
        for_requests,
        for_approvals,
        for_verdicts
    );
    tracing::info!("stopped");
}

/// Unfinished publications that name a cluster; with `finished`, the others as well: how long they are kept has changed.
fn users_of(
    publications: &Store<ExtendedPublication>,
    cluster: &ExtendedCluster,
    finished: bool,
) -> Vec<ObjectRef<ExtendedPublication>> {
    let concerns = |p: &&Arc<ExtendedPublication>| p.is_of(cluster) && (finished || !p.is_finished());
    publications.state().iter().filter(concerns).map(|p| ObjectRef::from_obj(p.as_ref())).collect()
}

async fn shutdown_signal() {
    use tokio::signal::unix::{SignalKind, signal};
    let interrupted = async {
        // Without a handler the default action applies, which is to end.
        let _ = tokio::signal::ctrl_c().await;
    };
    match signal(SignalKind::terminate()) {
        Ok(mut terminate) => {
            tokio::select! {
                _ = terminate.recv() => {}
                () = interrupted => {}
            }
        }
        Err(_) => interrupted.await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A lost connection, say: the pass would keep its place, and its locks.
    #[tokio::test]
    async fn a_request_that_is_never_answered_ends() {
        let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", silent.local_addr().unwrap());
        let config = answering(kube::Config::new(url.parse().unwrap()), Duration::from_millis(50));
        let namespaces = Api::<Namespace>::all(Client::try_from(config).unwrap());
        let asked = namespaces.get("kube-system");
        let (answer, _connection) =
            tokio::join!(tokio::time::timeout(Duration::from_secs(60), asked), silent.accept(),);
        assert!(answer.expect("it ends").is_err());
    }
}
