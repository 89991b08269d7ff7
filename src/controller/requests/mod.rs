//! Lets users publish from SQL. It turns the rows of request tables into ClusterPublications and PublicationSets, and writes
//! their outcomes back. Section W of the protocol.
//!
//! Each cluster with request tables has one task. It keeps nothing that a row or an object does not have, so it can be stopped
//! at any point, and is replaced whenever its settings change.

mod answer;
mod expiry;
mod object;
mod poll;
mod reply;
mod spec;
mod tables;
#[cfg(test)]
mod tests;

use super::shared::Shared;
use crate::api::{PublicationCluster, REQUEST_TABLE_LABEL};
use crate::clickhouse::Endpoint;
use crate::cluster_access::discovery;
use crate::cluster_access::{root, status::stage};
use crate::kubernetes::watch::intent_hash;
use futures::future::{join, join_all};
use kube::runtime::reflector::ObjectRef;
use kube::{Resource, ResourceExt};
use object::Requested;
use publication_protocol::driver::bootstrap::Stage;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tables::Replicas;
use tokio::task::JoinHandle;
use tracing::Instrument;

/// How often the caches are compared with the running tasks. That reads memory only.
const TICK: Duration = Duration::from_millis(500);

/// What the task of one cluster works with.
struct Served {
    shared: Arc<Shared>,
    cluster: Arc<PublicationCluster>,
    tables: BTreeMap<String, Table>,
    replicas: Replicas,
    /// Rows without a final outcome at the last poll.
    open: AtomicUsize,
}

/// One request table.
#[derive(Debug, PartialEq, Eq)]
struct Table {
    /// Where its objects are.
    namespace: String,
    /// The index of its access entry. `None` if the entry is gone, and the table still has requests to answer.
    entry: Option<usize>,
}

struct Task {
    served: Arc<Served>,
    handle: JoinHandle<()>,
}

impl Drop for Task {
    fn drop(&mut self) {
        self.handle.abort();
    }
}

/// The predicate of a watch of publications or sets. It also has a changed request answered at once.
pub(super) fn watching<K: Resource>(shared: &Shared) -> impl Fn(&K) -> Option<u64> + Send + use<K> {
    let changed = shared.agenda.request_changed.clone();
    move |object| {
        if object.labels().contains_key(REQUEST_TABLE_LABEL) {
            changed.send_replace(());
        }
        intent_hash(object, None)
    }
}

/// Runs until `stop`.
pub(super) async fn run(shared: Arc<Shared>, stop: impl Future<Output = ()>) {
    tokio::select! {
        () = supervise(&shared) => {}
        () = expiry::of_objects(&shared) => {}
        () = stop => {}
    }
}

async fn supervise(shared: &Arc<Shared>) {
    let mut tasks: HashMap<String, Task> = HashMap::new();
    let (mut changed, mut held) = (shared.agenda.request_changed.subscribe(), Vec::new());
    changed.mark_changed();
    loop {
        tokio::time::sleep(TICK).await;
        if !shared.caches.ready.is_ready() {
            continue;
        }
        if changed.has_changed().unwrap_or(true) || !held.is_empty() {
            changed.mark_unchanged();
            held = Requested::cached(shared).into_iter().filter(Requested::is_held).collect();
        }
        let mut before = std::mem::take(&mut tasks);
        for cluster in shared.caches.clusters.state() {
            let (uid, tables) = (cluster.uid().unwrap_or_default(), tables(&cluster, &held));
            let proven = cluster.status.as_ref().is_some_and(|status| stage(status) == Stage::Proven);
            if tables.is_empty() || !proven {
                tables::report(shared, &cluster, None);
                continue;
            }
            let current = before.remove(&uid).filter(|task| {
                !task.handle.is_finished()
                    && task.served.tables == tables
                    && settings(&task.served.cluster) == settings(&cluster)
            });
            tasks.insert(uid, current.unwrap_or_else(|| start(shared, cluster, tables)));
        }
        before.values().for_each(|ended| tables::report(shared, &ended.served.cluster, None));
        let served = || tasks.values().map(|task| &task.served);
        shared.metrics.requests.set(
            served().map(|served| served.open.load(Ordering::Relaxed)).sum(),
            served().map(|served| served.replicas.unusable()).sum(),
        );
    }
}

/// What a task depends on, besides its tables.
fn settings(cluster: &PublicationCluster) -> (Option<i64>, Option<&String>, bool, Vec<Endpoint>) {
    let root_id = cluster.status.as_ref().and_then(|status| status.control_table_root.as_ref());
    (cluster.metadata.generation, root_id, root(cluster).is_ok(), replicas(cluster))
}

fn replicas(cluster: &PublicationCluster) -> Vec<Endpoint> {
    discovery::endpoints(cluster, &discovery::known(cluster)).unwrap_or_default()
}

fn tables(cluster: &PublicationCluster, held: &[Requested]) -> BTreeMap<String, Table> {
    let unanswered = held.iter().filter(|it| it.whole.is_of(cluster));
    let closed =
        unanswered.map(|it| (it.table().to_owned(), Table { namespace: it.namespace(), entry: None }));
    let configured = cluster.spec.access.iter().enumerate().filter_map(|(at, entry)| {
        let requests = entry.sql_requests.as_ref()?;
        Some((requests.table.clone(), Table { namespace: requests.namespace.clone(), entry: Some(at) }))
    });
    closed.chain(configured).collect()
}

fn start(shared: &Arc<Shared>, cluster: Arc<PublicationCluster>, tables: BTreeMap<String, Table>) -> Task {
    let (span, servers) = (super::log::cluster(&cluster), replicas(&cluster).len());
    let (shared, replicas) = (Arc::clone(shared), Replicas::new(servers));
    let served = Arc::new(Served { shared, cluster, tables, replicas, open: AtomicUsize::new(0) });
    let own = Arc::clone(&served);
    let work = async move {
        join(join_all((0..servers).map(|replica| tables::maintain(&own, replica))), poll::run(&own)).await;
    };
    Task { served, handle: tokio::spawn(work.instrument(span)) }
}

impl Served {
    fn reference(&self) -> ObjectRef<PublicationCluster> {
        ObjectRef::from_obj(self.cluster.as_ref())
    }
}
