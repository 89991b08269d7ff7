//! A set and the others who want its records: publications, other sets, guests and verdicts.

use super::bed::{
    self, NEW, OLD, Set, TARGETS, by_key, finish, killed_when, live, phases, put, record, world,
};
use super::{COMPLETED, guest};
use crate::support::build::{DEADLINES, intent_in};
use crate::support::ports::Worker;
use crate::support::world::{Fault, World};
use futures::task::noop_waker;
use publication_protocol::driver::drift::Published;
use publication_protocol::driver::verdict::Waits;
use publication_protocol::driver::verdict::{Outcome, Ports, inspect, pass};
use publication_protocol::driver::{End, Memory};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::limits::SET_STANDSTILL_MS;
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::{Decision, Verdict};
use std::task::{Context, Poll};

/// A ClusterPublication of this target, with generation 50.
fn single(world: &World, target: &str) -> Set {
    put(world, &format!("{target}__pub_5"), Some(50));
    Set::new("single", &[target], 5)
}

// proves: S-2, S-3, S-5
#[test]
fn a_publication_aborts_an_undecided_set_only_after_watching_it() {
    for target in by_key() {
        // C-11 would give it the record at once.
        let (world, mut set) = killed_when("gone", bed::all_prepared);
        let mut other = single(&world, target);
        for pause in [SET_STANDSTILL_MS - 1_000, 1_000] {
            let waiting = other.pass_alone(&world).unwrap();
            assert_eq!(waiting.report.findings[0].code, ErrorCode::AuthorityConflict);
            assert_eq!((waiting.conflicts.waited_for, waiting.conflicts.reset), (Some(guest(target)), 0));
            assert!(bed::all_prepared(&world));
            world.advance(pause);
        }
        let done = other.pass_alone(&world).unwrap();
        assert_eq!(
            (done.report.end, done.conflicts.reset, world.at(target)),
            (End::Succeeded, 1, vec![Some(50); 2])
        );

        set.tables.iter_mut().for_each(|(intent, _)| intent.deleted = true);
        assert_eq!(set.run(&world).set.report.end, End::Gone);
        assert!(phases(&world).iter().flatten().all(|phase| phase.is_final()));
    }
}

// proves: S-2, S-5
#[test]
fn a_publication_never_takes_a_record_of_a_committed_set() {
    for target in by_key() {
        let (world, mut set) = killed_when("gone", bed::committed);
        let mut other = single(&world, target);
        for _ in 0..3 {
            assert_eq!(other.pass_alone(&world).unwrap().report.end, End::Waiting);
            world.advance(SET_STANDSTILL_MS);
        }
        assert_eq!((set.run(&world).set.report.end, live(&world)), (End::Succeeded, NEW));
        assert_eq!(other.pass_alone(&world).unwrap().report.end, End::Succeeded);
    }
}

// proves: S-1
#[test]
fn two_overlapping_sets_both_finish_in_any_interleaving() {
    let [x, y, z] = by_key();
    for (head_start, (one, two)) in
        (0..45).step_by(4).flat_map(|n| [(n, ([x, y], [y, z])), (n, ([x, z], [z, x]))])
    {
        let world = world();
        two.iter()
            .zip([21, 22])
            .for_each(|(target, new)| put(&world, &format!("{target}__pub_2"), Some(new)));
        let (mut one, mut two) = (Set::new("one", &one, 1), Set::new("two", &two, 2));
        let mut passes =
            [&mut one, &mut two].map(|set| Some(Box::pin(set.reconcile(Worker::yielding(&world)))));
        for turn in 0.. {
            let pass = &mut passes[if turn < head_start { 0 } else { turn % 2 }];
            let polled =
                pass.as_mut().map(|pass| pass.as_mut().poll(&mut Context::from_waker(&noop_waker())));
            if matches!(polled, Some(Poll::Ready(_))) {
                *pass = None;
            }
            if passes.iter().all(Option::is_none) {
                break;
            }
        }
        drop(passes);
        assert!(phases(&world).iter().flatten().all(|phase| phase.is_final()), "a set waits holding none");
        assert!(world.publications() >= 2, "one of the two always gets through");
        assert_eq!([one.run(&world), two.run(&world)].map(|done| done.set.report.end), [End::Succeeded; 2]);
        assert_eq!(world.publications(), 4);
    }
}

// proves: S-2
#[test]
fn two_operators_of_one_set_leave_each_other_an_attempt() {
    // Each begins a pass as soon as its last has ended, because the other's status write wakes it.
    for head_start in (0..60).step_by(3) {
        let world = world();
        let (ended, operators) =
            (std::cell::Cell::new(false), [(); 2].map(|()| Set::new("set", &TARGETS, 1)));
        let mut loops = operators.map(|mut set| {
            let (world, ended) = (&world, &ended);
            Box::pin(async move {
                while set.reconcile(Worker::yielding(world)).await.set.report.end != End::Succeeded {}
                ended.set(true);
            })
        });
        for turn in (0..20_000).take_while(|_| !ended.get()) {
            finish(loops[if turn < head_start { 0 } else { turn % 2 }].as_mut());
            world.advance(20);
        }
        assert_eq!((ended.get(), live(&world), world.publications()), (true, NEW, 3), "{head_start}");
        let rows = world.lock().others[&bed::intent("", by_key()[0], 1).key().to_string()].clone();
        let aborts = rows.iter().filter(|row| row.row.phase == Phase::Released.as_str()).count();
        assert!(aborts <= 3, "{head_start}: {aborts} aborts");
    }
}

// proves: S-2
#[test]
fn an_operator_waits_for_the_second_attempt_of_another_and_then_aborts_it() {
    let (world, mut dying) = killed_when("set", bed::all_prepared);
    let mut other = Set::new("set", &TARGETS, 1);
    other.stopping = true;
    other.pass(&world);
    assert!(phases(&world).iter().flatten().all(|phase| phase.is_final()), "the first is aborted at once");
    other.stopping = false;

    bed::kill_when(&world, &mut dying, bed::all_prepared);
    let waiting = other.pass(&world).unwrap().set;
    assert!(waiting.conflicts.yields && bed::all_prepared(&world), "{:?}", waiting.report.findings);
    assert_eq!((other.run(&world).set.report.end, live(&world)), (End::Succeeded, NEW));
}

// proves: S-4
#[test]
fn a_swap_by_the_other_operator_does_not_block_a_committed_set() {
    let (world, mut set) = killed_when("set", bed::committed);
    let (mut slow, reads) = (Set::new("set", &TARGETS, 1), world.counts().slot_reads);
    let mut pass = Box::pin(slow.reconcile(Worker::yielding(&world)));
    // The coordinator and then the drivers have read the three records, and the last check is next.
    while world.counts().slot_reads < reads + 6 {
        assert!(finish(pass.as_mut()).is_none());
    }
    assert_eq!((set.run(&world).set.report.end, live(&world)), (End::Succeeded, NEW));
    let late = std::iter::repeat_with(|| finish(pass.as_mut())).flatten().next().unwrap().set.report;
    assert_eq!((late.end, late.findings), (End::Waiting, vec![]));
}

// proves: H-2, S-4
#[test]
fn a_set_of_a_lost_kubernetes_cluster_is_finished_and_then_reported_as_published() {
    let of = |kube: &str| {
        let mut set = Set::new(kube, &TARGETS, 1);
        for (intent, terms) in &mut set.tables {
            (*intent, terms.invocation) =
                (intent_in(kube, Some("run"), intent.names.clone()), Some("run".into()));
        }
        set
    };
    let (world, mut again) = (world(), of("kube-1"));
    bed::kill_when(&world, &mut of("lost"), bed::committed);
    assert_eq!((again.pass(&world).unwrap().set.report.end, live(&world)), (End::Waiting, OLD));
    bed::keep_up(&world, "a");
    let done = again.run(&world);
    assert!(done.tables.iter().all(|table| table.report.end == End::Succeeded), "{:?}", done.set.report);
    assert_eq!((done.set.report.end, live(&world), world.publications()), (End::Succeeded, NEW, 3));
}

// proves: S-1, S-4, S-5
#[test]
fn a_guest_is_held_and_freed_without_a_trace() {
    let [first, middle, last] = by_key();
    let prepare = || {
        let (world, mut host) = (world(), Set::new("host", &[middle], 1));
        // One guest has a record, which a newer object has written, and the other has none.
        let mut earlier = single(&world, first);
        earlier.tables[0].0.owner.created_ms += 1;
        assert_eq!(earlier.pass_alone(&world).unwrap().report.end, End::Succeeded);
        host.tables[0].1.guests = vec![guest(first), guest(last)];
        (world, host)
    };
    let (world, mut host) = prepare();
    let seen = || record(&world, first).map(|r| (Published::of(&r), r.recent_with_self(4)));
    let (before, calls_before) = (seen(), world.lock().calls);
    assert_eq!(host.pass_alone(&world).unwrap().report.end, End::Succeeded);
    let ends = by_key().map(|target| record(&world, target).unwrap().phase);
    assert_eq!(
        (ends, seen(), world.publications()),
        ([Phase::Released, Phase::Completed, Phase::Released], before, 2)
    );

    let calls = world.lock().calls;
    for call in (calls_before..calls).step_by(2) {
        let (world, mut host) = prepare();
        world.lock().faults.insert(call, Fault::LostAfter);
        let mut passes = std::iter::repeat_with(|| {
            let report = host.pass_alone(&world).unwrap().report;
            world.advance(300_000);
            report
        });
        let last = passes.by_ref().take(10).find(|report| report.end == End::Succeeded);
        assert!(
            last.is_some() && phases(&world).iter().flatten().all(|phase| phase.is_final()),
            "call {call}"
        );
    }
}

// proves: S-1
#[test]
fn a_missing_guest_is_named() {
    let (world, mut host) = (world(), Set::new("host", &["a"], 1));
    put(&world, "b", None);
    host.tables[0].1.guests = vec![guest("b")];
    let report = host.pass_alone(&world).unwrap().report;
    assert_eq!((report.end, world.counts().mutations), (End::Stalled, 0));
    assert!(report.findings[0].message.starts_with("db.b: the table is missing"), "{report:?}");
}

fn decide(world: &World, target: &str, decision: Decision) -> Outcome {
    let (w, name, mut memory) = (Worker::new(world), bed::slot_name(target), Memory::default());
    let ports = Ports { control: &w, catalog: &w, ddl: &w, processes: &w, environment: &w };
    let afresh = finish(inspect(&name, DEADLINES, &mut memory, &ports)).unwrap().unwrap().unwrap();
    let verdict = Verdict {
        uid: "v".into(),
        operation: afresh.stored.record.operation,
        decision,
        evidence: afresh.digest(),
    };
    world.advance(DEADLINES.visibility_wait_ms() + 1);
    finish(pass(&name, &verdict, DEADLINES, &mut memory, &Waits::default(), &ports)).unwrap()
}

// proves: S-2, J-2
#[test]
fn a_verdict_frees_no_single_record_of_a_set() {
    let (world, _) = killed_when("set", bed::committed);
    for target in TARGETS {
        let outcome = decide(&world, target, Decision::NotApplied);
        assert!(matches!(&outcome, Outcome::Refused(finding) if finding.rule == "S-2"), "{outcome:?}");
    }
    let (world, _) = killed_when("set", bed::all_prepared);
    assert!(
        matches!(decide(&world, by_key()[0], Decision::NotApplied), Outcome::Applied(_)),
        "that is the abort"
    );

    // Somebody drops the old table of the one target that is published so far.
    let (world, mut set) = killed_when("set", |world| live(world) != OLD);
    put(&world, "a__pub_1", None);
    assert!(
        matches!(decide(&world, "a", Decision::Committed), Outcome::Applied(stored) if !stored.record.phase.is_final())
    );
    assert_eq!(
        (set.run(&world).set.report.end, live(&world), phases(&world)),
        (End::Succeeded, NEW, COMPLETED)
    );
}
