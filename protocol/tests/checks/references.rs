//! U: no publication of either side leaves an orphan. The judge reads the keys of the replicas' tables.
#![allow(clippy::unwrap_used, clippy::panic)]

use crate::support::keys::{CHILD, Object, PARENT, Pass, Tables, named, reference};
use futures::task::noop_waker;
use publication_protocol::admission::checks::ApprovalNeed;
use publication_protocol::admission::references::CHILDREN_MAX;
use publication_protocol::driver::{Conclusion, End, Tracker};
use publication_protocol::record::CheckOutcome;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::phase::Phase;
use std::task::{Context, Poll};

fn step(pass: &mut Pass) -> Option<(Conclusion, Tracker)> {
    match pass.as_mut().poll(&mut Context::from_waker(&noop_waker())) {
        Poll::Ready(ended) => Some(ended),
        Poll::Pending => None,
    }
}

/// What the controller does after a pass.
fn keep(t: &Tables, object: &mut Object, (conclusion, tracker): (Conclusion, Tracker)) -> Conclusion {
    object.tracker = tracker;
    conclusion.audit.iter().for_each(|audit| t.scan(object, audit));
    conclusion
}

fn finish(t: &Tables, object: &mut Object, mut pass: Pass) -> Conclusion {
    keep(t, object, (0..2_000).find_map(|_| step(&mut pass)).expect("a pass ends"))
}

fn pass(t: &Tables, object: &mut Object) -> Conclusion {
    finish(t, object, t.begin(object))
}

fn settle(t: &Tables, object: &mut Object) -> Conclusion {
    let mut last = pass(t, object);
    for _ in 0..10 {
        if last.report.end != End::Waiting {
            return last;
        }
        last = pass(t, object);
    }
    panic!("it does not settle: {:?}", last.report.findings);
}

fn published(t: &Tables, mut object: Object) -> Conclusion {
    let done = settle(t, &mut object);
    assert_eq!(done.report.end, End::Succeeded, "{:?}", done.report.findings);
    done
}

fn refused(t: &Tables, mut object: Object) -> String {
    let entries = t.world.lock().queue.len();
    let report = settle(t, &mut object).report;
    let code = report.findings.first().map(|finding| finding.code);
    assert_eq!((report.end, code), (End::Stalled, Some(ErrorCode::ReferenceViolated)));
    assert_eq!(t.world.lock().queue.len(), entries);
    report.findings[0].message.clone()
}

/// The parent has 1, 2 and 3, and the child refers to 1.
pub fn related() -> Tables {
    let t = Tables::new(&[1, 2, 3]);
    published(&t, t.object(CHILD, &[1], Some(vec![reference(true)])));
    t
}

/// The pass, stopped when it has taken the target's record.
fn until_prepared(t: &Tables, object: &Object) -> Pass {
    let mut pass = t.begin(object);
    let is_taken = |record: publication_protocol::record::Record| record.phase == Phase::Prepared;
    while !t.record(&object.intent.names.target).is_some_and(is_taken) {
        assert!(step(&mut pass).is_none());
    }
    pass
}

// proves: U-1
#[test]
fn a_table_without_references_costs_no_read() {
    let cost = |declared| {
        let t = Tables::new(&[1]);
        let done = published(&t, t.object(PARENT, &[2], declared));
        assert!(done.extension.references == Default::default() && t.record(CHILD).is_none());
        (t.reads(), t.world.counts())
    };
    let plain = crate::support::world::World::new(2, true);
    crate::support::run::until_quiet(&plain, &crate::support::build::intent());
    assert_eq!(cost(None), (0, plain.counts()));
    assert_eq!(cost(Some(Vec::new())), (0, plain.counts()));
}

// proves: U-1
#[test]
fn a_child_with_an_orphan_or_a_reference_that_does_not_fit_takes_no_record() {
    let t = Tables::new(&[1, 2]);
    let child = |keys: &[u64]| t.object(CHILD, keys, Some(vec![reference(true)]));
    assert_eq!(
        refused(&t, child(&[1, 7, 7])),
        "reference who: 2 rows of db.child would have no parent in db.parent"
    );
    let mut wrong = [reference(false), reference(false)];
    (wrong[0].parent, wrong[1].columns[0].1) = (named("nobody"), "key".into());
    let said = wrong.map(|reference| refused(&t, t.object(CHILD, &[1], Some(vec![reference]))));
    assert_eq!(
        said,
        ["reference who: the table db.nobody does not exist", "reference who: db.parent has no column `key`"]
    );
    t.change(PARENT, |rows| rows.data_type = "LowCardinality(Nullable(String))");
    assert!(refused(&t, child(&[1])).ends_with("of db.parent is String; they need the same type"));
    assert_eq!((t.record(CHILD), t.record(PARENT)), (None, None));
    t.change(PARENT, |rows| rows.data_type = "Nullable(Int32)");
    published(&t, child(&[1]));
}

// proves: U-1, U-2, U-3
#[test]
fn a_declaration_binds_both_sides_until_the_child_removes_it() {
    let t = related();
    let guest = t.record(PARENT).unwrap();
    assert_eq!(guest.extension.references.children, [named(CHILD)]);
    assert!(
        guest.phase.is_final() && guest.recent_with_self(0).is_empty(),
        "it is no publication of the parent"
    );
    assert!(
        refused(&t, t.object(PARENT, &[2], None)).starts_with("reference who of db.child: 1 row of db.child")
    );
    published(&t, t.object(PARENT, &[1, 4], None));
    published(&t, t.object(CHILD, &[4], None));
    refused(&t, t.object(CHILD, &[2], None));
    refused(&t, t.object(PARENT, &[1], None));
    published(&t, t.object(CHILD, &[9], Some(Vec::new())));
    published(&t, t.object(PARENT, &[1], None));
    let reads = t.reads();
    assert_eq!(published(&t, t.object(PARENT, &[2], None)).extension.references, Default::default());
    assert_eq!(published(&t, t.object(CHILD, &[9], None)).extension.references, Default::default());
    assert_eq!(t.reads(), reads);
}

// proves: U-1
#[test]
fn a_list_counts_only_when_its_publication_completes() {
    let t = related();
    let mut removal = t.object(CHILD, &[9], Some(Vec::new()));
    drop(until_prepared(&t, &removal));
    removal.intent.deleted = true;
    assert_eq!(settle(&t, &mut removal).report.end, End::Gone);
    refused(&t, t.object(PARENT, &[2], None));
}

// proves: U-1, U-2
#[test]
fn orphans_that_were_not_validated_do_not_count_against_the_parent() {
    let t = Tables::new(&[1, 2]);
    let done = published(&t, t.object(CHILD, &[1, 7], Some(vec![reference(false)])));
    assert_eq!(done.audit.unwrap().references[0].result, None);
    published(&t, t.object(PARENT, &[1], None));
    refused(&t, t.object(PARENT, &[7], None));
}

// proves: U-2, R-6
#[test]
fn a_rollback_is_judged_before_its_table_is_renamed_and_an_expiry_keeps_the_references() {
    let t = related();
    let mut newer = t.object(PARENT, &[1, 4], None);
    newer.terms.retention.seconds = Some(3_600);
    let replaced_by = newer.intent.operation;
    published(&t, newer);
    published(&t, t.object(CHILD, &[4], None));
    let mut back = t.object(PARENT, &[], None);
    for replica in &mut t.world.lock().replicas {
        replica.tables.remove(&back.intent.names.candidate);
    }
    (back.terms.retention.restores, back.terms.retention.seconds) = (Some(replaced_by), Some(3_600));
    refused(&t, back.clone());
    published(&t, t.object(CHILD, &[1], None));
    published(&t, back);
    assert_eq!(t.keys(0, PARENT), [1, 2, 3]);
    refused(&t, t.object(PARENT, &[2], None));
}

// proves: U-2
#[test]
fn the_candidates_of_a_set_are_checked_against_each_other() {
    // The set declares the reference, or inherits it.
    for (t, declared) in [(Tables::new(&[1]), Some(vec![reference(true)])), (related(), None)] {
        let set = |child: &[u64]| {
            t.publish_together(&mut [
                t.object(CHILD, child, declared.clone()),
                t.object(PARENT, &[8, 9], None),
            ])
            .report
        };
        let stale = set(&[1]);
        assert_eq!((stale.end, stale.findings[0].code), (End::Stalled, ErrorCode::ReferenceViolated));
        assert_eq!(set(&[8]).end, End::Succeeded);
        assert_eq!((t.keys(1, CHILD), t.has_orphan()), (vec![8], false));
        refused(&t, t.object(PARENT, &[9], None));
    }
}

// proves: U-1, R-2
#[test]
fn a_change_of_either_table_after_the_scan_is_seen_with_the_records_held() {
    let changes: [fn(&Tables, &Object); 3] = [
        |t, _| t.change(PARENT, |rows| rows.keys = vec![1, 3, 5]),
        |t, object| t.change(&object.intent.names.candidate, |rows| rows.keys = vec![7]),
        |t, _| t.create(PARENT, &[1]),
    ];
    for change in changes {
        let t = related();
        let mut child = t.object(CHILD, &[2], None);
        pass(&t, &mut child);
        let held = until_prepared(&t, &child);
        change(&t, &child);
        finish(&t, &mut child, held);
        assert!(!t.has_orphan());
        refused(&t, child);
    }
}

// proves: U-2, N-3
#[test]
fn steady_writes_to_a_live_table_end_in_a_warning() {
    let t = related();
    let mut parent = t.object(PARENT, &[1], None);
    for _ in 0..3 {
        assert_eq!(pass(&t, &mut parent).report.findings[0].code, ErrorCode::ChecksRunning);
        t.change(CHILD, |rows| rows.keys.push(1));
    }
    let held = until_prepared(&t, &parent);
    t.change(CHILD, |rows| rows.keys.push(1));
    let done = finish(&t, &mut parent, held);
    assert_eq!(done.audit.unwrap().references[0].result, Some(CheckOutcome::Warned));
    published(&t, parent);
}

// proves: U-1, R-4
#[test]
fn nobody_is_asked_to_approve_orphans() {
    let t = related();
    let mut child = t.object(CHILD, &[7], None);
    child.terms.checks.approval = ApprovalNeed::Always;
    let blocked = settle(&t, &mut child);
    assert_eq!((blocked.report.findings.len(), blocked.audit.unwrap().approval_digest), (1, None));
}

// proves: U-3
#[test]
fn the_claim_of_a_dead_child_is_waited_for_and_then_cleared() {
    let t = Tables::new(&[1, 2]);
    let mut dead = t.begin(&{
        let mut child = t.object(CHILD, &[2], Some(vec![reference(true)]));
        pass(&t, &mut child);
        child
    });
    while t.record(PARENT).is_none_or(|record| record.phase != Phase::Prepared) {
        assert!(step(&mut dead).is_none());
    }
    drop(dead);
    let mut parent = t.object(PARENT, &[1], None);
    let waiting = pass(&t, &mut parent);
    assert_eq!((waiting.waits_for_reference(), waiting.conflicts.reference_resets), (true, 0));
    t.world.advance(61_000);
    assert_eq!(pass(&t, &mut parent).conflicts.reference_resets, 1);
    published(&t, parent);
}

/// Both candidates fit the live tables and do not fit each other. In every other run the child declares its reference only now,
/// and a pass may die at any call at which no statement is on its way.
// proves: U-3
#[test]
fn a_racing_parent_and_child_never_leave_an_orphan() {
    let (mut winners, mut waits) = ([0, 0], 0);
    for seed in 0..72_u64 {
        let mut random = seed;
        let mut draw = |below: u64| {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (random >> 33) % below
        };
        let t = if seed % 2 == 0 { related() } else { Tables::new(&[1, 2, 3]) };
        let mut objects =
            [t.object(CHILD, &[1, 2], Some(vec![reference(true)])), t.object(PARENT, &[1, 3], None)];
        let (mut passes, mut ends) = ([None, None], [End::Waiting; 2]);
        let mut deaths = seed % 3;
        for _ in 0..3_000 {
            let at = draw(2) as usize;
            if ends.iter().all(|end| *end != End::Waiting) {
                break;
            }
            for _ in 0..=draw(12) {
                if ends[at] != End::Waiting {
                    break;
                }
                if let Some(ended) = step(passes[at].get_or_insert_with(|| t.begin(&objects[at]))) {
                    let conclusion = keep(&t, &mut objects[at], ended);
                    waits += u32::from(conclusion.waits_for_reference());
                    let refused = conclusion
                        .report
                        .findings
                        .first()
                        .is_some_and(|it| it.code == ErrorCode::ReferenceViolated);
                    passes[at] = None;
                    if refused || conclusion.report.end == End::Succeeded {
                        ends[at] = conclusion.report.end;
                    }
                    if passes.iter().all(Option::is_none) {
                        t.world.advance(1_000);
                    }
                }
                assert!(!t.has_orphan(), "seed {seed}");
            }
            let is_sending = |target| {
                t.record(target).is_some_and(|it| !it.phase.is_final() && it.phase != Phase::Prepared)
            };
            if deaths > 0 && draw(6) == 0 && ![CHILD, PARENT].into_iter().any(is_sending) {
                deaths -= 1;
                (passes[at], objects[at].tracker) = (None, Tracker::default());
                // The other side has time to find the claim dead.
                for _ in 0..2 {
                    if passes[1 - at].is_none() && ends[1 - at] == End::Waiting {
                        pass(&t, &mut objects[1 - at]);
                        t.world.advance(61_000);
                    }
                }
            }
        }
        let won = ends.map(|end| end == End::Succeeded);
        assert!(won[0] != won[1] && ends.contains(&End::Stalled) && !t.has_orphan(), "seed {seed}: {ends:?}");
        winners[usize::from(won[1])] += 1;
    }
    assert!(winners.iter().all(|won| *won > 5) && waits > 10, "{winners:?} won, {waits} waits");
}

// proves: U-1
#[test]
fn a_dropped_child_gives_its_place_to_another_when_the_parent_is_published() {
    let t = Tables::new(&[1]);
    let child = |number: usize| {
        t.add_target(&format!("month{number}"));
        t.object(&format!("month{number}"), &[1], Some(vec![reference(true)]))
    };
    (0..CHILDREN_MAX).for_each(|number| drop(published(&t, child(number))));
    t.world.lock().replicas.iter_mut().for_each(|replica| _ = replica.tables.remove("month0"));
    assert!(refused(&t, child(CHILDREN_MAX)).contains("at most 32 tables"));
    published(&t, t.object(PARENT, &[1, 2], None));
    published(&t, child(CHILDREN_MAX));
}
