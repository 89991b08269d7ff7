//! C-8..C-12, H-3, B-7: who may have the record.
#![allow(clippy::panic)]

use crate::support::build::{CANDIDATE, NEW, TARGET, account, intent, intent_of, names, prepared, record_in};
use crate::support::run::{one, until_quiet};
use crate::support::stepper::Stepper;
use crate::support::world::World;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::{End, Memory, Report};
use publication_protocol::record::{Ending, Fence, Recent, Record, VersionedRow};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::limits::RECENT_OPERATIONS_MAX;
use publication_protocol::types::phase::Phase;

/// A world whose control table has this record.
pub fn holding(record: &Record) -> World {
    let world = World::new(2, true);
    world.lock().stored.push(VersionedRow { row: record.encode(), version: 0 });
    world
}

pub fn pass(world: &World, intent: &Intent) -> Report {
    one(world, intent, Memory::default()).expect("no crash")
}

pub fn code(report: &Report) -> Option<ErrorCode> {
    report.findings.first().map(|f| f.code)
}

pub fn other() -> Intent {
    intent_of("uid-2", names())
}

// proves: C-8, C-1
#[test]
fn another_operation_takes_only_what_is_final() {
    for phase in Phase::ALL {
        let world = holding(&record_in(phase, 2));
        let report = pass(&world, &other());
        let taken = world.record().expect("a record").operation == other().operation;
        match phase {
            // Its candidate is spent by then, so taking stops at B-7; the phase itself would allow it.
            Phase::Completed | Phase::Abandoned => {
                assert_eq!((taken, code(&report)), (false, Some(ErrorCode::CandidateNameSpent)), "{phase}");
            }
            Phase::Released => assert!(taken, "{phase}"),
            _ => assert_eq!((taken, code(&report)), (false, Some(ErrorCode::AuthorityConflict)), "{phase}"),
        }
        assert_eq!(world.publications(), usize::from(taken), "{phase}");
    }
}

// proves: C-8, H-3, B-7
#[test]
fn a_final_slot_is_taken_under_a_fresh_candidate_name_and_its_history_is_inherited() {
    for phase in [Phase::Completed, Phase::Abandoned] {
        let mut old = record_in(phase, 2);
        // An epoch without an account leaves a fence.
        old.payload.dispatches[0].receipt = None;
        let world = holding(&old);
        let fresh =
            publication_protocol::types::identity::Names::new("c", "db", TARGET, "t__pub_2").expect("names");
        for replica in &mut world.lock().replicas {
            replica.tables.remove(CANDIDATE);
            replica.tables.insert("t__pub_2".into(), NEW);
        }
        let intent = intent_of("uid-2", fresh);
        assert_eq!(pass(&world, &intent).end, End::Succeeded, "{phase}");
        let record = world.record().expect("a record");
        assert_ne!(record.fence, old.fence, "A-3");
        assert_eq!(record.payload.fenced.len(), 1, "G-4: fences are inherited");
        assert_eq!(record.payload.fenced[0].name, CANDIDATE);
        let listed: Vec<(_, Ending)> =
            record.payload.recent.iter().map(|r| (r.operation, r.ending)).collect();
        let ending = if phase == Phase::Completed { Ending::Completed } else { Ending::Abandoned };
        assert_eq!(listed, [(old.operation, ending)]);
    }
}

// proves: H-3
#[test]
fn a_released_operation_comes_back_with_a_new_fence_and_an_abandoned_one_never() {
    let old = record_in(Phase::Released, 2);
    let world = holding(&old);
    assert_eq!(pass(&world, &intent()).end, End::Succeeded);
    assert_ne!(world.record().expect("a record").fence, old.fence, "A-3");
    let world = holding(&record_in(Phase::Abandoned, 2));
    let report = pass(&world, &intent());
    assert_eq!((report.end, world.counts().mutations), (End::Failed, 0));
}

// proves: C-11
#[test]
fn a_prepared_slot_is_taken_only_when_a_live_get_shows_its_owner_gone() {
    for (gone, taken) in [(Some(true), true), (Some(false), false), (None, false)] {
        let world = holding(&record_in(Phase::Prepared, 2));
        world.lock().owner_gone = gone;
        pass(&world, &other());
        let record = world.record().expect("a record");
        assert_eq!(record.operation == other().operation, taken, "{gone:?}");
    }
    // Of another Kubernetes cluster: a GET here says nothing of it.
    let mut foreign = record_in(Phase::Prepared, 2);
    foreign.payload.owner.kube_uid = "kube-2".into();
    let world = holding(&foreign);
    world.lock().owner_gone = Some(true);
    assert_eq!(code(&pass(&world, &other())), Some(ErrorCode::AuthorityConflict));
    assert_eq!(world.counts().owner_reads, 0);
    // And not while a replica's own view of the record is missing (B-5).
    let world = holding(&record_in(Phase::Prepared, 2));
    world.lock().owner_gone = Some(true);
    world.lock().replicas[1].up = false;
    assert_eq!(code(&pass(&world, &other())), Some(ErrorCode::EndpointUnavailable));
    assert_eq!(world.counts().mutations, 0);
}

// proves: C-10
#[test]
fn prepared_is_released_when_what_it_bound_changed_and_kept_when_a_member_is_silent() {
    let bound = || holding(&record_in(Phase::Prepared, 2));
    let world = bound();
    world.lock().replicas[1].up = false;
    assert_eq!(pass(&world, &intent()).end, End::Waiting);
    assert_eq!(world.phases(), ["PREPARED"], "waited for");
    for change in [
        (|world: &World| {
            world.lock().replicas.iter_mut().for_each(|m| {
                m.tables.insert(TARGET.into(), 7);
            });
        }) as fn(&World),
        |world| world.lock().replicas.iter_mut().for_each(|m| m.unhealthy = true),
        |world| {
            world.lock().replicas[0].tables.remove(CANDIDATE);
        },
    ] {
        let world = bound();
        change(&world);
        pass(&world, &intent());
        assert_eq!(world.phases(), ["PREPARED", "RELEASED"]);
        assert_eq!(world.publications(), 0);
    }
    // A target that appeared where none was bound.
    let world = holding(&prepared(2, false));
    pass(&world, &intent());
    assert_eq!(world.phases(), ["PREPARED", "RELEASED"]);
    // Deleted, also while a replica is down: the finalizer does not hang (K30).
    let world = bound();
    world.lock().replicas[1].up = false;
    let mut deleted = intent();
    deleted.deleted = true;
    assert_eq!(pass(&world, &deleted).end, End::Gone);
    assert_eq!(world.phases(), ["PREPARED", "RELEASED"]);
}

/// Access was taken away: others do not wait for a record from which nothing will be sent; what was sent waits as it is.
// proves: C-10
#[test]
fn whoever_may_not_publish_any_more_releases_what_was_only_prepared() {
    let finding = Finding::block(ErrorCode::ReferenceDenied, "api", "no access");
    let denied = Intent { denied: Some(finding.clone()), ..intent() };
    for away in [false, true] {
        let world = holding(&record_in(Phase::Prepared, 2));
        world.lock().replicas[1].up = !away;
        let report = pass(&world, &denied);
        assert_eq!((world.phase(), report.end), (Some(Phase::Released), End::Stalled));
        assert_eq!((report.findings, world.publications()), (vec![finding.clone()], 0));
        assert_eq!((pass(&world, &denied).end, world.phase()), (End::Stalled, Some(Phase::Released)));
    }
    // What was dispatched is followed and not cleaned up, deleted or not.
    let world = World::new(2, true);
    Stepper::new(&world, &intent()).until_cas("RETIRE_DISPATCHING");
    for intent in [denied.clone(), Intent { deleted: true, ..denied }] {
        assert_eq!((pass(&world, &intent).end, world.counts().sends), (End::Waiting, 1));
    }
    assert_eq!((until_quiet(&world, &intent()).end, world.publications()), (End::Succeeded, 1));
}

// proves: B-7, C-9
#[test]
fn fenced_and_spent_names_and_full_fence_lists_are_refused() {
    let fence = |name: String| Fence {
        name,
        operation: other().operation,
        epoch: 1,
        token: account(record_in(Phase::Dispatching, 2)).payload.dispatches[0].token.clone(),
        timeout_ms: None,
    };
    let held = |fences: Vec<Fence>| {
        let mut record = record_in(Phase::Released, 2);
        record.operation = other().operation;
        record.payload.fenced = fences;
        holding(&record)
    };
    let report = pass(&held(vec![fence(CANDIDATE.into())]), &intent());
    assert_eq!(code(&report), Some(ErrorCode::CandidateNameSpent));
    let report = pass(&held((0..8).map(|n| fence(format!("t__pub_f{n}"))).collect()), &intent());
    assert_eq!(code(&report), Some(ErrorCode::FenceLimit));
    assert_eq!(
        pass(&held((0..7).map(|n| fence(format!("t__pub_f{n}"))).collect()), &intent()).end,
        End::Succeeded
    );
}

// proves: C-10, B-7
#[test]
fn releasing_again_and_again_does_not_push_spent_names_out_of_the_list() {
    let mut record = record_in(Phase::Released, 2);
    let spent = Recent {
        operation: other().operation,
        candidate: "t__pub_spent".into(),
        ending: Ending::Completed,
        desired: record.payload.desired.digest(),
        kube_uid: "kube-1".into(),
        created_ms: 1,
        final_version: 0,
        receipt: None,
        late_writes: None,
    };
    record.payload.recent = vec![spent.clone()];
    for version in 1..=2 * RECENT_OPERATIONS_MAX as u64 {
        record.payload.recent = record.recent_with_self(version);
    }
    assert_eq!(record.payload.recent.first(), Some(&spent));
    assert_eq!(record.payload.recent.len(), 2);
}

// proves: C-8, C-11
#[test]
fn no_slot_is_taken_over_however_long_nobody_moved_it() {
    const MONTH_MS: u64 = 30 * 24 * 3_600_000;
    for phase in Phase::ALL.into_iter().filter(|phase| !phase.is_final()) {
        let world = holding(&record_in(phase, 2));
        world.advance(MONTH_MS);
        assert_eq!(code(&pass(&world, &other())), Some(ErrorCode::AuthorityConflict), "{phase}");
        assert_eq!(world.counts().mutations, 0, "{phase}");
    }
}

// proves: C-10, D-5
#[test]
fn what_was_dispatched_is_not_released_by_a_deletion() {
    for phase in [Phase::Dispatching, Phase::InProgress, Phase::Committed, Phase::RetireDispatching] {
        let world = holding(&record_in(phase, 2));
        let mut deleted = intent();
        deleted.deleted = true;
        pass(&world, &deleted);
        assert!(!world.phases().contains(&"RELEASED".to_owned()), "{phase}: {:?}", world.phases());
    }
}

/// PREPARED was written, and its worker died before the witness: the deadline frees the record, whoever else is away.
// proves: C-10
#[test]
fn a_deadline_releases_a_prepared_slot_although_a_member_is_away() {
    let world = holding(&record_in(Phase::Prepared, 2));
    world.lock().replicas[1].up = false;
    let waits = pass(&world, &intent());
    assert_eq!((waits.end, world.counts().mutations), (End::Waiting, 0), "no reason without a deadline");
    let mut late = intent();
    late.deadline_passed = true;
    let report = pass(&world, &late);
    assert_eq!((code(&report), report.end), (Some(ErrorCode::AdmissionDeadline), End::Failed));
    assert_eq!(world.phase(), Some(Phase::Released));
}
