//! One pass, a Keeper request at a time. The coordinator, the gates, the standing of a record and the decisions' writes are the
//! real ones. A table's driver is reduced to its reads and writes of the record.

use super::world::{Cas, Config, Row, TABLES};
use crate::driver::set::coordinator::{Coordinator, Outcome, Role, Run, Step};
use crate::driver::standing::{Change, Clearing, View, clearing};
use crate::driver::{Gate, gates};
use crate::record::{Membership, SetEnding};
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use crate::types::phase::Phase;
use std::collections::{BTreeSet, VecDeque};
use std::sync::LazyLock;

/// In key order.
static KEYS: LazyLock<[Digest; TABLES]> = LazyLock::new(|| {
    let mut keys = [0, 1, 2].map(|table| Digest::of_bytes(&[table]));
    keys.sort();
    keys
});

fn name(table: usize) -> TableName {
    TableName { database: String::new(), table: table.to_string() }
}

fn number(name: &TableName) -> usize {
    name.table.parse().expect("a table of the model")
}

/// What a worker asks of Keeper.
#[allow(clippy::large_enum_variant, reason = "it is never stored")]
pub(super) enum Request {
    Read(usize),
    Write(Cas),
}

#[allow(clippy::large_enum_variant, reason = "it is never stored")]
pub(super) enum Answer {
    Read(Option<Row>),
    Verified(bool),
}

/// The next thing to do for one table.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Task {
    Read,
    Admit,
    /// Reads the first record of the set that holds this one.
    Meet(Row),
    Clear(Cas),
    Take(Option<Membership>),
    Resume,
    /// The driver's next write, which has passed its gates.
    Advance(Phase),
    Decide(Change),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct Driver {
    from: Option<View>,
    open: BTreeSet<Gate>,
    reverts: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Pass {
    job: usize,
    /// Tells this pass's fence tokens from all others.
    nonce: [u8; 2],
    coordinator: Coordinator,
    drivers: [Driver; TABLES],
    /// By position in the coordinator.
    tasks: VecDeque<(usize, Task)>,
    pub(super) outcome: Option<Outcome>,
}

impl Pass {
    pub(super) fn begin(config: &Config, job: usize, nonce: [u8; 2]) -> Self {
        let mut coordinator = Coordinator::new(KEYS[job]);
        config.jobs[job]
            .tables
            .iter()
            .for_each(|table| coordinator.enlist(&name(*table), KEYS[*table], Role::Published));
        let tasks = VecDeque::from_iter((!config.jobs[job].is_set).then_some((0, Task::Admit)));
        let mut pass = Self { job, nonce, coordinator, drivers: Default::default(), tasks, outcome: None };
        pass.plan(config);
        pass
    }

    fn table(&self, at: usize) -> usize {
        number(&self.coordinator.tables[at].name)
    }

    pub(super) fn request(&self) -> Option<Request> {
        let (at, task) = self.tasks.front()?;
        let (table, from) = (self.table(*at), self.drivers[*at].from.as_ref());
        let write = |over: Option<&View>, view: View| {
            let over = over.map(|over| over.version);
            let view = View { version: over.map_or(0, |version| version + 1), ..view };
            Request::Write(Cas { table, over, job: self.job, view })
        };
        Some(match task {
            Task::Read | Task::Admit | Task::Resume => Request::Read(table),
            Task::Meet(row) => Request::Read(first_of(&row.view).unwrap_or(table)),
            Task::Clear(cas) => Request::Write(cas.clone()),
            Task::Take(set) => {
                let fence = Digest::of_bytes(&[self.nonce[0], self.nonce[1], table as u8]);
                write(from, View { version: 0, fence, phase: Phase::Prepared, set: set.clone(), ruled: None })
            }
            Task::Advance(phase) => write(from, View { phase: *phase, ..from?.clone() }),
            Task::Decide(change) => {
                let view = self.coordinator.tables[*at].view.as_ref()?;
                write(Some(view), changed(view, change))
            }
        })
    }

    /// Whether the next request follows a last check, which may fail.
    pub(super) fn last_check_fails(&mut self, config: &Config) -> bool {
        let checked = self.coordinator.tables.iter().rposition(|table| table.run == Run::At(Gate::Checked));
        let Some(at) =
            checked.filter(|_| matches!(self.tasks.front(), Some((_, Task::Decide(Change::Commit(_))))))
        else {
            return false;
        };
        self.tasks.clear();
        self.coordinator.tables[at].run = Run::Ended;
        self.plan(config);
        true
    }

    /// Whether the pass is looking at another set, and has to know whether it has watched it for long enough.
    pub(super) fn is_meeting(&self) -> bool {
        matches!(self.tasks.front(), Some((_, Task::Meet(_))))
    }

    pub(super) fn take(&mut self, config: &Config, answer: Answer, stood_still: bool) {
        let request = self.request();
        let Some((at, task)) = self.tasks.pop_front() else { return };
        match (task, answer, request) {
            (Task::Meet(held), Answer::Read(first), Some(Request::Read(first_table))) => {
                let found = clearing(&held.view, first.as_ref().map(|row| &row.view), stood_still);
                let cleared = match (found, first) {
                    (Some(Clearing::Release), _) => Some((self.table(at), held)),
                    (Some(Clearing::Abort), Some(first)) => Some((first_table, first)),
                    _ => None,
                };
                self.coordinator.tables[at].run = Run::Ended;
                if let Some((table, Row { view, job, .. })) = cleared {
                    let cas =
                        Cas { table, over: Some(view.version), job, view: changed(&view, &Change::Release) };
                    self.tasks.push_front((at, Task::Clear(cas)));
                }
            }
            (task, Answer::Read(row), _) => self.read(config, at, &task, row),
            (Task::Clear(_), ..) => {}
            (task, Answer::Verified(true), Some(Request::Write(cas))) => {
                self.written(config, at, &task, cas.view);
            }
            (Task::Decide(_), ..) => self.coordinator.fail(),
            _ => self.coordinator.tables[at].run = Run::Ended,
        }
        self.plan(config);
    }

    fn read(&mut self, config: &Config, at: usize, task: &Task, row: Option<Row>) {
        let known = self.coordinator.tables[at].view.as_ref().map(|view| view.fence);
        self.coordinator.tables[at].is_read = true;
        if let Some(row) = &row {
            self.coordinator.learn(at, row.view.clone(), row.ended[self.job]);
        }
        if *task == Task::Read {
            return;
        }
        self.drivers[at].from = row.as_ref().map(|row| row.view.clone());
        self.coordinator.tables[at].run = Run::Ended;
        let is_set = config.jobs[self.job].is_set;
        let is_guest = self.coordinator.tables[at].role == Role::Guest;
        match (task, row) {
            (Task::Resume, Some(row)) if Some(row.view.fence) == known => self.advance(config, at),
            (Task::Resume, _) => {}
            (_, Some(row)) if row.ended[self.job].is_some() && !is_guest => {}
            (_, Some(row)) if !row.view.phase.is_final() && row.view.set.is_some() => {
                self.tasks.push_front((at, Task::Meet(row)));
            }
            (_, Some(row)) if !row.view.phase.is_final() && row.job == self.job => self.advance(config, at),
            (_, Some(row)) if !row.view.phase.is_final() => {}
            _ if is_set => self.coordinator.tables[at].run = Run::At(Gate::Admitted),
            _ => self.tasks.push_front((at, Task::Take(None))),
        }
    }

    fn written(&mut self, config: &Config, at: usize, task: &Task, view: View) {
        let ended = match (task, view.phase) {
            (_, Phase::Completed) => Some(crate::record::Ending::Completed),
            (_, Phase::Abandoned) | (Task::Decide(Change::Free(SetEnding::Revert(_))), _) => {
                Some(crate::record::Ending::Abandoned)
            }
            _ => None,
        };
        self.coordinator.learn(at, view.clone(), ended);
        let driver = &mut self.drivers[at];
        match task {
            Task::Decide(Change::Commit(_) | Change::Decide(_)) => {
                driver
                    .from
                    .iter_mut()
                    .filter(|from| from.version + 1 == view.version)
                    .for_each(|from| *from = view.clone());
            }
            Task::Decide(_) => {}
            Task::Take(Some(_)) => {
                (driver.from, self.coordinator.tables[at].run) = (Some(view), Run::At(Gate::Taken));
            }
            _ => {
                driver.from = Some(view);
                self.advance(config, at);
            }
        }
    }

    /// The driver goes on to its next write, or to the gate before it.
    fn advance(&mut self, config: &Config, at: usize) {
        let driver = &self.drivers[at];
        let is_new = self.table(at) == config.new_table;
        self.coordinator.tables[at].run = Run::Ended;
        let Some(from) = &driver.from else { return };
        let to = match from.phase {
            Phase::Prepared => Phase::Dispatching,
            Phase::Dispatching if driver.reverts => Phase::Abandoned,
            Phase::Dispatching if !is_new && from.set.is_some() => Phase::RetireDispatching,
            Phase::Dispatching | Phase::RetireDispatching => Phase::Completed,
            _ => return,
        };
        let closed = |set: &Membership| {
            gates(from.phase, to, set.first.is_none()).find(|gate| !driver.open.contains(gate))
        };
        match from.set.as_ref().and_then(closed) {
            Some(gate) => self.coordinator.tables[at].run = Run::At(gate),
            None => self.tasks.push_front((at, Task::Advance(to))),
        }
    }

    /// Asks the coordinator until there is a request to make.
    fn plan(&mut self, config: &Config) {
        let job = config.jobs[self.job];
        while self.tasks.is_empty() && self.outcome.is_none() {
            let step =
                if job.is_set { self.coordinator.next(false) } else { Step::Finish(Outcome::Unfinished) };
            let mut each =
                |tables: &[usize], task: Task| self.tasks.extend(tables.iter().map(|at| (*at, task.clone())));
            match step {
                Step::Finish(outcome) => self.outcome = Some(outcome),
                Step::Read(tables) => each(&tables, Task::Read),
                Step::Admit(tables) => each(&tables, Task::Admit),
                Step::Take(at, membership) => each(&[at], Task::Take(Some(membership))),
                Step::Write(at, change) => each(&[at], Task::Decide(change)),
                Step::Resume(tables, ending) => {
                    each(&tables, Task::Resume);
                    let reverts = matches!(ending, Some(SetEnding::Revert(_)));
                    tables.iter().for_each(|at| self.drivers[*at].reverts = reverts);
                }
                Step::Approve => {
                    self.coordinator.approve(None);
                    job.guests
                        .iter()
                        .for_each(|table| self.coordinator.enlist(&name(*table), KEYS[*table], Role::Guest));
                }
                Step::Open(tables) => {
                    for at in tables.into_iter().rev() {
                        if let Run::At(gate) = self.coordinator.tables[at].run {
                            self.drivers[at].open.insert(gate);
                        }
                        self.advance(config, at);
                    }
                }
            }
        }
    }
}

fn first_of(view: &View) -> Option<usize> {
    Some(number(&view.set.as_ref()?.first.as_ref()?.target))
}

pub(super) fn changed(view: &View, change: &Change) -> View {
    let (phase, set) = change.of(view);
    View { version: view.version + 1, phase, set, ..view.clone() }
}
