//! Creates, reads and deletes the publications, sets and rebuilds of a run.

use super::rules::status::Status;
use super::rules::verdict::{Step, Verdict};
use crate::api::{ClusterPublication, ClusterRef, PublicationCluster, PublicationSet, TableRebuild};
use crate::kubernetes::writes::strict_post;
use crate::presentation::text::causes;
use kube::api::{ApiResource, DeleteParams, DynamicObject, ListParams, Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use serde::Deserialize;
use serde_json::{Value, json};

/// The name of each object begins with it, and so does that of a rebuild's publication.
pub(super) const NAME_PREFIX: &str = "certify-";

#[derive(Debug, Clone, Copy, strum::Display)]
pub(super) enum Kind {
    TableRebuild,
    PublicationSet,
    ClusterPublication,
}

impl Kind {
    /// In the order of the cleanup: a rebuild has to end before its publication is deleted.
    pub(super) const ALL: [Self; 3] = [Self::TableRebuild, Self::PublicationSet, Self::ClusterPublication];

    fn resource(self) -> ApiResource {
        match self {
            Self::TableRebuild => ApiResource::erase::<TableRebuild>(&()),
            Self::PublicationSet => ApiResource::erase::<PublicationSet>(&()),
            Self::ClusterPublication => ApiResource::erase::<ClusterPublication>(&()),
        }
    }
}

pub(super) struct Object {
    api: Api<DynamicObject>,
    name: String,
    /// It has the kind, the namespace and the name.
    pub shown: String,
}

impl Object {
    /// Gives the status, once it describes the present spec.
    pub(super) async fn status(&self) -> Step<Option<Status>> {
        let object = self.api.get(&self.name).await?;
        Ok(Some(status(&object)).filter(|it| it.observed_generation == object.metadata.generation))
    }

    pub(super) async fn resume(&self) -> Step {
        let patch = Patch::Merge(json!({"spec": {"suspend": false}}));
        self.api.patch(&self.name, &PatchParams::default(), &patch).await?;
        Ok(())
    }

    pub(super) async fn delete(&self) -> Step {
        match self.api.delete(&self.name, &DeleteParams::default()).await {
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
            deleted => Ok(deleted.map(drop)?),
        }
    }
}

fn status(object: &DynamicObject) -> Status {
    Status::deserialize(&object.data["status"]).unwrap_or_default()
}

pub(crate) struct Objects {
    pub client: Client,
    pub namespace: String,
    pub cluster: ClusterRef,
}

impl Objects {
    /// The namespace of the PublicationCluster.
    pub(super) fn home(&self) -> &str {
        self.cluster.namespace_or(&self.namespace)
    }

    pub(crate) fn shown_cluster(&self) -> String {
        format!("{}/{}", self.home(), self.cluster.name)
    }

    /// The author's role alone may not read it.
    pub(super) async fn platform(&self) -> Option<PublicationCluster> {
        Api::namespaced(self.client.clone(), self.home()).get(&self.cluster.name).await.ok()
    }

    pub(super) async fn create(&self, kind: Kind, name: &str, mut spec: Value) -> Step<Object> {
        let (resource, object) = (kind.resource(), self.object(kind, &self.namespace, name));
        spec["clusterRef"] = json!(self.cluster);
        let manifest = json!({"apiVersion": resource.api_version, "kind": resource.kind, "metadata": {"name": name}, "spec": spec});
        let request =
            strict_post(object.api.resource_url(), "", &manifest).map_err(kube::Error::HttpError)?;
        match self.client.request::<Value>(request).await {
            // A missing right, a quota, a policy, or a CRD that is missing or too old.
            Err(kube::Error::Api(status)) if matches!(status.code, 400 | 403 | 404 | 422) => {
                Err(Verdict::skipped(format!("the API server refused the {kind}: {}", status.message)))
            }
            created => Ok(created.map(|_| object)?),
        }
    }

    /// Fails if a cleanup could not see the objects of this namespace.
    pub(super) async fn check_visible(&self, namespace: &str) -> Step {
        for kind in Kind::ALL {
            self.list(kind, namespace, "", &[]).await?;
        }
        Ok(())
    }

    /// Lists the objects of `certify` that would publish one of these tables on this cluster.
    pub(super) async fn list(
        &self,
        kind: Kind,
        namespace: &str,
        database: &str,
        targets: &[String],
    ) -> Step<Vec<(Object, Status)>> {
        let api = Api::<DynamicObject>::namespaced_with(self.client.clone(), namespace, &kind.resource());
        let all = match api.list(&ListParams::default()).await {
            Err(kube::Error::Api(status)) if status.code == 404 => Vec::new(),
            listed => listed?.items,
        };
        let is_target =
            |it: &Value| it["database"] == database && targets.iter().any(|name| it["target"] == *name);
        let is_ours = |object: &&DynamicObject| {
            let spec = &object.data["spec"];
            let cluster = ClusterRef::deserialize(&spec["clusterRef"]).unwrap_or_default();
            object.name_any().starts_with(NAME_PREFIX)
                && (cluster.namespace_or(namespace), &cluster.name) == (self.home(), &self.cluster.name)
                && spec["tables"].as_array().map_or_else(|| is_target(spec), |all| all.iter().all(is_target))
        };
        Ok(all
            .iter()
            .filter(is_ours)
            .map(|it| (self.object(kind, namespace, &it.name_any()), status(it)))
            .collect())
    }

    fn object(&self, kind: Kind, namespace: &str, name: &str) -> Object {
        Object {
            api: Api::namespaced_with(self.client.clone(), namespace, &kind.resource()),
            name: name.to_owned(),
            shown: format!("{kind} {namespace}/{name}"),
        }
    }
}

impl From<kube::Error> for Verdict {
    fn from(error: kube::Error) -> Self {
        let why = if let kube::Error::Api(status) = &error { status.message.clone() } else { causes(&error) };
        Self::unknown(format!("a request to the API server failed: {why}"))
    }
}
