//! C-6: a CAS that permits statements for single servers, and their answers.

use super::{After, Call, Driver, Next, State, Tick};
use crate::authority::PendingCas;
use crate::authority::local::{LocalOrder, LocalOutcome};
use crate::record::{Extension, Record, Slot};
use crate::types::phase::{Actor, Edge, edge};

impl Driver {
    /// Writes the next record of the same operation, in the same phase or along an edge that queues nothing. If the write is
    /// verified, the orders are sent and [`Self::sent_local`] gets their outcomes.
    pub(super) fn swap_local(
        &mut self,
        from: &Slot,
        record: Record,
        extension: Extension,
        orders: Vec<LocalOrder>,
        tick: &Tick,
    ) -> Next {
        if let Some(next) =
            self.gate_before_writing((from, &record, &extension), (&After::Local, &orders), tick)
        {
            return next;
        }
        let (was, is) = (from.record.phase, record.phase);
        let allowed = (was == is && was.keeps_evidence()) || edge(Actor::Own, was, is) == Some(Edge::Advance);
        let Some(server) = self.server.clone().filter(|_| allowed) else { return self.halt() };
        let (cas, mutation) = PendingCas::swap(from, record, extension, None, server.clone(), tick.now);
        self.state = State::Swapping(cas.permitting(orders), After::Local);
        Call::Mutate(server, mutation).into()
    }

    /// The outcomes are in the order of the orders. Whatever they are, the replicas are read next.
    pub(super) fn sent_local(&mut self, state: State, outcomes: &[LocalOutcome], tick: &Tick) -> Next {
        match state {
            State::SendingLocal(slot) if !outcomes.contains(&LocalOutcome::OneShotViolation) => {
                self.note_repair_answers(outcomes);
                self.partitions_sent(&slot, outcomes, tick).unwrap_or_else(|| self.observe(slot, tick))
            }
            _ => self.halt(),
        }
    }
}
