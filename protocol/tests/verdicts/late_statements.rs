//! J: what a late statement can do after a verdict: nothing.
#![allow(clippy::unwrap_used, clippy::panic)]

use crate::support::build::{CANDIDATE, NEW, OLD, REPRINTED, TARGET, intent, inventory};
use crate::support::run::one;
use crate::support::verdicts::{
    PRIVATE, applied, arrives_late, decide, held_up, make_private, rename_on, rename_on_cluster,
    swap_with_private, until_send,
};
use crate::support::world::{ReplicaSim, World};
use publication_protocol::driver::{End, Memory, Report};
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::Decision;

/// EXCHANGE was to be sent, and never left.
fn unknown(existing: bool) -> (World, (String, publication_protocol::sql::parse::Statement)) {
    let world = World::new(2, existing);
    let statement = until_send(&world, &intent(), 1);
    assert_eq!(world.phase(), Some(Phase::Dispatching));
    (world, statement)
}

// proves: J-1, J-2, K23
#[test]
fn a_late_exchange_undoes_no_verdict() {
    for decision in [Decision::NotApplied, Decision::Committed] {
        let (world, statement) = unknown(true);
        make_private(&world);
        let wanted = if decision == Decision::Committed { NEW } else { OLD };
        if decision == Decision::Committed {
            swap_with_private(&world, 0);
            swap_with_private(&world, 1);
        }
        let stored = applied(decide(&world, decision));
        assert_eq!(stored.record.fences().len(), 1, "not accounted for");
        arrives_late(&world, &statement);
        assert_eq!(world.at(TARGET), vec![Some(wanted), Some(wanted)]);
        world.judge();
        // The fence stays, so nobody can give the statement something to move.
        held_up(decide(&world, Decision::NameCleared("t__pub_7".into())), "J-3");
        assert_eq!(world.record().unwrap().fences()[0].name, CANDIDATE);
    }
}

// proves: J-1, J-2
#[test]
fn a_late_rename_to_an_absent_target_undoes_no_verdict() {
    for decision in [Decision::NotApplied, Decision::Committed] {
        let (world, statement) = unknown(false);
        make_private(&world);
        let committed = decision == Decision::Committed;
        if committed {
            rename_on(&world, 0, PRIVATE, TARGET);
            rename_on(&world, 1, PRIVATE, TARGET);
        }
        applied(decide(&world, decision));
        arrives_late(&world, &statement);
        assert_eq!(world.at(TARGET), vec![committed.then_some(NEW); 2]);
        world.judge();
    }
}

// proves: J-1, J-2, G-3
#[test]
fn a_late_retire_or_drop_undoes_no_verdict() {
    for nth in [2, 3] {
        let world = World::new(2, true);
        let statement = until_send(&world, &intent(), nth);
        let bears = if nth == 2 {
            CANDIDATE.to_owned()
        } else {
            world.record().unwrap().retired_names().next().unwrap().0.to_owned()
        };
        assert!(held_up(decide(&world, Decision::Committed), "J-2").contains(&bears));
        rename_on_cluster(&world, &bears, PRIVATE);
        assert!(held_up(decide(&world, Decision::NotApplied), "J-2").contains("revert"));
        let stored = applied(decide(&world, Decision::Committed));
        assert_eq!(stored.record.fences()[0].name, bears);
        arrives_late(&world, &statement);
        assert_eq!(world.at(TARGET), vec![Some(NEW), Some(NEW)]);
        assert_eq!(world.at(PRIVATE), vec![Some(OLD), Some(OLD)], "the predecessor is the person's");
        world.judge();
    }
}

/// Passes until the operation has ended or stalls; a reprinted generation is none that the world's judge knows.
fn passes(world: &World) -> Report {
    let mut memory = Memory::default();
    for _ in 0..50 {
        let report = one(world, &intent(), memory).expect("no crash");
        if report.end != End::Waiting {
            return report;
        }
        memory = report.memory;
        world.advance(1_000);
    }
    panic!("neither ended nor stalled: {:?}", world.phases());
}

/// These two end nothing: what comes late is still the operation's own statement, and the only one.
// proves: J-4, J-5, D-3
#[test]
fn a_late_exchange_undoes_no_rebinding() {
    let (world, statement) = unknown(true);
    for replica in &mut world.lock().replicas {
        replica.tables.values_mut().for_each(|table| *table += REPRINTED);
    }
    let stored = applied(decide(&world, Decision::Rebaselined));
    arrives_late(&world, &statement);
    assert_eq!(passes(&world).end, End::Succeeded);
    assert_eq!((world.at(TARGET), world.publications()), (vec![Some(NEW + REPRINTED); 2], 1));
    assert_eq!(world.record().unwrap().payload.desired, stored.record.payload.desired);

    // The replica that was added meanwhile is asked to run it as well, which the dispatch did not bind.
    let (world, statement) = unknown(true);
    let tables = [(TARGET, OLD), (CANDIDATE, NEW)].map(|(name, table)| (name.to_owned(), table));
    world.lock().replicas.push(ReplicaSim::new(3, tables.into()));
    applied(decide(&world, Decision::Rebound(inventory(3).digest())));
    arrives_late(&world, &statement);
    let report = passes(&world);
    assert_eq!((report.end, report.class.unwrap().cause()), (End::Stalled, Some("QueueHosts")));
    assert_eq!((world.at(TARGET), world.publications()), (vec![Some(NEW); 3], 1));
    assert_eq!(world.record().unwrap().payload.inventory, inventory(3));
    make_private(&world);
    applied(decide(&world, Decision::Committed));
    assert_eq!((passes(&world).end, world.at(TARGET)), (End::Succeeded, vec![Some(NEW); 3]));
}
