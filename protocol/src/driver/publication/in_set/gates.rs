//! S: a driver's part in a set. It stops at each gate until the set's coordinator opens it.
//!
//! A stopped driver ends its run like a finished one, and [`Driver::gate`] tells the two apart. The next [`crate::driver::publication::Input::Begin`]
//! continues it.

use crate::admission::Admitted;
use crate::authority::Write;
use crate::driver::intent::check_size;
use crate::driver::publication::{After, Call, Driver, End, Next, Report, Requeue, State, Tick};
use crate::record::{Direction, FullRecord, FullSlot, Membership, Orderer, SetEnding, VerdictNote};
use crate::sql::parse::TableName;
use crate::strategy::repair;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::phase::Phase;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// Where a table waits for the others of its set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Gate {
    /// admitted under its retired name. Next is the move to the candidate name.
    Staging,
    /// S-1: admitted and checked. Next it takes the record.
    Admitted,
    /// S-1: it holds the record. Next is the last check.
    Taken,
    /// S-2: the last check holds. Next is the dispatch.
    Checked,
    /// S-4: every replica serves the new table. Next is the cleanup.
    Published,
    /// S-4: every replica serves the old table again. Next it ends as abandoned.
    Reverted,
    /// S-5: next it frees the set's first record.
    Last,
}

/// The gates that a write of a set's record has to pass, in order.
pub(crate) fn gates(from: Phase, to: Phase, is_first: bool) -> impl Iterator<Item = Gate> {
    let needed = [
        (Gate::Checked, from == Phase::Prepared),
        (Gate::Published, !from.is_cleanup() && (to.is_cleanup() || to == Phase::Completed)),
        (Gate::Reverted, to == Phase::Abandoned),
        (Gate::Last, is_first && to.is_final()),
    ];
    needed.into_iter().filter_map(|(gate, applies)| applies.then_some(gate))
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) enum SetStage {
    /// No coordinator runs this driver.
    #[default]
    Alone,
    /// It may become part of a new attempt. Only one table of a set `shows` its record's version (C-14).
    Joining { guest: bool, shows: bool },
    /// It continues the record with this fence, whose set has committed.
    Committed(Digest, Option<SetEnding>),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct InSet {
    pub(crate) stage: SetStage,
    open: BTreeSet<Gate>,
    /// What the record will say of the set, and all of the set's tables.
    joins: Option<Box<(Membership, Vec<TableName>)>>,
    /// The record as it was last read or written.
    known: Option<Box<FullSlot>>,
    /// The pass over the set is ending.
    dismissed: bool,
    /// A driver that ran alone has found work for a coordinator.
    pub(crate) needs_set: bool,
}

/// What a driver was about to do when it stopped.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[allow(clippy::large_enum_variant, reason = "a driver has one at most")]
pub(crate) enum Pending {
    Take(Option<FullSlot>, Admitted),
    Check(FullSlot),
    Write(FullSlot, Write, After),
}

impl Driver {
    pub(crate) fn in_set(mut self, stage: SetStage) -> Self {
        if matches!(stage, SetStage::Committed(..)) {
            self.set.open.insert(Gate::Taken);
        }
        self.set.stage = stage;
        self
    }

    /// U-3: the tables whose records must be held while this one is published. Known once it has passed its checks.
    pub(crate) fn guests(&self) -> Vec<TableName> {
        self.terms.guests.iter().chain(&self.admission.guests).cloned().collect()
    }

    pub(crate) fn needs_set(&self) -> bool {
        self.set.needs_set
    }

    pub(crate) fn gate(&self) -> Option<Gate> {
        if let State::Stopped(gate, _) = &self.state { Some(*gate) } else { None }
    }

    pub(crate) fn known(&self) -> Option<&FullSlot> {
        self.set.known.as_deref()
    }

    pub(crate) fn open_gate(&mut self) {
        self.set.open.extend(self.gate());
    }

    /// Opens [`Gate::Admitted`].
    pub(crate) fn join(&mut self, membership: Membership, tables: Vec<TableName>) {
        self.set.joins = Some(Box::new((membership, tables)));
        self.open_gate();
    }

    /// The next run ends the pass instead of passing the gate.
    pub(crate) fn dismiss(&mut self) {
        self.set.dismissed = true;
    }

    /// The set has committed with this driver's record.
    pub(crate) fn committed(&mut self) {
        if let Some(slot) = self.known() {
            self.set.stage = SetStage::Committed(slot.record.fence_digest(), None);
            self.terms.automatic_repair = true;
        }
    }

    /// The coordinator has stored a decision in the version that this driver is about to replace.
    pub(crate) fn decided(&mut self, slot: &FullSlot) {
        if let State::Stopped(_, pending) = &mut self.state
            && let Pending::Write(from, write, _) = pending.as_mut()
            && from.version + 1 == slot.version
        {
            *from = slot.clone();
            write.record.extension.set.clone_from(&slot.record.extension.set);
            self.extension = slot.record.extension.clone();
            self.seen_slot = Some(slot.clone());
            self.note_known(Some(slot));
        }
    }

    pub(crate) fn is_in_set(&self) -> bool {
        self.set.stage != SetStage::Alone
    }

    pub(crate) fn is_committed_to_set(&self) -> bool {
        matches!(self.set.stage, SetStage::Committed(..))
    }

    pub(crate) fn is_guest(&self) -> bool {
        matches!(self.set.stage, SetStage::Joining { guest: true, .. })
    }

    /// C-14.
    pub(crate) fn shows_version(&self) -> bool {
        matches!(self.set.stage, SetStage::Alone | SetStage::Joining { shows: true, .. })
    }

    /// `slot` was read or written together with the driver's present extension.
    pub(crate) fn note_known(&mut self, slot: Option<&FullSlot>) {
        if self.set.stage != SetStage::Alone {
            self.set.known = slot.map(|slot| Box::new(slot.clone()));
        }
    }

    /// What a set makes of the first read of the record.
    pub(crate) fn first_in_set(
        &mut self,
        slot: Option<&FullSlot>,
        missing: Option<&Finding>,
        tick: &Tick,
    ) -> Option<Next> {
        let own = slot
            .filter(|slot| slot.record.operation == self.intent.operation && self.extension.set.is_some());
        match (&self.set.stage, own) {
            (SetStage::Committed(fence, ending), Some(slot))
                if slot.record.fence_digest() == *fence && !slot.record.phase.is_final() =>
            {
                let Some(SetEnding::Revert(verdict)) = ending.clone() else { return None };
                self.order_revert(slot, &verdict, tick)
            }
            (SetStage::Committed(..), _) => Some(self.finish(End::Waiting, vec![], Requeue::Now)),
            (SetStage::Alone, Some(_)) => Some(self.leave_to_set()),
            // Another process is working on the same set.
            (SetStage::Joining { .. }, Some(slot)) if !slot.record.phase.is_final() => {
                Some(self.examine_other_set(slot.clone(), missing, tick))
            }
            _ => None,
        }
    }

    /// S-4, Q-1: stores the set's direction in this table's record, unless it is there. The repair does the rest.
    fn order_revert(&mut self, slot: &FullSlot, verdict: &VerdictNote, tick: &Tick) -> Option<Next> {
        // T-5: partitions go back by their own strategy.
        let is_partial = slot.record.is_partial() && slot.record.phase.is_dispatched();
        if is_partial || repair::is_ordered_by_set(&slot.record) {
            return None;
        }
        let (direction, seed) = (Direction::Revert, verdict.evidence);
        Some(match repair::order(&slot.record, direction, Orderer::Set, seed, tick.now) {
            Ok(mut record) => {
                record.note_once(verdict, tick.now.wall_ms);
                self.write(slot, record.into(), After::Repaired, tick)
            }
            // C-12 has taken the dispatch back since the coordinator's read.
            Err(_) if slot.record.phase == Phase::Prepared => self.finish(End::Waiting, vec![], Requeue::Now),
            Err(why) => {
                let message =
                    format!("{}; end this table with a Committed or NotApplied verdict", why.message);
                self.end_with(Rule::S4.blocks(ErrorCode::OutcomeUnknown, message), tick)
            }
        })
    }

    pub(crate) fn leave_to_set(&mut self) -> Next {
        self.set.needs_set = true;
        let again = self.memory.backoff(
            crate::driver::publication::BACKOFF_DOUBLINGS_MAX,
            &crate::types::identity::Random([0; 32]),
        );
        self.finish(End::Waiting, vec![], Requeue::AfterMs(again))
    }

    fn stop(&mut self, gate: Gate, pending: Pending) -> Next {
        self.state = State::Stopped(gate, Box::new(pending));
        Call::Finish(Box::new(Report::of_nothing(End::Waiting, vec![]))).into()
    }

    /// S-1: the table has passed admission and its checks.
    pub(crate) fn gate_before_taking(&mut self, slot: Option<&FullSlot>, bound: &Admitted) -> Option<Next> {
        if self.set.stage == SetStage::Alone {
            return (!self.guests().is_empty()).then(|| self.leave_to_set());
        }
        let gate = if self.is_staging() { Gate::Staging } else { Gate::Admitted };
        (!self.set.open.contains(&gate)).then(|| self.stop(gate, Pending::Take(slot.cloned(), bound.clone())))
    }

    /// Adds the membership to the record that takes the slot.
    pub(crate) fn enlisted(&self, prepared: FullRecord) -> Result<FullRecord, Finding> {
        let Some((membership, tables)) = self.set.joins.as_deref() else { return Ok(prepared) };
        let mut record = prepared;
        if membership.guest {
            record.payload.owner.created_ms = 0;
        }
        record.extension.set = Some(Box::new(membership.at_most(tables)));
        if !record.can_store() {
            let message = "the operator has not yet upgraded the control table's binding row, which a set needs; retrying";
            return Err(Rule::O2.waits(ErrorCode::AuthorityUnavailable, message));
        }
        check_size(&record)?;
        record.extension.set = Some(Box::new(membership.clone()));
        Ok(record)
    }

    pub(crate) fn gate_before_checking(&mut self, slot: &FullSlot) -> Option<Next> {
        let waits = self.extension.set.is_some() && !self.set.open.contains(&Gate::Taken);
        waits.then(|| self.stop(Gate::Taken, Pending::Check(slot.clone())))
    }

    /// Every write of a driver's own record comes through here. None = it is made as it is.
    pub(crate) fn gate_before_writing(
        &mut self,
        from: &FullSlot,
        write: &Write,
        after: &After,
        tick: &Tick,
    ) -> Option<Next> {
        let record = &write.record;
        let is_first = record.extension.set.as_ref().filter(|_| *after != After::Prepared)?.first.is_none();
        if from.record.ruled().is_some() {
            return Some(self.finish(End::Waiting, vec![], Requeue::Now));
        }
        if record.phase == Phase::Released {
            return Some(self.keep_held(from, after.clone(), tick));
        }
        let gate =
            gates(from.record.phase, record.phase, is_first).find(|gate| !self.set.open.contains(gate))?;
        Some(self.stop(gate, Pending::Write(from.clone(), write.clone(), after.clone())))
    }

    /// S-2: in place of a release. Before the commit, the coordinator aborts when this driver has ended.
    fn keep_held(&mut self, from: &FullSlot, after: After, tick: &Tick) -> Next {
        match after {
            // C-12, N-6: the statement is known not to have been sent, so the table waits for a new dispatch.
            after if from.record.phase == Phase::Dispatching => {
                let mut record = from.record.changed_to(crate::record::Record {
                    phase: Phase::Prepared,
                    epoch: 0,
                    ..from.record.base.clone()
                });
                record.payload.dispatches.clear();
                record.payload.updated_ms = tick.now.wall_ms;
                self.begin_cas(Some(from), record, None, after, tick)
            }
            // A second operator may have swapped the tables since the record was read.
            After::Released(Some(why)) if self.is_committed_to_set() => {
                self.read_slot(State::Confirming(vec![unpublishable(why)]))
            }
            After::Released(why) => self.released(why, tick),
            _ => self.halt(),
        }
    }

    /// Continues a stopped driver.
    pub(crate) fn go_on(&mut self, gate: Gate, pending: Pending, tick: &Tick) -> Next {
        match pending {
            Pending::Write(from, write, _) if self.set.dismissed && gate == Gate::Published => {
                self.keep_receipt(&from, &write.record, tick)
            }
            _ if self.set.dismissed => self.finish(End::Waiting, vec![], Requeue::Never),
            Pending::Take(slot, bound) => self.prepare(slot.as_ref(), bound, tick),
            Pending::Check(slot) => self.prepared(slot, tick),
            Pending::Write(from, write, After::Local) => self.write_permitting(&from, write, tick),
            Pending::Write(from, write, after) => self.write(&from, write, after, tick),
        }
    }

    /// D-6: the queue result would have been stored with the first step of the cleanup, which may now be days away.
    fn keep_receipt(&mut self, from: &FullSlot, next: &FullRecord, tick: &Tick) -> Next {
        let published =
            next.payload.dispatches.first().filter(|first| first.is_accounted() && !next.is_partial());
        let Some(published) = published.filter(|known| from.record.last_dispatch() != Some(known)) else {
            return self.finish(End::Waiting, vec![], Requeue::Never);
        };
        let mut record = from
            .record
            .changed_to(crate::record::Record { phase: Phase::InProgress, ..from.record.base.clone() });
        record.payload.dispatches = vec![published.clone()];
        record.payload.updated_ms = tick.now.wall_ms;
        self.write_record(from, record, After::Stored, tick)
    }
}

/// S-4: the last check fails for a table of a committed set. Only replication catches up by itself.
fn unpublishable(why: Finding) -> Finding {
    if why.code == ErrorCode::CandidateNotConverged {
        return why;
    }
    let message = format!(
        "{}; the set has committed, so undo that change or revert the set with a Revert verdict",
        why.message
    );
    Rule::S4.blocks(why.code, message)
}
