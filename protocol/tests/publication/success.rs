//! The shell over the in-memory world, when nothing goes wrong.

use crate::support::build::{CANDIDATE, NEW, TARGET, intent};
use crate::support::run::{one, until_quiet};
use crate::support::world::{Counts, World};
use publication_protocol::driver::{End, Requeue};
use publication_protocol::strategy::exchange::replica::ReplicaState;
use publication_protocol::types::phase::Phase;

// proves: G-3, G-5, D-6, C-3
#[test]
fn an_existing_target_costs_five_mutations_three_statements_four_scans() {
    for replicas in [2, 3, 5] {
        let world = World::new(replicas, true);
        let report = one(&world, &intent(), Default::default()).expect("no crash");
        assert_eq!((report.end, report.requeue), (End::Succeeded, Requeue::Never), "{report:?}");
        let expected = Counts {
            mutations: 5,
            sends: 3,
            scans: 4,
            // Only a statement that does not progress is diagnosed.
            backlogs: 0,
            exact_reads: 5,
            witnesses: 1,
            owner_reads: 0,
            // Admission, D-1, and one per statement.
            member_reads: 5,
            // Once, before the record is taken.
            preflights: 1,
            // Begin and D-1. Each statement's observation begins with the read-back, and ends in a CAS.
            slot_reads: 2,
        };
        assert_eq!(world.counts(), expected);
        let phases = ["PREPARED", "DISPATCHING", "RETIRE_DISPATCHING", "DROP_DISPATCHING", "COMPLETED"];
        assert_eq!(world.phases(), phases);
        assert_eq!(world.at(TARGET), vec![Some(NEW); replicas as usize]);
        for replica in &world.lock().replicas {
            assert_eq!(replica.tables.len(), 1, "only the target is left: {:?}", replica.tables);
        }
        world.judge();
    }
}

// proves: G-5, H-1
#[test]
fn an_absent_target_costs_three_mutations_and_one_statement() {
    let world = World::new(2, false);
    let report = one(&world, &intent(), Default::default()).expect("no crash");
    assert_eq!(report.end, End::Succeeded, "{report:?}");
    let counts = world.counts();
    assert_eq!((counts.mutations, counts.sends, counts.scans, counts.witnesses), (3, 1, 2, 1));
    assert_eq!(world.phases(), ["PREPARED", "DISPATCHING", "COMPLETED"]);
    assert_eq!(world.at(TARGET), [Some(NEW), Some(NEW)]);
    assert_eq!(world.at(CANDIDATE), [None, None]);
}

// proves: H-2, A-2
#[test]
fn a_completed_operation_does_nothing_when_asked_again() {
    let world = World::new(2, true);
    until_quiet(&world, &intent());
    let before = world.counts();
    let again = one(&world, &intent(), Default::default()).expect("no crash");
    assert_eq!((again.end, again.requeue, again.findings), (End::Succeeded, Requeue::Never, vec![]));
    let after = world.counts();
    assert_eq!((after.mutations, after.sends, after.scans), (before.mutations, before.sends, before.scans));
    assert_eq!(world.phase(), Some(Phase::Completed));
}

/// Another object of the same invocation: it performs nothing, and says how every replica is.
// proves: H-2
#[test]
fn asked_again_by_another_object_every_member_is_shown() {
    let world = World::new(2, true);
    until_quiet(&world, &intent());
    let before = world.counts();
    let mut again = intent();
    again.owner.uid = "another".into();
    let report = one(&world, &again, Default::default()).expect("no crash");
    let states: Vec<&str> = report.states.values().map(ReplicaState::as_str).collect();
    assert_eq!((report.end, states), (End::Succeeded, vec!["Cleaned", "Cleaned"]));
    assert_eq!((world.counts().mutations, world.counts().sends), (before.mutations, before.sends));
    assert_eq!(report.stored.map(|stored| stored.record.payload.owner.uid), Some("uid-1".into()));
}
