//! the changes of the live table that its block numbers do not show, as the servers' logs have them.
//!
//! A plain table keeps no trace of a deletion, and its candidate none of its creation. `DROP PART` and `OPTIMIZE … DEDUPLICATE` take no block
//! number in any table, and the replication log of a replicated one is cleaned.

use super::age::Creations;
use super::read_failures;
use super::writes::{LastWrite, Writes, is_among, is_replaced};
use crate::observation::failure::ReadFailure;
use crate::observation::generation::GenerationIdentity;
use crate::observation::parts::written_partition;
use crate::record::ReplicaTables;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;
use serde::Deserialize;
use std::collections::BTreeSet;

const LOAD_AGAIN: &str = "Load a new candidate. To publish this one anyway, create a new publication with discardWrites: true (--discard-writes).";
const TURN_THE_LOGS_ON: &str = "Turn on part_log and query_log on every server, and build a new candidate. If nobody has changed the target since this one was created, create a new publication with discardWrites: true (--discard-writes).";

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
    /// Keeper shows every deletion of a whole partition, so a part that the server removes says nothing.
    pub(crate) is_in_keeper: bool,
    /// The live table has no block that its own load has not written.
    pub(crate) is_as_published: bool,
}

impl<'a> Filled<'a> {
    /// None if the logs are not needed: there is no live table, the candidate has no rows, or Keeper shows all that has happened since its creation.
    pub(crate) fn if_in_doubt(
        tables: &[ReplicaTables],
        (answer, writes): (&'a Creations, &Writes<'_>),
        replaced: &'a [String],
    ) -> Option<Self> {
        let old = Vec::from_iter(tables.iter().filter_map(|own| own.predecessor.clone()));
        let new = Vec::from_iter(tables.iter().map(|own| own.desired.clone()));
        let places = |tables: &[GenerationIdentity], counts: &dyn Fn(&LastWrite) -> bool| {
            let writes = answer.writes.iter().filter(|write| {
                counts(write) && is_among(&write.uuid, tables) && is_replaced(&write.partition, replaced)
            });
            BTreeSet::from_iter(
                writes.map(|write| Place { server: &write.server, partition: &write.partition }),
            )
        };
        let filled = Self {
            live: places(&old, &|write| write.has_rows),
            outdated: places(&old, &|write| write.has_outdated_rows),
            candidate: places(&new, &|write| write.has_rows),
            replaced,
            is_in_keeper: answer.tables.iter().all(|table| table.transaction.is_some()),
            is_as_published: writes.is_as_published(),
        };
        let unnumbered = places(&old, &|write| write.unnumbered > writes.created.transaction);
        let is_in_doubt = !filled.is_in_keeper || !unnumbered.is_empty();
        (is_in_doubt && !old.is_empty() && !filled.candidate.is_empty()).then_some(filled)
    }
}

/// Asks what has happened to the parts of the live table since the candidate was created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletionsAsk {
    pub names: Names,
    /// When the candidate was created, in Unix time. The logs correct that if an ALTER has made it look newer.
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
    /// Empty stands for every partition.
    pub id: String,
    /// Since the candidate was created, a statement or a mutation has made a part.
    pub was_written: bool,
    /// Since then, a statement has dropped, detached, moved, replaced or deduplicated parts.
    pub was_cut: bool,
    /// Since then, the server has removed a part from its disk.
    pub has_lost_a_part: bool,
    /// The last part that was made has no rows.
    pub ends_with_an_empty_part: bool,
}

impl PartLog {
    /// A replaced partition that has lost rows since the candidate was created, or may have.
    ///
    /// Of a MOVE or a REPLACE that the query log lacks, only the removal of its parts shows, and that may be yet to come.
    /// The cleanup after a TTL or an earlier deletion removes parts too, but an empty part precedes that.
    fn shrunk<'a>(&'a self, filled: &'a Filled<'_>) -> Option<&'a str> {
        let outdated = filled.outdated.iter().filter(|place| place.server == self.server);
        let explained = BTreeSet::from_iter(self.ids(filled, |partition| partition.ends_with_an_empty_part));
        let is_emptied = |partition: &&str| {
            let place = Place { server: &self.server, partition };
            !filled.is_in_keeper && !filled.live.contains(&place) && !explained.contains(partition)
        };
        let removed = self.ids(filled, |partition| partition.has_lost_a_part);
        let mut emptied = removed.chain(outdated.map(|place| place.partition)).filter(is_emptied);
        self.ids(filled, |partition| partition.was_cut).next().or_else(|| emptied.next())
    }

    fn ids<'a>(
        &'a self,
        filled: &'a Filled<'_>,
        holds: fn(&LoggedPartition) -> bool,
    ) -> impl Iterator<Item = &'a str> {
        let ids = self
            .partitions
            .iter()
            .filter(move |partition| holds(partition))
            .map(|partition| partition.id.as_str());
        ids.filter(|id| id.is_empty() || is_replaced(written_partition(id), filled.replaced))
    }
}

/// Every partition of a whole table counts, because the candidate may have its rows under another partition key or on another shard.
pub(crate) fn judge(names: &Names, filled: &Filled<'_>, answer: &Deletions) -> Result<(), Finding> {
    let Names { target, candidate, .. } = names;
    let refusal = |id: &str, what: &str, harm: &str| {
        let place =
            if id.is_empty() { String::new() } else { format!("partition {} of ", written_partition(id)) };
        let message = format!(
            "target: {place}{target} {what} after {candidate} was created, and the candidate could {harm}"
        );
        Rule::X6.blocks(ErrorCode::Superseded, message).remedied(LOAD_AGAIN)
    };
    if let Some(id) = answer.logs.iter().find_map(|log| log.shrunk(filled)) {
        return Err(refusal(id, "lost rows", "bring them back"));
    }
    let mut written = answer.logs.iter().flat_map(|log| log.ids(filled, |partition| partition.was_written));
    if let Some(id) = written.next().filter(|_| !filled.is_as_published) {
        return Err(refusal(id, "was written to", "undo that"));
    }
    if let Some((server, _)) = answer.failures.iter().find(|(_, why)| *why == ReadFailure::AccessDenied) {
        let message = format!(
            "grants: on {server} the operator's user needs SYSTEM FLUSH LOGS ON *.* and SELECT ON system.*, to look for changes of {target}"
        );
        return Err(Rule::X6.blocks(ErrorCode::AccessDenied, message));
    }
    read_failures(&answer.failures).map_or(Ok(()), Err)?;
    if filled.candidate.iter().all(|place| answer.logs.iter().any(|log| log.server == place.server)) {
        return Ok(());
    }
    let message = format!(
        "target: a server lacks system.part_log or system.query_log, or has not logged the load of {candidate}, so the operator cannot tell whether {target} was changed since"
    );
    Err(Rule::X6.blocks(ErrorCode::CapabilityMissing, message).remedied(TURN_THE_LOGS_ON))
}
