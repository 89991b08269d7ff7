//! a rollback while a replica does not respond.

use super::*;
use crate::support::repair::Repairer;
use crate::support::shards::sharded_world;
use publication_protocol::admission::absence::Excuse;
use publication_protocol::receipt::Document;
use publication_protocol::record::{Direction, Reference};
use publication_protocol::sql::parse::TableName;

/// The first publication has retained `OLD`, these replicas are down since, and a rollback is about to begin.
fn outage(shape: &'static [u32], down: &[usize]) -> (World, Repairer) {
    let (world, first) = (sharded_world(shape, true), build::intent());
    world.lock().watch = Some(Box::new(Unjudged { owners_gone: false }));
    assert_eq!(run(&world, &first, &for_a_day()).end, End::Succeeded);
    down.iter().for_each(|at| world.lock().replicas[*at].up = false);
    // From here on the world judges the rollback as its one publication.
    world.lock().witnesses.clear();
    world.lock().queue.clear();
    let mut rollback = Repairer::new(&world, false);
    (rollback.intent, rollback.terms.retention) = (intent(BACK), restoring(first.operation));
    (world, rollback)
}

fn give_verdict(rollback: &mut Repairer) {
    let evidence = rollback.pass().report.evidence.expect("the rollback asks for a verdict");
    rollback.terms.excuses.push(Excuse::new("verdict".into(), evidence));
}

/// The rollback has swapped every replica but the last of three.
fn restored() -> (World, Repairer) {
    let (world, mut rollback) = outage(&[3], &[2]);
    give_verdict(&mut rollback);
    let report = rollback.settle().report;
    assert_eq!((report.end, report.findings[0].rule), (End::Stalled, "X-4"), "{:?}", report.findings);
    assert!(report.findings[0].message.starts_with("2 of 3 replicas serve"), "{:?}", report.findings);
    assert_eq!(world.at(TARGET), [Some(OLD), Some(OLD), Some(NEW)]);
    (world, rollback)
}

pub fn receipt() -> Document {
    restored().1.receipt.expect("a receipt")
}

fn come_back(world: &World) {
    world.lock().replicas.iter_mut().for_each(|replica| replica.up = true);
    world.lock().execute_all();
}

// proves: X-4
#[test]
fn the_record_is_held_and_nothing_expires_until_the_replica_is_back() {
    let (world, mut rollback) = restored();
    world.advance(2 * DAY_MS);
    keep_up(&world, &[]);
    assert_eq!(rollback.settle().report.end, End::Stalled);
    assert_eq!((record(&world).phase, world.lock().queue.len()), (Phase::InProgress, 1));
    come_back(&world);
    assert_eq!(rollback.settle().report.end, End::Succeeded);
    assert_tables(&world, OLD, &[NEW]);
}

// proves: X-4, P-3
#[test]
fn an_absent_replica_is_bound_to_its_own_tables() {
    for absent in 0..4 {
        let (world, mut rollback) = outage(&[2, 2], &[absent]);
        give_verdict(&mut rollback);
        // An older publication waits for the same replica.
        rollback.intent.behind = Some("older".into());
        assert_eq!(rollback.settle().report.end, End::Stalled);
        assert_eq!(world.at(TARGET).iter().filter(|table| **table == Some(OLD)).count(), 3);
        come_back(&world);
        assert_eq!(rollback.settle().report.end, End::Succeeded);
        assert_tables(&world, OLD, &[NEW]);
    }
}

// proves
#[test]
fn a_replica_that_has_lost_its_statement_is_repaired_in_either_direction() {
    for (direction, end, live, kept) in
        [(Direction::Finish, End::Succeeded, OLD, NEW), (Direction::Revert, End::Failed, NEW, OLD)]
    {
        let (world, mut rollback) = restored();
        // The entry is gone, and the replica will never run it.
        for entry in &mut world.lock().queue {
            (entry.gone, entry.hosts) = (true, Vec::new());
        }
        come_back(&world);
        assert_eq!(code(&rollback.settle().report), (End::Stalled, Some(ErrorCode::OutcomeUnknown)));
        rollback.order(direction);
        assert_eq!(rollback.settle().report.end, end);
        assert_tables(&world, live, &[kept]);
    }
}

// proves: X-4
#[test]
fn a_verdict_excuses_only_its_own_rollback_and_the_replicas_that_were_absent() {
    let (world, mut rollback) = outage(&[3], &[2]);
    give_verdict(&mut rollback);
    let waits = |rollback: &mut Repairer| {
        assert_eq!(code(&rollback.settle().report), (End::Stalled, Some(ErrorCode::EndpointUnavailable)));
        assert_eq!((record(&world).phase, world.at(TARGET)), (Phase::Completed, vec![Some(NEW); 3]));
    };
    world.lock().replicas[1].up = false;
    waits(&mut rollback);
    world.lock().replicas[1].up = true;
    rollback.intent = intent("t__pub_other");
    waits(&mut rollback);
    // Nor does the verdict let the same operation publish a candidate.
    put(&world, BACK, ALIEN);
    (rollback.intent, rollback.terms.retention) = (intent(BACK), for_a_day());
    waits(&mut rollback);
}

// proves: X-4, D-1
#[test]
fn a_replica_that_is_back_before_the_dispatch_is_checked_like_the_others() {
    let (world, mut rollback) = outage(&[3], &[2]);
    give_verdict(&mut rollback);
    world.lock().witness_refused = true;
    assert_eq!(rollback.pass().report.passed, [Phase::Prepared]);
    world.lock().witness_refused = false;
    come_back(&world);
    let report = rollback.pass().report;
    assert_eq!((report.passed, report.findings), (vec![Phase::Released], vec![]));
    assert_eq!(rollback.settle().report.end, End::Succeeded);
    assert_tables(&world, OLD, &[NEW]);
}

// proves: X-4
#[test]
fn what_cannot_go_without_a_replica_asks_for_no_verdict() {
    let refused = |(world, mut rollback): (World, Repairer), why: &str| {
        let report = rollback.pass().report;
        assert!(report.evidence.is_none() && report.findings[0].message.contains(why), "{report:?}");
        assert_eq!(record(&world).phase, Phase::Completed);
    };
    refused(outage(&[2, 1], &[2]), "no other replica of the shard");
    let (world, mut rollback) = outage(&[3], &[2]);
    rollback.terms.partitions.list = vec!["1".into()];
    refused((world, rollback), "it restores partitions");
    let (world, mut rollback) = outage(&[3], &[2]);
    let parent = TableName { database: "db".into(), table: "parent".into() };
    rollback.terms.references.declared = Some(vec![Reference::new("fk".into(), parent, vec![], true)]);
    refused((world, rollback), "has references");
    let (world, rollback) = outage(&[3], &[2]);
    world.lock().shards = None;
    world.lock().replicas[1].number = 9;
    refused((world, rollback), "the replicas have changed");
}
