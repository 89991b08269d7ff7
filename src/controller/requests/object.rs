//! The Kubernetes object of a request, of either kind.

use super::spec::Spec;
use crate::api::tracking::inherited_labels;
use crate::api::{
    ClusterPublication, FINALIZER, GROUP, PublicationCluster, PublicationSet, REQUEST_TABLE_LABEL, VERSION,
    WITHDRAWN_LABEL, Word,
};
use crate::clickhouse::requests::RequestRow;
use crate::controller::shared::Shared;
use crate::kubernetes::writes::{MANAGER, strict_post};
use kube::api::{ApiResource, DeleteParams, DynamicObject, Patch, PatchParams, Preconditions};
use kube::runtime::reflector::ObjectRef;
use kube::{Api, Client, ResourceExt};
use publication_protocol::types::canonical::Canonical;
use publication_protocol::types::text::printable;
use serde_json::{Value, json};
use std::sync::Arc;

/// Keeps the object, and so its outcome, until the row has that outcome.
const REQUEST_FINALIZER: &str = "clickhouse.dpone.dev/request";
/// The digest of the spec's text, because a second INSERT replaces the spec in the row.
const SPEC_LABEL: &str = "clickhouse.dpone.dev/request-spec";
const ID_ANNOTATION: &str = "clickhouse.dpone.dev/request-id";
const NAME_PREFIX: &str = "sql-";

/// W-2: the name and the `invocationId` of a row's object.
pub(super) fn name(cluster: &ObjectRef<PublicationCluster>, row: &RequestRow) -> String {
    let of_cluster = Canonical::new("request/v1").maybe(cluster.namespace.as_deref()).text(&cluster.name);
    format!("{NAME_PREFIX}{:.32}", of_cluster.text(&row.table).text(&row.key).digest().to_string())
}

/// A ClusterPublication, or a PublicationSet seen as publications.
#[derive(Debug, Clone)]
pub(super) struct Requested {
    pub(super) whole: Arc<ClusterPublication>,
    pub(super) tables: Vec<Arc<ClusterPublication>>,
}

impl From<Arc<ClusterPublication>> for Requested {
    fn from(whole: Arc<ClusterPublication>) -> Self {
        Self { tables: vec![Arc::clone(&whole)], whole }
    }
}

impl From<&PublicationSet> for Requested {
    fn from(set: &PublicationSet) -> Self {
        // Unlike a table's view, its row in the status has the table's own outcome.
        let mut tables = set.tables();
        for (table, row) in tables.iter_mut().zip(set.status.iter().flat_map(|status| &status.tables)) {
            table.status = Some(row.status.clone());
        }
        Self { whole: Arc::new(set.as_whole()), tables: tables.into_iter().map(Arc::new).collect() }
    }
}

fn is_requested(object: &ClusterPublication) -> bool {
    let name = object.metadata.name.as_ref().filter(|name| name.starts_with(NAME_PREFIX));
    object.request_table().is_some() && name.is_some() && object.spec.invocation_id.as_ref() == name
}

fn resource(is_set: bool) -> ApiResource {
    if is_set {
        ApiResource::erase::<PublicationSet>(&())
    } else {
        ApiResource::erase::<ClusterPublication>(&())
    }
}

impl Requested {
    /// Every object in the caches that the operator has created for a request. A finished one has lost its messages there.
    pub(super) fn cached(shared: &Shared) -> Vec<Self> {
        let publications = shared.caches.publications.state().into_iter().filter(|it| is_requested(it));
        let sets = shared.caches.sets.all().into_iter().filter(|viewed| is_requested(&viewed.whole));
        let sets = sets.map(|it| Self { whole: Arc::new(it.whole.clone()), tables: it.tables.clone() });
        publications.map(Self::from).chain(sets).collect()
    }

    /// The version that the caches have under this name.
    pub(super) fn cached_version(shared: &Shared, namespace: &str, name: &str) -> Option<String> {
        match shared.caches.publications.get(&ObjectRef::new(name).within(namespace)) {
            Some(publication) => publication.resource_version(),
            None => shared.caches.sets.get(namespace, name)?.resource_version(),
        }
    }

    /// What the API server has under this name, whoever made it.
    pub(super) async fn get(client: &Client, namespace: &str, name: &str) -> kube::Result<Option<Self>> {
        let publications = Api::<ClusterPublication>::namespaced(client.clone(), namespace);
        let sets = Api::<PublicationSet>::namespaced(client.clone(), namespace);
        let (publication, set) = futures::try_join!(publications.get_opt(name), sets.get_opt(name))?;
        Ok(publication.map(|it| Arc::new(it).into()).or_else(|| set.as_ref().map(Self::from)))
    }

    /// Creates the object. That of a withdrawn row is withdrawn from its start, and takes the name from any create that is
    /// still on its way.
    pub(super) async fn create(
        client: &Client,
        cluster: &PublicationCluster,
        (namespace, name): (&str, &str),
        row: &RequestRow,
        spec: &Spec,
    ) -> kube::Result<()> {
        let resource = resource(spec.is_set());
        let mut object = json!({
            "apiVersion": resource.api_version, "kind": resource.kind, "spec": spec.json(),
            "metadata": {
                "name": name, "finalizers": [FINALIZER, REQUEST_FINALIZER],
                "labels": {REQUEST_TABLE_LABEL: row.table, SPEC_LABEL: row.spec_digest},
                "annotations": {ID_ANNOTATION: printable(&row.id(), 256)},
            },
        });
        for (key, value) in inherited_labels(cluster) {
            object["metadata"]["labels"][key] = value.into();
        }
        if row.withdraw {
            object["metadata"]["labels"][WITHDRAWN_LABEL] = "true".into();
        }
        let path = format!("/apis/{GROUP}/{VERSION}/namespaces/{namespace}/{}", resource.plural);
        let request = strict_post(&path, &format!("&fieldManager={MANAGER}"), &object)
            .map_err(kube::Error::HttpError)?;
        client.request::<Value>(request).await.map(drop)
    }

    pub(super) fn namespace(&self) -> String {
        self.whole.namespace().unwrap_or_default()
    }

    pub(super) fn table(&self) -> &str {
        self.whole.request_table().unwrap_or_default()
    }

    /// Whether the operator has created it for this row's id.
    pub(super) fn is_for(&self, cluster: &PublicationCluster, row: &RequestRow) -> bool {
        is_requested(&self.whole) && self.whole.is_of(cluster) && self.table() == row.table
    }

    /// Whether the row has the text that the object was made from.
    pub(super) fn has_text_of(&self, row: &RequestRow) -> bool {
        self.whole.labels().get(SPEC_LABEL) == Some(&row.spec_digest)
    }

    /// H-2: whether it only reports what an earlier object of the same id has published.
    pub(super) fn is_repetition(&self) -> bool {
        let statuses = self.tables.iter().chain([&self.whole]).filter_map(|table| table.status.as_ref());
        statuses.flat_map(|status| &status.conditions).any(|it| it.reason == Word::AlreadyPublished.as_str())
    }

    /// Whether its row may still need its outcome.
    pub(super) fn is_held(&self) -> bool {
        self.whole.finalizers().iter().any(|finalizer| finalizer == REQUEST_FINALIZER)
    }

    /// Whether it was deleted and given up without an outcome: by the orphan annotation, or by removing its finalizer.
    pub(super) fn is_abandoned(&self) -> bool {
        let guarded = self.whole.finalizers().iter().any(|finalizer| finalizer == FINALIZER);
        self.whole.is_deleted() && !guarded && !self.whole.is_finished()
    }

    fn api(&self, client: &Client) -> Api<DynamicObject> {
        Api::namespaced_with(client.clone(), &self.namespace(), &resource(self.whole.is_of_set()))
    }

    async fn patch(&self, client: &Client, mut metadata: Value) -> kube::Result<()> {
        metadata["uid"] = json!(self.whole.stored_ref().uid);
        let patch = Patch::Merge(json!({ "metadata": metadata }));
        self.api(client).patch(&self.whole.name_any(), &PatchParams::default(), &patch).await.map(drop)
    }

    /// The publication's own controller then fails it, unless its statement was sent.
    pub(super) async fn withdraw(&self, client: &Client) -> kube::Result<()> {
        if self.whole.is_finished() || self.whole.is_called_off() {
            return Ok(());
        }
        self.patch(client, json!({"labels": {WITHDRAWN_LABEL: "true"}})).await
    }

    /// Removes the finalizer of [`Self::is_held`].
    pub(super) async fn release(&self, client: &Client) -> kube::Result<()> {
        let others: Vec<_> = self.whole.finalizers().iter().filter(|it| *it != REQUEST_FINALIZER).collect();
        self.patch(client, json!({"finalizers": others, "resourceVersion": self.whole.resource_version()}))
            .await
    }

    pub(super) async fn delete(&self, client: &Client) -> kube::Result<()> {
        let preconditions = Some(Preconditions { uid: self.whole.stored_ref().uid, resource_version: None });
        let params = DeleteParams { preconditions, ..DeleteParams::default() };
        self.api(client).delete(&self.whole.name_any(), &params).await.map(drop)
    }
}
