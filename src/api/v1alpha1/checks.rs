//! Checks and approval: what an author asks for, what the platform allows, and what the status shows (R-1 to R-4).

use super::common::SecretRef;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A test of the candidate that runs inside ClickHouse before the swap.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new(
    "[has(self.unique), has(self.notNull), has(self.maxShrinkPercent), has(self.schema), has(self.replicasAgree), has(self.sql)].exists_one(set, set)"
).message(
    "checks: each check must have exactly one of unique, notNull, maxShrinkPercent, schema, replicasAgree and sql: split it into several checks"
))]
pub struct Check {
    /// Name of the check in the status and the receipt.
    #[schemars(length(min = 1, max = 63), regex(pattern = r"^[A-Za-z0-9][A-Za-z0-9_.-]*$"))]
    pub name: String,
    /// No two rows may have the same values in these columns, on any shard. NULLs count as equal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 32), inner(length(min = 1, max = 200)))]
    pub unique: Option<Vec<String>>,
    /// No row may have a NULL in these columns.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 32), inner(length(min = 1, max = 200)))]
    pub not_null: Option<Vec<String>>,
    /// The candidate may have at most this many percent fewer rows than the live table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 100))]
    pub max_shrink_percent: Option<i64>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schema: Option<SchemaCheck>,
    /// The replicas of each shard must have the same rows, by checksum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self").message("replicasAgree: must be true: remove the check if you do not want it"))]
    pub replicas_agree: Option<bool>,
    /// A SELECT that must return no rows. It runs on each shard as the platform's `checkUser`, and can name the tables as
    /// `{candidate:Identifier}` and `{target:Identifier}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 8192))]
    pub sql: Option<String>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub severity: Option<CheckSeverity>,
}

/// `Compatible`: the candidate must keep every column of the live table with its type. `Identical`: it must have the same
/// columns in the same order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SchemaCheck {
    /// Columns may be added.
    Compatible,
    /// Nothing may differ.
    Identical,
}

/// `Error` (the default) blocks the publication when the check finds something. `Warn` only reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum CheckSeverity {
    /// Blocks.
    Error,
    /// Reports.
    Warn,
}

/// When a publication waits for a PublicationApproval: `None` (the default), `Required`, or `OnWarning` if a check warns. The
/// strictest setting of the publication and its access entries applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ApprovalPolicy {
    /// Never.
    None,
    /// Always.
    Required,
    /// When a check with `severity: Warn` finds something.
    OnWarning,
}

/// Limits of the checks on one cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CheckLimits {
    /// Longest time that one check may run. Defaults to 300.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 86_400))]
    pub timeout_seconds: Option<i64>,
    /// Most memory that one check, or one statement of a rebuild, may use on one server. Defaults to 2 GiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 16_777_216))]
    pub max_memory_bytes: Option<i64>,
    /// How many publications may run a check at the same time. Defaults to 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 256))]
    pub max_concurrent: Option<i64>,
}

/// The ClickHouse user that runs authors' SQL.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CheckUser {
    /// Secret with the keys `username` and `password`, in the namespace of this PublicationCluster.
    pub secret_ref: SecretRef,
}

/// The result of one check. It never contains row values or SQL text.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CheckStatus {
    /// Name of the check.
    #[schemars(length(max = 63))]
    pub name: String,
    /// `Running`, `Passed`, `Warned`, `Failed` or `NotRun`.
    #[schemars(length(max = 64))]
    pub result: String,
    /// How many rows, columns or replicas the check found. Absent if it found none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count: Option<i64>,
    /// What the count means, or why the check could not run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub message: Option<String>,
}

/// How the candidate differs from the live table.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ChangeStatus {
    /// Rows of the candidate.
    pub rows: i64,
    /// Rows stored in the live table. Absent if it does not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_rows: Option<i64>,
    /// Columns that only the candidate has. A long list ends with the number of further columns.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(max = 128)))]
    pub added_columns: Vec<String>,
    /// Columns that only the live table has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(max = 128)))]
    pub removed_columns: Vec<String>,
    /// Columns whose type differs, with both types.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(max = 128)))]
    pub changed_columns: Vec<String>,
}
