//! Inputs of the driver as small data, and the real inputs that they stand for.

use super::engine::{CallData, Engine};
use super::real;
use super::state::State;
use super::writes::{self, Insert};
use crate::admission::preflight::FailedRead;
use crate::admission::preflight::rights::Right;
use crate::authority::control_table::ControlTableSeen;
use crate::authority::read::AuthorityRead;
use crate::authority::refusal::ErrorResponse;
use crate::authority::{MutationAnswer, MutationOutcome};
use crate::driver::examination::Answer;
use crate::driver::{self, PortAnswer};
use crate::observation::database::{DatabaseAnswer, REPLICATED};
use crate::observation::failure::ReadFailure;
use crate::observation::queue::{ExceptionText, QueueRow};
use crate::observation::replicas::{ReplicasAnswer, ReplicasAsk, Scope};
use crate::types::identity::CorrelationToken;

/// What one host has done with an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Exec {
    Pending,
    /// The effect is there, the entry not yet marked: a restart runs it again.
    Applied(u16),
    Finished(u16),
}

/// What became of a statement, as its sender knows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Sent {
    Answered,
    Unknown,
    TooLate,
    NotWritten,
    Error(ErrorResponse),
}

/// An answer, by the numbers of [`Engine`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum InputKey {
    Begin,
    /// By replica: does not answer, or its row; and how many replicas the control table is bound to.
    StoredRecord(Vec<Option<Option<u32>>>, u8),
    /// The pending call, and by replica: does not answer, or its tables.
    Replicas(u32, Vec<Option<u32>>, Insert),
    Preflight(u32, Vec<Option<u32>>),
    /// The same for a read of the running writes, or of the last ones.
    Writes(u32, Vec<Option<u32>>, Insert),
    /// Statement and hosts of each entry.
    Scan(Option<Vec<(u32, u8, Vec<Exec>)>>),
    /// Words of a report only: always unreadable.
    Backlog,
    Database(Box<DatabaseAnswer>),
    Mutated(MutationOutcome),
    Exact(Option<(u8, Option<u32>)>),
    Witnessed(bool),
    OwnerGone(Option<bool>),
    Sent(u32, Sent),
    /// The answers to a repair's statements only word a report.
    SentLocal,
}

/// Time and randomness of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Tick {
    pub(crate) late: bool,
    pub(crate) worker: u8,
    pub(crate) nonce: u8,
    pub(crate) version: u64,
}

impl Tick {
    pub(crate) fn real(self) -> driver::Tick {
        driver::Tick {
            now: real::now(self.late),
            random: real::random(self.worker, self.nonce, self.version),
            stopping: false,
        }
    }
}

pub(crate) fn real(engine: &mut Engine, key: &InputKey) -> Result<PortAnswer, String> {
    Ok(match key {
        InputKey::Database(answer) => PortAnswer::Database((**answer).clone()),
        InputKey::SentLocal => PortAnswer::SentLocal(Vec::new()),
        InputKey::Begin => PortAnswer::Begin,
        InputKey::StoredRecord(rows, bound) => PortAnswer::Record(stored(engine, rows, *bound)?),
        InputKey::Writes(call, found, insert) => PortAnswer::Examined(match &*engine.calls.get(*call) {
            CallData::Activity => Answer::Activity(writes::activity(found, *insert)),
            CallData::LastWrites(names) => {
                Answer::Creations(writes::last_writes(engine, names, found, *insert))
            }
            CallData::OldTable(names) => {
                Answer::OldTable(writes::last_writes(engine, names, found, *insert), Default::default())
            }
            _ => return Err("writes without a question".into()),
        }),
        InputKey::Replicas(call, found, insert) => match &*engine.calls.get(*call) {
            CallData::Replicas { ask, with_activity } => PortAnswer::Replicas {
                replicas: replicas(engine, ask, found)?,
                activity: with_activity.then(|| writes::activity(found, *insert)),
                further: Vec::new(),
            },
            _ => return Err("replicas without a question".into()),
        },
        InputKey::Preflight(call, found) => match &*engine.calls.get(*call) {
            CallData::Preflight(ask) => {
                let has = |id: &u32| engine.tables.get(*id).iter().any(|(name, _)| name == &ask.target);
                let target = found.iter().flatten().all(has);
                let mut answer = real::unobstructed(ask, engine.shape(found.len()), target);
                for (at, _) in found.iter().enumerate().filter(|(_, f)| f.is_none()) {
                    answer.replicas.retain(|its| Some(&its.server_uuid) != real::server(at).as_ref());
                    answer.failures.push(FailedRead {
                        endpoint: real::label(at),
                        failure: ReadFailure::Unavailable,
                        needs: &[Right::ReadSystem],
                    });
                }
                PortAnswer::Examined(Answer::Preflight(answer))
            }
            _ => return Err("preflight without a question".into()),
        },
        InputKey::Scan(None) => PortAnswer::Scan(Err(ReadFailure::Unavailable)),
        InputKey::Scan(Some(entries)) => {
            PortAnswer::Scan(Ok(entries.iter().flat_map(|entry| entry_rows(engine, entry)).collect()))
        }
        InputKey::Backlog => PortAnswer::Backlog(Err(ReadFailure::Unavailable)),
        InputKey::Mutated(outcome) => {
            PortAnswer::Mutated(MutationAnswer { outcome: *outcome, transport_calls: 1 })
        }
        InputKey::Exact(read) => PortAnswer::Exact(match read {
            Some((at, row)) => {
                let row = row.map(|id| (*engine.rows.get(id)).clone());
                Some((real::server(usize::from(*at)).ok_or("no such server")?, row))
            }
            None => None,
        }),
        // The scan follows by itself. One that succeeds changes nothing, so this covers a scan beside the witness too.
        InputKey::Witnessed(shown) => PortAnswer::Witnessed { is_shown: *shown, has_read_queue: false },
        InputKey::OwnerGone(gone) => PortAnswer::OwnerGone(*gone),
        InputKey::Sent(call, sent) => {
            let (outcome, refusal) = engine.sent(*call, *sent)?;
            PortAnswer::Sent { outcome, refusal }
        }
    })
}

fn stored(engine: &Engine, rows: &[Option<Option<u32>>], bound: u8) -> Result<AuthorityRead, String> {
    let mut read = AuthorityRead::default();
    let inventory = real::inventory(engine.shape(bound.into())).ok_or("no such server")?;
    for (at, row) in rows.iter().enumerate() {
        match row {
            Some(row) => {
                let server = real::server(at).ok_or("no such server")?;
                read.control_tables
                    .push((server.clone(), ControlTableSeen::of("p", real::root(), &inventory)));
                read.rows.push((server, row.map(|id| (*engine.rows.get(id)).clone())));
            }
            None => read.failures.push((real::label(at), ReadFailure::Unavailable)),
        }
    }
    Ok(read)
}

pub(super) fn replicas(
    engine: &Engine,
    ask: &ReplicasAsk,
    found: &[Option<u32>],
) -> Result<ReplicasAnswer, String> {
    let (mut answer, shape) = (ReplicasAnswer::default(), engine.shape(found.len()));
    for (at, tables) in found.iter().enumerate() {
        let Some(tables) = tables else {
            answer.failures.push((real::label(at), ReadFailure::Unavailable));
            continue;
        };
        let tables = engine.tables.get(*tables);
        let at_name = |name: &String| tables.iter().find(|(n, _)| n == name).map(|(_, g)| *g);
        let there = |name: &Option<String>| name.as_ref().is_some_and(|n| at_name(n).is_some());
        let mut replica = real::answer(shape, at).ok_or("no such server")?;
        replica.tables =
            ask.names.iter().map(|name| (name.clone(), real::fact(shape, at_name(name), at))).collect();
        replica.health = there(&ask.health_of).then(|| real::healthy(shape.peers(at).count()));
        replica.count = there(&ask.count_of).then_some(shape.rows());
        if engine.replicated {
            replica.database_engine = Some(REPLICATED.into());
        }
        answer.replicas.push(replica);
    }
    if ask.scope == Scope::Cluster && !answer.failures.is_empty() {
        answer.replicas.clear();
    }
    Ok(answer)
}

/// The rows of the entries with these tokens.
pub(super) fn scanned(engine: &Engine, state: &State, tokens: &[CorrelationToken]) -> Vec<QueueRow> {
    if engine.replicated {
        return super::database::rows(engine, state, tokens);
    }
    let entries = state.queue.iter().enumerate().filter(|(_, entry)| {
        let token = &engine.stmts.get(entry.stmt).token;
        !entry.gone && tokens.iter().any(|t| t.as_str() == token)
    });
    entries.flat_map(|(at, entry)| entry_rows(engine, &(entry.stmt, at as u8, entry.hosts.clone()))).collect()
}

fn entry_rows(engine: &Engine, (stmt, number, hosts): &(u32, u8, Vec<Exec>)) -> Vec<QueueRow> {
    let stmt = engine.stmts.get(*stmt);
    let row = |(at, exec): (usize, &Exec)| {
        let code = if let Exec::Finished(code) = exec { Some(*code) } else { None };
        QueueRow {
            entry: format!("query-{number:010}"),
            token: stmt.token.clone(),
            cluster: stmt.statement.cluster.clone(),
            query: real::render(&stmt.statement),
            host: Some(real::host(at)),
            port: Some(9000),
            status: Some(
                match exec {
                    Exec::Pending => "Inactive",
                    Exec::Applied(_) => "Active",
                    Exec::Finished(_) => "Finished",
                }
                .into(),
            ),
            exception_code: code.map(i64::from),
            exception_text: match code {
                None => ExceptionText::Null,
                Some(0) => ExceptionText::Empty,
                Some(_) => ExceptionText::Some,
            },
        }
    };
    hosts.iter().enumerate().map(row).collect()
}
