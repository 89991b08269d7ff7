//! api: an object older than the one last published there is refused for good.

use crate::support::build::{CANDIDATE, NEW, TARGET, intent, intent_of, names, owner, record_in};
use crate::support::run::one;
use crate::support::stepper::{Stepper, reads_tables};
use crate::support::world::{Execution, World};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::{End, Memory, PortAnswer, PortCall, Report, Requeue};
use publication_protocol::record::{Record, VersionedRow};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::Names;
use publication_protocol::types::phase::Phase;

/// The object that asks, made at 1 000 ms, with a candidate of its own.
fn asking() -> Intent {
    intent_of("uid-1", Names::new("c", "db", TARGET, "t__pub_2").expect("names"))
}

/// What another object left in the record.
fn left(phase: Phase, created_ms: u64, kube_uid: &str) -> Record {
    let mut record = record_in(phase, 2);
    record.operation = intent_of("uid-2", names()).operation;
    record.payload.owner.created_ms = created_ms;
    record.payload.owner.kube_uid = kube_uid.into();
    record
}

fn pass_over(record: &Record) -> (World, Report) {
    let world = World::new(2, true);
    world.lock().stored.push(VersionedRow { row: record.encode(), version: 0 });
    for replica in &mut world.lock().replicas {
        replica.tables.remove(CANDIDATE);
        replica.tables.insert("t__pub_2".into(), NEW);
    }
    let report = one(&world, &asking(), Memory::default()).expect("no crash");
    (world, report)
}

fn refused(what: &str, record: &Record, by: &Record) {
    let (world, report) = pass_over(record);
    let said: Vec<_> = report.findings.iter().map(|f| (f.code, f.rule, f.message.clone())).collect();
    let message = format!(
        "a newer object has published to this target (operation {}); to publish this candidate anyway, create a new object",
        by.operation.short()
    );
    assert_eq!(said, [(ErrorCode::Superseded, "api", message)], "{what}");
    assert_eq!((report.end, report.requeue), (End::Failed, Requeue::Never), "{what}");
    assert_eq!((world.counts().mutations, world.counts().sends), (0, 0), "{what}: nothing is written");
    assert_eq!(world.phases(), [record.phase.as_str()], "{what}");
}

// proves: C-8
#[test]
fn an_object_older_than_the_one_published_there_fails_and_writes_nothing() {
    let newer = left(Phase::Completed, owner().created_ms + 1, "kube-1");
    refused("last published", &newer, &newer);
    // Somebody who published nothing came after it.
    let mut later = left(Phase::Released, 1, "kube-1");
    later.operation = intent_of("uid-3", names()).operation;
    later.payload.recent = newer.recent_with_self(4);
    refused("listed", &later, &newer);
}

// proves: C-8
#[test]
fn only_a_newer_publication_of_the_same_kubernetes_cluster_stands_in_the_way() {
    let at = owner().created_ms;
    for (what, record) in [
        ("older", left(Phase::Completed, at - 1, "kube-1")),
        ("equal", left(Phase::Completed, at, "kube-1")),
        ("newer, of another Kubernetes cluster", left(Phase::Completed, at + 1, "kube-2")),
        ("newer, and published nothing", left(Phase::Abandoned, at + 1, "kube-1")),
        ("newer, and released", left(Phase::Released, at + 1, "kube-1")),
    ] {
        let (world, report) = pass_over(&record);
        assert_eq!((report.end, world.publications()), (End::Succeeded, 1), "{what}: {report:?}");
        world.judge();
    }
}

/// Another operation holds the record now, and lists ours as released.
fn taken(world: &World) {
    let version = world.lock().stored.last().expect("a row").version + 1;
    let mut others = left(Phase::InProgress, owner().created_ms, "kube-1");
    others.payload.recent = record_in(Phase::Released, 2).recent_with_self(version);
    world.lock().stored.push(VersionedRow { row: others.encode(), version });
}

// proves: C-8, F-2
#[test]
fn who_finds_another_operation_in_its_slot_does_not_judge_it() {
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    let mut stepper = Stepper::new(&world, &intent());
    let send = stepper.until(PortAnswer::Begin, |call| matches!(call, PortCall::Send(..)));
    let sent = stepper.perform(send);
    taken(&world);
    let report = stepper.finish(sent);
    assert_eq!((report.end, report.requeue, report.class), (End::Waiting, Requeue::Now, None));
    assert_eq!(world.counts().scans, 2, "N-7, and the observation that is discarded");
    // The same between the two reads of one observation.
    world.lock().stored.pop();
    let mut stepper = Stepper::new(&world, &intent());
    let replicas = stepper.until(PortAnswer::Begin, reads_tables);
    let seen = stepper.perform(replicas);
    taken(&world);
    let report = stepper.finish(seen);
    assert_eq!((report.end, report.requeue, report.class), (End::Waiting, Requeue::Now, None));
    assert_eq!(world.counts().scans, 3);
}
