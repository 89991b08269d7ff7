//! Kubernetes objects that are created unless they exist. They are untyped, so a field that this build does not know is kept.

use crate::presentation::text::causes;
use k8s_openapi::api::core::v1::Namespace;
use kube::api::{ApiResource, DynamicObject, PostParams};
use kube::{Api, Client, Resource, ResourceExt};
use serde_json::{Value, json};
use std::fmt;

/// The namespace of the PublicationCluster.
pub(super) struct Home {
    pub(super) client: Client,
    pub(super) namespace: String,
}

pub(super) struct Object {
    api: Api<DynamicObject>,
    kind: String,
    object: DynamicObject,
    /// The plan names these additions to an object that exists.
    added: Vec<String>,
}

impl Home {
    /// The stored object of this name, or else a new one with these fields.
    pub(super) async fn object<K: Resource<DynamicType = ()>>(
        &self,
        name: &str,
        fields: Value,
    ) -> Result<Object, String> {
        let resource = ApiResource::erase::<K>(&());
        let api = Api::namespaced_with(self.client.clone(), &self.namespace, &resource);
        let object = DynamicObject::new(name, &resource).within(&self.namespace).data(fields);
        let mut found = Object { api, kind: resource.kind, object, added: Vec::new() };
        match found.api.get(name).await {
            Ok(stored) => found.object = stored,
            Err(kube::Error::Api(status)) if status.code == 404 => {}
            Err(error) => return Err(found.failed("read", &error)),
        }
        Ok(found)
    }

    /// The namespace, if it is known to be missing. The platform team may lack the right to read it.
    pub(super) async fn missing_namespace(&self, name: &str) -> Option<Object> {
        let resource = ApiResource::erase::<Namespace>(&());
        let api: Api<DynamicObject> = Api::all_with(self.client.clone(), &resource);
        let object = DynamicObject::new(name, &resource).data(json!({}));
        let is_missing = matches!(api.get_opt(name).await, Ok(None));
        is_missing.then_some(Object { api, kind: resource.kind, object, added: Vec::new() })
    }
}

impl Object {
    pub(super) fn is_new(&self) -> bool {
        self.object.metadata.uid.is_none()
    }

    /// Everything but the kind and the metadata.
    pub(super) fn fields(&self) -> &Value {
        &self.object.data
    }

    pub(super) fn add(&mut self, what: String, change: impl FnOnce(&mut Value)) {
        change(&mut self.object.data);
        self.added.push(what);
    }

    /// Its line in the plan.
    pub(super) fn step(&self) -> String {
        match self.added.as_slice() {
            _ if self.is_new() => format!("create {self}"),
            [] => format!("keep   {self}"),
            added => format!("change {self}: add {}", added.join(", ")),
        }
    }

    /// It fails if somebody else has created or changed the object since it was read.
    pub(super) async fn write(&self, how: &PostParams) -> Result<(), String> {
        if self.is_new() {
            self.api.create(how, &self.object).await.map_err(|error| self.failed("create", &error))?;
        } else if !self.added.is_empty() {
            let replaced = self.api.replace(&self.object.name_any(), how, &self.object).await;
            replaced.map_err(|error| self.failed("change", &error))?;
        }
        Ok(())
    }

    fn failed(&self, verb: &str, error: &kube::Error) -> String {
        let why = match error {
            kube::Error::Api(status) => status.message.clone(),
            other => causes(other),
        };
        format!("cannot {verb} the {self}: {why}")
    }
}

impl fmt::Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let namespace = self.object.namespace().map(|name| name + "/").unwrap_or_default();
        write!(f, "{} {namespace}{}", self.kind, self.object.name_any())
    }
}
