//! P-6: the log of a `Replicated` database, in the place of the DDL queue.
//!
//! An entry is undecided while all its hosts are pending. The first replica to run it commits it, or abandons it for all. The
//! others replay committed entries in order. [`Exec::Applied`] is a replica that moved its pointer and died before it renamed.

use super::engine::Engine;
use super::input::{Exec, InputKey};
use super::judge::run;
use super::next::{Label, Steps, current};
use super::real;
use super::state::{Entry, State};
use super::worker::{answer, read_on};
use crate::observation::database::{
    DatabaseAnswer, DatabaseLog, DatabaseReplica, LocalDatabase, Location, LogEntries, LogEntry,
};
use crate::observation::failure::ReadFailure;
use crate::observation::queue::QueueRow;
use crate::sql::parse::Ddl;
use crate::types::identity::CorrelationToken;

/// Where a recovering replica has its target.
pub(super) const ASIDE: &str = ".rename";
const PATH: &str = "/databases/db";
const ABANDONED: Exec = Exec::Finished(1);

type Done = Result<(), String>;

fn is_undecided(entry: &Entry) -> bool {
    entry.hosts.iter().all(|host| *host == Exec::Pending)
}

fn is_committed(entry: &Entry) -> bool {
    !is_undecided(entry) && !entry.hosts.contains(&ABANDONED)
}

/// Odd numbers are left for the statements of others, which push ours out of the log.
fn number(at: usize) -> u64 {
    2 * (at as u64 + 1)
}

pub(super) fn replica_steps(steps: &mut Steps<'_>, replica: usize) {
    let (state, config) = (steps.state, steps.config);
    if state.replicas[replica].recovering {
        return steps.fair(Label("has recovered: replica", replica, 0), |e, s| recover(e, s, replica));
    }
    steps.fault(config.recovery, Label("begins to recover: replica", replica, 0), |e, s| {
        set_recovering(e, s, replica, true);
        Ok(())
    });
    let Some(at) = current(state, replica) else { return };
    let (stmt, initiates) = (state.queue[at].stmt, is_undecided(&state.queue[at]));
    steps.fair(Label("runs its entry: replica, entry", replica, at), |e, s| {
        match run(e, s, replica, stmt)? {
            0 => s.queue[at].hosts[replica] = Exec::Finished(0),
            _ if initiates => s.queue[at].hosts.fill(ABANDONED),
            code => return Err(format!("P-6: a committed entry failed with code {code}")),
        }
        Ok(())
    });
    steps.fault(config.refuse && initiates, Label("does not commit: replica, entry", replica, at), |_, s| {
        s.queue[at].hosts.fill(ABANDONED);
        Ok(())
    });
    // An initiator commits only what it can run.
    let succeeds = run(steps.engine, &mut state.clone(), replica, stmt) == Ok(0);
    steps.fault(
        config.recovery && succeeds,
        Label("moves its pointer and dies: replica, entry", replica, at),
        |_, s| {
            s.queue[at].hosts[replica] = Exec::Applied(0);
            s.replicas[replica].recovering = true;
            Ok(())
        },
    );
}

fn set_recovering(engine: &mut Engine, state: &mut State, replica: usize, recovering: bool) {
    let (from, to) = if recovering { (real::TARGET, ASIDE) } else { (ASIDE, real::TARGET) };
    let mut tables = (*engine.tables.get(state.replicas[replica].tables)).clone();
    tables.iter_mut().filter(|(name, _)| name == from).for_each(|(name, _)| to.clone_into(name));
    tables.sort();
    state.replicas[replica].tables = engine.tables.id(tables);
    state.replicas[replica].recovering = recovering;
}

/// The replica takes the tables that all committed entries have led to, whether or not the log still has them.
fn recover(engine: &mut Engine, state: &mut State, replica: usize) -> Done {
    set_recovering(engine, state, replica, false);
    for at in 0..state.queue.len() {
        let entry = &state.queue[at];
        if is_committed(entry) && entry.hosts[replica] != Exec::Finished(0) {
            let stmt = entry.stmt;
            run(engine, state, replica, stmt)?;
            state.queue[at].hosts[replica] = Exec::Finished(0);
        }
    }
    Ok(())
}

/// `logs_to_keep`: the oldest entry goes, and a replica that has not applied it must recover.
pub(super) fn trim(steps: &mut Steps<'_>) {
    let queue = &steps.state.queue;
    let Some(at) = queue.iter().position(|entry| !entry.gone) else { return };
    // Somebody has gone on to add the later entries.
    let passed = queue[at].hosts.iter().any(|host| matches!(host, Exec::Finished(_)));
    steps.fault(steps.config.removal && passed, Label("the log is trimmed: entry", at, 0), |e, s| {
        s.queue[at].gone = true;
        for replica in 0..s.replicas.len() {
            if s.queue[at].hosts[replica] == Exec::Pending {
                set_recovering(e, s, replica, true);
            }
        }
        Ok(())
    });
}

pub(super) fn read_steps(steps: &mut Steps<'_>, at: usize, call: u32) {
    steps.fair(Label("reads the database: worker", at, 0), |e, s| read_on(e, s, at, call));
    steps.fault(steps.config.loss, Label("cannot read the log: worker", at, 0), |e, s| {
        let found =
            DatabaseAnswer { log: Err(ReadFailure::KeeperUnavailable), ..read(e, s, &LogEntries::NONE) };
        answer(e, s, at, InputKey::Database(Box::new(found)))
    });
}

/// What a read finds now. A backlog only words a report, and is empty.
pub(super) fn read(engine: &Engine, state: &State, entries: &LogEntries) -> DatabaseAnswer {
    let mut answer = DatabaseAnswer::unreadable();
    let mut log = DatabaseLog { keeper_path: PATH.into(), ..DatabaseLog::default() };
    for (at, replica) in state.replicas.iter().enumerate() {
        let Some(server) = real::server(at) else { continue };
        let (name, uuid) = (format!("1|r{at}"), format!("uuid-{at}"));
        log.replicas.push(DatabaseReplica {
            name: name.clone(),
            host_id: format!("{}:{uuid}", real::label(at)),
            pointer: pointer(state, at),
            active: (!replica.recovering).then(|| server.to_string()),
        });
        if replica.up {
            let location = Location { keeper_path: PATH.into(), replica: name, uuid };
            answer.replicas.push((server, LocalDatabase::Replicated(location)));
        } else {
            answer.failures.push((real::label(at), ReadFailure::Unavailable));
        }
    }
    if let LogEntries::WithTokens(tokens) = entries {
        let kept = state.queue.iter().enumerate().filter(|(_, entry)| !entry.gone);
        log.entries = kept.map(|(at, entry)| shown(engine, at, entry)).collect();
        log.entries.retain(|entry| tokens.iter().any(|token| token.as_str() == entry.token));
    }
    DatabaseAnswer { log: Ok(log), ..answer }
}

/// What a verdict reads.
pub(super) fn rows(engine: &Engine, state: &State, tokens: &[CorrelationToken]) -> Vec<QueueRow> {
    let answer = read(engine, state, &LogEntries::WithTokens(tokens.to_vec()));
    let inventory = real::inventory(engine.shape(state.replicas.len()));
    inventory.and_then(|inventory| answer.rows(&inventory).ok()).unwrap_or_default()
}

fn pointer(state: &State, replica: usize) -> u64 {
    let reached =
        state.queue.iter().enumerate().filter(|(_, entry)| {
            entry.hosts[replica] != Exec::Pending && (entry.gone || is_committed(entry))
        });
    reached.map(|(at, entry)| number(at) + u64::from(entry.gone)).max().unwrap_or(1)
}

fn shown(engine: &Engine, at: usize, entry: &Entry) -> LogEntry {
    let stmt = engine.stmts.get(entry.stmt);
    let query = match &stmt.statement.ddl {
        Ddl::DropIfExists { table } => format!("DROP TABLE IF EXISTS {}", table.table),
        _ => real::render(&stmt.statement).replace(" ON CLUSTER ``", ""),
    };
    let fate = [("try", is_undecided(entry)), ("committed", is_committed(entry))];
    let fate = fate.into_iter().filter_map(|(child, there)| there.then_some(child));
    let children: Vec<String> = fate.chain(["active", "finished"]).map(str::to_owned).collect();
    LogEntry {
        name: format!("query-{:010}", number(at)),
        token: stmt.token.clone(),
        query,
        child_count: children.len() as u64,
        children: children.into_iter().collect(),
        ..LogEntry::default()
    }
}
