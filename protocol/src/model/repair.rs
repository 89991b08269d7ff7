//! Q: repairs. Statements for single servers are lost, held back or run twice; a person orders either direction whenever the
//! real verdict allows it; and a power failure takes back a replica's last changes.

use super::engine::{CallData, Engine, Stmt};
use super::input::{Exec, InputKey};
use super::intern::Interner;
use super::judge::{apply, run};
use super::next::{Label, Steps, current};
use super::real;
use super::state::{Busy, Config, Entry, Held, Stage, State};
use super::worker::answer;
use crate::authority::PendingCas;
use crate::authority::local::LocalPermit;
use crate::record::{Direction, Orderer, Record, Repair};
use crate::sql::local::Local;
use crate::sql::parse::{Ddl, Statement};
use crate::types::identity::Action;
use crate::types::phase::Phase;
use crate::verdict::repair::{RepairVerdict, judge};
use std::collections::HashMap;
use std::rc::Rc;

type Done = Result<(), String>;

/// Stands for a guard among the generations.
pub(super) const GUARD: u8 = 15;
/// How many changes of a replica a power failure can take back.
const UNSYNCED_MAX: usize = 2;

/// What a configuration lets happen.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Repairs {
    pub(super) automatic: bool,
    /// `Finish` and `Revert` verdicts per operation.
    pub(super) orders: usize,
    pub(super) power_loss: bool,
    /// The repair may stop and need a person. Otherwise it must get to its end once the faults are over.
    pub(super) may_stop: bool,
}

/// What the engine knows about repairs.
#[derive(Debug)]
pub(crate) struct Known {
    config: Repairs,
    /// The replica and its statement.
    statements: Interner<(usize, Local)>,
    by_row: HashMap<u32, Option<Rc<Repair>>>,
}

impl Known {
    pub(super) fn new(config: Repairs) -> Self {
        Self { config, statements: Interner::new(), by_row: HashMap::new() }
    }

    pub(super) fn is_automatic(&self) -> bool {
        self.config.automatic
    }

    pub(super) fn call(&mut self, permits: &[LocalPermit]) -> Result<CallData, String> {
        let mut ids = Vec::new();
        for order in permits.iter().map(LocalPermit::order) {
            let replica = (0..8).find(|at| real::server(*at).as_ref() == Some(&order.server));
            ids.push(self.statements.id((replica.ok_or("no such server")?, order.statement.clone())));
        }
        Ok(CallData::Local(ids))
    }
}

fn of_row(engine: &mut Engine, row: u32) -> Option<Rc<Repair>> {
    let stored = engine.rows.get(row);
    let decode = || Record::decode(&stored.row).ok()?.extension.repair.map(|repair| Rc::new(*repair));
    engine.repair.by_row.entry(row).or_insert_with(decode).clone()
}

pub(super) fn stored(engine: &mut Engine, state: &State) -> Option<Rc<Repair>> {
    of_row(engine, state.row()?)
}

fn target(engine: &Engine, tables: u32) -> Option<u8> {
    let is_target = |name: &str| name == real::TARGET || name == super::database::ASIDE;
    engine.tables.get(tables).iter().find(|(name, _)| is_target(name)).map(|(_, generation)| *generation)
}

/// The worker's next statement. `busy.partial` has one item for each that is behind it, which is none if it was not done.
pub(super) fn send(steps: &mut Steps<'_>, at: usize, busy: &Busy, all: &[u32]) {
    let (config, done) = (steps.config, busy.partial.len());
    let Some(&id) = all.get(done) else { return };
    let replica_of = |id: &u32| steps.engine.repair.statements.get(*id).0;
    let replica = replica_of(&id);
    let failed = all.iter().zip(&busy.partial).any(|(id, did)| replica_of(id) == replica && did.is_none());
    let is_last = done + 1 == all.len();
    let go_on = move |engine: &mut Engine, state: &mut State, did: bool| {
        if let Stage::Busy(busy) = &mut state.workers[at].stage {
            busy.partial.push(did.then_some(0));
        }
        if is_last { answer(engine, state, at, InputKey::SentLocal) } else { Ok(()) }
    };
    // The replica may have been removed for good.
    if failed || steps.state.replicas.get(replica).is_none_or(|server| !server.up || server.recovering) {
        return steps.fair(Label("sends nothing: worker, replica", at, replica), |e, s| go_on(e, s, false));
    }
    if config.replicated && current(steps.state, replica).is_some() {
        // The replica applies the log before it adds to it.
        return;
    }
    steps.fair(Label("sends a local statement: worker, replica", at, replica), |e, s| {
        let did = execute(e, s, id)?;
        go_on(e, s, did)
    });
    let fails = config.loss || config.refuse;
    steps.fault(fails, Label("has its local statement fail: worker, replica", at, replica), |e, s| {
        go_on(e, s, false)
    });
    steps.fault(config.loss, Label("loses a local answer: worker, replica", at, replica), |e, s| {
        execute(e, s, id)?;
        go_on(e, s, false)
    });
    steps.fault(
        config.delay,
        Label("has its local statement held back: worker, replica", at, replica),
        |e, s| {
            s.network.push(Held::Local(id));
            go_on(e, s, false)
        },
    );
    steps.fault(
        config.twice,
        Label("has its local statement doubled: worker, replica", at, replica),
        |e, s| {
            s.network.push(Held::Local(id));
            let did = execute(e, s, id)?;
            go_on(e, s, did)
        },
    );
}

pub(super) fn arrive(steps: &mut Steps<'_>, at: usize, id: u32) {
    let replica = steps.engine.repair.statements.get(id).0;
    let server = &steps.state.replicas[replica];
    let lags = steps.config.replicated && (server.recovering || current(steps.state, replica).is_some());
    if server.up && !lags {
        steps.fair(Label("a local statement arrives late: replica", replica, 0), |engine, next| {
            next.network.remove(at);
            execute(engine, next, id).map(|_| ())
        });
    }
}

/// Whether the statement succeeded.
fn execute(engine: &mut Engine, state: &mut State, id: u32) -> Result<bool, String> {
    let (replica, statement) = (*engine.repair.statements.get(id)).clone();
    let ddls = match statement {
        Local::Exchange(target, candidate) => vec![Ddl::Exchange { target, candidate }],
        Local::Rename(pairs) => pairs.into_iter().map(|(from, to)| Ddl::Rename { from, to }).collect(),
        Local::CreateGuard(guard) => return guard_statement(engine, state, replica, &guard.table, true),
        Local::DropGuard(guard) => return guard_statement(engine, state, replica, &guard.table, false),
        #[allow(unreachable_patterns)]
        other => return Err(format!("a repair sent {other:?}")),
    };
    if engine.replicated && ddls.len() > 1 {
        return Err("P-6: a Replicated database refuses a RENAME of several tables".into());
    }
    for ddl in ddls {
        // The rules of the operation's own statements do not apply. `changed` judges these.
        let statement = Statement { ddl, cluster: String::new() };
        let token = format!("local:{id}");
        let stmt = engine.stmts.id(Stmt { op: 0, action: Action::Bootstrap, epoch: 0, token, statement });
        if run(engine, state, replica, stmt)? != 0 {
            return Ok(false);
        }
        if engine.replicated {
            let mut hosts = vec![Exec::Pending; state.replicas.len()];
            hosts[replica] = Exec::Finished(0);
            state.queue.push(Entry { stmt, hosts, gone: false });
        }
    }
    Ok(true)
}

fn guard_statement(
    engine: &mut Engine,
    state: &mut State,
    replica: usize,
    name: &str,
    creates: bool,
) -> Result<bool, String> {
    let mut tables = (*engine.tables.get(state.replicas[replica].tables)).clone();
    match (tables.iter().position(|(borne, _)| borne == name), creates) {
        (None, true) => tables.push((name.to_owned(), GUARD)),
        (Some(at), false) if tables[at].1 == GUARD => drop(tables.remove(at)),
        (Some(at), false) => return Err(format!("Q-4: a DROP of a guard hit generation {}", tables[at].1)),
        (found, _) => return Ok(found.is_none()),
    }
    tables.sort();
    let tables = engine.tables.id(tables);
    changed(engine, state, replica, tables).map(|()| true)
}

/// A statement leaves a replica with these tables.
pub(super) fn changed(engine: &mut Engine, state: &mut State, replica: usize, tables: u32) -> Done {
    let before = std::mem::replace(&mut state.replicas[replica].tables, tables);
    if engine.repair.config.power_loss && before != tables {
        let unsynced = &mut state.replicas[replica].unsynced;
        unsynced.push(before);
        let dropped = engine.tables.get(tables).len() < engine.tables.get(before).len();
        unsynced.drain(..if dropped { unsynced.len() } else { unsynced.len().saturating_sub(UNSYNCED_MAX) });
    }
    let proved = stored(engine, state).is_some_and(|repair| repair.proved_ms.is_some());
    if proved && target(engine, before) != target(engine, tables) && !lost_power(engine, state) {
        return Err("Q-3: a statement changed a target after the repair was proved".into());
    }
    Ok(())
}

/// Double execution is no excuse for a repair. Only a power failure is.
fn lost_power(engine: &Engine, state: &State) -> bool {
    engine.repair.config.power_loss && state.residue
}

/// A row that Keeper is about to take.
pub(super) fn judge_row(engine: &mut Engine, state: &State, row: u32) -> Done {
    let Some(repair) = of_row(engine, row) else { return Ok(()) };
    let record = engine.record(row)?;
    if repair.ordered_by == Orderer::Operator && !engine.repair.config.automatic {
        return Err("Q-1: a repair that nobody ordered".into());
    }
    let before = stored(engine, state);
    if repair.proved_ms.is_none() || before.is_some_and(|before| before.proved_ms.is_some()) {
        return Ok(());
    }
    let wanted = match repair.direction {
        Direction::Finish => Some(&record.payload.desired),
        Direction::Revert => record.payload.predecessor.as_ref(),
    };
    let wanted = wanted.map(real::number);
    let holds = state.replicas.iter().all(|replica| target(engine, replica.tables) == wanted);
    if !holds && !lost_power(engine, state) {
        return Err(format!("Q-3: a proof of {:?} while a replica has another target", repair.direction));
    }
    let swaps = repair.steps.len() > 1;
    engine.reached.insert(format!(
        "repair {}{}",
        repair.direction.as_str(),
        if swaps { " by swaps" } else { "" }
    ));
    Ok(())
}

pub(super) fn steps(steps: &mut Steps<'_>) {
    for (replica, server) in steps.state.replicas.iter().enumerate() {
        for (kept, tables) in server.unsynced.iter().enumerate() {
            steps.fault(true, Label("loses power: replica, changes kept", replica, kept), |_, next| {
                (next.replicas[replica].tables, next.residue) = (*tables, true);
                next.replicas[replica].unsynced.clear();
                Ok(())
            });
        }
    }
    // A verdict makes every write fail that was decided before it. What matters is which statements are still to come.
    let sends = |call: u32| matches!(*steps.engine.calls.get(call), CallData::Send(..) | CallData::Local(_));
    let mut stages = steps.state.workers.iter().map(|worker| &worker.stage);
    if stages
        .all(|stage| !matches!(stage, Stage::Busy(busy) if !sends(busy.call) || !busy.partial.is_empty()))
    {
        order(steps, Direction::Finish);
        order(steps, Direction::Revert);
    }
}

/// The real verdict on what is there now, and its write.
fn order(steps: &mut Steps<'_>, direction: Direction) -> Option<()> {
    let (state, row) = (steps.state, steps.state.row()?);
    let record = steps.engine.record(row).ok()?;
    let is_new = stored(steps.engine, state).is_none_or(|repair| repair.direction != direction);
    let is_open = record.epoch == 1 && record.payload.verdicts.len() < steps.config.repairs.orders;
    if !is_open || !is_new || state.replicas.iter().any(|replica| replica.recovering) {
        return None;
    }
    let afresh = super::person::afresh(steps.engine, state, false)?;
    let uid = format!("verdict-{}", afresh.stored.version);
    let verdict = RepairVerdict::new(uid, record.operation, direction, afresh.digest());
    let next = judge(&verdict, &afresh, real::now(false)).ok()?;
    let server = real::server(0)?;
    let (_, mutation) = PendingCas::new(Some(&afresh.stored), next, None, server.clone(), real::now(false));
    steps.engine.reached.insert(format!("verdict {} on {}", direction.as_str(), record.phase));
    let label = if direction == Direction::Finish { "a Finish verdict" } else { "a Revert verdict" };
    steps.person(Label(label, 0, 0), |engine, next| apply(engine, next, &mutation).map(|_| ()));
    Some(())
}

/// Other configurations have the faults before the swap and in the cleanup. Only a power failure reaches back from there.
pub(super) fn allows_faults(engine: &mut Engine, state: &State) -> bool {
    let Repairs { automatic, orders, power_loss, .. } = engine.repair.config;
    let swaps = |record: Rc<Record>| {
        (record.epoch == 1 || (power_loss && record.epoch == 2))
            && !record.phase.is_final()
            && !record.is_move()
    };
    (!automatic && orders == 0) || state.row().and_then(|row| engine.record(row).ok()).is_some_and(swaps)
}

/// Where a table is retained, the other workers have operations of their own.
pub(super) fn is_second_repairer(config: &Config, at: usize) -> bool {
    config.repairs.automatic && config.retains.is_none() && at > 0
}

/// A second repairer begins a pass only between the swap's queue result and the proof. Each pass costs a fault.
pub(super) fn stands_back(steps: &mut Steps<'_>, at: usize) -> bool {
    let state = steps.state;
    if !is_second_repairer(steps.config, at) {
        return false;
    }
    let record = state.row().and_then(|row| steps.engine.record(row).ok());
    let has_stopped = record.is_some_and(|it| it.epoch == 1 && it.open_tokens().is_empty());
    !has_stopped || stored(steps.engine, state).is_some_and(|repair| repair.proved_ms.is_some())
}

/// After the proof it only sends what it has permits for. Other configurations have two workers in a cleanup.
pub(super) fn is_dismissed(steps: &mut Steps<'_>, at: usize, busy: &Busy) -> bool {
    let may_send = matches!(*steps.engine.calls.get(busy.call), CallData::Local(_) | CallData::ReadExact(_));
    !may_send && stands_back(steps, at)
}

/// Liveness: to report `Blocked` is no end for a swap that is being repaired, or should be.
pub(super) fn is_settled(engine: &mut Engine, state: &State) -> bool {
    let config = engine.repair.config;
    let Some(record) = state.row().and_then(|row| engine.record(row).ok()) else { return true };
    let is_due = config.automatic || stored(engine, state).is_some();
    config.may_stop || !is_due || record.epoch != 1 || record.phase.is_final() || record.is_move()
}

/// Whether a record in this phase may be waiting for a pause of its repair.
pub(super) fn pauses(engine: &mut Engine, state: &State, phase: Phase) -> bool {
    (phase.is_dispatched() || phase == Phase::Committed) && stored(engine, state).is_some()
}
