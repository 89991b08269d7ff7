//! The background work on a PublicationCluster. It drops retained tables when they expire, watches published tables for
//! drift, repairs swaps whose object is gone, and clears fenced names.
//!
//! It runs beside the cluster's controller, so that a slow replica delays no examination, and nothing due causes a probe.

mod drift;
mod expiry;
mod forgotten;
mod repair;

use super::agenda::{Look, Says, Told};
use super::shared::Shared;
use crate::api::PublicationCluster;
use crate::cluster_access::root;
use crate::kubernetes::events::{self, event};
use expiry::Work;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use kube::runtime::events::{EventType, Recorder, Reporter};
use kube::runtime::reflector::ObjectRef;
use kube::{Resource, ResourceExt};
use publication_protocol::record::Owner;
use publication_protocol::types::identity::RootId;
use std::collections::HashMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;
use tracing::Instrument;

/// How often the clusters are asked whether something is due. That reads memory only.
const TICK: Duration = Duration::from_secs(1);

/// What one round of a cluster leaves to the next.
#[derive(Debug, Default)]
struct State {
    root: Option<RootId>,
    expiry: expiry::Schedule,
    drift: drift::Watch,
}

/// One cluster in the loop.
#[derive(Debug, Default)]
struct Entry {
    /// None while a round is running.
    state: Option<State>,
    looks: Vec<Look>,
    /// For the metrics: targets whose expiry is blocked, and targets that have drifted.
    counts: (usize, usize),
}

/// Runs until `stop` comes to pass and the rounds that are under way have ended.
pub(super) async fn run(shared: Arc<Shared>, stop: impl Future<Output = ()>) {
    let recorder = Recorder::new(shared.client.clone(), Reporter::from("publication-operator"));
    let mut entries: HashMap<String, Entry> = HashMap::new();
    let mut rounds = FuturesUnordered::new();
    let mut tick = tokio::time::interval(TICK);
    tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut stop = std::pin::pin!(stop);
    loop {
        tokio::select! {
            () = &mut stop => break,
            Some((uid, state)) = rounds.next() => {
                put_back(&mut entries, uid, state);
                continue;
            }
            () = shared.agenda.wake.notified() => {}
            _ = tick.tick() => {}
        }
        if !shared.caches.ready.is_ready() {
            continue;
        }
        for (cluster, state, looks) in idle(&shared, &mut entries) {
            rounds.push(caught(&shared, &recorder, cluster, state, looks));
        }
        let counts = entries.values().map(|entry| entry.counts);
        let (blocked, drifted) = counts.fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
        shared.metrics.upkeep(blocked, drifted);
    }
    rounds.count().await;
}

fn put_back(entries: &mut HashMap<String, Entry>, uid: String, state: State) {
    entries.entry(uid).and_modify(|entry| {
        entry.counts = (state.expiry.blocked(), state.drift.drifted());
        entry.state = Some(state);
    });
}

/// The clusters that have no round running, each with its state and with what was asked of it since.
fn idle(
    shared: &Shared,
    entries: &mut HashMap<String, Entry>,
) -> Vec<(Arc<PublicationCluster>, State, Vec<Look>)> {
    let clusters = shared.caches.clusters.state();
    entries.retain(|uid, entry| {
        let exists = clusters.iter().any(|cluster| cluster.metadata.uid.as_ref() == Some(uid));
        if !exists {
            shared.agenda.told.remove(uid);
            entry.state.iter().for_each(|state| state.expiry.log_abandoned());
        }
        exists
    });
    let mut looks = shared.agenda.take_looks();
    let mut idle = Vec::new();
    for cluster in clusters {
        let new = || Entry { state: Some(State::default()), ..Entry::default() };
        let entry = entries.entry(cluster.uid().unwrap_or_default()).or_insert_with(new);
        let reference = ObjectRef::from_obj(cluster.as_ref());
        entry.looks.extend(looks.extract_if(.., |look| look.cluster == reference));
        if let Some(state) = entry.state.take() {
            idle.push((cluster, state, std::mem::take(&mut entry.looks)));
        }
    }
    idle
}

/// A defect that one cluster brings to light must not end the process. The records say what is left to do.
async fn caught(
    shared: &Shared,
    recorder: &Recorder,
    cluster: Arc<PublicationCluster>,
    mut state: State,
    looks: Vec<Look>,
) -> (String, State) {
    let work = round(shared, recorder, &cluster, &mut state, looks).instrument(super::log::cluster(&cluster));
    if AssertUnwindSafe(work).catch_unwind().await.is_err() {
        tracing::error!("the upkeep of a cluster panicked; report this as a bug, with the log lines above");
        state = State { root: state.root, expiry: expiry::Schedule::after_a_pause(), ..State::default() };
    }
    (cluster.uid().unwrap_or_default(), state)
}

async fn round(
    shared: &Shared,
    recorder: &Recorder,
    cluster: &PublicationCluster,
    state: &mut State,
    looks: Vec<Look>,
) {
    let ready = root(cluster);
    if let Ok(root) = ready
        && state.root.replace(root).is_some_and(|before| before != root)
    {
        *state = State { root: Some(root), ..State::default() };
    }
    looks.into_iter().for_each(|look| state.expiry.note(look));
    if let Ok(root) = ready {
        state.expiry.run((shared, recorder), cluster, root).await;
    }
    state.drift.run(shared, cluster, ready.err()).await;
    let (expiry, repair) = (state.expiry.says(Work::Expiry), state.expiry.says(Work::Repair));
    let blocked_repairs = state.expiry.blocked_repairs();
    tell(shared, recorder, cluster, Told { expiry, drift: state.drift.says(), repair, blocked_repairs })
        .await;
}

/// Has the cluster's controller write conditions that have changed, and adds an event for each that is true.
async fn tell(shared: &Shared, recorder: &Recorder, cluster: &PublicationCluster, told: Told) {
    let uid = cluster.uid().unwrap_or_default();
    let before = shared.agenda.told.get(&uid);
    if told == before {
        return;
    }
    shared.agenda.told.set(&uid, told.clone());
    let conditions = cluster.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default();
    for ((kind, says), (_, said)) in told.each().into_iter().zip(before.each()) {
        let shown = conditions.iter().any(|condition| condition.type_ == kind.as_str());
        // Most clusters have none of these conditions, and a reconcile would probe every replica for nothing.
        if says == said || (*says == Says::Nothing && *said == Says::AsBefore && !shown) {
            continue;
        }
        shared.wake.cluster(ObjectRef::from_obj(cluster));
        let Says::This(Some(true), _, message) = says else { continue };
        tracing::warn!(condition = kind.as_str(), "{message}");
        warn(recorder, cluster, kind.as_str(), message).await;
    }
}

async fn warn(recorder: &Recorder, cluster: &PublicationCluster, reason: &str, message: &str) {
    let event = event(EventType::Warning, reason, "Observe", message);
    events::record(recorder, &cluster.object_ref(&()), event).await;
}

/// Whom a record names while a move holds it.
pub(super) fn owner(shared: &Shared, cluster: &PublicationCluster) -> Owner {
    Owner {
        kube_uid: shared.kube_uid.clone(),
        namespace: cluster.namespace().unwrap_or_default(),
        name: cluster.name_any(),
        uid: cluster.uid().unwrap_or_default(),
        created_ms: 0,
    }
}

/// Whether an entry of `spec.access` names the database. The operator has no rights in any other.
fn manages(cluster: &PublicationCluster, database: &str) -> bool {
    cluster.spec.access.iter().flat_map(|rule| &rule.databases).any(|pattern| pattern.matches(database))
}
