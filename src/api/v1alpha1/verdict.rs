//! `PublicationVerdict`: a person's decision on a slot that cannot go on by itself (protocol J).

// Clippy compares the arguments of all printcolumn(...) lists with each other.
#![allow(clippy::duplicated_attributes)]

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::common::LocalClusterRef;
use super::rules;

/// A decision on the slot of one target. It names the slot, not the publication object. Immutable.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[kube(
    group = "clickhouse.dpone.dev",
    version = "v1alpha1",
    kind = "PublicationVerdict",
    plural = "publicationverdicts",
    shortname = "pubv",
    category = "publication",
    namespaced,
    status = "PublicationVerdictStatus",
    derive = "PartialEq",
    doc = "A person's decision that resolves a blocked publication. The operator applies it only if the evidence is unchanged. Only Finish, Revert and AllowUnreachable make it change a table.",
    printcolumn(name = "Decision", type_ = "string", json_path = ".spec.decision"),
    printcolumn(name = "Database", type_ = "string", json_path = ".spec.database"),
    printcolumn(name = "Target", type_ = "string", json_path = ".spec.target"),
    printcolumn(
        name = "Applied",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Applied")].status"#
    ),
    printcolumn(
        name = "Refused",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Refused")].reason"#
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Operation", type_ = "string", json_path = ".spec.operationId", priority = 1)
)]
#[x_kube(validation = rules::immutable("spec", "create a new PublicationVerdict with the changed values"))]
#[x_kube(validation = Rule::new(
    "has(self.database) == has(self.target) && has(self.target) == has(self.operationId)"
).message(
    "spec: database, target and operationId identify the Keeper record together: set all three, or none (Rebound only)"
))]
#[x_kube(validation = Rule::new("self.decision == 'Rebound' || has(self.database) || has(self.target) || has(self.operationId)").message(
    "spec: every decision except Rebound needs database, target and operationId (J-1): copy them from the publication's status"
))]
#[x_kube(validation = Rule::new("(self.decision == 'NameCleared') == has(self.name)").field_path(".name").message(
    "name: is required for decision NameCleared and not allowed otherwise (J-3): set it to the fenced name, or remove it"
))]
#[x_kube(validation = Rule::new("(self.decision == 'Rebound') == has(self.inventoryDigest)").field_path(".inventoryDigest").message(
    "inventoryDigest: is required for decision Rebound and not allowed otherwise (J-4): copy it from the PublicationCluster's status, or remove it"
))]
pub struct PublicationVerdictSpec {
    /// The PublicationCluster, in the same namespace.
    pub cluster_ref: LocalClusterRef,
    /// Database of the target table. Set it with `target` and `operationId`, or omit all three for a Rebound of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    pub database: Option<String>,
    /// Table whose Keeper record this verdict applies to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    pub target: Option<String>,
    /// Id of the operation that holds the Keeper record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128))]
    pub operation_id: Option<String>,
    /// `Finish` or `Revert`: the operator repairs an interrupted swap, so that every replica serves the new or the old table.
    /// `Committed`: the publication took place. `NotApplied`: it did not, and never will. `NameCleared`: no delayed statement
    /// can rename the fenced table any more. `Rebound`: the replicas changed permanently. `Rebaselined`: the tables are
    /// unchanged, but ClickHouse prints their definitions differently. `PlacementFinalized`: a former holder of a placed table
    /// is gone for good. `AllowUnreachable`: the rollback with this `operationId` may start without the replicas that do not respond.
    pub decision: Decision,
    /// The fenced table name to clear (NameCleared only).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 256))]
    pub name: Option<String>,
    /// Digest of the new list of replicas (Rebound only).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128))]
    #[x_kube(validation = rules::digest("inventoryDigest", "the PublicationCluster's status"))]
    pub inventory_digest: Option<String>,
    /// Digest of the evidence that you reviewed. If the evidence has changed, the verdict is refused with VERDICT_STALE.
    #[schemars(length(min = 1, max = 128))]
    #[x_kube(validation = rules::digest("evidenceDigest", "the publication's status or from `inspect`"))]
    pub evidence_digest: String,
    /// Why you made this decision, for later audits.
    #[schemars(length(min = 1, max = 1024))]
    pub reason: String,
}

/// What a person decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::IntoStaticStr)]
pub enum Decision {
    /// The publication took place: every replica serves the new table (J-2).
    Committed,
    /// The publication did not take place and never will (J-2).
    NotApplied,
    /// No delayed statement can rename the fenced table any more (J-3).
    NameCleared,
    /// Replicas were permanently replaced, added or removed (J-4).
    Rebound,
    /// The tables are the same, only their textual digests differ (J-5).
    Rebaselined,
    /// Repair an interrupted swap, so that every replica serves the new table (Q-1).
    Finish,
    /// Repair an interrupted swap, so that every replica serves the old table (Q-1).
    Revert,
    /// Give up the former holders of a placed table that do not respond (V-2).
    PlacementFinalized,
    /// Let a rollback start without the replicas that do not respond (X-4).
    AllowUnreachable,
}

impl PublicationVerdict {
    /// A new verdict, which the API server names.
    pub(crate) fn unnamed(spec: PublicationVerdictSpec) -> Self {
        let mut verdict = Self::new("", spec);
        verdict.metadata.name = None;
        verdict.metadata.generate_name = Some("verdict-".to_owned());
        verdict
    }
}

/// Whether the operator applied the verdict.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct PublicationVerdictStatus {
    /// The `metadata.generation` that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Applied` or `Refused`, with the reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
}
