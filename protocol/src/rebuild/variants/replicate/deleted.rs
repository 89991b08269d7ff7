//! Refuses a union of ReplacingMergeTree copies that would undo a DELETE. The rows that such copies share merge without harm, but a
//! row that only one of them has lost comes back from the other, for example from a restored backup (Y-21).

use crate::observation::mutation::Mutation;
use crate::observation::parts::Parts;
use crate::rebuild::changes::replay::MUTATIONS_KEPT;
use crate::rebuild::table::side::Side;

/// A dropped partition, a TRUNCATE, or a DELETE from before a restore leaves no trace.
pub(crate) const WARNING: &str = "a row that was deleted or dropped on one copy comes back if another copy still has it, such as a restored backup";

/// Says why this copy may have had a DELETE, if it may.
pub(crate) fn sign(table: &Side, parts: &Parts, finished: &[Mutation]) -> Option<&'static str> {
    if finished.iter().any(Mutation::may_delete) || parts.list.iter().any(|it| it.is_masked) {
        Some("has had a DELETE")
    } else if parts.mutating || parts.has_patches || finished.len() >= MUTATIONS_KEPT {
        Some("may have had a DELETE that system.mutations does not list as done")
    } else if table.cleans_up && table.tombstone().is_some() {
        Some("may have had its deleted rows cleaned up")
    } else {
        None
    }
}
