//! Keeps receipts in the namespace of the PublicationCluster: they outlive the object that they tell of.
//!
//! Nothing depends on them: the log and the cluster's status say what cannot be kept, and the publication ends without it.

use crate::api::tracking::inherited_labels;
use crate::api::{ClusterPublication, PublicationCluster};
use crate::environment::now;
use crate::kubernetes::refused::refusal;
use crate::kubernetes::writes::MANAGER;
use crate::receipts::{config_map, document, list, list_name, listed, name, with};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{DeleteParams, Patch, PatchParams};
use kube::runtime::reflector::{ObjectRef, Store};
use kube::{Api, Client, ResourceExt};
use parking_lot::Mutex;
use publication_protocol::driver::Report;
use publication_protocol::receipt::{Scene, of};
use publication_protocol::record::StoredRecord;
use publication_protocol::types::finding::Finding;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

const OPERATOR_VERSION: &str = env!("CARGO_PKG_VERSION");
/// How long the end of a publication can wait for its receipt.
const WITHIN: Duration = Duration::from_secs(10);
/// Between tries to keep one.
const PAUSES: [Duration; 3] = [Duration::from_millis(300), Duration::from_secs(1), Duration::from_secs(4)];

type Labels = BTreeMap<String, String>;

/// Writes receipts, as many as each PublicationCluster asks to keep.
pub(crate) struct ReceiptStore {
    client: Client,
    clusters: Store<PublicationCluster>,
    turns: Turns,
    /// Why the API server has refused the last receipt of each PublicationCluster, by its UID (O-3).
    refusals: Mutex<HashMap<String, Finding>>,
    /// Has a cluster's status written again.
    wake: Box<dyn Fn(ObjectRef<PublicationCluster>) + Send + Sync>,
}

impl ReceiptStore {
    pub(crate) fn new(
        client: Client,
        clusters: Store<PublicationCluster>,
        wake: impl Fn(ObjectRef<PublicationCluster>) + Send + Sync + 'static,
    ) -> Self {
        Self { client, clusters, turns: Turns::default(), refusals: Mutex::default(), wake: Box::new(wake) }
    }

    pub(crate) fn refusal(&self, cluster_uid: &str) -> Option<Finding> {
        self.refusals.lock().get(cluster_uid).cloned()
    }

    /// Each receipt has its own name in the message, so only the first refusal and its end are news.
    fn note(&self, cluster: &PublicationCluster, result: &kube::Result<()>) {
        let (uid, mut refusals) = (cluster.uid().unwrap_or_default(), self.refusals.lock());
        let is_news = match result.as_ref().map_err(|error| refusal("an audit receipt", error)) {
            Ok(()) => refusals.remove(&uid).is_some(),
            Err(why) => why.is_some_and(|why| refusals.insert(uid, why).is_none()),
        };
        if is_news {
            (self.wake)(ObjectRef::from_obj(cluster));
        }
    }

    /// Of a pass that ended something, if its operation holds the record.
    pub(crate) async fn keep_of_report(&self, object: &ClusterPublication, report: &Report) {
        let own = object.namespace().unwrap_or_default();
        let reference = &object.spec.cluster_ref;
        let (namespace, cluster) = (reference.namespace_or(&own), reference.name.as_str());
        let shown = format!("{namespace}/{cluster}");
        if let Some(scene) = Scene::of_report(report, shown, OPERATOR_VERSION, now().wall_ms) {
            tried(namespace, (WITHIN, &PAUSES), || self.keep((namespace, cluster), scene.clone())).await;
        }
    }

    /// Of a record that a verdict or the upkeep has changed: the publication's object may be gone.
    pub(crate) async fn keep_of_stored(&self, (namespace, cluster): (&str, &str), stored: &StoredRecord) {
        let scene =
            Scene::of_stored(stored, format!("{namespace}/{cluster}"), OPERATOR_VERSION, now().wall_ms);
        tried(namespace, (WITHIN, &PAUSES), || self.keep((namespace, cluster), scene.clone())).await;
    }

    async fn keep(&self, (namespace, cluster): (&str, &str), scene: Scene<'_>) -> kube::Result<()> {
        let found = self.clusters.get(&ObjectRef::<PublicationCluster>::new(cluster).within(namespace));
        let Some(found) = found else { return Ok(()) };
        let max = found.spec.history.receipts_max;
        let Some(max) = usize::try_from(max).ok().filter(|max| *max > 0) else { return Ok(()) };
        let maps: Api<ConfigMap> = Api::namespaced(self.client.clone(), namespace);
        let (own, labels) = (name(&scene.stored.record.operation), inherited_labels(found.as_ref()));
        // The receipt first, then the list, which says what is over the limit: whoever dies between the two does both again.
        let result = async {
            let receipt = self.turns.of(namespace, &own);
            let _one_at_a_time = receipt.writing.lock().await;
            put(&maps, &labels, scene).await?;
            self.turns.of(namespace, &list_name(cluster)).add(own, &maps, (cluster, &labels), max).await
        }
        .await;
        self.note(&found, &result);
        result
    }
}

/// Each ConfigMap is written by one pass at a time.
#[derive(Debug, Default)]
struct Turns(Mutex<HashMap<String, Arc<Turn>>>);

#[derive(Debug, Default)]
struct Turn {
    writing: tokio::sync::Mutex<()>,
    /// For a list: the receipts that wait to be added.
    unlisted: Mutex<Vec<String>>,
}

impl Turns {
    fn of(&self, namespace: &str, map: &str) -> Arc<Turn> {
        let mut all = self.0.lock();
        all.retain(|_, turn| Arc::strong_count(turn) > 1);
        Arc::clone(all.entry(format!("{namespace}/{map}")).or_default())
    }
}

impl Turn {
    /// Adds a receipt to the list, together with all others that wait.
    async fn add(
        &self,
        own: String,
        maps: &Api<ConfigMap>,
        cluster: (&str, &Labels),
        max: usize,
    ) -> kube::Result<()> {
        self.unlisted.lock().push(own);
        let _one_at_a_time = self.writing.lock().await;
        let new = self.unlisted.lock().clone();
        if !new.is_empty() {
            put_into_list(maps, cluster, max, &new).await?;
            self.unlisted.lock().drain(..new.len());
        }
        Ok(())
    }
}

/// Tries again what may pass by itself, for as long as the end of a publication can wait for it.
async fn tried<F>(namespace: &str, (within, pauses): (Duration, &[Duration]), keep: impl Fn() -> F)
where
    F: Future<Output = kube::Result<()>>,
{
    if tokio::time::timeout(within, again(namespace, pauses, keep)).await.is_err() {
        tracing::warn!(
            namespace,
            "the operator could not store the receipt in time; see docs/operations/receipts.md"
        );
    }
}

async fn again<F>(namespace: &str, pauses: &[Duration], keep: impl Fn() -> F)
where
    F: Future<Output = kube::Result<()>>,
{
    let mut pauses = pauses.iter();
    while let Err(error) = keep().await {
        let code = match &error {
            kube::Error::Api(status) => status.code,
            _ => 0,
        };
        // Rights, a namespace that is gone or going, a policy, a document that the API server does not take: these stay.
        let stays = (400..500).contains(&code) && !matches!(code, 408 | 409 | 429);
        let Some(pause) = pauses.next().filter(|_| !stays) else {
            tracing::warn!(
                namespace,
                code,
                "the operator could not store the receipt; see docs/operations/receipts.md"
            );
            return;
        };
        tokio::time::sleep(*pause).await;
    }
}

async fn apply(
    maps: &Api<ConfigMap>,
    name: &str,
    labels: &Labels,
    mut map: serde_json::Value,
) -> kube::Result<()> {
    labels.iter().for_each(|(key, value)| map["metadata"]["labels"][key] = value.as_str().into());
    maps.patch(name, &PatchParams::apply(MANAGER).force(), &Patch::Apply(map)).await.map(drop)
}

async fn put(maps: &Api<ConfigMap>, labels: &Labels, scene: Scene<'_>) -> kube::Result<()> {
    let own = name(&scene.stored.record.operation);
    let earlier = maps.get_opt(&own).await?;
    let earlier = earlier.as_ref().and_then(document);
    let receipt = of(scene, earlier.as_ref());
    if earlier.as_ref() != Some(&receipt) {
        apply(maps, &own, labels, config_map(&receipt)).await?;
    }
    Ok(())
}

/// It also deletes the receipts that are then over the limit.
async fn put_into_list(
    maps: &Api<ConfigMap>,
    (cluster, labels): (&str, &Labels),
    max: usize,
    new: &[String],
) -> kube::Result<()> {
    let before = maps.get_opt(&list_name(cluster)).await?;
    let listed = listed(before.as_ref());
    let (mut names, mut dropped) = (listed.clone(), Vec::new());
    for name in new {
        let (kept, over) = with(names, name, max);
        names = kept;
        dropped.extend(over);
    }
    dropped.retain(|old| !names.contains(old));
    for old in &dropped {
        match maps.delete(old, &DeleteParams::default()).await {
            // Somebody was tidier.
            Err(kube::Error::Api(status)) if status.code == 404 => {}
            Err(error) => return Err(error),
            Ok(_) => {}
        }
    }
    if names != listed {
        apply(maps, &list_name(cluster), labels, list(cluster, &names, before.as_ref())).await?;
    }
    Ok(())
}

#[cfg(test)]
#[path = "store_tests.rs"]
mod tests;
