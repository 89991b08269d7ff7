//! S: a driver's part in a set. It stops at each gate until the set's coordinator opens it.
//!
//! A stopped driver ends its run like a finished one, and [`Driver::gate`] tells the two apart. The next `PortAnswer::Begin`
//! continues it.

use crate::admission::Admitted;
use crate::authority::Write;
use crate::driver::intent::check_size;
use crate::driver::publication::admit::prepare;
use crate::driver::publication::dispatch::record_write::{Update, Writing};
use crate::driver::publication::in_set::other_set::OtherSet;
use crate::driver::publication::observe::torn_reads::Confirming;
use crate::driver::publication::{
    After, BACKOFF_DOUBLINGS_MAX, Driver, End, Pass, PortCall, Report, Requeue, Stage, Then, Tick,
};
use crate::record::{Direction, Membership, Orderer, Record, SetEnding, StoredRecord, VerdictNote};
use crate::sql::parse::TableName;
use crate::strategy::repair;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Random;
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
    stage: SetStage,
    open: BTreeSet<Gate>,
    /// What the record will say of the set, and all of the set's tables.
    joins: Option<Box<(Membership, Vec<TableName>)>>,
    /// The record as it was last read or written.
    pub(crate) known: Option<Box<StoredRecord>>,
    /// The pass over the set is ending.
    dismissed: bool,
    /// A driver that ran alone has found work for a coordinator.
    pub(crate) needs_set: bool,
}

impl InSet {
    pub(crate) fn is_member(&self) -> bool {
        self.stage != SetStage::Alone
    }

    pub(crate) fn has_committed(&self) -> bool {
        matches!(self.stage, SetStage::Committed(..))
    }

    pub(crate) fn is_guest(&self) -> bool {
        matches!(self.stage, SetStage::Joining { guest: true, .. })
    }

    pub(crate) fn shows_version(&self) -> bool {
        matches!(self.stage, SetStage::Alone | SetStage::Joining { shows: true, .. })
    }

    /// The verdict by which the set is being reverted.
    pub(crate) fn revert(&self) -> Option<&VerdictNote> {
        match &self.stage {
            SetStage::Committed(_, Some(SetEnding::Revert(verdict))) => Some(verdict),
            _ => None,
        }
    }

    pub(crate) fn note(&mut self, stored: Option<&StoredRecord>) {
        if self.is_member() {
            self.known = stored.cloned().map(Box::new);
        }
    }

    /// Adds the membership to what the operation writes when it takes the record.
    pub(crate) fn enlist(&self, mut record: Record) -> Result<Record, Finding> {
        let Some((membership, tables)) = self.joins.as_deref() else { return Ok(record) };
        if membership.guest {
            record.payload.owner.created_ms = 0;
        }
        record.extension.set = Some(Box::new(membership.at_most(tables)));
        check_size(&record)?;
        record.extension.set = Some(Box::new(membership.clone()));
        Ok(record)
    }

    pub(crate) fn before_checking(&self, stored: &StoredRecord) -> Option<Then> {
        let waits = stored.record.extension.set.is_some() && !self.open.contains(&Gate::Taken);
        waits.then(|| Stopped::at(Gate::Taken, Pending::Check(stored.clone())))
    }
}

/// Waits until the coordinator opens the gate.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Stopped {
    gate: Gate,
    pending: Pending,
}

/// What a driver was about to do when it stopped.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[allow(clippy::large_enum_variant, reason = "a driver has one at most")]
enum Pending {
    Take(Option<StoredRecord>, Admitted),
    Check(StoredRecord),
    Write(Update),
}

impl Stopped {
    fn at(gate: Gate, pending: Pending) -> Then {
        let report = Report::of_nothing(End::Waiting, vec![]);
        Stage::Stopped(Box::new(Self { gate, pending })).asks(PortCall::Finish(Box::new(report)))
    }

    pub(crate) fn resume(self, set: &InSet, tick: &Tick) -> Then {
        match self.pending {
            Pending::Write(update) if set.dismissed && self.gate == Gate::Published => {
                keep_receipt(&update.from, &update.write.record, tick)
            }
            _ if set.dismissed => Then::done(End::Waiting),
            Pending::Take(stored, admitted) => Then::Take(stored, admitted),
            Pending::Check(stored) => Then::Prepared(stored),
            Pending::Write(update) => Then::Write(update),
        }
    }
}

/// What the coordinator does with a table's driver.
impl Driver {
    pub(crate) fn in_set(mut self, stage: SetStage) -> Self {
        if matches!(stage, SetStage::Committed(..)) {
            self.pass.set.open.insert(Gate::Taken);
        }
        self.pass.set.stage = stage;
        self
    }

    pub(crate) fn gate(&self) -> Option<Gate> {
        if let Stage::Stopped(stopped) = &self.stage { Some(stopped.gate) } else { None }
    }

    pub(crate) fn open_gate(&mut self) {
        self.pass.set.open.extend(self.gate());
    }

    /// Opens [`Gate::Admitted`].
    pub(crate) fn join(&mut self, membership: Membership, tables: Vec<TableName>) {
        self.pass.set.joins = Some(Box::new((membership, tables)));
        self.open_gate();
    }

    /// The next run ends the pass instead of passing the gate.
    pub(crate) fn dismiss(&mut self) {
        self.pass.set.dismissed = true;
    }

    /// The set has committed with this driver's record.
    pub(crate) fn committed(&mut self) {
        if let Some(stored) = &self.pass.set.known {
            self.pass.set.stage = SetStage::Committed(stored.record.fence_digest(), None);
            self.pass.intent.terms.automatic_repair = true;
        }
    }

    /// The coordinator has stored a decision in the version that this driver is about to replace.
    pub(crate) fn decided(&mut self, stored: &StoredRecord) {
        if let Stage::Stopped(stopped) = &mut self.stage
            && let Pending::Write(update) = &mut stopped.pending
            && update.from.version + 1 == stored.version
        {
            update.from = stored.clone();
            update.write.record.extension.set.clone_from(&stored.record.extension.set);
            self.pass.note_written(stored);
        }
    }
}

/// None if the driver goes on as it would alone.
pub(crate) fn after_first_read(
    pass: &mut Pass,
    stored: Option<&StoredRecord>,
    missing: Option<&Finding>,
    tick: &Tick,
) -> Option<Then> {
    let own = stored.filter(|stored| {
        stored.record.operation == pass.intent.operation && stored.record.extension.set.is_some()
    });
    match (&pass.set.stage, own) {
        (SetStage::Committed(fence, _), Some(stored))
            if stored.record.fence_digest() == *fence && !stored.record.phase.is_final() =>
        {
            order_revert(stored, pass.set.revert()?, tick)
        }
        (SetStage::Committed(..), _) => Some(Then::again()),
        (SetStage::Alone, Some(_)) => Some(leave_to_set(pass)),
        // Another process is working on the same set.
        (SetStage::Joining { .. }, Some(stored)) if !stored.record.phase.is_final() => {
            Some(OtherSet::begin(pass, stored.clone(), missing, tick))
        }
        _ => None,
    }
}

/// S-4, Q-1: stores the set's direction in this table's record, unless it is there. The repair does the rest.
fn order_revert(stored: &StoredRecord, verdict: &VerdictNote, tick: &Tick) -> Option<Then> {
    // T-5: partitions go back by their own strategy.
    let is_partial = stored.record.is_partial() && stored.record.phase.is_dispatched();
    if is_partial || repair::is_ordered_by_set(&stored.record) {
        return None;
    }
    let (direction, seed) = (Direction::Revert, verdict.evidence);
    Some(match repair::order(&stored.record, direction, Orderer::Set, seed, tick.now) {
        Ok(mut record) => {
            record.note_once(verdict, tick.now.wall_ms);
            Then::write(stored, record, After::Repaired)
        }
        // C-12 has taken the dispatch back since the coordinator's read.
        Err(_) if stored.record.phase == Phase::Prepared => Then::again(),
        Err(why) => {
            let message = format!("{}; end this table with a Committed or NotApplied verdict", why.message);
            Rule::S4.blocks(ErrorCode::OutcomeUnknown, message).into()
        }
    })
}

pub(super) fn leave_to_set(pass: &mut Pass) -> Then {
    pass.set.needs_set = true;
    let again = pass.memory.backoff(BACKOFF_DOUBLINGS_MAX, &Random([0; 32]));
    Then::end(End::Waiting, vec![], Requeue::AfterMs(again))
}

/// S-1: the table has passed admission and its checks.
pub(crate) fn before_taking(
    pass: &mut Pass,
    stored: Option<&StoredRecord>,
    bound: &Admitted,
) -> Option<Then> {
    if pass.set.stage == SetStage::Alone {
        let has_company = !pass.guests().is_empty() || !pass.admission.links.is_empty();
        return has_company.then(|| leave_to_set(pass));
    }
    let gate = if pass.admission.final_name.is_some() { Gate::Staging } else { Gate::Admitted };
    (!pass.set.open.contains(&gate)).then(|| Stopped::at(gate, Pending::Take(stored.cloned(), bound.clone())))
}

/// Every write of a driver's own record comes through here. None = it is made as it is.
pub(crate) fn before_writing(pass: &mut Pass, update: &Update, tick: &Tick) -> Option<Then> {
    let Update { from, write: Write { record, .. }, after } = update;
    let is_first = record.extension.set.as_ref().filter(|_| *after != After::Prepared)?.first.is_none();
    if from.record.ruled().is_some() {
        return Some(Then::again());
    }
    if record.phase == Phase::Released {
        return Some(keep_held(pass, from, after.clone(), tick));
    }
    let gate = gates(from.record.phase, record.phase, is_first).find(|gate| !pass.set.open.contains(gate))?;
    Some(Stopped::at(gate, Pending::Write(update.clone())))
}

/// S-2: in place of a release. Before the commit, the coordinator aborts when this driver has ended.
fn keep_held(pass: &mut Pass, from: &StoredRecord, after: After, tick: &Tick) -> Then {
    match after {
        // C-12, N-6: the statement is known not to have been sent, so the table waits for a new dispatch.
        after if from.record.phase == Phase::Dispatching => {
            let mut record = from.record.clone();
            record.phase = Phase::Prepared;
            record.epoch = 0;
            record.payload.dispatches.clear();
            record.payload.updated_ms = tick.now.wall_ms;
            Writing::begin(pass, Some(from), record, None, after, tick)
        }
        // A second operator may have swapped the tables since the record was read.
        After::Released(Some(why)) if pass.set.has_committed() => Confirming::begin(vec![unpublishable(why)]),
        After::Released(why) => prepare::released(pass, why, tick),
        _ => Then::halt(),
    }
}

/// D-6: the queue result would have been stored with the first step of the cleanup, which may now be days away.
fn keep_receipt(from: &StoredRecord, next: &Record, tick: &Tick) -> Then {
    let published =
        next.payload.dispatches.first().filter(|first| first.is_accounted() && !next.is_partial());
    let Some(published) = published.filter(|known| from.record.last_dispatch() != Some(known)) else {
        return Then::done(End::Waiting);
    };
    let mut record = from.record.clone();
    record.phase = Phase::InProgress;
    record.payload.dispatches = vec![published.clone()];
    record.payload.updated_ms = tick.now.wall_ms;
    Then::write(from, record, After::Stored)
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
