//! What a record keeps for those who read it later: the timeout that a statement was sent under, and which verdicts took
//! effect, whoever holds the record by now.
#![allow(clippy::panic)]

use crate::support::build::{CANDIDATE, DEADLINES, NEW, REPRINTED, TARGET, intent, intent_of, inventory};
use crate::support::ports::Worker;
use crate::support::run::{begin, one, poll};
use crate::support::verdicts::{
    applied, decide, held_up, make_private, rename_on_cluster, serve_under, served, until_send, verdict,
};
use crate::support::world::{ReplicaSim, World};
use futures::executor::block_on;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::verdict::Outcome;
use publication_protocol::driver::{End, Memory, Requeue};
use publication_protocol::record::{Record, RecordError, VersionedRow};
use publication_protocol::types::identity::Names;
use publication_protocol::types::limits::{Deadlines, VERDICTS_MAX};
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::{Decision, Verdict};

const LOWERED: Deadlines = Deadlines { statement_timeout_ms: 1_000 };
const RAISED: Deadlines = Deadlines { statement_timeout_ms: 3_600_000 };

fn under(today: Deadlines) -> Intent {
    Intent { deadlines: today, ..intent() }
}

/// Passes until `seen`; how long they took, from the first read on.
fn until(world: &World, intent: &Intent, seen: impl Fn(&World, End) -> bool) -> u64 {
    let (started, mut memory) = (world.lock().now.boot_ms, Memory::default());
    for _ in 0..500 {
        let report = one(world, intent, memory).expect("no crash");
        if seen(world, report.end) {
            return world.lock().now.boot_ms - started;
        }
        match report.requeue {
            Requeue::AfterMs(ms) => world.advance(ms),
            Requeue::Now => world.advance(1),
            Requeue::Never => panic!("over: {report:?}"),
        }
        memory = report.memory;
    }
    panic!("never seen: {:?}", world.phases());
}

/// The publication's statement never left, and whoever looks now finds these deadlines.
fn missing_for(today: Deadlines) -> u64 {
    let world = World::new(2, true);
    until_send(&world, &intent(), 1);
    until(&world, &under(today), |_, end| end == End::Stalled)
}

// proves: D-5
#[test]
fn a_lowered_statement_timeout_in_flight_does_not_shorten_the_wait() {
    assert!(LOWERED.visibility_wait_ms() < DEADLINES.visibility_wait_ms());
    for today in [LOWERED, DEADLINES, RAISED] {
        let waited = missing_for(today);
        assert!(waited > DEADLINES.visibility_wait_ms(), "{today:?}: {waited}");
        assert!(waited < RAISED.visibility_wait_ms(), "{today:?}: {waited}");
    }
}

// proves: D-5, G-4
#[test]
fn a_cleanup_step_is_repeated_after_the_wait_of_the_one_that_was_sent() {
    let world = World::new(2, true);
    until_send(&world, &intent(), 2);
    let waited = until(&world, &under(LOWERED), |world, _| world.entries("retire") == 1);
    assert!(waited > DEADLINES.visibility_wait_ms(), "{waited}");
    let kept: Vec<Option<u64>> =
        world.record().expect("a record").payload.dispatches.iter().map(|d| d.timeout_ms).collect();
    let [before, now] = [DEADLINES, LOWERED].map(|deadlines| Some(deadlines.statement_timeout_ms));
    assert_eq!(kept[..3], [before, before, now], "each keeps its own");
}

// proves: D-5, C-9
#[test]
fn a_record_of_before_it_was_kept_is_waited_for_as_the_cluster_says() {
    let world = World::new(2, true);
    until_send(&world, &intent(), 1);
    {
        let mut inner = world.lock();
        let VersionedRow { row, version } = inner.stored.last().expect("a row").clone();
        let mut record = Record::decode(&row).expect("a record");
        record.payload.dispatches[0].timeout_ms = None;
        let row = record.encode();
        assert!(!row.payload.contains("timeoutMs"));
        inner.stored.push(VersionedRow { row, version: version + 1 });
    }
    let waited = until(&world, &under(LOWERED), |_, end| end == End::Stalled);
    assert!(waited > LOWERED.visibility_wait_ms() && waited < DEADLINES.visibility_wait_ms(), "{waited}");
}

/// Whether the verdict waits as long as `sent` says, where the cluster has `today`'s, and not longer.
fn waits_for(world: &World, wanted: &Verdict, today: Deadlines, sent: Deadlines, rule: &str) {
    let mut memory = Memory::default();
    let mut pass = || block_on(serve_under(world, wanted, &mut memory, today));
    assert!(held_up(pass(), rule).contains("deadline to pass"));
    world.advance(sent.visibility_wait_ms() - 1_000);
    assert!(held_up(pass(), rule).contains("deadline to pass"));
    // Each call takes a moment as well.
    world.advance(1_000);
    applied(pass());
}

// proves: D-5, J-2, J-3
#[test]
fn a_verdict_waits_for_the_deadlines_of_what_was_sent() {
    for today in [LOWERED, RAISED] {
        let world = World::new(2, true);
        until_send(&world, &intent(), 1);
        make_private(&world);
        waits_for(&world, &verdict(&world, Decision::NotApplied), today, DEADLINES, "J-2");
        let cleared = verdict(&world, Decision::NameCleared(CANDIDATE.into()));
        waits_for(&world, &cleared, today, DEADLINES, "J-3");
    }
}

// proves: D-5, J-3
#[test]
fn a_fence_that_a_later_operation_inherits_keeps_its_timeout() {
    let world = World::new(2, true);
    until_send(&world, &intent(), 1);
    make_private(&world);
    applied(decide(&world, Decision::NotApplied));
    let fresh = "t__pub_2";
    rename_on_cluster(&world, crate::support::verdicts::PRIVATE, fresh);
    let mut second = intent_of("uid-2", Names::new("c", "db", TARGET, fresh).expect("good names"));
    second.owner.created_ms += 1;
    second.deadlines = LOWERED;
    publishes(&world, &second);
    let cleared = verdict(&world, Decision::NameCleared(CANDIDATE.into()));
    let early = block_on(serve_under(&world, &cleared, &mut Memory::default(), LOWERED));
    assert!(matches!(early, Outcome::Waiting(..)), "{early:?}");
    waits_for(&world, &cleared, LOWERED, DEADLINES, "J-3");
}

/// As [`intent`], by another, newer object with another candidate, which every replica has.
fn next_one(world: &World, number: u64) -> Intent {
    let fresh = format!("t__pub_next{number}");
    for replica in &mut world.lock().replicas {
        replica.tables.insert(fresh.clone(), 10 + number);
    }
    let names = Names::new("c", "db", TARGET, &fresh).expect("good names");
    let mut next = intent_of(&format!("uid-next-{number}"), names);
    next.owner.created_ms += number;
    next
}

/// To its end; the world's own judge knows one publication only.
fn publishes(world: &World, intent: &Intent) {
    until(world, intent, |_, end| end == End::Succeeded);
    assert_eq!(world.phase(), Some(Phase::Completed));
}

/// The second look at a verdict whose status write was lost: nothing is written, and it has not been refused.
fn applied_earlier(world: &World, wanted: &Verdict) {
    let before = world.counts();
    assert_eq!(served(world, wanted), Outcome::AppliedEarlier);
    assert_eq!(world.counts().mutations, before.mutations, "it is not stored twice");
}

// proves: J-1, J-2
#[test]
fn a_verdict_whose_status_write_was_lost_is_still_applied_when_the_slot_is_taken_anew() {
    let world = World::new(2, true);
    until_send(&world, &intent(), 1);
    make_private(&world);
    let wanted = verdict(&world, Decision::NotApplied);
    applied(served(&world, &wanted));
    assert_eq!(applied(served(&world, &wanted)).record.phase, Phase::Abandoned, "its own record says so");
    publishes(&world, &next_one(&world, 1));
    applied_earlier(&world, &wanted);
    publishes(&world, &next_one(&world, 2));
    applied_earlier(&world, &wanted);
    // Another one on the same operation, given too late, is refused as before.
    let late = Verdict { uid: "late".into(), ..wanted };
    held_up(served(&world, &late), "J-1");
}

/// H-3: the same operation may take the record that it was released from.
// proves: J-1, J-2, H-3
#[test]
fn a_released_operation_that_begins_anew_does_not_forget_what_released_it() {
    let world = World::new(2, true);
    let mut pass = begin(Worker::yielding(&world), intent(), Memory::default());
    while world.phase() != Some(Phase::Prepared) {
        assert!(poll(&mut pass).is_none());
    }
    drop(pass);
    let wanted = verdict(&world, Decision::NotApplied);
    assert_eq!(applied(served(&world, &wanted)).record.phase, Phase::Released);
    publishes(&world, &intent());
    applied_earlier(&world, &wanted);
}

// proves: J-1, J-4, J-5
#[test]
fn rebound_and_rebaselined_are_remembered_as_well() {
    let world = World::new(2, true);
    let row = publication_protocol::authority::control_table::ControlTableBinding::of(&inventory(2)).encode();
    world.lock().binding = vec![VersionedRow { row, version: 0 }];
    publishes(&world, &intent());
    let reprinted = NEW + REPRINTED;
    for replica in &mut world.lock().replicas {
        replica.tables.insert(TARGET.into(), reprinted);
    }
    let rebaselined = verdict(&world, Decision::Rebaselined);
    applied(served(&world, &rebaselined));
    world.lock().replicas.push(ReplicaSim::new(3, [(TARGET.to_owned(), reprinted)].into()));
    let rebound = verdict(&world, Decision::Rebound(inventory(3).digest()));
    applied(served(&world, &rebound));
    publishes(&world, &next_one(&world, 1));
    for wanted in [rebaselined, rebound] {
        applied_earlier(&world, &wanted);
    }
}

// proves: J-1, C-9
#[test]
fn the_last_eight_are_remembered() {
    let world = World::new(2, true);
    let mut given = Vec::new();
    for number in 1..=VERDICTS_MAX as u64 + 1 {
        let next = next_one(&world, number);
        until_send(&world, &next, 1);
        let candidate = &next.names.candidate;
        rename_on_cluster(&world, candidate, &format!("mine_{number}"));
        for decision in [Decision::NotApplied, Decision::NameCleared(candidate.clone())] {
            let uid = format!("{number} {decision:?}");
            let wanted = Verdict { uid, ..verdict(&world, decision) };
            applied(served(&world, &wanted));
            given.push(wanted);
        }
    }
    publishes(&world, &next_one(&world, VERDICTS_MAX as u64 + 2));
    let (forgotten, kept) = given.split_at(given.len() - VERDICTS_MAX);
    kept.iter().for_each(|wanted| applied_earlier(&world, wanted));
    forgotten.iter().for_each(|wanted| drop(held_up(served(&world, wanted), "J-1")));

    let mut record = world.record().expect("a record");
    let uids: Vec<&String> = kept.iter().map(|wanted| &wanted.uid).collect();
    assert_eq!(record.payload.earlier_verdicts.iter().collect::<Vec<_>>(), uids, "oldest first");
    assert_eq!(Record::decode(&record.encode()), Ok(record.clone()));
    record.payload.earlier_verdicts.push("one more".into());
    assert_eq!(Record::decode(&record.encode()), Err(RecordError::Malformed("earlierVerdicts")));
}
