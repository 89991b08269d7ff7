//! api: `suspend` begins nothing new; what is in flight is still resolved.

use crate::support::build::{NEW, OLD, TARGET, intent};
use crate::support::run::{one, until_quiet};
use crate::support::stepper::Stepper;
use crate::support::world::{Execution, World};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::{End, Held, Memory, Report};
use publication_protocol::strategy::exchange::classify::Classification;
use publication_protocol::types::phase::Phase;

fn suspended() -> Intent {
    Intent { suspended: true, ..intent() }
}

/// Passes of one worker over time, as its reports ask for them.
fn passes(world: &World, intent: &Intent, mut memory: Memory) -> Report {
    let mut last = None;
    for _ in 0..8 {
        let report = one(world, intent, memory).expect("no crash");
        world.advance(60_000);
        world.judge();
        memory = report.memory.clone();
        last = Some(report);
    }
    last.expect("a report")
}

// proves: C-8, D-1
#[test]
fn nothing_is_begun_while_suspended() {
    let world = World::new(2, true);
    let report = passes(&world, &suspended(), Memory::default());
    assert_eq!((report.end, report.held, world.counts().mutations), (End::Waiting, Some(Held::Suspended), 0));
    // Suspended between PREPARED and the dispatch.
    Stepper::new(&world, &intent()).until_cas("DISPATCHING");
    let report = passes(&world, &suspended(), Memory::default());
    assert_eq!((report.end, report.held, world.counts().sends), (End::Waiting, Some(Held::Suspended), 0));
    assert_eq!(world.phases(), ["PREPARED"]);
    assert_eq!(until_quiet(&world, &intent()).end, End::Succeeded);
}

// proves: F, G-1, G-3, C-8
#[test]
fn what_is_in_flight_is_committed_while_suspended_and_cleaned_up_afterwards() {
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    let sent = one(&world, &intent(), Memory::default()).expect("no crash");
    world.lock().execute(0, 1);
    // Suspended with one replica done: still waited for.
    let report = passes(&world, &suspended(), sent.memory);
    assert_eq!((report.end, report.class), (End::Waiting, Some(Classification::PartialInProgress)));
    assert_eq!(world.at(TARGET), [Some(NEW), Some(OLD)]);
    world.lock().execute(0, 2);
    for memory in [report.memory, Memory::default()] {
        let report = passes(&world, &suspended(), memory);
        assert_eq!((report.end, world.phase()), (End::Waiting, Some(Phase::Committed)), "{report:?}");
        let record = world.record().expect("a record");
        assert!(record.payload.dispatches[0].receipt.is_some(), "D-6: stored while it is there");
        assert_eq!((record.epoch, world.entries("retire"), world.counts().sends), (1, 0, 1));
        assert!(!world.phases().contains(&"RETIRE_DISPATCHING".to_owned()), "{:?}", world.phases());
    }
    world.lock().execution = Execution::AtOnce;
    assert_eq!(until_quiet(&world, &intent()).end, End::Succeeded);
    assert_eq!((world.publications(), world.entries("retire"), world.entries("drop")), (1, 1, 1));
    assert_eq!(world.at(TARGET), [Some(NEW), Some(NEW)]);
}

// proves: F, G-3
#[test]
fn a_cleanup_that_is_under_way_is_accounted_for_and_not_carried_on() {
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    let mut report = one(&world, &intent(), Memory::default()).expect("no crash");
    world.lock().execute_all();
    while world.entries("retire") == 0 {
        report = one(&world, &intent(), report.memory).expect("no crash");
        world.advance(1_000);
    }
    world.lock().execute_all();
    let report = passes(&world, &suspended(), report.memory);
    assert_eq!((report.end, world.entries("drop"), world.counts().sends), (End::Waiting, 0, 2));
    world.lock().execution = Execution::AtOnce;
    assert_eq!(until_quiet(&world, &intent()).end, End::Succeeded);
    assert_eq!((world.entries("retire"), world.entries("drop")), (1, 1));
}
