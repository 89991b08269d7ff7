//! What becomes of an object when the record cannot be read, and when its deadline passes.

use crate::support::build::intent;
use crate::support::run::Operator;
use crate::support::world::World;
use publication_protocol::authority::Now;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::{Conclusion, End, Held, ObjectState, Report, Requeue, Tracker, WaitedFor};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::Random;
use publication_protocol::types::limits::STALLED_REOBSERVE_MS;
use publication_protocol::types::rule::Rule;

const PASSED: &str = "admissionDeadlineSeconds passed before dispatch";

fn object(change: impl FnOnce(&mut ObjectState)) -> ObjectState {
    let mut object = ObjectState::default();
    change(&mut object);
    object
}

fn silent() -> Finding {
    Rule::B2.waits(ErrorCode::EndpointUnavailable, "h1 does not answer")
}

fn unread(end: End) -> Report {
    Report { requeue: Requeue::AfterMs(250), ..Report::of_nothing(end, vec![silent()]) }
}

fn not_connected(object: &ObjectState, why: Finding) -> Conclusion {
    Tracker::default().not_connected(object, why, Now { boot_ms: 1, wall_ms: 1 }, &Random([0; 32]))
}

// proves: C-14
#[test]
fn a_deleted_object_without_the_slot_goes_although_nothing_can_be_read() {
    let deleted = object(|o| o.deleted = true);
    let dispatched = object(|o| (o.deleted, o.holds_record) = (true, true));
    for end in [End::Waiting, End::Stalled] {
        let gone = Conclusion::of(&deleted, unread(end));
        assert_eq!(
            (gone.report.end, gone.report.requeue, gone.is_final()),
            (End::Gone, Requeue::Never, true)
        );
        assert_eq!(Conclusion::of(&ObjectState::default(), unread(end)).report.end, end, "nobody deleted it");
        assert_eq!(Conclusion::of(&dispatched, unread(end)).report.end, end, "it may have been dispatched");
    }
    let moving = Report::of_nothing(End::Waiting, vec![]);
    assert_eq!(Conclusion::of(&deleted, moving).report.end, End::Waiting, "the record moves: read it again");
    assert_eq!(not_connected(&deleted, silent()).report.end, End::Gone);
    assert_eq!(not_connected(&dispatched, silent()).report.end, End::Waiting);
}

// proves: F-3
#[test]
fn what_is_blocked_stays_so_over_a_restart_as_long_as_its_reason_does() {
    let after = |blocked_by| not_connected(&object(|o| o.blocked_by = blocked_by), silent()).report.end;
    let code = ErrorCode::EndpointUnavailable;
    assert_eq!(after(Some((code, Some(Rule::B2)))), End::Stalled);
    assert_eq!(after(Some((code, None))), End::Stalled, "release 0.1.0 stored only the code");
    assert_eq!(after(Some((ErrorCode::RowCountMismatch, Some(Rule::B2)))), End::Waiting, "another code");
    assert_eq!(after(Some((code, Some(Rule::G2)))), End::Waiting, "another rule");
    assert_eq!(after(None), End::Waiting, "not long enough yet");
}

// proves: C-14, C-10
#[test]
fn a_deadline_ends_waiting_although_nothing_can_be_read() {
    let late = object(|o| o.deadline_passed = true);
    let unconnected = not_connected(&late, silent());
    let read = [End::Waiting, End::Stalled].map(|end| Conclusion::of(&late, unread(end)));
    for ended in read.into_iter().chain([unconnected]) {
        assert_eq!((ended.report.end, ended.report.requeue), (End::Failed, Requeue::AfterMs(250)));
        assert!(ended.release_pending && !ended.is_final(), "a prepared slot may be left");
        assert_eq!(ended.report.findings[0].code, ErrorCode::AdmissionDeadline);
        assert!(ended.report.findings[0].message.contains("ENDPOINT_UNAVAILABLE: h1 does not answer"));
        assert_eq!(
            ended.waited_for,
            Some(WaitedFor { code: Some(silent().code), message: silent().message })
        );
    }
    for waits in [
        ObjectState::default(),
        // These may have been dispatched: only the record knows.
        object(|o| (o.deadline_passed, o.holds_record) = (true, true)),
        object(|o| (o.deadline_passed, o.shares_operation) = (true, true)),
    ] {
        let ended = Conclusion::of(&waits, unread(End::Waiting));
        assert_eq!((ended.report.end, ended.release_pending), (End::Waiting, false), "{waits:?}");
    }
    for end in [End::Gone, End::Succeeded, End::Failed] {
        assert_eq!(Conclusion::of(&late, unread(end)).report, unread(end), "what the record said stands");
    }
}

#[test]
fn the_deadline_says_what_the_object_waited_for_last() {
    let ended = |change: &dyn Fn(&mut ObjectState)| {
        let mut operator = Operator::default();
        operator.object.deadline_passed = true;
        change(&mut operator.object);
        let intent = Intent { deadline_passed: true, ..intent() };
        let ended = operator.pass(&World::new(2, true), &intent);
        assert!(ended.is_final() && ended.report.end == End::Failed && ended.report.findings.len() == 1);
        (ended.report.findings[0].message.clone(), ended.waited_for)
    };
    let long = format!("rows: 4 counted on h1; {}", "x".repeat(300));
    let thin = Some(WaitedFor { code: Some(ErrorCode::RowCountMismatch), message: long.clone() });
    let said = format!("{PASSED}; it waited for: ROW_COUNT_MISMATCH: {long}");
    assert_eq!(ended(&|o| o.waits_for = thin.clone()), (said.clone(), thin.clone()));
    // A later pass, which releases a record that was left, says the same.
    assert_eq!(ended(&|o| o.deadline_message = Some(said.clone())), (said.clone(), None));
    let behind = Some(WaitedFor { code: None, message: "shop/a goes first".into() });
    assert_eq!(
        ended(&|o| o.waits_for = behind.clone()).0,
        format!("{PASSED}; it waited for: shop/a goes first")
    );
    assert_eq!(ended(&|_| {}), (format!("{PASSED}; create a new object"), None));
}

// proves: C-8
#[test]
fn only_a_temporary_problem_keeps_an_object_converged() {
    let ready = object(|o| o.converged = true);
    assert!(not_connected(&ready, silent()).report.converged);
    assert!(!not_connected(&ready, Rule::Api.blocks(ErrorCode::CredentialsInvalid, "x")).report.converged);
    assert!(!not_connected(&ObjectState::default(), silent()).report.converged);
}

/// After a restart the object may hold the record that the older one waits for, and so it may after a write that came late.
// proves: C-8, C-10, F-2
#[test]
fn an_object_in_the_queue_asks_no_server_only_after_it_has_read_the_record() {
    let world = World::new(2, true);
    let behind = Intent { behind: Some("shop/a".into()), ..intent() };
    let mut operator = Operator::default();
    operator.object.waits_for_record = true;
    let queued = |operator: &Operator, intent: &Intent| {
        operator.tracker.still_queued(&operator.object, intent, world.lock().now).map(|c| c.report.held)
    };
    assert_eq!(queued(&operator, &behind), None, "the status alone is no proof");
    operator.pass(&world, &behind);
    assert_eq!(queued(&operator, &behind), Some(Some(Held::Behind("shop/a".into()))));
    assert_eq!(queued(&operator, &intent()), None, "its turn has come");
    assert_eq!(queued(&operator, &Intent { deleted: true, ..behind.clone() }), None);
    operator.object.requested_at = Some("now".into());
    assert_eq!(queued(&operator, &behind), None, "somebody asked for a reconcile");
    operator.object.requested_at = None;
    world.advance(STALLED_REOBSERVE_MS - 1);
    assert!(queued(&operator, &behind).is_some());
    world.advance(1);
    assert_eq!(queued(&operator, &behind), None);
}
