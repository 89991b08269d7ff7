//! G-4: a `requestedAt` annotation gives one retry of a failed DROP, wherever the operator is restarted.

use crate::support::build::intent;
use crate::support::run::Operator;
use crate::support::world::World;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::{End, Requeue, Tracker};

/// Passes until the driver no longer asks for the next one at once.
fn settle(operator: &mut Operator, world: &World, intent: &Intent) -> End {
    let mut reports = (0..10).map(|_| operator.pass(world, intent).report);
    reports.find(|report| report.requeue != Requeue::Now).expect("the passes end").end
}

/// The table is published, and its predecessor is too large to drop on one replica.
fn blocked() -> (World, Operator) {
    let (world, mut operator) = (World::new(2, true), Operator::default());
    world.lock().replicas[1].refuses.insert("drop", 359);
    assert_eq!((settle(&mut operator, &world, &intent()), world.entries("drop")), (End::Stalled, 1));
    (world, operator)
}

fn handled(operator: &Operator) -> Option<&str> {
    operator.object.retry.last_handled.as_deref()
}

// proves: G-4
#[test]
fn each_request_gives_one_retry() {
    let (world, mut operator) = blocked();
    for (request, drops) in [("a", 2), ("a", 2), ("b", 3)] {
        operator.object.requested_at = Some(request.into());
        assert_eq!(settle(&mut operator, &world, &intent()), End::Stalled);
        assert_eq!((world.entries("drop"), handled(&operator)), (drops, Some(request)));
    }
    world.lock().replicas[1].refuses.clear();
    operator.object.requested_at = Some("c".into());
    assert_eq!(settle(&mut operator, &world, &intent()), End::Succeeded);
    assert_eq!((world.entries("drop"), handled(&operator)), (4, Some("c")));
}

// proves: G-4
#[test]
fn a_restart_neither_loses_a_request_nor_repeats_its_retry() {
    for (passes, last_status_is_lost) in [(0, false), (1, false), (1, true), (2, false), (2, true), (3, true)]
    {
        let (world, mut operator) = blocked();
        operator.object.requested_at = Some("a".into());
        let mut before = operator.object.clone();
        for _ in 0..passes {
            before = operator.object.clone();
            operator.pass(&world, &intent());
        }
        if last_status_is_lost {
            operator.object = before;
        }
        operator.tracker = Tracker::default();
        settle(&mut operator, &world, &intent());
        let after = (world.entries("drop"), handled(&operator), &operator.object.retry.accepted);
        assert_eq!(after, (2, Some("a"), &None), "after {passes} passes, lost: {last_status_is_lost}");
    }
}

// proves: G-4
#[test]
fn a_second_request_during_a_restart_gets_its_own_retry() {
    let (world, mut operator) = blocked();
    operator.object.requested_at = Some("a".into());
    operator.pass(&world, &intent());
    let mut restarted = Operator { object: operator.object.clone(), ..Operator::default() };
    operator.pass(&world, &intent());
    assert_eq!(world.entries("drop"), 2);
    restarted.object.requested_at = Some("b".into());
    settle(&mut restarted, &world, &intent());
    assert_eq!((world.entries("drop"), handled(&restarted)), (3, Some("b")));
}

// proves: G-4
#[test]
fn a_request_stays_open_while_the_retry_cannot_be_sent() {
    let (world, mut operator) = blocked();
    operator.object.requested_at = Some("a".into());
    world.lock().replicas[1].up = false;
    settle(&mut operator, &world, &intent());
    assert_eq!((world.entries("drop"), handled(&operator)), (1, None), "a replica is down");
    world.lock().replicas[1].up = true;
    settle(&mut operator, &world, &Intent { suspended: true, ..intent() });
    assert_eq!((world.entries("drop"), handled(&operator)), (1, None), "the cluster is suspended");
    settle(&mut operator, &world, &intent());
    assert_eq!((world.entries("drop"), handled(&operator)), (2, Some("a")));
}

// proves: G-4
#[test]
fn a_request_from_before_the_drop_does_not_retry_it() {
    let (world, mut operator) = (World::new(2, true), Operator::default());
    world.lock().replicas[1].refuses.insert("drop", 359);
    operator.object.requested_at = Some("a".into());
    assert_eq!(settle(&mut operator, &world, &intent()), End::Stalled);
    assert_eq!((world.entries("drop"), handled(&operator)), (1, Some("a")));
}

#[test]
fn before_the_dispatch_a_request_is_handled_once_the_servers_answer() {
    let (world, mut operator) = (World::new(2, true), Operator::default());
    let suspended = Intent { suspended: true, ..intent() };
    operator.object.requested_at = Some("a".into());
    world.lock().replicas[1].up = false;
    settle(&mut operator, &world, &suspended);
    assert_eq!(handled(&operator), None);
    world.lock().replicas[1].up = true;
    settle(&mut operator, &world, &suspended);
    assert_eq!((handled(&operator), world.entries("publish")), (Some("a"), 0));
}

// proves: G-4
#[test]
fn another_change_or_a_verdict_gives_one_retry_too() {
    let (world, mut operator) = blocked();
    operator.inputs_digest = "labelled while no operator ran".into();
    operator.tracker = Tracker::default();
    settle(&mut operator, &world, &intent());
    settle(&mut operator, &world, &intent());
    assert_eq!(world.entries("drop"), 2);
    operator.tracker.note_verdict();
    settle(&mut operator, &world, &intent());
    settle(&mut operator, &world, &intent());
    assert_eq!(world.entries("drop"), 3);
}

/// `kubectl apply` changes another annotation together with `requestedAt`.
// proves: G-4
#[test]
fn a_request_that_comes_with_another_change_gives_one_retry() {
    let (world, mut operator) = blocked();
    operator.object.requested_at = Some("a".into());
    operator.inputs_digest = "applied".into();
    world.lock().replicas[0].readonly = true;
    settle(&mut operator, &world, &intent());
    assert_eq!((world.entries("drop"), handled(&operator)), (1, None), "the new table is not healthy");
    world.lock().replicas[0].readonly = false;
    settle(&mut operator, &world, &intent());
    settle(&mut operator, &world, &intent());
    assert_eq!((world.entries("drop"), handled(&operator)), (2, Some("a")));
}
