//! a pass that serves no object takes up a publication whose object is gone, if that is being repaired or may be.

use crate::driver::due::Upkeep;
use crate::driver::publication::{Driver, End, Next, Requeue, Tick};
use crate::record::{FullSlot, Orderer};

/// How often the upkeep asks whether the object is still there.
const OWNER_AGAIN_MS: u64 = 15_000;

impl Driver {
    /// a repair that a person has ordered goes on although its object may still exist; two passes may work on it. An
    /// automatic one does not, because only the object knows whether its approval and its access still hold.
    pub(crate) fn needs_no_object(&self) -> bool {
        self.extension.repair.as_ref().is_some_and(|repair| repair.ordered_by != Orderer::Operator)
    }

    /// None if the upkeep has something else to do or to report. `owner_gone` is none until the owner has been asked for.
    pub(crate) fn carry_on(
        &mut self,
        upkeep: &Upkeep,
        slot: &FullSlot,
        owner_gone: Option<bool>,
        tick: &Tick,
    ) -> Option<Next> {
        let record = &slot.record;
        if !upkeep.carries_on(record) {
            return None;
        }
        match owner_gone {
            None => Some(self.ask_for_owner(slot.clone(), tick)),
            Some(true) => {
                self.intent.operation = record.operation;
                self.intent.names.clone_from(&record.payload.names);
                self.terms.automatic_repair = upkeep.automatic_repair;
                Some(self.observe(slot.clone(), tick))
            }
            Some(false) => {
                let task = upkeep.next_task(record, &[]);
                let is_idle = task.is_none_or(|(due_ms, _)| due_ms > tick.now.wall_ms);
                is_idle.then(|| self.finish(End::Succeeded, vec![], Requeue::AfterMs(OWNER_AGAIN_MS)))
            }
        }
    }
}
