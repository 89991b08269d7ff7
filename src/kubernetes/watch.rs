//! Watches of our kinds: pruned stores, and which changes start a pass.

use super::finalizer::{Guarded, has_finalizer};
use super::listed::Listed;
use super::merged::merged;
use super::result;
use super::scope::Scope;
use super::undecodable::Undecodable;
use super::watch_backoff::with_backoff;
use crate::api::tracking::TRACKED_BY;
use crate::api::{
    ClusterPublication, ClusterPublicationStatus, Outcome, PublicationCluster, PublicationVerdict,
};
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use k8s_openapi::NamespaceResourceScope;
use kube::runtime::reflector::{self, Store};
use kube::runtime::{WatchStreamExt, predicates, watcher};
use kube::{Api, Client, Resource, ResourceExt};
use std::collections::hash_map::DefaultHasher;
use std::error::Error;
use std::fmt::Debug;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Objects in one page of a list: each may have a megabyte.
const PAGE_SIZE: u32 = 50;
/// A watch is begun anew so often, from where it was. Of a connection that died without a word nothing else tells.
const WATCH_SECONDS: u32 = 60;

/// What a store need not keep of an object.
pub(crate) trait Pruned: serde::de::DeserializeOwned {
    fn prune(&mut self) {}
}

impl Pruned for PublicationCluster {}
impl Pruned for PublicationVerdict {}
impl Pruned for crate::api::PublicationApproval {}
impl Pruned for crate::api::TablePlacement {}
impl Pruned for crate::api::PublicationPrune {}
impl Pruned for crate::api::TableRebuild {}

impl Pruned for crate::api::PublicationPlan {
    fn prune(&mut self) {
        if let Some(status) = &mut self.status {
            (status.report, status.text) = (None, None);
        }
    }
}

impl Pruned for ClusterPublication {
    /// Of a finished one nothing is read but how and when it ended, and under which control table (B-6). There may be thousands.
    fn prune(&mut self) {
        let outcome = self.status.as_ref().and_then(|it| it.outcome).filter(|_| self.is_finished());
        if prune_metadata(self, outcome) {
            self.status = self.status.take().map(ending);
        }
    }
}

impl Pruned for crate::api::PublicationSet {
    fn prune(&mut self) {
        let outcome = self.status.as_ref().and_then(|it| it.outcome).filter(|_| self.is_finished());
        if !prune_metadata(self, outcome) {
            return;
        }
        let Some(status) = &mut self.status else { return };
        status.conditions = Vec::new();
        status.tables.iter_mut().for_each(|row| row.status = ending(std::mem::take(&mut row.status)));
    }
}

/// It is false for an object that has not finished, or whose whole status is still needed for its annotation (H-4).
fn prune_metadata<K: Guarded>(object: &mut K, outcome: Option<Outcome>) -> bool {
    let Some(outcome) = outcome.filter(|it| !awaits_conclusion(object, Some(*it))) else { return false };
    let is_read = |key: &str| {
        TRACKED_BY.contains(&key) || (key == result::RESULT_ANNOTATION && outcome == Outcome::Failed)
    };
    let annotations = &mut object.meta_mut().annotations;
    annotations.iter_mut().for_each(|all| all.retain(|key, _| is_read(key)));
    annotations.take_if(|all| all.is_empty());
    true
}

/// Whether a publication or a set that is over still has our finalizer, or has failed under a release that did not annotate it.
/// One that succeeded under such a release has used up its candidate name, and so cannot run again.
pub(crate) fn awaits_conclusion<K: Guarded>(object: &K, outcome: Option<Outcome>) -> bool {
    let stays = object.meta().deletion_timestamp.is_none();
    has_finalizer(object) || (stays && outcome == Some(Outcome::Failed) && !result::has_result(object))
}

fn ending(status: ClusterPublicationStatus) -> ClusterPublicationStatus {
    ClusterPublicationStatus {
        outcome: status.outcome,
        phase: status.phase,
        classification: status.classification,
        operation_id: status.operation_id,
        control_table_root: status.control_table_root,
        authority_version: status.authority_version,
        dispatch_time: status.dispatch_time,
        completion_time: status.completion_time,
        approval_digest: status.approval_digest,
        // The object is not removed while it lists a retained table (R-6).
        retained: status.retained,
        ..ClusterPublicationStatus::default()
    }
}

/// A kind that a controller watches.
pub(crate) trait Watched:
    Pruned + Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + Send + Sync + 'static
{
}

impl<K> Watched for K where
    K: Pruned
        + Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Clone
        + Debug
        + Send
        + Sync
        + 'static
{
}

/// A watch that keeps a pruned store and passes on what a person changed: status writes of our own start no pass.
pub(crate) fn changes<K: Watched>(
    (client, scope): (&Client, &Scope),
    writer: reflector::store::Writer<K>,
    undecodable: Undecodable,
    filled: impl Fn() + Send + 'static,
    hash: impl Fn(&K) -> Option<u64> + Send + 'static,
) -> impl futures::Stream<Item = Result<K, watcher::Error>> + Send + 'static {
    let store = writer.as_reader();
    let lists = Arc::new(AtomicU64::new(0));
    let events = events(client, scope, &store, &undecodable, &lists);
    let hash = move |object: &K| {
        let mut hasher = DefaultHasher::new();
        // A new list starts a pass for every object, because a restore of etcd may have taken back only its status.
        (hash(object)?, undecodable.last_version(object), lists.load(Ordering::Relaxed)).hash(&mut hasher);
        Some(hasher.finish())
    };
    events
        .reflect(writer)
        .inspect_ok(move |event| {
            if matches!(event, watcher::Event::InitDone) {
                filled();
            }
        })
        .map_ok(move |event| stored(&store, event))
        .try_flatten()
        .predicate_filter(hash, kube::runtime::PredicateConfig::default())
        // Each watch has its own backoff. The controller's would hold up every other one with it.
        .filter_map(|event| std::future::ready(event.inspect_err(told).ok().map(Ok)))
}

/// A watch that fails is tried again; a person must be able to see why.
fn told(error: &watcher::Error) {
    let chain = std::iter::successors(error.source(), |cause| (*cause).source());
    let causes: Vec<String> = chain.map(ToString::to_string).collect();
    tracing::warn!(error = %error, causes = %causes.join(": "), "a watch failed");
}

/// The events of all watched namespaces. It counts the finished lists in `lists`.
fn events<K: Watched>(
    client: &Client,
    scope: &Scope,
    store: &Store<K>,
    undecodable: &Undecodable,
    lists: &Arc<AtomicU64>,
) -> BoxStream<'static, Result<watcher::Event<K>, watcher::Error>> {
    let watched = |api: Api<Listed<K>>, namespace: Option<String>| {
        let (undecodable, store, lists) = (undecodable.clone(), store.clone(), Arc::clone(lists));
        let config = watcher::Config::default().page_size(PAGE_SIZE).timeout(WATCH_SECONDS);
        with_backoff(move || watcher(api.clone(), config.clone()).boxed())
            .inspect_ok(move |event| {
                if matches!(event, watcher::Event::InitDone) {
                    lists.fetch_add(1, Ordering::Relaxed);
                }
            })
            .try_filter_map(move |event| {
                std::future::ready(Ok(undecodable.decode(event, namespace.as_deref(), &store)))
            })
            .modify(|object| {
                object.managed_fields_mut().clear();
                object.prune();
            })
            .boxed()
    };
    let Some(namespaces) = scope.only() else { return watched(Api::all(client.clone()), None) };
    let source =
        |name: &String| (name.clone(), watched(Api::namespaced(client.clone(), name), Some(name.clone())));
    let undecodable = undecodable.clone();
    merged(namespaces.iter().map(source).collect(), store.clone())
        // An object may have stopped decoding while the first list waited for another namespace.
        .try_filter(move |event| {
            let outdated = matches!(event, watcher::Event::InitApply(object) if undecodable.contains(object));
            std::future::ready(!outdated)
        })
        .boxed()
}

/// Objects that are in the store by now: a pass that an event starts must not read the store as it was before. The
/// objects of a list are in it only at its end.
fn stored<K>(
    store: &Store<K>,
    event: watcher::Event<K>,
) -> impl futures::Stream<Item = Result<K, watcher::Error>> + Send + use<K>
where
    K: Resource<DynamicType = ()> + Clone + Send + Sync + 'static,
{
    let (one, listed) = match event {
        watcher::Event::Apply(object) => (Some(object), Vec::new()),
        watcher::Event::InitDone => (None, store.state()),
        watcher::Event::Init | watcher::Event::InitApply(_) | watcher::Event::Delete(_) => (None, Vec::new()),
    };
    let listed = listed.into_iter().map(|object| object.as_ref().clone());
    futures::stream::iter(one.into_iter().chain(listed).map(Ok))
}

/// What a person can change: spec, annotations, labels, deletion, finalizers.
pub(crate) fn intent_hash<K: Resource>(object: &K, more: Option<&str>) -> Option<u64> {
    let mut hasher = DefaultHasher::new();
    spec_hash(object, more).hash(&mut hasher);
    predicates::finalizers(object).hash(&mut hasher);
    Some(hasher.finish())
}

/// The same without finalizers: ours on a cluster is no reason to examine it again.
pub(crate) fn spec_hash<K: Resource>(object: &K, more: Option<&str>) -> Option<u64> {
    let mut hasher = DefaultHasher::new();
    predicates::generation(object).hash(&mut hasher);
    predicates::annotations(object).hash(&mut hasher);
    predicates::labels(object).hash(&mut hasher);
    object.meta().deletion_timestamp.is_some().hash(&mut hasher);
    more.hash(&mut hasher);
    Some(hasher.finish())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::PublicationCluster;
    use kube::runtime::reflector::ObjectRef;
    use watcher::Event;

    fn cluster(name: &str) -> PublicationCluster {
        let spec = serde_json::json!({
            "clusterName": "main", "controlDatabase": "publication", "members": [],
            "auth": {"secretRef": {"name": "s"}},
        });
        PublicationCluster::new(name, serde_json::from_value(spec).unwrap()).within("platform")
    }

    trait Within {
        fn within(self, namespace: &str) -> Self;
    }

    impl Within for PublicationCluster {
        fn within(mut self, namespace: &str) -> Self {
            self.metadata.namespace = Some(namespace.to_owned());
            self
        }
    }

    /// A blocked object is looked at again in ten minutes: the pass that a change starts must see that change.
    #[tokio::test]
    async fn an_object_is_passed_on_only_when_the_store_has_it() {
        let (store, writer) = reflector::store();
        let events = [
            Event::Init,
            Event::InitApply(cluster("a")),
            Event::InitApply(cluster("b")),
            Event::InitDone,
            Event::Apply(cluster("c")),
            Event::Delete(cluster("c")),
        ];
        let events = futures::stream::iter(events.map(Ok));
        let source = writer.as_reader();
        let passed = events.reflect(writer).map_ok(move |event| stored(&source, event)).try_flatten();
        futures::pin_mut!(passed);
        let mut seen = Vec::new();
        while let Some(Ok(object)) = passed.next().await {
            assert!(store.get(&ObjectRef::from_obj(&object)).is_some(), "{}", object.name_any());
            seen.push(object.name_any());
        }
        seen.sort();
        assert_eq!(seen, ["a", "b", "c"]);
    }

    /// B-6 asks every publication under which root it ever showed a version; an unresolved one is read whole.
    // proves: B-6
    #[test]
    fn of_a_finished_publication_stays_how_it_ended_and_its_witness() {
        let kept = |outcome: &str| {
            let mut object: ClusterPublication = serde_json::from_value(serde_json::json!({
                "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "ClusterPublication",
                "metadata": {"name": "p", "namespace": "shop", "annotations": {"a": "b"}},
                "spec": {
                    "clusterRef": {"name": "analytics"}, "database": "shop", "target": "orders",
                    "candidate": "orders__pub_1", "rows": {"exact": 1},
                },
                "status": {
                    "outcome": outcome, "authorityVersion": 5, "facadeRoot": "r", "operationId": "o",
                    "replicasCommitted": "2/2", "completionTime": "1970-01-12T13:46:40Z",
                },
            }))
            .unwrap();
            object.prune();
            (object.metadata.annotations.is_some(), object.status.unwrap())
        };
        let (annotated, status) = kept("Succeeded");
        assert_eq!((annotated, status.replicas_committed), (false, None));
        assert_eq!((status.authority_version, status.control_table_root.as_deref()), (Some(5), Some("r")));
        assert!(status.outcome.is_some() && status.completion_time.is_some());
        let (annotated, status) = kept("Blocked");
        assert_eq!((annotated, status.replicas_committed.as_deref()), (true, Some("2/2")));
    }
}
