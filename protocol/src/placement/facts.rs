//! What each replica says about its copies of one table.

use super::Parts;
use crate::observation::failure::ReadFailure;
use crate::observation::generation::TableFact;
use crate::observation::inventory::ClusterRow;
use crate::types::identity::ServerUuid;
use std::collections::BTreeMap;
use std::fmt;

/// Which tables to read, on each replica at its own endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopiesAsk {
    /// Cluster name.
    pub cluster: String,
    /// Database of the tables.
    pub database: String,
    /// The live name.
    pub table: String,
    /// How the names begin that transitions give to this table's copies and guards.
    pub prefixes: Vec<String>,
}

/// What all replicas answered. The default has no answer, which proves nothing.
#[derive(Debug, Clone, Default)]
pub struct CopiesAnswer {
    /// Every answer.
    pub replicas: Vec<ReplicaCopies>,
    /// Endpoints that gave nothing, with why.
    pub failures: Vec<(String, ReadFailure)>,
}

/// What one replica answered.
#[derive(Debug, Clone)]
pub struct ReplicaCopies {
    pub server_uuid: ServerUuid,
    /// Its own `system.clusters`.
    pub view: Vec<ClusterRow>,
    /// Engine of the database; none = no such database.
    pub database_engine: Option<String>,
    /// Its `system.macros`.
    pub macros: BTreeMap<String, String>,
    /// The tables that were asked for, from one read of the catalog.
    pub tables: BTreeMap<String, Found>,
    /// Such tables that are detached, or dropped and not yet removed. They still have their data and their place in Keeper.
    pub hidden: Vec<String>,
    /// A CREATE, RENAME or DROP of a name with one of the prefixes is running.
    pub busy: bool,
}

impl ReplicaCopies {
    pub fn shard(&self) -> Option<u32> {
        self.view.iter().find(|row| row.is_local).map(|row| row.shard)
    }

    /// A replica with an `Atomic` database that has none of the tables.
    pub fn empty(server_uuid: ServerUuid, view: Vec<ClusterRow>) -> Self {
        Self {
            server_uuid,
            view,
            database_engine: Some("Atomic".to_owned()),
            macros: BTreeMap::new(),
            tables: BTreeMap::new(),
            hidden: Vec::new(),
            busy: false,
        }
    }
}

/// One table on one replica.
#[derive(Clone)]
pub struct Found {
    /// What it is.
    pub fact: TableFact,
    /// Its `create_table_query`. It is never shown.
    pub definition: String,
    /// It is not read-only, and has a working Keeper session.
    pub writable: bool,
    /// The replicas that Keeper lists for it, and whether each is active.
    pub replicas: BTreeMap<String, bool>,
    /// Its active parts that have rows.
    pub parts: Parts,
    /// The parts that a person has detached.
    pub detached: Vec<String>,
}

impl Found {
    /// A table that is not known to be writable or to have data.
    pub fn new(fact: TableFact, definition: String) -> Self {
        let (replicas, parts, detached) = Default::default();
        Self { fact, definition, writable: false, replicas, parts, detached }
    }

    pub(super) fn replica_name(&self) -> Option<&str> {
        match &self.fact {
            TableFact::Generation { replica_name, .. } => Some(replica_name),
            TableFact::Absent | TableFact::Other(_) => None,
        }
    }

    pub(super) fn replicates_with(&self, other: &Self) -> bool {
        self.fact.identity().zip(other.fact.identity()).is_some_and(|(own, other)| own.replicates_with(other))
    }
}

impl fmt::Debug for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Found").field("fact", &self.fact).finish_non_exhaustive()
    }
}
