//! F, G, D-6: one step alone, on evidence that a whole run gives rarely.
#![allow(clippy::panic)]

use crate::support::build::{
    CANDIDATE, DEADLINES, RETIRED, account, dispatched, now, random, record_in, server,
};
use publication_protocol::observation::queue::{QueueDoubt, QueueView, Receipt};
use publication_protocol::record::Record;
use publication_protocol::strategy::decision::{Allowance, Decision, Evidence, Step};
use publication_protocol::strategy::exchange::classify::{Classification, CleanupBlock};
use publication_protocol::strategy::exchange::replica::ReplicaState;
use publication_protocol::strategy::exchange::step::step;
use publication_protocol::types::identity::Action;
use publication_protocol::types::limits::CLEANUP_EPOCHS_MAX;
use publication_protocol::types::phase::Phase;

fn stepped(record: &Record, state: &ReplicaState, queues: Vec<(u64, QueueView)>) -> Step {
    stepped_with(record, [state.clone(), state.clone()], queues)
}

fn stepped_with(record: &Record, states: [ReplicaState; 2], queues: Vec<(u64, QueueView)>) -> Step {
    let allowance = Allowance {
        visibility_over: false,
        retry_failed_drop: false,
        suspended: false,
        deadlines: DEADLINES,
    };
    let evidence = Evidence {
        states: [server(1), server(2)].into_iter().zip(states).collect(),
        drift: None,
        queues: queues.into_iter().collect(),
        healthy: Some(true),
    };
    step(record, &evidence, allowance, now(9), &random(9))
}

fn stored(step: Step) -> Record {
    match step.decision {
        Decision::Store(record) => *record,
        other => panic!("{other:?}"),
    }
}

/// What the queue shows of this dispatch: success on both replicas, or codes.
fn terminal(record: &Record, epoch: u64, code: u32) -> (u64, QueueView) {
    let whole = account(Record { payload: record.payload.clone(), ..record.clone() });
    let binding = whole.last_dispatch().and_then(|d| d.entry.clone()).expect("bound");
    (epoch, QueueView::Terminal { binding, receipt: Receipt::of([1, 2].map(|at| (server(at), code)).into()) })
}

// proves: H-2, F
#[test]
fn a_final_record_is_reported_and_nothing_else() {
    for phase in Phase::ALL.into_iter().filter(|phase| phase.is_final()) {
        let done = stepped(&record_in(phase, 2), &ReplicaState::Cleaned, vec![]);
        assert_eq!((done.class, done.decision), (Classification::Nothing, Decision::Done), "{phase}");
    }
}

// proves: G-3
#[test]
fn a_name_that_no_retire_of_the_record_gave_is_not_dropped() {
    let record = account(record_in(Phase::RetirePending, 2));
    let dropped = stepped(&record, &ReplicaState::Retired(RETIRED.into()), vec![]);
    let Decision::Dispatch(next) = dropped.decision else { panic!("{dropped:?}") };
    assert_eq!(
        next.last_dispatch().map(|last| (last.action, last.from.as_str())),
        Some((Action::Drop, RETIRED))
    );
    for name in ["t", CANDIDATE, "t__retired_00000000000000ff", ""] {
        let refused = stepped(&record, &ReplicaState::Retired(name.into()), vec![]);
        assert_eq!(refused.decision, Decision::FailClosed, "{name}");
    }
}

// proves: G-4
#[test]
fn no_statement_follows_the_last_cleanup_epoch() {
    let mut record = record_in(Phase::Committed, 2);
    for sent in 0..CLEANUP_EPOCHS_MAX {
        let next = stepped(&record, &ReplicaState::Committed, vec![]);
        let Decision::Dispatch(next) = next.decision else { panic!("after {sent} statements: {next:?}") };
        record = account(Record { phase: Phase::RetirePending, ..*next });
    }
    let blocked = stepped(&record, &ReplicaState::Committed, vec![]);
    assert_eq!(blocked.class, Classification::CleanupBlocked(CleanupBlock::EpochLimit));
    assert_eq!(blocked.decision, Decision::FailClosed);
}

// proves: D-6
#[test]
fn a_stored_receipt_stands_whatever_the_queue_says_later() {
    let record = record_in(Phase::Committed, 2);
    let before = record.payload.dispatches[0].clone();
    let next = stepped(&record, &ReplicaState::Committed, vec![terminal(&record, 1, 48)]);
    let Decision::Dispatch(next) = next.decision else { panic!("{next:?}") };
    assert_eq!(next.payload.dispatches[0], before);
}

// proves: D-4, D-6, G-4
#[test]
fn a_late_receipt_of_an_earlier_epoch_binds_nothing_of_the_last_one() {
    let missing = QueueView::Unknown(QueueDoubt::NotFound);
    for (phase, pending, action, to) in [
        (Phase::RetireDispatching, Phase::RetirePending, Action::Retire, Some("t__retired_2")),
        (Phase::DropDispatching, Phase::DropPending, Action::Drop, None),
    ] {
        let first =
            dispatched(record_in(Phase::Committed, 2), phase, Action::Retire, CANDIDATE, Some(RETIRED));
        let record = dispatched(first, phase, action, RETIRED, to);
        let state = ReplicaState::Retired(RETIRED.into());
        let late = stored(stepped(&record, &state, vec![terminal(&record, 2, 0), (3, missing.clone())]));
        assert_eq!(late.phase, phase);
        assert!(late.payload.dispatches[1].is_accounted() && late.payload.dispatches[2].entry.is_none());
        let bound = account(record.clone()).payload.dispatches[2].entry.clone().expect("bound");
        let seen = QueueView::InProgress { binding: bound, hosts: Default::default() };
        assert_eq!(stored(stepped(&record, &state, vec![(3, seen)])).phase, pending);
    }
}

// proves: C-9, G-4
#[test]
fn of_older_cleanup_epochs_the_digest_is_kept() {
    let mut record = record_in(Phase::Committed, 2);
    for _ in 0..3 {
        record = account(dispatched(record, Phase::RetirePending, Action::Retire, CANDIDATE, Some(RETIRED)));
    }
    let record = dispatched(record, Phase::DropDispatching, Action::Drop, RETIRED, None);
    let binding = account(record.clone()).last_dispatch().and_then(|d| d.entry.clone()).expect("bound");
    let seen = QueueView::InProgress { binding, hosts: Default::default() };
    let next = stored(stepped(&record, &ReplicaState::Retired(RETIRED.into()), vec![(5, seen)]));
    let whole: Vec<bool> =
        next.payload.dispatches.iter().map(|d| d.receipt.as_ref().is_some_and(Receipt::is_success)).collect();
    assert_eq!(whole, [true, false, false, true, false]);
}

// proves: G-4
#[test]
fn a_failed_drop_blocks_where_its_name_is_still_borne() {
    let mut record = record_in(Phase::DropPending, 2);
    record = account(record);
    let last = record.payload.dispatches.last_mut().expect("the drop");
    last.receipt = Some(Receipt::of([(server(1), 48), (server(2), 0)].into()));
    let borne = ReplicaState::Retired(RETIRED.into());
    let blocked = stepped_with(&record, [borne.clone(), ReplicaState::Cleaned], vec![]);
    assert!(matches!(blocked.class, Classification::CleanupBlocked(_)), "{blocked:?}");
    let again = stepped_with(&record, [ReplicaState::Cleaned, borne], vec![]);
    assert!(matches!(again.decision, Decision::Dispatch(_)), "{again:?}");
}
