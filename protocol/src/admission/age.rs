//! a candidate that was created before the live table has older data, whatever the age of its object.

use super::{Admitted, read_failures};
use crate::observation::failure::ReadFailure;
use crate::record::MemberTables;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::remedies;
use crate::types::rule::Rule;

/// When the tables were created and last written to, as every member tells it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Creations {
    /// One for each table on each member.
    pub tables: Vec<Creation>,
    /// one for each partition of each table on each member.
    pub writes: Vec<super::writes::LastWrite>,
    /// Endpoints that gave nothing, with why.
    pub failures: Vec<(String, ReadFailure)>,
}

/// One table on one member.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Creation {
    /// It existed at this Unix time. An ALTER or a new replica can make that later than its creation, unless Keeper tells it.
    pub seconds: i64,
    /// The Keeper transaction that created a replicated table. It orders two tables of the same second.
    pub transaction: Option<i64>,
    /// The table's UUID.
    pub uuid: String,
}

/// The tables are found by UUID, because their names may have been exchanged since they were admitted.
pub(crate) fn judge(names: &Names, admitted: &Admitted, answer: &Creations) -> Result<(), Finding> {
    read_failures(&answer.failures).map_or(Ok(()), Err)?;
    // The earliest counts, because a shard that was added later has created both tables anew.
    let earliest = |is: fn(&MemberTables, &str) -> bool| {
        answer.tables.iter().filter(|it| admitted.by_member.iter().any(|own| is(own, &it.uuid))).min()
    };
    let candidate = earliest(|own, uuid| own.desired.uuid.as_str() == uuid);
    let live = earliest(|own, uuid| own.predecessor.as_ref().is_some_and(|old| old.uuid.as_str() == uuid));
    let Some((candidate, live)) = candidate.zip(live) else {
        let message = "candidate: no replica could tell whether it was created after the target; retrying";
        return Err(Rule::X5.waits(ErrorCode::CandidateNotConverged, message));
    };
    let (own, other) =
        candidate.transaction.zip(live.transaction).unwrap_or((candidate.seconds, live.seconds));
    if own < other {
        let message = format!(
            "candidate: {} was created before the table that is now {}, and the PublicationCluster has staleCandidates: Refuse",
            names.candidate, names.target
        );
        return Err(Rule::X5.blocks(ErrorCode::Superseded, message).remedied(remedies::STALE_CANDIDATE));
    }
    Ok(())
}
