//! T-2: the rows of a replaced partition must follow the target's TTL.
//!
//! A part stores when its rows expire, and REPLACE PARTITION keeps that. Once the deadline has passed, the server drops the
//! part or clears the column without reading a row, whatever the TTL of its table says.

use crate::observation::partitions::{PartDeadline, ReplicaPartitions};
use crate::sql::table::ttl::Ttl;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

/// A day begins at other moments for sessions in other time zones. A TTL that differs by one day still exceeds this.
const ZONES_SECONDS: i64 = 22 * 3_600;
/// `system.parts` shows a deadline after the year 2106 modulo this.
const WRAPS_AT: i64 = 1 << 32;

const SAME_TTL: &str = "On every replica, run ALTER TABLE … MODIFY SETTING materialize_ttl_recalculate_only = 1 on that table. Then give it the target's TTL, with MODIFY TTL or MODIFY COLUMN. That does not bring back rows which its own TTL has deleted.";
const RECALCULATE: &str = "On every replica, run ALTER TABLE … MODIFY SETTING materialize_ttl_recalculate_only = 1 on that table. Then run ALTER TABLE … MATERIALIZE TTL, which without that setting deletes the rows whose old deadline has passed.";

/// Objects if the two tables delete rows or clear columns by different rules.
pub(crate) fn other_ttl(its: &ReplicaPartitions, target: &str, source: &str) -> Option<Finding> {
    let is_same = its.target.ttls.iter().map(Ttl::meaning).eq(its.source.ttls.iter().map(Ttl::meaning));
    (!is_same).then(|| {
        let message = format!(
            "candidate: {source} does not have the TTL of {target}, and its parts would keep their own deadlines there"
        );
        Rule::T2.blocks(ErrorCode::CandidateInvalid, message).remedied(SAME_TTL)
    })
}

/// Objects if a part of the source stores a deadline that the target's TTL does not give for its rows.
pub(crate) fn other_deadline(its: &ReplicaPartitions, target: &str, source: &str) -> Option<Finding> {
    its.deadlines.iter().find_map(|deadline| {
        let part = &deadline.part;
        let Some(stored) = deadline.stored else {
            let message = format!("candidate: system.parts does not list part {part} of {source}; retrying");
            return Some(Rule::T2.waits(ErrorCode::CandidateNotConverged, message));
        };
        let slack = if deadline.is_date { ZONES_SECONDS } else { 0 };
        let PartDeadline { column, due, .. } = deadline;
        let is_wrapped = due.last >= WRAPS_AT && (due.last % WRAPS_AT - stored.last).abs() <= slack;
        // A stored range may be wider than that of the rows, because deleting rows does not narrow it.
        let ends_early = due.last > stored.last + slack && !is_wrapped;
        let begins_late = due.first > slack && due.first + slack < stored.first;
        let harm = match column {
            // The first deadline of a column moves on when values have been cleared.
            Some(column) if ends_early && stored.last > 0 => format!("clear its column {column} too early"),
            None if ends_early && stored.last > 0 => "delete its rows too early".to_owned(),
            None if ends_early || begins_late => "keep its rows too long".to_owned(),
            Some(_) | None => return None,
        };
        let message = format!(
            "candidate: part {part} of {source} was written under another TTL, so {target} would {harm}"
        );
        Some(Rule::T2.blocks(ErrorCode::CandidateInvalid, message).remedied(RECALCULATE))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::partitions::Expiry;

    const DAY: i64 = 86_400;

    // proves: T-2
    #[test]
    fn a_stored_deadline_must_cover_those_of_the_rows() {
        let range = |(first, last): (i64, i64)| Expiry { first, last };
        let (rows, far) = ((10 * DAY, 20 * DAY), (WRAPS_AT + DAY, WRAPS_AT + DAY));
        for (column, is_date, due, stored, expected) in [
            (None, false, rows, rows, None),
            (None, false, rows, (DAY, 30 * DAY), None),
            (None, false, (0, 0), (0, 0), None),
            (None, false, rows, (DAY, 20 * DAY - 1), Some("delete its rows too early")),
            (None, true, rows, (10 * DAY + 9 * 3_600, 20 * DAY - 9 * 3_600), None),
            (None, true, rows, (9 * DAY, 19 * DAY), Some("delete its rows too early")),
            (None, false, rows, (11 * DAY, 21 * DAY), Some("keep its rows too long")),
            (None, false, rows, (0, 0), Some("keep its rows too long")),
            (None, true, far, (DAY, DAY), None),
            (Some("note"), true, far, (9 * DAY, 9 * DAY), Some("clear its column note too early")),
            (Some("note"), false, rows, (15 * DAY, 20 * DAY), None),
            (Some("note"), false, rows, (0, 0), None),
        ] {
            let deadline = PartDeadline {
                part: "1_0_0_0".into(),
                column: column.map(str::to_owned),
                is_date,
                due: range(due),
                stored: Some(range(stored)),
            };
            let its = ReplicaPartitions { deadlines: vec![deadline], ..ReplicaPartitions::default() };
            let found = other_deadline(&its, "t", "s").map(|it| it.message);
            let harm = found.as_deref().and_then(|message| Some(message.split_once("t would ")?.1));
            assert_eq!(harm, expected, "{its:?}");
        }
    }
}
