//! H-2: what a receipt tells of its last look, and beside a record that has moved on.
#![allow(clippy::panic)]

use crate::support::build::{ALIEN, NEW, RETIRED, TARGET, account, answer, intent, record_in, server};
use crate::support::run::one;
use crate::support::world::{Execution, World};
use publication_protocol::driver::Memory;
use publication_protocol::observation::generation::GenerationIdentity;
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::receipt::{self, Document, Scene, compare, verify};
use publication_protocol::record::{Payload, Record, StoredRecord, VerdictNote};
use publication_protocol::strategy::exchange::replica::ReplicaState;
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::phase::Phase;

fn stored(record: Record, version: u64) -> StoredRecord {
    StoredRecord { record, version }
}

fn receipt_of(record: Record, version: u64) -> Document {
    receipt::of(Scene::of_stored(&stored(record, version), "platform/analytics".into(), "0.1.0", 9), None)
}

/// Names of what contradicts the receipt, and of what only came later.
fn found(document: &Document, stored: &StoredRecord) -> [String; 2] {
    let replicas = [1, 2].map(|at| answer(2, at, &[(TARGET, Some(NEW))])).to_vec();
    let live = compare(document, Some(stored), &ReplicasAnswer { replicas, failures: vec![] });
    [live.contradicted, live.drifted].map(|flaws| flaws.iter().map(|f| f.name).collect::<Vec<_>>().join(" "))
}

// proves: H-2, C-13
#[test]
fn a_record_that_moved_on_is_told_from_an_older_one() {
    let completed = record_in(Phase::Completed, 2);
    let document = receipt_of(completed.clone(), 7);
    assert_eq!(found(&document, &stored(completed.clone(), 7)), ["", ""]);
    assert_eq!(found(&document, &stored(completed.clone(), 8)), ["", "RecordMovedOn"]);
    assert_eq!(found(&document, &stored(completed, 0)), ["", "RecordRestored"]);
    assert_eq!(found(&document, &stored(record_in(Phase::InProgress, 2), 6)), ["RecordDiffers", ""]);
}

// proves: H-2, C-8
#[test]
fn only_a_later_publication_supersedes() {
    let holder = |recent: &[(Phase, &str, u64)]| {
        let mut record = record_in(Phase::Released, 2);
        record.operation = Digest::of_bytes(b"holds the slot and published nothing");
        record.payload.recent = recent
            .iter()
            .map(|(phase, operation, version)| {
                let mut ended = record_in(*phase, 2);
                if !operation.is_empty() {
                    ended.operation = Digest::of_bytes(operation.as_bytes());
                }
                ended.recent_with_self(*version).pop().expect("itself")
            })
            .collect();
        stored(record, 30)
    };
    let completed = receipt_of(record_in(Phase::Completed, 2), 7);
    let own = (Phase::Completed, "", 7);
    assert_eq!(found(&completed, &holder(&[(Phase::Completed, "before", 3), own])), ["", ""]);
    assert_eq!(found(&completed, &holder(&[own, (Phase::Abandoned, "after", 12)])), ["", ""]);
    assert_eq!(found(&completed, &holder(&[own, (Phase::Completed, "after", 12)])), ["", "Superseded"]);
    assert_eq!(
        found(&completed, &holder(&[own, (Phase::Completed, "after a restore", 4)])),
        ["", "Superseded"]
    );
    assert_eq!(found(&completed, &holder(&[(Phase::Completed, "", 0)])), ["", "RecordRestored"]);
    let abandoned = receipt_of(record_in(Phase::Abandoned, 2), 7);
    assert_eq!(found(&abandoned, &holder(&[(Phase::Abandoned, "", 7)])), ["", ""]);
    assert_eq!(found(&abandoned, &holder(&[(Phase::Released, "", 7)])), ["RecordDiffers", ""]);
}

// proves: F, D-6
#[test]
fn the_last_look_tells_class_cause_and_evidence() {
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    let first = one(&world, &intent(), Memory::default()).expect("no crash");
    world.lock().replicas[1].tables.insert(TARGET.into(), ALIEN);
    let report = one(&world, &intent(), first.memory).expect("no crash");
    let scene =
        Scene::of_report(&report, "platform/analytics".into(), "0.1.0", 9).expect("it holds the slot");
    let document = receipt::of(scene, None);
    let last = document.history.last().expect("a look");
    assert_eq!(
        (last.classification.as_deref(), last.cause.as_deref()),
        (Some("OutcomeUnknown"), Some("MemberUnknown"))
    );
    assert!(last.evidence.is_some() && last.evidence == report.evidence);
}

// proves: G-5, J-4
#[test]
fn a_completed_operation_was_proved_by_its_last_step_and_members_that_joined_by_a_look() {
    let mut record = record_in(Phase::Completed, 2);
    record.payload.updated_ms = 5;
    assert_eq!(receipt_of(record.clone(), 7).observed.expect("proved").at_ms, 5);
    record.payload.verdicts.push(VerdictNote {
        uid: "v".into(),
        decision: "Rebound".into(),
        evidence: Digest::of_bytes(b"evidence"),
        at_ms: 4,
    });
    let held = stored(record, 7);
    let states = [1, 2].map(|at| (server(at), ReplicaState::Cleaned)).into();
    let seen = |looked_at: Option<u64>| {
        let scene = Scene::of_stored(&held, "platform/analytics".into(), "0.1.0", 9);
        receipt::of(Scene { looked_at, states: &states, ..scene }, None).observed
    };
    assert_eq!(seen(Some(7)).map(|observed| observed.replicas.len()), Some(2));
    assert_eq!(seen(None), None);
}

// proves: H-2
#[test]
fn the_member_that_drifted_is_named() {
    let completed = record_in(Phase::Completed, 2);
    let replicas = vec![answer(2, 1, &[(TARGET, Some(NEW))]), answer(2, 2, &[(TARGET, Some(ALIEN))])];
    let answer = ReplicasAnswer { replicas, failures: vec![] };
    let live = compare(&receipt_of(completed.clone(), 7), Some(&stored(completed, 7)), &answer);
    let [flaw] = live.drifted.as_slice() else { panic!("{live:?}") };
    assert!(flaw.to_string().contains("IdentityDrift"), "{flaw}");
    assert!(flaw.message.starts_with("h2:9000 (replica 2) has the table"), "{flaw}");
}

fn flaws(document: &Document) -> String {
    verify(document).iter().map(|flaw| flaw.name).collect::<Vec<_>>().join(" ")
}

// proves: B-1, B-7, A-5
#[test]
fn what_admission_would_not_bind_is_no_receipt() {
    let with = |change: fn(&mut Payload)| {
        let mut record = record_in(Phase::Prepared, 3);
        change(&mut record.payload);
        record.payload.inventory_digest = record.payload.inventory.digest();
        flaws(&receipt_of(record, 7))
    };
    assert_eq!(with(|_| {}), "");
    assert_eq!(with(|p| p.inventory.replicas.truncate(1)), "");
    assert_eq!(with(|p| p.inventory.replicas.clear()), "InventoryMismatch");
    assert_eq!(with(|p| p.inventory.replicas[2].number = 1), "InventoryMismatch");
    assert_eq!(with(|p| p.inventory.replicas[2].server_uuid = server(1)), "InventoryMismatch");
    let same = |change: fn(&mut GenerationIdentity, &GenerationIdentity)| {
        let mut record = record_in(Phase::Prepared, 2);
        change(record.payload.predecessor.as_mut().expect("a target"), &record.payload.desired);
        flaws(&receipt_of(record, 7))
    };
    assert_eq!(same(|old, new| old.uuid = new.uuid.clone()), "SameGeneration");
    assert_eq!(same(|old, new| old.zookeeper_path.clone_from(&new.zookeeper_path)), "SameGeneration");
}

// proves: F, G-3
#[test]
fn a_member_that_was_not_seen_is_told_and_a_retired_name_is_one_of_the_operation() {
    let seen = |phase, state: ReplicaState| {
        let held = stored(account(record_in(phase, 2)), 7);
        let states = [(server(1), state.clone()), (server(2), state)].into();
        let scene = Scene::of_stored(&held, "platform/analytics".into(), "0.1.0", 9);
        flaws(&receipt::of(Scene { looked_at: Some(7), states: &states, ..scene }, None))
    };
    assert_eq!(seen(Phase::InProgress, ReplicaState::Unobserved), "");
    assert_eq!(seen(Phase::DropPending, ReplicaState::Retired(RETIRED.into())), "");
    let another = ReplicaState::Retired("t__retired_0000000000000009".into());
    assert_eq!(seen(Phase::DropPending, another), "IdentityContradicted IdentityContradicted");
}

// proves: F-2
#[test]
fn a_later_receipt_knows_more_of_the_same_version_and_each_version_once() {
    let held = |version| stored(record_in(Phase::Dispatching, 2), version);
    let looked = |stored: &StoredRecord, state: ReplicaState, earlier: Option<&Document>| {
        let states = [(server(1), state.clone()), (server(2), state)].into();
        let scene = Scene::of_stored(stored, "platform/analytics".into(), "0.1.0", 9);
        receipt::of(Scene { looked_at: Some(stored.version), states: &states, ..scene }, earlier)
    };
    let first = looked(&held(3), ReplicaState::Pending, None);
    let second = looked(&held(3), ReplicaState::Committed, Some(&first));
    assert_eq!(second.observed.expect("a look").replicas[0].state, "Committed");
    let unseen = held(7);
    let scene = Scene::of_stored(&unseen, "platform/analytics".into(), "0.1.0", 9);
    let versions: Vec<u64> =
        receipt::of(scene, Some(&first)).history.iter().map(|look| look.version).collect();
    assert_eq!(versions, [3, 7]);
    let scene = Scene::of_stored(&unseen, "platform/analytics".into(), "0.1.0", 9);
    let server_versions = [(server(1), "25.8".to_owned()), (server(9), "24.8".to_owned())].into();
    let told = receipt::of(Scene { server_versions, ..scene }, None).server_versions;
    assert_eq!(told.into_keys().collect::<Vec<_>>(), [server(1)], "of members alone");
}
