//! C-9, C-13, F-2, F-3, H-2: what stale, lost, torn and malformed reads of the record mean.
#![allow(clippy::panic)]

use crate::record::ownership::{code, holding, other, pass};
use crate::support::build::{
    CANDIDATE, NEW, OLD, TARGET, fact, generation, intent, prepared, random, record_in,
};
use crate::support::run::{one, until_quiet};
use crate::support::stepper::{Stepper, reads_tables, tables_read};
use crate::support::world::{Fault, World};
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::{End, PortAnswer, PortCall, Report, Requeue};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::record::{Ending, Recent, VersionedRow};
use publication_protocol::strategy::exchange::classify::Classification;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::RootId;
use publication_protocol::types::limits::{STALE_READ_MS_MAX, UNOBSERVED_GRACE_MS};
use publication_protocol::types::phase::Phase;

// proves: C-9
#[test]
fn a_malformed_record_is_never_overwritten() {
    for spoil in [
        (|row: &mut VersionedRow| row.row.payload.push('x')) as fn(&mut VersionedRow),
        |row| row.row.payload_sha256 = "0".repeat(64),
        |row| row.row.phase = "DONE".into(),
        |row| row.row.fence_token = String::new(),
        |row| row.row.dispatch_epoch = 7,
    ] {
        for intent in [intent(), other()] {
            let world = holding(&record_in(Phase::Completed, 2));
            spoil(world.lock().stored.last_mut().expect("a row"));
            let report = pass(&world, &intent);
            assert_eq!((code(&report), report.end), (Some(ErrorCode::AuthorityMalformed), End::Stalled));
            assert_eq!(world.counts().mutations, 0);
        }
    }
}

// proves: C-13
#[test]
fn the_older_record_is_never_taken_and_blocks_only_after_the_bound() {
    let world = World::new(2, true);
    let mut stepper = Stepper::new(&world, &intent());
    stepper.until_cas("DISPATCHING");
    world.lock().witnesses.clear();
    world.lock().replicas[1].lag = 1;
    let report = pass(&world, &intent());
    assert_eq!((report.findings[0].rule, report.end), ("C-13", End::Waiting));
    world.advance(STALE_READ_MS_MAX + 1);
    let report = one(&world, &intent(), report.memory).expect("no crash");
    assert_eq!((code(&report), report.end), (Some(ErrorCode::AuthorityUnavailable), End::Stalled));
    assert_eq!(world.counts().mutations, 1, "only the PREPARED of before");
    world.lock().replicas[1].lag = 0;
    assert_eq!(until_quiet(&world, &intent()).end, End::Succeeded);
}

fn witnessed(root: RootId, version: u64) -> Intent {
    Intent { witnessed: Some((root, version)), ..intent() }
}

/// Reports of passes over time, with the memory kept.
fn over_time(world: &World, intent: &Intent) -> [Report; 2] {
    let first = pass(world, intent);
    world.advance(STALE_READ_MS_MAX + 1);
    let second = one(world, intent, first.memory.clone()).expect("no crash");
    [first, second]
}

// proves: F-2, C-13
#[test]
fn authority_lost_in_each_form() {
    let root = intent().root;
    // Another root than the one that was shown.
    let world = holding(&record_in(Phase::Dispatching, 2));
    let report = pass(&world, &witnessed(RootId::draw(&random(3)), 0));
    assert_eq!((code(&report), report.end), (Some(ErrorCode::AuthorityLost), End::Stalled));
    // The row is missing on every replica.
    let world = World::new(2, true);
    assert_eq!(code(&pass(&world, &witnessed(root, 0))), Some(ErrorCode::AuthorityLost));
    // Every replica stays below the shown version.
    let world = holding(&record_in(Phase::Dispatching, 2));
    let [first, second] = over_time(&world, &witnessed(root, 5));
    assert_eq!((code(&first), first.end), (Some(ErrorCode::AuthorityUnavailable), End::Waiting));
    assert_eq!((code(&second), second.end), (Some(ErrorCode::AuthorityLost), End::Stalled));
    let third = one(&world, &witnessed(root, 5), second.memory).expect("no crash");
    assert_eq!(code(&third), Some(ErrorCode::AuthorityLost), "not doubted again at every look");
    // Somebody else's record whose history reaches back and does not know the operation.
    let mut stranger = record_in(Phase::Completed, 2);
    stranger.operation = other().operation;
    let world = holding(&stranger);
    assert_eq!(code(&pass(&world, &witnessed(root, 0))), Some(ErrorCode::AuthorityLost));
    // Nothing of this is latched: with the row back, the operation goes on.
    let world = World::new(2, true);
    pass(&world, &witnessed(root, 0));
    world.lock().stored.push(VersionedRow { row: record_in(Phase::Prepared, 2).encode(), version: 0 });
    assert_eq!(pass(&world, &witnessed(root, 0)).end, End::Succeeded);
    assert!(world.counts().sends > 0);
}

// proves: F-2
#[test]
fn a_silent_member_may_hold_the_newer_record_so_nothing_is_lost_yet() {
    let root = intent().root;
    for world in [World::new(2, true), holding(&record_in(Phase::Dispatching, 2))] {
        world.lock().replicas[1].up = false;
        for report in over_time(&world, &witnessed(root, 5)) {
            assert_eq!(code(&report), Some(ErrorCode::EndpointUnavailable), "{report:?}");
        }
    }
}

// proves: F-2, H-2
#[test]
fn a_listed_operation_reports_its_ending_wherever_the_slot_is_now() {
    let listed = |ending| Recent {
        operation: intent().operation,
        candidate: CANDIDATE.into(),
        ending,
        desired: prepared(2, true).payload.desired.digest(),
        kube_uid: "kube-1".into(),
        created_ms: 1,
        final_version: 4,
        receipt: None,
        late_writes: None,
    };
    for (ending, end) in [(Ending::Completed, End::Succeeded), (Ending::Abandoned, End::Failed)] {
        let mut later = record_in(Phase::Dispatching, 2);
        later.operation = other().operation;
        later.payload.recent = vec![listed(ending)];
        let world = holding(&later);
        let report = pass(&world, &witnessed(intent().root, 0));
        assert_eq!((report.end, report.requeue, world.counts().mutations), (end, Requeue::Never, 0));
    }
}

// proves: H-2
#[test]
fn identity_drift_is_said_when_the_target_is_no_longer_what_was_published() {
    let world = holding(&record_in(Phase::Completed, 2));
    for replica in &mut world.lock().replicas {
        replica.tables = [(TARGET.to_owned(), NEW)].into();
    }
    assert_eq!(pass(&world, &intent()).findings, vec![]);
    world.lock().replicas[1].tables.insert(TARGET.into(), OLD);
    let report = pass(&world, &intent());
    assert_eq!((code(&report), report.end), (Some(ErrorCode::IdentityDrift), End::Succeeded));
    // Nobody knows of a replica that cannot be read; what another one says is told all the same.
    world.lock().replicas[0].up = false;
    assert_eq!(code(&pass(&world, &intent())), Some(ErrorCode::IdentityDrift));
    world.lock().replicas[0].up = true;
    world.lock().replicas[1].up = false;
    let report = pass(&world, &intent());
    assert_eq!((code(&report), report.end), (Some(ErrorCode::EndpointUnavailable), End::Succeeded));
    assert!(report.findings[0].message.contains("cannot confirm that every replica"), "{report:?}");
    assert_eq!(world.counts().mutations, 0);
}

// proves: F-3, C-10
#[test]
fn the_grace_of_an_unreachable_member_counts_from_its_own_beginning() {
    let world = World::new(2, true);
    world.lock().replicas[0].unhealthy = true;
    let waiting = pass(&world, &intent());
    assert_eq!((code(&waiting), waiting.end), (Some(ErrorCode::CandidateNotConverged), End::Waiting));
    world.advance(10 * UNOBSERVED_GRACE_MS);
    let waiting = one(&world, &intent(), waiting.memory).expect("no crash");
    world.lock().replicas[1].up = false;
    let blip = one(&world, &intent(), waiting.memory).expect("no crash");
    assert_eq!((code(&blip), blip.end), (Some(ErrorCode::EndpointUnavailable), End::Waiting));
    world.advance(UNOBSERVED_GRACE_MS + 1);
    let outage = one(&world, &intent(), blip.memory).expect("no crash");
    assert_eq!(outage.end, End::Stalled);
}

// proves: F-2, F-3
#[test]
fn a_torn_read_is_looked_at_again_before_it_stalls_the_operation() {
    let world = holding(&record_in(Phase::InProgress, 2));
    let mut stepper = Stepper::new(&world, &intent());
    let call = stepper.until(PortAnswer::Begin, reads_tables);
    // One replica was read while it swapped: the new generation under both names.
    let PortAnswer::Replicas { replicas: mut answer, .. } = stepper.perform(call) else { panic!("members") };
    answer.replicas[0].tables.insert(TARGET.into(), fact(NEW, 1));
    let report = stepper.finish(tables_read(answer));
    assert_ne!(report.class.and_then(Classification::cause), Some("MemberUnknown"), "{report:?}");
    assert_eq!((report.end, world.counts().member_reads), (End::Waiting, 2));
}

// proves: F-2, F-3
#[test]
fn only_a_member_that_is_unknown_twice_in_a_row_stalls_the_operation() {
    for (torn, end, reads) in
        [(&[0, 1][..], End::Waiting, 3), (&[0, 1, 0], End::Waiting, 4), (&[0, 1, 1], End::Stalled, 3)]
    {
        let world = holding(&record_in(Phase::InProgress, 2));
        let mut stepper = Stepper::new(&world, &intent());
        let mut input = PortAnswer::Begin;
        for replica in torn {
            let call = stepper.until(input, reads_tables);
            let PortAnswer::Replicas { replicas: mut answer, .. } = stepper.perform(call) else {
                panic!("members")
            };
            answer.replicas[*replica].tables.insert(TARGET.into(), fact(NEW, 1));
            input = tables_read(answer);
        }
        let report = stepper.finish(input);
        assert_eq!((report.end, world.counts().member_reads), (end, reads), "{torn:?}");
    }
}

// proves: B-7, F-3
#[test]
fn admission_does_not_block_on_a_swap_that_began_after_it_read_the_record() {
    for (taken, wanted) in
        [(true, (End::Waiting, None)), (false, (End::Stalled, Some(ErrorCode::TargetInvalid)))]
    {
        let world = World::new(2, true);
        let mut stepper = Stepper::new(&world, &other());
        let call = stepper.until(PortAnswer::Begin, reads_tables);
        if taken {
            world
                .lock()
                .stored
                .push(VersionedRow { row: record_in(Phase::InProgress, 2).encode(), version: 0 });
        }
        world.lock().replicas[1].tables.remove(TARGET);
        let replicas = stepper.perform(call);
        let report = stepper.finish(replicas);
        assert_eq!((report.end, code(&report)), wanted);
    }
}

// proves: C-14, H-1
#[test]
fn a_deleted_object_whose_status_lags_does_not_forget_what_is_in_flight() {
    let world = holding(&record_in(Phase::InProgress, 2));
    // Deleted, and read before the witness was written to its status.
    let mut deleted = intent();
    deleted.deleted = true;
    let mut stepper = Stepper::new(&world, &deleted);
    let call = stepper.until(PortAnswer::Begin, reads_tables);
    let replicas = stepper.perform(call);
    stepper.until(replicas, |call| matches!(call, PortCall::ReadRecord(_)));
    let failures = vec![("h1:9000".into(), ReadFailure::Unavailable)];
    let report = stepper.done(PortAnswer::Record(AuthorityRead { failures, ..AuthorityRead::default() }));
    assert_eq!(report.end, End::Waiting, "{report:?}");
    // Without any sight of the record, and without a witness, nothing can be in flight (C-14).
    let mut stepper = Stepper::new(&world, &deleted);
    stepper.next(PortAnswer::Begin);
    let failures = vec![("h1:9000".into(), ReadFailure::Unavailable)];
    assert_eq!(
        stepper.done(PortAnswer::Record(AuthorityRead { failures, ..AuthorityRead::default() })).end,
        End::Gone
    );
}

// proves: F-2, D-1
#[test]
fn a_status_that_shows_the_record_spares_no_read_before_the_dispatch() {
    let world = holding(&record_in(Phase::Prepared, 2));
    for replica in &mut world.lock().replicas {
        replica.tables.insert(TARGET.into(), 7);
    }
    pass(&world, &witnessed(intent().root, 0));
    assert_eq!((world.phases(), world.publications()), (vec!["PREPARED".into(), "RELEASED".into()], 0));
}

/// Whoever exchanges the tables by hand while an object waits is not undone by it: so it looks at them even before it can be admitted.
// proves: D-1
#[test]
fn an_object_that_is_kept_out_remembers_what_its_names_are() {
    let away = World::new(2, true);
    away.lock().replicas[1].up = false;
    let held = holding(&record_in(Phase::InProgress, 2));
    let prepared = holding(&record_in(Phase::Prepared, 2));
    for (world, intent, why) in [
        (away, intent(), ErrorCode::EndpointUnavailable),
        (held, other(), ErrorCode::AuthorityConflict),
        (prepared, other(), ErrorCode::AuthorityConflict),
    ] {
        let report = pass(&world, &intent);
        assert_eq!((code(&report), report.end), (Some(why), End::Waiting));
        assert_eq!((report.target, report.candidate), (Some(generation(OLD)), Some(generation(NEW))));
        let half = Intent { publishes: Some(generation(NEW).uuid), ..intent };
        pass(&world, &half);
        assert_eq!(world.counts().member_reads, 2, "the other one may be there by now");
        pass(&world, &Intent { replaces: Some(generation(OLD).uuid), ..half });
        assert_eq!(world.counts().member_reads, 2, "both are known");
    }
}

/// Its record may come days later, when writes work again.
// proves: D-1
#[test]
fn an_object_whose_record_could_not_be_read_or_written_remembers_them_as_well() {
    let lost = World::new(2, true);
    // Calls of a pass: record, replicas, creations, preflight, CAS.
    lost.lock().faults.insert(4, Fault::LostBefore);
    let away = World::new(2, true);
    away.lock().replicas.iter_mut().for_each(|replica| replica.keeper = false);
    let malformed = holding(&record_in(Phase::Completed, 2));
    malformed.lock().stored.last_mut().expect("a row").row.payload.push('x');
    let spent = holding(&record_in(Phase::Abandoned, 2));
    for (world, why) in [
        (spent, ErrorCode::CandidateNameSpent),
        (lost, ErrorCode::CasOutcomeUnknown),
        (away, ErrorCode::AuthorityUnavailable),
        (malformed, ErrorCode::AuthorityMalformed),
    ] {
        let report = pass(&world, &if why == ErrorCode::CandidateNameSpent { other() } else { intent() });
        assert_eq!(code(&report), Some(why));
        assert_eq!(
            (report.target, report.candidate),
            (Some(generation(OLD)), Some(generation(NEW))),
            "{why:?}"
        );
    }
    // Nobody is asked twice whether he answers.
    let unreachable = World::new(2, true);
    unreachable.lock().replicas.iter_mut().for_each(|replica| replica.up = false);
    assert_eq!(code(&pass(&unreachable, &intent())), Some(ErrorCode::EndpointUnavailable));
    assert_eq!(unreachable.counts().member_reads, 0);
}

/// The admission's read can fail where a smaller one still answers.
// proves: D-1, B-2
#[test]
fn members_that_gave_no_answer_are_asked_for_the_names_alone() {
    let world = World::new(2, true);
    world.lock().replicas[0].unhealthy = true;
    let admission = |call: &PortCall| reads_tables(call);
    let mut stepper = Stepper::new(&world, &intent());
    let call = stepper.until(PortAnswer::Begin, admission);
    let PortAnswer::Replicas { replicas: mut answer, .. } = stepper.perform(call) else { panic!("members") };
    let seen = stepper.done(tables_read(answer.clone()));
    assert_eq!(code(&seen), Some(ErrorCode::CandidateNotConverged), "what was seen is not asked for again");
    answer.replicas.clear();
    answer.failures.push(("h1:9000".into(), ReadFailure::Unavailable));
    let mut stepper = Stepper::new(&world, &intent());
    stepper.until(PortAnswer::Begin, admission);
    let report = stepper.finish(tables_read(answer));
    assert_eq!(code(&report), Some(ErrorCode::EndpointUnavailable));
    assert_eq!((report.target, report.candidate), (Some(generation(OLD)), Some(generation(NEW))));
}
