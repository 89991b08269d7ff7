//! whether a partition of the live table was emptied, whose rows the candidate would bring back.
//!
//! Keeper remembers a deletion from a replicated table. In any other table, one that empties a partition leaves no part behind, so only
//! `system.part_log` shows it.

use super::read_failures;
use super::writes::is_replaced;
use crate::observation::failure::ReadFailure;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;
use serde::Deserialize;
use std::collections::BTreeSet;

const LOAD_AGAIN: &str = "Build a new candidate without the deleted rows. To publish this one anyway, create a new publication with discardWrites: true (--discard-writes).";
const TURN_THE_LOGS_ON: &str = "Turn on part_log and query_log on every server, and build a new candidate. If nobody has deleted rows since this one was created, create a new publication with discardWrites: true (--discard-writes).";

/// One partition on one server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place<'a> {
    pub(crate) server: &'a str,
    pub(crate) partition: &'a str,
}

/// Where the two tables have rows, among the partitions that are replaced.
#[derive(Debug)]
pub(crate) struct Filled<'a> {
    pub(crate) live: BTreeSet<Place<'a>>,
    pub(crate) candidate: BTreeSet<Place<'a>>,
    /// Empty for a whole table.
    pub(crate) replaced: &'a [String],
}

impl Filled<'_> {
    /// The places whose rows a deletion may have taken from the live table. Without any, the logs are not read.
    pub(crate) fn lacking(&self) -> impl Iterator<Item = &Place<'_>> {
        self.candidate.difference(&self.live)
    }
}

/// Asks what has happened to the parts of the live table since the candidate was created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletionsAsk {
    pub names: Names,
    /// When the candidate was created, in Unix time.
    pub since_seconds: i64,
}

/// What the part logs show.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Deletions {
    /// Only those that reach back to the load of the candidate, and that no row policy filters.
    pub logs: Vec<PartLog>,
    /// Endpoints that gave nothing, with why.
    pub failures: Vec<(String, ReadFailure)>,
}

/// What one server has logged about the live table.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PartLog {
    /// The server's UUID.
    pub server: String,
    pub partitions: Vec<LoggedPartition>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
pub struct LoggedPartition {
    pub id: String,
    /// Since the candidate was created, a statement or a mutation has made a part. A DROP or a TRUNCATE makes an empty one.
    pub was_written: bool,
    /// Since then, the server has removed a part from its disk.
    pub has_lost_a_part: bool,
    /// The last part that was made has no rows.
    pub ends_with_an_empty_part: bool,
}

impl LoggedPartition {
    /// A MOVE or a REPLACE only removes parts. So does the cleanup after a TTL or an earlier deletion, but an empty part precedes that.
    fn was_emptied(&self) -> bool {
        self.was_written || (self.has_lost_a_part && !self.ends_with_an_empty_part)
    }
}

/// Every emptied partition counts, because a whole candidate may have those rows under another partition key or on another shard.
pub(crate) fn judge(names: &Names, filled: &Filled<'_>, answer: &Deletions) -> Result<(), Finding> {
    let Names { target, candidate, .. } = names;
    for PartLog { server, partitions } in &answer.logs {
        let is_empty = |it: &&LoggedPartition| {
            is_replaced(&it.id, filled.replaced)
                && !filled.live.contains(&Place { server, partition: &it.id })
        };
        if let Some(LoggedPartition { id, .. }) =
            partitions.iter().filter(is_empty).find(|it| it.was_emptied())
        {
            let message = format!(
                "target: partition {id} of {target} was emptied after {candidate} was created, and the candidate could bring its rows back"
            );
            return Err(Rule::X6.blocks(ErrorCode::Superseded, message).remedied(LOAD_AGAIN));
        }
    }
    if let Some((server, _)) = answer.failures.iter().find(|(_, why)| *why == ReadFailure::AccessDenied) {
        let message = format!(
            "grants: on {server} the operator's user needs SYSTEM FLUSH LOGS ON *.* and SELECT ON system.*, to look for deletions from {target}"
        );
        return Err(Rule::X6.blocks(ErrorCode::AccessDenied, message));
    }
    read_failures(&answer.failures).map_or(Ok(()), Err)?;
    if filled.lacking().all(|it| answer.logs.iter().any(|log| log.server == it.server)) {
        return Ok(());
    }
    let message = format!(
        "target: a server lacks system.part_log or system.query_log, or has not logged the load of {candidate}, so the operator cannot tell whether rows of {target} were deleted since"
    );
    Err(Rule::X6.blocks(ErrorCode::CapabilityMissing, message).remedied(TURN_THE_LOGS_ON))
}
