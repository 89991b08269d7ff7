//! The Lease in Kubernetes. Each write goes over a version that was read, and over nothing newer.

use super::election::Seen;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams, PostParams};
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, json};

/// One Lease, and what we write into it.
#[derive(Debug)]
pub(super) struct LeaseObject {
    api: Api<Lease>,
    name: String,
    me: String,
}

impl LeaseObject {
    pub(super) fn new(client: Client, namespace: &str, name: &str, me: &str) -> Self {
        let (name, me) = (name.to_owned(), me.to_owned());
        Self { api: Api::namespaced(client, namespace), name, me }
    }

    pub(super) async fn read(&self) -> kube::Result<Option<Seen>> {
        Ok(self.api.get_opt(&self.name).await?.map(seen))
    }

    pub(super) async fn create(&self, lease_ms: u64) -> kube::Result<Seen> {
        let lease = json!({
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": {"name": self.name},
            "spec": self.held(0, false, lease_ms),
        });
        let lease = serde_json::from_value(lease).map_err(kube::Error::SerdeError)?;
        self.api.create(&PostParams::default(), &lease).await.map(seen)
    }

    pub(super) async fn write(
        &self,
        over: &str,
        transitions: i32,
        renews: bool,
        lease_ms: u64,
    ) -> kube::Result<Seen> {
        self.patch(over, &self.held(transitions, renews, lease_ms)).await
    }

    /// Nobody holds it: the next one need not wait.
    pub(super) async fn release(&self, over: &str) -> kube::Result<Seen> {
        self.patch(over, &json!({"holderIdentity": null, "leaseDurationSeconds": 1, "renewTime": present()}))
            .await
    }

    async fn patch(&self, over: &str, spec: &Value) -> kube::Result<Seen> {
        let patch = Patch::Merge(json!({"metadata": {"resourceVersion": over}, "spec": spec}));
        self.api.patch(&self.name, &PatchParams::default(), &patch).await.map(seen)
    }

    /// Times are for people to read.
    fn held(&self, transitions: i32, renews: bool, lease_ms: u64) -> Value {
        let mut spec = json!({
            "holderIdentity": self.me,
            "leaseDurationSeconds": lease_ms / 1000,
            "leaseTransitions": transitions,
            "renewTime": present(),
        });
        if !renews {
            spec["acquireTime"] = spec["renewTime"].clone();
        }
        spec
    }
}

fn present() -> MicroTime {
    MicroTime(Timestamp::now())
}

fn seen(lease: Lease) -> Seen {
    let version = lease.resource_version().unwrap_or_default();
    let spec = lease.spec.unwrap_or_default();
    Seen {
        version,
        holder: spec.holder_identity.filter(|holder| !holder.is_empty()),
        mark: spec.renew_time.map(|time| time.0.to_string()).unwrap_or_default(),
        lease_ms: spec.lease_duration_seconds.and_then(|s| u64::try_from(s).ok()).map(|s| s * 1000),
        transitions: spec.lease_transitions.unwrap_or_default(),
    }
}
