//! Our kinds, read as plain JSON: what a user sees, not what our types make of it.

use std::sync::PoisonError;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::BoxStream;
use kube::api::{
    ApiResource, DeleteParams, DynamicObject, GroupVersionKind, ListParams, Patch, PatchParams, WatchEvent,
};
use kube::api::{PostParams, WatchParams};
use kube::{Api, ResourceExt};
use serde_json::Value;

use super::ControlPlane;
use crate::error::{Context, Result};
use crate::poll::{Seen, eventually};

/// A look at an object lasts this long; shorter than `eventually` allows, so that it tells what it saw.
const LOOK_S: u32 = 5;

pub const GROUP: &str = "clickhouse.dpone.dev";
const VERSION: &str = "v1alpha1";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Placement,
    Publication,
    Cluster,
    Verdict,
    Approval,
    Plan,
    Prune,
    Rebuild,
    Set,
}

impl Kind {
    fn resource(self) -> ApiResource {
        let (kind, plural) = match self {
            Self::Placement => ("TablePlacement", "tableplacements"),
            Self::Publication => ("ClusterPublication", "clusterpublications"),
            Self::Cluster => ("PublicationCluster", "publicationclusters"),
            Self::Verdict => ("PublicationVerdict", "publicationverdicts"),
            Self::Approval => ("PublicationApproval", "publicationapprovals"),
            Self::Plan => ("PublicationPlan", "publicationplans"),
            Self::Prune => ("PublicationPrune", "publicationprunes"),
            Self::Rebuild => ("TableRebuild", "tablerebuilds"),
            Self::Set => ("PublicationSet", "publicationsets"),
        };
        ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(GROUP, VERSION, kind), plural)
    }
}

impl ControlPlane {
    pub fn api(&self, kind: Kind, namespace: &str) -> Api<DynamicObject> {
        Api::namespaced_with(self.client(), namespace, &kind.resource())
    }

    pub async fn object(&self, kind: Kind, namespace: &str, name: &str) -> Result<Option<Value>> {
        let what = format!("get {kind:?} {namespace}/{name}");
        let found = self.api(kind, namespace).get_opt(name).await.context(what.clone())?;
        found.map(|object| serde_json::to_value(object).context(what)).transpose()
    }

    /// Creates from JSON (with `generateName` if it says so) and gives the object as stored.
    pub async fn create(&self, kind: Kind, namespace: &str, object: Value) -> Result<Value> {
        let what = format!("create {kind:?} in {namespace}");
        let object: DynamicObject = serde_json::from_value(object).context(what.clone())?;
        let made = self.api(kind, namespace).create(&PostParams::default(), &object).await;
        serde_json::to_value(made.context(what.clone())?).context(what)
    }

    /// Server-side apply of an object of any kind, as `kubectl apply --server-side` does it, and under
    /// its name: what kubectl applies later is no conflict.
    pub async fn apply(&self, object: &Value) -> Result<()> {
        let what = format!("apply {} {}", object["kind"], object["metadata"]["name"]);
        let object: DynamicObject = serde_json::from_value(object.clone()).context(what.clone())?;
        let types = object.types.clone().context("apiVersion and kind")?;
        let resource = ApiResource::from_gvk(&GroupVersionKind::try_from(&types).context(what.clone())?);
        let api: Api<DynamicObject> = match object.namespace() {
            Some(namespace) => Api::namespaced_with(self.client(), &namespace, &resource),
            None => Api::all_with(self.client(), &resource),
        };
        let params = PatchParams::apply("kubectl").force().validation_strict();
        api.patch(&object.name_any(), &params, &Patch::Apply(&object)).await.map(|_| ()).context(what)
    }

    pub async fn merge_patch(&self, kind: Kind, namespace: &str, name: &str, patch: &Value) -> Result<()> {
        let api = self.api(kind, namespace);
        let what = format!("patch {kind:?} {namespace}/{name}");
        api.patch(name, &PatchParams::default(), &Patch::Merge(patch)).await.map(|_| ()).context(what)
    }

    /// Asks for deletion; `wait_gone` tells when finalizers are through.
    pub async fn delete(&self, kind: Kind, namespace: &str, name: &str) -> Result<()> {
        let api = self.api(kind, namespace);
        let what = format!("delete {kind:?} {namespace}/{name}");
        api.delete(name, &DeleteParams::default()).await.map(|_| ()).context(what)
    }

    /// Takes every publication away, whatever the operator holds it for: left standing, it would be looked at for ever.
    pub async fn forget_publications(&self) -> Result<()> {
        self.forget(Kind::Placement).await?;
        self.forget(Kind::Rebuild).await?;
        self.forget(Kind::Publication).await?;
        self.forget(Kind::Set).await
    }

    async fn forget(&self, kind: Kind) -> Result<()> {
        let what = "forget publications";
        let unless_gone = |result: kube::Result<()>| match result {
            Err(kube::Error::Api(status)) if status.is_not_found() => Ok(()),
            other => other.context(what),
        };
        let free = Patch::Merge(serde_json::json!({"metadata": {"finalizers": null}}));
        let all: Api<DynamicObject> = Api::all_with(self.client(), &kind.resource());
        for object in all.list(&ListParams::default()).await.context(what)? {
            let (namespace, name) = (object.namespace().unwrap_or_default(), object.name_any());
            let api = self.api(kind, &namespace);
            // In this order: to what is being deleted no finalizer can be added.
            unless_gone(api.delete(&name, &DeleteParams::default()).await.map(|_| ()))?;
            unless_gone(api.patch(&name, &PatchParams::default(), &free).await.map(|_| ()))?;
        }
        Ok(())
    }

    pub async fn wait_gone(&self, kind: Kind, namespace: &str, name: &str, within: Duration) -> Result<()> {
        eventually(within, &format!("{kind:?} {namespace}/{name} is gone"), || async {
            let found = self.object(kind, namespace, name).await?;
            Ok(found.map_or(Seen::Done(()), |object| Seen::not_yet(&object["status"])))
        })
        .await
    }

    /// Waits until `found` gives a value for a state of the object; a failure prints the last status.
    pub async fn wait_for<T>(
        &self,
        kind: Kind,
        namespace: &str,
        name: &str,
        within: Duration,
        what: &str,
        found: impl FnMut(&Value) -> Option<T> + Send,
    ) -> Result<T> {
        let what = format!("{kind:?} {namespace}/{name}: {what}");
        // Each look borrows the closure only after its answer is there.
        let found = std::sync::Mutex::new(found);
        eventually(within, &what, || async {
            // Read first: a watch may begin with a state older than the caller's last write.
            let Some(mut object) = self.object(kind, namespace, name).await? else {
                return Ok(Seen::not_yet("no such object"));
            };
            let version = object["metadata"]["resourceVersion"].as_str().unwrap_or_default();
            let mut states = self.states(kind, namespace, name, version, LOOK_S).await?;
            loop {
                if let Some(hit) = (*found.lock().unwrap_or_else(PoisonError::into_inner))(&object) {
                    return Ok(Seen::Done(hit));
                }
                match states.next().await {
                    Some(next) => object = next?,
                    None => return Ok(Seen::not_yet(&object["status"])),
                }
            }
        })
        .await
    }

    /// Each state of one object from now on, as the API server tells it: no state is missed.
    pub async fn watch(
        &self,
        kind: Kind,
        namespace: &str,
        name: &str,
    ) -> Result<BoxStream<'static, Result<Value>>> {
        self.watch_since(kind, namespace, name, "0").await
    }

    /// The same from a [`Self::version`] of a moment ago.
    pub async fn watch_since(
        &self,
        kind: Kind,
        namespace: &str,
        name: &str,
        version: &str,
    ) -> Result<BoxStream<'static, Result<Value>>> {
        self.states(kind, namespace, name, version, 290).await
    }

    /// The present `resourceVersion` of a kind's objects.
    pub async fn version(&self, kind: Kind, namespace: &str) -> Result<String> {
        let what = format!("version of {kind:?}");
        let list = self.api(kind, namespace).list(&ListParams::default().limit(1)).await.context(&what)?;
        list.metadata.resource_version.context(what)
    }

    /// From this version on, for this many seconds.
    async fn states(
        &self,
        kind: Kind,
        namespace: &str,
        name: &str,
        version: &str,
        seconds: u32,
    ) -> Result<BoxStream<'static, Result<Value>>> {
        let params = WatchParams::default().fields(&format!("metadata.name={name}")).timeout(seconds);
        let api = self.api(kind, namespace);
        let stream = api.watch(&params, version).await.context(format!("watch {kind:?}"))?;
        Ok(stream
            .filter_map(|event| async {
                match event {
                    Ok(WatchEvent::Added(o) | WatchEvent::Modified(o) | WatchEvent::Deleted(o)) => {
                        let what = format!("watched {}", o.name_any());
                        Some(serde_json::to_value(o).context(what))
                    }
                    Ok(WatchEvent::Bookmark(_)) => None,
                    Ok(WatchEvent::Error(e)) => Some(Err(e).context("watch")),
                    Err(e) => Some(Err(e).context("watch")),
                }
            })
            .boxed())
    }
}
