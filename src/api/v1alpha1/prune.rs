//! `PublicationPrune`: an author's request to list or to drop leftover candidates.

// Clippy compares the arguments of all printcolumn(...) lists with each other.
#![allow(clippy::duplicated_attributes)]

use super::{ClusterRef, rules};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Tables in one request and in one answer.
pub(crate) const PRUNE_TABLES_MAX: usize = 100;
pub(crate) const PRUNE_REASON_BYTES_MAX: usize = 512;

/// The candidates to list or to drop. Immutable.
#[derive(Clone, Debug, Serialize, Deserialize, CustomResource, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[kube(
    group = "clickhouse.dpone.dev",
    version = "v1alpha1",
    kind = "PublicationPrune",
    plural = "publicationprunes",
    shortname = "pubprune",
    namespaced,
    status = "PublicationPruneStatus",
    doc = "Asks the operator to list the leftover candidates of a database, or to drop some of them. The operator answers once. The command `prune` creates and deletes it.",
    printcolumn(name = "Database", type_ = "string", json_path = ".spec.database"),
    printcolumn(name = "Completed", type_ = "date", json_path = ".status.completionTime"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[x_kube(validation = rules::immutable("spec", "create a new PublicationPrune"))]
pub(crate) struct PublicationPruneSpec {
    /// The PublicationCluster. Its `access` must let this namespace publish to the database.
    pub cluster_ref: ClusterRef,
    /// Database of the candidates.
    #[schemars(length(min = 1, max = 200))]
    pub database: String,
    /// Only the candidates of this table. Defaults to all tables.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    pub target: Option<String>,
    /// A table that has changed within this time is kept. If no failed publication names the table, at least an hour applies.
    #[schemars(range(min = 0))]
    pub min_age_seconds: i64,
    /// The tables to drop, as an earlier answer listed them. Without any, the operator only lists.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = PRUNE_TABLES_MAX))]
    pub drop: Vec<PinnedTable>,
}

/// One table, by name and identity.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct PinnedTable {
    /// Name of the table.
    #[schemars(length(min = 1, max = 256))]
    pub name: String,
    /// Its UUIDs. The table is kept if a replica has another one under this name.
    #[schemars(length(min = 1, max = 64), inner(length(max = 36)))]
    pub uuids: Vec<String>,
}

/// The operator's answer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PublicationPruneStatus {
    /// When the operator began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_time: Option<Time>,
    /// When the answer was complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub completion_time: Option<Time>,
    /// Why the operator could not list the candidates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = PRUNE_REASON_BYTES_MAX))]
    pub error: Option<String>,
    /// The candidates, or the tables of `spec.drop` that the operator has dealt with.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = PRUNE_TABLES_MAX))]
    pub tables: Vec<PrunedTable>,
    /// How many more candidates there are than `tables` can hold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub omitted: Option<i64>,
}

/// One candidate.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PrunedTable {
    /// Name of the table.
    #[schemars(length(max = 256))]
    pub name: String,
    /// Its UUIDs. A table that was not created `ON CLUSTER` has several.
    #[schemars(length(max = 64), inner(length(max = 36)))]
    pub uuids: Vec<String>,
    /// Its size, on all replicas together.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<i64>,
    /// Time since it was created or altered, or got its newest part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age_seconds: Option<i64>,
    /// Whether the table is unused, kept or dropped.
    pub state: PruneState,
    /// Why it is kept, or what is unfinished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = PRUNE_REASON_BYTES_MAX))]
    pub reason: Option<String>,
}

/// `Unused` can be dropped, and `Kept` cannot. `Dropping` has not finished, and the operator continues. `Gone` had lost its name before the operator came to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub(crate) enum PruneState {
    Unused,
    Kept,
    Dropping,
    Dropped,
    Gone,
}
