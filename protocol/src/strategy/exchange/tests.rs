use super::classify::{Classification, CleanupBlock};
use super::cleanup_health::{healthy, unfit};
use super::replica::{Found, Mismatch, ReplicaState, observe, replica_state};
use super::step::step;
use crate::admission::samples::*;
use crate::observation::generation::TableFact;
use crate::observation::queue::{QueueDoubt, QueueView};
use crate::record::{Direction, Orderer, Record, Repair, RepairAction, RepairStep};
use crate::strategy::decision::{Allowance, Decision, Evidence, Step};
use crate::types::identity::{Action, Random};
use crate::types::limits::{CLEANUP_EPOCHS_MAX, Deadlines};
use crate::types::phase::Phase;
use std::collections::BTreeMap;

/// A record with these statements, of which all but the last have succeeded.
fn after(actions: &[Action], phase: Phase) -> Record {
    let mut record = prepared(2);
    for action in actions {
        if record.epoch > 0 {
            account(&mut record, 0);
        }
        dispatch(&mut record, phase, *action);
    }
    record
}

fn both(state: &ReplicaState) -> Evidence {
    let states = [1, 2].map(|at| (server(at), state.clone())).into();
    Evidence { states, drift: None, queues: BTreeMap::new(), healthy: Some(true) }
}

fn retired() -> Evidence {
    both(&ReplicaState::Retired(RETIRED.into()))
}

fn terminal(code: u32) -> QueueView {
    let (binding, receipt) = ended(code);
    QueueView::Terminal { binding, receipt }
}

fn stepped(record: &Record, evidence: &Evidence, visibility_over: bool) -> Step {
    let deadlines = Deadlines { statement_timeout_ms: 180_000 };
    let allowance = Allowance { visibility_over, retry_failed_drop: false, suspended: false, deadlines };
    step(record, evidence, allowance, now(9), &Random([9; 32]))
}

fn tables(found: &[(&str, Option<u32>)]) -> BTreeMap<String, TableFact> {
    let of = |n: Option<u32>| n.map_or(TableFact::Absent, |n| fact(generation(n), 1));
    found.iter().map(|(name, n)| ((*name).to_owned(), of(*n))).collect()
}

// proves: N-4
#[test]
fn a_publication_that_retains_its_old_table_renames_it_only_while_the_new_one_is_healthy() {
    let mut record = after(&[Action::Publish], Phase::Committed);
    account(&mut record, 0);
    record.extension.retention.seconds = Some(60);
    let evidence = both(&ReplicaState::Committed);
    assert!(matches!(stepped(&record, &evidence, false).decision, Decision::Dispatch(_)));
    assert_eq!(
        stepped(&record, &Evidence { healthy: Some(false), ..evidence }, false).decision,
        Decision::Wait
    );
}

// proves: F-3
#[test]
fn the_receipt_of_a_failed_rename_is_stored_before_it_is_repeated() {
    let mut record = after(&[Action::Publish, Action::Retire], Phase::RetirePending);
    let evidence = Evidence { queues: [(2, terminal(241))].into(), ..both(&ReplicaState::Committed) };
    let first = stepped(&record, &evidence, false);
    let Decision::Store(stored) = first.decision else { panic!("{first:?}") };
    record = *stored;
    assert!(matches!(stepped(&record, &evidence, false).decision, Decision::Dispatch(_)));
}

// proves: G-4
#[test]
fn a_drop_on_a_busy_host_is_retried_until_two_cleanup_epochs_are_left() {
    let mut record = after(&[Action::Publish, Action::Retire, Action::Drop], Phase::DropPending);
    let blocked = loop {
        record.phase = Phase::DropPending;
        account(&mut record, 202);
        let step = stepped(&record, &retired(), false);
        let Decision::Dispatch(next) = step.decision else { break step.class };
        record = *next;
    };
    assert_eq!(blocked, Classification::CleanupBlocked(CleanupBlock::DropFailed));
    // The first epoch is the publication.
    assert_eq!(CLEANUP_EPOCHS_MAX - (record.epoch - 1), 2);
}

// proves: N-4
#[test]
fn only_the_replica_that_has_lost_a_part_holds_back_the_cleanup() {
    let (record, mut answer) = (prepared(2), admissible(2));
    assert_eq!(healthy(&record, &answer), Some(true));
    answer.replicas[1].health.as_mut().unwrap().lost_parts = 1;
    assert_eq!(healthy(&record, &answer), Some(false));
    let findings = unfit(&record, Classification::Cleanup, &answer);
    assert_eq!(findings.len(), 1);
    assert!(findings[0].message.ends_with("(replica 2): lost_part_count = 1"), "{findings:?}");
}

// proves: G-3, R-5
#[test]
fn a_table_is_not_kept_under_a_name_whose_rename_has_no_receipt() {
    let mut record = after(&[Action::Publish, Action::Retire], Phase::RetirePending);
    record.extension.retention.seconds = Some(60);
    let evidence = Evidence { queues: [(2, QueueView::Unknown(QueueDoubt::NotFound))].into(), ..retired() };
    let step = stepped(&record, &evidence, true);
    assert!(
        matches!(&step.decision, Decision::Dispatch(next) if next.last_dispatch().unwrap().from == RETIRED),
        "{step:?}"
    );
    account(&mut record, 0);
    let step = stepped(&record, &retired(), true);
    assert!(matches!(&step.decision, Decision::Store(next) if next.phase == Phase::Completed), "{step:?}");
}

// proves: D-6
#[test]
fn a_late_receipt_is_stored_without_advancing_a_statement_whose_entry_is_not_found() {
    let retire = [Action::Publish, Action::Retire, Action::Retire];
    let drop = [Action::Publish, Action::Retire, Action::Drop, Action::Drop];
    for (actions, phase) in [(&retire[..], Phase::RetireDispatching), (&drop[..], Phase::DropDispatching)] {
        let mut record = after(actions, phase);
        let late = actions.len() - 2;
        record.payload.dispatches[late].receipt = None;
        let queues =
            [(record.epoch - 1, terminal(0)), (record.epoch, QueueView::Unknown(QueueDoubt::NotFound))];
        let step = stepped(&record, &Evidence { queues: queues.into(), ..retired() }, false);
        let Decision::Store(stored) = step.decision else { panic!("{step:?}") };
        assert_eq!((stored.phase, stored.payload.dispatches[late].is_accounted()), (phase, true));
    }
}

#[test]
fn a_member_that_keeps_its_target_and_has_no_candidate_is_committed_until_the_cleanup() {
    for (phase, state) in
        [(Phase::InProgress, ReplicaState::Committed), (Phase::Committed, ReplicaState::Cleaned)]
    {
        let mut record = after(&[Action::Publish], phase);
        record.payload.predecessor = Some(generation(NEW));
        assert_eq!(replica_state(&record, &tables(&[(TARGET, Some(NEW)), (CANDIDATE, None)])), state);
    }
}

// proves: Q-3
#[test]
fn a_member_has_one_name_of_a_repair_and_during_cleanup_the_last() {
    const FRESH: &str = "t__pub_fix_1";
    const ALIEN: u32 = 9;
    let fence = RepairStep {
        action: RepairAction::Fence,
        from: Some(CANDIDATE.into()),
        to: FRESH.into(),
        replicas: vec![(1, 1)],
        at_ms: 3,
        repeats: 0,
    };
    let repair = Repair {
        direction: Direction::Finish,
        ordered_by: Orderer::Operator,
        seed: digest(1),
        nonce: digest(2),
        earlier_steps: 0,
        steps: vec![fence],
        proved_ms: None,
    };
    let state = |record: &Record, found: &[(&str, Option<u32>)]| {
        let (mut record, mut answer) = (record.clone(), admissible(2));
        record.extension.repair = Some(Box::new(repair.clone()));
        answer.replicas[0].tables = tables(found);
        observe(&record, &answer).0[&server(1)].clone()
    };
    let unknown = |name: &str, found| ReplicaState::Unknown(Mismatch { name: name.into(), found });
    let swapping = after(&[Action::Publish], Phase::InProgress);
    let cleaning = after(&[Action::Publish, Action::Retire], Phase::RetirePending);
    for (record, target, candidate, fresh, expected) in [
        (&swapping, NEW, Some(OLD), None, ReplicaState::Committed),
        (&swapping, OLD, None, Some(NEW), ReplicaState::Pending),
        (&swapping, NEW, Some(OLD), Some(ALIEN), unknown(CANDIDATE, Found::Misplaced)),
        (&swapping, NEW, None, Some(ALIEN), unknown(FRESH, Found::Foreign)),
        (&swapping, ALIEN, None, Some(OLD), unknown(TARGET, Found::Foreign)),
        (&cleaning, NEW, None, Some(OLD), ReplicaState::Committed),
        (&cleaning, NEW, Some(OLD), None, unknown(CANDIDATE, Found::Misplaced)),
    ] {
        let found = [(TARGET, Some(target)), (CANDIDATE, candidate), (FRESH, fresh), (RETIRED, None)];
        assert_eq!(state(record, &found), expected, "{found:?}");
    }
    // This answer does not speak of the repair's name.
    assert_eq!(state(&swapping, &[(TARGET, Some(NEW)), (CANDIDATE, Some(OLD))]), ReplicaState::Unobserved);
}
