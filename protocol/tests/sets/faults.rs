//! A set whose calls fail, whose process dies, or whose tables change under it.

use super::bed::{self, NEW, OLD, Set, TARGETS, by_key, keep_up, killed_when, live, phases, put, world};
use super::{COMPLETED, actions};
use crate::support::ports::Worker;
use crate::support::world::{Fault, SendError};
use futures::task::noop_waker;
use publication_protocol::authority::refusal::ErrorResponse;
use publication_protocol::driver::End;
use publication_protocol::receipt::verify_set;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::phase::Phase;
use std::task::{Context, Poll};

const RELEASED: [Option<Phase>; 3] = [Some(Phase::Released); 3];

// proves: S-2, S-4, S-6
#[test]
fn whatever_call_fails_the_set_is_published_as_a_whole() {
    let healthy = world();
    healthy.lock().watch = None;
    Set::new("set", &TARGETS, 1).run(&healthy);
    let trace = healthy.lock().trace.clone();
    for (call, kind) in (0..).zip(trace) {
        let faults: &[Fault] = match kind {
            "mutate" | "send" => &[Fault::CrashAfter, Fault::LostAfter, Fault::Delayed(300)],
            _ if call % 3 == 0 => &[Fault::LostBefore],
            _ => &[],
        };
        for fault in faults.iter().copied() {
            let (world, mut set) = (world(), Set::new("set", &TARGETS, 1));
            world.lock().faults.insert(call, fault);
            let report = set.run(&world).set.report;
            assert_eq!(
                (report.end, live(&world)),
                (End::Succeeded, NEW),
                "{fault:?} at {call}: {:?}",
                report.findings
            );
            assert_eq!(
                (phases(&world), world.lock().replicas[0].tables.len()),
                (COMPLETED, 3),
                "{fault:?} at {call}"
            );
            assert_eq!(verify_set(&set.receipt()), [], "{fault:?} at {call}");
        }
    }
}

// proves: S-1, S-2, D-1
#[test]
fn a_last_check_that_fails_releases_every_record() {
    let (world, mut set) = (world(), Set::new("set", &TARGETS, 1));
    let mut pass = Box::pin(set.reconcile(Worker::yielding(&world)));
    let conclusion = loop {
        if bed::all_prepared(&world) {
            put(&world, "b__pub_1", Some(42));
        }
        if let Poll::Ready(conclusion) = pass.as_mut().poll(&mut Context::from_waker(&noop_waker())) {
            break conclusion;
        }
    };
    let report = conclusion.set.report;
    assert_eq!((report.end, report.findings[0].code), (End::Waiting, ErrorCode::IdentityDrift));
    assert_eq!((phases(&world), actions(&world).len()), (RELEASED, 0));
    assert!(conclusion.tables.iter().all(|table| table.report.passed == [Phase::Prepared, Phase::Released]));
}

// proves: S-2, C-14
#[test]
fn a_set_does_not_commit_without_its_witness_or_while_it_is_stopping() {
    let (world, mut set) = (world(), Set::new("set", &TARGETS, 1));
    world.lock().witness_refused = true;
    assert_eq!(set.pass(&world).unwrap().set.report.end, End::Waiting);
    assert_eq!((phases(&world), actions(&world).len()), (RELEASED, 0));

    let (world, mut set) = killed_when("set", bed::all_prepared);
    set.stopping = true;
    assert_eq!(set.pass(&world).unwrap().set.report.end, End::Waiting);
    assert_eq!((phases(&world), actions(&world).len()), (RELEASED, 0));
}

// proves: S-2, C-10
#[test]
fn deletion_and_the_deadline_end_a_set_only_before_its_commit() {
    for (is_deleted, end) in [(true, End::Gone), (false, End::Failed)] {
        let end_it = |set: &mut Set| {
            set.tables
                .iter_mut()
                .for_each(|(intent, _)| (intent.deleted, intent.deadline_passed) = (is_deleted, !is_deleted));
        };
        let (world, mut set) = killed_when("set", bed::all_prepared);
        end_it(&mut set);
        assert_eq!((set.run(&world).set.report.end, live(&world), phases(&world)), (end, OLD, RELEASED));

        let (world, mut set) = killed_when("set", bed::committed);
        end_it(&mut set);
        assert_eq!((set.run(&world).set.report.end, live(&world)), (End::Succeeded, NEW));
    }
}

// proves: S-2, C-12, N-6
#[test]
fn a_statement_that_was_not_sent_or_was_refused_keeps_its_record() {
    for is_refused in [false, true] {
        let (world, mut set) = (world(), Set::new("set", &TARGETS, 1));
        if is_refused {
            let response = ErrorResponse::Own(497);
            world.lock().send_errors.insert("publish", SendError { response, enqueued: false });
        }
        world.lock().unsendable = !is_refused;
        for _ in 0..2 {
            assert_eq!(set.pass(&world).unwrap().set.report.end, End::Waiting);
            assert!(bed::all_prepared(&world) && bed::committed(&world), "{:?}", phases(&world));
        }
        world.lock().unsendable = false;
        world.lock().send_errors.clear();
        assert_eq!((set.run(&world).set.report.end, live(&world)), (End::Succeeded, NEW));
    }
}

// proves: S-2, S-4
#[test]
fn a_candidate_that_changes_after_the_commit_blocks_the_set_and_frees_nothing() {
    let (world, mut set) = killed_when("set", bed::committed);
    put(&world, "b__pub_1", Some(42));
    let report = set.run(&world).set.report;
    assert_eq!((report.end, report.findings[0].rule), (End::Stalled, "S-4"), "{report:?}");
    assert!(report.findings[0].message.starts_with("db.b: ") && bed::all_prepared(&world));
    assert_eq!(live(&world), OLD, "the other tables do not go ahead");

    put(&world, "b__pub_1", Some(12));
    assert_eq!((set.run(&world).set.report.end, live(&world)), (End::Succeeded, NEW));
}

// proves: S-3, S-4
#[test]
fn the_upkeep_ends_a_set_whose_object_is_gone() {
    for target in by_key() {
        let (world, _) = killed_when("gone", bed::committed);
        keep_up(&world, target);
        assert_eq!((live(&world), phases(&world)), (NEW, COMPLETED), "from {target}");
    }
    let (world, _) = killed_when("gone", bed::all_prepared);
    by_key().into_iter().rev().for_each(|target| keep_up(&world, target));
    assert_eq!((live(&world), phases(&world)), (OLD, RELEASED));

    let (world, _) = killed_when("still there", bed::committed);
    keep_up(&world, "a");
    assert!(bed::all_prepared(&world));
}

// proves: S-4, R-2
#[test]
fn after_the_commit_only_a_tables_own_content_is_compared() {
    let (world, mut set) = super::checked_by_sql();
    bed::kill_when(&world, &mut set, bed::committed);
    put(&world, "version of b__pub_1", Some(1));
    let report = set.run(&world).set.report;
    assert_eq!((report.end, live(&world)), (End::Stalled, OLD), "{:?}", report.findings);

    put(&world, "version of b__pub_1", None);
    put(&world, "elsewhere", Some(77));
    assert_eq!((set.run(&world).set.report.end, live(&world)), (End::Succeeded, NEW));
}
