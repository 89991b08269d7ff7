//! G-7: what the replicas tell of the writes to their tables, and a client that inserts into the old one.
//!
//! Each table was loaded right after it was created, in the order of the generations. Nobody has written since, unless the
//! configuration has a late write. Only the replica that has taken that insert tells of it, as if the others lagged.
//! A shard that joins later has no rows.

use super::engine::{Ended, Engine};
use super::input::InputKey;
use super::next::{Label, Steps};
use super::real;
use super::state::{Config, State};
use super::worker::{answer, read_on};
use crate::admission::activity::{ActivityAnswer, ReplicaActivity, RunningQuery};
use crate::admission::age::{Creation, Creations};
use crate::admission::writes::{LastWrite, Numbering};
use crate::driver::End;
use crate::observation::failure::ReadFailure;
use crate::types::code::ErrorCode;

/// The Keeper transaction of the insert, which follows every creation and every load.
const INSERTED: i64 = 1_000;

const REFUSED: &str = "write before the last check";
const AWAITED: &str = "write awaited after the swap";
const KEPT: &str = "write kept in the old table";
const UNTOUCHED: &str = "success without a write";

/// The client's one insert, with its replica. It stays with the old table, whatever name that gets meanwhile.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Insert {
    NotBegun,
    /// The process list shows it, and no part does.
    Running(u8),
    Stored(u8),
}

/// The insert begins at any time, on any replica whose target is still the old table.
pub(super) fn client_steps(steps: &mut Steps<'_>) {
    let state = steps.state;
    match state.insert {
        Insert::NotBegun if steps.config.late_write => {
            let old = (real::TARGET.to_owned(), real::OLD);
            for (at, replica) in state.replicas.iter().enumerate() {
                if replica.up && steps.engine.tables.get(replica.tables).contains(&old) {
                    steps.unfair(Label("an insert begins: replica", at, 0), |_, next| {
                        next.insert = Insert::Running(at as u8);
                        Ok(())
                    });
                }
            }
        }
        Insert::Running(at) => steps.fair(Label("the insert is stored: replica", at.into(), 0), |_, next| {
            next.insert = Insert::Stored(at);
            Ok(())
        }),
        Insert::NotBegun | Insert::Stored(_) => {}
    }
}

/// A worker reads the running writes, or the last ones.
pub(super) fn read_steps(steps: &mut Steps<'_>, at: usize, call: u32) {
    steps.fair(Label("reads the writes: worker", at, 0), |engine, next| read_on(engine, next, at, call));
    for lost in 0..steps.state.replicas.len() {
        let label = Label("cannot read the writes: worker, replica", at, lost);
        steps.fault(steps.config.loss, label, |engine, next| {
            let mut found = next.tables_shown();
            found[lost] = None;
            answer(engine, next, at, InputKey::Writes(call, found, next.insert))
        });
    }
}

/// `found` has none for a replica that does not answer.
pub(super) fn activity(found: &[Option<u32>], insert: Insert) -> ActivityAnswer {
    let mut answer = ActivityAnswer { replicas: Vec::new(), failures: failures(found) };
    for (at, server) in
        found.iter().enumerate().filter_map(|(at, tables)| tables.and(Some(at)).zip(real::server(at)))
    {
        let mut replica = ReplicaActivity::idle(server);
        if insert == Insert::Running(at as u8) {
            let head = format!("INSERT INTO db.{} VALUES", real::TARGET);
            replica.queries.push(RunningQuery { id: "late".into(), head, ..RunningQuery::default() });
        }
        answer.replicas.push(replica);
    }
    answer
}

pub(super) fn last_writes(
    engine: &Engine,
    names: &[String],
    found: &[Option<u32>],
    insert: Insert,
) -> Creations {
    let mut answer = Creations { failures: failures(found), ..Creations::default() };
    let shape = engine.shape(found.len());
    for (at, tables) in found.iter().enumerate() {
        let Some(tables) = tables.map(|tables| engine.tables.get(tables)) else { continue };
        let is_new_shard = shape.peers(at).all(|peer| peer >= engine.first_replicas);
        for (_, generation) in tables.iter().filter(|(name, _)| names.contains(name)) {
            let Some(identity) = shape.generation(*generation, at) else { continue };
            let (uuid, generation) = (identity.uuid.to_string(), real::plain(*generation));
            let created = 10 * i64::from(generation);
            answer.tables.push(Creation {
                seconds: created,
                transaction: Some(created),
                uuid: uuid.clone(),
                nodes_late_seconds: Some(0),
            });
            if is_new_shard {
                continue;
            }
            let has_insert = generation == real::OLD && insert == Insert::Stored(at as u8);
            answer.writes.push(LastWrite {
                uuid,
                group: identity.zookeeper_path,
                transaction: Some(if has_insert { INSERTED } else { created + 1 }),
                block: has_insert.into(),
                part_block: has_insert.into(),
                has_rows: true,
                numbering: Numbering::Transactions { since: created },
                ..LastWrite::default()
            });
        }
    }
    answer
}

fn failures(found: &[Option<u32>]) -> Vec<(String, ReadFailure)> {
    let silent = (0..found.len()).filter(|at| found[*at].is_none());
    silent.map(|at| (real::label(at), ReadFailure::Unavailable)).collect()
}

/// A DROP is about to remove the old table from a replica.
pub(super) fn judge_drop(state: &State) -> Result<(), String> {
    match state.insert {
        Insert::NotBegun => Ok(()),
        Insert::Running(_) | Insert::Stored(_) => {
            Err("G-7: a DROP hit an old table with a late write".into())
        }
    }
}

/// A pass ends. Once the insert has begun, the publication must not succeed. Without it, no write may be reported.
pub(super) fn judge_end(engine: &mut Engine, state: &State, ended: &Ended) -> Result<(), String> {
    let reports = |code| ended.codes.contains(&code);
    let reached = match (state.insert, ended.end) {
        (Insert::NotBegun, _) if reports(ErrorCode::LateWrites) => {
            return Err("G-7: LATE_WRITES although nobody wrote".into());
        }
        (Insert::Running(_) | Insert::Stored(_), End::Succeeded) => {
            return Err("G-7: Succeeded although the old table has a late write".into());
        }
        (Insert::NotBegun, End::Succeeded) if engine.late_write => UNTOUCHED,
        (Insert::Running(_), End::Waiting) if reports(ErrorCode::CleanupBlocked) => AWAITED,
        (Insert::Stored(_), End::Failed) if reports(ErrorCode::Superseded) => REFUSED,
        (Insert::Stored(_), End::Failed) if reports(ErrorCode::LateWrites) => KEPT,
        _ => return Ok(()),
    };
    engine.reached.insert(reached.into());
    Ok(())
}

/// What a configuration must reach, so that it is known to contain each side of the race.
pub(super) fn must_reach(config: &Config) -> &'static [&'static str] {
    if config.late_write { &[UNTOUCHED, REFUSED, AWAITED, KEPT] } else { &[] }
}

fn config(name: &'static str) -> Config {
    Config { name, late_write: true, replicas: 2, workers: vec![0], coarse: true, ..Config::default() }
}

pub(super) fn light() -> Vec<Config> {
    vec![Config { faults: 1, loss: true, crash: true, ..config("n2_w1_late_write") }]
}

pub(super) fn heavy() -> Vec<Config> {
    vec![
        Config {
            retains_by_default: true,
            sharded: true,
            faults: 1,
            loss: true,
            crash: true,
            refuse: true,
            ..config("n2_w1_late_write_retained")
        },
        Config { workers: vec![0, 0], snapshot: true, ..config("n2_w2_late_write") },
    ]
}
