//! S-4, Q: a set whose statement fails is repaired by itself, or reverted as a whole.

use super::bed::{
    self, NEW, OLD, Set, TARGETS, by_key, finish, keep_up, killed_when, live, phases, put, world,
};
use super::{COMPLETED, actions};
use crate::support::build::DEADLINES;
use crate::support::ports::Worker;
use crate::support::world::{Fault, World};
use publication_protocol::driver::verdict::{Outcome, Ports, inspect, pass_repair};
use publication_protocol::driver::{End, Memory};
use publication_protocol::receipt::verify_set;
use publication_protocol::record::{Direction, Orderer};
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::repair::{RepairVerdict, plan};

fn revert(world: &World, target: &str) -> Outcome {
    revert_by("v", world, target)
}

fn revert_by(uid: &str, world: &World, target: &str) -> Outcome {
    let (w, name, mut memory) = (Worker::new(world), bed::slot_name(target), Memory::default());
    let ports = Ports { control: &w, catalog: &w, ddl: &w, processes: &w, environment: &w };
    let afresh = finish(inspect(&name, DEADLINES, &mut memory, &ports)).unwrap().unwrap().unwrap();
    let verdict =
        RepairVerdict::new(uid.into(), afresh.stored.record.operation, Direction::Revert, afresh.digest());
    let outcome = finish(pass_repair(&name, &verdict, DEADLINES, &mut memory, &ports)).unwrap();
    if matches!(outcome, Outcome::Applied(_)) {
        assert!(plan(&afresh, Direction::Revert).unwrap().whole_set);
    }
    outcome
}

/// `a` is published, and the statements of `b` and `c` were lost on their way.
fn torn(uid: &str) -> (World, Set) {
    let (world, set) = killed_when(uid, |world| live(world) != OLD);
    // The statements leave side by side, so the other two are taken back.
    assert_eq!(phases(&world), [Some(Phase::Dispatching); 3]);
    world.lock().queue.truncate(1);
    for (target, (old, new)) in TARGETS.into_iter().zip(OLD.into_iter().zip(NEW)).skip(1) {
        put(&world, target, Some(old));
        put(&world, &format!("{target}__pub_1"), Some(new));
    }
    (world, set)
}

// proves: S-4, Q-1
#[test]
fn a_statement_that_fails_on_one_replica_is_finished_without_a_verdict() {
    let (world, mut set) = (world(), Set::new("set", &TARGETS, 1));
    world.lock().replicas[1].refuses.insert("publish", 999);
    let report = set.run(&world).set.report;
    assert_eq!(
        (report.end, live(&world), phases(&world)),
        (End::Succeeded, NEW, COMPLETED),
        "{:?}",
        report.findings
    );
    assert_eq!((world.publications(), verify_set(&set.receipt())), (3, vec![]));
}

// proves: S-4, S-6
#[test]
fn a_verdict_on_any_table_reverts_the_whole_set_for_good() {
    let unsent = |uid| killed_when(uid, bed::committed);
    for (start, target) in
        [torn as fn(&'static str) -> _, unsent].into_iter().flat_map(|s| TARGETS.map(|t| (s, t)))
    {
        let (world, mut set) = start("set");
        assert!(matches!(revert(&world, target), Outcome::Applied(_)), "{target}");
        let conclusion = set.run(&world);
        assert_eq!(
            (conclusion.set.report.end, live(&world)),
            (End::Failed, OLD),
            "{:?}",
            conclusion.set.report.findings
        );
        assert!(conclusion.tables.iter().all(|table| table.report.end == End::Failed));
        assert!(phases(&world).iter().flatten().all(|phase| phase.is_final()));
        assert!(actions(&world).iter().all(|action| action == "publish"), "nothing is retired");
        assert_eq!((world.lock().replicas[0].tables.len(), verify_set(&set.receipt())), (6, vec![]));

        let writes = world.counts().mutations;
        assert_eq!(
            (Set::new("set", &TARGETS, 1).run(&world).set.report.end, world.counts().mutations),
            (End::Failed, writes)
        );
    }
}

// proves: S-4, Q-3
#[test]
fn a_revert_that_has_used_its_attempts_goes_on_after_another_verdict() {
    let (world, mut set) = torn("set");
    world.lock().replicas[1].refuses.insert("repair", 241);
    revert(&world, "b");
    let report = set.run(&world).set.report;
    assert!(report.findings[0].message.contains("3 attempts"), "{:?}", report.findings);
    world.lock().replicas[1].refuses.clear();
    assert_eq!((set.run(&world).set.report.end, world.at("a")[1]), (End::Stalled, Some(NEW[0])));

    assert!(matches!(revert_by("again", &world, "a"), Outcome::Applied(_)));
    assert_eq!(bed::record(&world, "a").unwrap().extension.repair.unwrap().ordered_by, Orderer::Set);
    assert_eq!((set.run(&world).set.report.end, live(&world)), (End::Failed, OLD));
    assert_eq!(verify_set(&set.receipt()), []);
}

// proves: S-4
#[test]
fn a_revert_survives_crashes_and_the_loss_of_its_object() {
    for call in (0..90).step_by(7) {
        let (world, mut set) = torn("set");
        revert(&world, "b");
        let now = world.lock().calls;
        world.lock().faults.insert(now + call, Fault::CrashAfter);
        assert_eq!((set.run(&world).set.report.end, live(&world)), (End::Failed, OLD), "call {call}");
    }
    let (world, _) = torn("gone");
    revert(&world, "a");
    keep_up(&world, by_key()[2]);
    assert!(live(&world) == OLD && phases(&world).iter().flatten().all(|phase| phase.is_final()));
}

// proves: S-4
#[test]
fn a_revert_is_refused_before_the_commit_and_after_the_second_decision() {
    let is_refused = |outcome: Outcome| matches!(outcome, Outcome::Refused(finding) if finding.rule == "S-4");
    assert!(is_refused(revert(&killed_when("set", bed::all_prepared).0, "b")));
    let decided = |world: &World| {
        bed::record(world, by_key()[0]).is_some_and(|record| record.extension.set.unwrap().ending().is_some())
    };
    let (world, mut set) = killed_when("set", decided);
    assert!(TARGETS.iter().all(|target| is_refused(revert(&world, target))));
    assert_eq!((set.run(&world).set.report.end, live(&world)), (End::Succeeded, NEW));
}

// proves: S-4, Q-2
#[test]
fn a_table_that_cannot_be_repaired_blocks_the_set_with_every_old_table_kept() {
    let (world, mut set) = torn("set");
    put(&world, "c__pub_1", Some(42));
    let report = set.run(&world).set.report;
    assert!(
        report.end == End::Stalled && report.findings[0].message.starts_with("db.c: "),
        "{:?}",
        report.findings
    );
    assert_eq!((world.at("a__pub_1"), live(&world)[2]), (vec![Some(OLD[0]); 2], OLD[2]));
}
