//! The state of a `Replicated` database, as its replicas and Keeper report it. Rule P-6.
//!
//! Such a database has a DDL log of its own. `location.rs` finds it, `replicas.rs` matches its replicas with the cluster's,
//! and `log.rs` turns its entries into the rows that the rules of sections D and E judge.

mod location;
mod log;
mod replicas;

pub use location::{DatabaseRow, LocalDatabase, Location};
pub use log::NOT_COMMITTED;

use crate::observation::failure::ReadFailure;
use crate::observation::replicas::ReplicasAnswer;
use crate::types::identity::{CorrelationToken, ServerUuid};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The engine's name in `system.databases`.
pub const REPLICATED: &str = "Replicated";
/// B-3: follows the engine's name if the database has that setting, so that no rule takes it for a supported one.
pub const LAZY_TABLES: &str = " with lazy_load_tables";

/// Whether some replica answered, and all that did have the database as a `Replicated` one.
pub fn is_replicated(answer: &ReplicasAnswer) -> bool {
    let mut engines = answer.replicas.iter().map(|replica| replica.database_engine.as_deref());
    !answer.replicas.is_empty() && engines.all(|engine| engine == Some(REPLICATED))
}

/// The database that an operation was admitted in. Only this database's log is evidence for it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ReplicatedDatabase {
    /// Its path in Keeper, with all macros expanded.
    pub keeper_path: String,
}

impl ReplicatedDatabase {
    /// A read of this database, which has that name on the replicas.
    pub fn ask(&self, name: &str, entries: LogEntries) -> DatabaseAsk {
        DatabaseAsk { keeper_path: Some(self.keeper_path.clone()), ..DatabaseAsk::new(name, entries) }
    }
}

/// Which entries of the log to read.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum LogEntries {
    /// Those with one of these tokens. Without tokens the log is not listed.
    WithTokens(Vec<CorrelationToken>),
    /// Those with any token of the operator.
    Ours,
    /// Those that some replica has not passed, whoever sent them, without their statements.
    Unfinished,
}

impl LogEntries {
    /// Only the replicas are of interest.
    pub const NONE: Self = Self::WithTokens(Vec::new());
}

/// What to read of a database.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct DatabaseAsk {
    /// Its name.
    pub database: String,
    /// Where its log is; none = where the replicas say.
    pub keeper_path: Option<String>,
    /// Which entries.
    pub entries: LogEntries,
    /// N-6: the server that must read Keeper; none = any.
    pub server: Option<ServerUuid>,
}

impl DatabaseAsk {
    /// A read of whatever database has this name now.
    pub fn new(database: &str, entries: LogEntries) -> Self {
        Self { database: database.to_owned(), keeper_path: None, entries, server: None }
    }

    /// The path to read in Keeper; none = no replica has a database whose path is known.
    pub fn path<'a>(&'a self, replicas: &'a [(ServerUuid, LocalDatabase)]) -> Option<&'a str> {
        let first = || replicas.iter().find_map(|(_, local)| Some(local.location()?.keeper_path.as_str()));
        self.keeper_path.as_deref().or_else(first)
    }
}

/// The answer to a [`DatabaseAsk`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct DatabaseAnswer {
    /// What each server that answered has under the database's name.
    pub replicas: Vec<(ServerUuid, LocalDatabase)>,
    /// Endpoints that gave nothing, with why.
    pub failures: Vec<(String, ReadFailure)>,
    /// What Keeper has under [`DatabaseAsk::path`]. It is empty if there is no such path.
    pub log: Result<DatabaseLog, ReadFailure>,
}

impl DatabaseAnswer {
    /// Nothing could be read.
    pub fn unreadable() -> Self {
        Self { replicas: Vec::new(), failures: Vec::new(), log: Err(ReadFailure::Unavailable) }
    }
}

/// A database's nodes in Keeper.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct DatabaseLog {
    /// Where they were read.
    pub keeper_path: String,
    /// Every registered replica.
    pub replicas: Vec<DatabaseReplica>,
    /// The entries that were asked for.
    pub entries: Vec<LogEntry>,
}

/// `replicas/<name>`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct DatabaseReplica {
    /// `<shard>|<replica>`.
    pub name: String,
    /// `<host>:<port>:<UUID of the database on that server>`.
    pub host_id: String,
    /// `log_ptr`: the number of the last entry that it applied.
    pub pointer: u64,
    /// `active`: the UUID of its server. A replica creates the node when it has finished starting or recovering.
    pub active: Option<String>,
}

/// `log/<name>`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct LogEntry {
    /// Such as `query-0000000007`.
    pub name: String,
    /// Its `log_comment`, if that is a token of the operator.
    pub token: String,
    /// Its statement, escaped as in the node. Empty without a token.
    pub query: String,
    /// Since it was created.
    pub age_s: u64,
    /// How many children the node had when the log was listed.
    pub child_count: u64,
    /// The names of its children, from another read.
    pub children: BTreeSet<String>,
    /// The replicas that are running it.
    pub running: BTreeSet<String>,
}

/// The number in an entry's name, which is what a replica's pointer holds.
pub(crate) fn entry_number(name: &str) -> Option<u64> {
    name.strip_prefix("query-")?.parse().ok()
}
