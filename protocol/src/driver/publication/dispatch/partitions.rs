//! The reads and writes of a publication that replaces partitions (T-3 to T-5). `strategy/partitions/` decides them.

use crate::admission::partitions::PartitionAnswer;
use crate::authority::Write;
use crate::authority::local::LocalOutcome;
use crate::driver::examination::Read;
use crate::driver::publication::in_set::gates::SetStage;
use crate::driver::publication::{
    After, BACKOFF_DOUBLINGS_MAX, Call, Driver, End, Next, Requeue, State, Tick,
};
use crate::observation::members::{MembersAnswer, Scope};
use crate::record::{FullSlot, SetEnding};
use crate::strategy::exchange::classify::Classification;
use crate::strategy::partitions::{Replacement, Stop};
use crate::types::finding::Severity;
use crate::types::phase::Phase;
use crate::verdict::evidence;

/// What one look at a dispatched record is waiting for: tables, running statements, sync, parts.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum PartitionRead {
    Members(FullSlot),
    Running(FullSlot, MembersAnswer),
    Sync(FullSlot, MembersAnswer),
    Look(FullSlot, MembersAnswer),
}

impl Driver {
    fn awaiting(&mut self, step: PartitionRead, call: Next) -> Next {
        self.state = State::Partitions(Box::new(step));
        call
    }

    fn replacement<'a>(&'a self, slot: &'a FullSlot, tick: &'a Tick) -> Option<Replacement<'a>> {
        let revert = match &self.set.stage {
            SetStage::Committed(_, Some(SetEnding::Revert(verdict))) => Some(verdict),
            _ => None,
        };
        Some(Replacement::of(&slot.record, tick.now, &tick.random)?.under(revert))
    }

    /// Begins a look, if the record is replacing partitions.
    pub(crate) fn observe_partitions(&mut self, slot: &FullSlot, tick: &Tick) -> Option<Next> {
        let mut ask = self.ask(Scope::Each, self.replacement(slot, tick)?.names());
        ask.health_of = Some(slot.record.payload.names.target.clone());
        self.remember(slot, tick);
        self.seen_slot = Some(slot.clone());
        Some(self.awaiting(PartitionRead::Members(slot.clone()), Call::Members(ask).into()))
    }

    /// T-4: an acknowledgement is stored before anything else is done.
    pub(crate) fn partitions_sent(
        &mut self,
        slot: &FullSlot,
        outcomes: &[LocalOutcome],
        tick: &Tick,
    ) -> Option<Next> {
        let replacement = self.replacement(slot, tick)?;
        if let Some(denied) = replacement.twin_is_denied(outcomes).filter(|_| self.extension.set.is_none()) {
            self.retries.refusals = self.retries.refusals.saturating_add(1);
            return Some(self.release(slot, Some(denied), tick));
        }
        if outcomes.is_empty() && replacement.is_between_batches() {
            self.observed.class = Some(Classification::InProgress);
            return Some(self.finish(End::Waiting, vec![], Requeue::Now));
        }
        let write = replacement.answered(outcomes)?;
        Some(self.write_partitions(slot, write, tick))
    }

    pub(crate) fn partition_members_read(
        &mut self,
        step: PartitionRead,
        members: MembersAnswer,
        tick: &Tick,
    ) -> Next {
        let PartitionRead::Members(slot) = step else { return self.halt() };
        let Some(replacement) = self.replacement(&slot, tick) else { return self.halt() };
        let ((states, stop), running) = (replacement.states(&members), replacement.running());
        self.observed.evidence =
            Some(evidence::digest(&slot.base(), evidence::queue_digest(Some(&[])), &members));
        (self.observed.states, self.observed.class, self.observed.looked_at_version) =
            (states, Some(Classification::InProgress), Some(slot.version));
        if self.doubts_partition_members(stop.as_ref().map(|stop| stop.class)) {
            return self.observe_partitions(&slot, tick).unwrap_or_else(|| self.halt());
        }
        match (stop, running) {
            (Some(stop), _) => self.stop_partitions(stop, tick),
            (None, Some(ask)) => {
                self.awaiting(PartitionRead::Running(slot, members), Read::Partitions(ask).into())
            }
            (None, None) => self.sync_partitions(slot, members, tick),
        }
    }

    fn sync_partitions(&mut self, slot: FullSlot, members: MembersAnswer, tick: &Tick) -> Next {
        let Some(replacement) = self.replacement(&slot, tick) else { return self.halt() };
        let syncs = replacement.syncs();
        self.awaiting(PartitionRead::Sync(slot, members), Next::Sync(syncs))
    }

    pub(crate) fn partitions_synced(&mut self, state: State, outcomes: &[LocalOutcome], tick: &Tick) -> Next {
        let State::Partitions(step) = state else { return self.halt() };
        let PartitionRead::Sync(slot, members) = *step else { return self.halt() };
        let Some(replacement) = self.replacement(&slot, tick) else { return self.halt() };
        match replacement.is_synced(outcomes).map(|()| replacement.ask()) {
            Ok(ask) => self.awaiting(PartitionRead::Look(slot, members), Read::Partitions(ask).into()),
            Err(stop) => self.stop_partitions(stop, tick),
        }
    }

    pub(crate) fn partitions_read(&mut self, state: State, answer: &PartitionAnswer, tick: &Tick) -> Next {
        let State::Partitions(step) = state else { return self.halt() };
        match *step {
            PartitionRead::Running(slot, members) => {
                match self.replacement(&slot, tick).map(|it| it.is_quiet(answer)) {
                    Some(Ok(())) => self.sync_partitions(slot, members, tick),
                    Some(Err(stop)) => self.stop_partitions(stop, tick),
                    None => self.halt(),
                }
            }
            PartitionRead::Look(slot, members) => {
                match self.replacement(&slot, tick).map(|it| it.decide(&members, answer)) {
                    Some(Ok(write)) => self.write_partitions(&slot, write, tick),
                    Some(Err(stop)) => self.stop_partitions(stop, tick),
                    None => self.halt(),
                }
            }
            PartitionRead::Members(_) | PartitionRead::Sync(..) => self.halt(),
        }
    }

    fn write_partitions(&mut self, slot: &FullSlot, write: Write, tick: &Tick) -> Next {
        let Write { record, orders } = &write;
        match self.intent.denied.clone() {
            _ if orders.is_empty() => {}
            Some(denied) => return self.end_with(denied, tick),
            None if self.intent.suspended || tick.stopping => return self.held_back(tick),
            None => {}
        }
        if record.phase == Phase::Abandoned {
            if record.extension.partial.as_ref().is_some_and(|partial| !partial.reverts) {
                self.observed.class = Some(Classification::FailedUnchanged);
            }
            return self.write(slot, write, After::Repaired, tick);
        }
        if record.phase == Phase::Committed {
            self.observed.class = Some(Classification::Committed);
        }
        self.write_permitting(slot, write, tick)
    }

    /// Nothing tells the operator that a replica has caught up or a pause is over, so even a blocked record is looked at often.
    fn stop_partitions(&mut self, stop: Stop, tick: &Tick) -> Next {
        self.observed.class = Some(stop.class);
        let finding = stop.advised();
        if finding.severity != Severity::Block {
            return self.end_with(finding, tick);
        }
        let again = self.backoff(BACKOFF_DOUBLINGS_MAX, tick);
        self.finish(End::Stalled, vec![finding], again)
    }
}
