//! servers join and leave at any point, and the operator rebinds by itself with the real rules. What it reads and its
//! compare-and-swap are two steps.

use super::engine::{CallData, Engine};
use super::judge::apply;
use super::next::{Label, Steps};
use super::repair::Repairs;
use super::state::{Config, Replica, State};
use super::{person, real, worker};
use crate::authority::control_table::{BINDING_KEY, ControlTableBinding};
use crate::authority::{Mutation, PendingCas};
use crate::observation::inventory::Inventory;
use crate::record::{Record, VersionedRow};
use crate::types::phase::Phase;
use crate::verdict::follow::{is_behind, next_write, rebound};

/// The target of a shard that came with no other table. No statement may touch it.
const OWN: u8 = 9;
/// The target of a replica that was copied from an earlier generation. No operation may end with it.
const OUTDATED: u8 = 10;

/// With `sharded`, the first replica to join a single server is a new shard.
pub(super) fn light() -> Vec<Config> {
    let base = |name| Config { name, follows: true, workers: vec![0], faults: 1, ..Config::default() };
    let quick = |name, replicas| Config { replicas, snapshot: true, coarse: true, ..base(name) };
    vec![
        quick("n2_follow", 2),
        Config { sharded: true, ..quick("n1_follow_new_shard", 1) },
        Config { sharded: true, ..quick("n2_follow_two_shards", 2) },
    ]
}

pub(super) fn heavy() -> Vec<Config> {
    let repairs = Repairs { automatic: true, may_stop: true, ..Repairs::default() };
    let [replicas, new_shard, _] = <[Config; 3]>::try_from(light()).expect("three");
    let faulty = |name, like: &Config| Config {
        name,
        faults: 2,
        loss: true,
        crash: true,
        refuse: true,
        ..like.clone()
    };
    vec![
        faulty("n2_follow_faults", &replicas),
        faulty("n1_follow_new_shard_faults", &new_shard),
        Config { name: "n2_follow_unhurried", snapshot: false, ..replicas.clone() },
        Config { name: "n2_follow_repair", repairs, faults: 2, refuse: true, ..replicas },
    ]
}

pub(super) fn must_reach(config: &Config) -> Vec<&'static str> {
    Vec::from_iter(config.follows.then_some("completed after following"))
}

/// Whether an operation may end although this replica has this target.
pub(super) fn may_differ(engine: &Engine, state: &State, replica: usize, target: Option<u8>) -> bool {
    let is_unbound = || {
        let record = state.row().and_then(|row| Record::decode(&engine.rows.get(row).row).ok());
        record.is_some_and(|record| record.payload.inventory.replicas.len() <= replica)
    };
    target == Some(OWN) || (target == Some(OUTDATED) && is_unbound())
}

pub(super) fn steps(steps: &mut Steps<'_>) {
    if !steps.config.follows {
        return;
    }
    come_and_go(steps);
    let state = steps.state;
    let inventory = |replicas: usize| real::inventory(steps.engine.shape(replicas));
    let (Some(bound), Some(now)) = (inventory(state.bound.into()), inventory(state.replicas.len())) else {
        return;
    };
    if let Some(call) = state.verdict {
        return store(steps, call);
    }
    if bound == now {
        return follow_record(steps, &bound);
    }
    if binds(&bound, &now) {
        steps.fair(
            Label("the operator binds the control table: replicas", now.replicas.len(), 0),
            |_, next| {
                next.bound = now.replicas.len() as u8;
                let lost = now.shards().len() < bound.shards().len();
                if lost { Err("X-2: a shard was removed without a verdict".into()) } else { Ok(()) }
            },
        );
    }
}

/// One change in a run: a server that left does not return with other tables under the same identity.
fn come_and_go(steps: &mut Steps<'_>) {
    let (replicas, config) = (steps.state.replicas.len(), steps.config);
    let has_begun = steps.state.row().is_some();
    if replicas != config.replicas || !has_begun {
        return;
    }
    steps.fault(replicas > 1, Label("is removed for good: replica", replicas - 1, 0), |_, next| {
        next.replicas.pop();
        Ok(())
    });
    let alone = if config.sharded && replicas == 1 { OWN } else { OUTDATED };
    let alone = steps.engine.tables.id(vec![(real::TARGET.to_owned(), alone)]);
    let copies = steps.state.replicas.iter().map(|replica| replica.tables);
    for (at, tables) in copies.chain((!config.repairs.automatic).then_some(alone)).enumerate() {
        steps.fault(true, Label("joins: replica, with the tables of", replicas, at), |_, next| {
            next.replicas.push(Replica { tables, up: true, recovering: false, unsynced: Vec::new() });
            Ok(())
        });
    }
}

/// Whether the operator, which had followed `before`, binds the control table to `now`.
fn binds(before: &Inventory, now: &Inventory) -> bool {
    let binding = VersionedRow { row: ControlTableBinding::of(before).encode(), version: 0 };
    let mut noted = None;
    for inventory in [before, now, now] {
        let Ok(Some(Mutation::Insert(row) | Mutation::Update { row, .. })) =
            next_write(&binding, noted.as_ref(), inventory, real::now(false))
        else {
            return false;
        };
        noted = Some(VersionedRow { row, version: 0 });
    }
    noted.is_some_and(|last| last.row.target_key == BINDING_KEY)
}

fn follow_record(steps: &mut Steps<'_>, bound: &Inventory) {
    let row = steps.state.row().map(|row| steps.engine.rows.get(row));
    let Some(record) = row.and_then(|row| Record::decode(&row.row).ok()) else {
        return;
    };
    if record.phase == Phase::Completed && !record.payload.verdicts.is_empty() {
        steps.engine.reached.insert("completed after following".to_owned());
    }
    if !is_behind(&record, bound) {
        return;
    }
    let (Some(afresh), Some(server)) = (person::afresh(steps.engine, steps.state, false), real::server(0))
    else {
        return;
    };
    let Ok(next) = rebound(&afresh, bound, real::now(false)) else { return };
    let (_, mutation) = PendingCas::new(Some(&afresh.stored), next, None, server.clone(), real::now(false));
    let call = steps.engine.calls.id(CallData::Mutate(server, mutation));
    steps.fair(Label("the operator rebinds the record: replicas", bound.replicas.len(), 0), |_, next| {
        next.verdict = Some(call);
        Ok(())
    });
}

fn store(steps: &mut Steps<'_>, call: u32) {
    let Some(mutation) = worker::mutation(steps.engine, call) else { return };
    steps.fair(Label("the rebinding is stored", 0, 0), |engine, next| {
        next.verdict = None;
        apply(engine, next, &mutation).map(drop)
    });
    steps.fault(steps.config.loss, Label("the rebinding is lost on its way", 0, 0), |_, next| {
        next.verdict = None;
        Ok(())
    });
}
