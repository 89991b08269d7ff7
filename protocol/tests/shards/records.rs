//! P-3: each replica's own tables in the record, in classification, in verdicts and in receipts.
#![allow(clippy::unwrap_used, clippy::panic)]

use crate::support::build::{CANDIDATE, DEADLINES, NEW, OLD, TARGET, intent, now, server};
use crate::support::ports::Worker;
use crate::support::run::{Operator, until_quiet};
use crate::support::shards::{TWO_BY_TWO, alter, sharded, sharded_world};
use crate::support::verdicts::{make_private, served, slot_name, swap_with_private};
use crate::support::world::{Fault, World};
use futures::executor::block_on;
use publication_protocol::admission::revalidation::{Revalidation, revalidate};
use publication_protocol::admission::{Terms, inventory};
use publication_protocol::driver::verdict::{Outcome, Ports, inspect};
use publication_protocol::driver::{End, Memory};
use publication_protocol::observation::generation::GenerationIdentity;
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::receipt::{Document, Scene, compare, of, verify};
use publication_protocol::record::Record;
use publication_protocol::strategy::exchange::classify::Classification;
use publication_protocol::strategy::exchange::replica::{ReplicaState, observe};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::finding::Finding;
use publication_protocol::verdict::{Decision, Inspection, Verdict, judge};

fn see(world: &World) -> Inspection {
    let w = Worker::new(world);
    let ports = Ports { control: &w, catalog: &w, ddl: &w, processes: &w, environment: &w };
    block_on(inspect(&slot_name(), DEADLINES, &mut Memory::default(), &ports)).unwrap().unwrap()
}

fn verdict(afresh: &Inspection, decision: Decision) -> Verdict {
    let operation = afresh.stored.record.operation;
    Verdict { uid: format!("verdict {decision:?}"), operation, decision, evidence: afresh.digest() }
}

/// What the verdict would store, which must be read back as it is.
fn judged(afresh: &Inspection, decision: Decision) -> Result<Record, Finding> {
    let next = judge(&verdict(afresh, decision), afresh, now(9))?;
    assert_eq!(Record::decode(&next.encode()).as_ref(), Ok(&next));
    Ok(next)
}

/// The EXCHANGE has failed on the second shard.
fn partial() -> World {
    let world = sharded_world(TWO_BY_TWO, true);
    for replica in &mut world.lock().replicas[2..] {
        replica.refuses.insert("publish", 60);
    }
    assert_eq!(until_quiet(&world, &intent()).class, Some(Classification::PartialTerminal));
    world
}

fn states(record: &Record, answer: &ReplicasAnswer) -> Vec<&'static str> {
    observe(record, answer).0.values().map(ReplicaState::as_str).collect()
}

pub fn receipt_of_two_shards() -> (World, Document) {
    let world = sharded_world(TWO_BY_TWO, true);
    let mut operator = Operator::default();
    let done =
        (0..9).map(|_| operator.pass(&world, &intent())).find(|c| c.report.end == End::Succeeded).unwrap();
    let scene = Scene::of_report(&done.report, "p/c".into(), "0", world.lock().now.wall_ms).unwrap();
    let receipt = of(scene, None);
    (world, receipt)
}

// proves: P-1, P-3, C-9
#[test]
fn every_shape_is_published_with_each_members_own_tables() {
    let shapes: [&'static [u32]; 5] = [&[1], &[2], &[1, 1], &[2, 1, 3], &[8; 8]];
    for (shape, existing) in shapes.into_iter().flat_map(|shape| [(shape, true), (shape, false)]) {
        let world = sharded_world(shape, existing);
        let report = until_quiet(&world, &intent());
        assert_eq!(report.end, End::Succeeded, "{shape:?}: {:?}", report.findings);
        assert!(
            world
                .lock()
                .replicas
                .iter()
                .all(|m| m.tables.values().eq([&NEW]) && m.tables.contains_key(TARGET))
        );
        let afresh = see(&world);
        assert_eq!(afresh.stored.record.extension.by_replica.is_empty(), shape == [1]);
        assert_eq!(afresh.stored.record.groups().len(), shape.len());
    }
}

// proves: P-3, C-7, G-3
#[test]
fn no_fault_at_any_call_swaps_twice_or_drops_wrongly() {
    let healthy = sharded_world(TWO_BY_TWO, true);
    until_quiet(&healthy, &intent());
    let calls = healthy.lock().calls;
    for (call, fault) in (0..calls).flat_map(|call| [(call, Fault::LostAfter), (call, Fault::CrashAfter)]) {
        let world = sharded_world(TWO_BY_TWO, true);
        world.lock().faults.insert(call, fault);
        // It judges the world after every pass.
        let served = if until_quiet(&world, &intent()).end == End::Succeeded { NEW } else { OLD };
        assert_eq!(world.at(TARGET), [Some(served); 4], "{fault:?} at call {call}");
    }
}

// proves: P-2, P-3, D-1
#[test]
fn the_last_check_looks_at_every_member() {
    let mut record = Record::decode(&partial().lock().stored[0].row).unwrap();
    record.payload.rows =
        publication_protocol::types::identity::RowExpectation::Between { min: 1, max: None };
    let changed = |change: &dyn Fn(&mut ReplicasAnswer)| {
        let mut answer = sharded(TWO_BY_TWO);
        change(&mut answer);
        match revalidate(&record, false, &Terms::default(), &answer) {
            Revalidation::Holds => String::new(),
            Revalidation::Changed(finding) | Revalidation::Unreadable(finding) => finding.message,
        }
    };
    assert_eq!(changed(&|_| {}), "");
    for (name, field) in [(TARGET, "target: the table changed"), (CANDIDATE, "candidate: the table changed")]
    {
        let rebuilt = changed(&|answer| alter(answer, &[2, 3], name, |it| it.zookeeper_path.push('x')));
        assert!(rebuilt.starts_with(field), "{rebuilt}");
    }
    let emptied = changed(&|answer| answer.replicas[2..].iter_mut().for_each(|m| m.count = Some(0)));
    assert!(emptied.contains("a shard is empty"), "{emptied}");
    let extra = changed(&|answer| answer.replicas[3].health.as_mut().unwrap().total_replicas = 3);
    assert!(extra.contains("3 replicas in Keeper, shard 2 has 2"), "{extra}");
}

// proves: P-3, F, G-2
#[test]
fn another_members_table_is_a_foreign_one() {
    let Inspection { stored, mut replicas, .. } = see(&partial());
    assert_eq!(states(&stored.record, &replicas), ["Committed", "Committed", "Pending", "Pending"]);
    replicas.replicas[3].tables = replicas.replicas[0].tables.clone();
    assert_eq!(states(&stored.record, &replicas)[3], "Unknown");
    // The same replica number in another shard is another row.
    replicas.replicas[2].view = replicas.replicas[0].view.clone();
    assert!(observe(&stored.record, &replicas).1.unwrap().0.contains("(shard 2, replica 1)"));
}

// proves: P-3, J-2
#[test]
fn a_verdict_needs_every_shard_and_keeps_the_extension() {
    for (decision, by_hand) in [(Decision::Committed, [2, 3]), (Decision::NotApplied, [0, 1])] {
        let world = partial();
        make_private(&world);
        let decide = || served(&world, &verdict(&see(&world), decision.clone()));
        let before = see(&world).stored.record.extension;
        for replica in by_hand {
            assert!(matches!(decide(), Outcome::Refused(finding) if finding.rule == "J-2"));
            swap_with_private(&world, replica);
        }
        assert!(matches!(decide(), Outcome::Applied(_)));
        let after = see(&world).stored.record;
        assert_eq!((after.phase.is_final(), after.extension), (true, before));
    }
}

// proves: P-3, J-4
#[test]
fn a_new_server_is_bound_to_the_tables_of_its_shard() {
    let rebound = |like: usize| {
        let mut afresh = see(&partial());
        let tables = afresh.replicas.replicas[like].tables.clone();
        let replaced = &mut afresh.replicas.replicas[2];
        (replaced.server_uuid, replaced.tables) = (server(9), tables);
        let now = inventory("c", false, &afresh.replicas).unwrap();
        afresh.inventory = Ok(now.clone());
        let next = judged(&afresh, Decision::Rebound(now.digest()))?;
        assert_eq!(next.tables_of(&server(9)), afresh.stored.record.extension.by_replica[like]);
        assert_eq!(next.extension.by_replica[..2], afresh.stored.record.extension.by_replica[..2]);
        Ok::<_, Finding>(())
    };
    assert_eq!((rebound(2), rebound(3)), (Ok(()), Ok(())));
    assert!(rebound(0).unwrap_err().message.contains("(shard 2, replica 1) has the wrong table"));
}

// proves: P-3, J-5
#[test]
fn each_members_tables_are_rebaselined() {
    let mut afresh = see(&partial());
    assert!(judged(&afresh, Decision::Rebaselined).is_err());
    let reprint = |it: &mut GenerationIdentity| it.engine_digest = Digest::of_bytes(b"printed differently");
    alter(&mut afresh.replicas, &[2, 3], TARGET, reprint);
    let next = judged(&afresh, Decision::Rebaselined).unwrap();
    assert_eq!(states(&next, &afresh.replicas), ["Committed", "Committed", "Pending", "Pending"]);
}

// proves: P-3, G-5
#[test]
fn a_receipt_shows_and_covers_each_members_tables() {
    let (world, receipt) = receipt_of_two_shards();
    let afresh = see(&world);
    assert_eq!(
        (verify(&receipt), afresh.stored.record.payload.receipt),
        (vec![], Some(receipt.account_digest))
    );
    assert_eq!(Document::parse(&receipt.to_json()).as_ref(), Ok(&receipt));
    for (seen, replica) in receipt.observed.as_ref().unwrap().replicas.iter().zip(&afresh.replicas.replicas) {
        assert_eq!(seen.after.as_ref().unwrap().digest, replica.tables[TARGET].identity().unwrap().digest());
    }
    let flaws = |receipt: &Document| Vec::from_iter(verify(receipt).iter().map(|flaw| flaw.name));
    let live = |receipt: &Document, replicas: &ReplicasAnswer| {
        let live = compare(receipt, Some(&afresh.stored), replicas);
        Vec::from_iter(live.contradicted.iter().chain(&live.drifted).map(ToString::to_string)).join("; ")
    };
    assert_eq!(live(&receipt, &afresh.replicas), "");
    let mut moved = afresh.replicas.clone();
    moved.replicas[3].tables = moved.replicas[0].tables.clone();
    assert!(live(&receipt, &moved).starts_with("IdentityDrift: h4:9000 (shard 2, replica 2)"));

    let mut changed = receipt.clone();
    changed.extension.by_replica.swap(2, 3);
    assert!(flaws(&changed).contains(&"AccountDigestMismatch"));
    let resealed = changed.sealed();
    assert!(flaws(&resealed).contains(&"IdentityContradicted"));
    assert!(live(&resealed, &afresh.replicas).starts_with("RecordDiffers"));
    let mut short = receipt.clone();
    short.extension.by_replica.pop();
    assert!(flaws(&short.sealed()).contains(&"IdentitiesMissing"));
}

// proves: D-1, P-3
#[test]
fn a_waiting_object_keeps_looking_at_the_member_whose_tables_it_remembers() {
    let world = sharded_world(TWO_BY_TWO, true);
    let old_of = |at: usize| sharded(TWO_BY_TWO).replicas[at].tables[TARGET].identity().unwrap().uuid.clone();
    let mut waiting = intent();
    (waiting.suspended, waiting.replaces) = (true, Some(old_of(2)));
    let seen = |world: &World| Operator::default().pass(world, &waiting).report.target.map(|it| it.uuid);
    assert_eq!(seen(&world), Some(old_of(2)));
    world.lock().replicas[2].up = false;
    assert_eq!(seen(&world), None);
}
