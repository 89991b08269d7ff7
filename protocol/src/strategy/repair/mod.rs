//! Repairs an interrupted swap, so that all replicas have the new table or all have the old one. Each statement goes to a single
//! server. Section Q of the protocol.
//!
//! `holding.rs` reads where each replica has its two tables, and `turn.rs` decides what follows from that. Neither looks at the
//! DDL queue or at a statement's answer: any statement may still be on its way, until the name that it needs is gone.

mod holding;
mod turn;

pub(crate) use holding::{Holding, holdings, places};
pub(crate) use turn::{Batch, Turn, next, rehearse};

use super::decision::Evidence;
use super::dispatches::absorb;
use crate::authority::Now;
use crate::record::{Direction, Orderer, Record, Repair};
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Action;
use crate::types::limits::RECORD_V2_BYTES_MAX;
use crate::types::limits::{REPAIR_ATTEMPTS_MAX, REPAIR_STEPS_MAX};
use crate::types::phase::Phase;
use crate::types::rule::Rule;

/// A fence, and a guard before each attempt.
const STEPS_PER_ORDER: usize = 1 + 2 * REPAIR_ATTEMPTS_MAX;

/// Whether the record's only statement is the swap of a whole table, and the operation has not ended.
pub(crate) fn applies(record: &Record) -> bool {
    let swaps = matches!(&record.payload.dispatches[..], [only] if only.action == Action::Publish);
    swaps && !record.is_partial() && (record.phase.is_dispatched() || record.phase == Phase::Committed)
}

/// Whether the record has its set's decision to revert (S-4).
pub(crate) fn is_ordered_by_set(record: &Record) -> bool {
    record.extension.repair.as_ref().is_some_and(|repair| repair.ordered_by == Orderer::Set)
}

/// The record that stores a direction. The steps of an earlier order stay, because their statements may still arrive.
pub(crate) fn order(
    record: &Record,
    direction: Direction,
    ordered_by: Orderer,
    seed: Digest,
    now: Now,
) -> Result<Record, Finding> {
    if !applies(record) {
        return Err(refuse(Rule::Q1, why_not(record)));
    }
    let earlier = record.extension.repair.as_deref();
    if direction == Direction::Finish && is_ordered_by_set(record) {
        return Err(refuse(Rule::Q1, "the operation's set is being reverted, which cannot be undone"));
    }
    if direction == Direction::Revert && record.extension.rebuild.as_ref().is_some_and(|it| it.rows_moved) {
        return Err(refuse(
            Rule::Y14,
            "rebalance and replicate are only repaired forwards, because switched servers take inserts; use Finish",
        ));
    }
    let steps = earlier.map(|repair| repair.steps.clone()).unwrap_or_default();
    let is_full = steps.len() + STEPS_PER_ORDER > REPAIR_STEPS_MAX;
    let repair = Repair {
        direction,
        ordered_by,
        seed,
        nonce: seed,
        earlier_steps: steps.len(),
        steps,
        proved_ms: None,
    };
    let mut next = record.clone();
    next.extension.repair = Some(Box::new(repair));
    next.payload.updated_ms = now.wall_ms;
    let bytes = next.worst_case_bytes() + STEPS_PER_ORDER * step_bytes_max(record);
    if is_full || bytes > RECORD_V2_BYTES_MAX {
        let message = "the Keeper record has no room for more repair steps; end the operation by hand";
        return Err(refuse(Rule::C9, message));
    }
    Ok(next)
}

/// What a repair's next write starts from. It keeps what the DDL queue shows, so that no name is fenced needlessly (D-6).
pub(crate) fn successor(record: &Record, evidence: &Evidence, now: Now) -> Record {
    let mut next = absorb(record, evidence);
    next.payload.updated_ms = now.wall_ms;
    next
}

fn why_not(record: &Record) -> &'static str {
    match record.phase {
        phase if phase.is_final() => "the operation has already ended; there is nothing to repair",
        Phase::Prepared => "no statement was sent; use NotApplied to release the Keeper record",
        _ if record.epoch > 1 || record.is_move() => {
            "the swap is complete and its cleanup has begun; a repair cannot change that"
        }
        _ => "the operation does not swap a whole table, so it cannot be repaired",
    }
}

/// As JSON inside an SQL literal, where one byte of a name can take four.
fn step_bytes_max(record: &Record) -> usize {
    let name = 4 * record.payload.names.target.len() + 32;
    160 + name
        + name.max(4 * record.payload.names.candidate.len())
        + 24 * record.payload.inventory.replicas.len()
}

pub(crate) fn refuse(rule: Rule, message: impl Into<String>) -> Finding {
    rule.blocks(ErrorCode::VerdictStale, message)
}
