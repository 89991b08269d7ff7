//! whether a partition of the live table was emptied, whose rows the candidate would bring back.
//!
//! Keeper remembers a deletion from a replicated table. In any other table, one that empties a partition leaves no part behind in the end, so only
//! `system.part_log` shows it. Until then the partition has outdated parts.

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
    /// Where the live table has outdated parts with rows. This was read before the logs, so a part that is removed meanwhile is in either.
    pub(crate) outdated: BTreeSet<Place<'a>>,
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
    /// Since the candidate was created, a statement or a mutation has made a part. A DROP or a TRUNCATE makes an empty one,
    /// and a logged MOVE or REPLACE counts as if it did.
    pub was_written: bool,
    /// Since then, the server has removed a part from its disk.
    pub has_lost_a_part: bool,
    /// The last part that was made has no rows.
    pub ends_with_an_empty_part: bool,
}

impl PartLog {
    /// The partitions that have lost rows since the candidate was created, or may have.
    ///
    /// Of a MOVE or a REPLACE that the query log lacks, only the removal of its parts shows, and that may be yet to come.
    /// The cleanup after a TTL or an earlier deletion removes parts too, but an empty part precedes that.
    fn shrunk<'a>(&'a self, filled: &'a Filled<'_>) -> impl Iterator<Item = &'a str> {
        let logged = |holds: fn(&LoggedPartition) -> bool| {
            self.partitions
                .iter()
                .filter(move |partition| holds(partition))
                .map(|partition| partition.id.as_str())
        };
        let outdated = filled.outdated.iter().filter(|place| place.server == self.server);
        let removed =
            logged(|partition| partition.has_lost_a_part).chain(outdated.map(|place| place.partition));
        let explained = BTreeSet::from_iter(logged(|partition| partition.ends_with_an_empty_part));
        logged(|partition| partition.was_written).chain(removed.filter(move |id| !explained.contains(id)))
    }
}

/// Every emptied partition counts, because a whole candidate may have those rows under another partition key or on another shard.
pub(crate) fn judge(names: &Names, filled: &Filled<'_>, answer: &Deletions) -> Result<(), Finding> {
    let Names { target, candidate, .. } = names;
    for log in &answer.logs {
        let is_empty = |partition: &&str| {
            is_replaced(partition, filled.replaced)
                && !filled.live.contains(&Place { server: &log.server, partition })
        };
        if let Some(id) = log.shrunk(filled).find(is_empty) {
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
