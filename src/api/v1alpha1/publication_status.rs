//! Status of a `ClusterPublication`: a bounded projection of evidence. It decides nothing.
//!
//! Phases, classifications and states are plain strings: an older operator must be able to read an object that a newer one
//! wrote.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::checks::{ChangeStatus, CheckStatus};
use super::common::ErrorStatus;

/// Progress and result of the publication.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterPublicationStatus {
    /// The `metadata.generation` that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<Outcome>,
    /// Phase of the Keeper record, from `Prepared` to `Completed`. `Released` and `Abandoned` are also final.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub phase: Option<String>,
    /// Summary of the phase, the replicas and the DDL queue, for example `PartialInProgress`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub classification: Option<String>,
    /// Why the classification is unknown or blocked, or why a statement is stuck.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub cause: Option<String>,
    /// Id of the operation. It stays the same across operator restarts and repeated requests for the same publication.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub operation_id: Option<String>,
    /// Digest of the evidence, which a PublicationVerdict must quote.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub evidence_digest: Option<String>,
    /// Digest of the labels, annotations and PublicationCluster when a DROP failed. The operator retries the DROP when they change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub inputs_digest: Option<String>,
    /// Last value of the annotation `clickhouse.dpone.dev/requestedAt` that the operator has handled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub last_handled_requested_at: Option<String>,
    /// A requested retry of a failed cleanup statement that the operator has accepted and not yet sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted_retry: Option<AcceptedRetryStatus>,
    /// Digest of the list of replicas in the Keeper record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub inventory_digest: Option<String>,
    /// Number of statements dispatched for this operation so far.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dispatch_epoch: Option<i64>,
    /// Keeper root id of the control table that holds the record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    #[serde(rename = "facadeRoot")]
    pub control_table_root: Option<String>,
    /// Highest `_version` of the Keeper record seen so far. The operator uses it and `facadeRoot` to detect lost Keeper data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authority_version: Option<i64>,
    /// The old table: first as observed, then as stored in the Keeper record. Absent if the target did not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub predecessor: Option<GenerationStatus>,
    /// The new table: first as observed under the candidate's name, then as stored in the Keeper record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub desired: Option<GenerationStatus>,
    /// The rows of the table or the partitions that a rollback restores, over all shards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_rows: Option<i64>,
    /// The EXCHANGE or RENAME that publishes the new table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub publication: Option<StatementStatus>,
    /// The latest cleanup statement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cleanup: Option<StatementStatus>,
    /// The old tables that the target retained when this publication succeeded, oldest first. The one with this publication's `operationId` is the table that it replaced.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 4))]
    pub retained: Vec<super::RetainedStatus>,
    /// Set when an interrupted swap is being repaired, or was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repair: Option<super::RepairStatus>,
    /// How many of the replicas serve the new table, for example `2/2`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    pub replicas_committed: Option<String>,
    /// State of each replica, ordered by shard and replica number.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub replicas: Vec<ReplicaStatus>,
    /// The tables that materialized views fill from the published one, and that the operator replaces with it. Each comes after those that feed it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub rollups: Vec<super::RollupStatus>,
    /// Result of each check, in the order of `spec.checks`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub checks: Vec<CheckStatus>,
    /// The references from and to the target, those that did not pass first. `Skipped` means that there was nothing to scan.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub references: Vec<CheckStatus>,
    /// How the candidate differs from the live table. Only for a publication with checks or approval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<ChangeStatus>,
    /// Digest of the tables, the candidate's content and the check results, which a PublicationApproval must quote. Absent
    /// until the checks have passed, and if no approval is needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub approval_digest: Option<String>,
    /// Name of the PublicationApproval that the operator accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub approved_by: Option<String>,
    /// Why the publication waits, is blocked or failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorStatus>,
    /// What the publication was waiting for when `admissionDeadlineSeconds` passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waited_for: Option<WaitedForStatus>,
    /// When the operator first saw the object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_time: Option<Time>,
    /// When the publishing statement was dispatched.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dispatch_time: Option<Time>,
    /// When the outcome became final.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub completion_time: Option<Time>,
    /// `Admitted`, `CandidateConverged`, `SlotAcquired`, `Dispatched`, `ReplicasCommitted`, `CleanedUp`, `Succeeded`,
    /// `Ready`, and only while true `Reconciling`, `Stalled`, `DeletionBlocked`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
}

/// A request that is tied to one failed statement, so that it causes one retry even if the operator restarts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AcceptedRetryStatus {
    /// Value of the annotation `clickhouse.dpone.dev/requestedAt`.
    #[schemars(length(max = 256))]
    pub requested_at: String,
    /// The `dispatchEpoch` of the failed statement.
    pub dispatch_epoch: i64,
}

/// The last reason why a publication was not dispatched.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WaitedForStatus {
    /// Error code. Absent if nothing was wrong, for example while another publication went first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub code: Option<String>,
    /// The reason, for a person.
    #[schemars(length(max = 256))]
    pub message: String,
}

/// Result of the publication. `Succeeded` and `Failed` are final. `Blocked` means that the operator stopped for safety, and can still change. Absent while the publication runs or waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::IntoStaticStr)]
pub enum Outcome {
    /// Every replica serves the new table, and the old table is dropped or retained. Final.
    Succeeded,
    /// The publication did not and will not take place. Final.
    Failed,
    /// The operator does nothing more until the evidence changes or a person decides.
    Blocked,
}

/// Identity of one generation of a table.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GenerationStatus {
    /// UUID of the table.
    #[schemars(length(max = 64))]
    pub uuid: String,
    /// Digest of its UUID, engine, schema and replication path.
    #[schemars(length(max = 128))]
    pub digest: String,
}

/// One distributed statement.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatementStatus {
    /// What it does: `Publish`, `Retire` (rename the old table) or `Drop`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub action: Option<String>,
    /// The statement's entry in the distributed DDL queue, once the operator has found it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub entry: Option<String>,
    /// Digest of its normalised query.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub query_digest: Option<String>,
    /// Its result over all replicas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub result: Option<String>,
}

/// Evidence on one replica.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReplicaStatus {
    /// Shard number in `system.clusters`. Absent if the cluster has one shard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<i64>,
    /// Replica number inside its shard.
    pub replica: i64,
    /// Host name in `system.clusters`.
    #[schemars(length(max = 256))]
    pub host: String,
    /// Native port in `system.clusters`.
    pub port: i32,
    /// State of the target and candidate tables on this replica: `Pending`, `Committed`, `Retired`, `Cleaned`, `Unobserved` or `Unknown`.
    #[schemars(length(max = 64))]
    pub state: String,
    /// Result of the publishing statement on this replica: `InProgress`, `TerminalSuccess`, `TerminalFailure` or `Unknown`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub statement: Option<String>,
    /// Error code of ClickHouse, when the publishing statement failed here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exception_code: Option<i32>,
    /// Result of the latest cleanup statement on this replica.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cleanup: Option<ReplicaStatementStatus>,
    /// What is wrong on this replica, in one line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub message: Option<String>,
}

/// A statement of the cleanup on one replica.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReplicaStatementStatus {
    /// `Retire` (rename the old table) or `Drop`.
    #[schemars(length(max = 64))]
    pub action: String,
    /// Its result on this replica.
    #[schemars(length(max = 64))]
    pub result: String,
    /// Error code of ClickHouse, when it failed here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exception_code: Option<i32>,
}
