//! What the operator asks each replica about its tables, and what the replica answers.

use super::failure::ReadFailure;
use super::generation::TableFact;
use super::inventory::ClusterRow;
use crate::types::identity::ServerUuid;
use std::collections::BTreeMap;

/// How replicas are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Scope {
    /// Through `clusterAllReplicas` with `skip_unavailable_shards=0`: all or nothing (B-2).
    Cluster,
    /// Each at its own endpoint: those that do not answer are named.
    Each,
}

/// What to read of every replica.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ReplicasAsk {
    pub scope: Scope,
    /// Cluster name.
    pub cluster: String,
    /// Database of the names.
    pub database: String,
    /// Names to identify.
    pub names: Vec<String>,
    /// Table whose replication health is wanted.
    pub health_of: Option<String>,
    /// Table whose rows are to be counted.
    pub count_of: Option<String>,
}

/// Replication health of one table on one replica (B-8).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Health {
    pub readonly: bool,
    pub session_expired: bool,
    /// `queue_size` without `merges_in_queue`: a replica that has only merges left has all its data (N-1).
    pub queue_size: u64,
    /// `lost_part_count`.
    pub lost_parts: u64,
    pub parts_to_check: u64,
    pub active_replicas: u64,
    pub total_replicas: u64,
    pub log_max_index: u64,
    pub log_pointer: u64,
    /// `zookeeper_exception` is not empty.
    pub keeper_exception: bool,
    /// Mutations that are not done.
    pub unfinished_mutations: u64,
}

/// What one replica answered.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReplicaAnswer {
    pub server_uuid: ServerUuid,
    pub server_version: String,
    /// Its own `system.clusters`.
    pub view: Vec<ClusterRow>,
    /// Engine of the database; none = no such database.
    pub database_engine: Option<String>,
    /// By asked name.
    pub tables: BTreeMap<String, TableFact>,
    /// If asked for and the table is there.
    pub health: Option<Health>,
    /// If asked for and the table is there.
    pub count: Option<u64>,
}

/// What all replicas answered.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct ReplicasAnswer {
    /// Every answer, duplicates kept: one server answering twice must be seen (B-2).
    pub replicas: Vec<ReplicaAnswer>,
    /// Endpoints that gave nothing, with why; labels are host and port.
    pub failures: Vec<(String, ReadFailure)>,
}
