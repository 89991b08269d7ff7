//! `PublicationSet`: several tables that are published together or not at all (S-1 to S-6).

// Clippy compares the arguments of all printcolumn(...) lists with each other.
#![allow(clippy::duplicated_attributes)]

use super::{
    ApprovalPolicy, Check, ClusterPublicationStatus, ClusterRef, DistributeBy, ErrorStatus, Outcome,
    PartitionId, PublicationRisk, Reference, Restore, Retain, RowExpectation, WaitedForStatus, rules,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One publication of several tables. Immutable: to try again, create another object.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[kube(
    group = "clickhouse.dpone.dev",
    version = "v1alpha1",
    kind = "PublicationSet",
    plural = "publicationsets",
    shortname = "pubs",
    category = "publication",
    namespaced,
    status = "PublicationSetStatus",
    derive = "PartialEq",
    doc = "Replaces several tables of one ClickHouse cluster: in the end all of them are new, or none is. Runs once, like a Job.",
    printcolumn(name = "Outcome", type_ = "string", json_path = ".status.outcome"),
    printcolumn(name = "Tables", type_ = "string", json_path = ".status.tablesCommitted"),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].reason"#
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Error", type_ = "string", json_path = ".status.error.code", priority = 1)
)]
#[x_kube(validation = rules::immutable("spec", "create a new PublicationSet with the changed values"))]
pub struct PublicationSetSpec {
    /// The PublicationCluster to publish on.
    pub cluster_ref: ClusterRef,
    /// The tables, each target once. An item has the fields and rules of a ClusterPublication's `spec`, except for the fields that the set has itself.
    #[schemars(length(min = 1, max = 32))]
    pub tables: Vec<SetTable>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval: Option<ApprovalPolicy>,
    /// Keeps the old tables for a rollback. Defaults to `retain` of each table's access entry, or else to that of a ClusterPublication.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retain: Option<Retain>,
    /// Id of the run that requests the set. Sets in one namespace with the same id and the same tables in the same order are one
    /// operation, which runs once. Defaults to the object's UID.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 256))]
    #[x_kube(validation = rules::printable("invocationId"))]
    pub invocation_id: Option<String>,
    /// The set fails if the operator has not committed to it this many seconds after the object was created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 2_592_000))]
    pub admission_deadline_seconds: Option<i64>,
}

/// One table of a set. The CRD takes the schema of these fields from the ClusterPublication.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SetTable {
    pub database: String,
    pub target: String,
    pub candidate: String,
    pub rows: RowExpectation,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub partitions: Vec<PartitionId>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub empty_partitions: Vec<PartitionId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<Restore>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub discard_writes: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accept: Vec<PublicationRisk>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub distribute_by: Option<DistributeBy>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<Check>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub references: Option<Vec<Reference>>,
}

/// Progress and result of the set.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct PublicationSetStatus {
    /// The `metadata.generation` that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<Outcome>,
    /// How many of the tables are new on every replica, for example `3/3`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    pub tables_committed: Option<String>,
    /// One row for each table, in the order of `spec.tables`: `database`, `target`, and the fields of a ClusterPublication's `status`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub tables: Vec<SetTableStatus>,
    /// The tables that materialized views fill from the published ones, and that the operator replaces with them. Each comes after those that feed it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub rollups: Vec<super::RollupStatus>,
    /// Digest of all tables, their content and their check results, which a PublicationApproval must quote. Absent until every
    /// check has passed, and if no approval is needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub approval_digest: Option<String>,
    /// Name of the PublicationApproval that the operator accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub approved_by: Option<String>,
    /// Why the set waits, is blocked or failed. The message begins with the table, if the reason is about one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorStatus>,
    /// What the set was waiting for when `admissionDeadlineSeconds` passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waited_for: Option<WaitedForStatus>,
    /// When the operator first saw the object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_time: Option<Time>,
    /// When the first publishing statement was dispatched.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dispatch_time: Option<Time>,
    /// When the outcome became final.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub completion_time: Option<Time>,
    /// The conditions of a ClusterPublication. One from `Admitted` to `CleanedUp` is true when it is true of every table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
}

/// Progress of one table.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SetTableStatus {
    /// Database of the table.
    #[schemars(length(max = 200))]
    pub database: String,
    /// Name of the table that readers query.
    #[schemars(length(max = 200))]
    pub target: String,
    /// What a ClusterPublication of this table would show.
    #[serde(flatten)]
    pub status: ClusterPublicationStatus,
}
