//! What a read of the authority is worth when a replica is silent, when the record moves, and after a write of the binding.
#![allow(clippy::panic)]

use crate::support::build::{ALIEN, TARGET, intent, inventory, record_in, root, server};
use crate::support::ports::Worker;
use crate::support::run::one;
use crate::support::stepper::{Stepper, reads_tables};
use crate::support::world::{Execution, World};
use futures::executor::block_on;
use publication_protocol::authority::control_table::ControlTableBinding;
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::authority::{Mutation, MutationAnswer};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::ports::ControlTable;
use publication_protocol::driver::verdict::{
    ClusterName, Outcome, Ports, look_at_cluster, pass_over_cluster,
};
use publication_protocol::driver::{End, Memory, PortAnswer, PortCall, Requeue};
use publication_protocol::record::{Record, VersionedRow};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::ServerUuid;
use publication_protocol::types::phase::Phase;

// proves: C-10, F-2
#[test]
fn a_deleted_object_releases_its_slot_although_a_member_is_silent() {
    let world = World::new(2, true);
    Stepper::new(&world, &intent()).until_cas("DISPATCHING");
    assert!(!world.lock().witnesses.is_empty(), "the object has shown the version that is read");
    world.lock().replicas[1].up = false;
    Stepper::new(&world, &Intent { deleted: true, ..intent() }).finish(PortAnswer::Begin);
    assert_eq!(world.phases(), ["PREPARED", "RELEASED"]);
}

// proves: F, F-3
#[test]
fn a_record_that_never_rests_ends_the_pass() {
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    let first = Stepper::new(&world, &intent()).finish(PortAnswer::Begin);
    let mut stepper = Stepper::with(&world, &intent(), first.memory);
    let (mut call, mut observations) = (stepper.next(PortAnswer::Begin), 0);
    while !matches!(call, PortCall::Finish(_)) {
        if reads_tables(&call) {
            observations += 1;
            assert!(observations < 100, "without end");
            let mut row = world.lock().stored.last().cloned().expect("a row");
            row.version += 1;
            world.lock().stored.push(row);
        }
        let input = stepper.perform(call);
        call = stepper.next(input);
    }
    let PortCall::Finish(report) = call else { panic!("{call:?}") };
    assert_eq!((report.end, report.requeue, observations), (End::Waiting, Requeue::Now, 8));
}

// proves: D-6, F
#[test]
fn the_queue_is_asked_for_what_is_open_and_only_while_it_matters() {
    let world = World::new(2, true);
    let row = record_in(Phase::Committed, 2).encode();
    world.lock().stored.push(VersionedRow { row, version: 0 });
    let is_read = |call: &PortCall| {
        matches!(call, PortCall::Scan { .. } | PortCall::Replicas { .. } | PortCall::States { .. })
    };
    let call = Stepper::new(&world, &intent()).until(PortAnswer::Begin, is_read);
    assert!(reads_tables(&call), "its receipt is stored: {call:?}");
    // Another worker completes the operation while this one sends: its drop was never found (G-5).
    let world = World::new(2, true);
    let mut stepper = Stepper::new(&world, &intent());
    let send = stepper.until(PortAnswer::Begin, |call| matches!(call, PortCall::Send(..)));
    // Without an answer, the record is read again first.
    drop(stepper.perform(send));
    let sent = PortAnswer::Sent {
        outcome: publication_protocol::driver::ports::SendOutcome::Unknown,
        refusal: None,
    };
    let completed = Record { phase: Phase::Completed, ..record_in(Phase::DropPending, 2) };
    world.lock().stored.push(VersionedRow { row: completed.encode(), version: 9 });
    let call = stepper.until(sent, is_read);
    assert!(reads_tables(&call), "{call:?}");
    let read = stepper.perform(call);
    assert_eq!(stepper.finish(read).end, End::Succeeded);
}

// proves: H-2, C-14
#[test]
fn what_is_settled_is_neither_read_nor_shown_again() {
    for (phase, end) in [(Phase::Completed, End::Succeeded), (Phase::Abandoned, End::Failed)] {
        let world = World::new(2, true);
        world.lock().stored.push(VersionedRow { row: record_in(phase, 2).encode(), version: 7 });
        let shown = Intent { witnessed: Some((root(), 7)), ..intent() };
        let report = one(&world, &shown, Memory::default()).expect("no crash");
        assert_eq!((report.end, &world.lock().trace[..]), (end, &["read_all"][..]), "{phase}");
    }
    let world = World::new(2, true);
    Stepper::new(&world, &intent()).until_cas("DISPATCHING");
    assert_eq!(one(&world, &intent(), Memory::default()).expect("no crash").end, End::Succeeded);
    assert_eq!(world.lock().trace.iter().filter(|call| **call == "witness").count(), 1);
}

// proves: D-1, D-2
#[test]
fn endpoints_that_reach_other_servers_are_noticed_before_the_dispatch() {
    let elsewhere =
        |read: &mut AuthorityRead| (read.rows[1].0, read.control_tables[1].0) = (server(9), server(9));
    let missing = |read: &mut AuthorityRead| read.rows.truncate(1);
    for alter in [elsewhere as fn(&mut AuthorityRead), missing] {
        let world = World::new(2, true);
        let mut stepper = Stepper::new(&world, &intent());
        let call = stepper.until(PortAnswer::Begin, |call| matches!(call, PortCall::Witness { .. }));
        let shown = stepper.perform(call);
        let call = stepper.until(shown, |call| matches!(call, PortCall::ReadRecord(_)));
        let PortAnswer::Record(mut read) = stepper.perform(call) else { panic!("a read of the slot") };
        alter(&mut read);
        let report = stepper.done(PortAnswer::Record(read));
        assert_eq!(
            (report.findings[0].code, report.findings[0].rule),
            (ErrorCode::IncompleteInventory, "D-1")
        );
        assert_eq!(world.phases(), ["PREPARED"]);
    }
}

// proves: C-10, D-1
#[test]
fn what_no_longer_holds_is_released_and_admitted_anew() {
    let world = World::new(2, true);
    Stepper::new(&world, &intent()).until_cas("DISPATCHING");
    for replica in &mut world.lock().replicas {
        replica.tables.insert(TARGET.into(), ALIEN);
    }
    let report = one(&world, &intent(), Memory::default()).expect("no crash");
    assert_eq!(world.phases(), ["PREPARED", "RELEASED"]);
    assert_ne!((report.end, report.requeue), (End::Failed, Requeue::Never));
    assert!(world.phases().len() == 2 && one(&world, &intent(), report.memory).is_some());
    assert_eq!(world.phases()[2], "PREPARED");
}

// proves: F-3
#[test]
fn a_statement_is_looked_at_often_at_first_and_rarely_later() {
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    let (mut memory, mut pauses) = (Memory::default(), Vec::new());
    while pauses.len() < 20 {
        let report = one(&world, &intent(), memory).expect("no crash");
        memory = report.memory;
        match report.requeue {
            Requeue::AfterMs(ms) => pauses.push(ms),
            other => assert!(other == Requeue::Now && pauses.is_empty(), "{other:?} after {pauses:?}"),
        }
        world.advance(pauses.last().copied().unwrap_or(1));
    }
    let (often, rarely) = pauses.split_at(16);
    assert!(often.iter().all(|ms| *ms <= 5_000) && rarely.iter().all(|ms| *ms >= 32_000), "{pauses:?}");
}

/// The world's table, where the exact read after a write shows something else.
struct Altered<'a> {
    worker: &'a Worker,
    alter: fn(&mut ServerUuid, &mut VersionedRow),
}

impl ControlTable for Altered<'_> {
    async fn read_all(&self, key: &str) -> AuthorityRead {
        self.worker.read_all(key).await
    }

    async fn read_exact(&self, server: &ServerUuid, key: &str) -> Option<(ServerUuid, Option<VersionedRow>)> {
        let (mut at, row) = self.worker.read_exact(server, key).await?;
        let mut row = row?;
        (self.alter)(&mut at, &mut row);
        Some((at, Some(row)))
    }

    async fn mutate(&self, server: &ServerUuid, mutation: &Mutation) -> MutationAnswer {
        self.worker.mutate(server, mutation).await
    }
}

/// A third replica came; a Rebound of the cluster alone is judged.
fn rebound(change: fn(&World), alter: fn(&mut ServerUuid, &mut VersionedRow)) -> Outcome {
    let world = World::new(3, true);
    let row = ControlTableBinding::of(&inventory(2)).encode();
    world.lock().binding = vec![VersionedRow { row, version: 0 }];
    change(&world);
    let w = Worker::new(&world);
    let control = Altered { worker: &w, alter };
    let ports = Ports { control: &control, catalog: &w, ddl: &w, processes: &w, environment: &w };
    let name = ClusterName { root: root(), cluster: "c", declared_internal_replication: false };
    let seen = block_on(look_at_cluster(name, &ports)).expect("everybody answers").digest();
    block_on(pass_over_cluster(name, (inventory(3).digest(), seen), &mut Memory::default(), &ports))
}

// proves: J-4, C-3
#[test]
fn a_binding_is_proved_by_the_exact_read_alone() {
    assert_eq!(rebound(|_| {}, |_, _| {}), Outcome::Bound);
    for alter in [
        (|at: &mut ServerUuid, _: &mut VersionedRow| *at = server(9))
            as fn(&mut ServerUuid, &mut VersionedRow),
        |_, row| row.version += 1,
        |_, row| row.row = ControlTableBinding::of(&inventory(2)).encode(),
    ] {
        let unproved = rebound(|_| {}, alter);
        let waits = matches!(&unproved, Outcome::Waiting(f, _) if f.code == ErrorCode::CasOutcomeUnknown);
        assert!(waits, "{unproved:?}");
    }
}

// proves: J-4, B-1, C-9
#[test]
fn trouble_that_says_nothing_of_a_rebound_does_not_refuse_it() {
    let split = rebound(|world| world.lock().replicas[2].local = false, |_, _| {});
    assert!(matches!(split, Outcome::Waiting(..)), "{split:?}");
    let malformed =
        rebound(|world| world.lock().binding.last_mut().expect("a row").row.payload.push('x'), |_, _| {});
    let waits = matches!(&malformed, Outcome::Waiting(f, _) if f.code == ErrorCode::AuthorityMalformed);
    assert!(waits, "{malformed:?}");
}

// proves: F, C-3
#[test]
fn a_record_that_changes_during_a_good_observation_stops_the_cleanup() {
    let world = World::new(2, true);
    let mut stepper = Stepper::new(&world, &intent());
    let states = stepper.until(PortAnswer::Begin, |call| matches!(call, PortCall::States { .. }));
    let mut row = world.lock().stored.last().cloned().expect("a row");
    row.version += 1;
    world.lock().stored.push(row);
    let answer = stepper.perform(states);
    let call = stepper.until(answer, |call| matches!(call, PortCall::Finish(_) | PortCall::Send(..)));
    let PortCall::Finish(report) = call else { panic!("{call:?}") };
    assert_eq!((report.end, report.findings[0].code), (End::Waiting, ErrorCode::CasConflict));
}
