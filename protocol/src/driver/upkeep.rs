//! one pass over a target that no publication asks for. It expires what is due and finishes moves, from the record alone.

pub use super::chores::Upkeep;

use crate::admission::preflight::Accepted;
use crate::driver::intent::Intent;
use crate::driver::ports::{Catalog, ControlTable, Ddl, Environment, Owners};
use crate::driver::publisher::{Ports, drive};
use crate::driver::set::{SetTracker, carry};
use crate::driver::verdict::SlotName;
use crate::driver::{Driver, End, Memory, Report, Requeue, Retries};
use crate::record::Owner;
use crate::types::canonical::Canonical;
use crate::types::identity::{Names, RowExpectation};
use crate::types::limits::Deadlines;

/// What [`pass`] is asked to do.
#[derive(Debug, Clone)]
pub struct Request {
    /// The target.
    pub slot: SlotName,
    /// Whom the record names while a move holds it: the PublicationCluster.
    pub owner: Owner,
    /// M.
    pub deadlines: Deadlines,
    /// G-4: somebody asked to retry a failed DROP.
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
}

/// The result of [`pass`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Outcome {
    /// `Succeeded` means that nothing is due now. [`Report::requeue`] says when to look again.
    pub report: Report,
    /// Verified writes of the record.
    pub writes: usize,
}

/// An intent that names the slot, and an operation that no record has.
fn intent(slot: &SlotName, owner: Owner, deadlines: Deadlines) -> Intent {
    let nothing = Canonical::new("upkeep/v1").digest();
    let SlotName { root, cluster, database, target, declared_internal_replication } = slot.clone();
    Intent {
        operation: nothing,
        root,
        names: Names { cluster, database, target, candidate: String::new() },
        rows: RowExpectation::Exact(0),
        plan: nothing,
        owner,
        declared_internal_replication,
        accepted: Accepted::default(),
        deadlines,
        deleted: false,
        deadline_passed: false,
        suspended: false,
        behind: None,
        witnessed: None,
        changed: false,
        replaces: None,
        publishes: None,
        denied: None,
    }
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
    K: Catalog,
    D: Ddl,
    O: Owners,
    E: Environment,
{
    let Request { slot, owner, deadlines, retry, upkeep } = request;
    let intent = Intent { changed: retry, ..intent(&slot, owner, deadlines) };
    let Remembered { memory, retries, set } = std::mem::take(remembered);
    let mut driver = Driver::new(intent.clone(), memory).with_retries(retries).with_upkeep(upkeep);
    let report = drive(&mut driver, ports, &stopping, |_| {}).await;
    *remembered = Remembered { memory: report.memory.clone(), retries: driver.retries().clone(), set };
    if let Some(membership) = driver.extension().set.as_ref().filter(|_| driver.needs_set()) {
        let carried = Box::pin(carry((membership.id, intent), &mut remembered.set, ports, stopping)).await;
        // When the set has ended, the next pass looks at what the target retains.
        let ended = Report { requeue: Requeue::Now, ..Report::of_nothing(End::Succeeded, vec![]) };
        let report = if carried.set.is_final() { ended } else { carried.set.report };
        return Outcome { report, writes: carried.writes };
    }
    Outcome { report, writes: driver.move_writes() }
}
