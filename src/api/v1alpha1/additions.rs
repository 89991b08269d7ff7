//! The spec fields that were added after release 0.1.0, nested as in the spec. See [`Extended`](crate::api::Extended).
//!
//! Every field is optional and is not serialised while it is unset. The CRD then has no default for it, and the plan digest of
//! an object that does not use it stays the same (O-1).

use super::checks::{ApprovalPolicy, Check, CheckLimits, CheckUser};
use super::retention::{Restore, Retain};
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// Further fields of a ClusterPublication's `spec`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
#[x_kube(validation = Rule::new("!has(self.restore) || !has(self.retain) || self.retain.seconds > 0").field_path(".retain").message(
    "retain: a rollback keeps the table that it replaces (R-6): give at least 1 second, or omit retain"
))]
#[x_kube(validation = Rule::new("has(self.partitions) == self.candidate.startsWith(self.target + '__part_')").field_path(".partitions").message(
    "partitions: a list of partitions and a candidate named TARGET__part_SUFFIX require each other (T-1): give both, or neither"
))]
#[x_kube(validation = Rule::new("has(self.partitions) || !has(self.emptyPartitions)").field_path(".emptyPartitions").message(
    "emptyPartitions: needs partitions (T-2): list each id in both"
))]
pub struct PublicationAdditions {
    /// Replaces only these partitions of the target, which must exist. `candidate` is then named `<target>__part_<suffix>`, has the target's structure, and has rows in no other partition.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 256))]
    pub partitions: Vec<super::PartitionId>,
    /// Those of `partitions` that may have no rows in the candidate. They are then emptied in the target.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256))]
    pub empty_partitions: Vec<super::PartitionId>,
    /// Keeps the old table for a rollback. Defaults to `retain` of the PublicationCluster's access entry, or else the old table is dropped at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retain: Option<Retain>,
    /// Makes this a rollback, which publishes a retained table. `candidate` must then be a name that no table has. The table that it replaces is retained, for a day unless `retain` applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<Restore>,
    /// Publishes although that drops what was written to the target, which `targetWrites: Refuse` of the PublicationCluster otherwise prevents.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub discard_writes: bool,
    /// Further fields of `rows`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub rows: RowAdditions,
    /// Before publishing, proves that every row of the candidate is on the shard that this table's sharding key selects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub distribute_by: Option<super::DistributeBy>,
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
    pub references: Option<Vec<super::Reference>>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval: Option<ApprovalPolicy>,
    /// Set by the operator, on the publication that ends a TableRebuild. The publication waits until that rebuild's Keeper record lets it go, and `rows` does not apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rebuild: Option<super::RebuildRef>,
}

/// Further fields of `spec.rows`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct RowAdditions {
    /// Publish although the candidate is empty on a shard where the target has data. Without it, the publication waits.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_empty_shards: bool,
}

/// Further fields of a PublicationCluster's `spec`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
#[x_kube(validation = Rule::new("has(self.members) != has(self.discovery)").message(
    "members, discovery: give exactly one of them (X-1): list each replica in members, or let the operator find them"
))]
#[x_kube(validation = Rule::new(
    "!has(self.tls) || !has(self.discovery) || (self.discovery.endpoint.startsWith('https://') && self.discovery.memberUrl.startsWith('https://'))"
).message("discovery: both URLs must use https:// when spec.tls is set: change them, or remove spec.tls"))]
pub struct ClusterAdditions {
    /// Reads the replicas from `system.clusters`, instead of `members`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub discovery: Option<super::Discovery>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub membership: Option<super::Membership>,
    /// How often the operator compares the published tables with their records. It reports differences in the `Drifted` condition and changes nothing. Off by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 604_800))]
    pub drift_check_seconds: Option<i64>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery: Option<super::Recovery>,
    /// Further fields of each entry of `access`, at the same index.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(validation = Rule::new(
        "self.all(a, !has(a.sqlRequests) || self.exists_one(b, has(b.sqlRequests) && b.sqlRequests.table == a.sqlRequests.table))"
    ).message("access: two entries have the same sqlRequests.table (W-1): give each entry its own table"))]
    pub access: Vec<AccessAdditions>,
    /// Further fields of `accept`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub accept: AcceptAdditions,
    /// Limits of the publications' checks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checks: Option<CheckLimits>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale_candidates: Option<StaleCandidates>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target_writes: Option<TargetWrites>,
}

/// What happens if a table or partition was written to after its candidate was created, or after the rebuild that a rollback undoes.
/// `Allow` (the default): those writes are dropped. `Refuse`: the publication fails with `SUPERSEDED`, unless it has `discardWrites`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[non_exhaustive]
pub enum TargetWrites {
    /// The writes go with the old table.
    Allow,
    /// The publication fails.
    Refuse,
}

/// What happens to a whole-table candidate that was created before the live table. `Allow` (the default): it is published.
/// `Refuse`: its publication fails with `SUPERSEDED`. A rollback is always allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[non_exhaustive]
pub enum StaleCandidates {
    /// The age of the tables does not matter.
    Allow,
    /// The publication fails.
    Refuse,
}

/// Further fields of `spec.accept`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct AcceptAdditions {
    /// Replace a plain MergeTree target in a shard of several replicas. Each replica's own rows are dropped with it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unreplicated_targets: bool,
    /// Accepts shards with several replicas and no `internal_replication`. A Distributed table then writes each row to every
    /// replica, so authors must load the local tables (P-7).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub internal_replication_off: bool,
}

/// Further fields of an entry of `spec.access`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct AccessAdditions {
    /// Default `retain` of the publications that this entry allows. If several entries allow one, the longest applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retain: Option<Retain>,
    /// The ClickHouse user that runs the `sql` checks of these publications. Without it they cannot have any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check_user: Option<CheckUser>,
    /// The ClickHouse user that copies and compares the rows of a TableRebuild, and so runs the authors' defaults. Without it, rebuilds are refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rebuild_user: Option<CheckUser>,
    /// Makes writers wait during the switch of a rebuild, so that they get no error. It needs a `rebuildUser` in this entry, and ClickHouse 25.8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold_writers: Option<HoldWriters>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval: Option<ApprovalPolicy>,
    /// Lets ClickHouse users request publications with an INSERT into a table that the operator creates. Whoever may insert into it may publish to the databases of this entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sql_requests: Option<super::SqlRequests>,
}

/// Where writers wait.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[non_exhaustive]
pub struct HoldWriters {
    /// The ClickHouse workload that the writers have in their settings. All of its queries wait, whichever tables they use.
    #[schemars(length(min = 1, max = 63), pattern(r"^[A-Za-z][A-Za-z0-9_]*$"))]
    pub workload: String,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
