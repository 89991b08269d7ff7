//! Finds where each replica has its two tables. Nothing is repaired unless that is known of all replicas.

use super::refuse;
use crate::admission::new_table::Place;
use crate::observation::generation::{NotAGeneration, TableFact};
use crate::observation::inventory::Replica;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Record, Repair};
use crate::sql::local::GUARD_ENGINE;
use crate::strategy::decision::Evidence;
use crate::strategy::exchange::replica::{Found, ReplicaState};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;

/// One replica's tables.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Holding {
    pub(crate) replica: Replica,
    /// Its target is the new table.
    pub(crate) serves_new: bool,
    /// The name of the table that is not its target; none after a first publication.
    pub(crate) aside: Option<String>,
    /// The guards of the repair that it has.
    pub(crate) guards: Vec<String>,
}

/// In the order of the inventory.
pub(crate) fn holdings(
    record: &Record,
    evidence: &Evidence,
    answer: &ReplicasAnswer,
) -> Result<Vec<Holding>, Finding> {
    if let Some(drift) = &evidence.drift {
        return Err(refuse(Rule::J4, format!("{}; apply a Rebound verdict first", drift.0)));
    }
    let repair = record.extension.repair.as_deref();
    let read = |replica: &Replica| holding(record, repair, replica, evidence, answer);
    let all: Vec<_> = record.payload.inventory.replicas.iter().map(read).collect();
    let faults = all.iter().filter_map(|found| found.as_ref().err());
    match faults.rev().max_by_key(|finding| finding.severity) {
        Some(worst) => Err(worst.clone()),
        None => Ok(all.into_iter().flatten().collect()),
    }
}

fn holding(
    record: &Record,
    repair: Option<&Repair>,
    replica: &Replica,
    evidence: &Evidence,
    answer: &ReplicasAnswer,
) -> Result<Holding, Finding> {
    let on = record.payload.inventory.name_of(replica);
    let its = answer.replicas.iter().find(|its| its.server_uuid == replica.server_uuid);
    let (serves_new, tables) = match (evidence.states.get(&replica.server_uuid), its) {
        (Some(ReplicaState::Pending), Some(its)) => (false, &its.tables),
        (Some(ReplicaState::Committed), Some(its)) => (true, &its.tables),
        (Some(ReplicaState::Unknown(wrong)), _) => return Err(unexpected(&wrong.name, wrong.found, &on)),
        (Some(ReplicaState::Cleaned | ReplicaState::Retired(_)), _) => {
            return Err(refuse(Rule::Q1, format!("{on} no longer has the old table; a repair needs both")));
        }
        _ => {
            let message = format!("{on} does not respond; a repair needs every replica");
            return Err(Rule::Q1.waits(ErrorCode::EndpointUnavailable, message));
        }
    };
    let mut guards = Vec::new();
    for name in repair.into_iter().flat_map(Repair::guard_names) {
        match tables.get(&name) {
            Some(TableFact::Absent) => {}
            Some(TableFact::Other(NotAGeneration::Engine(engine))) if engine == GUARD_ENGINE => {
                guards.push(name);
            }
            _ => return Err(unexpected(&name, Found::Foreign, &on)),
        }
    }
    let fresh = repair.into_iter().flat_map(Repair::fresh_names);
    let mut names = [record.payload.names.candidate.as_str()].into_iter().chain(fresh);
    let aside = names.find(|name| tables.get(*name).and_then(TableFact::identity).is_some());
    Ok(Holding { replica: replica.clone(), serves_new, aside: aside.map(str::to_owned), guards })
}

fn unexpected(name: &str, found: Found, on: &str) -> Finding {
    let what = match found {
        Found::Foreign | Found::NoGeneration => format!(
            "{name} on {on} is neither the old nor the new table; rename it away, and put the recorded table back"
        ),
        Found::TextDrift => {
            format!("the definition of {name} on {on} has changed; undo that, or apply a Rebaselined verdict")
        }
        Found::Nothing | Found::Misplaced => {
            format!(
                "the old or the new table is missing or renamed on {on}; run `inspect` to see which, and put it back"
            )
        }
    };
    refuse(Rule::Q1, what)
}

/// Where the replicas of a repair have the new table.
pub(crate) fn places(names: &Names, held: &[Holding]) -> Vec<Place> {
    Place::all(held.iter().map(|holding| {
        let (target, aside) = (names.target.as_str(), holding.aside.as_deref().unwrap_or(&names.candidate));
        let (new, old) = if holding.serves_new { (target, aside) } else { (aside, target) };
        (&holding.replica.server_uuid, new, old)
    }))
}
