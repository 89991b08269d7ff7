//! the verdicts `Finish` and `Revert`, their preview, and how they meet the other verdicts.
#![allow(clippy::unwrap_used, clippy::panic)] // the helpers are part of the tests

use crate::support::build::{self, ALIEN, CANDIDATE, DEADLINES, NEW, OLD, TARGET};
use crate::support::repair::Repairer;
use crate::support::shards::{TWO_BY_TWO, sharded_world};
use crate::support::verdicts::{arrives_late, make_private, slot_name, until_send};
use crate::support::world::{Execution, World};
use futures::executor::block_on;
use publication_protocol::driver::repair::differences;
use publication_protocol::driver::verdict::{Outcome, Waits, pass};
use publication_protocol::driver::{End, Memory};
use publication_protocol::record::{Direction, Extension, Record};
use publication_protocol::sql::local::Local;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::{Action, Names};
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::repair::plan;
use publication_protocol::verdict::{Decision, Verdict};

fn refusal(outcome: Outcome) -> String {
    match outcome {
        Outcome::Refused(finding) => finding.message,
        other => panic!("not refused: {other:?}"),
    }
}

fn not_applied(repairer: &Repairer, waits: &Waits) -> Outcome {
    let afresh = repairer.look();
    let (operation, evidence) = (afresh.stored.record.operation, afresh.digest());
    let verdict = Verdict { uid: "ends".into(), operation, decision: Decision::NotApplied, evidence };
    let (name, ports) = (slot_name(), repairer.verdict_ports());
    block_on(pass(&name, &verdict, DEADLINES, &mut Memory::default(), waits, &ports))
}

// proves
#[test]
fn a_verdict_sends_nothing_and_the_pass_sends_exactly_what_the_plan_showed() {
    for direction in [Direction::Finish, Direction::Revert] {
        for (existing, sharded) in [(true, false), (false, false), (true, true), (false, true)] {
            let world = if sharded { sharded_world(TWO_BY_TWO, existing) } else { World::new(3, existing) };
            let mut repairer = Repairer::half_swapped(&world);
            let afresh = repairer.look();
            let plan = plan(&afresh, direction).unwrap();
            repairer.order(direction);
            assert_eq!(repairer.servers.extras().sent, []);

            let report = repairer.settle().report;
            let sent = repairer.servers.extras().sent.clone();
            let sent: Vec<_> = sent.into_iter().map(|(number, it)| (build::server(number), it)).collect();
            let shown: Vec<_> = plan.statements.into_iter().map(|(on, it)| (on.server_uuid, it)).collect();
            assert_eq!(sent, shown);
            repairer.replay();
            if direction == Direction::Finish {
                assert_eq!(report.end, End::Succeeded);
                repairer.assert_tables(&[(TARGET, NEW)]);
                let cleanup: Vec<Action> = plan.cleanup.iter().map(|(action, _)| *action).collect();
                assert_eq!(cleanup, if existing { vec![Action::Retire, Action::Drop] } else { vec![] });
            } else {
                let home = repairer.assert_reverted();
                assert_eq!((report.end, world.phase()), (End::Failed, Some(Phase::Abandoned)));
                assert!(report.findings[0].message.contains(&home));
                assert_eq!(plan.kept_as, Some(home));
            }
        }
    }
}

// proves: Q-4
#[test]
fn a_reverted_table_can_be_published_again_and_no_late_statement_touches_it() {
    for existing in [true, false] {
        let world = World::new(2, existing);
        let mut first = Repairer::half_swapped(&world);
        first.order(Direction::Revert);
        first.settle();
        let home = first.assert_reverted();
        let mut inner = world.lock();
        inner.replicas[1].refuses.clear();
        inner.queue.clear();
        inner.witnesses.clear();
        drop(inner);
        let mut second = Repairer::new(&world, false);
        second.intent = build::intent_of("again", Names::new("c", "db", TARGET, &home).unwrap());
        assert_eq!(second.settle().report.end, End::Succeeded);
        first.replay();
        second.assert_tables(&[(TARGET, NEW)]);
    }
}

// proves: Q-2
#[test]
fn a_revert_fences_a_statement_that_has_not_arrived() {
    let world = World::new(2, true);
    let late = until_send(&world, &build::intent(), 1);
    let mut repairer = Repairer::new(&world, false);
    repairer.order(Direction::Revert);
    assert_eq!(repairer.pass().report.end, End::Failed);
    arrives_late(&world, &late);
    repairer.assert_reverted();
}

// proves
#[test]
fn a_swap_can_be_reverted_until_its_cleanup_begins() {
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    let mut repairer = Repairer::new(&world, false);
    repairer.pass();
    let running = refusal(repairer.apply(&repairer.verdict(Direction::Revert)));
    assert!(running.contains("is unfinished"), "{running}");
    world.lock().execute_all();
    world.lock().replicas[0].readonly = true;
    repairer.pass();
    assert_eq!(world.phase(), Some(Phase::Committed));
    repairer.order(Direction::Revert);
    world.lock().replicas[0].calm();
    assert_eq!(repairer.settle().report.end, End::Failed);
    repairer.assert_reverted();
    assert!(refusal(repairer.apply(&repairer.verdict(Direction::Finish))).contains("already ended"));

    let world = World::new(2, true);
    until_send(&world, &build::intent(), 2);
    let repairer = Repairer::new(&world, false);
    assert!(refusal(repairer.apply(&repairer.verdict(Direction::Revert))).contains("cleanup has begun"));
}

// proves: Q-1, J-1
#[test]
fn a_verdict_changes_nothing_on_stale_evidence_a_foreign_table_or_a_silent_replica() {
    let world = World::new(2, true);
    let repairer = Repairer::half_swapped(&world);
    let (versions, verdict) = (world.phases().len(), repairer.verdict(Direction::Finish));
    world.lock().replicas[1].up = false;
    let Outcome::Waiting(silent, _) = repairer.apply(&verdict) else { panic!("it does not wait") };
    assert!(silent.message.contains("h2"), "{silent:?}");
    world.lock().replicas[1].up = true;
    world.lock().replicas[1].tables.insert(TARGET.into(), ALIEN);
    assert!(refusal(repairer.apply(&verdict)).contains("the evidence has changed"));
    let foreign = refusal(repairer.apply(&repairer.verdict(Direction::Finish)));
    assert!(foreign.contains("h2") && foreign.contains("neither the old nor the new table"), "{foreign}");
    assert_eq!(world.phases().len(), versions);

    world.lock().replicas[1].tables.insert(TARGET.into(), OLD);
    for _ in 0..2 {
        assert!(matches!(repairer.apply(&verdict), Outcome::Applied(_)));
        assert_eq!(world.phases().len(), versions + 1);
    }
}

// proves: Q-2
#[test]
fn a_person_is_told_what_a_finish_would_accept() {
    let repairer = Repairer::checked_and_half_swapped(&World::new(2, true));
    let afresh = repairer.look();
    let found = || block_on(differences(&slot_name(), &afresh, &repairer.servers));
    assert_eq!(found(), []);
    repairer.servers.extras().version = 1;
    assert_eq!(found()[0].message, "checks: the tables changed after they were checked");
    repairer.servers.extras().inserted = 5;
    assert_eq!(found()[0].code, ErrorCode::RowCountMismatch);
}

// proves: Q-3, J-1, J-2
#[test]
fn the_names_of_a_repair_count_in_the_evidence_and_against_other_verdicts() {
    let world = World::new(1, true);
    let mut repairer = Repairer::half_swapped(&world);
    repairer.servers.extras().fails = Some(|_, statement| matches!(statement, Local::Exchange(..)));
    repairer.order(Direction::Finish);
    repairer.pass();
    // Every replica is Pending and the entry has finished, but the repair's EXCHANGE can still run.
    assert!(refusal(not_applied(&repairer, &Waits::default())).contains("still exists"));
    let before = repairer.look().digest();
    let extension = repairer.record().extension;
    let repair = extension.repair.unwrap();
    crate::support::verdicts::rename_on(&world, 0, &repair.steps[0].to, repair.home().unwrap());
    assert_ne!(repairer.look().digest(), before);
    assert_eq!(repairer.pass().report.evidence, Some(repairer.look().digest()));
}

// proves: Q-5
#[test]
fn a_wait_that_the_process_has_served_is_not_served_again() {
    let world = World::new(2, true);
    until_send(&world, &build::intent(), 1);
    let (repairer, mut waits) = (Repairer::new(&world, false), Waits::default());
    let now = world.lock().now;
    waits.note(&repairer.record(), now);
    make_private(&world);
    assert_eq!(world.at(CANDIDATE), [None, None]);
    assert!(matches!(not_applied(&repairer, &waits), Outcome::Waiting(..)));
    world.advance(DEADLINES.visibility_wait_ms());
    assert!(matches!(not_applied(&repairer, &Waits::default()), Outcome::Waiting(..)));
    assert!(matches!(not_applied(&repairer, &waits), Outcome::Applied(_)));
}

// proves: Q-1, O-1
#[test]
fn a_record_of_format_1_moves_to_format_2_when_it_is_repaired() {
    let world = World::new(2, true);
    let mut repairer = Repairer::half_swapped(&world);
    let row = build::in_format(1, Record { extension: Extension::default(), ..repairer.record() }).encode();
    world.lock().stored.last_mut().unwrap().row = row;
    assert_eq!(repairer.record().payload.schema, 1);
    repairer.order(Direction::Finish);
    assert_eq!(repairer.settle().report.end, End::Succeeded);
    assert_eq!(repairer.record().payload.schema, 2);
}
