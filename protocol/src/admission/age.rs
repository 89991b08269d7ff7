//! a candidate that was created before the live table has older data, whatever the age of its object.

use super::{Admitted, read_failures};
use crate::observation::failure::ReadFailure;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::remedies;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// A CREATE makes a table's nodes in Keeper before it stores the definition. Nodes that are more than this younger were made again.
pub(crate) const NODES_LATE_SECONDS_MAX: i64 = 5;

const NEW_CANDIDATE: &str = "Delete this publication, and build a new candidate. To publish these rows anyway, copy them into the new candidate.";

/// When the tables were created and last written to, as every replica tells it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Creations {
    /// One for each table on each replica.
    pub tables: Vec<Creation>,
    /// one for each partition of each table on each replica.
    pub writes: Vec<super::writes::LastWrite>,
    /// the UUIDs of the newest tables whose names begin with the target's and `__`, as those of candidates do.
    pub siblings: BTreeSet<String>,
    /// Endpoints that gave nothing, with why.
    pub failures: Vec<(String, ReadFailure)>,
}

/// One table on one replica.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Creation {
    /// It existed at this Unix time. An ALTER or a new replica can make that later than its creation, unless Keeper tells it.
    pub seconds: i64,
    /// The Keeper transaction that created a replicated table. It orders two tables of the same second.
    pub transaction: Option<i64>,
    /// The table's UUID.
    pub uuid: String,
    /// How much younger its nodes in Keeper are than its definition on this replica, if the replica can compare the two clocks.
    pub nodes_late_seconds: Option<i64>,
}

impl Creations {
    /// Whether the table's nodes were made again, as by `SYSTEM RESTORE REPLICA`. They then do not tell when it was created (C-15).
    pub(super) fn has_new_nodes(&self, is_table: impl Fn(&str) -> bool) -> bool {
        self.tables
            .iter()
            .any(|it| is_table(&it.uuid) && it.nodes_late_seconds > Some(NODES_LATE_SECONDS_MAX))
    }
}

/// `restored` is the table that has new nodes, and `question` is what they were meant to answer.
pub(super) fn cannot_tell(rule: Rule, restored: &str, question: &str) -> Finding {
    let message = format!(
        "candidate: the Keeper nodes of {restored} are younger than that table, as after SYSTEM RESTORE REPLICA, so the operator cannot tell {question}; build a new candidate"
    );
    rule.blocks(ErrorCode::CandidateInvalid, message).remedied(NEW_CANDIDATE)
}

/// The tables are found by UUID, because their names may have been exchanged since they were admitted.
pub(crate) fn judge(names: &Names, admitted: &Admitted, answer: &Creations) -> Result<(), Finding> {
    read_failures(&answer.failures).map_or(Ok(()), Err)?;
    let is_candidate = |uuid: &str| admitted.by_replica.iter().any(|own| own.desired.uuid.as_str() == uuid);
    let is_live = |uuid: &str| {
        admitted.by_replica.iter().flat_map(|own| &own.predecessor).any(|old| old.uuid.as_str() == uuid)
    };
    // The earliest counts, because a shard that was added later has created both tables anew.
    let candidate = answer.tables.iter().filter(|it| is_candidate(&it.uuid)).min();
    let live = answer.tables.iter().filter(|it| is_live(&it.uuid)).min();
    let Some((candidate, live)) = candidate.zip(live) else {
        let message = "candidate: no replica could tell whether it was created after the target; retrying";
        return Err(Rule::X5.waits(ErrorCode::CandidateNotConverged, message));
    };
    let (own, other) =
        candidate.transaction.zip(live.transaction).unwrap_or((candidate.seconds, live.seconds));
    let question = "whether the candidate is newer than the target";
    if answer.has_new_nodes(is_candidate) {
        return Err(cannot_tell(Rule::X5, &names.candidate, question));
    }
    if own < other && answer.has_new_nodes(is_live) {
        return Err(cannot_tell(Rule::X5, &names.target, question));
    }
    if own < other {
        let message = format!(
            "candidate: {} was created before the table that is now {}, so it may have older rows",
            names.candidate, names.target
        );
        return Err(Rule::X5.blocks(ErrorCode::Superseded, message).remedied(remedies::STALE_CANDIDATE));
    }
    Ok(())
}
