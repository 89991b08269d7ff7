//! C-6: a CAS that permits statements for single servers, and their answers.

use crate::authority::Write;
use crate::authority::local::LocalOutcome;
use crate::driver::publication::{After, Driver, Next, State, Tick};
use crate::record::FullSlot;
use crate::types::phase::{Actor, Edge, edge};

impl Driver {
    /// Writes the next record of the same operation, in the same phase or along an edge that queues nothing. If the write is
    /// verified, the orders are sent and [`Self::sent_local`] gets their outcomes.
    pub(crate) fn write_permitting(&mut self, from: &FullSlot, write: Write, tick: &Tick) -> Next {
        if let Some(next) = self.gate_before_writing(from, &write, &After::Local, tick) {
            return next;
        }
        let (was, is) = (from.record.phase, write.record.phase);
        let allowed = (was == is && was.keeps_evidence()) || edge(Actor::Own, was, is) == Some(Edge::Advance);
        if allowed { self.begin_cas(Some(from), write, None, After::Local, tick) } else { self.halt() }
    }

    /// The outcomes are in the order of the orders. Whatever they are, the replicas are read next.
    pub(crate) fn sent_local(&mut self, state: State, outcomes: &[LocalOutcome], tick: &Tick) -> Next {
        match state {
            State::SendingLocal(slot) if !outcomes.contains(&LocalOutcome::OneShotViolation) => {
                self.note_repair_answers(outcomes);
                self.partitions_sent(&slot, outcomes, tick).unwrap_or_else(|| self.observe(slot, tick))
            }
            _ => self.halt(),
        }
    }
}
