//! The receipt: what it says of runs of the in-memory cluster, and what is found when somebody changes it.
#![allow(clippy::unwrap_used, clippy::panic)]

use crate::support::build::{OLD, TARGET, generation, intent, record_in, server};
use crate::support::run::{Receipts, one, until_quiet};
use crate::support::verdicts::{applied, decide, make_private, see, swap_with_private};
use crate::support::world::World;
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::receipt::{self, Document, Flaw, Scene, compare, verify};
use publication_protocol::record::account::account;
use publication_protocol::record::{Ending, Recent, Record, StoredRecord};
use publication_protocol::strategy::exchange::replica::ReplicaState;
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::Decision;
use std::collections::BTreeMap;

/// The receipt of a run to its end.
pub fn receipt_of(world: &World) -> Document {
    let mut receipts = Receipts::default();
    for _ in 0..20 {
        let report = one(world, &intent(), Default::default()).expect("no crash");
        receipts.of(&report, world.lock().now.wall_ms);
        world.advance(1_000);
    }
    receipts.last.expect("a receipt")
}

pub fn completed() -> Document {
    receipt_of(&World::new(2, true))
}

pub fn partial() -> World {
    let world = World::new(2, true);
    world.lock().replicas[1].refuses.insert("publish", 123);
    world
}

fn words(document: &Document) -> Vec<String> {
    let word =
        |look: &receipt::Look| format!("{} {}", look.phase, look.classification.as_deref().unwrap_or("-"));
    document.history.iter().map(word).collect()
}

// proves: D-6, G-5
#[test]
fn a_receipt_tells_identities_before_and_after_statements_and_results() {
    for replicas in [2, 3] {
        let document = receipt_of(&World::new(replicas, true));
        assert_eq!(verify(&document), []);
        assert_eq!(document.account.phase, Phase::Completed);
        let seen = &document.observed.as_ref().unwrap().replicas;
        assert_eq!(seen.len(), replicas as usize);
        for replica in seen {
            assert_eq!(replica.before.as_ref().unwrap().uuid, generation(OLD).uuid);
            assert_eq!(replica.after.as_ref().unwrap().uuid, document.account.desired.uuid);
        }
        let results = document.account.dispatches.iter().map(|d| d.result.as_ref().unwrap().codes.len());
        assert_eq!(results.collect::<Vec<_>>(), [replicas as usize; 3]);
        assert_eq!(
            words(&document),
            [
                "PREPARED -",
                "DISPATCHING Ready",
                "RETIRE_DISPATCHING Committed",
                "DROP_DISPATCHING Cleanup",
                "COMPLETED Cleanup"
            ]
        );
        assert_eq!(document.server_versions.values().collect::<Vec<_>>(), vec!["25.8"; replicas as usize]);
    }
    let absent = receipt_of(&World::new(2, false));
    assert_eq!(absent.observed.unwrap().replicas[0].before, None);
}

/// Keeper holds the digest of what the receipt says, and no CAS was made for it.
// proves: C-1, C-9
#[test]
fn the_record_holds_the_digest_of_its_receipt() {
    let world = World::new(2, true);
    let document = receipt_of(&world);
    let row = world.lock().stored.last().unwrap().clone();
    let record = Record::decode(&row.row).unwrap();
    assert_eq!(record.payload.receipt, Some(document.account_digest));
    assert_eq!((row.version, account(&record)), (document.record_version, document.account.clone()));
    assert_eq!(world.counts().mutations, 5);
    // The next operation of the record keeps it.
    let listed = record.recent_with_self(row.version);
    assert_eq!(listed.last().unwrap().receipt, Some(document.account_digest));
}

// proves
#[test]
fn a_receipt_has_no_token_and_no_fence() {
    let world = World::new(2, true);
    let text = receipt_of(&world).to_json();
    let record = Record::decode(&world.lock().stored.last().unwrap().row).unwrap();
    for secret in record.payload.dispatches.iter().map(|d| d.token.as_str().to_owned()) {
        assert!(!text.contains(&secret));
    }
    assert!(!text.contains(&record.fence.to_string()));
}

// proves: F, J-1
#[test]
fn what_stopped_half_way_and_what_a_person_decided_have_receipts_too() {
    let world = partial();
    let stalled = receipt_of(&world);
    let observed = stalled.observed.as_ref().unwrap();
    assert_eq!(observed.classification.as_deref(), Some("PartialTerminal"));
    let states: Vec<&str> = observed.replicas.iter().map(|m| m.state.as_str()).collect();
    assert_eq!(states, ["Committed", "Pending"]);
    make_private(&world);
    swap_with_private(&world, 1);
    let stored = applied(decide(&world, Decision::Committed));
    // The publication's object may be gone: the verdict alone gives the receipt.
    let scene = Scene::of_stored(&stored, "platform/analytics".into(), "0.1.0", world.lock().now.wall_ms);
    let decided = receipt::of(scene, Some(&stalled));
    assert_eq!(verify(&decided), []);
    assert_eq!(decided.account.verdicts[0].decision, "Committed");
    assert!(words(&decided).contains(&"IN_PROGRESS PartialTerminal".to_owned()), "{:?}", words(&decided));
    assert_eq!(words(&decided).last().unwrap(), "COMPLETED -");
    assert_eq!(decided.server_versions, stalled.server_versions, "known from before");
    // What is asked again later changes nothing of it.
    let mut receipts = Receipts { last: Some(decided.clone()), ..Receipts::default() };
    receipts.of(&until_quiet(&world, &intent()), world.lock().now.wall_ms);
    assert_eq!(receipts.last.unwrap().observed, decided.observed);
}

/// A worker that lags behind does not take back what is known.
// proves: C-13
#[test]
fn an_older_version_does_not_replace_a_newer_receipt() {
    let document = completed();
    let stored = StoredRecord { record: record_in(Phase::Committed, 2), version: 0 };
    let scene = Scene::of_stored(&stored, "platform/analytics".into(), "0.1.0", 0);
    assert_eq!(receipt::of(scene, Some(&document)), document);
}

/// A stalled publication is looked at again and again: its record stays, and what is known of it does not.
// proves: F-2
#[test]
fn a_later_look_at_the_same_version_replaces_the_receipt() {
    let stored = StoredRecord { record: record_in(Phase::Committed, 2), version: 7 };
    let scene = || Scene::of_stored(&stored, "platform/analytics".into(), "0.1.0", 1);
    let first = receipt::of(scene(), None);
    let states = BTreeMap::from([(server(1), ReplicaState::Committed)]);
    let second = receipt::of(Scene { states: &states, ..scene() }, Some(&first));
    assert!(first.observed.is_none() && second.observed.is_some(), "{second:?}");
}

// proves: A-5
#[test]
fn a_receipt_has_the_versions_of_its_members_only() {
    let stored = StoredRecord { record: record_in(Phase::Committed, 2), version: 7 };
    let server_versions = [1, 3].map(|at| (server(at), "26.9".to_owned())).into();
    let scene =
        Scene { server_versions, ..Scene::of_stored(&stored, "platform/analytics".into(), "0.1.0", 1) };
    let known: Vec<_> = receipt::of(scene, None).server_versions.into_keys().collect();
    assert_eq!(known, [server(1)]);
}

/// A worker that lags, or reads a replica that lags, has seen more than the version it tells of, and sees late.
// proves: C-13, H
#[test]
fn a_receipt_of_one_who_lags_holds() {
    let world = World::new(2, true);
    let document = receipt_of(&world);
    let first = world.lock().stored[1].clone();
    let old = StoredRecord { record: Record::decode(&first.row).unwrap(), version: first.version };
    let mut history = document.history.clone();
    history[0].at_ms += 3_600_000;
    let scene = Scene { history, ..Scene::of_stored(&old, "platform/analytics".into(), "0.1.0", 3) };
    let lagging = receipt::of(scene, None);
    assert_eq!(verify(&lagging), []);
    assert_eq!(lagging.history.iter().map(|look| look.version).max(), Some(old.version));
}

#[test]
fn what_is_written_is_read_and_nothing_more() {
    let document = completed();
    let text = document.to_json();
    assert_eq!(Document::parse(&text), Ok(document));
    let name = |text: &str| Document::parse(text).unwrap_err().name;
    assert_eq!(name("{"), "NotADocument");
    assert_eq!(name("{}"), "NotADocument");
    assert_eq!(name(&text.replacen("\"schema\": 2", "\"schema\": 3", 1)), "UnknownSchema");
    assert_eq!(name(&text.replacen("\"rowCount\": 10", "\"rowCount\": -1", 1)), "NotADocument");
    assert_eq!(name(&text.replacen("\"rowCount\": 10", "\"rowCount\": 10, \"more\": 1", 1)), "NotADocument");
    // Deep inside, where a reader of another version would drop it.
    assert_eq!(name(&text.replacen("\"codes\": {", "\"more\": 1, \"codes\": {", 1)), "NotADocument");
}

fn names(flaws: &[Flaw]) -> Vec<&str> {
    flaws.iter().map(|flaw| flaw.name).collect()
}

fn against(document: &Document, world: &World) -> (Vec<String>, Vec<String>) {
    let afresh = see(world);
    let live = compare(document, Some(&afresh.stored), &afresh.replicas);
    let owned = |flaws: &[Flaw]| names(flaws).into_iter().map(str::to_owned).collect();
    (owned(&live.contradicted), owned(&live.drifted))
}

// proves: H-2
#[test]
fn a_live_receipt_is_compared_with_keeper_and_every_member() {
    let world = World::new(2, true);
    let document = receipt_of(&world);
    let none = Vec::<String>::new();
    assert_eq!(against(&document, &world), (none.clone(), none.clone()));
    // Changed by somebody who made the digests fit: Keeper says otherwise.
    let mut changed = document.clone();
    changed.account.dispatches[0].at_ms += 1;
    assert_eq!(verify(&changed.clone().sealed()), []);
    assert_eq!(against(&changed.sealed(), &world), (vec!["RecordDiffers".to_owned()], none.clone()));
    assert_eq!(names(&compare(&document, None, &see(&world).replicas).contradicted), ["RecordMissing"]);
    // A replica lost its table, then serves another one.
    world.lock().replicas[1].tables.remove(TARGET);
    assert_eq!(against(&document, &world), (none.clone(), vec!["IdentityDrift".to_owned()]));
    world.lock().replicas[1].tables.insert(TARGET.into(), 9);
    assert_eq!(against(&document, &world), (none.clone(), vec!["IdentityDrift".to_owned()]));
    let reprinted = crate::support::build::NEW + crate::support::build::REPRINTED;
    world.lock().replicas[1].tables.insert(TARGET.into(), reprinted);
    assert_eq!(against(&document, &world), (none, vec!["DefinitionDrift".to_owned()]));
    let afresh = see(&world);
    let silent = ReplicasAnswer::default();
    assert_eq!(
        names(&compare(&document, Some(&afresh.stored), &silent).drifted),
        ["MemberSilent", "MemberSilent"]
    );
}

/// The record lists its last operations, each with what became of it.
// proves: C-8
#[test]
fn a_receipt_of_an_earlier_operation_is_compared_with_the_slots_history() {
    let document = completed();
    let version = document.record_version;
    let mut next = record_in(Phase::Completed, 2);
    next.operation = publication_protocol::types::canonical::Digest::of_bytes(b"the next one");
    let stored = |recent: Vec<Recent>| {
        let mut record = next.clone();
        record.payload.recent = recent;
        StoredRecord { record, version: version + 5 }
    };
    let own = Recent {
        operation: document.account.operation,
        candidate: document.account.names.candidate.clone(),
        ending: Ending::Completed,
        desired: document.account.desired.digest(),
        kube_uid: "kube-1".into(),
        created_ms: 1,
        final_version: version,
        receipt: Some(document.account_digest),
        late_writes: None,
    };
    let served = ReplicasAnswer {
        replicas: [1, 2].map(|at| crate::support::build::answer(2, at, &[(TARGET, Some(2))])).to_vec(),
        failures: vec![],
    };
    let found = |recent: Vec<Recent>| {
        let live = compare(&document, Some(&stored(recent)), &served);
        (
            names(&live.contradicted).join(" "),
            live.drifted.iter().map(|f| f.name).collect::<Vec<_>>().join(" "),
        )
    };
    let said = |contradicted: &str, drifted: &str| (contradicted.to_owned(), drifted.to_owned());
    assert_eq!(found(vec![own.clone()]), said("", "Superseded"));
    let other = publication_protocol::types::canonical::Digest::of_bytes(b"x");
    let differs = said("RecordDiffers", "Superseded");
    assert_eq!(found(vec![Recent { receipt: Some(other), ..own.clone() }]), differs);
    assert_eq!(found(vec![Recent { desired: other, ..own.clone() }]), differs);
    assert_eq!(found(vec![Recent { ending: Ending::Abandoned, ..own.clone() }]), differs);
    // Older than the digests that the record keeps: the summary alone is compared.
    assert_eq!(found(vec![Recent { receipt: None, ..own.clone() }]), said("", "Superseded"));
    let later = Recent { final_version: version + 1, ..own.clone() };
    assert_eq!(found(vec![later]), said("", "RecordMovedOn Superseded"));
    assert_eq!(found(vec![]), said("NotListed", ""));
    let foreign = Recent { operation: other, ..own };
    assert_eq!(found(vec![foreign; 64]), said("", "NotListed"), "a full list may have lost it");
}

/// What was found while it was waited for is told too, once for each version, however often it was looked at.
// proves: F-2
#[test]
fn the_history_tells_how_a_statement_that_took_long_was_classified() {
    let world = World::new(2, true);
    world.lock().execution = crate::support::world::Execution::Manual;
    let mut receipts = Receipts::default();
    let mut pass = || {
        receipts.of(&one(&world, &intent(), Default::default()).expect("no crash"), world.lock().now.wall_ms);
        world.advance(1_000);
    };
    (0..3).for_each(|_| pass());
    world.lock().execute(0, 1);
    (0..3).for_each(|_| pass());
    world.lock().execution = crate::support::world::Execution::AtOnce;
    world.lock().execute_all();
    (0..3).for_each(|_| pass());
    assert_eq!(
        words(&receipts.last.unwrap()),
        [
            "PREPARED -",
            "DISPATCHING Ready",
            "IN_PROGRESS InProgress",
            "IN_PROGRESS PartialInProgress",
            "RETIRE_DISPATCHING Committed",
            "DROP_DISPATCHING Cleanup",
            "COMPLETED Cleanup"
        ]
    );
}

/// A replica that joined after the end was no part of its proof; one that is printed anew still is.
// proves: J-4, J-5
#[test]
fn a_verdict_on_a_completed_operation_leaves_its_receipt_true() {
    let world = World::new(2, true);
    let row = publication_protocol::authority::control_table::ControlTableBinding::of(
        &crate::support::build::inventory(2),
    )
    .encode();
    world.lock().binding = vec![publication_protocol::record::VersionedRow { row, version: 0 }];
    let document = receipt_of(&world);
    let reprinted = crate::support::build::NEW + crate::support::build::REPRINTED;
    for replica in &mut world.lock().replicas {
        replica.tables.insert(TARGET.into(), reprinted);
    }
    let stored = applied(decide(&world, Decision::Rebaselined));
    let told = |stored: &StoredRecord, earlier: &Document| {
        let scene = Scene::of_stored(stored, "platform/analytics".into(), "0.1.0", world.lock().now.wall_ms);
        let told = receipt::of(scene, Some(earlier));
        assert_eq!(verify(&told), []);
        told
    };
    let rebaselined = told(&stored, &document);
    assert_ne!(rebaselined.observed, document.observed, "the definition is part of an identity");
    let tables = [(TARGET.to_owned(), reprinted)].into();
    world.lock().replicas.push(crate::support::world::ReplicaSim::new(3, tables));
    let inventory = crate::support::build::inventory(3).digest();
    let stored = applied(decide(&world, Decision::Rebound(inventory)));
    let rebound = told(&stored, &rebaselined);
    assert_eq!(rebound.account.replicas.len(), 3);
    assert_eq!(rebound.observed, rebaselined.observed, "the two that published it");
    assert_eq!(against(&rebound, &world), (vec![], vec![]));
}
