//! F: the state of one replica, from the identities under every name of the operation.

use crate::observation::generation::{GenerationIdentity, TableFact};
use crate::observation::inventory::{Inventory, ReplicaView};
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Record, Repair, ReplicaTables};
use crate::types::identity::ServerUuid;
use std::collections::BTreeMap;

/// State of one replica. Not a phase, not a queue result.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
pub enum ReplicaState {
    /// Target is the predecessor (or absent), candidate is the desired generation.
    Pending,
    /// Target is the desired generation; the candidate's name has the predecessor (or nothing).
    Committed,
    /// Target is the desired generation; this retired name has the predecessor.
    Retired(String),
    /// Target is the desired generation; no other name of the operation exists.
    Cleaned,
    /// It did not answer.
    Unobserved,
    /// Anything else; says which name is wrong.
    Unknown(Mismatch),
}

/// What makes a replica UNKNOWN.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Mismatch {
    /// The first name that bears what it should not.
    pub name: String,
    /// What was found there.
    pub found: Found,
}

/// What was found under a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Found {
    Nothing,
    /// A known generation in the wrong place.
    Misplaced,
    /// The right table, printed differently (J-5).
    TextDrift,
    /// A generation that the record does not know.
    Foreign,
    /// No table of the MergeTree family.
    NoGeneration,
}

impl ReplicaState {
    /// What COMPLETED proves of every replica (G-5), by whether there was an old table.
    pub fn proved(replaced: bool) -> Self {
        if replaced { Self::Cleaned } else { Self::Committed }
    }

    /// CamelCase, as in status.
    pub fn as_str(&self) -> &'static str {
        self.into()
    }

    /// Whether the replica serves the desired generation.
    pub fn is_published(&self) -> bool {
        matches!(self, Self::Committed | Self::Retired(_) | Self::Cleaned)
    }
}

/// F, of a replica that is bound to the payload's tables.
pub fn replica_state(record: &Record, tables: &BTreeMap<String, TableFact>) -> ReplicaState {
    let (predecessor, desired) = (record.payload.predecessor.clone(), record.payload.desired.clone());
    state_against(record, &ReplicaTables { predecessor, desired }, tables)
}

/// F, P-3: of a replica that is bound to `own`. Total. An answer that does not speak of every name of the operation is none (B-2).
fn state_against(record: &Record, own: &ReplicaTables, tables: &BTreeMap<String, TableFact>) -> ReplicaState {
    if record.all_names().iter().any(|name| !tables.contains_key(name)) {
        return ReplicaState::Unobserved;
    }
    let names = &record.payload.names;
    let at = |name: &str| tables.get(name).unwrap_or(&TableFact::Absent);
    let (target, candidate) = (at(&names.target), at(&names.candidate));
    let desired = Some(&own.desired);
    let predecessor = own.predecessor.as_ref();
    let mut retired: Vec<&str> =
        record.retired_names().map(|(name, _)| name).filter(|name| at(name) != &TableFact::Absent).collect();
    // a repeated RENAME may give the same name.
    retired.dedup();
    let serves = target.identity() == desired || record.ignores_target();
    let absent = |fact: &TableFact| fact == &TableFact::Absent;
    // With an absent target "is the predecessor" means "is nothing".
    let is_old = |fact: &TableFact| match predecessor {
        Some(old) => fact.identity() == Some(old),
        None => absent(fact),
    };
    match retired.as_slice() {
        [] if is_old(target) && candidate.identity() == desired => ReplicaState::Pending,
        [] if serves && is_old(candidate) => ReplicaState::Committed,
        [] if serves && absent(candidate) && own.keeps_target() && record.phase.is_dispatched() => {
            ReplicaState::Committed
        }
        [] if serves && absent(candidate) => ReplicaState::Cleaned,
        [one] if serves && absent(candidate) && is_old(at(one)) => ReplicaState::Retired((*one).to_owned()),
        _ => ReplicaState::Unknown(mismatch(record, own, tables)),
    }
}

/// the names of a repair count as the candidate name. A replica has at most one of them, and during cleanup the last.
fn state_in_repair(
    record: &Record,
    repair: &Repair,
    own: &ReplicaTables,
    tables: &BTreeMap<String, TableFact>,
) -> ReplicaState {
    let candidate = record.payload.names.candidate.as_str();
    let names = || [candidate].into_iter().chain(repair.fresh_names());
    if !record.phase.is_final() && names().any(|name| !tables.contains_key(name)) {
        return ReplicaState::Unobserved;
    }
    let borne = |name| Some((name, tables.get(name).filter(|fact| **fact != TableFact::Absent)?));
    let mut borne = names().filter_map(borne);
    let Some((name, fact)) = borne.next() else { return state_against(record, own, tables) };
    let mut renamed = tables.clone();
    renamed.insert(candidate.to_owned(), fact.clone());
    let is_alone = borne.next().is_none() && (record.epoch == 1 || Some(name) == repair.home());
    match state_against(record, own, &renamed) {
        ReplicaState::Unknown(wrong) if wrong.name == candidate => {
            ReplicaState::Unknown(Mismatch { name: name.to_owned(), ..wrong })
        }
        ReplicaState::Pending | ReplicaState::Committed if !is_alone => {
            ReplicaState::Unknown(Mismatch { name: name.to_owned(), found: Found::Misplaced })
        }
        state => state,
    }
}

/// The name to look at first: a foreign table weighs more than a misplaced one.
fn mismatch(record: &Record, own: &ReplicaTables, tables: &BTreeMap<String, TableFact>) -> Mismatch {
    let known: Vec<&GenerationIdentity> =
        own.predecessor.iter().chain(std::iter::once(&own.desired)).collect();
    let judge = |name: &String| {
        let found = match tables.get(name) {
            None | Some(TableFact::Absent) => Found::Nothing,
            Some(TableFact::Other(_)) => Found::NoGeneration,
            Some(TableFact::Generation { identity, .. }) if known.contains(&identity) => Found::Misplaced,
            Some(TableFact::Generation { identity, .. }) if known.iter().any(|k| k.same_table(identity)) => {
                Found::TextDrift
            }
            Some(TableFact::Generation { .. }) => Found::Foreign,
        };
        Mismatch { name: name.clone(), found }
    };
    let all: Vec<Mismatch> = record.all_names().iter().map(judge).collect();
    let first = Mismatch { name: record.payload.names.target.clone(), found: Found::Nothing };
    // `max_by_key` keeps the last of equals; reversed, so that the target is named before the rest.
    all.into_iter().rev().max_by_key(|m| m.found).unwrap_or(first)
}

/// The bound inventory no longer describes the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Drift(pub String);

/// States of all bound replicas and whether the inventory drifted, from answers that may be partial.
pub fn observe(
    record: &Record,
    answer: &ReplicasAnswer,
) -> (BTreeMap<ServerUuid, ReplicaState>, Option<Drift>) {
    let bound = &record.payload.inventory;
    let mut states: BTreeMap<ServerUuid, ReplicaState> =
        bound.replicas.iter().map(|m| (m.server_uuid.clone(), ReplicaState::Unobserved)).collect();
    let mut drift = None;
    let mut answered = std::collections::BTreeSet::new();
    for replica in &answer.replicas {
        let view = ReplicaView { server_uuid: replica.server_uuid.clone(), rows: replica.view.clone() };
        let found = if let Some(other) = record.extension.others.by_uuid(&replica.server_uuid) {
            let name =
                replica.tables.iter().find(|(_, fact)| **fact != TableFact::Absent).map(|(name, _)| name);
            let (name, other) = (name.map_or("a table", String::as_str), record.cluster().name_of(other));
            Err(Drift(format!(
                "{other} does not hold the table, but has {name}; rename it there to a name of your own"
            )))
        } else if answered.insert(&replica.server_uuid) {
            agrees(bound, &view)
        } else {
            let named = bound.name_of_server(&replica.server_uuid);
            Err(Drift(format!("{named} responded twice: two rows or endpoints reach the same server")))
        };
        if let Err(found) = found {
            drift = drift.or(Some(found));
        }
        if let Some(state) = states.get_mut(&replica.server_uuid) {
            let own = record.tables_of(&replica.server_uuid);
            *state = match &record.extension.repair {
                Some(repair) => state_in_repair(record, repair, &own, &replica.tables),
                None => state_against(record, &own, &replica.tables),
            };
        }
    }
    (states, drift)
}

/// Whether one replica's own view is exactly the bound inventory, with itself local.
fn agrees(bound: &Inventory, view: &ReplicaView) -> Result<(), Drift> {
    let Some(replica) = bound.by_uuid(&view.server_uuid) else {
        return Err(Drift(format!(
            "server {} is not one of the replicas that the publication started with",
            view.server_uuid
        )));
    };
    let endpoints: Vec<_> = {
        let mut rows: Vec<_> =
            view.rows.iter().map(|r| (r.shard, r.replica, r.host.as_str(), r.port)).collect();
        rows.sort_unstable();
        rows
    };
    let mut expected: Vec<_> =
        bound.replicas.iter().map(|m| (m.shard, m.number, m.host.as_str(), m.port)).collect();
    expected.sort_unstable();
    if endpoints != expected {
        return Err(Drift(format!(
            "system.clusters on {} has changed since the publication started",
            bound.name_of(replica)
        )));
    }
    let local: Vec<_> = view.rows.iter().filter(|r| r.is_local).map(|r| (r.shard, r.replica)).collect();
    if local != [(replica.shard, replica.number)] {
        return Err(Drift(format!(
            "{} no longer has exactly its own row as is_local",
            bound.name_of(replica)
        )));
    }
    Ok(())
}
