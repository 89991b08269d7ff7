//! What every replica is asked at admission, beyond what the names are (B-4, B-7, B-9).

use super::rights::Right;
use crate::observation::backlog::Backlog;
use crate::observation::failure::ReadFailure;
use crate::sql::parse::TableName;
use crate::types::identity::{Names, ServerUuid};
use std::collections::BTreeSet;

/// What to read of every replica, each at its own endpoint: rights and settings are those of the user there.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PreflightAsk {
    /// Cluster name.
    pub cluster: String,
    /// Database of the names.
    pub database: String,
    /// Published name.
    pub target: String,
    /// Name of the new generation.
    pub candidate: String,
    /// Replication path of the candidate. With several shards it is the first one's, and each replica adds its own.
    pub zookeeper_path: String,
    /// That of the target: whatever lies below it goes when the old table is dropped.
    pub replaced_path: Option<String>,
    /// N-10: the other tables of the set of which only partitions are replaced. Their definitions are read too.
    pub rollups: Vec<TableName>,
    /// Whether to scan the DDL queue for older, unfinished entries. A scan reads the whole queue from Keeper, so an
    /// admission on the way to a dispatch does not ask: an entry that waits behind another is seen, and named, when
    /// it does not progress. `plan` asks.
    pub backlog: bool,
}

impl PreflightAsk {
    /// Asks about these two tables, without the queue's backlog.
    pub(crate) fn of(names: &Names, zookeeper_path: String, replaced_path: Option<String>) -> Self {
        let Names { cluster, database, target, candidate, .. } = names.clone();
        Self {
            cluster,
            database,
            target,
            candidate,
            zookeeper_path,
            replaced_path,
            rollups: Vec::new(),
            backlog: false,
        }
    }
}

/// Kinds of objects that depend on a name (B-9), as the platform accepts them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
pub enum DependentKind {
    /// Reads from, or writes to the name.
    MaterializedView,
    /// Reads from the name.
    View,
    /// Its source is the name.
    Dictionary,
    /// Filters readers of the name.
    RowPolicy,
    /// Names columns of the name.
    ColumnGrant,
}

impl DependentKind {
    /// As in `accept.dependents`.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Risks that the platform takes knowingly.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Accepted {
    /// B-9: kinds of dependents.
    pub dependents: BTreeSet<DependentKind>,
    /// B-4: server versions outside the tested range, or lines of them.
    pub untested_versions: BTreeSet<String>,
}

/// A view or dictionary, of any database.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Definition {
    pub name: TableName,
    /// `system.tables.engine`.
    pub engine: String,
    /// `system.tables.create_table_query`.
    pub create_query: String,
}

/// A dictionary from a server's configuration files: it has no CREATE.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ConfiguredDictionary {
    pub name: String,
    /// `system.dictionaries.source`.
    pub source: String,
}

impl ConfiguredDictionary {
    /// `database.table` of a ClickHouse source. The table is empty where the source is a query, which is not shown.
    pub(super) fn table(&self) -> Option<&str> {
        self.source.strip_prefix("ClickHouse: ")?.split(", where").next()
    }
}

/// What the catalog says of target or candidate.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct TableUse {
    /// Target or candidate.
    pub name: String,
    /// `total_bytes`: what a DROP is measured by.
    pub bytes: u64,
    /// Somebody has detached a part of it.
    pub has_detached_parts: bool,
    /// `loading_dependent_*`: what a server looks at before it renames or drops the name.
    pub loading_dependents: Vec<TableName>,
}

/// A row policy on target, candidate or the whole database.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Policy {
    /// Its short name.
    pub name: String,
    /// Target or candidate; empty = every table of the database.
    pub table: String,
    /// What it lets whom see, as a hash: alike on both names, it guards the new generation as it did the old one.
    pub effect: String,
}

/// One row of `system.grants`: the user's own, by itself or by an enabled role, or anybody's that is on columns of the names or revokes a right on them.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Grant {
    /// User or role.
    pub grantee: String,
    /// The operator's user, or a role enabled for it.
    pub own: bool,
    /// `SELECT`, `ALTER`, …
    pub access: String,
    /// None = all.
    pub database: Option<String>,
    /// None = all.
    pub table: Option<String>,
    /// None = all.
    pub column: Option<String>,
    /// Takes a part of another grant away.
    pub revoked: bool,
    /// The last name is a prefix.
    pub wildcard: bool,
}

/// The replicas that Keeper knows of a table.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ReplicaSet {
    /// Target or candidate.
    pub table: String,
    /// The table's replica on this server.
    pub own: String,
    /// `total_replicas`.
    pub total: u64,
    /// All of them.
    pub names: Vec<String>,
}

/// Settings that make a server refuse later steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct Limits {
    /// `max_table_size_to_drop` as it holds for the user; 0 = no limit.
    pub drop_bytes_max: u64,
    /// `check_table_dependencies`.
    pub checks_loading: bool,
    /// `check_referential_table_dependencies`.
    pub checks_references: bool,
    /// `distributed_ddl_entry_format_version`; none = not shown.
    pub entry_format: Option<u64>,
}

/// What one replica answered.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ReplicaFacts {
    pub server_uuid: ServerUuid,
    pub server_version: String,
    /// Views, dictionaries and forwarding tables whose text may name target or candidate, and those two tables themselves (N-5).
    /// The target's row policies are here too, with the engine `RowPolicy` and their filter without its literals. So is each
    /// system table that a row policy filters for the user, with the engine `FilteredSystemTable`, and each setting that
    /// decides what a definition means, with the engine `ServerSetting`.
    pub definitions: Vec<Definition>,
    /// Dictionaries without a CREATE.
    pub configured: Vec<ConfiguredDictionary>,
    /// Target and candidate, where there.
    pub tables: Vec<TableUse>,
    /// On target and candidate.
    pub policies: Vec<Policy>,
    pub grants: Vec<Grant>,
    /// Whatever has the candidate's replication path, the candidate included.
    pub same_path: Vec<TableName>,
    /// Whatever replicates below the target's path.
    pub below_target: Vec<TableName>,
    /// Of target and candidate, where there.
    pub replicas: Vec<ReplicaSet>,
    pub limits: Limits,
}

/// A read that gave nothing.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct FailedRead {
    /// Host and port.
    pub endpoint: String,
    pub failure: ReadFailure,
    /// The rights that this read takes.
    pub needs: &'static [Right],
}

/// What all replicas answered.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PreflightAnswer {
    /// Every answer.
    pub replicas: Vec<ReplicaFacts>,
    /// Reads that gave nothing.
    pub failures: Vec<FailedRead>,
    /// Where the authority records are: rights on it are needed too.
    pub control_table: TableName,
    /// Only if asked for.
    pub backlog: Vec<Backlog>,
}
