//! Everything that can happen next in a state.

use super::database;
use super::engine::Engine;
use super::input::Exec;
use super::judge::{apply, enqueue, run};
use super::person;
use super::real;
use super::state::{Config, Held, Last, Replica, Stage, State};
use super::worker;
use crate::record::Record;
use crate::sql::parse::Ddl;
use crate::types::identity::Action;
use std::fmt;

/// What happened, for traces: what, and the numbers of worker, replica or entry.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Label(pub(crate) &'static str, pub(crate) usize, pub(crate) usize);

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.0, self.1, self.2)
    }
}

/// Who makes a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum By {
    /// It needs no fault and no person, so it happens in the end.
    World,
    /// A person who follows `docs/operations/recovery.md`.
    Person,
    /// Nobody can count on it.
    Chance,
}

/// One step.
#[derive(Debug)]
pub(crate) struct Successor {
    pub(crate) by: By,
    pub(crate) label: Label,
    pub(crate) next: Result<State, String>,
}

/// Collects steps from one state.
pub(crate) struct Steps<'a> {
    pub(crate) engine: &'a mut Engine,
    pub(crate) config: &'a Config,
    pub(crate) state: &'a State,
    pub(crate) all: Vec<Successor>,
}

impl Steps<'_> {
    pub(crate) fn fair(
        &mut self,
        label: Label,
        step: impl FnOnce(&mut Engine, &mut State) -> Result<(), String>,
    ) {
        let mut next = self.state.clone();
        let result = step(self.engine, &mut next).map(|()| next);
        self.all.push(Successor { by: By::World, label, next: result });
    }

    /// A step that costs a fault; none when the budget is spent.
    pub(crate) fn fault(
        &mut self,
        may: bool,
        label: Label,
        step: impl FnOnce(&mut Engine, &mut State) -> Result<(), String>,
    ) {
        if may && self.state.faults > 0 && super::repair::allows_faults(self.engine, self.state) {
            self.unfair(label, |engine, next| {
                next.faults -= 1;
                step(engine, next)
            });
        }
    }

    /// A step of a person.
    pub(crate) fn person(
        &mut self,
        label: Label,
        step: impl FnOnce(&mut Engine, &mut State) -> Result<(), String>,
    ) {
        self.fair(label, step);
        if let Some(last) = self.all.last_mut() {
            last.by = By::Person;
        }
    }

    /// A step that nobody can count on.
    pub(crate) fn unfair(
        &mut self,
        label: Label,
        step: impl FnOnce(&mut Engine, &mut State) -> Result<(), String>,
    ) {
        self.fair(label, step);
        if let Some(last) = self.all.last_mut() {
            last.by = By::Chance;
        }
    }
}

pub(crate) fn successors(engine: &mut Engine, config: &Config, state: &State) -> Vec<Successor> {
    let mut steps = Steps { engine, config, state, all: Vec::new() };
    for at in 0..state.workers.len() {
        worker::steps(&mut steps, at);
    }
    for replica in 0..state.replicas.len() {
        steps_of_replica(&mut steps, replica);
    }
    upgrade_steps(&mut steps);
    person::membership_steps(&mut steps);
    super::membership::steps(&mut steps);
    queue_steps(&mut steps);
    network_steps(&mut steps);
    author_steps(&mut steps);
    super::writes::client_steps(&mut steps);
    if state.suspended {
        steps.fair(Label("the platform lets dispatches go on", 0, 0), |_, next| {
            next.suspended = false;
            Ok(())
        });
    } else {
        steps.fault(config.suspend, Label("the platform suspends dispatches", 0, 0), |_, next| {
            next.suspended = true;
            Ok(())
        });
    }
    person::steps(&mut steps);
    super::repair::steps(&mut steps);
    for op in 0..state.operations.len() {
        if config.deletion && !state.operations[op].deleted && super::retention::may_be_deleted(config, op) {
            steps.unfair(Label("the object is deleted:", op, 0), |_, next| {
                next.operations[op].deleted = true;
                // The controller sees it and looks again.
                for worker in next.workers.iter_mut().filter(|w| usize::from(w.op) == op) {
                    if matches!(worker.stage, Stage::Idle(_)) {
                        worker.stage = Stage::Idle(Last::Waiting);
                    }
                }
                Ok(())
            });
        }
    }
    steps.all
}

/// The entry that a replica works on: the first it has not marked, in the order of the queue.
pub(super) fn current(state: &State, replica: usize) -> Option<usize> {
    // A replica that joined later is no host of it.
    let open = |host: Option<&Exec>| host.is_some_and(|host| !matches!(host, Exec::Finished(_)));
    state.queue.iter().position(|e| !e.gone && open(e.hosts.get(replica)))
}

fn steps_of_replica(steps: &mut Steps<'_>, replica: usize) {
    let (state, config) = (steps.state, steps.config);
    if !state.replicas[replica].up {
        steps.fair(Label("comes back: replica", replica, 0), |_, next| {
            next.replicas[replica].up = true;
            Ok(())
        });
        return;
    }
    steps.fault(config.down, Label("stops: replica", replica, 0), |_, next| {
        next.replicas[replica].up = false;
        Ok(())
    });
    if config.replicated {
        return database::replica_steps(steps, replica);
    }
    if let Some(at) = current(state, replica) {
        let entry = &state.queue[at];
        let stmt = entry.stmt;
        match entry.hosts[replica] {
            Exec::Pending => {
                steps.fair(Label("runs its entry: replica, entry", replica, at), |engine, next| {
                    let code = run(engine, next, replica, stmt)?;
                    let exec = if config.coarse { Exec::Finished(code) } else { Exec::Applied(code) };
                    next.queue[at].hosts[replica] = exec;
                    Ok(())
                });
                steps.fault(
                    config.refuse,
                    Label("refuses its entry: replica, entry", replica, at),
                    |_, next| {
                        next.queue[at].hosts[replica] = Exec::Finished(if config.busy { 241 } else { 48 });
                        Ok(())
                    },
                );
            }
            Exec::Applied(code) => {
                steps.fair(Label("marks its entry: replica, entry", replica, at), |_, next| {
                    next.queue[at].hosts[replica] = Exec::Finished(code);
                    Ok(())
                });
                let label = Label("dies before it marks, and will run again: replica, entry", replica, at);
                steps.fault(config.twice, label, |_, next| {
                    next.queue[at].hosts[replica] = Exec::Pending;
                    next.residue = true;
                    Ok(())
                });
            }
            Exec::Finished(_) => {}
        }
    }
    undo(steps, replica);
    loader_drops(steps, replica);
}

/// The loader's DROP is behind the swap in the queue. Where the swap has failed, it takes the new table (G-6).
fn loader_drops(steps: &mut Steps<'_>, replica: usize) {
    let swap = steps.state.queue.first();
    if !steps.config.loader_drops || !swap.is_some_and(|it| matches!(it.hosts[replica], Exec::Finished(_))) {
        return;
    }
    steps.unfair(Label("the loader drops the candidate's name: replica", replica, 0), |engine, next| {
        let mut tables = (*engine.tables.get(next.replicas[replica].tables)).clone();
        tables.retain(|(name, _)| *name != real::candidate(0));
        next.replicas[replica].tables = engine.tables.id(tables);
        Ok(())
    });
}

/// K: power loss takes back the last effect that a replica acknowledged. A drop is not taken back.
fn undo(steps: &mut Steps<'_>, replica: usize) {
    let state = steps.state;
    let done = |e: &&super::state::Entry| e.hosts.get(replica) == Some(&Exec::Finished(0));
    let Some(last) = state.queue.iter().rev().find(done) else { return };
    let stmt = last.stmt;
    let action = steps.engine.stmts.get(stmt).action;
    if action == Action::Drop {
        return;
    }
    steps.fault(
        steps.config.undo,
        Label("loses what it acknowledged: replica", replica, 0),
        |engine, next| {
            next.residue = true;
            let mut tables = (*engine.tables.get(next.replicas[replica].tables)).clone();
            match &engine.stmts.get(stmt).statement.ddl {
                Ddl::Exchange { target, candidate } => {
                    for (name, _) in &mut tables {
                        if *name == target.table {
                            name.clone_from(&candidate.table);
                        } else if *name == candidate.table {
                            name.clone_from(&target.table);
                        }
                    }
                }
                Ddl::Rename { from, to } => {
                    for (name, _) in tables.iter_mut().filter(|(name, _)| *name == to.table) {
                        name.clone_from(&from.table);
                    }
                }
                Ddl::DropIfExists { .. } | Ddl::CreateIfNotExists { .. } => {}
            }
            tables.sort();
            next.replicas[replica].tables = engine.tables.id(tables);
            Ok(())
        },
    );
}

/// An upgrade that one replica has seen reaches every replica in the end.
fn upgrade_steps(steps: &mut Steps<'_>) {
    if !steps.config.reprint {
        return;
    }
    let upgraded = |steps: &Steps<'_>, replica: usize| {
        let tables = steps.engine.tables.get(steps.state.replicas[replica].tables);
        tables.iter().any(|(_, generation)| *generation >= real::REPRINTED)
    };
    let replicas = 0..steps.state.replicas.len();
    let begun = replicas.clone().any(|replica| upgraded(steps, replica));
    for replica in replicas {
        if upgraded(steps, replica) {
            continue;
        }
        let label = Label("prints definitions differently from now on: replica", replica, 0);
        let step = |engine: &mut Engine, next: &mut State| {
            let tables = engine.tables.get(next.replicas[replica].tables);
            let reprinted = tables.iter().map(|(name, g)| (name.clone(), g + real::REPRINTED)).collect();
            next.replicas[replica].tables = engine.tables.id(reprinted);
            Ok(())
        };
        if begun { steps.fair(label, step) } else { steps.fault(true, label, step) }
    }
}

/// The next generation is built under the candidate's old name, once that is free and nothing is under way.
fn author_steps(steps: &mut Steps<'_>) {
    let state = steps.state;
    if !steps.config.one_name || !state.row().is_some_and(|row| steps.engine.is_final(row)) {
        return;
    }
    let (name, next) = (real::candidate(0), real::desired(1));
    let free = |replica: &Replica| {
        let tables = steps.engine.tables.get(replica.tables);
        replica.up && tables.iter().all(|(borne, generation)| *borne != name && *generation != next)
    };
    if state.replicas.iter().all(free) {
        steps.unfair(Label("the old name is borne anew: generation", next.into(), 0), |engine, s| {
            for replica in &mut s.replicas {
                let mut tables = (*engine.tables.get(replica.tables)).clone();
                tables.push((name.clone(), next));
                tables.sort();
                replica.tables = engine.tables.id(tables);
            }
            Ok(())
        });
    }
}

fn queue_steps(steps: &mut Steps<'_>) {
    if steps.config.replicated {
        return database::trim(steps);
    }
    let state = steps.state;
    for at in (0..state.queue.len()).filter(|at| !state.queue[*at].gone) {
        steps.fault(steps.config.removal, Label("retention removes: entry", at, 0), |_, next| {
            next.queue[at].gone = true;
            Ok(())
        });
    }
}

fn network_steps(steps: &mut Steps<'_>) {
    let state = steps.state;
    for (at, held) in state.network.iter().enumerate() {
        let label = Label("arrives late: message", at, 0);
        match *held {
            Held::Mutation(call) => {
                let mutation = worker::mutation(steps.engine, call);
                steps.fair(label, |engine, next| {
                    next.network.remove(at);
                    match mutation {
                        Some(mutation) => apply(engine, next, &mutation).map(|_| ()),
                        None => Err("a message that is no mutation".into()),
                    }
                });
            }
            Held::Local(id) => super::repair::arrive(steps, at, id),
            Held::Statement(stmt) => steps.fair(label, |engine, next| {
                next.network.remove(at);
                enqueue(engine, next, stmt)
            }),
        }
        steps.unfair(Label("is lost: message", at, 0), |_, next| {
            next.network.remove(at);
            Ok(())
        });
    }
}

/// Whether waiting can matter now: a dispatch whose entry nobody can see. Nothing else depends on the wait but
/// words of reports.
pub(crate) fn wait_matters(engine: &mut Engine, state: &State) -> Result<bool, String> {
    let Some(row) = state.row() else { return Ok(false) };
    let record = engine.record(row)?;
    // a repair does not wait for the swap.
    let skipped = usize::from(super::repair::stored(engine, state).is_some());
    Ok(!record.phase.is_final() && open_unseen(engine, state, &record, skipped))
}

fn open_unseen(engine: &Engine, state: &State, record: &Record, skipped: usize) -> bool {
    let seen = |token: &str| state.queue.iter().any(|e| !e.gone && engine.stmts.get(e.stmt).token == token);
    record.payload.dispatches.iter().skip(skipped).any(|d| !d.is_accounted() && !seen(d.token.as_str()))
}
