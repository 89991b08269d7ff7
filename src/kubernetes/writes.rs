//! Writes to our own objects. Each may be repeated or lost without harm: none decides anything.
//!
//! A status is written over the object as it was read and over nothing newer but labels and
//! annotations: a worker that lags behind must not take
//! back the witness of another one (C-14) or the root of a control table (B-6), nor call an operation failed that was dispatched
//! meanwhile.

use super::written::Written;
use kube::api::{Patch, PatchParams};
use kube::core::NamespaceResourceScope;
use kube::{Api, Client, Resource, ResourceExt};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::sync::Arc;

pub(crate) const MANAGER: &str = "publication-operator";

/// The request that creates an object. kube's own cannot ask for strict validation, without which an outdated CRD would silently
/// drop a check or the demand for an approval. Each of the `parameters` begins with `&`.
pub(crate) fn strict_post(
    path: &str,
    parameters: &str,
    object: &Value,
) -> http::Result<http::Request<Vec<u8>>> {
    http::Request::post(format!("{path}?fieldValidation=Strict{parameters}"))
        .header(http::header::CONTENT_TYPE, "application/json")
        .body(object.to_string().into_bytes())
}

/// An object as a pass has read it, or written it last.
#[derive(Debug, Clone, Default)]
pub(crate) struct Version {
    last: Arc<Mutex<Last>>,
    written: Arc<Written>,
}

#[derive(Debug, Default)]
struct Last {
    version: Option<String>,
    content: Value,
}

impl Version {
    pub(crate) fn of<K: Resource + Serialize>(object: &K, written: &Arc<Written>) -> Self {
        let last = Last { version: object.meta().resource_version.clone(), content: content(object) };
        Self { last: Arc::new(Mutex::new(last)), written: Arc::clone(written) }
    }

    /// Not even a newer label is written over.
    pub(crate) fn exactly(version: Option<String>, written: &Arc<Written>) -> Self {
        Self {
            last: Arc::new(Mutex::new(Last { version, content: Value::Null })),
            written: Arc::clone(written),
        }
    }

    pub(super) fn get(&self) -> Option<String> {
        self.last.lock().version.clone()
    }

    /// The status as the pass has read it, or written it last.
    pub(super) fn status(&self) -> Value {
        self.last.lock().content["status"].clone()
    }

    pub(super) fn set<K: Resource + Serialize>(&self, object: &K) {
        *self.last.lock() =
            Last { version: object.meta().resource_version.clone(), content: content(object) };
        self.written.note(object);
    }
}

/// All that a pass goes by: not the labels and annotations, which people and tools change at any time.
fn content<K: Serialize>(object: &K) -> Value {
    let mut content = serde_json::to_value(object).unwrap_or_default();
    if let Some(fields) = content.as_object_mut() {
        fields.retain(|name, value| name != "status" || crate::api::is_written(value));
    }
    if let Some(metadata) = content["metadata"].as_object_mut() {
        for field in ["annotations", "labels", "managedFields", "resourceVersion"] {
            metadata.remove(field);
        }
    }
    content
}

/// Server-side apply of a whole status: fields that are no longer said disappear. Over what the pass has read only; a
/// conflict means that there is something newer to look at.
pub(crate) async fn apply_status_over<K, S>(
    client: &Client,
    object: &K,
    status: &S,
    version: &Version,
) -> kube::Result<()>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    K: Clone + DeserializeOwned + Serialize + std::fmt::Debug,
    S: Serialize,
{
    let written = match write_status(client, object, status, version.get()).await {
        Err(conflict) if is_conflict(&conflict) => {
            // A label, say. What this pass has found is not lost for it: some of it no later pass can find.
            let api: Api<K> = Api::namespaced(client.clone(), &object.namespace().unwrap_or_default());
            let Ok(now) = api.get(&object.name_any()).await else { return Err(conflict) };
            if content(&now) != version.last.lock().content {
                return Err(conflict);
            }
            write_status(client, object, status, now.resource_version()).await?
        }
        other => other?,
    };
    version.set(&written);
    Ok(())
}

fn is_conflict(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == 409)
}

/// One attempt, over this version of the object if one is given; the object as it is then.
pub(crate) async fn write_status<K, S>(
    client: &Client,
    object: &K,
    status: &S,
    over: Option<String>,
) -> kube::Result<K>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>
        + Clone
        + DeserializeOwned
        + std::fmt::Debug,
    S: Serialize,
{
    let api: Api<K> = Api::namespaced(client.clone(), &object.namespace().unwrap_or_default());
    let mut patch = json!({
        "apiVersion": K::api_version(&()),
        "kind": K::kind(&()),
        // The UID makes a write to a successor of the same name fail.
        "metadata": {"name": object.name_any(), "uid": object.uid()},
        "status": status,
    });
    if let Some(version) = over {
        patch["metadata"]["resourceVersion"] = version.into();
    }
    let params = PatchParams::apply(MANAGER).force();
    api.patch_status(&object.name_any(), &params, &Patch::Apply(&patch)).await
}

/// Merges these fields into the metadata. It fails on a successor of the same name.
pub(super) async fn patch_metadata<K>(client: &Client, object: &K, mut metadata: Value) -> kube::Result<K>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>
        + Clone
        + DeserializeOwned
        + std::fmt::Debug,
{
    metadata["uid"] = object.uid().into();
    let api: Api<K> = Api::namespaced(client.clone(), &object.namespace().unwrap_or_default());
    api.patch(&object.name_any(), &PatchParams::default(), &Patch::Merge(json!({"metadata": metadata}))).await
}

#[cfg(test)]
#[path = "writes_tests.rs"]
mod tests;
