//! Decides what one pass over a set does next (S-1 to S-5).
//!
//! Each table has its own driver, which stops at every [`Gate`]. The coordinator sees the records and where the drivers stand.
//! It opens gates, and writes the two decisions. An attempt begins and is decided within one pass, so an undecided one that a
//! pass finds is aborted.

use crate::driver::Gate;
use crate::driver::standing::{Change, Standing, View, standing};
use crate::record::{Approval, Commit, Ending, Membership, SetEnding, TakenRecord};
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use crate::types::phase::Phase;

/// Why a table is in the pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Role {
    /// The object asks to publish it.
    Published,
    /// A new attempt must hold its record (U-3).
    Guest,
    /// A record of the set names it.
    Named,
}

/// Where a table's driver is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Run {
    Idle,
    At(Gate),
    Ended,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Table {
    pub(crate) name: TableName,
    pub(crate) role: Role,
    /// Only the order matters, and only unless the table is merely [`Role::Named`].
    pub(crate) key: Option<Digest>,
    pub(crate) is_read: bool,
    /// The newest version that the pass has read or written; none = there is no record.
    pub(crate) view: Option<View>,
    /// How the operation that the object asks for has ended.
    pub(crate) ended: Option<Ending>,
    pub(crate) run: Run,
}

/// Tables are given by their position. Those of one step are worked on side by side.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Step {
    Read(Vec<usize>),
    /// Start drivers that admit their tables, or report an operation that has completed.
    Admit(Vec<usize>),
    /// Judge the approval and name the guests, then call [`Coordinator::approve`] or [`Coordinator::fail`].
    Approve,
    /// Let a driver at [`Gate::Admitted`] take its record.
    Take(usize, Membership),
    /// Start drivers for records of a committed set, with its second decision.
    Resume(Vec<usize>, Option<SetEnding>),
    /// Let drivers pass the gates at which they stand.
    Open(Vec<usize>),
    /// One CAS over the table's view. If it is not verified, call [`Coordinator::fail`].
    Write(usize, Change),
    Finish(Outcome),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Outcome {
    /// The tables' operations are over, and no record is held.
    Ended,
    /// The tables' reports say what is waited for.
    Unfinished,
    /// Two reads contradict each other.
    Stale,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Coordinator {
    set: Digest,
    pub(crate) tables: Vec<Table>,
    /// Some once the tables, as they are admitted now, may take their records.
    approved: Option<Option<Approval>>,
    /// This pass has begun its one attempt.
    attempted: bool,
    failed: bool,
}

impl Coordinator {
    pub(crate) fn new(set: Digest) -> Self {
        Self { set, tables: Vec::new(), approved: None, attempted: false, failed: false }
    }

    /// Makes a table part of the attempt, unless it is already.
    pub(crate) fn enlist(&mut self, name: &TableName, key: Digest, role: Role) {
        let at = self.position(name);
        let table = &mut self.tables[at];
        if table.role == Role::Named {
            (table.role, table.key) = (role, Some(key));
        }
    }

    pub(crate) fn position(&mut self, name: &TableName) -> usize {
        self.tables.iter().position(|table| table.name == *name).unwrap_or_else(|| {
            let (name, role, run) = (name.clone(), Role::Named, Run::Idle);
            self.tables.push(Table { name, role, key: None, is_read: false, view: None, ended: None, run });
            self.tables.len() - 1
        })
    }

    /// Takes a version of a table's record, unless a newer one is known. A driver that has read an older one stands at no gate
    /// that the coordinator opens, or its CAS fails.
    pub(crate) fn learn(&mut self, at: usize, view: View, ended: Option<Ending>) -> bool {
        let table = &mut self.tables[at];
        let is_newest = table.view.as_ref().is_none_or(|known| known.version <= view.version);
        if is_newest {
            (table.view, table.ended) = (Some(view), ended.filter(|_| table.role == Role::Published));
        }
        is_newest
    }

    pub(crate) fn approve(&mut self, approval: Option<Approval>) {
        self.approved = Some(approval);
    }

    /// Something that the pass needed has failed. The records tell the next pass what is left to do.
    pub(crate) fn fail(&mut self) {
        self.failed = true;
    }

    /// The tables whose records the set holds, as far as the pass knows.
    pub(crate) fn held(&self) -> Vec<usize> {
        self.which(|table| self.own(table).is_some_and(|(view, _)| !view.phase.is_final()))
    }

    /// The second decision, if a record that the pass has seen holds it.
    pub(crate) fn ending(&self) -> Option<&SetEnding> {
        self.tables.iter().find_map(|table| self.own(table)?.1.ending())
    }

    pub(crate) fn next(&mut self, stopping: bool) -> Step {
        if self.failed {
            return Step::Finish(Outcome::Unfinished);
        }
        self.follow_records();
        let unread = self.which(|table| !table.is_read);
        if !unread.is_empty() {
            return Step::Read(unread);
        }
        match self.held().first() {
            Some(at) => self.holding(*at, stopping),
            None => self.holding_nothing(),
        }
    }

    fn own<'a>(&self, table: &'a Table) -> Option<(&'a View, &'a Membership)> {
        let view = table.view.as_ref()?;
        view.set.as_ref().filter(|membership| membership.id == self.set).map(|membership| (view, membership))
    }

    fn which(&self, wanted: impl Fn(&Table) -> bool) -> Vec<usize> {
        (0..self.tables.len()).filter(|at| wanted(&self.tables[*at])).collect()
    }

    /// Adds the tables that the set's records name.
    fn follow_records(&mut self) {
        let mut named = Vec::new();
        for (view, membership) in self.tables.iter().filter_map(|table| self.own(table)) {
            let listed = membership.commit.iter().filter(|_| !view.phase.is_final()).flat_map(|c| &c.records);
            named.extend(membership.first.iter().chain(listed).map(|stored| stored.target.clone()));
        }
        for name in &named {
            self.position(name);
        }
    }

    fn find(&self, stored: &TakenRecord) -> Option<usize> {
        self.tables.iter().position(|table| table.name == stored.target)
    }

    /// The position of the first record of the attempt that took this one, and what it says.
    fn standing(&self, at: usize) -> Option<(usize, Standing<'_>)> {
        let (view, membership) = self.own(&self.tables[at])?;
        let first = membership.first.as_ref().map_or(Some(at), |first| self.find(first))?;
        Some((first, standing(view, self.tables[first].view.as_ref())))
    }

    /// The tables of a new attempt, in the order in which it takes their records.
    fn enlisted(&self) -> Vec<usize> {
        let mut all = self.which(|table| table.role != Role::Named);
        all.sort_by_key(|at| self.tables[*at].key);
        all
    }

    fn holding(&self, at: usize, stopping: bool) -> Step {
        let is_prepared = self.tables[at].view.as_ref().is_some_and(|view| view.phase == Phase::Prepared);
        match self.standing(at) {
            Some((first, Standing::Committed(commit))) => self.go_forward(first, commit),
            Some((_, Standing::Aborted)) if is_prepared => Step::Write(at, Change::Release),
            // Who serves no object has to watch the set first (S-3).
            Some((_, Standing::Undecided)) if self.enlisted().is_empty() => Step::Finish(Outcome::Unfinished),
            Some((first, Standing::Undecided)) => {
                self.prepare(first).filter(|_| !stopping).unwrap_or(Step::Write(first, Change::Release))
            }
            _ => Step::Finish(Outcome::Stale),
        }
    }

    fn holding_nothing(&mut self) -> Step {
        if (0..self.tables.len()).any(|at| matches!(self.standing(at), Some((_, Standing::Stale)))) {
            return Step::Finish(Outcome::Stale);
        }
        if self.tables.iter().any(|table| table.ended.is_some()) || self.enlisted().is_empty() {
            let completed = self.which(|t| t.ended == Some(Ending::Completed) && t.run == Run::Idle);
            return if completed.is_empty() { Step::Finish(Outcome::Ended) } else { Step::Admit(completed) };
        }
        if self.attempted {
            return Step::Finish(Outcome::Unfinished);
        }
        self.admit()
    }

    /// Every table passes admission, checks and approval before any record is taken (S-1).
    fn admit(&mut self) -> Step {
        let enlisted = self.enlisted();
        let those = |run: Run| self.which(|table| table.role != Role::Named && table.run == run);
        let (idle, staging, admitted) =
            (those(Run::Idle), those(Run::At(Gate::Staging)), those(Run::At(Gate::Admitted)));
        if !idle.is_empty() {
            return Step::Admit(idle);
        }
        if staging.len() + admitted.len() < enlisted.len() {
            return Step::Finish(Outcome::Unfinished);
        }
        if self.approved.is_none() {
            return Step::Approve;
        }
        // These tables are admitted again under their candidate names.
        if !staging.is_empty() {
            self.approved = None;
            return Step::Open(staging);
        }
        self.attempted = true;
        self.take(enlisted[0], None)
    }

    fn take(&self, at: usize, first: Option<TakenRecord>) -> Step {
        let guest = self.tables[at].role == Role::Guest;
        Step::Take(at, Membership { id: self.set, guest, first, commit: None })
    }

    fn taken(&self, at: usize) -> Option<TakenRecord> {
        let table = &self.tables[at];
        let (view, membership) = self.own(table)?;
        let (target, guest) = (table.name.clone(), membership.guest);
        Some(TakenRecord { target, fence: view.fence, version: view.version, guest })
    }

    /// The next step of this pass's attempt; none = it cannot commit.
    fn prepare(&self, first: usize) -> Option<Step> {
        let enlisted = self.enlisted();
        let is_own = self.attempted && enlisted.first() == Some(&first);
        if !is_own || enlisted.iter().any(|at| !matches!(self.tables[*at].run, Run::At(_))) {
            return None;
        }
        let first_taken = self.taken(first)?;
        if let Some(next) = enlisted.iter().find(|at| self.tables[**at].run == Run::At(Gate::Admitted)) {
            return Some(self.take(*next, Some(first_taken)));
        }
        // The last checks begin only now, with every record held.
        let unchecked =
            self.which(|table| table.role == Role::Published && table.run == Run::At(Gate::Taken));
        if !unchecked.is_empty() {
            return Some(Step::Open(unchecked));
        }
        // A driver stands at these gates only over a record that it has taken and read back in this attempt (S-2).
        let is_ready = |table: &Table| {
            table.run == Run::At(if table.role == Role::Guest { Gate::Taken } else { Gate::Checked })
        };
        let verified = |at: &usize| self.taken(*at).filter(|_| is_ready(&self.tables[*at]));
        let records = enlisted.iter().map(verified).collect::<Option<_>>()?;
        let approval = self.approved.clone().flatten();
        Some(Step::Write(first, Change::Commit(Commit { records, approval, ending: None })))
    }

    fn go_forward(&self, first: usize, commit: &Commit) -> Step {
        let mut held = Vec::new();
        for stored in &commit.records {
            let found = self.find(stored).and_then(|at| Some((at, self.tables[at].view.as_ref()?)));
            // A version from before the attempt would pass for a record that has been freed (S-5).
            let Some((at, view)) = found.filter(|(_, view)| view.version >= stored.version) else {
                return Step::Finish(Outcome::Stale);
            };
            if view.fence == stored.fence && !view.phase.is_final() {
                held.push(Held { at, view, guest: stored.guest, run: self.tables[at].run });
            }
        }
        let step = match &commit.ending {
            // Nothing is freed before the second decision, so the first record was read too early.
            None if held.len() < commit.records.len() => Some(Step::Finish(Outcome::Stale)),
            None => publish(first, &held),
            Some(ending) => end(first, &held, ending),
        };
        step.unwrap_or(Step::Finish(Outcome::Unfinished))
    }
}

/// A record that a committed set holds.
#[derive(Clone, Copy)]
struct Held<'a> {
    at: usize,
    view: &'a View,
    guest: bool,
    run: Run,
}

fn some(held: &[Held<'_>], wanted: impl Fn(&Held<'_>) -> bool) -> Option<Vec<usize>> {
    let found: Vec<usize> = held.iter().filter(|one| wanted(one)).map(|one| one.at).collect();
    (!found.is_empty()).then_some(found)
}

/// Between the two decisions.
fn publish(first: usize, held: &[Held<'_>]) -> Option<Step> {
    let open = |one: &&Held<'_>| !one.guest && one.view.ruled != Some(Phase::Completed);
    let tables: Vec<Held<'_>> = held.iter().filter(open).copied().collect();
    if let Some(idle) = some(&tables, |one| one.run == Run::Idle && one.view.ruled.is_none()) {
        return Some(Step::Resume(idle, None));
    }
    // A table that cannot be published now must not leave even more of the others ahead of it.
    let lags = |one: &Held<'_>| {
        one.view.ruled.is_some() || (one.view.phase == Phase::Prepared && one.run != Run::At(Gate::Checked))
    };
    if let Some(checked) = some(&tables, |one| one.run == Run::At(Gate::Checked)) {
        return (!tables.iter().any(lags)).then_some(Step::Open(checked));
    }
    let published = tables.iter().all(|one| one.run == Run::At(Gate::Published));
    published.then_some(Step::Write(first, Change::Decide(SetEnding::Cleanup)))
}

/// After the second decision.
fn end(first: usize, held: &[Held<'_>], ending: &SetEnding) -> Option<Step> {
    let reverts = *ending != SetEnding::Cleanup;
    let may_be_freed = |one: &Held<'_>| one.at != first || held.len() == 1;
    let needs_no_statement = |one: &Held<'_>| {
        one.guest || one.view.ruled.is_some() || (reverts && one.view.phase == Phase::Prepared)
    };
    if let Some(one) = held.iter().find(|one| needs_no_statement(one) && may_be_freed(one)) {
        return Some(Step::Write(one.at, Change::Free(ending.clone())));
    }
    if let Some(idle) = some(held, |one| one.run == Run::Idle && !needs_no_statement(one)) {
        return Some(Step::Resume(idle, Some(ending.clone())));
    }
    let gate = if reverts { Gate::Reverted } else { Gate::Published };
    let passes =
        |one: &Held<'_>| one.run == Run::At(gate) || (one.run == Run::At(Gate::Last) && may_be_freed(one));
    some(held, passes).map(Step::Open)
}
