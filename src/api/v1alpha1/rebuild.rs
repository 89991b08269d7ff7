//! `TableRebuild`: copies a table that takes inserts into a new definition, and switches to it (Y).

// Clippy compares the arguments of all printcolumn(...) lists with each other.
#![allow(clippy::duplicated_attributes)]

use super::{
    ApprovalPolicy, Check, ClusterRef, ErrorStatus, Outcome, RebuildProgress, RebuildSize, RebuildVolume,
    Retain, rules,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The object stays until the tables have their settings back.
pub(crate) const REBUILD_FINALIZER: &str = "clickhouse.dpone.dev/rebuild";
pub(crate) const REBUILD_WRITERS_MAX: usize = 16;
pub(crate) const REBUILD_COPIES_MAX: usize = 64;
pub(crate) const REBUILD_VOLUMES_MAX: usize = 8;
pub(crate) const REBUILD_CHANGES_MAX: usize = 64;
pub(crate) const REBUILD_CHANGE_BYTES_MAX: usize = 1024;

/// One rebuild. `suspend`, `cutover`, `maxPauseSeconds`, `maxBytesPerSecond`, `maxChunkRows`, `maxThreads`, `accept` and `backfill.keepPartitions` can be changed while it runs. Delete the object to cancel it.
#[derive(Clone, Debug, Default, Serialize, Deserialize, CustomResource, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[kube(
    group = "clickhouse.dpone.dev",
    version = "v1alpha1",
    kind = "TableRebuild",
    plural = "tablerebuilds",
    shortname = "trebuild",
    category = "publication",
    namespaced,
    status = "TableRebuildStatus",
    validation = Rule::new(
        "!has(self.spec.replicate) || !has(self.status) || !has(self.status.outcome) || self.status.outcome != 'Succeeded' || has(self.status.replicated)"
    ).message("status: this operator ignores spec.replicate, so nothing was replicated (Y-21): upgrade the operator"),
    doc = "Copies a table that takes inserts into an empty table with another definition, pauses the inserts briefly, and publishes the new table. Runs once, like a Job.",
    printcolumn(name = "Target", type_ = "string", json_path = ".spec.target"),
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Outcome", type_ = "string", json_path = ".status.outcome"),
    printcolumn(name = "Left", type_ = "integer", json_path = ".status.rowsLeft"),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].reason"#
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Progress", type_ = "string", json_path = ".status.progress.summary"),
    printcolumn(name = "ETA", type_ = "string", json_path = ".status.progress.timeLeft")
)]
#[x_kube(validation = Rule::new(
    "self.clusterRef == oldSelf.clusterRef && self.database == oldSelf.database && self.target == oldSelf.target && \
     (!has(self.candidate) || !has(oldSelf.candidate) || self.candidate == oldSelf.candidate) && \
     [has(self.candidate), has(self.definition), has(self.approval), has(self.dropColumns), has(self.columns), has(self.checks), has(self.retain), has(self.backfill), has(self.rebalance), has(self.where), has(self.replicate), has(self.toTable)] == \
     [has(oldSelf.candidate), has(oldSelf.definition), has(oldSelf.approval), has(oldSelf.dropColumns), has(oldSelf.columns), has(oldSelf.checks), has(oldSelf.retain), has(oldSelf.backfill), has(oldSelf.rebalance), has(oldSelf.where), has(oldSelf.replicate), has(oldSelf.toTable)]"
).message(
    "spec: only suspend, cutover, maxPauseSeconds, maxBytesPerSecond, maxChunkRows, maxThreads, accept and backfill.keepPartitions can change: create a new TableRebuild for the rest"
))]
#[x_kube(validation = Rule::new(
    "has(self.candidate) ? !has(self.definition) : has(self.definition) || has(self.backfill) || has(self.rebalance) || has(self.where) || has(self.replicate) || has(self.toTable)"
).field_path(".definition").message(
    "definition: a rebuild needs exactly one new table (Y-16): give either definition, or a candidate that you have created"
))]
#[x_kube(validation = Rule::new("!has(self.candidate) || self.candidate.startsWith(self.target + '__pub_')").field_path(".candidate").message(
    "candidate: must begin with the target's name followed by '__pub_' (A-8): create the empty table as TARGET__pub_SUFFIX"
))]
#[x_kube(validation = Rule::new("!has(self.retain) || self.retain.seconds > 0").field_path(".retain").message(
    "retain: a rebuild keeps the table that it replaces (Y-8): give at least 1 second, or omit retain"
))]
#[x_kube(validation = Rule::new("!has(self.backfill) || !(has(self.rebalance) || has(self.columns))").field_path(".backfill").message(
    "backfill: the views give the rows their values and their shard (Y-12): leave out columns and rebalance"
))]
#[x_kube(validation = Rule::new("!has(self.where) || !has(self.rebalance)").field_path(".where").message(
    "where: a rebalance moves every row (Y-18): leave out where, and filter the rows with a rebuild of its own"
))]
#[x_kube(validation = Rule::new(
    "!has(self.replicate) || !(has(self.definition) || has(self.columns) || has(self.dropColumns) || has(self.where) || has(self.backfill) || has(self.rebalance))"
).field_path(".replicate").message(
    "replicate: nothing else changes (Y-21): leave out definition, columns, dropColumns, where, backfill and rebalance, and give those a rebuild of their own"
))]
#[x_kube(validation = Rule::new("!has(self.toTable) || !(has(self.candidate) || has(self.columns))").field_path(".toTable").message(
    "toTable: the table does not exist yet (Y-23): leave out candidate and columns, and use definition"
))]
#[x_kube(validation = Rule::new("!has(self.where) || !has(self.backfill) || !(has(self.backfill.views) || has(self.backfill.undo))").field_path(".where").message(
    "where: a new query selects its own rows (Y-22): leave out where, and put the condition into the query"
))]
pub(crate) struct TableRebuildSpec {
    /// The PublicationCluster. The access entry of this namespace and database must have a `rebuildUser`.
    pub cluster_ref: ClusterRef,
    /// Database of both tables.
    #[schemars(length(min = 1, max = 200))]
    pub database: String,
    /// The table that takes the inserts. On shards, the local table.
    #[schemars(length(min = 1, max = 200))]
    pub target: String,
    /// If `target` is a materialized view without `TO`: the name of a new table, which first gets the view's rows and becomes its `TO` table.
    /// The rest of the spec then applies to that table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 150))]
    #[x_kube(validation = rules::immutable("toTable", "create a new TableRebuild"))]
    pub to_table: Option<String>,
    /// The new table, which the `rebuildUser` creates. What is left out stays as the target has it. With `backfill`, `rebalance` or `replicate`, none is needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = rules::immutable("definition", "create a new TableRebuild"))]
    #[x_kube(validation = Rule::new("!has(self.sql) || !(has(self.orderBy) || has(self.partitionBy) || has(self.engine))").message(
        "definition: sql describes the whole table: leave out orderBy, partitionBy and engine"
    ))]
    pub definition: Option<RebuildDefinition>,
    /// Instead of `definition`: an empty table that you have created on every replica, named `<target>__pub_<suffix>`. Columns are matched by name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    pub candidate: Option<String>,
    /// The columns of the target that the candidate lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256), inner(length(min = 1, max = 200)))]
    #[x_kube(validation = rules::immutable("dropColumns", "create a new TableRebuild"))]
    pub drop_columns: Vec<String>,
    /// Values for columns of the candidate, each a deterministic SQL expression over the target's row, such as `ended: "ifNull(ended, 0)"`.
    /// The result is cast to the column's type, also where that changes it. It may read a dictionary. It needs `candidate`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 256, "additionalProperties" = {"type": "string", "minLength": 1, "maxLength": 4096}))]
    #[x_kube(validation = rules::immutable("columns", "create a new TableRebuild"))]
    pub columns: BTreeMap<String, String>,
    /// Copies only the rows for which this deterministic condition holds, such as `at >= '2026-01-01'`. It does not apply after the switch.
    /// It needs `LostHistory` in `accept`, except in a backfill, where it selects the rows of the sources.
    #[serde(default, rename = "where", skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 4096))]
    #[x_kube(validation = rules::immutable("where", "create a new TableRebuild"))]
    pub filter: Option<String>,
    /// Fills the candidate from the materialized views that write to the target, instead of from the target's rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("has(self.views) == has(oldSelf.views) && has(self.undo) == has(oldSelf.undo)").message(
        "backfill: only keepPartitions can change: create a new TableRebuild for the rest"
    ))]
    #[x_kube(validation = Rule::new("!(has(self.views) && has(self.undo))").message(
        "backfill: undo takes the earlier queries (Y-22): leave out views"
    ))]
    pub backfill: Option<Backfill>,
    /// Sends each row to the shard that a Distributed table selects. It needs `MixedReads` in `accept`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = rules::immutable("rebalance", "create a new TableRebuild"))]
    pub rebalance: Option<Rebalance>,
    /// Gives each shard one replicated table with the rows of all its plain copies. Write it as `replicate: {}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replicate: Option<Replicate>,
    /// If the switch has not begun this long after inserts were paused, the operator lets them in again and tries later. Defaults to 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 600))]
    pub max_pause_seconds: Option<i64>,
    /// Limits the uncompressed bytes that the copy, the scans and the comparison read on each shard, such as `100Mi`. A change applies from the next statement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new(
        "type(self) == int ? self > 0 : self.matches('^[1-9][0-9]{0,8}([kKMG]|[KMG]i)?$')"
    ).message("maxBytesPerSecond: must be a positive number of bytes: write it as 1000000, 100M or 100Mi"))]
    pub max_bytes_per_second: Option<IntOrString>,
    /// Copies about this many rows at most with one statement. By default a chunk has up to 8 million rows or 1 GiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub max_chunk_rows: Option<i64>,
    /// The threads of each statement of the copy, the scans and the comparison. Chunks grow with it. Defaults to 4.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1024))]
    pub max_threads: Option<i64>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cutover: Option<Cutover>,
    /// Sends no further statement. A rebuild that is created suspended is checked, and does not touch the target.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
    /// Risks that would otherwise block the rebuild.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 12))]
    pub accept: Vec<RebuildRisk>,
    /// Tests that the candidate must pass when it has caught up, before inserts are paused.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    #[x_kube(validation = rules::immutable("checks", "create a new TableRebuild"))]
    pub checks: Vec<Check>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = rules::immutable("approval", "create a new TableRebuild"))]
    pub approval: Option<ApprovalPolicy>,
    /// How long the old table is kept. Defaults to `retain` of the access entry, or else to a day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = rules::immutable("retain", "create a new TableRebuild"))]
    pub retain: Option<Retain>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RebuildDefinition {
    /// The sorting key, such as `(user_id, at)`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 4096))]
    pub order_by: Option<String>,
    /// The partition key, such as `toYYYYMM(at)`. `tuple()` stands for none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 4096))]
    pub partition_by: Option<String>,
    /// The engine, such as `ReplacingMergeTree(version)`. It is replicated if the target is, or if its name says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 4096))]
    pub engine: Option<String>,
    /// Instead of these three: one whole `CREATE TABLE`. Its table name and `ON CLUSTER` are ignored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 65_536))]
    pub sql: Option<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Backfill {
    /// Partitions of the target that are copied as they are and get no recomputed rows, each by its `partition_id` in `system.parts`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 3000), inner(length(min = 1, max = 200)))]
    pub keep_partitions: Vec<String>,
    /// Views that get a new query. The table is computed with it, and the view gets it at the switch.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 16))]
    #[x_kube(validation = rules::immutable("backfill.views", "create a new TableRebuild"))]
    pub views: Vec<ViewQuery>,
    /// Gives the views the queries that they had before the last rebuild of the target.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[x_kube(validation = rules::immutable("backfill.undo", "create a new TableRebuild"))]
    pub undo: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct ViewQuery {
    /// The view, with or without its database. It is needed only if several views write to the target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 401))]
    pub name: Option<String>,
    /// One SELECT over the view's present source.
    #[schemars(length(min = 1, max = 32_768))]
    pub query: String,
}

impl TableRebuildSpec {
    /// The table that is rebuilt.
    pub(crate) fn table(&self) -> &String {
        self.to_table.as_ref().unwrap_or(&self.target)
    }

    pub(crate) fn queries(&self) -> &[ViewQuery] {
        self.backfill.as_ref().map_or(&[], |backfill| &backfill.views)
    }

    pub(crate) fn undoes_queries(&self) -> bool {
        self.backfill.as_ref().is_some_and(|backfill| backfill.undo)
    }

    pub(crate) fn changes_views(&self) -> bool {
        !self.queries().is_empty() || self.undoes_queries()
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Rebalance {
    /// A Distributed table over the target, which every server has. A `Summing` or `Aggregating` table that has none with a sharding key moves by a hash of its sorting key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    pub distributed: Option<String>,
    /// Its database. Defaults to that of the target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    pub database: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Replicate {}

/// `Automatic` (the default) switches as soon as the copy has caught up. `Manual` stays caught up until you change it to `Automatic`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub(crate) enum Cutover {
    /// Switch when the copy has caught up.
    Automatic,
    /// Stay caught up.
    Manual,
}

/// `LostInserts`: writers that get no error lose the rows of the pause. `RepeatedInserts`: a writer's retry may double rows.
/// `Deduplication`: the new table merges or hides rows that the old one keeps apart. `ChangedColumns`: a column changes its position, or inserts of the last 8 days, or a view,
/// would not fit the new columns. `LostHistory`: a backfill drops keys or lowers totals, `where` leaves rows behind, or the new table has a new or shorter TTL. `MixedReads`: while the shards of a rebalance
/// switch, a query can count moved rows twice or not at all; after `replicate`, one with `clusterAllReplicas` counts each row once for every replica.
/// `OtherBatches`: a view's totals depend on how rows are split into inserts, and a
/// backfill splits them differently. `UncheckedKeys`: the rows that arrive after the main copy merge by the new keys without a scan, as those after the switch do.
/// `RepeatedRows`: with `replicate`, a row that several copies have counts once for each, or comes back although one has deleted it; or a table that becomes a `MergeTree` shows rows that `FINAL` hid.
/// `ManyPartitions`: the new table has more partitions than an undo or another rebuild can copy.
/// `RecomputedValues`: a backfill changes stored values to what the views give today, which also undoes corrections by hand.
/// `StaleViews`: the materialized views that read the target do not see the rows that a backfill, `where` or `columns` changes.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::Display, strum::VariantNames,
)]
pub(crate) enum RebuildRisk {
    LostInserts,
    RepeatedInserts,
    Deduplication,
    ChangedColumns,
    LostHistory,
    MixedReads,
    OtherBatches,
    UncheckedKeys,
    RepeatedRows,
    ManyPartitions,
    RecomputedValues,
    StaleViews,
}

/// `Pending`: the target has not been touched. `Verifying`: the operator scans the keys or compares the tables. `CaughtUp`: it copies new rows as they
/// arrive. `Switching`: inserts may be paused. `Completed`: see `outcome`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::Display)]
pub(crate) enum RebuildPhase {
    /// Stage `Pending`.
    #[default]
    Pending,
    /// Stage `Copying`.
    Copying,
    /// The keys are being scanned, or the tables compared.
    Verifying,
    /// Stage `Proved`.
    CaughtUp,
    /// Stages `Paused`, `Sealed` and `Lifting`.
    Switching,
    /// Stage `Ended`.
    Completed,
}

/// Progress and result. Bytes are uncompressed, and are summed over the shards.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct TableRebuildStatus {
    /// The `metadata.generation` that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phase: Option<RebuildPhase>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<Outcome>,
    /// What the rebuild waits for, or why it has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorStatus>,
    /// The whole message of `error`, if that is cut. It has at most 4,096 bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 4096))]
    pub error_details: Option<String>,
    /// The ClusterPublication that switches the table. It has the checks, the approval and the receipt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub publication: Option<String>,
    /// The name of the new table until the switch, if the spec names no candidate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub candidate: Option<String>,
    /// How that table differs from the target, and the ALTER that would make the same change, if there is one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = REBUILD_CHANGES_MAX), inner(length(max = REBUILD_CHANGE_BYTES_MAX)))]
    pub changes: Vec<String>,
    /// Rows that the copy has passed, including those that `where` skips. A backfill counts the rows of its sources, once for each view.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows_copied: Option<i64>,
    /// Rows of the target that are not copied yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows_left: Option<i64>,
    /// Bytes that are copied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes_copied: Option<i64>,
    /// Bytes that are not copied yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes_left: Option<i64>,
    /// Estimated time until the end of the copy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds_left: Option<i64>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress: Option<RebuildProgress>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<RebuildSize>,
    /// The volumes of the new table, each on the server where it has the least room to spare.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = REBUILD_VOLUMES_MAX))]
    pub volumes: Vec<RebuildVolume>,
    /// The threads of a statement. A warning says why if they are fewer than `maxThreads`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threads: Option<i64>,
    /// The memory limit of a statement. It is `checks.maxMemoryBytes` of the PublicationCluster, or a lower one in the profile of the `rebuildUser`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_bytes: Option<i64>,
    /// The operator applies `where`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub filtered: bool,
    /// The operator applies `replicate`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replicated: bool,
    /// The plain copies that `replicate` unites, each with its rows, and how many of a sample are on another copy too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = REBUILD_COPIES_MAX), inner(length(max = 256)))]
    pub copies: Vec<String>,
    /// The rows of the old table that do not match `where`, counted without FINAL after the switch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows_left_behind: Option<i64>,
    /// The candidate has every row that the target had this long ago.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_seconds: Option<i64>,
    /// The writers of the last hour, each with what it will notice.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = REBUILD_WRITERS_MAX), inner(length(max = 256)))]
    pub writers: Vec<String>,
    /// What to know before the switch, such as later inserts that the new keys would merge differently.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(max = 256)))]
    pub warnings: Vec<String>,
    /// The workload that `holdWriters` names. A warning says whether its queries will wait.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    pub workload: Option<String>,
    /// Set from just before inserts are paused until they are let in again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused_since: Option<Time>,
    /// With `holdWriters`: the workload whose queries wait. It is set for as long as `pausedSince`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    pub closed_workload: Option<String>,
    /// The length of each pause, in milliseconds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub pause_milliseconds: Vec<i64>,
    /// For at most this long, some servers of a rebalance had switched and others had not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mixed_reads_milliseconds: Option<i64>,
    /// How many inserts of each user got error 252 or 741 because of a pause, by the query logs. Each retry counts again.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = REBUILD_WRITERS_MAX))]
    pub refused_inserts: BTreeMap<String, i64>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comparison: Option<RebuildComparison>,
    /// The name of the old table. It is set once the new table is the target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub retained_table: Option<String>,
    /// Set if the audit after the switch has failed: the rows that only the old table has. With 0 it was changed in another way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub late_rows: Option<i64>,
    /// For one server of each shard that has such rows, the query that selects them there.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 256, "additionalProperties" = {"type": "string", "maxLength": 524_288}))]
    pub late_rows_queries: BTreeMap<String, String>,
    /// The operator that has written this status: the namespace and name of its Lease, or of its pod if it has no leader election.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 320))]
    pub operator: Option<String>,
    /// The version of that operator. The commands start no rebuild under an operator that does not write it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    pub operator_version: Option<String>,
    /// When the rebuild ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub completion_time: Option<Time>,
    /// `Ready`, and `Reconciling` or `Stalled` while it is false.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
}

/// What was compared between the two tables before the switch.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RebuildComparison {
    /// The rows that were equal in both tables, as FINAL shows them, or as they are stored if only exact sums are compared. A backfill counts the rows of its sources, once for each view.
    pub rows: i64,
    /// The rows that expire soon, or that reached a large partition of a merging engine after its comparison. In a backfill, also all rows of a source that merges rows and has no exact sum.
    pub rows_left_out: i64,
    /// Of the rows that were left out, those that a TTL of the old or the new table has expired, or expires within about two hours. The new table may lack them at any time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows_expiring: Option<i64>,
    /// The first 100 columns whose values were not compared, such as new defaults, or those that depend on the order of merges.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100), inner(length(max = 256)))]
    pub columns_left_out: Vec<String>,
    /// A server has no query log, so the audit would miss a part that was dropped after the comparison and hidden by a merge.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub query_log_missing: bool,
}

/// The TableRebuild that a publication belongs to.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct RebuildRef {
    /// Its name, in the same namespace.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Its UID.
    #[schemars(length(min = 1, max = 64))]
    pub uid: String,
}
