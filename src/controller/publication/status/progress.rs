//! What a status says while the operator waits for a statement and nothing is wrong.

use publication_protocol::driver::{End, Report};
use publication_protocol::types::phase::Phase;

/// The step that the publication is waiting in; empty before the first statement.
pub(crate) fn step(report: &Report) -> &'static str {
    let waiting = report.stored.as_ref().filter(|_| report.end == End::Waiting);
    if let Some(stored) = waiting.filter(|stored| stored.record.is_partial() && stored.record.epoch > 0) {
        return match stored.record.phase.is_dispatched() {
            true => "waiting for every replica to replace the partitions",
            false => "every replica serves the new partitions; the candidate is being dropped",
        };
    }
    match waiting.map(|stored| stored.record.phase) {
        Some(Phase::Dispatching | Phase::InProgress) => "waiting for every replica to finish the swap",
        Some(Phase::Committed) => {
            "every replica serves the new table; the old table is not renamed or dropped yet"
        }
        Some(Phase::RetireDispatching | Phase::RetirePending) => {
            "every replica serves the new table; the old table is being renamed"
        }
        Some(Phase::DropDispatching | Phase::DropPending) => {
            "every replica serves the new table; the old table is being dropped"
        }
        _ => "",
    }
}
