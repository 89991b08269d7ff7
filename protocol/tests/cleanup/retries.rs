//! Cleanup statements that fail for a while, and records of objects that cannot go on.
#![allow(clippy::unwrap_used)]

use crate::support::build::intent;
use crate::support::run::{Process, until_quiet};
use crate::support::world::{Fault, World};
use publication_protocol::driver::End;
use publication_protocol::driver::intent::Intent;
use publication_protocol::strategy::exchange::classify::Classification;
use publication_protocol::types::phase::Phase;

// proves: G-4, F-3
#[test]
fn early_passes_and_restarts_do_not_use_up_the_epochs_of_a_failing_cleanup() {
    for action in ["retire", "drop"] {
        let (world, mut process) = (World::new(2, true), Process::default());
        world.lock().replicas[1].refuses.insert(action, 241);
        for _ in 0..20 {
            for report in [process.pass(&world, &intent()), Process::default().pass(&world, &intent())] {
                assert_eq!(report.end, End::Waiting);
                assert!(report.findings[0].message.contains("(replica 2) (code 241)"), "{report:?}");
            }
        }
        assert_eq!(world.entries(action), 1);
        process.pass_and_wait(&world, &intent());
        process.pass(&world, &intent());
        assert_eq!(world.entries(action), 2, "the pause is over");
        world.lock().replicas[1].refuses.clear();
        process.pass(&world, &Intent { changed: true, ..intent() });
        assert_eq!(world.entries(action), 3, "a person need not wait for it");
        assert_eq!(until_quiet(&world, &intent()).end, End::Succeeded);
    }
}

// proves: G-4
#[test]
fn a_drop_that_keeps_failing_on_a_busy_host_leaves_epochs_for_a_person() {
    let world = World::new(2, true);
    world.lock().replicas[1].refuses.insert("drop", 202);
    let report = until_quiet(&world, &intent());
    assert_eq!(
        (report.class.and_then(Classification::cause), world.entries("drop")),
        (Some("DropFailed"), 5)
    );
    world.lock().replicas[1].refuses.clear();
    assert_eq!(until_quiet(&world, &Intent { changed: true, ..intent() }).end, End::Succeeded);
}

// proves: C-10
#[test]
fn a_prepared_write_that_lands_after_the_deadline_takes_no_slot() {
    let rehearsal = World::new(2, true);
    until_quiet(&rehearsal, &intent());
    let write = rehearsal.lock().trace.iter().position(|call| *call == "mutate").unwrap() as u32;
    for row_exists in [false, true] {
        let (world, mut process) = (World::new(2, true), Process::default());
        if row_exists {
            world.lock().unsendable = true;
            process.pass(&world, &intent());
        }
        let at = world.lock().calls + write;
        world.lock().faults.insert(at, Fault::Delayed(60_000));
        process.pass(&world, &intent());
        assert_eq!(process.pass(&world, &Intent { deadline_passed: true, ..intent() }).end, End::Failed);
        world.lock().arrive(0);
        assert_eq!((world.phase(), world.publications()), (Some(Phase::Released), 0));
    }
}

// proves: C-10, C-14
#[test]
fn an_object_whose_status_cannot_be_written_gives_up_its_slot() {
    let (world, mut process) = (World::new(2, true), Process::default());
    world.lock().witness_refused = true;
    for phase in [Phase::Prepared, Phase::Prepared, Phase::Released, Phase::Released] {
        assert_eq!(process.pass_and_wait(&world, &intent()).findings[0].rule, "C-14");
        assert_eq!((world.phase(), world.publications()), (Some(phase), 0));
    }
    world.lock().witness_refused = false;
    assert_eq!(process.pass(&world, &intent()).end, End::Succeeded);
}
