use super::*;
use crate::build::{self, account, dispatched, inventory, prepared, record_in};
use crate::controller::publication::status::project;
use publication_protocol::driver::{End, Report};
use publication_protocol::observation::queue::{Binding, QueueView, Receipt};
use publication_protocol::record::{StoredRecord, VerdictNote};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::Action;
use std::collections::BTreeMap;

fn report(end: End) -> Report {
    Report::of_nothing(end, vec![])
}

fn of(record: Record, end: End, states: [ReplicaState; 2]) -> Report {
    let servers = record.payload.inventory.replicas.iter().map(|m| m.server_uuid.clone());
    let states = servers.zip(states).collect();
    Report { stored: Some(StoredRecord { record, version: 7 }), states, converged: true, ..report(end) }
}

fn shown(old: &ClusterPublicationStatus, report: &Report) -> ClusterPublicationStatus {
    project(old, &Facts::of(report), &Time(k8s_openapi::jiff::Timestamp::from_second(100).unwrap()))
}

fn first(report: &Report) -> ClusterPublicationStatus {
    shown(&ClusterPublicationStatus::default(), report)
}

/// Type, status and reason, in the order of the stages.
fn stages(status: &ClusterPublicationStatus) -> Vec<(String, String)> {
    let order =
        ["Admitted", "CandidateConverged", "SlotAcquired", "Dispatched", "ReplicasCommitted", "CleanedUp"];
    let one = |kind: &str| {
        let c = status.conditions.iter().find(|c| c.type_ == kind).unwrap_or_else(|| panic!("{kind}"));
        (c.status.clone(), c.reason.clone())
    };
    order.into_iter().map(one).collect()
}

fn pairs(wanted: [(&str, &str); 6]) -> Vec<(String, String)> {
    wanted.map(|(status, reason)| (status.to_owned(), reason.to_owned())).to_vec()
}

fn message(status: &ClusterPublicationStatus, kind: &str) -> String {
    status.conditions.iter().find(|c| c.type_ == kind).map(|c| c.message.clone()).unwrap_or_default()
}

const UNKNOWN: (&str, &str) = ("Unknown", "NotReached");

fn refused(finding: Finding) -> ClusterPublicationStatus {
    let end = if finding.severity == publication_protocol::types::finding::Severity::Wait {
        End::Waiting
    } else {
        End::Stalled
    };
    first(&Report { findings: vec![finding], ..report(end) })
}

/// One condition says why, and Ready; nothing is said of stages that nobody has looked at.
#[test]
fn a_reason_is_told_by_the_condition_that_it_concerns() {
    let invalid = refused(Finding::block(ErrorCode::CandidateInvalid, "B-7", "is missing"));
    assert_eq!(
        stages(&invalid),
        pairs([("False", "CandidateInvalid"), UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN])
    );
    let thin = refused(Finding::wait(ErrorCode::RowCountMismatch, "B-8", "4 counted"));
    assert_eq!(
        stages(&thin),
        pairs([("False", "Waiting"), ("False", "RowCountMismatch"), UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN])
    );
    let held = refused(Finding::wait(ErrorCode::AuthorityConflict, "C-8", "held by shop/other"));
    assert_eq!(stages(&held), pairs([UNKNOWN, UNKNOWN, ("False", "Waiting"), UNKNOWN, UNKNOWN, UNKNOWN]));
    // The control table is bound to another cluster: that does not pass by waiting.
    let bound = refused(Finding::block(ErrorCode::AuthorityConflict, "B-5", "bound to another"));
    assert_eq!(stages(&bound)[2], ("False".into(), "AuthorityConflict".into()));
    for (status, text) in [(invalid, "is missing"), (thin, "4 counted"), (held, "held by shop/other")] {
        let saying: Vec<&str> =
            status.conditions.iter().filter(|c| c.message.contains(text)).map(|c| c.type_.as_str()).collect();
        // The kstatus trio sums up, for readers that know nothing else.
        let stage = saying.iter().filter(|kind| !["Ready", "Reconciling", "Stalled"].contains(kind)).count();
        assert_eq!((stage, saying.contains(&"Ready")), (1, true), "{saying:?}");
    }
}

/// The default columns show this condition's reason.
// proves: C-8
#[test]
fn who_waits_or_is_blocked_says_why_in_ready() {
    let reason = |report: &Report| {
        let status = first(report);
        status.conditions.iter().find(|c| c.type_ == "Ready").unwrap().reason.clone()
    };
    let held = |held| Report { held: Some(held), converged: true, ..report(End::Waiting) };
    assert_eq!(reason(&held(Held::Suspended)), "Suspended");
    assert_eq!(reason(&held(Held::Behind("shop/a".into()))), "Waiting");
    let finding = Finding::block(ErrorCode::DependentsPresent, "B-9", "x");
    assert_eq!(reason(&Report { findings: vec![finding], ..report(End::Stalled) }), "DependentsPresent");
    let waits = first(&held(Held::Behind("shop/a".into())));
    assert_eq!(
        stages(&waits)[1..3].to_vec(),
        pairs([UNKNOWN, ("True", "Converged"), ("False", "Waiting"), UNKNOWN, UNKNOWN, UNKNOWN])[1..3]
            .to_vec()
    );
}

/// Alerts rest on it, and the tables are as mixed as they were.
// proves: F
#[test]
fn what_the_members_were_stays_told_while_the_record_cannot_be_read() {
    use publication_protocol::strategy::exchange::classify::Classification;
    let mixed =
        of(record_in(Phase::InProgress, 2), End::Stalled, [ReplicaState::Committed, ReplicaState::Pending]);
    let seen = first(&Report { class: Some(Classification::PartialTerminal), ..mixed });
    let class = |end| shown(&seen, &report(end)).classification;
    assert_eq!(class(End::Waiting).as_deref(), Some("PartialTerminal"));
    assert_eq!(class(End::Stalled).as_deref(), Some("PartialTerminal"));
    assert_eq!((class(End::Failed), class(End::Gone)), (None, None));
}

// proves: H-2
#[test]
fn after_completion_every_stage_says_how_it_ended() {
    let done =
        of(record_in(Phase::Completed, 2), End::Succeeded, [ReplicaState::Cleaned, ReplicaState::Cleaned]);
    let status = first(&done);
    let wanted = pairs([
        ("True", "Admitted"),
        ("True", "Converged"),
        ("True", "Ended"),
        ("True", "Dispatched"),
        ("True", "Committed"),
        ("True", "Completed"),
    ]);
    assert_eq!(stages(&status), wanted);
    assert_eq!(message(&status, "Succeeded"), "the new table was published and verified on every replica");
    // Told by the record alone, after a status that was written in between.
    let between =
        of(record_in(Phase::InProgress, 2), End::Waiting, [ReplicaState::Committed, ReplicaState::Pending]);
    let old = first(&between);
    assert_eq!(stages(&old)[4].0, "False");
    let silent = Report { states: BTreeMap::new(), ..done };
    assert_eq!(stages(&shown(&old, &silent)), wanted);
    // Another operation has the record by now.
    let listed = shown(&old, &report(End::Succeeded));
    assert!(stages(&listed).iter().all(|(status, _)| status == "True"), "{:?}", stages(&listed));
}

/// The operator may have died between the record and the statement; whoever decides then must not read that it was sent.
// proves: D-5
#[test]
fn a_statement_was_sent_once_the_queue_has_shown_it() {
    let pending =
        || of(record_in(Phase::Dispatching, 2), End::Waiting, [ReplicaState::Pending, ReplicaState::Pending]);
    let unseen = first(&pending());
    assert_eq!(message(&unseen, "Dispatched"), MAY_BE_SENT);
    let binding = Binding { entry: "query-0000000001".into(), query_digest: Digest::of_bytes(b"q") };
    let queues = BTreeMap::from([(1, QueueView::InProgress { binding, hosts: BTreeMap::new() })]);
    let seen = shown(&unseen, &Report { queues, ..pending() });
    assert_eq!(message(&seen, "Dispatched"), SENT);
    assert_eq!(message(&shown(&seen, &pending()), "Dispatched"), SENT, "the queue cannot be read any more");
}

// proves: J-2
#[test]
fn an_end_by_verdict_is_not_told_as_a_cleanup() {
    let note = |decision: &str| VerdictNote {
        uid: "v".into(),
        decision: decision.into(),
        evidence: inventory(2).digest(),
        at_ms: 3,
    };
    let mut record = record_in(Phase::Committed, 2);
    record.phase = Phase::Completed;
    record.payload.verdicts = vec![note("Committed")];
    let states = [ReplicaState::Cleaned, ReplicaState::Cleaned];
    assert_eq!(stages(&first(&of(record, End::Succeeded, states.clone())))[5].1, "ByVerdict");
    let abandoned = of(record_in(Phase::Abandoned, 2), End::Failed, states);
    assert_eq!(stages(&first(&abandoned))[5], ("False".into(), "Abandoned".into()));
}

/// The operator ended between the last record and the last status: its successor sees the record alone.
// proves: G-5
#[test]
fn a_completed_record_shows_what_it_proves_of_each_replica() {
    let shown = |record: Record| {
        let stored = Some(StoredRecord { record, version: 7 });
        let status = first(&Report { stored, ..report(End::Succeeded) });
        (status.replicas.iter().map(|r| r.state.clone()).collect::<Vec<_>>(), status.replicas_committed)
    };
    let mut record = record_in(Phase::Completed, 2);
    assert_eq!(shown(record.clone()), (vec!["Cleaned".to_owned(); 2], Some("2/2".to_owned())));
    record.payload.predecessor = None;
    assert_eq!(shown(record).0, ["Committed", "Committed"]);
    assert_eq!(shown(record_in(Phase::Committed, 2)), (vec![], None), "only COMPLETED proves it");
}

// proves: H-2
#[test]
fn a_repeated_invocation_shows_replicas_and_who_published() {
    let mut record = record_in(Phase::Completed, 2);
    record.payload.owner.uid = "another".into();
    record.payload.owner.name = "first".into();
    let status = first(&of(record, End::Succeeded, [ReplicaState::Cleaned, ReplicaState::Cleaned]));
    let states: Vec<&str> = status.replicas.iter().map(|r| r.state.as_str()).collect();
    assert_eq!((states, status.replicas_committed.as_deref()), (vec!["Cleaned", "Cleaned"], Some("2/2")));
    assert!(message(&status, "Succeeded").contains("ns/first"), "{}", message(&status, "Succeeded"));
    let reason = |status: &ClusterPublicationStatus| {
        status.conditions.iter().find(|c| c.type_ == "Ready").unwrap().reason.clone()
    };
    assert_eq!(reason(&status), "AlreadyPublished");
    // Another operation has the record by now: only the object's own status tells whether it was this one.
    assert_eq!(reason(&first(&report(End::Succeeded))), "AlreadyPublished");
    let own =
        of(record_in(Phase::InProgress, 2), End::Waiting, [ReplicaState::Pending, ReplicaState::Pending]);
    assert_eq!(reason(&shown(&first(&own), &report(End::Succeeded))), "Published");
}

// proves: H-2
#[test]
fn an_older_object_keeps_its_place_unless_it_was_seen_to_be_not_ready() {
    let waits = |held: Held| first(&Report { held: Some(held), ..report(End::Waiting) });
    let thin = Finding::wait(ErrorCode::RowCountMismatch, "B-8", "4 counted");
    let taken = Finding::wait(ErrorCode::AuthorityConflict, "H-2", "shop/a holds the slot");
    let moving = Finding::wait(ErrorCode::AuthorityUnavailable, "C-13", "members read different versions");
    let found = |finding: Finding| first(&Report::of_nothing(End::Waiting, vec![finding]));
    for (what, status, expected) in [
        ("never looked at", None, true),
        ("behind another", Some(waits(Held::Behind("shop/a".into()))), true),
        ("the slot is taken", Some(found(taken)), true),
        ("a first look that another one's write disturbed", Some(found(moving)), true),
        ("rows are missing", Some(found(thin)), false),
        ("refused", Some(refused(Finding::block(ErrorCode::CandidateInvalid, "B-7", "is missing"))), false),
        ("done", Some(first(&report(End::Succeeded))), false),
    ] {
        assert_eq!(status.as_ref().is_none_or(in_line), expected, "{what}");
    }
}

/// An endpoint that fails says nothing about what was admitted and dispatched long ago.
// proves: F-3
#[test]
fn trouble_after_a_dispatch_leaves_the_stages_as_they_were() {
    let under_way =
        of(record_in(Phase::InProgress, 2), End::Waiting, [ReplicaState::Committed, ReplicaState::Pending]);
    let before = first(&under_way);
    let trouble = Finding::wait(ErrorCode::EndpointUnavailable, "B-2", "h1: no answer");
    let after = shown(&before, &Report { findings: vec![trouble], ..report(End::Waiting) });
    assert_eq!(stages(&after), stages(&before));
    assert!(message(&after, "Ready").contains("h1"));
}

/// What is sent later never takes the publication's own result away.
// proves: E, D-6
#[test]
fn the_publishing_statement_keeps_its_result_and_the_cleanup_has_its_own() {
    let publish = dispatched(
        prepared(2, true),
        Phase::Dispatching,
        Action::Publish,
        build::CANDIDATE,
        Some(build::TARGET),
    );
    let mut record = dispatched(account(publish), Phase::DropPending, Action::Drop, build::RETIRED, None);
    let codes = BTreeMap::from([(build::server(1), 0), (build::server(2), 359)]);
    record.payload.dispatches[1].receipt = Some(Receipt::of(codes));
    let retired = ReplicaState::Retired(build::RETIRED.into());
    let status = first(&of(record, End::Stalled, [ReplicaState::Cleaned, retired]));
    let told: Vec<_> = status
        .replicas
        .iter()
        .map(|r| {
            let cleanup = r.cleanup.clone().unwrap();
            (
                r.statement.clone().unwrap(),
                r.exception_code,
                cleanup.action,
                cleanup.result,
                cleanup.exception_code,
            )
        })
        .collect();
    let good = "TerminalSuccess".to_owned();
    assert_eq!(
        told,
        [
            (good.clone(), None, "Drop".to_owned(), good.clone(), None),
            (good.clone(), None, "Drop".to_owned(), "TerminalFailure".to_owned(), Some(359)),
        ]
    );
    let action = |s: &Option<crate::api::StatementStatus>| s.as_ref().and_then(|s| s.action.clone());
    assert_eq!(action(&status.publication).as_deref(), Some("Publish"));
    assert_eq!(action(&status.cleanup).as_deref(), Some("Drop"));
    // A failed publication shows its codes.
    let mut failed = record_in(Phase::Committed, 2);
    failed.phase = Phase::InProgress;
    let codes = BTreeMap::from([(build::server(1), 0), (build::server(2), 48)]);
    failed.payload.dispatches[0].receipt = Some(Receipt::of(codes));
    let status = first(&of(failed, End::Stalled, [ReplicaState::Committed, ReplicaState::Pending]));
    assert_eq!((status.replicas[1].exception_code, status.replicas[1].cleanup.clone()), (Some(48), None));
}

/// The deadline ends waiting; what was waited for stays to be read, and no record is claimed.
#[test]
fn a_deadline_leaves_the_stage_that_was_waited_at() {
    let thin = refused(Finding::wait(ErrorCode::RowCountMismatch, "B-8", "4 counted"));
    let late = Finding::block(ErrorCode::AdmissionDeadline, "api", "passed");
    let status = shown(&thin, &Report { findings: vec![late], ..report(End::Failed) });
    assert_eq!(
        stages(&status),
        pairs([
            ("False", "Waiting"),
            ("False", "RowCountMismatch"),
            ("False", "Released"),
            UNKNOWN,
            UNKNOWN,
            UNKNOWN
        ])
    );
    assert_eq!(status.outcome, Some(Outcome::Failed));
}

// proves: N-4
#[test]
fn a_cleanup_that_waits_says_which_step_it_is_at() {
    for (phase, step) in [
        (Phase::Committed, "is not renamed or dropped yet"),
        (Phase::RetirePending, "is being renamed"),
        (Phase::DropPending, "is being dropped"),
    ] {
        let report =
            of(record_in(phase, 2), End::Waiting, [ReplicaState::Committed, ReplicaState::Committed]);
        let ready = message(&first(&report), "Ready");
        assert!(ready.contains(step), "{phase}: {ready}");
    }
}
