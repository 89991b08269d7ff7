//! Runs one pass over a target that no publication asks for. It expires what is due, finishes moves and repairs, and
//! clears fenced names, from the record alone.

pub use super::due::Upkeep;

use crate::driver::intent::Intent;
use crate::driver::ports::{Catalog, ControlTable, Ddl, Environment, Owners, Processes};
use crate::driver::publisher::{Ports, drive};
use crate::driver::set::{SetTracker, carry};
use crate::driver::verdict::{self, RecordName, Waits};
use crate::driver::{Driver, End, Memory, Progress, Report, Requeue, Retries};
use crate::record::{Owner, StoredRecord};
use crate::types::limits::Deadlines;

/// A `NameCleared` verdict that waits for the same deadline looks more often than this, and so is not made stale.
const CLEAR_AFTER_MS: u64 = 20_000;
/// How soon a fence that could not be cleared is looked at again.
const CLEAR_AGAIN_MS: u64 = 60_000;

/// What [`pass`] is asked to do.
#[derive(Debug, Clone)]
pub struct Request {
    /// The target.
    pub stored: RecordName,
    /// Whom the record names while a move holds it: the PublicationCluster.
    pub owner: Owner,
    /// Limits how long statements are waited for (M).
    pub deadlines: Deadlines,
    /// Somebody asked to retry a failed DROP (G-4).
    pub retry: bool,
    /// What else is known of the target.
    pub upkeep: Upkeep,
}

/// What a process remembers of one target between passes. Losing it is safe.
#[derive(Debug, Clone, Default)]
pub struct Remembered {
    memory: Memory,
    retries: Retries,
    set: SetTracker,
    waits: Waits,
}

/// The result of [`pass`].
#[derive(Debug, Clone)]
pub struct Outcome {
    /// `Succeeded` means that nothing is due now. [`Report::requeue`] says when to look again.
    pub report: Report,
    /// Verified writes of the record.
    pub writes: usize,
    /// Dead claims that the pass has cleared for a table with references from or to it (U-3, S-3).
    pub reference_resets: u32,
    /// The record, if the pass advanced a publication or cleared a fence. Its receipt is outdated then.
    pub written: Option<StoredRecord>,
    /// Whether a repair began or ended in this pass (Q).
    pub repair: Progress,
}

/// Runs one pass. `stopping` is asked at each step: once true, nothing new is dispatched.
pub async fn pass<C, K, D, O, E>(
    request: Request,
    remembered: &mut Remembered,
    ports: &Ports<'_, C, K, D, O, E>,
    stopping: impl Fn() -> bool,
) -> Outcome
where
    C: ControlTable,
    K: Catalog + Processes,
    D: Ddl,
    O: Owners,
    E: Environment,
{
    let Request { stored, owner, deadlines, retry, mut upkeep } = request;
    upkeep.sizes = ports.catalog.retained_sizes(&stored.database, &stored.target).await;
    let intent = Intent { changed: retry, ..stored.intent(owner, deadlines) };
    let Remembered { memory, retries, set, waits } = std::mem::take(remembered);
    let mut driver = Driver::new(intent.clone(), memory).with_retries(retries).with_upkeep(upkeep);
    let mut report = drive(&mut driver, ports, &stopping, |_| {}).await;
    *remembered =
        Remembered { memory: report.memory.clone(), retries: driver.pass.retries.clone(), set, waits };
    let reference_resets = driver.pass.conflicts.reference_resets;
    if let Some(membership) = driver.pass.extension.set.as_ref().filter(|_| driver.pass.set.needs_set) {
        let carried = Box::pin(carry((membership.id, intent), &mut remembered.set, ports, stopping)).await;
        // When the set has ended, the next pass looks at what the target retains.
        let ended = Report { requeue: Requeue::Now, ..Report::of_nothing(End::Succeeded, vec![]) };
        let report = if carried.set.is_final() { ended } else { carried.set.report };
        return Outcome {
            report,
            writes: carried.writes,
            written: None,
            repair: carried.set.repair,
            reference_resets,
        };
    }
    let mut written = report.stored.clone().filter(|_| !report.passed.is_empty());
    let mut writes = driver.pass.move_writes + report.passed.len();
    if report.stored.as_ref().is_some_and(|stored| stored.record.phase.is_final()) {
        // The publication has ended, and may have left a table to expire or a name to clear.
        (report.end, report.findings, report.requeue) = (End::Succeeded, Vec::new(), Requeue::Now);
    }
    if let Some(record) = driver.pass.chores.fenced.as_ref().filter(|_| report.end != End::Halted) {
        let now = ports.environment.now();
        let waits = &mut remembered.waits;
        waits.note(record, now);
        let due_ms = waits.over_at_ms(record, deadlines).unwrap_or(u64::MAX).saturating_add(CLEAR_AFTER_MS);
        let mut again = Requeue::AfterMs(due_ms.checked_sub(now.boot_ms).unwrap_or(CLEAR_AGAIN_MS).max(1));
        if due_ms <= now.boot_ms && !stopping() {
            let Ports { control, catalog, ddl, environment, .. } = *ports;
            let ports = verdict::Ports { control, catalog, ddl, processes: catalog, environment };
            match verdict::clear_fence(&stored, deadlines, waits, &ports).await {
                Ok(None) => {}
                Ok(cleared) => (written, writes, again) = (cleared, writes + 1, Requeue::Now),
                Err(_) => report.end = End::Halted,
            }
        }
        report.requeue = report.requeue.min(again);
    }
    Outcome { report, writes, written, repair: driver.pass.repair, reference_resets }
}
