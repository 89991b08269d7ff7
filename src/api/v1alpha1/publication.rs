//! `ClusterPublication`: one operation on one target, like a Job.

// Clippy compares the arguments of all printcolumn(...) lists with each other.
#![allow(clippy::duplicated_attributes)]

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::common::OBJECT_NAME;
use super::publication_status::ClusterPublicationStatus;
use super::{
    ApprovalPolicy, Check, DistributeBy, PartitionId, RebuildRef, Reference, Restore, Retain, rules,
};

// A new field must be left out while it is unset, because digests cover the spec as it serialises (`api/digests.rs`).
/// One publication. Immutable: to try again, create another object.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[kube(
    group = "clickhouse.dpone.dev",
    version = "v1alpha1",
    kind = "ClusterPublication",
    plural = "clusterpublications",
    shortname = "cpub",
    category = "publication",
    namespaced,
    status = "ClusterPublicationStatus",
    derive = "PartialEq",
    derive = "Default",
    doc = "Replaces a table with a fully built and replicated candidate table, on every replica of one ClickHouse cluster. Runs once, like a Job.",
    printcolumn(name = "Target", type_ = "string", json_path = ".spec.target"),
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Outcome", type_ = "string", json_path = ".status.outcome"),
    printcolumn(name = "Replicas", type_ = "string", json_path = ".status.replicasCommitted"),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].reason"#
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(
        name = "Classification",
        type_ = "string",
        json_path = ".status.classification",
        priority = 1
    ),
    printcolumn(name = "Operation", type_ = "string", json_path = ".status.operationId", priority = 1),
    printcolumn(name = "Entry", type_ = "string", json_path = ".status.publication.entry", priority = 1),
    printcolumn(name = "Error", type_ = "string", json_path = ".status.error.code", priority = 1)
)]
#[x_kube(validation = rules::immutable("spec", "create a new ClusterPublication with the changed values"))]
#[x_kube(validation = Rule::new("self.candidate.startsWith(self.target + '__pub_') || self.candidate.startsWith(self.target + '__part_')").field_path(".candidate").message(
    "candidate: must begin with the target's name followed by '__pub_' (A-8): build the new table as TARGET__pub_SUFFIX"
))]
#[x_kube(validation = Rule::new(
    "!self.candidate.startsWith(self.target + '__pub_') || self.candidate.substring(size(self.target) + 6).matches('^[\\\\p{L}\\\\p{N}]')"
).field_path(".candidate").message(
    "candidate: the suffix after '__pub_' must begin with a letter or a digit (A-8): use a date or a counter, for example"
))]
#[x_kube(validation = Rule::new("!has(self.restore) || !has(self.retain) || self.retain.seconds > 0").field_path(".retain").message(
    "retain: a rollback keeps the table that it replaces (R-6): give at least 1 second, or omit retain"
))]
#[x_kube(validation = Rule::new("has(self.partitions) == self.candidate.startsWith(self.target + '__part_')").field_path(".partitions").message(
    "partitions: a list of partitions and a candidate named TARGET__part_SUFFIX require each other (T-1): give both, or neither"
))]
#[x_kube(validation = Rule::new("has(self.partitions) || !has(self.emptyPartitions)").field_path(".emptyPartitions").message(
    "emptyPartitions: needs partitions (T-2): list each id in both"
))]
pub struct ClusterPublicationSpec {
    /// The PublicationCluster to publish on.
    pub cluster_ref: ClusterRef,
    /// Database of both tables.
    #[schemars(length(min = 1, max = 200))]
    #[x_kube(validation = rules::printable("database"))]
    pub database: String,
    /// Name of the table that readers query. The table does not have to exist yet.
    #[schemars(length(min = 1, max = 200))]
    #[x_kube(validation = rules::printable("target"))]
    #[x_kube(validation = Rule::new("!self.contains('__pub_') && !self.contains('__retired_')").message(
        "target: must contain neither '__pub_' nor '__retired_' (A-8), which mark candidates and retired tables: use the name of the table that readers query"
    ))]
    pub target: String,
    /// Fully built table that replaces the target, named `<target>__pub_<suffix>`, or `<target>__part_<suffix>` with `partitions`. Each name can be used only once.
    #[schemars(length(min = 1, max = 200))]
    #[x_kube(validation = rules::printable("candidate"))]
    pub candidate: String,
    /// Number of rows the candidate must have, summed over its shards: either `exact`, or one or both of `min` and
    /// `max`. Use `{exact: 0}` to publish an empty table.
    pub rows: RowExpectation,
    /// Id of the run that requests the publication, such as a scheduler's run id. Objects in one namespace with the same id,
    /// candidate, rows and target are one operation, which runs once. Defaults to the object's UID.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 256))]
    #[x_kube(validation = rules::printable("invocationId"))]
    pub invocation_id: Option<String>,
    /// The publication fails if the operator has sent no statement this many seconds after the object was created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 2_592_000))]
    pub admission_deadline_seconds: Option<i64>,
    /// Replaces only these partitions of the target, which must exist. `candidate` is then named `<target>__part_<suffix>`, has the target's structure, and has rows in no other partition.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 256))]
    pub partitions: Vec<PartitionId>,
    /// Those of `partitions` that may have no rows in the candidate. They are then emptied in the target.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256))]
    pub empty_partitions: Vec<PartitionId>,
    /// Keeps the old table for a rollback. Defaults to `retain` of the PublicationCluster's access entry. Without either, it is kept for a day, or until a later publication of the target has succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retain: Option<Retain>,
    /// Makes this a rollback, which publishes a retained table. `candidate` must then be a name that no table has. The table that it replaces is retained, for a day unless `retain` applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<Restore>,
    /// Publishes although that drops what was written to the target before the operator's last check. It waives no later write.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub discard_writes: bool,
    /// Risks that would otherwise block the publication.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8))]
    pub accept: Vec<PublicationRisk>,
    /// Before publishing, proves that every row of the candidate is on the shard that this table's sharding key selects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub distribute_by: Option<DistributeBy>,
    /// Tests that the candidate must pass before it replaces the target.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    #[x_kube(validation = Rule::new("self.all(a, self.exists_one(b, a.name == b.name))").message(
        "checks: each name may be used only once: rename one of the checks"
    ))]
    pub checks: Vec<Check>,
    /// Foreign keys from the target to other tables. They stay in force for later publications of both sides. Omit the field to keep the stored list, or give an empty list to remove it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8))]
    #[x_kube(validation = Rule::new("self.all(a, self.exists_one(b, a.name == b.name))").message(
        "references: each name may be used only once: rename one of the references"
    ))]
    pub references: Option<Vec<Reference>>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval: Option<ApprovalPolicy>,
    /// Set by the operator, on the publication that ends a TableRebuild. The publication waits until that rebuild's Keeper record lets it go, and `rows` does not apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rebuild: Option<RebuildRef>,
}

/// `StaleViews`: the materialized views that read the target are not run for the published rows, so their tables no longer agree with it.
/// `OverlappingLoads`: another publication or a rollback has replaced the target since the candidate was created, and the candidate may lack its rows.
/// `LostHistory`: a rollup that follows has totals which its sources no longer give, among the rows that are computed again.
/// `RecomputedValues`: it has other values there than its views give.
/// `OtherBatches`: the results of a view depend on how the rows were split into inserts.
/// `Deduplication`: the order of the inserts decides which row a rollup keeps.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    Serialize,
    Deserialize,
    JsonSchema,
    strum::VariantNames,
    strum::EnumString,
)]
pub enum PublicationRisk {
    StaleViews,
    OverlappingLoads,
    LostHistory,
    RecomputedValues,
    OtherBatches,
    Deduplication,
}

/// A PublicationCluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterRef {
    /// Name of the PublicationCluster.
    #[schemars(length(min = 1, max = 253), regex(pattern = OBJECT_NAME))]
    pub name: String,
    /// Namespace of the PublicationCluster. Defaults to the namespace of this object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63), regex(pattern = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub namespace: Option<String>,
}

/// Number of rows: `exact`, or bounds of which one may be left out. `exact: 0` says that empty is meant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("has(self.exact) != (has(self.min) || has(self.max))").message(
    "rows: set either exact or bounds (min, max), but not both: use {exact: 0} to publish an empty table"
))]
#[x_kube(validation = Rule::new("!has(self.min) || !has(self.max) || self.min <= self.max").message(
    "rows: min must not be greater than max: swap or correct the bounds"
))]
pub struct RowExpectation {
    /// Exactly this number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub exact: Option<i64>,
    /// At least this number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub min: Option<i64>,
    /// At most this number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub max: Option<i64>,
    /// Publish although the candidate is empty on a shard where the target has data. Without it, the publication waits.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_empty_shards: bool,
}

impl ClusterRef {
    /// The namespace meant, for a publication in `own_namespace`.
    pub(crate) fn namespace_or<'a>(&'a self, own_namespace: &'a str) -> &'a str {
        self.namespace.as_deref().unwrap_or(own_namespace)
    }
}

impl RowExpectation {
    /// Inclusive bounds, the upper one optional; `None` when the object breaks the schema's rules, which an
    /// object stored under an older schema can.
    pub fn bounds(&self) -> Option<(u64, Option<u64>)> {
        let unsigned = |value: Option<i64>| value.map(u64::try_from).transpose().ok();
        match (unsigned(self.exact)?, unsigned(self.min)?, unsigned(self.max)?) {
            (Some(exact), None, None) => Some((exact, Some(exact))),
            (None, Some(min), max) if max.is_none_or(|max| min <= max) => Some((min, max)),
            (None, None, Some(max)) => Some((0, Some(max))),
            _ => None,
        }
    }
}
