//! What is read to prove P-5. Every replica is asked at its own endpoint.

use crate::observation::failure::ReadFailure;
use crate::sql::parse::TableName;
use crate::sql::sharding_key::ShardingKey;
use crate::types::identity::ServerUuid;
use std::collections::BTreeMap;
use std::ops::Range;

/// What to read from the catalogs. No row of a table is read for it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct LayoutAsk {
    /// The cluster in `system.clusters`.
    pub cluster: String,
    /// The database of both tables.
    pub database: String,
    /// The table that `distributeBy` names.
    pub distributed: String,
    pub candidate: String,
}

/// One replica's answer to a [`LayoutAsk`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Layout {
    /// UUID and CREATE statement of those of the two tables that exist, by name.
    pub tables: BTreeMap<String, (String, String)>,
    /// `shard_weight` by shard number.
    pub weights: BTreeMap<u32, u32>,
    /// `system.macros`.
    pub macros: BTreeMap<String, String>,
    /// The candidate's highest block or mutation number in each partition. Every write raises it, and no merge does.
    pub versions: BTreeMap<String, i64>,
}

/// The answers of all replicas.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct LayoutAnswer {
    /// By server.
    pub replicas: BTreeMap<ServerUuid, Layout>,
    /// The endpoints that gave none.
    pub failures: Vec<(String, ReadFailure)>,
}

/// One query over the candidate on one replica of a shard.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Scan {
    /// The replica.
    pub server: ServerUuid,
    /// The candidate.
    pub table: TableName,
    pub key: ShardingKey,
    /// The sum of the weights. It is not 0.
    pub total_weight: u64,
    /// A row belongs to this shard if its key, taken as unsigned, leaves one of these remainders.
    pub remainders: Range<u64>,
}

/// The result of a [`Scan`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Scanned {
    /// The ClickHouse type of the key, without `LowCardinality`.
    pub key_type: String,
    /// All rows.
    pub rows: u64,
    /// The rows that belong to another shard.
    pub misplaced: u64,
}

/// The results of all scans, by server.
pub type ScanAnswer = BTreeMap<ServerUuid, Result<Scanned, ReadFailure>>;
