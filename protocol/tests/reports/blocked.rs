//! F-3: what a report says of an operation that does not go on, and when it stops to call it waiting.
#![allow(clippy::panic)]

use crate::support::build::{ALIEN, TARGET, intent};
use crate::support::run::{one, until_quiet};
use crate::support::world::{Execution, World};
use publication_protocol::driver::{End, Memory, Report, Requeue};
use publication_protocol::strategy::exchange::classify::Classification;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::limits::UNOBSERVED_GRACE_MS;

fn pass(world: &World, memory: Memory) -> Report {
    one(world, &intent(), memory).expect("no crash")
}

fn only(report: &Report) -> &Finding {
    let [finding] = report.findings.as_slice() else { panic!("{report:?}") };
    finding
}

// proves: F-3, D-3, K29
#[test]
fn each_member_is_told_with_what_its_statement_came_to() {
    let world = World::new(3, true);
    world.lock().execution = Execution::Manual;
    world.lock().replicas[1].refuses.insert("publish", 123);
    let first = pass(&world, Memory::default());
    world.lock().execute(0, 1);
    world.lock().execute(0, 2);
    world.lock().replicas[2].tables.insert(TARGET.into(), ALIEN);
    let report = pass(&world, first.memory);
    let finding = only(&report);
    assert_eq!((report.end, finding.rule), (End::Stalled, "D-5"));
    let told: Vec<&str> = finding.message.split(", ").collect();
    assert!(told[0].ends_with("Committed (code 0)"), "{told:?}");
    assert!(told[1].ends_with("Pending (code 123)"), "{told:?}");
    assert!(told[2].ends_with("(statement unfinished)"), "{told:?}");
}

// proves: F, G-2, G-4
#[test]
fn a_finding_names_the_rule_that_holds_the_operation() {
    for (action, code, rule) in [("publish", 123, "F"), ("drop", 48, "G-4")] {
        let world = World::new(2, true);
        world.lock().replicas[1].refuses.insert(action, code);
        let report = until_quiet(&world, &intent());
        assert_eq!((report.end, only(&report).rule), (End::Stalled, rule), "{report:?}");
        // One look is enough where no two reads can have seen a statement run in between.
        let before = world.lock().trace.len();
        pass(&world, Memory::default());
        let looks = world.lock().trace[before..].iter().filter(|call| **call == "members").count();
        assert_eq!(looks, 1, "{action}");
    }
    let world = World::new(2, true);
    world.lock().replicas[1].refuses.insert("drop", 48);
    until_quiet(&world, &intent());
    world.lock().replicas[0].tables.insert(TARGET.into(), ALIEN);
    assert_eq!(only(&pass(&world, Memory::default())).rule, "G-2");
}

// proves: F-3
#[test]
fn a_member_that_cannot_be_read_stalls_the_operation_only_after_its_grace() {
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    let first = pass(&world, Memory::default());
    world.lock().execute_all();
    world.lock().replicas[1].up = false;
    world.lock().tick_ms = 0;
    let mut memory = first.memory;
    let ends = [0, UNOBSERVED_GRACE_MS, 1].map(|ms| {
        world.advance(ms);
        let mut report = pass(&world, std::mem::take(&mut memory));
        while report.requeue == Requeue::Now {
            report = pass(&world, report.memory);
        }
        memory = report.memory;
        (report.end, report.class.and_then(Classification::cause))
    });
    let unobserved = Some("MemberUnobserved");
    assert_eq!(ends, [(End::Waiting, unobserved), (End::Waiting, unobserved), (End::Stalled, unobserved)]);
}
