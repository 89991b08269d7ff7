//! `TablePlacement`: which replicas hold one table (V-1).

// Clippy compares the arguments of all printcolumn(...) lists with each other.
#![allow(clippy::duplicated_attributes)]

use super::common::{ErrorStatus, LocalClusterRef};
use super::rules;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Annotation on a `TablePlacement`: asks to drop its surplus copies. The value is [`TablePlacement::reclaim_request`]. The
/// operator removes the annotation when no surplus copy is left.
pub(crate) const RECLAIM_ANNOTATION: &str = "clickhouse.dpone.dev/reclaim";

/// Finalizer of a `TablePlacement`, only while its transition is open.
pub(crate) const TRANSITION_FINALIZER: &str = "clickhouse.dpone.dev/transition";

/// The replicas that are to hold one table.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[kube(
    group = "clickhouse.dpone.dev",
    version = "v1alpha1",
    kind = "TablePlacement",
    plural = "tableplacements",
    shortname = "tpl",
    category = "publication",
    namespaced,
    status = "TablePlacementStatus",
    derive = "PartialEq",
    doc = "The replicas that hold one replicated table. The operator adds and removes copies while the table is in use. Deleting the object moves no data.",
    printcolumn(name = "Database", type_ = "string", json_path = ".spec.database"),
    printcolumn(name = "Table", type_ = "string", json_path = ".spec.table"),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#
    ),
    printcolumn(
        name = "Status",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].reason"#
    ),
    printcolumn(name = "Transition", type_ = "boolean", json_path = ".status.transition"),
    printcolumn(name = "To fetch", type_ = "integer", json_path = ".status.bytesToFetch"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Holders", type_ = "string", json_path = ".status.holders", priority = 1),
    printcolumn(name = "Surplus", type_ = "string", json_path = ".status.surplus", priority = 1)
)]
#[x_kube(validation = Rule::new("has(self.replication) != has(self.members)").message(
    "spec: set exactly one of replication and members (V-1): a number of copies per shard, or the replicas by name"
))]
pub struct TablePlacementSpec {
    /// The PublicationCluster, in the same namespace. Immutable.
    #[x_kube(validation = rules::immutable("clusterRef", "create another TablePlacement"))]
    pub cluster_ref: LocalClusterRef,
    /// Database of the table. It must use the `Atomic` engine. Immutable.
    #[schemars(length(min = 1, max = 200))]
    #[x_kube(validation = rules::printable("database"))]
    #[x_kube(validation = rules::immutable("database", "create another TablePlacement"))]
    pub database: String,
    /// A table of the ReplicatedMergeTree family. Name the local table, not a Distributed one. Immutable.
    #[schemars(length(min = 1, max = 200))]
    #[x_kube(validation = rules::printable("table"))]
    #[x_kube(validation = rules::immutable("table", "create another TablePlacement"))]
    pub table: String,
    /// Copies per shard. The operator prefers the replicas that have the table. A shard with fewer replicas uses all of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self >= 1").message(
        "replication: must be at least 1 (V-1): a placement never drops the last copy of a table"
    ))]
    pub replication: Option<i32>,
    /// The replicas that hold the table, at least one in each shard. Write each as `host:port`, with the host name and native
    /// port of `system.clusters`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64), inner(length(min = 3, max = 300)))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    #[serde(rename = "members")]
    pub replicas: Option<Vec<String>>,
    /// When copies on other replicas are dropped. `Manual` (the default): after `kubectl publication reclaim`. `Automatic`: as
    /// soon as every holder has the data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reclaim: Option<Reclaim>,
}

/// When surplus copies are dropped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Reclaim {
    /// On request.
    #[default]
    Manual,
    /// As soon as every holder has the data.
    Automatic,
}

/// Where the table is, and where it is going. Replicas are named as in `spec.members`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct TablePlacementStatus {
    /// The `metadata.generation` that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready`, and `Reconciling` or `Stalled` while they are true.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
    /// The replicas that serve the table now, surplus ones included.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 300)))]
    pub holders: Vec<String>,
    /// The replicas that the spec selects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 300)))]
    pub wanted: Vec<String>,
    /// The replicas that have a copy and are not wanted. A reclaim drops their copies.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 300)))]
    pub surplus: Vec<String>,
    /// Whether a transition is open. Publications of the table wait meanwhile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transition: Option<bool>,
    /// Bytes that the new replicas still have to fetch, in total.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes_to_fetch: Option<i64>,
    /// Id of the open transition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub operation_id: Option<String>,
    /// For a `PlacementFinalized` verdict. It is set while a former holder does not respond.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub evidence_digest: Option<String>,
    /// Why the operator cannot go on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorStatus>,
}

impl TablePlacement {
    /// The value of [`RECLAIM_ANNOTATION`] that asks for a reclaim. It stops counting when the spec changes.
    pub(crate) fn reclaim_request(&self) -> String {
        let uid = self.metadata.uid.as_deref().unwrap_or_default();
        format!("{uid}/{}", self.metadata.generation.unwrap_or_default())
    }

    /// Whether surplus copies are to be dropped now.
    pub fn reclaims(&self) -> bool {
        let requested = self.metadata.annotations.as_ref().and_then(|all| all.get(RECLAIM_ANNOTATION));
        self.spec.reclaim == Some(Reclaim::Automatic) || requested == Some(&self.reclaim_request())
    }

    /// Whether the finalizer of an open transition is set.
    pub(crate) fn is_held(&self) -> bool {
        self.metadata.finalizers.iter().flatten().any(|finalizer| finalizer == TRANSITION_FINALIZER)
    }

    /// V-1: of two objects for one table, the one with the lower rank counts. That is the older one. Creation times count whole
    /// seconds, and within one second the object that is already at work goes first.
    pub(crate) fn rank(&self) -> impl Ord + use<> {
        let is_new = self.status.as_ref().is_none_or(|status| status.wanted.is_empty()) && !self.is_held();
        let metadata = &self.metadata;
        (metadata.creation_timestamp.clone(), is_new, metadata.namespace.clone(), metadata.name.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    // proves: V-1
    #[test]
    fn of_objects_created_in_one_second_exactly_one_counts() {
        let rank = |name: &str, second: u8, finalizers: &[&str]| {
            let created = format!("2026-01-01T00:00:0{second}Z");
            let object = json!({
                "metadata": {"name": name, "creationTimestamp": created, "finalizers": finalizers},
                "spec": {"clusterRef": {"name": "analytics"}, "database": "shop", "table": "archive"},
            });
            serde_json::from_value::<TablePlacement>(object).unwrap().rank()
        };
        assert!(rank("a", 1, &[]) < rank("b", 1, &[]));
        assert!(rank("b", 1, &[TRANSITION_FINALIZER]) < rank("a", 1, &[]));
        assert!(rank("b", 0, &[]) < rank("a", 1, &[TRANSITION_FINALIZER]));
    }
}
