//! whether rows were deleted from the live table that the candidate would bring back.
//!
//! Keeper remembers a deletion from a replicated table. In any other table, one that empties a partition leaves no part behind, so only
//! the query log shows it.

use super::activity::{RunningQuery, altered};
use super::read_failures;
use crate::observation::failure::ReadFailure;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

const LOAD_AGAIN: &str = "Build a new candidate. To publish this one anyway, create a new publication with discardWrites: true (--discard-writes).";
const TURN_THE_LOG_ON: &str = "Turn on query_log in the server's configuration, and build a new candidate. If nobody has deleted rows since this one was created, create a new publication with discardWrites: true (--discard-writes).";

/// Asks for the statements that may have deleted rows of the target since the candidate was created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletionsAsk {
    pub names: Names,
    /// When the candidate was created, in Unix time.
    pub since_seconds: i64,
}

/// What the query logs of all servers show.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Deletions {
    /// They mention the target's name, and may still be about another table.
    pub statements: Vec<Deletion>,
    /// The endpoints whose log is off or filtered, or began later.
    pub unlogged: Vec<String>,
    /// Endpoints that gave nothing, with why.
    pub failures: Vec<(String, ReadFailure)>,
}

/// One command of a logged statement.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Deletion {
    pub query: RunningQuery,
    /// The partition's id, if the command spells it out. Otherwise the command counts for every partition.
    pub partition: Option<String>,
}

/// `lacking` are the partitions in which the candidate has rows, and the live table has none.
pub(crate) fn judge(names: &Names, lacking: &BTreeSet<&str>, answer: &Deletions) -> Result<(), Finding> {
    let Names { database, target, candidate, .. } = names;
    let table = TableName { database: database.clone(), table: target.clone() };
    let has_emptied_one = |deletion: &Deletion| {
        altered(&deletion.query).as_ref() == Some(&table)
            && deletion.partition.as_deref().is_none_or(|id| lacking.contains(id))
    };
    if answer.statements.iter().any(has_emptied_one) {
        let message = format!(
            "target: {target} had rows deleted after {candidate} was created, and the candidate could bring them back"
        );
        return Err(Rule::X6.blocks(ErrorCode::Superseded, message).remedied(LOAD_AGAIN));
    }
    if let Some((server, _)) = answer.failures.iter().find(|(_, why)| *why == ReadFailure::AccessDenied) {
        let message = format!(
            "grants: on {server} the operator's user needs SYSTEM FLUSH LOGS ON *.* and SELECT ON system.query_log, to look for deletions from {target}"
        );
        return Err(Rule::X6.blocks(ErrorCode::AccessDenied, message));
    }
    read_failures(&answer.failures).map_or(Ok(()), Err)?;
    let Some(server) = answer.unlogged.first() else { return Ok(()) };
    let message = format!(
        "target: on {server}, system.query_log does not cover the time since {candidate} was created, so the operator cannot tell whether rows of {target} were deleted"
    );
    Err(Rule::X6.blocks(ErrorCode::CapabilityMissing, message).remedied(TURN_THE_LOG_ON))
}
