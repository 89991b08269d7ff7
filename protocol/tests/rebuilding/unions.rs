//! Unions without faults, in which somebody changes the second copy. Its server does not own the candidate.

use super::run::{Run, STEPS};
use super::table::{PARTITIONS, partition_of};
use super::task::Task;
use crate::support::build::{NEW, OLD};
use publication_protocol::record::rebuild::Stage;
use std::collections::BTreeSet;

const SECOND: usize = 1;

/// Gives the first seed whose union has clients on both servers, and ends without a long wait for an unanswered statement.
pub fn short_seed() -> u64 {
    let is_short = |seed: &u64| {
        let mut run = Run::new(Task::Union, *seed);
        run.ports.with(|_, servers| servers.clients.idle.is_none()) && (0..4_000).any(|_| run.step().unwrap())
    };
    (0..100).find(is_short).unwrap()
}

fn reach(run: &mut Run, stage: Stage) {
    run.objects.max_pause_ms = 20_000;
    (0..STEPS).find(|_| run.step().unwrap() || run.is_in(&[stage])).unwrap();
    assert!(run.is_in(&[stage]), "it has ended before {stage:?}");
}

/// Fills the empty second copy from a backup of the first, in this stage or before the start. Empties it again once the rebuild
/// has refused the shared rows. Gives what the run has met.
pub fn restore_a_backup(stage: Option<Stage>) -> BTreeSet<&'static str> {
    let mut run = Run::with_an_idle_server(Task::Union, 0, Some((SECOND, u64::MAX)));
    stage.into_iter().for_each(|stage| reach(&mut run, stage));
    run.ports.with(|_, servers| {
        let ids = servers.tables.on(OLD, 0).committed.ids(None);
        let copy = servers.tables.on(OLD, SECOND);
        for partition in 0..PARTITIONS {
            let own = Vec::from_iter(ids.iter().copied().filter(|id| partition_of(OLD, *id) == partition));
            let block = copy.allocate(partition);
            copy.commit(SECOND, (partition, block), &own, true);
        }
    });
    (0..STEPS).find(|_| run.step().unwrap() || run.objects.refuses_shared_rows()).unwrap();
    assert!(run.objects.refuses_shared_rows(), "it has ended as {:?}", run.stored());
    run.ports.with(|_, servers| {
        let copy = servers.tables.on(OLD, SECOND);
        while let Some(id) = copy.committed.ids(None).pop() {
            copy.drop_part(id);
        }
    });
    run.calm().unwrap()
}

/// Repeats a row of the first copy on the second once the pause has begun, and so after the last sample. Deletes it there when the
/// rebuild has refused it. Gives what the run has met.
pub fn repeat_a_row_in_the_pause() -> BTreeSet<&'static str> {
    let mut run = Run::new(Task::Union, short_seed());
    reach(&mut run, Stage::Paused);
    let id = run.ports.with(|_, servers| {
        let id = servers.tables.on(OLD, 0).committed.ids(None)[0];
        let (copy, partition) = (servers.tables.on(OLD, SECOND), partition_of(OLD, id));
        let block = copy.allocate(partition);
        copy.commit(SECOND, (partition, block), &[id], true);
        id
    });
    (0..STEPS).find(|_| run.step().unwrap() || run.objects.refuses_shared_rows()).unwrap();
    assert!(run.objects.refuses_shared_rows(), "it has ended as {:?}", run.stored());
    run.ports.with(|_, servers| servers.tables.on(OLD, SECOND).delete(&format!("id = {id}"), [id].into()));
    run.calm().unwrap()
}

/// Deletes a row from the second copy in this stage. Gives what the run has met.
pub fn delete_a_row(stage: Stage) -> BTreeSet<&'static str> {
    let mut run = Run::new(Task::Union, 0);
    reach(&mut run, stage);
    let id = run.ports.with(|_, servers| {
        let copy = servers.tables.on(OLD, SECOND);
        let id = copy.committed.ids(None)[0];
        copy.delete(&format!("id = {id}"), [id].into());
        id
    });
    run.oracle.deleted.insert(id);
    run.changed_late = stage == Stage::Lifting;
    run.calm().unwrap()
}

/// Gives the second copy an index as soon as the candidate has rows and the record is in this stage. Gives what the run has met.
pub fn add_an_index(stage: Stage) -> BTreeSet<&'static str> {
    let mut run = Run::new(Task::Union, 0);
    let is_empty = |run: &Run| run.ports.with(|_, servers| servers.tables.ids(NEW).is_empty());
    (0..STEPS).find(|_| run.step().unwrap() || !is_empty(&run)).unwrap();
    reach(&mut run, stage);
    run.ports
        .with(|_, servers| servers.tables.on(OLD, SECOND).index = ", INDEX i id TYPE minmax GRANULARITY 1");
    run.was_redefined = true;
    run.calm().unwrap()
}
