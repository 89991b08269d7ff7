//! a world in which operation 0 has retained the old table, operation 1 rolls back, and the upkeep runs beside it.
//!
//! The upkeep never knows that the rollback is running, so it takes the table away from the candidate name whenever it can.

use super::engine::{Engine, Stmt};
use super::next::{By, Steps, successors};
use super::real;
use super::state::{Config, Last, Stage, State};
use crate::admission::Terms;
use crate::driver::Driver;
use crate::driver::intent::Intent;
use crate::driver::upkeep::Upkeep;
use crate::record::{Record, Retention};
use crate::types::identity::{Action, RETIRED_INFIX};
use crate::types::phase::Phase;

pub(super) const ROLLBACK: usize = 1;
/// Every move counts as this operation's, whoever makes it.
pub(super) const UPKEEP: usize = 2;

/// How long operation 0 retains the old table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Retains {
    /// It is due from the start.
    Briefly,
    /// It is never due.
    ForLong,
}

/// Gives a driver what its operation asks for.
pub(super) fn equip(engine: &Engine, intent: Intent, new: impl FnOnce(Intent) -> Driver) -> Driver {
    let op = engine.intents.iter().position(|known| known.operation == intent.operation);
    let retention = match (engine.retains, op) {
        (None, _) if engine.retains_by_default => intent.terms.retention.clone(),
        (None, _) => Retention::asked(Some(0), None),
        (_, Some(UPKEEP)) => {
            let intent = Intent { terms: Terms::unguarded(), ..intent };
            return new(intent).with_upkeep(Upkeep { grace_ms: 0, ..Upkeep::new(Vec::new()) });
        }
        (_, Some(ROLLBACK)) => Retention::asked(None, Some(engine.intents[0].operation)),
        (Some(Retains::Briefly), _) => Retention { seconds: Some(0), ..Retention::default() },
        (Some(Retains::ForLong), _) => Retention::asked(Some(86_400), None),
    };
    let (automatic_repair, excuses) = (engine.repair.is_automatic(), engine.excuses.clone());
    new(Intent { terms: Terms { retention, automatic_repair, excuses, ..Terms::default() }, ..intent })
}

/// The state after operation 0 has published without a fault.
pub(super) fn after_publication(engine: &mut Engine, config: &Config, mut state: State) -> State {
    let (workers, faults) = (state.workers.split_off(1), std::mem::take(&mut state.faults));
    while state.workers[0].stage != Stage::Idle(Last::Succeeded) {
        // The replicas' steps come last, and a worker would wait for them.
        let step = successors(engine, config, &state).into_iter().rfind(|step| step.by == By::World);
        state = step.expect("a step").next.expect("the first publication succeeds");
    }
    state.queue.clear();
    state.stored.drain(..state.stored.len() - 1);
    state.workers.extend(workers);
    if config.absence {
        super::absence::begin(engine, &mut state);
    }
    State { faults, ..state }
}

/// Whether a worker is the upkeep, which looks again after every pass.
pub(super) fn is_upkeep(config: &Config, op: u8) -> bool {
    config.retains.is_some() && usize::from(op) == UPKEEP
}

/// Two workers on one record multiply the states. So most configurations let the upkeep begin a pass only while the record is
/// free or the rollback is idle. A pass that has begun still races with everything.
pub(super) fn stands_back(steps: &mut Steps<'_>, at: usize) -> bool {
    let state = steps.state;
    if !is_upkeep(steps.config, state.workers[at].op) || steps.config.eager_upkeep {
        return false;
    }
    super::absence::upkeep_waits(steps.config, state)
        || (matches!(state.workers[ROLLBACK].stage, Stage::Busy(_))
            && state.row().is_some_and(|row| !steps.engine.is_final(row)))
}

pub(super) fn may_be_deleted(config: &Config, op: usize) -> bool {
    config.retains.is_none() || op == ROLLBACK
}

/// A row of a move that Keeper is about to take.
pub(super) fn judge_move_row(state: &mut State, last: &Record, next: &Record) -> Result<(), String> {
    if last.operation == next.operation {
        return if last.fence == next.fence {
            Ok(())
        } else {
            Err("C-8: a stale holder advanced a move".into())
        };
    }
    let orphaned = last.phase == Phase::Prepared && state.operations[ROLLBACK].deleted;
    if !last.phase.is_final() && !orphaned {
        return Err(format!("R-5: a move took a record in {}", last.phase));
    }
    state.operations[UPKEEP].predecessor = next.payload.predecessor.as_ref().map(real::number);
    state.operations[UPKEEP].desired = Some(real::number(&next.payload.desired));
    Ok(())
}

/// Whenever the record is free, every table beside the target is listed, and every listed table is there.
pub(super) fn judge_listing(engine: &mut Engine, state: &State, row: u32) -> Result<(), String> {
    if engine.retains.is_none() || !engine.is_final(row) {
        return Ok(());
    }
    let record = Record::decode(&engine.rows.get(row).row).map_err(|e| e.to_string())?;
    let generations = record.generations();
    let number =
        |kept: &crate::record::Retained| kept.identities.iter().flatten().next().map_or(0, real::number);
    let mut listed: Vec<(String, u8)> =
        generations.iter().map(|kept| (kept.name.clone(), number(kept))).collect();
    listed.sort();
    for replica in &state.replicas {
        let mut tables = (*engine.tables.get(replica.tables)).clone();
        tables.retain(|(name, _)| name != real::TARGET);
        if tables != listed {
            return Err(format!("R-5: the record lists {listed:?}, and a replica has {tables:?}"));
        }
    }
    let reached = match (record.is_move(), listed.first()) {
        (true, None) => "expired",
        (true, Some((name, _))) if name.contains(RETIRED_INFIX) => "put back",
        (false, Some((_, generation))) if *generation != real::OLD => "restored",
        _ => return Ok(()),
    };
    engine.reached.insert(format!("retention {reached}"));
    Ok(())
}

/// A RENAME or DROP is about to change a table on some replica.
pub(super) fn judge_effect(
    engine: &mut Engine,
    state: &State,
    stmt: &Stmt,
    generation: u8,
) -> Result<(), String> {
    let (Some(retains), Some(row)) = (engine.retains, state.row()) else { return Ok(()) };
    let record = engine.record(row)?;
    let holds = record.payload.dispatches.iter().any(|dispatch| dispatch.token.as_str() == stmt.token)
        || (stmt.action == Action::Bootstrap && super::repair::stored(engine, state).is_some());
    if record.phase.is_final() || !holds {
        return Err(format!("R-5: a late {:?} changed generation {generation}", stmt.action));
    }
    let is_live = |replica: &super::state::Replica| {
        engine.tables.get(replica.tables).iter().any(|(name, g)| name == real::TARGET && *g == generation)
    };
    let is_due = retains == Retains::Briefly && generation == real::OLD && record.is_move();
    if stmt.action == Action::Drop && (!is_due || state.replicas.iter().any(is_live)) {
        return Err(format!("R-5: a DROP hit generation {generation}, which is live, restored or not due"));
    }
    Ok(())
}

/// Nothing is left to do: what is due is gone, and nothing has the rollback's candidate name. A stopped operation also counts.
pub(super) fn is_settled(engine: &mut Engine, state: &State) -> bool {
    let (Some(retains), Some(row)) = (engine.retains, state.row()) else { return true };
    if !engine.is_final(row) {
        return state.workers.iter().any(|worker| worker.stage == Stage::Idle(Last::Stalled));
    }
    let is_tidy = |(name, generation): &(String, u8)| {
        name == real::TARGET
            || (name.contains(RETIRED_INFIX) && (retains == Retains::ForLong || *generation != real::OLD))
    };
    state.replicas.iter().all(|replica| engine.tables.get(replica.tables).iter().all(is_tidy))
}

/// What a configuration must reach, so that it is known to contain the race.
pub(super) fn must_reach(config: &Config) -> &'static [&'static str] {
    match config.retains {
        None => &[],
        Some(Retains::Briefly) => &["retention restored", "retention expired"],
        Some(Retains::ForLong) if config.absence && !config.deletion => &["retention restored"],
        Some(Retains::ForLong) => &["retention restored", "retention put back"],
    }
}

pub(super) fn config(name: &'static str, retains: Retains) -> Config {
    Config {
        name,
        retains: Some(retains),
        replicas: 2,
        workers: vec![0, 1, 2],
        faults: 1,
        snapshot: true,
        coarse: true,
        ..Config::default()
    }
}

pub(super) fn light() -> Vec<Config> {
    let one = |name, retains| Config { replicas: 1, ..config(name, retains) };
    vec![
        Config { delay: true, crash: true, ..one("n1_expiry_and_rollback", Retains::Briefly) },
        Config { coarse: false, twice: true, ..one("n1_expiry_and_rollback_twice", Retains::Briefly) },
        Config { faults: 0, deletion: true, ..one("n1_rollback_gives_up", Retains::ForLong) },
    ]
}

pub(super) fn heavy() -> Vec<Config> {
    let shards = |name, retains| Config { sharded: true, ..config(name, retains) };
    vec![
        Config {
            faults: 0,
            eager_upkeep: true,
            ..shards("n2_two_shards_expiry_and_rollback", Retains::Briefly)
        },
        Config { refuse: true, ..config("n2_expiry_and_rollback_refused", Retains::Briefly) },
        Config {
            replicas: 1,
            deletion: true,
            loss: true,
            ..config("n1_rollback_gives_up_and_loss", Retains::ForLong)
        },
    ]
}
