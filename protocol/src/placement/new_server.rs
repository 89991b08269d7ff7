//! the statements that give a server a table which others have. ClickHouse's replication then fills it.

use super::definition::{for_replica, for_shard, spans_shards};
use super::{CopiesAnswer, CopiesAsk, Found, ReplicaCopies};
use crate::sql::local::Local;
use crate::sql::parse::TableName;
use crate::types::identity::{Names, ServerUuid};

/// Each statement with the server that runs it, in order. The error completes "the table cannot be added".
pub type Remedy = Result<Vec<(ServerUuid, Local)>, &'static str>;

impl CopiesAsk {
    /// Every table whose name begins with this one's, so also a target's candidates.
    pub fn beginning_with(cluster: &str, table: &TableName) -> Self {
        let TableName { database, table } = table.clone();
        Self { cluster: cluster.to_owned(), database, prefixes: vec![table.clone()], table }
    }
}

/// The servers that lack a MergeTree table, which a server of their shard has, or else of another shard.
pub fn lacking<'a>(name: &TableName, answer: &'a CopiesAnswer) -> Vec<(&'a ReplicaCopies, Remedy)> {
    let having = || answer.replicas.iter().filter_map(|its| Some((its, its.tables.get(&name.table)?)));
    let remedy = |to: &'a ReplicaCopies| {
        let from = having().find(|(its, _)| its.shard() == to.shard()).or_else(|| having().next())?;
        Some((to, new_replica(name.clone(), from, to)))
    };
    answer.replicas.iter().filter(|its| !its.tables.contains_key(&name.table)).filter_map(remedy).collect()
}

/// The remedy for a server of a new shard that cannot be read yet. It holds only if the server's macro `shard` has a new value.
pub fn for_new_shard(name: &TableName, answer: &CopiesAnswer) -> Result<Local, &'static str> {
    let having = answer.replicas.iter().find_map(|its| Some((its, its.tables.get(&name.table)?)));
    let (from, found) = having.ok_or("it has been dropped")?;
    let mut to = ReplicaCopies::empty(from.server_uuid.clone(), Vec::new());
    to.macros.clone_from(&from.macros);
    to.macros.entry("shard".to_owned()).or_default().push_str("/new");
    let (_, create) =
        new_replica(name.clone(), (from, found), &to)?.pop().ok_or("its definition cannot be read")?;
    Ok(create)
}

/// Creates a table with this name and the UUID of `found`. A replica that a former server has left in Keeper goes first.
pub(super) fn new_replica(
    name: TableName,
    (from, found): (&ReplicaCopies, &Found),
    to: &ReplicaCopies,
) -> Remedy {
    let uuid = found.fact.identity().ok_or("its definition cannot be read")?.uuid.clone();
    if to.hidden.contains(&name.table) {
        return Err("it is detached or being dropped there");
    }
    if to.database_engine.as_deref().is_some_and(|engine| engine != "Atomic") {
        return Err("only an Atomic database takes a table for one server");
    }
    let (body, own) = match from.shard() == to.shard() || spans_shards(&found.definition) {
        true => for_replica(&found.definition, &from.macros, &to.macros)?,
        false => (for_shard(&found.definition, &from.macros, &to.macros)?, String::new()),
    };
    let stale = match found.replicas.get(&own) {
        Some(true) => return Err("Keeper shows an active replica with its name"),
        Some(false) => Some((from.server_uuid.clone(), Local::DropReplica(own, name.clone()))),
        None => None,
    };
    Ok(stale.into_iter().chain([(to.server_uuid.clone(), Local::CreateReplica(name, uuid, body))]).collect())
}

/// What the operator sends by itself: the CREATE of a waiting candidate on new servers. An installer copies a server's
/// tables only once, so it misses a candidate that is built before the server is in the cluster.
///
/// A server that lacks the target is left to the installer, or holds no copy of a placed table.
pub fn candidate_copies(
    names: &Names,
    answer: &CopiesAnswer,
    is_new: impl Fn(&ServerUuid) -> bool,
) -> Vec<(ServerUuid, Local)> {
    let has_target = |its: &ReplicaCopies| its.tables.contains_key(&names.target);
    let is_first = !answer.replicas.iter().any(has_target);
    let candidate = TableName { database: names.database.clone(), table: names.candidate.clone() };
    let is_ready = |to: &ReplicaCopies| {
        answer.failures.is_empty() && is_new(&to.server_uuid) && (is_first || has_target(to))
    };
    let remedies = lacking(&candidate, answer).into_iter().filter(|(to, _)| is_ready(to));
    remedies.filter_map(|(_, remedy)| remedy.ok().filter(|all| all.len() == 1)).flatten().collect()
}
