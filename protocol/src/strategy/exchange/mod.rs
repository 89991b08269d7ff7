//! Publishes a whole table with one EXCHANGE, then renames the old table and drops it.
//!
//! - Statements: `statements.rs`.
//! - Proof: `replica.rs` finds the state of each replica, and `classify.rs` combines the states with the DDL queue.
//! - Cleanup: `cleanup.rs` decides which table is renamed or dropped, and when.
//! - `step.rs` turns these into the next record.

pub mod classify;
mod cleanup;
pub(crate) mod cleanup_health;
mod keep;
pub mod replica;
pub(super) mod statements;
pub mod step;

use crate::authority::Now;
use crate::observation::queue::QueueView;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Dispatch, Record};
use crate::sql::parse::Statement;
use crate::strategy::decision::Evidence;
use crate::strategy::dispatches::with_dispatch;
use crate::types::identity::{Action, Names, Random};
use crate::types::limits::Deadlines;
use crate::types::phase::Phase;
use std::collections::BTreeMap;

/// The record that follows a PREPARED one, with the first dispatch.
pub(crate) fn begin(prepared: &Record, deadlines: Deadlines, now: Now, random: &Random) -> Record {
    let next = Record { phase: Phase::Dispatching, ..prepared.clone() };
    let Names { candidate, target, .. } = prepared.payload.names.clone();
    with_dispatch(next, (Action::Publish, candidate, Some(target)), deadlines, now, random)
}

/// The statement of a dispatch, or `None` when the dispatch is not consistent with the record.
pub(crate) fn statement(record: &Record, dispatch: &Dispatch) -> Option<Statement> {
    // T-1: some partitions are never swapped in as the whole table.
    if dispatch.action == Action::Publish && record.payload.names.is_partial() {
        return None;
    }
    let target_exists = record.payload.predecessor.is_some();
    Some(statements::of(&record.payload.names, target_exists, &record.effect(dispatch)?))
}

/// What the replicas' answers and the DDL queue prove about the record.
pub(crate) fn evidence(
    record: &Record,
    answer: &ReplicasAnswer,
    queues: BTreeMap<u64, QueueView>,
) -> Evidence {
    let (states, drift) = replica::observe(record, answer);
    Evidence { states, drift, queues, healthy: cleanup_health::healthy(record, answer) }
}

#[cfg(test)]
mod tests;
