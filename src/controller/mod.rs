//! The controllers, one for each kind. They observe, let the protocol crate decide, perform, and report in the status. This file
//! starts the process and elects its leader, and `work.rs` starts the controllers.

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
mod work;

pub(crate) use rebuild::last_paused;
pub use rebuild::standalone::StandaloneRebuild;

use crate::kubernetes::crds;
use crate::kubernetes::leader::{Candidacy, Candidate, Term};
use crate::kubernetes::scope::Scope;
use crate::telemetry::census::Census;
use crate::telemetry::health;
use crate::telemetry::metrics::Metrics;
use futures::{FutureExt, future};
use k8s_openapi::api::core::v1::Namespace;
use kube::runtime::reflector;
use kube::{Api, Client, ResourceExt};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use work::{Parts, work};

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
