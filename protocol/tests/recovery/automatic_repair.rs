//! Q: automatic repair, its checks and its receipts, over the real driver. The model checker has the races.
#![allow(clippy::unwrap_used, clippy::panic)] // the helpers are part of the tests

use crate::support::build::{self, ALIEN, CANDIDATE, DEADLINES, NEW, OLD, TARGET};
use crate::support::repair::Repairer;
use crate::support::shards::{TWO_BY_TWO, sharded_world};
use crate::support::verdicts::{arrives_late, until_send};
use crate::support::world::{Execution, World};
use publication_protocol::admission::checks::{Check, Test};
use publication_protocol::driver::{Conclusion, End, Requeue};
use publication_protocol::receipt::{Document, verify};
use publication_protocol::record::{
    Direction, Extension, Orderer, Record, RecordError, RepairAction, Retention,
};
use publication_protocol::sql::local::Local;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::phase::Phase;

const GOAL_MS: u64 = 30_000;

fn automatic(mut repairer: Repairer) -> Repairer {
    repairer.terms.automatic_repair = true;
    repairer
}

/// It succeeds within the goal, and whatever it sent is harmless from then on.
fn succeeds(repairer: &mut Repairer) {
    let begun = repairer.servers.world.lock().now.boot_ms;
    let report = repairer.settle().report;
    assert_eq!(report.end, End::Succeeded, "{:?}", report.findings);
    let took = repairer.servers.world.lock().now.boot_ms - begun;
    assert!(took < GOAL_MS, "{took} ms of virtual time");
    repairer.replay();
    repairer.assert_tables(&[(TARGET, NEW)]);
}

fn steps(repairer: &Repairer) -> Vec<(RepairAction, Vec<(u32, u32)>)> {
    repairer
        .record()
        .extension
        .repair
        .unwrap()
        .steps
        .into_iter()
        .map(|step| (step.action, step.replicas))
        .collect()
}

fn blocked(conclusion: &Conclusion) -> (ErrorCode, &str, &str) {
    assert_eq!(conclusion.report.end, End::Stalled, "{:?}", conclusion.report.findings);
    let finding = &conclusion.report.findings[0];
    (finding.code, finding.rule, &finding.message)
}

pub fn receipt_of_a_repair() -> Document {
    let mut repairer = automatic(Repairer::half_swapped(&World::new(2, true)));
    succeeds(&mut repairer);
    repairer.receipt.unwrap()
}

// proves: Q-1
#[test]
fn manual_sends_nothing_by_itself() {
    let world = World::new(2, true);
    let mut repairer = Repairer::half_swapped(&world);
    world.lock().owner_gone = Some(true);
    let versions = world.phases().len();
    for _ in 0..3 {
        world.advance(3_600_000);
        assert_eq!(blocked(&repairer.pass()).0, ErrorCode::PartialTerminal);
        assert_eq!(repairer.keep_up().writes, 0);
    }
    assert_eq!((world.phases().len(), repairer.servers.extras().sent.len()), (versions, 0));
}

// proves
#[test]
fn only_the_replicas_that_need_it_are_swapped() {
    for (world, last, swap) in [
        (World::new(3, true), (1, 3), RepairAction::Exchange),
        (World::new(3, false), (1, 3), RepairAction::Publish),
        (sharded_world(TWO_BY_TWO, true), (2, 2), RepairAction::Exchange),
        (sharded_world(TWO_BY_TWO, false), (2, 2), RepairAction::Publish),
    ] {
        let mut repairer = automatic(Repairer::half_swapped(&world));
        let conclusion = repairer.pass();
        let order = Some((Direction::Finish, Orderer::Operator));
        assert_eq!((conclusion.repair.began, conclusion.repair.ended), (order, order));
        succeeds(&mut repairer);
        let steps = steps(&repairer);
        assert_eq!((steps.len(), steps[0].0, &steps[1]), (2, RepairAction::Fence, &(swap, vec![last])));
    }
}

// proves
#[test]
fn a_statement_that_was_never_sent_is_repaired_when_its_permit_has_expired() {
    let world = World::new(2, true);
    let late = until_send(&world, &build::intent(), 1);
    let mut repairer = Repairer::new(&world, true);
    assert_eq!(repairer.pass().report.end, End::Waiting);
    assert_eq!(repairer.record().extension.repair, None, "the statement may be on its way");
    succeeds(&mut repairer);
    arrives_late(&world, &late);
    repairer.assert_tables(&[(TARGET, NEW)]);
    assert_eq!(repairer.record().fences()[0].name, CANDIDATE);
}

// proves: Q-1
#[test]
fn a_cleanup_statement_that_was_never_sent_is_not_waited_for_either() {
    for nth in [2, 3] {
        let world = World::new(2, true);
        until_send(&world, &build::intent(), nth);
        succeeds(&mut Repairer::new(&world, true));
    }
}

// proves
#[test]
fn double_execution_and_a_removed_entry_end_in_success() {
    for (twice, removed) in [(&[1][..], false), (&[1, 2], false), (&[], true), (&[2], true)] {
        let world = World::new(2, true);
        world.lock().execution = Execution::Manual;
        let mut repairer = Repairer::new(&world, true);
        repairer.pass();
        let mut inner = world.lock();
        twice.iter().for_each(|number| _ = inner.run(0, *number));
        inner.execute_all();
        (inner.queue[0].gone, inner.execution) = (removed, Execution::AtOnce);
        drop(inner);
        succeeds(&mut repairer);
        assert_eq!(steps(&repairer).len(), if twice.is_empty() { 1 } else { 2 });
    }
}

// proves: Q-1
#[test]
fn nothing_is_repaired_while_a_replica_is_away_or_has_another_table_or_dispatch_is_suspended() {
    type Change = fn(&mut Repairer, bool);
    let changes: [Change; 3] = [
        |it, on| it.servers.world.lock().replicas[0].up = !on,
        |it, on| {
            _ = it.servers.world.lock().replicas[1]
                .tables
                .insert(TARGET.into(), if on { ALIEN } else { OLD });
        },
        |it, on| it.intent.suspended = on,
    ];
    for change in changes {
        let world = World::new(2, true);
        let mut repairer = automatic(Repairer::half_swapped(&world));
        change(&mut repairer, true);
        let versions = world.phases().len();
        for _ in 0..30 {
            let Requeue::AfterMs(ms) = repairer.pass().report.requeue else { panic!("no pause") };
            assert!(ms <= 10_000, "the end of a fault must be noticed soon: {ms}");
            world.advance(ms);
        }
        assert_eq!(repairer.pass().report.end, End::Stalled);
        assert_eq!((world.phases().len(), repairer.servers.extras().sent.len()), (versions, 0));
        change(&mut repairer, false);
        succeeds(&mut repairer);
    }
}

// proves: Q-2
#[test]
fn a_new_table_that_has_changed_blocks_automatic_repair_until_a_verdict_accepts_it() {
    for (inserted, version, code) in [(1, 0, ErrorCode::RowCountMismatch), (0, 1, ErrorCode::CheckNotRun)] {
        let world = World::new(2, true);
        world.lock().replicas[1].refuses.insert("publish", 48);
        let mut repairer = Repairer::new(&world, false);
        repairer.terms.checks.list = vec![Check::new("columns".into(), Test::Identical, false)];
        assert_eq!(blocked(&repairer.settle()).0, ErrorCode::PartialTerminal);
        let mut repairer = automatic(repairer);
        repairer.servers.extras().inserted = inserted;
        repairer.servers.extras().version = version;
        let conclusion = repairer.settle();
        let (found, rule, message) = blocked(&conclusion);
        assert_eq!((found, rule), (code, "Q-2"), "{message}");
        assert_eq!(world.at(TARGET), [Some(NEW), Some(OLD)]);
        repairer.order(Direction::Finish);
        succeeds(&mut repairer);
    }
}

// proves: Q-2
#[test]
fn checked_content_is_recognised_under_both_names_and_writers_are_waited_for() {
    let world = World::new(2, true);
    world.lock().replicas[1].refuses.insert("publish", 48);
    let mut repairer = Repairer::new(&world, false);
    repairer.terms.checks.list = vec![Check::new("columns".into(), Test::Identical, false)];
    repairer.settle();
    let mut repairer = automatic(repairer);
    world.lock().replicas[1].writing.insert(CANDIDATE.into(), 0);
    assert_eq!(repairer.pass().report.findings[0].rule, "N-2");
    world.lock().replicas[1].calm();
    world.lock().replicas[1].unhealthy = true;
    assert_eq!(repairer.pass().report.findings[0].rule, "B-8");
    assert_eq!(world.at(TARGET), [Some(NEW), Some(OLD)]);
    world.lock().replicas[1].calm();
    succeeds(&mut repairer);
}

// proves: Q-3
#[test]
fn an_exchange_is_tried_three_times_under_fresh_names_and_again_after_a_verdict() {
    let world = World::new(2, true);
    let mut repairer = automatic(Repairer::half_swapped(&world));
    repairer.servers.extras().fails = Some(|_, statement| matches!(statement, Local::Exchange(..)));
    let conclusion = repairer.settle();
    let (code, rule, message) = blocked(&conclusion);
    assert_eq!((code, rule), (ErrorCode::PartialTerminal, "Q-3"));
    assert!(message.contains("3 attempts") && message.contains("code 241 on"), "{message}");
    let mut exchanges = repairer.servers.extras().sent.clone();
    exchanges.retain(|(_, statement)| matches!(statement, Local::Exchange(..)));
    exchanges.dedup();
    assert_eq!(exchanges.len(), 3);
    repairer.replay();
    assert_eq!(world.at(TARGET), [Some(NEW), Some(OLD)], "their names are gone");

    repairer.servers.extras().fails = None;
    assert_eq!(repairer.pass().report.end, End::Stalled);
    repairer.order(Direction::Finish);
    succeeds(&mut repairer);
}

// proves: Q-3
#[test]
fn nothing_is_concluded_while_a_replica_has_the_name_of_an_exchange() {
    let world = World::new(2, true);
    let mut repairer = automatic(Repairer::half_swapped(&world));
    repairer.servers.extras().fails = Some(|number, statement| {
        number == 2 && matches!(statement, Local::Rename(pairs) if pairs[0].0.table != CANDIDATE)
    });
    assert!(blocked(&repairer.settle()).2.contains("trying again"));
    assert_eq!((world.at(TARGET), world.entries("retire")), (vec![Some(NEW); 2], 0));
    // The EXCHANGE runs a second time.
    repairer.replay();
    repairer.servers.extras().fails = None;
    world.advance(10_000);
    succeeds(&mut repairer);
}

// proves
#[test]
fn a_repaired_publication_retains_its_old_table() {
    let world = World::new(2, true);
    world.lock().replicas[1].refuses.insert("publish", 48);
    let mut repairer = Repairer::new(&world, true);
    repairer.terms.retention = Retention::asked(Some(3_600), None);
    assert_eq!(repairer.settle().report.end, End::Succeeded);
    let record = repairer.record();
    repairer.assert_tables(&[(TARGET, NEW), (&record.generations()[0].name, OLD)]);
}

// proves: Q-1
#[test]
fn the_upkeep_repairs_only_what_has_no_object() {
    for ordered in [false, true] {
        let world = World::new(2, true);
        let mut repairer = Repairer::half_swapped(&world);
        match ordered {
            true => repairer.order(Direction::Finish),
            false => repairer.terms.automatic_repair = true,
        }
        let left = repairer.keep_up();
        assert!(left.writes == 0 && matches!(left.report.requeue, Requeue::AfterMs(_)), "{left:?}");
        world.lock().owner_gone = Some(true);
        let done = repairer.keep_up();
        assert_eq!(done.written.unwrap().record.phase, Phase::Completed);
        assert!(done.repair.ended.is_some());
        repairer.assert_tables(&[(TARGET, NEW)]);
        assert_eq!(repairer.keep_up().report.requeue, Requeue::Never);
    }
}

// proves
#[test]
fn the_upkeep_goes_on_with_an_automatic_repair_only_when_it_knows_that_the_object_is_gone() {
    let world = World::new(2, true);
    let mut repairer = automatic(Repairer::checked_and_half_swapped(&world));
    repairer.terms.checks.approvals.clear();
    assert_eq!(blocked(&repairer.settle()).0, ErrorCode::ApprovalRequired);
    world.lock().owner_gone = None;
    assert_eq!((repairer.keep_up().writes, world.at(TARGET)), (0, vec![Some(NEW), Some(OLD)]));
    // The upkeep does not know the check, nor the other table that it read.
    world.lock().owner_gone = Some(true);
    repairer.keep_up();
    repairer.assert_tables(&[(TARGET, NEW)]);
}

// proves: Q-1
#[test]
fn the_upkeep_goes_on_with_an_ordered_repair_whose_object_it_cannot_look_up() {
    let world = World::new(2, true);
    let mut repairer = Repairer::half_swapped(&world);
    repairer.order(Direction::Finish);
    world.lock().owner_gone = None;
    repairer.keep_up();
    repairer.assert_tables(&[(TARGET, NEW)]);
}

// proves: Q-5
#[test]
fn the_operator_clears_a_fence_when_a_verdict_could() {
    let world = World::new(2, true);
    until_send(&world, &build::intent(), 1);
    let mut repairer = Repairer::new(&world, true);
    succeeds(&mut repairer);
    let Requeue::AfterMs(wait) = repairer.keep_up().report.requeue else { panic!("no pause") };
    assert!(wait > DEADLINES.visibility_wait_ms());
    world.advance(DEADLINES.visibility_wait_ms() - 1_000);
    assert_eq!(repairer.keep_up().writes, 0, "the statement could still arrive");
    world.advance(wait);
    world.lock().running = Some(true);
    assert_eq!(repairer.keep_up().writes, 0, "a replica runs it");
    world.lock().running = Some(false);
    assert_eq!(repairer.keep_up().writes, 1);
    assert_eq!(repairer.record().fences(), []);
    assert_eq!(repairer.pass().report.end, End::Succeeded);
    assert_eq!(repairer.keep_up().report.requeue, Requeue::Never);
}

type Tamper = fn(&mut Extension);

fn repair(extension: &mut Extension) -> &mut publication_protocol::record::Repair {
    extension.repair.as_mut().unwrap()
}

/// Each of these contradicts the protocol.
const IMPOSSIBLE: [Tamper; 6] = [
    |it| it.repair = None,
    |it| repair(it).proved_ms = None,
    |it| repair(it).direction = Direction::Revert,
    |it| drop(repair(it).steps.remove(0)),
    |it| drop(repair(it).steps.pop()),
    |it| repair(it).steps[1].to = repair(it).steps[0].to.clone(),
];

// proves: Q-3, C-9
#[test]
fn a_receipt_or_record_with_impossible_repair_steps_is_refused() {
    let mut repairer = automatic(Repairer::half_swapped(&World::new(2, true)));
    succeeds(&mut repairer);
    let receipt = repairer.receipt.clone().unwrap();
    assert_eq!(Document::parse(&receipt.to_json()).as_ref(), Ok(&receipt));
    let unordered: [Tamper; 2] =
        [|it| repair(it).ordered_by = Orderer::Verdict, |it| repair(it).steps[1].replicas = vec![(9, 9)]];
    for (at, tamper) in IMPOSSIBLE.into_iter().chain(unordered).enumerate() {
        let mut forged = receipt.clone();
        tamper(&mut forged.extension);
        assert_ne!(verify(&forged.sealed()), [], "change {at}");
    }
    for tamper in IMPOSSIBLE {
        let mut record = repairer.record();
        tamper(&mut record.extension);
        let read = Record::decode(&record.encode());
        assert_eq!(read.err(), Some(RecordError::Malformed("repair")));
    }
}
