//! Runs without faults, in which somebody changes a table at a chosen moment.

use super::operator::Objects;
use super::run::{Run, STEPS};
use super::table::{CORRECTED, REPLICAS, Table};
use super::task::{SOURCE, Task};
use crate::support::build::OLD;
use publication_protocol::record::rebuild::{Ending, Stage};
use std::collections::{BTreeMap, BTreeSet};

/// With a TTL: once the record is in this stage, drops the last part but one and merges its neighbours. Gives what the runs have met.
pub fn hide_a_dropped_part(stage: Stage) -> BTreeSet<&'static str> {
    let play = |seed: u64| {
        let mut run = Run::new(Task::Rebuild, seed);
        run.ports.expiring = true;
        run.objects = Objects::new(20_000, None);
        (0..STEPS).find(|_| run.step().unwrap() || run.is_in(&[stage])).unwrap();
        run.oracle.deleted = BTreeSet::from_iter(run.ports.with(|_, servers| {
            let table = servers.tables.on(OLD, 0);
            let own = table.committed.parts.iter().filter(|part| part.partition == 0);
            let ids: BTreeMap<_, _> = own.map(|part| (part.blocks, part.rows[0].0)).collect();
            let dropped = table.drop_part(*ids.values().skip(1).nth_back(1)?);
            table.merge(0, 0);
            (0..REPLICAS).for_each(|at| while table.replicas[at].work() {});
            Some(dropped)
        })?);
        run.changed_late = stage == Stage::Sealed;
        Some(run.calm().unwrap_or_else(|why| panic!("seed {seed}: {why}")))
    };
    (0..16).filter_map(play).flatten().collect()
}

/// At each step of the pause, the second replica drops a part between two others, and the first follows later. Gives what the runs have met.
pub fn drop_a_part_of_the_inner_table() -> BTreeSet<&'static str> {
    /// No client gets to this id.
    const FAR: u64 = 100_000;
    let play = |steps: usize| {
        let mut run = Run::new(Task::Conversion, 0);
        run.objects = Objects::new(20_000, None);
        run.ports.with(|_, servers| {
            let table = servers.tables.on(OLD, 0);
            table.merges_are_stopped = true;
            for id in [FAR, FAR + 2, FAR + 4] {
                let block = table.allocate(0);
                table.commit(0, (0, block), &[id], true);
                servers.clients.acknowledged.insert(id);
            }
        });
        (0..STEPS).find(|_| run.step().unwrap() || run.is_in(&[Stage::Paused])).unwrap();
        (0..steps).for_each(|_| _ = run.step().unwrap());
        run.oracle.deleted = BTreeSet::from_iter(run.ports.with(|_, servers| {
            let is_live = servers.behind_the_view(1) == OLD;
            let table = is_live.then(|| servers.tables.on(OLD, 1))?;
            let dropped = table.drop_part(FAR + 2);
            while table.replicas[1].work() {}
            Some(dropped)
        })?);
        run.changed_late = true;
        Some(run.calm().unwrap_or_else(|why| panic!("after {steps} steps: {why}")))
    };
    (0..).map_while(play).flatten().collect()
}

/// As the pause begins, replaces a part by one with as many rows, and merges its partition. Gives what the runs have met.
pub fn replace_a_part(task: Task, seeds: u64) -> BTreeSet<&'static str> {
    let play = |seed: u64| {
        let mut run = Run::new(task, seed);
        run.objects = Objects::new(20_000, None);
        (0..STEPS).find(|_| run.step().unwrap() || run.is_in(&[Stage::Paused])).unwrap();
        run.oracle.deleted = BTreeSet::from_iter(run.ports.with(|_, servers| {
            let table = servers.tables.on(task.copied(), 0);
            let own = table.committed.parts.iter().filter(|part| part.partition == 0 && part.blocks.0 > 0);
            let dropped = table.drop_part(own.min_by_key(|part| part.blocks)?.rows[0].0);
            let attached = Vec::from_iter(dropped.iter().map(|id| id + CORRECTED));
            let block = table.allocate(0);
            table.commit(0, (0, block), &attached, true);
            (0..block).for_each(|_| table.merge(0, 0));
            (0..REPLICAS).for_each(|at| while table.replicas[at].work() {});
            servers.clients.acknowledged.extend(attached);
            Some(dropped)
        })?);
        Some(run.calm().unwrap_or_else(|why| panic!("seed {seed}: {why}")))
    };
    (0..seeds).filter_map(play).flatten().collect()
}

/// Alters the old table in this stage of the pause that ends in the switch. Gives what the run has met.
pub fn alter_the_target(stage: Stage, alter: fn(&mut Table)) -> BTreeSet<&'static str> {
    let mut run = Run::new(Task::Rebuild, 0);
    run.objects.max_pause_ms = 20_000;
    (0..STEPS).find(|_| run.step().unwrap() || run.is_in(&[stage])).unwrap();
    run.ports.with(|_, servers| alter(servers.tables.on(OLD, 0)));
    run.changed_late = true;
    (0..STEPS).find(|_| run.step().unwrap() || run.is_in(&[Stage::Lifting])).unwrap();
    run.calm().unwrap()
}

/// Deletes a row that the target has from the source of a backfill. Gives what the run has met.
pub fn delete_from_the_source(task: Task, stage: Stage) -> BTreeSet<&'static str> {
    let mut run = Run::new(task, 0);
    (0..STEPS).find(|_| run.step().unwrap() || run.is_in(&[stage])).unwrap();
    let id = run.ports.with(|_, servers| {
        let (in_the_target, source) = (servers.tables.ids(OLD), servers.tables.on(SOURCE, 0));
        let id = source.committed.ids(None).into_iter().find(|id| in_the_target.contains(id)).unwrap();
        source.delete(&format!("id = {id}"), [id].into());
        id
    });
    run.oracle.deleted.insert(id);
    run.calm().unwrap()
}

/// Each time the copy has caught up, sends a DELETE that cannot be repeated, and restarts the operator. Gives how the rebuild has ended within so many times.
pub fn keep_mutating(times: usize, is_manual: bool) -> Option<Ending> {
    let mut run = Run::new(Task::Rebuild, 0);
    run.objects = Objects::new(20_000, None);
    run.objects.is_manual = is_manual;
    let reach = |run: &mut Run, stages: &[Stage]| {
        (0..10 * STEPS).find(|_| run.step().unwrap() || run.is_in(stages)).unwrap();
    };
    for _ in 0..times {
        // One pass can catch up and begin the pause.
        reach(&mut run, &[Stage::Proved, Stage::Paused]);
        run.ports.with(|_, servers| {
            servers.tables.on(OLD, 0).delete("id IN (SELECT 0 WHERE 0)", [].into());
        });
        run.restart_the_operator();
        reach(&mut run, &[Stage::Copying]);
    }
    run.stored().unwrap().ending
}
