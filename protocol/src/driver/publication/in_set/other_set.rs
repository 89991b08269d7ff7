//! S-3, S-5: what a publication, another set or the upkeep does about a record that a set holds.

use crate::authority::{PendingCas, Unverified};
use crate::driver::intent::Intent;
use crate::driver::publication::{Call, Driver, End, Input, Next, Requeue, State, Tick, record_read};
use crate::driver::set::standing::{Change, Clearing, Standing, View, clearing, standing};
use crate::record::FullSlot;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use crate::types::identity::target_key;
use crate::types::limits::SET_STANDSTILL_MS;

/// An abort, a release, and one more for a race.
const WRITES_PER_PASS_MAX: u32 = 3;

/// What a pass met in the records that it wanted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Met {
    /// The target whose record a set or another Kubernetes cluster holds, if the pass waits for that.
    pub waited_for: Option<TableName>,
    /// S-3: undecided sets that the pass has aborted.
    pub reset: u32,
    /// U-3: those of them that held the record of a guest, or of a table with references from or to it.
    pub reference_resets: u32,
    /// U-3: the record of a guest is held by another operation.
    pub(crate) guest_is_held: bool,
    /// S-2: another process has got ahead of this pass over a set. A status write now would cost it its own (C-14).
    #[doc(hidden)]
    pub yields: bool,
    writes: u32,
}

/// The call that the driver waits for. The flag says that the write is an abort.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum OtherSet {
    ReadingFirst(FullSlot),
    Writing(PendingCas, bool),
    ReadingBack(PendingCas, bool),
    AskingOwner(FullSlot),
}

impl Driver {
    pub(crate) fn met(&self) -> &Met {
        &self.met
    }

    /// C-11 does not apply: only the set's first record tells whether this one may be freed.
    pub(crate) fn examine_other_set(
        &mut self,
        slot: FullSlot,
        missing: Option<&Finding>,
        tick: &Tick,
    ) -> Next {
        if missing.is_some() || self.met.writes >= WRITES_PER_PASS_MAX {
            return self.wait_for_set(&slot, tick);
        }
        let Some(first) = self.extension.set.as_ref().and_then(|set| set.first.as_ref()) else {
            let first = slot.clone();
            return self.judge_set(slot, Some(&first), tick);
        };
        let TableName { database, table } = &first.target;
        let key = target_key(self.intent.root, &self.intent.names.cluster, database, table);
        self.await_other_set(OtherSet::ReadingFirst(slot), Call::ReadSlot(key.to_string()))
    }

    fn await_other_set(&mut self, step: OtherSet, call: Call) -> Next {
        self.state = State::OtherSet(Box::new(step));
        call.into()
    }

    pub(crate) fn other_set_answered(&mut self, step: OtherSet, input: Input, tick: &Tick) -> Next {
        match (step, input) {
            (OtherSet::ReadingFirst(slot), Input::Slot(read)) => {
                let reader = Intent { witnessed: None, ..self.intent.clone() };
                match record_read::judge(&reader, &read, 0) {
                    Ok(found) => self.judge_set(slot, found.slot.as_ref(), tick),
                    Err(_) => self.wait_for_set(&slot, tick),
                }
            }
            (OtherSet::Writing(cas, aborts), Input::Mutated(answer)) => match answer.acknowledged() {
                Err(Unverified::NotSentOnce) => self.halt(),
                Err(_) => self.read_slot(State::ReadingSlot),
                Ok(()) => {
                    let (server, key) = cas.exact_read();
                    self.await_other_set(OtherSet::ReadingBack(cas, aborts), Call::ReadExact(server, key))
                }
            },
            (OtherSet::ReadingBack(cas, aborts), Input::Exact(read)) => {
                let reset = u32::from(aborts && cas.verify(read).is_ok());
                self.met.reset += reset;
                if self.is_guest() || !self.extension.references.is_default() {
                    self.met.reference_resets += reset;
                }
                self.read_slot(State::ReadingSlot)
            }
            (OtherSet::AskingOwner(slot), Input::OwnerGone(Some(false))) => self.wait_for_set(&slot, tick),
            (OtherSet::AskingOwner(_), Input::OwnerGone(_)) => self.leave_to_set(),
            _ => self.halt(),
        }
    }

    fn judge_set(&mut self, slot: FullSlot, first: Option<&FullSlot>, tick: &Tick) -> Next {
        let first_view = first.map(View::of);
        let view = View::of(&slot);
        let stood_still = first.is_some_and(|first| self.has_stood_still(first, tick));
        let is_committed = matches!(standing(&view, first_view.as_ref()), Standing::Committed(_));
        match (clearing(&view, first_view.as_ref(), stood_still), first) {
            (Some(Clearing::Release), _) => self.clear(&slot, false, tick),
            (Some(Clearing::Abort), Some(first)) => self.clear(first, true, tick),
            _ if is_committed && self.is_upkeep() => self.carry_set(slot, tick),
            _ => self.wait_for_set(&slot, tick),
        }
    }

    /// S-3: by this process's monotonic clock, from its first read of the attempt.
    fn has_stood_still(&mut self, first: &FullSlot, tick: &Tick) -> bool {
        let (attempt, now) = (first.record.fence, tick.now.boot_ms);
        self.retries.watched.take_if(|(watched, _)| *watched != attempt);
        let (_, since) = *self.retries.watched.get_or_insert((attempt, now));
        now.saturating_sub(since) >= SET_STANDSTILL_MS
    }

    fn clear(&mut self, slot: &FullSlot, aborts: bool, tick: &Tick) -> Next {
        let Some(server) = self.server.clone() else { return self.halt() };
        self.met.writes += 1;
        self.moves.written += 1;
        let record = Change::Release.apply(slot, tick.now);
        let (cas, mutation) = PendingCas::new(Some(slot), record, None, server.clone(), tick.now);
        self.await_other_set(OtherSet::Writing(cas, aborts), Call::Mutate(server, mutation))
    }

    /// S-4: the upkeep leaves a committed set to its object for as long as that exists, or makes progress.
    fn carry_set(&mut self, slot: FullSlot, tick: &Tick) -> Next {
        let payload = &slot.record.payload;
        if tick.now.wall_ms < payload.updated_ms.saturating_add(SET_STANDSTILL_MS) {
            return self.wait_for_set(&slot, tick);
        }
        // An object may end before it has freed its guests, because it learns of them only from its own records.
        if slot.record.is_guest() || payload.owner.kube_uid != self.intent.owner.kube_uid {
            return self.leave_to_set();
        }
        let ask = Call::OwnerGone(payload.owner.clone());
        self.await_other_set(OtherSet::AskingOwner(slot), ask)
    }

    fn wait_for_set(&mut self, slot: &FullSlot, tick: &Tick) -> Next {
        if self.is_upkeep() {
            return self.finish(End::Succeeded, vec![], Requeue::AfterMs(SET_STANDSTILL_MS));
        }
        self.met.waited_for = Some(slot.record.target());
        self.held(slot, tick)
    }
}
