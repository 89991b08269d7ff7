//! C-2..C-7, C-12, C-14: what a CAS, its answer, its exact read and its permit are worth.
#![allow(clippy::panic)]

use crate::support::build::{intent, server};
use crate::support::stepper::{Stepper, reads_tables};
use crate::support::world::World;
use futures::executor::block_on;
use publication_protocol::authority::{DispatchPermit, Mutation, MutationAnswer, MutationOutcome, Now};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::ports::{ControlTable, SendOutcome};
use publication_protocol::driver::{End, Memory, PortAnswer, PortCall, Report, Requeue};
use publication_protocol::record::VersionedRow;
use publication_protocol::sql::parse::{Ddl, Statement, TableName};
use publication_protocol::strategy::exchange::classify::Classification;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::{Action, ServerUuid};

fn acknowledged() -> PortAnswer {
    answered(MutationOutcome::Acknowledged, 1)
}

fn answered(outcome: MutationOutcome, transport_calls: u32) -> PortAnswer {
    PortAnswer::Mutated(MutationAnswer { outcome, transport_calls })
}

/// A worker that stands before the dispatching CAS, and what it would send.
fn before_cas() -> (World, Stepper, ServerUuid, Mutation) {
    let world = World::new(2, true);
    let mut stepper = Stepper::new(&world, &intent());
    let (server, mutation) = stepper.until_cas("DISPATCHING");
    (world, stepper, server, mutation)
}

fn code(report: &Report) -> ErrorCode {
    report.findings.first().expect("a finding").code
}

/// The CAS was acknowledged; what the exact read then shows decides.
fn after_exact_read(
    read: impl FnOnce(&World, &Mutation, VersionedRow) -> Option<(ServerUuid, Option<VersionedRow>)>,
) -> PortCall {
    let (world, mut stepper, _, mutation) = before_cas();
    let call = stepper.next(acknowledged());
    let PortCall::ReadExact(asked, _) = &call else { panic!("{call:?}") };
    assert_eq!(*asked, server(1), "C-3: the server that was written to");
    let before = world.lock().stored.last().cloned().expect("PREPARED");
    let input = PortAnswer::Exact(read(&world, &mutation, before));
    stepper.next(input)
}

fn written(mutation: &Mutation, version: u64) -> VersionedRow {
    let Mutation::Update { row, .. } = mutation else { panic!("{mutation:?}") };
    VersionedRow { row: row.clone(), version }
}

fn finding(call: PortCall) -> ErrorCode {
    match call {
        PortCall::Finish(report) => code(&report),
        other => panic!("went on to {other:?}"),
    }
}

// proves: C-3, C-6
#[test]
fn only_the_exact_row_at_the_next_version_from_the_same_server_gives_a_permit() {
    let exact = after_exact_read(|_, m, before| Some((server(1), Some(written(m, before.version + 1)))));
    let PortCall::Send(permit, _) = exact else { panic!("{exact:?}") };
    assert_eq!((permit.action(), permit.epoch(), permit.server()), (Action::Publish, 1, &server(1)));
    assert_eq!(permit.operation(), intent().operation);
}

// proves: C-3, C-5, K23, O03
#[test]
fn anything_else_that_is_read_gives_none() {
    use ErrorCode::{CasConflict, CasOutcomeUnknown};
    // K23 c: a stale predicate is acknowledged; the old version is still there.
    let noop = after_exact_read(|_, _, before| Some((server(1), Some(before))));
    assert_eq!(finding(noop), CasOutcomeUnknown);
    let later = after_exact_read(|_, m, before| Some((server(1), Some(written(m, before.version + 2)))));
    assert_eq!(finding(later), CasOutcomeUnknown, "other version, wanted row");
    let elsewhere = after_exact_read(|_, m, before| Some((server(2), Some(written(m, before.version + 1)))));
    assert_eq!(finding(elsewhere), CasOutcomeUnknown, "another server");
    assert_eq!(finding(after_exact_read(|_, _, _| None)), CasOutcomeUnknown, "no read");
    assert_eq!(finding(after_exact_read(|_, _, _| Some((server(1), None)))), CasOutcomeUnknown, "no row");
    // Our version, but somebody else's values, in any single column.
    for change in [
        (|row: &mut VersionedRow| row.row.fence_token = "0".repeat(32)) as fn(&mut VersionedRow),
        |row| row.row.operation_id = "0".repeat(64),
        |row| row.row.phase = "IN_PROGRESS".into(),
        |row| row.row.dispatch_epoch = 2,
        |row| row.row.payload.push(' '),
        |row| row.row.payload_sha256 = "0".repeat(64),
    ] {
        let call = after_exact_read(|_, m, before| {
            let mut row = written(m, before.version + 1);
            change(&mut row);
            Some((server(1), Some(row)))
        });
        assert_eq!(finding(call), CasConflict);
    }
}

// proves: C-5, C-7, C-4, K23
#[test]
fn an_answer_that_is_not_an_acknowledgement_ends_the_pass_without_a_read() {
    for (outcome, calls, expected, end) in [
        (MutationOutcome::Unknown, 1, ErrorCode::CasOutcomeUnknown, End::Waiting),
        (MutationOutcome::Conflict, 1, ErrorCode::CasConflict, End::Waiting),
        (MutationOutcome::Refused, 1, ErrorCode::AccessDenied, End::Stalled),
        (MutationOutcome::Acknowledged, 0, ErrorCode::InternalInvariant, End::Halted),
        (MutationOutcome::Acknowledged, 2, ErrorCode::InternalInvariant, End::Halted),
        (MutationOutcome::Unknown, 2, ErrorCode::InternalInvariant, End::Halted),
    ] {
        let (_, mut stepper, _, _) = before_cas();
        let report = stepper.done(answered(outcome, calls));
        assert_eq!((code(&report), report.end), (expected, end), "{outcome:?} {calls}");
    }
}

// proves: C-7, C-5, D-5, K23, O05
#[test]
fn a_lost_cas_answer_never_leads_to_a_dispatch_even_when_the_row_is_seen_later() {
    let (world, mut stepper, server, mutation) = before_cas();
    block_on(stepper.worker.mutate(&server, &mutation));
    let report = stepper.done(answered(MutationOutcome::Unknown, 1));
    assert_eq!(code(&report), ErrorCode::CasOutcomeUnknown);
    let report = crate::support::run::until_quiet(&world, &intent());
    assert_eq!(world.counts().sends, 0);
    assert_eq!(report.end, End::Stalled);
    assert_eq!(report.class.and_then(Classification::cause), Some("EntryNotFound"));
    assert_eq!(world.phases(), ["PREPARED", "DISPATCHING"]);
}

// proves: C-2, C-3
#[test]
fn the_statements_carry_the_whole_predicate() {
    let world = World::new(2, true);
    let mut stepper = Stepper::new(&world, &intent());
    let (_, insert) = stepper.until_cas("PREPARED");
    assert!(matches!(insert, Mutation::Insert(ref row) if row.dispatch_epoch == 0), "{insert:?}");
    let (world, _, _, update) = before_cas();
    let Mutation::Update { row, expected } = update else { panic!("{update:?}") };
    let prepared = world.lock().stored.last().cloned().expect("PREPARED");
    assert_eq!(expected.version, prepared.version);
    assert_eq!(expected.operation_id, prepared.row.operation_id);
    assert_eq!(expected.fence_token, prepared.row.fence_token);
    assert_eq!(expected.phase, "PREPARED");
    assert_eq!((row.phase.as_str(), row.dispatch_epoch), ("DISPATCHING", 1));
    assert_eq!(row.fence_token, prepared.row.fence_token, "one fence for one holding of the slot");
}

/// A permit, and since when it counts.
fn permit() -> (DispatchPermit, Now) {
    let (world, mut stepper, server, mutation) = before_cas();
    let begun = world.lock().now;
    block_on(stepper.worker.mutate(&server, &mutation));
    let call = stepper.until(acknowledged(), |call| matches!(call, PortCall::Send(..)));
    let PortCall::Send(permit, _) = call else { panic!("{call:?}") };
    (permit, begun)
}

// proves: C-6
#[test]
fn a_permit_allows_only_the_statement_that_it_was_issued_for() {
    let (permit, _) = permit();
    let names = intent().names;
    let exchange = |cluster: &str, database: &str, target: &str, candidate: &str| {
        let table = |table: &str| TableName { database: database.into(), table: table.into() };
        let ddl = Ddl::Exchange { target: table(target), candidate: table(candidate) };
        Statement { ddl, cluster: cluster.into() }
    };
    let (cluster, database, target, candidate) =
        (&names.cluster, &names.database, &names.target, &names.candidate);
    let issued = exchange(cluster, database, target, candidate);
    assert_eq!(permit.statement(), &issued);
    assert!(permit.allows(&issued));
    let Ddl::Exchange { target: to, candidate: from } = issued.ddl else { panic!("an EXCHANGE") };
    for other in [
        exchange("other", database, target, candidate),
        exchange(cluster, "other", target, candidate),
        exchange(cluster, database, "other", candidate),
        exchange(cluster, database, target, "other"),
        Statement { ddl: Ddl::Rename { from, to: to.clone() }, cluster: cluster.clone() },
        Statement { ddl: Ddl::DropIfExists { table: to }, cluster: cluster.clone() },
    ] {
        assert!(!permit.allows(&other), "{other:?}");
    }
}

// proves: C-12, C-6
#[test]
fn a_permit_dies_by_either_clock_and_by_a_clock_that_goes_back() {
    let at = |boot: i64, wall: i64| {
        let (permit, begun) = permit();
        let shift = |ms: u64, by: i64| ms.checked_add_signed(by).expect("in range");
        permit
            .redeem(Now { boot_ms: shift(begun.boot_ms, boot), wall_ms: shift(begun.wall_ms, wall) })
            .is_ok()
    };
    assert!(at(0, 0));
    assert!(at(10_000, 10_000));
    assert!(!at(10_001, 0), "suspended, wall clock set back meanwhile");
    assert!(!at(0, 10_001), "the wall clock alone");
    assert!(!at(-500, 0) && !at(0, -500), "a clock that goes back proves no age");
}

// proves: C-6
#[test]
fn each_dispatch_has_a_permit_of_its_own() {
    let world = World::new(2, true);
    let (mut permits, mut memory) = (Vec::new(), Memory::default());
    for _ in 0..8 {
        let mut stepper = Stepper::with(&world, &intent(), memory);
        let mut input = PortAnswer::Begin;
        memory = loop {
            let call = stepper.next(input);
            if let PortCall::Send(permit, _) = &call {
                permits.push((permit.action(), permit.epoch()));
            }
            if let PortCall::Finish(report) = call {
                break report.memory;
            }
            input = stepper.perform(call);
        };
        world.advance(1_000);
    }
    assert_eq!(permits, [(Action::Publish, 1), (Action::Retire, 2), (Action::Drop, 3)]);
}

// proves: C-10, C-11, C-14
#[test]
fn a_deleted_object_that_showed_nothing_is_gone_whatever_its_release_came_to() {
    let (world, ..) = before_cas();
    world.lock().witnesses.clear();
    let mut stepper = Stepper::new(&world, &Intent { deleted: true, ..intent() });
    stepper.until_cas("RELEASED");
    let report = stepper.done(answered(MutationOutcome::Unknown, 1));
    assert_eq!((report.end, report.requeue), (End::Gone, Requeue::Never));
}

// proves: C-12, H-1
#[test]
fn a_holder_that_sent_nothing_releases_once_and_does_not_spin() {
    let world = World::new(2, true);
    world.lock().unsendable = true;
    let mut stepper = Stepper::new(&world, &intent());
    let call = stepper.until(PortAnswer::Begin, |call| matches!(call, PortCall::Send(..)));
    let PortCall::Send(permit, _) = call else { panic!("{call:?}") };
    let report = stepper.finish(PortAnswer::Sent { outcome: SendOutcome::NotSent(permit), refusal: None });
    assert_eq!(world.phases(), ["PREPARED", "DISPATCHING", "RELEASED"]);
    assert_eq!((report.end, world.counts().mutations), (End::Waiting, 3));
    // A send path that stays broken: ever longer waits, not a loop of admissions.
    let mut memory = report.memory;
    let mut waits = Vec::new();
    for _ in 0..10 {
        let report = crate::support::run::one(&world, &intent(), memory).expect("no crash");
        let Requeue::AfterMs(ms) = report.requeue else { panic!("{:?}", report.requeue) };
        waits.push(ms);
        memory = report.memory;
    }
    assert!(waits.iter().all(|ms| *ms >= 250) && waits[9] >= 30_000, "{waits:?}");
    // The name is not spent, and its own releases fill one place of the list.
    let record = world.record().expect("a record");
    assert_eq!(record.payload.recent.len(), 1);
    world.lock().unsendable = false;
    let report = crate::support::run::until_quiet(&world, &intent());
    assert_eq!((report.end, world.publications()), (End::Succeeded, 1));
}

// proves: C-12
#[test]
fn a_verified_dispatch_is_carried_through_a_shutdown_and_nothing_new_is_begun() {
    let (world, mut stepper, server, mutation) = before_cas();
    block_on(stepper.worker.mutate(&server, &mutation));
    stepper.stopping = true;
    let report = stepper.finish(acknowledged());
    assert_eq!(world.publications(), 1);
    assert_eq!((world.counts().sends, report.end), (1, End::Waiting), "no retire while stopping");
    assert_eq!(world.phase().map(|p| p.to_string()), Some("COMMITTED".into()));
    let fresh = World::new(2, true);
    let mut stepper = Stepper::new(&fresh, &intent());
    stepper.stopping = true;
    stepper.finish(PortAnswer::Begin);
    assert_eq!(fresh.counts().mutations, 0);
}

// proves: C-14
#[test]
fn the_witness_comes_before_the_dispatching_cas_and_without_it_there_is_none() {
    let world = World::new(2, true);
    crate::support::run::until_quiet(&world, &intent());
    let trace = world.lock().trace.clone();
    let witness = trace.iter().position(|kind| *kind == "witness").expect("a witness");
    let mutations: Vec<usize> =
        trace.iter().enumerate().filter(|(_, kind)| **kind == "mutate").map(|(at, _)| at).collect();
    assert!(mutations[0] < witness && witness < mutations[1], "{trace:?}");
    let world = World::new(2, true);
    world.lock().witness_refused = true;
    let report = crate::support::run::one(&world, &intent(), Default::default()).expect("no crash");
    assert_eq!((report.findings[0].rule, report.end), ("C-14", End::Waiting));
    assert_eq!((world.phases(), world.counts().sends), (vec!["PREPARED".to_owned()], 0));
}

/// A worker that has revalidated the catalogs and is about to read the authority for the last time.
fn before_the_last_read(world: &World) -> (Stepper, PortCall) {
    let mut stepper = Stepper::new(world, &intent());
    let call = stepper.until(PortAnswer::Begin, |call| matches!(call, PortCall::Witness { .. }));
    let shown = stepper.perform(call);
    let call = stepper.until(shown, |call| matches!(call, PortCall::ReadRecord(_)));
    (stepper, call)
}

// proves: D-1, C-13
#[test]
fn every_member_must_read_the_judged_record_right_before_the_cas() {
    let world = World::new(2, true);
    let (mut stepper, call) = before_the_last_read(&world);
    world.lock().replicas[1].up = false;
    let read = stepper.perform(call);
    let report = stepper.done(read);
    assert_eq!((code(&report), world.counts().mutations), (ErrorCode::EndpointUnavailable, 1));
    let world = World::new(2, true);
    let (mut stepper, call) = before_the_last_read(&world);
    // Another worker prepared it anew meanwhile: what was revalidated is no longer what is held.
    let other = VersionedRow { row: crate::support::build::prepared(2, true).encode(), version: 1 };
    world.lock().stored.push(other);
    let read = stepper.perform(call);
    let report = stepper.done(read);
    assert_eq!((code(&report), report.findings[0].rule), (ErrorCode::CasConflict, "D-1"));
    assert_eq!(world.counts().mutations, 1);
}

// proves: F, D-4
#[test]
fn an_observation_is_discarded_when_the_record_moved_under_it() {
    use crate::support::build::record_in;
    use publication_protocol::types::phase::Phase;
    let world = World::new(2, true);
    let dispatching = record_in(Phase::Dispatching, 2);
    world.lock().stored.push(VersionedRow { row: dispatching.encode(), version: 0 });
    let mut stepper = Stepper::new(&world, &intent());
    let call = stepper.until(PortAnswer::Begin, reads_tables);
    let mut moved = dispatching;
    moved.phase = Phase::InProgress;
    world.lock().stored.push(VersionedRow { row: moved.encode(), version: 1 });
    let replicas = stepper.perform(call);
    let report = stepper.finish(replicas);
    let counts = world.counts();
    assert_eq!((counts.scans, counts.member_reads, counts.mutations), (2, 2, 0), "looked at anew");
    assert_eq!(report.stored.map(|stored| stored.version), Some(1));
}

// proves: F
#[test]
fn what_finishes_between_two_reads_is_no_contradiction() {
    use crate::support::world::Execution;
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    crate::support::run::one(&world, &intent(), Default::default()).expect("no crash");
    assert_eq!(world.publications(), 1);
    let mut stepper = Stepper::new(&world, &intent());
    let first = stepper.until(PortAnswer::Begin, |call| {
        matches!(call, PortCall::Scan { .. } | PortCall::Replicas { .. } | PortCall::States { .. })
    });
    let read = stepper.perform(first);
    // Read before the replicas, the queue can only be behind them: a mixed or early state, never a false end.
    world.lock().execute_all();
    let report = stepper.finish(read);
    assert_eq!(report.class, Some(Classification::CommittedPendingReceipt));
}
