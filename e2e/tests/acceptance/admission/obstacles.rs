//! B: what stands in the way of a publication, with its code and what its message must name.

use crate::looks::{CANDIDATE, TARGET};
use publication_e2e::cluster::ClusterSpec;
use publication_e2e::proxy::Overlay;

/// What stands in the way on the members, in order. `{db}` is the case's database, `{other}` another one.
#[derive(Clone, Copy)]
pub enum Obstacle {
    /// Statements on every member.
    Everywhere(&'static [&'static str]),
    /// Statements on the second member.
    OnSecond(&'static [&'static str]),
    /// Server settings of the second member.
    Configured(&'static str),
    /// Another cluster definition on every member.
    Reshaped(fn(&mut ClusterSpec)),
    /// `system.clusters` of the second member, as the proxy shows it.
    Shown(fn(Overlay) -> Overlay),
    /// Rights that the operator's user loses on the second member.
    Revoked(&'static str),
    /// A table of database `{other}` on the second member, in the replica set of this one.
    Joins(&'static str),
}

use Obstacle::{Configured, Everywhere, Joins, OnSecond, Reshaped, Revoked, Shown};

pub struct Refusal {
    pub target: bool,
    pub candidate: bool,
    pub obstacle: Obstacle,
    pub code: &'static str,
    pub named: &'static [&'static str],
}

/// Both names are there, and healthy.
const fn refusal(obstacle: Obstacle, code: &'static str, named: &'static [&'static str]) -> Refusal {
    Refusal { target: true, candidate: true, obstacle, code, named }
}

const SECOND: &str = "replica 2";
pub const MV: Obstacle = Everywhere(&[
    "CREATE MATERIALIZED VIEW {db}.orders_mv ENGINE = MergeTree ORDER BY id AS SELECT id FROM {db}.orders",
]);
pub const POLICY: Obstacle = OnSecond(&["CREATE ROW POLICY tenant ON {db}.orders USING id > 0 TO default"]);

/// B-9, and what else preflight finds.
pub const IN_THE_WAY: &[Refusal] = &[
    refusal(MV, "DEPENDENTS_PRESENT", &["materialized view {db}.orders_mv reads orders", SECOND]),
    refusal(
        OnSecond(&[
            "CREATE TABLE {db}.inbox (id UInt64, value String) ENGINE = MergeTree ORDER BY id",
            "CREATE MATERIALIZED VIEW {db}.filler TO {db}.orders__pub_1 AS SELECT id, value FROM {db}.inbox",
        ]),
        "DEPENDENTS_PRESENT",
        &["materialized view {db}.filler writes to orders__pub_1", SECOND],
    ),
    refusal(
        OnSecond(&[
            "ALTER TABLE {db}.orders ADD COLUMN note String SETTINGS alter_sync = 2",
            "CREATE VIEW {other}.seen AS SELECT note FROM {db}.orders",
        ]),
        "DEPENDENTS_PRESENT",
        &["view {other}.seen reads orders", SECOND],
    ),
    refusal(
        OnSecond(&[
            "CREATE DICTIONARY {db}.lookup (id UInt64, value String) PRIMARY KEY id SOURCE(CLICKHOUSE(DB '{db}' TABLE 'orders')) LAYOUT(FLAT()) LIFETIME(0)",
        ]),
        "DEPENDENTS_PRESENT",
        &["dictionary {db}.lookup reads orders", SECOND],
    ),
    refusal(POLICY, "DEPENDENTS_PRESENT", &["row policy tenant is on orders", SECOND]),
    refusal(
        OnSecond(&["CREATE ROLE IF NOT EXISTS analyst", "GRANT SELECT(id) ON {db}.orders TO analyst"]),
        "DEPENDENTS_PRESENT",
        &["column grant SELECT(id) to analyst is on orders and not on orders__pub_1", SECOND],
    ),
    refusal(Joins(CANDIDATE), "CANDIDATE_INVALID", &["{other}.joined", SECOND]),
    refusal(
        Joins(TARGET),
        "TARGET_INVALID",
        &["orders has 3 replicas", "not in the cluster: r9", "replica 1"],
    ),
    refusal(
        Configured("<max_table_size_to_drop>1</max_table_size_to_drop>"),
        "CAPABILITY_MISSING",
        &["target: orders has", "max_table_size_to_drop is 1", SECOND],
    ),
    refusal(
        Revoked("CLUSTER, DROP TABLE ON *.*"),
        "ACCESS_DENIED",
        &["CLUSTER ON *.*", "DROP TABLE ON {db}.orders", "{db}.orders__retired_*", SECOND],
    ),
    // Dictionaries would be hidden, without an error.
    refusal(
        Revoked("SHOW DICTIONARIES ON *.*"),
        "ACCESS_DENIED",
        &["SHOW DICTIONARIES ON *.*; run there: GRANT SHOW DICTIONARIES ON *.* TO <user>", SECOND],
    ),
    // With select_from_system_db_requires_grant, either right lets a user read these tables.
    refusal(
        Revoked("SHOW ROW POLICIES ON *.*, SELECT ON system.row_policies"),
        "ACCESS_DENIED",
        &["SHOW ROW POLICIES ON *.*", "{second}"],
    ),
    refusal(
        Revoked("SHOW USERS, SHOW ROLES ON *.*, SELECT ON system.grants"),
        "ACCESS_DENIED",
        &["SHOW USERS, SHOW ROLES ON *.*", "{second}"],
    ),
];

const fn no_target(obstacle: Obstacle, code: &'static str, named: &'static [&'static str]) -> Refusal {
    Refusal { target: false, candidate: true, obstacle, code, named }
}

const fn no_candidate(obstacle: Obstacle, code: &'static str, named: &'static [&'static str]) -> Refusal {
    Refusal { target: true, candidate: false, obstacle, code, named }
}

/// K18: what the names may not be.
pub const WRONG_KINDS: &[Refusal] = &[
    no_target(
        Everywhere(&["CREATE TABLE {db}.orders (id UInt64) ENGINE = MergeTree ORDER BY id"]),
        "TARGET_INVALID",
        &["target: orders is a MergeTree", "replica 1"],
    ),
    no_target(
        Everywhere(&["CREATE VIEW {db}.orders AS SELECT 1 AS id"]),
        "TARGET_INVALID",
        &["target: orders is a View", "replica 1"],
    ),
    no_target(
        Everywhere(&["CREATE TABLE {db}.orders (id UInt64) ENGINE = Distributed('main', '{db}', 'local')"]),
        "TARGET_INVALID",
        &["target: orders is a Distributed", "replica 1"],
    ),
    no_target(
        Everywhere(&[
            "CREATE DICTIONARY {db}.orders (id UInt64, value String) PRIMARY KEY id SOURCE(NULL()) LAYOUT(FLAT()) LIFETIME(0)",
        ]),
        "TARGET_INVALID",
        &["target: orders is a Dictionary", "replica 1"],
    ),
    no_target(
        OnSecond(&[
            "CREATE TABLE {db}.orders UUID '{own}' (id UInt64, value String) ENGINE = ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}') ORDER BY id",
        ]),
        "TARGET_INVALID",
        &["target: orders is missing", "replica 1"],
    ),
    // K27: another tool stopped half-way.
    refusal(
        OnSecond(&[
            "RENAME TABLE {db}.orders TO {db}.orders__dbt_backup",
            "CREATE TABLE {db}.orders UUID '{own}' (id UInt64, value String) ENGINE = ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}') ORDER BY id",
        ]),
        "TARGET_INVALID",
        &["target: orders is not the same table on {h2} as on", "{own} on {h2}"],
    ),
    no_candidate(Everywhere(&[]), "CANDIDATE_INVALID", &["candidate: orders__pub_1 is missing", "replica 1"]),
    no_candidate(
        Everywhere(&[
            "CREATE TABLE {db}.orders__pub_1 (id UInt64, value String) ENGINE = MergeTree ORDER BY id",
        ]),
        "CANDIDATE_INVALID",
        &["candidate: orders__pub_1 is a MergeTree", "replica 1"],
    ),
    no_candidate(
        Everywhere(&["CREATE VIEW {db}.orders__pub_1 AS SELECT 1 AS id"]),
        "CANDIDATE_INVALID",
        &["candidate: orders__pub_1 is a View", "replica 1"],
    ),
    no_candidate(
        OnSecond(&[
            "CREATE TABLE {db}.orders__pub_1 UUID '{own}' (id UInt64, value String) ENGINE = ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}') ORDER BY id",
        ]),
        "CANDIDATE_INVALID",
        &["candidate: orders__pub_1 is missing", "replica 1"],
    ),
    no_candidate(
        Everywhere(&[
            "CREATE TABLE {db}.orders__pub_1 (id UInt64, value String) ENGINE = ReplicatedMergeTree('/clickhouse/tables/{db}/orders__pub_1/{replica}', '{replica}') ORDER BY id",
        ]),
        "CANDIDATE_INVALID",
        &["candidate: orders__pub_1 is not the same table", SECOND],
    ),
];

/// B-3, K18: databases.
pub const WRONG_DATABASES: &[Refusal] = &[
    refusal(
        OnSecond(&["DROP DATABASE {db} SYNC"]),
        "TARGET_INVALID",
        &["database: {db} does not exist", SECOND],
    ),
    refusal(
        OnSecond(&["DROP DATABASE {db} SYNC", "CREATE DATABASE {db} ENGINE = Memory"]),
        "TARGET_INVALID",
        &["database: {db} has the engine Memory", SECOND],
    ),
    refusal(
        OnSecond(&[
            "DROP DATABASE {db} SYNC",
            "CREATE DATABASE {db} ENGINE = Replicated('/databases/{db}', '{shard}', '{replica}')",
        ]),
        "TARGET_INVALID",
        &["database: {db} has the engine Replicated", SECOND],
    ),
];

/// B-1, K07, K08: topologies.
pub const WRONG_TOPOLOGIES: &[Refusal] = &[
    refusal(
        Reshaped(|spec| spec.internal_replication = false),
        "UNSUPPORTED_TOPOLOGY",
        &["internal_replication is off"],
    ),
    refusal(
        Shown(|clusters| clusters.change("1", &[("is_local", "0")])),
        "INCOMPLETE_INVENTORY",
        &["replica 2", "has 0 is_local rows in system.clusters"],
    ),
    refusal(
        Shown(|clusters| clusters.change("1", &[("is_local", "1")])),
        "INCOMPLETE_INVENTORY",
        &["has 2 is_local rows in system.clusters"],
    ),
    refusal(
        Shown(|clusters| clusters.hide("cluster = 'main'")),
        "INCOMPLETE_INVENTORY",
        &["replica 2", "has a different system.clusters"],
    ),
];
