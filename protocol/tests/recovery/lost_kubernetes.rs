//! The Kubernetes cluster `lost` is gone, and `kube-1` carries on from the Keeper record.
#![allow(clippy::unwrap_used)]

use crate::support::build::{self, ALIEN, CANDIDATE, NEW, OLD, TARGET, intent_in, names};
use crate::support::repair::Repairer;
use crate::support::world::World;
use publication_protocol::driver::{End, Requeue};
use publication_protocol::record::VersionedRow;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::RowExpectation;
use publication_protocol::types::limits::SET_STANDSTILL_MS;
use publication_protocol::types::phase::Phase;

/// An object without a status, and its operator.
fn object(world: &World, kube: &str, invocation: Option<&str>, automatic: bool) -> Repairer {
    world.lock().witnesses.clear();
    let mut object = Repairer::new(world, automatic);
    object.intent = intent_in(kube, invocation, names());
    object.terms.invocation = invocation.map(str::to_owned);
    object
}

fn lost_half_way() -> World {
    let world = World::new(2, true);
    world.lock().replicas[1].refuses.insert("publish", 48);
    assert_eq!(object(&world, "lost", Some("run"), false).settle().report.end, End::Stalled);
    // That is what a GET in the new cluster would say.
    world.lock().owner_gone = Some(true);
    world
}

/// The owner writes its record.
fn progress(world: &World) {
    let last = world.lock().stored.last().cloned().unwrap();
    world.lock().stored.push(VersionedRow { version: last.version + 1, ..last });
}

// proves: Q-1, H-2
#[test]
fn a_swap_of_a_lost_cluster_is_finished_once_its_record_has_stood_still() {
    let world = lost_half_way();
    let mut again = object(&world, "kube-1", Some("run"), true);
    let waiting = again.pass();
    let told = &waiting.report.findings[0].message;
    assert!(told.contains("an earlier object with this name in another Kubernetes cluster"), "{told}");
    assert!(waiting.conflicts.waited_for.is_some() && !told.contains("ns/pub"), "{told}");

    for _ in 0..2 {
        assert!(matches!(again.keep_up().report.requeue, Requeue::AfterMs(ms) if ms <= SET_STANDSTILL_MS));
        world.advance(SET_STANDSTILL_MS - 1_000);
        assert_eq!((again.keep_up().writes, world.at(TARGET)), (0, vec![Some(NEW), Some(OLD)]));
        progress(&world);
    }
    again.keep_up();
    world.advance(SET_STANDSTILL_MS);
    // The repair takes two passes, and the second does not wait again.
    again.servers.extras().fails = Some(|number, _| number == 2);
    assert!(again.keep_up().writes > 0);
    again.servers.extras().fails = None;
    world.advance(10_000);
    again.keep_up();
    again.assert_tables(&[(TARGET, NEW)]);
    assert_eq!((again.pass().report.end, world.publications()), (End::Succeeded, 1));
}

// proves: Q-1
#[test]
fn under_manual_recovery_a_swap_of_a_lost_cluster_waits_for_a_person() {
    let world = lost_half_way();
    let mut again = object(&world, "kube-1", Some("run"), false);
    for _ in 0..3 {
        assert_eq!((again.keep_up().writes, again.pass().report.end), (0, End::Waiting));
        world.advance(3_600_000);
    }
    assert_eq!(world.at(TARGET), [Some(NEW), Some(OLD)]);
}

// proves: C-11
#[test]
fn a_prepared_record_of_a_lost_cluster_is_taken_once_it_has_stood_still() {
    let (world, mut record) = (World::new(2, true), build::record_in(Phase::Prepared, 2));
    let lost = intent_in("lost", None, names());
    (record.operation, record.payload.owner) = (lost.operation, lost.owner);
    world.lock().stored.push(VersionedRow { row: record.encode(), version: 0 });
    world.lock().owner_gone = Some(true);
    let mut again = object(&world, "kube-1", None, false);
    for pause in [SET_STANDSTILL_MS - 1_000, 1_000] {
        assert_eq!((again.pass().report.end, world.counts().mutations), (End::Waiting, 0));
        world.advance(pause);
    }
    assert_eq!(again.settle().report.end, End::Succeeded);
    again.assert_tables(&[(TARGET, NEW)]);
}

// proves: H-2, B-7
#[test]
fn only_the_same_invocation_is_told_that_it_has_been_published() {
    for first in [Some("run"), None] {
        let world = World::new(2, true);
        let mut lost = object(&world, "lost", first, false);
        assert_eq!(lost.settle().report.end, End::Succeeded);
        let writes = world.counts().mutations;

        if first.is_some() {
            let report = object(&world, "kube-1", first, false).pass().report;
            let operation = report.stored.map(|stored| stored.record.operation);
            assert_eq!((report.end, operation), (End::Succeeded, Some(lost.intent.operation)));
        }
        let mut other_rows = object(&world, "kube-1", first, false);
        other_rows.intent.plan =
            publication_protocol::types::identity::plan_digest(CANDIDATE, RowExpectation::Exact(11));
        let mut other_namespace = object(&world, "kube-1", first, false);
        other_namespace.intent.owner.namespace = "other".into();
        let others = [None, Some("next")].map(|invocation| object(&world, "kube-1", invocation, false));
        for mut other in others.into_iter().chain([other_rows, other_namespace]) {
            // Before and after its table exists.
            for table in [None, Some(ALIEN)] {
                world
                    .lock()
                    .replicas
                    .iter_mut()
                    .for_each(|its| its.tables.extend(table.map(|it| (CANDIDATE.into(), it))));
                let report = other.pass().report;
                assert_eq!(
                    (report.end, report.findings[0].code),
                    (End::Stalled, ErrorCode::CandidateNameSpent)
                );
                world.lock().replicas.iter_mut().for_each(|its| _ = its.tables.remove(CANDIDATE));
            }
        }
        assert_eq!((world.counts().mutations, world.at(TARGET)), (writes, vec![Some(NEW); 2]));
    }
}
