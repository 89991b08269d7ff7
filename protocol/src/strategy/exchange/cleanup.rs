//! G: decides when the old table is renamed, and when it is dropped.
//!
//! This code runs only after `classify.rs` has found that every replica answers, serves the new table, and has nothing
//! but the old table under the operation's other names (G-1, G-2).

use super::keep;
use crate::observation::queue::{QueueDoubt, QueueView, Receipt};
use crate::record::effect::RetiredName;
use crate::record::{Destination, Dispatch, Record};
use crate::strategy::decision::{Allowance, Evidence};
use crate::strategy::exchange::classify::{Cause, Classification, CleanupBlock};
use crate::strategy::exchange::replica::ReplicaState;
use crate::types::identity::Action;
use crate::types::limits::CLEANUP_EPOCHS_MAX;
use crate::types::server_error::*;

/// G-4: errors of a busy host (timeout, query limit, memory limit, lock timeout, Keeper). A DROP that got one is retried.
const RETRIED_ERRORS: [u32; 5] = [
    TIMEOUT_EXCEEDED,
    TOO_MANY_SIMULTANEOUS_QUERIES,
    MEMORY_LIMIT_EXCEEDED,
    DEADLOCK_AVOIDED,
    KEEPER_EXCEPTION,
];
/// Cleanup epochs that those retries leave unused, so that a person can still ask for another DROP.
const EPOCHS_RESERVED: u64 = 2;

/// The next step of the cleanup.
pub(super) enum CleanupStep {
    /// No replica has the old table any more, or it is where it is kept.
    Complete,
    /// Rename the old table from this name to a new retired name.
    Retire(String),
    /// rename the old table to the name under which it is kept.
    Gather { from: String, to: String },
    /// Drop the old table.
    Drop(RetiredName),
}

/// What the decision is made from.
pub(super) struct Cleanup<'a> {
    /// The record as it is stored.
    pub(super) record: &'a Record,
    pub(super) destination: &'a Destination,
    /// The name of the old table on a `Committed` replica: the candidate name, or the last name of a repair.
    pub(super) aside: &'a str,
    /// the last statement is the swap, and a repair has proved that it can do nothing any more.
    pub(super) repaired: bool,
    /// The same record with the receipts that the DDL queue shows now.
    pub(super) absorbed: &'a Record,
    pub(super) evidence: &'a Evidence,
    pub(super) allowance: Allowance,
}

impl Cleanup<'_> {
    /// The next step, or why none may be taken now. `Err(Classification::Cleanup)` means: wait and look again.
    pub(super) fn next(&self) -> Result<CleanupStep, Classification> {
        self.last_is_settled()?;
        if self.evidence.states.values().all(|state| *state == ReplicaState::Cleaned) {
            return Ok(CleanupStep::Complete);
        }
        let keeps = *self.destination != Destination::Dropped;
        let kept = keeps.then(|| keep::next(self.absorbed, self.aside, self.evidence, self.destination));
        if matches!(kept, Some(CleanupStep::Complete)) {
            return Ok(CleanupStep::Complete);
        }
        self.drop_has_not_failed()?;
        let cleanups = self.record.payload.dispatches.iter().filter(|d| d.action != Action::Publish).count();
        if cleanups as u64 >= CLEANUP_EPOCHS_MAX {
            return Err(Classification::CleanupBlocked(CleanupBlock::EpochLimit));
        }
        // N-4: asked before each statement, because a retry may come hours after the first.
        // a rollback is the remedy for a broken target, and its renames destroy nothing.
        let only_renames = keeps && self.record.is_move();
        if self.evidence.healthy != Some(true) && !only_renames {
            return Err(Classification::Cleanup);
        }
        let step = kept
            .or_else(|| self.retire_or_drop())
            .ok_or(Classification::CleanupBlocked(CleanupBlock::UnsafeIdentity))?;
        if self.allowance.suspended || self.repeats_before_receipt_is_stored(&step) {
            return Err(Classification::Cleanup);
        }
        Ok(step)
    }

    /// G-3: the old table is dropped only under a retired name, and only after the RENAME that gave this name has
    /// finished on every replica. Under any other name it is renamed first.
    fn retire_or_drop(&self) -> Option<CleanupStep> {
        let states = self.evidence.states.values();
        if states.clone().any(|state| *state == ReplicaState::Committed) {
            return Some(CleanupStep::Retire(self.aside.to_owned()));
        }
        let in_use: Vec<&str> = states
            .filter_map(
                |state| if let ReplicaState::Retired(name) = state { Some(name.as_str()) } else { None },
            )
            .collect();
        let unaccounted: Vec<&str> =
            self.absorbed.retired_names().filter(|(_, accounted)| !accounted).map(|(name, _)| name).collect();
        if let Some(name) = in_use.iter().find(|name| unaccounted.contains(name)) {
            return Some(CleanupStep::Retire((*name).to_owned()));
        }
        self.record.retired_before(self.record.epoch + 1, in_use.first()?).map(CleanupStep::Drop)
    }

    /// F-3: a statement is repeated only in a later pass than the one that stores the receipt of the previous attempt.
    fn repeats_before_receipt_is_stored(&self, step: &CleanupStep) -> bool {
        let last = self.record.last_dispatch();
        let repeats = matches!(
            (step, last.map(|last| last.action)),
            (CleanupStep::Retire(_) | CleanupStep::Gather { .. }, Some(Action::Retire))
                | (CleanupStep::Drop(_), Some(Action::Drop))
        );
        repeats && last != self.absorbed.last_dispatch()
    }

    /// G-4: the earlier entry is terminal on every replica, or was not found for longer than the visibility wait.
    fn last_is_settled(&self) -> Result<(), Classification> {
        let Some(last) = self.absorbed.last_dispatch() else {
            return if self.record.is_move() { Ok(()) } else { Err(Classification::Cleanup) };
        };
        if last.is_accounted() || self.repaired {
            return Ok(());
        }
        match self.evidence.queues.get(&last.epoch) {
            Some(QueueView::Unknown(QueueDoubt::NotFound)) if self.allowance.visibility_over => Ok(()),
            Some(QueueView::InProgress { .. } | QueueView::Unknown(QueueDoubt::NotFound)) => {
                Err(Classification::Cleanup)
            }
            Some(QueueView::Unknown(doubt)) => {
                Err(Classification::CleanupBlocked(CleanupBlock::Evidence(Cause::Queue(*doubt))))
            }
            Some(QueueView::Terminal { .. }) | None => Err(Classification::CleanupBlocked(
                CleanupBlock::Evidence(Cause::Queue(QueueDoubt::Unreadable)),
            )),
        }
    }

    /// G-4: a drop that failed on a replica still bearing the name.
    fn drop_has_not_failed(&self) -> Result<(), Classification> {
        let Some(Dispatch { action: Action::Drop, from, receipt: Some(Receipt { codes, .. }), .. }) =
            self.absorbed.last_dispatch()
        else {
            return Ok(());
        };
        // Epoch 1 is the publication, so the next cleanup statement has the number of the present epoch.
        let may_retry = self.record.epoch <= CLEANUP_EPOCHS_MAX - EPOCHS_RESERVED;
        let blocks = |code: &u32| *code != 0 && !(may_retry && RETRIED_ERRORS.contains(code));
        let failed = self.evidence.states.iter().any(|(server, state)| {
            *state == ReplicaState::Retired(from.clone()) && codes.get(server).is_some_and(blocks)
        });
        if failed && !self.allowance.retry_failed_drop {
            return Err(Classification::CleanupBlocked(CleanupBlock::DropFailed));
        }
        Ok(())
    }
}
