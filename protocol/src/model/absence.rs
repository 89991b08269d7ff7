//! the last replica is down when the rollback of [`super::retention`] begins, and a verdict excuses it.
//!
//! The replica comes back at any point, so each configuration also has the ordinary rollback.

use super::engine::Engine;
use super::real;
use super::repair::Repairs;
use super::retention::{ROLLBACK, Retains};
use super::state::{Config, Last, Stage, State};
use crate::admission::absence::{Excuse, evidence};
use crate::observation::others::Others;
use crate::record::Record;
use crate::types::phase::Phase;

const RESTORED: &str = "restored without a replica";
const VERIFIED: &str = "verified after its absence";

/// Stops the last replica, and gives the verdict.
pub(super) fn begin(engine: &mut Engine, state: &mut State) {
    let last = state.replicas.len() - 1;
    state.replicas[last].up = false;
    let cluster = real::inventory(engine.shape(last + 1)).expect("an inventory");
    let absent = Others::of(&cluster, |server| Some(server) != real::server(last).as_ref());
    engine.excuses =
        vec![Excuse::new("verdict".into(), evidence(engine.intents[ROLLBACK].operation, &absent))];
}

/// Other configurations race the upkeep with an ordinary rollback. Here it runs beside the rollback only if a table is due.
pub(super) fn upkeep_waits(config: &Config, state: &State) -> bool {
    let has_ended = matches!(state.workers[ROLLBACK].stage, Stage::Idle(Last::Succeeded | Last::Over));
    config.absence && config.retains == Some(Retains::ForLong) && !has_ended
}

/// A row that Keeper is about to take. [`super::judge`] keeps the cleanup and the end waiting for every replica.
pub(super) fn judge_row(engine: &mut Engine, state: &State, row: u32) -> Result<(), String> {
    if engine.excuses.is_empty() {
        return Ok(());
    }
    let record = Record::decode(&engine.rows.get(row).row).map_err(|e| e.to_string())?;
    if record.payload.inventory.replicas.len() != state.replicas.len() {
        return Err("X-4: the record does not bind every replica".into());
    }
    let Some(absent) = record.extension.absent else { return Ok(()) };
    let excused = real::server(state.replicas.len() - 1);
    let is_excused = absent.replicas.replicas().iter().all(|it| Some(&it.server_uuid) == excused.as_ref());
    if !is_excused || record.operation != engine.intents[ROLLBACK].operation {
        return Err("X-4: an operation goes without a replica that no verdict excuses".into());
    }
    if record.phase == Phase::Completed {
        engine.reached.insert(VERIFIED.into());
    }
    Ok(())
}

/// Liveness: to report `Blocked` is an end only if a fault has cost a replica its statement.
pub(super) fn is_settled(engine: &mut Engine, config: &Config, state: &State) -> bool {
    let Some(row) = state.row().filter(|_| config.absence) else { return true };
    let restored = (real::TARGET.to_owned(), real::OLD);
    let serves = |replica: &super::state::Replica| engine.tables.get(replica.tables).contains(&restored);
    // The excused replica has not run anything, and the status says so.
    if let [others @ .., last] = &state.replicas[..]
        && others.iter().all(serves)
        && !(last.up || serves(last))
        && state.workers[ROLLBACK].stage == Stage::Idle(Last::Stalled)
    {
        engine.reached.insert(RESTORED.into());
    }
    let loses_statements = config.removal || config.refuse || config.crash || config.loss || config.down;
    engine.is_final(row) || (loses_statements && state.faults < config.faults)
}

pub(super) fn must_reach(config: &Config) -> &'static [&'static str] {
    if config.absence { &[RESTORED, VERIFIED] } else { &[] }
}

fn config(name: &'static str) -> Config {
    Config { absence: true, ..super::retention::config(name, Retains::ForLong) }
}

const AUTOMATIC: Repairs = Repairs { automatic: true, orders: 0, power_loss: false, may_stop: false };

pub(super) fn light() -> Vec<Config> {
    vec![
        Config { faults: 0, replicas: 3, sharded: true, ..config("n3_absent_two_shards") },
        Config { removal: true, ..config("n2_absent_entry_lost") },
    ]
}

pub(super) fn heavy() -> Vec<Config> {
    let ordered = Repairs { automatic: false, orders: 1, ..AUTOMATIC };
    vec![
        Config { removal: true, refuse: true, repairs: AUTOMATIC, ..config("n2_absent_repaired") },
        Config { removal: true, repairs: ordered, ..config("n2_absent_repaired_by_verdict") },
        Config { retains: Some(Retains::Briefly), faults: 0, ..config("n2_absent_and_expiry") },
        Config { crash: true, loss: true, ..config("n2_absent_crash") },
        Config { deletion: true, permit: true, ..config("n2_absent_gives_up") },
        Config { replicas: 3, down: true, ..config("n3_absent_and_another") },
    ]
}
