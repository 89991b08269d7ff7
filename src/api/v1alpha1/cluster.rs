//! `PublicationCluster`: how to reach one existing ClickHouse cluster, and who may publish what there.

// Clippy compares the arguments of all printcolumn(...) lists with each other.
#![allow(clippy::duplicated_attributes)]

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::access::AccessRule;
use super::common::{OBJECT_NAME, SecretRef};
use super::{CheckLimits, Discovery, Membership, Recovery, rules};

/// How to reach one existing ClickHouse cluster and who may publish there.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[kube(
    group = "clickhouse.dpone.dev",
    version = "v1alpha1",
    kind = "PublicationCluster",
    plural = "publicationclusters",
    shortname = "pubc",
    category = "publication",
    namespaced,
    status = "PublicationClusterStatus",
    derive = "PartialEq",
    doc = "How to reach one existing ClickHouse cluster, and which namespaces may publish to which databases. Written by the platform team.",
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.clusterName"),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].reason"#
    ),
    printcolumn(name = "Suspended", type_ = "boolean", json_path = ".spec.suspend"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Control-DB", type_ = "string", json_path = ".spec.controlDatabase", priority = 1),
    printcolumn(name = "Root", type_ = "string", json_path = ".status.facadeRoot", priority = 1)
)]
#[x_kube(validation = Rule::new("!has(self.tls) || !has(self.members) || self.members.all(m, m.endpoint.startsWith('https://'))").message(
    "members: every endpoint must use https:// when spec.tls is set: change the endpoints, or remove spec.tls"
))]
#[x_kube(validation = Rule::new("has(self.members) != has(self.discovery)").message(
    "members, discovery: give exactly one of them (X-1): list each replica in members, or let the operator find them"
))]
#[x_kube(validation = Rule::new(
    "!has(self.tls) || !has(self.discovery) || (self.discovery.endpoint.startsWith('https://') && self.discovery.memberUrl.startsWith('https://'))"
).message("discovery: both URLs must use https:// when spec.tls is set: change them, or remove spec.tls"))]
pub struct PublicationClusterSpec {
    /// Name of the cluster in `system.clusters`. Immutable.
    #[schemars(length(min = 1, max = 200))]
    #[x_kube(validation = rules::printable("clusterName"))]
    #[x_kube(validation = rules::immutable("clusterName", "create a new PublicationCluster for a different cluster. For a renamed one, keep its old name in remote_servers too"))]
    pub cluster_name: String,
    /// Existing `Atomic` or `Replicated` database that holds the operator's control table (a KeeperMap table). Immutable.
    #[schemars(length(min = 1, max = 200))]
    #[x_kube(validation = rules::printable("controlDatabase"))]
    #[x_kube(validation = rules::immutable("controlDatabase", "the control table cannot be moved, so restore the previous value"))]
    pub control_database: String,
    /// The replicas of all shards of the cluster, one endpoint each. Give either this or `discovery`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 64))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["endpoint".into()]))]
    #[serde(rename = "members")]
    pub replicas: Vec<Replica>,
    /// Credentials that the operator uses on these replicas.
    pub auth: Auth,
    /// TLS settings. Without `caRef`, the certificate of an https endpoint must be signed by a public CA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<Tls>,
    /// Which namespaces may publish to which databases. If the list is empty, no namespace may publish.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    #[x_kube(validation = Rule::new(
        "self.all(a, !has(a.sqlRequests) || self.exists_one(b, has(b.sqlRequests) && b.sqlRequests.table == a.sqlRequests.table))"
    ).message("access: two entries have the same sqlRequests.table (W-1): give each entry its own table"))]
    pub access: Vec<AccessRule>,
    /// Risks that you accept, so that they do not block publications.
    #[serde(default, skip_serializing_if = "Accept::is_empty")]
    pub accept: Accept,
    /// How long succeeded ClusterPublications are kept, and how many receipts.
    #[serde(default, skip_serializing_if = "History::is_default")]
    pub history: History,
    /// Timeout of an ON CLUSTER statement, in seconds. A statement that is not in the DDL queue 45 seconds after the timeout
    /// counts as missing. A change does not affect statements that were already sent.
    #[serde(default = "statement_timeout_seconds_default")]
    #[schemars(range(min = 1, max = 3600))]
    pub statement_timeout_seconds: i64,
    /// Facts that you declare because the operator cannot check them.
    #[serde(default, skip_serializing_if = "Declare::is_empty")]
    pub declare: Declare,
    /// Keeper root id of a control table whose records are permanently lost. Copy it from the AUTHORITY_LOST error. The
    /// unresolved publications that used it then end as Failed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 256))]
    pub accept_authority_loss: String,
    /// If true, the operator sends no new statements, not even for cleanup. Statements that were already sent still finish.
    #[serde(default)]
    pub suspend: bool,
    /// Reads the replicas from `system.clusters`, instead of `members`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub discovery: Option<Discovery>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub membership: Option<Membership>,
    /// How often the operator compares the published tables with their records. It reports differences in the `Drifted` condition and changes nothing. Without this field, it looks every 300 seconds only for replicas of a shard whose tables do not replicate with each other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 604_800))]
    pub drift_check_seconds: Option<i64>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery: Option<Recovery>,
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

/// What happens to writes that a publication or a rollback would drop. `Refuse` (the default): an earlier write fails it with `SUPERSEDED`,
/// unless it has `discardWrites`, and one during the swap is kept and reported as `LATE_WRITES`. `Allow`: the operator does not look for writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum TargetWrites {
    /// The writes go with the old table.
    Allow,
    /// The publication fails.
    Refuse,
}

/// What happens to a whole-table candidate that was created before the live table. `Refuse` (the default): its publication
/// fails with `SUPERSEDED`. `Allow`: it is published. A rollback is always allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum StaleCandidates {
    /// The age of the tables does not matter.
    Allow,
    /// The publication fails.
    Refuse,
}

/// One replica of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Replica {
    /// URL of the server's HTTP interface, `https://HOST:PORT`. It must always reach the same server, so do not use a load balancer.
    #[schemars(length(min = 1, max = 512))]
    #[x_kube(validation = rules::endpoint::scheme())]
    #[x_kube(validation = rules::endpoint::userinfo())]
    #[x_kube(validation = rules::endpoint::query_or_fragment())]
    #[x_kube(validation = rules::endpoint::host_and_port())]
    pub endpoint: String,
}

/// Credentials.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Auth {
    /// Secret in the same namespace with the keys `username` and `password`. Read when needed, never cached.
    pub secret_ref: SecretRef,
}

/// TLS towards the servers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Tls {
    /// CA that signed the servers' certificates. The operator trusts no other CA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_ref: Option<CaRef>,
    /// Secret in the same namespace with the keys `tls.crt` and `tls.key`: the operator's client certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_certificate_ref: Option<SecretRef>,
}

/// A PEM bundle in a ConfigMap or Secret of the same namespace.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CaRef {
    /// Kind of the object that holds the bundle.
    #[serde(default)]
    pub kind: CaRefKind,
    /// Name of that object.
    #[schemars(length(min = 1, max = 253), regex(pattern = OBJECT_NAME))]
    pub name: String,
    /// Key of the bundle in that object.
    #[serde(default = "ca_key_default")]
    #[schemars(length(min = 1, max = 253))]
    pub key: String,
}

/// Kind of the object that holds a CA bundle.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum CaRefKind {
    /// A ConfigMap.
    #[default]
    ConfigMap,
    /// A Secret.
    Secret,
}

/// Risks that the platform team accepts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Accept {
    /// Kinds of objects that may depend on a target or candidate without blocking its publication.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub dependents: Vec<DependentKind>,
    /// ClickHouse versions outside the tested range that you accept, as `MAJOR.MINOR`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = 16),
        inner(length(min = 3, max = 32), regex(pattern = r"^[0-9]+\.[0-9]+(\.[0-9]+)*$"))
    )]
    #[x_kube(merge_strategy = ListMerge::Set)]
    pub untested_versions: Vec<String>,
    /// Replace a plain MergeTree target in a shard of several replicas. Each replica's own rows are dropped with it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unreplicated_targets: bool,
    /// Accepts shards with several replicas and no `internal_replication`. A Distributed table then writes each row to every
    /// replica, so authors must load the local tables (P-7).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub internal_replication_off: bool,
}

/// Kind of an object that depends on a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub enum DependentKind {
    /// A materialized view that reads from or writes to the table.
    MaterializedView,
    /// A plain view over the table, or a Distributed table over it.
    View,
    /// A dictionary whose source is the table.
    Dictionary,
    /// A row policy on the table.
    RowPolicy,
    /// A grant on columns of the table.
    ColumnGrant,
}

/// Retention of finished objects.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct History {
    /// Seconds after which a ClusterPublication that succeeded is deleted; 0 keeps it. Failed and blocked ones are always kept, and so are those that Flux or Argo CD manages.
    #[serde(rename = "publicationTTLSeconds", default = "publication_ttl_seconds_default")]
    #[schemars(range(min = 0, max = 315_360_000))]
    pub publication_ttl_seconds: i64,
    /// Number of receipts kept in the namespace of this PublicationCluster.
    #[serde(default = "receipts_max_default")]
    #[schemars(range(min = 0, max = 10_000))]
    pub receipts_max: i64,
}

/// What the platform vouches for.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Declare {
    /// The cluster has `internal_replication` on. Has no effect on the tested ClickHouse versions, which report this setting (B-1).
    #[serde(default)]
    pub internal_replication: bool,
    /// No proxy or service mesh between the operator and the servers retries requests.
    #[serde(default)]
    pub no_retrying_proxy: bool,
}

/// Result of the operator's last check of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct PublicationClusterStatus {
    /// The `metadata.generation` that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Id of the control table's Keeper root (`/publication/<id>`), chosen when the table is created. It changes only after `acceptAuthorityLoss`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    #[serde(rename = "facadeRoot")]
    pub control_table_root: Option<String>,
    /// The replicas listed in `system.clusters`, ordered by shard and replica number.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    #[serde(rename = "members")]
    pub replicas: Vec<ClusterReplicaStatus>,
    /// Digest of the list of replicas that every replica reports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub inventory_digest: Option<String>,
    /// Why the cluster is not ready. Absent while it is ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ClusterError>,
    /// `Ready` is true if the cluster can take publications; otherwise it names the replica and the failed rule, with `Reconciling` (the operator retries) or `Stalled` (you must fix something). `FacadeReady` describes the control table. `Suspended`, `DeletionBlocked`, `RepointingBlocked`, `ExpiryBlocked`, `RequestsBlocked` and `RepairBlocked` appear only while true. Up to five blocked repairs also get a `RepairBlocked.<id>` each. So does `Drifted`, unless the spec has `driftCheckSeconds`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
}

/// Why a PublicationCluster is not ready.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterError {
    /// Stable error code in UPPER_SNAKE; each code has a documentation page.
    #[schemars(length(min = 1, max = 64))]
    pub code: String,
    /// The protocol rule that is not met, such as `B-2`.
    #[schemars(length(min = 1, max = 16))]
    pub rule: String,
    /// What the operator found. Never holds credentials, queries, row values or server messages.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 1024))]
    pub message: String,
}

/// One replica as observed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterReplicaStatus {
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
    /// `serverUUID()` of the server that answered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub server_uuid: Option<String>,
    /// Version of the server that answered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub server_version: Option<String>,
    /// Whether the replica responded to the last check.
    #[serde(default)]
    pub reachable: bool,
}

fn statement_timeout_seconds_default() -> i64 {
    180
}

fn ca_key_default() -> String {
    "ca.crt".to_owned()
}

fn publication_ttl_seconds_default() -> i64 {
    604_800
}

fn receipts_max_default() -> i64 {
    200
}

impl Default for History {
    fn default() -> Self {
        Self {
            publication_ttl_seconds: publication_ttl_seconds_default(),
            receipts_max: receipts_max_default(),
        }
    }
}

impl History {
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl Accept {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl Declare {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
