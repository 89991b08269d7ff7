//! Section V: transitions on three in-memory servers, which judge every statement.
#![allow(clippy::unwrap_used)]

use crate::placing::ports::{Fault, World, copies, pinned, stored};
use crate::placing::run::play;
use crate::support::build::{self, TARGET};
use crate::support::many_runs::number;
use crate::support::world::World as Publishing;
use futures::executor::block_on;
use publication_protocol::driver::drift::Published;
use publication_protocol::driver::placement::{Outcome, Ports, Remembered, Request, State, pass, preview};
use publication_protocol::driver::upkeep::Upkeep;
use publication_protocol::driver::{End, Memory, verdict};
use publication_protocol::observation::inventory::{Inventory, Replica};
use publication_protocol::placement::{Goal, Selection, Step, keeps_pins};
use publication_protocol::record::{Record, VersionedRow};
use publication_protocol::sql::local::Local;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::phase::Phase;

/// A few passes of one process.
fn run(world: &World, goal: &Goal) -> Outcome {
    let mut remembered = Remembered::default();
    let passes: Vec<Outcome> = (0..3).map(|_| block_on(world.pass(goal.clone(), &mut remembered))).collect();
    assert_eq!(world.lock().violation, None);
    passes.into_iter().next_back().unwrap()
}

fn settled(world: &World, goal: &Goal, serving: &[usize]) {
    let outcome = run(world, goal);
    assert_eq!((outcome.state, outcome.findings, outcome.open), (State::Settled, vec![], Some(false)));
    let servers = world.lock();
    assert_eq!((servers.serving(), servers.leftovers()), (serving.to_vec(), vec![]));
}

fn on(servers: &[usize]) -> World {
    let world = World::default();
    settled(&world, &pinned(servers, true), servers);
    world.lock().statements.clear();
    world
}

fn says(outcome: &Outcome, code: ErrorCode, words: &str) {
    let first = outcome.findings.first().unwrap();
    assert!(first.code == code && first.message.contains(words), "{first:?}");
}

fn is_guarded_rename(statement: Option<&Local>) -> bool {
    matches!(statement, Some(Local::Rename(pairs)) if pairs.len() == 2)
}

// proves: V-1, V-2, V-3
#[test]
fn seeded_transitions_keep_every_row_and_come_to_rest() {
    play(number("SEEDS").unwrap_or(8));
}

// proves: V-1, V-3
#[test]
fn copies_stay_until_a_reclaim_and_a_count_prefers_the_holders() {
    let world = World::default();
    settled(&world, &copies(9, true), &[0, 1, 2]);
    assert!(world.lock().row.is_none(), "a table that is everywhere needs no record");

    settled(&world, &pinned(&[1, 2], false), &[0, 1, 2]);
    let record = world.lock().record().unwrap();
    let placement = record.extension.placement.clone().unwrap();
    assert_eq!(
        (record.phase, placement.surplus, world.lock().statements.len()),
        (Phase::Completed, vec![build::replica(1)], 0)
    );
    settled(&world, &copies(2, true), &[1, 2]);
    settled(&world, &copies(3, false), &[0, 1, 2]);
    assert_eq!(world.lock().record().unwrap().extension.placement, None);
}

// proves: C-3, V-1
#[test]
fn two_passes_at_the_same_instant_never_write_the_same_row() {
    let written = |other_randomness: u64| {
        let world = on(&[0]);
        world.with_faults(|statement| statement.map(|_| Fault::Lost));
        let pass = || block_on(world.pass(pinned(&[1], true), &mut Remembered::default()));
        pass();
        world.lock().counter += other_randomness;
        assert_eq!(pass().writes, 1);
        world.lock().row.clone().unwrap()
    };
    let (first, second) = (written(0), written(100));
    assert_eq!((first.version, &first.row.fence_token), (second.version, &second.row.fence_token));
    assert_ne!(first.row.payload, second.row.payload);
}

// proves: V-1
#[test]
fn bad_input_writes_and_sends_nothing() {
    let world = World::default();
    let named = |names: &[&str]| Goal::Place {
        selection: Selection::Replicas(names.iter().map(|n| (*n).into()).collect()),
        reclaim: true,
    };
    says(&run(&world, &copies(0, true)), ErrorCode::SpecInvalid, "at least 1");
    says(&run(&world, &named(&["h1:9000", "h9:9000"])), ErrorCode::SpecInvalid, "h9:9000 is not a replica");
    says(&run(&world, &named(&[])), ErrorCode::SpecInvalid, "shard 1 would have no holder");
    world.lock().all.iter_mut().for_each(|server| server.tables.clear());
    says(&run(&world, &copies(1, true)), ErrorCode::TargetInvalid, "no replica of shard 1");
    let servers = world.lock();
    assert_eq!((servers.row.is_none(), servers.statements.len()), (true, 0));
}

// proves: V-1
#[test]
fn nothing_opens_unasked_or_while_stopping_and_the_plan_is_what_is_sent() {
    let world = on(&[0]);
    let before = world.lock().row.clone();
    let ports = Ports { control: &world, catalog: &world, ddl: &world, environment: &world };
    let mut request = Request::new(stored(), build::owner(), pinned(&[1], true));
    assert_eq!(block_on(pass(&request, &mut Remembered::default(), &ports, || true)).state, State::Held);
    request.may_open = false;
    assert_eq!(
        block_on(pass(&request, &mut Remembered::default(), &ports, || false)).state,
        State::WouldOpen
    );
    let plan = block_on(preview(&request, &world, &world)).unwrap();
    assert_eq!((world.lock().row.clone(), plan.view.bytes_to_fetch), (before, 200));

    settled(&world, &request.goal, &[1]);
    let planned = plan.statements.iter().filter_map(|planned| match &planned.step {
        Step::Send(statement) => {
            Some((planned.replica.number as usize - 1, std::mem::discriminant(statement)))
        }
        _ => None,
    });
    let sent: Vec<_> =
        world.lock().statements.iter().map(|(at, it)| (*at, std::mem::discriminant(it))).collect();
    assert_eq!(planned.collect::<Vec<_>>(), sent);
}

// proves: V-1
#[test]
fn a_transition_and_a_publication_exclude_each_other_and_hand_on_what_they_know() {
    let world = on(&[0]);
    world.lock().all[1].fetches_stopped = true;
    assert_eq!(run(&world, &pinned(&[0, 1], true)).open, Some(true));
    let record = world.lock().record().unwrap();
    assert_eq!(Upkeep::new(Vec::new()).due_ms(&record), None, "an expiry does not resume it");
    let publish = |row: Option<VersionedRow>| {
        let publishing = Publishing::new(3, true);
        publishing.lock().stored.extend(row);
        let report = crate::support::run::one(&publishing, &build::intent(), Memory::default()).unwrap();
        (report, publishing)
    };
    let (held, _) = publish(world.lock().row.clone());
    assert!(
        held.end == End::Waiting && held.findings[0].message.contains("a change of placement"),
        "{held:?}"
    );

    let world = on(&[0, 1, 2]);
    let (_, publishing) = publish(world.lock().row.clone());
    let history = publishing.lock().stored.clone();
    let prepared = history.iter().find(|found| found.row.phase == "PREPARED").unwrap();
    assert!(Record::decode(&prepared.row).unwrap().extension.placement.unwrap().pinned);
    world.lock().row = Some(prepared.clone());
    says(&run(&world, &pinned(&[0], true)), ErrorCode::AuthorityConflict, "held by ns/pub");
    assert_eq!(world.lock().statements.len(), 0);

    let completed = build::record_in(Phase::Completed, 3);
    world.lock().row = Some(VersionedRow { row: completed.encode(), version: 7 });
    settled(&world, &pinned(&[0], true), &[0]);
    let record = world.lock().record().unwrap();
    assert_eq!(record.recent_with_self(99), completed.recent_with_self(7));
    assert!(Published::of(&record).is_some());
}

// proves: V-2
#[test]
fn a_new_replica_needs_both_a_sync_and_every_part() {
    let world = on(&[0]);
    world.lock().all[1].fetches_stopped = true;
    world.lock().unawaited = [1, 2].into();
    let filling = run(&world, &pinned(&[1], true));
    assert_eq!((filling.view.unwrap().bytes_to_fetch, world.lock().serving()), (200, vec![0]));

    // It has the parts that the source had at first, but cannot sync the insert that came since.
    let (lagging, mut remembered) = (on(&[0]), Remembered::default());
    lagging.lock().all[1].fetches_stopped = true;
    block_on(lagging.pass(pinned(&[1], true), &mut remembered));
    lagging.lock().all[1].blocks = [1, 2].into();
    lagging.lock().begin_insert(0);
    lagging.lock().end_insert(0);
    block_on(lagging.pass(pinned(&[1], true), &mut remembered));
    assert_eq!(lagging.lock().serving(), [0]);

    // The sync succeeds, as after SYSTEM DROP REPLICA for the source, and nobody lists the missing parts.
    world.lock().crash(0);
    let waits = run(&world, &pinned(&[1], true)).findings;
    assert!(waits.iter().any(|finding| finding.message.contains("may lack rows")), "{waits:?}");
    assert_eq!(world.lock().serving(), [0]);
}

// proves: V-2
#[test]
fn a_new_replica_that_is_read_only_starts_over_only_if_it_has_no_part() {
    for (blocks, serving) in [(vec![], vec![0, 1]), (vec![1], vec![0])] {
        let (world, goal) = (on(&[0]), pinned(&[0, 1], true));
        world.lock().all[1].fetches_stopped = true;
        run(&world, &goal);
        let mut servers = world.lock();
        (servers.all[1].blocks, servers.all[1].fetches_stopped) = (blocks.into_iter().collect(), false);
        servers.registered.remove(&1);
        drop(servers);
        run(&world, &goal);
        assert_eq!(world.lock().serving(), serving);
    }
}

// proves: V-2
#[test]
fn a_detached_table_is_in_the_way_only_while_keeper_lists_its_replica() {
    let (world, goal) = (on(&[0]), pinned(&[0, 1], true));
    world.lock().all[1].hidden = vec![TARGET.into()];
    world.lock().registered.insert(1);
    says(&run(&world, &goal), ErrorCode::PlacementBlocked, "is detached there");
    assert_eq!(world.lock().statements.len(), 0);
    world.lock().registered.remove(&1);
    settled(&world, &goal, &[0, 1]);
}

// proves: V-1
#[test]
fn a_holder_that_is_down_is_waited_for_and_a_pin_that_is_down_is_forgotten() {
    let world = on(&[0]);
    world.lock().crash(0);
    let waits = run(&world, &pinned(&[1], true)).findings;
    assert!(waits.iter().all(|finding| finding.code == ErrorCode::EndpointUnavailable), "{waits:?}");

    let world = on(&[0]);
    world.lock().crash(1);
    assert_eq!(run(&world, &pinned(&[1], true)).open, Some(true));
    assert_eq!(run(&world, &copies(1, true)).view.unwrap().wanted, [build::replica(1)]);
}

// proves: V-3
#[test]
fn a_copy_is_dropped_only_after_its_inserts_have_ended_and_reached_every_holder() {
    let (world, goal) = (World::default(), pinned(&[0, 1], true));
    world.lock().begin_insert(2);
    assert!(run(&world, &goal).progress[0].starts_with("waiting for query insert-"));
    world.lock().all[1].fetches_stopped = true;
    world.lock().end_insert(2);
    assert!(run(&world, &goal).progress[0].starts_with("h2:9000 (replica 2) has yet to fetch"));
    assert_eq!(world.lock().leftovers().len(), 1);
    world.lock().all[1].fetches_stopped = false;
    settled(&world, &goal, &[0, 1]);
}

// proves: V-3
#[test]
fn a_late_rename_cannot_take_the_table_from_a_replica_that_is_wanted_again() {
    for fault in [Fault::Late, Fault::Slow] {
        let world = on(&[0, 1]);
        world.with_faults(move |statement| is_guarded_rename(statement).then_some(fault));
        block_on(world.pass(pinned(&[0], true), &mut Remembered::default()));
        world.with_faults(|statement| matches!(statement, Some(Local::DropSync(_))).then_some(Fault::Lost));
        run(&world, &pinned(&[1], true));
        assert!(world.lock().all[0].serves(), "the other holder stays while the guard exists");
        world.with_faults(|_| None);
        settled(&world, &pinned(&[1], true), &[1]);
        let late = world.lock().late.clone();
        late.iter().for_each(|late| world.lock().arrive(late, false));
        assert_eq!(world.lock().serving(), [1]);
    }
}

// proves: V-3
#[test]
fn a_copy_with_a_view_a_detached_part_or_no_place_in_keeper_is_kept_and_holds_up_nothing() {
    let kept = |words: &str, prepare: fn(&World)| {
        let world = on(&[0, 1]);
        prepare(&world);
        let outcome = run(&world, &pinned(&[0], true));
        says(&outcome, ErrorCode::PlacementBlocked, words);
        assert_eq!((outcome.open, world.lock().statements.len()), (Some(false), 0));
    };
    kept("db.feed writes to it", |world| world.lock().all[1].fed = true);
    kept("db.totals reads from it there; create that view on h1:9000", |world| {
        world.lock().all[1].read = true;
    });
    kept("detached part all_7_7_0", |world| world.lock().all[1].detached = vec!["all_7_7_0".into()]);
    kept("read-only", |world| world.lock().registered = [0].into());
    let world = on(&[0, 1]);
    world.lock().all[..2].iter_mut().for_each(|server| server.read = true);
    settled(&world, &pinned(&[0], true), &[0]);
}

// proves: V-2
#[test]
fn a_new_holder_takes_no_inserts_that_a_view_would_miss() {
    let world = on(&[0]);
    world.lock().all[0].read = true;
    says(&run(&world, &pinned(&[0, 1], true)), ErrorCode::PlacementBlocked, "would miss the inserts into h2");
    assert_eq!(world.lock().serving(), [0]);
    world.lock().all[0].read = false;
    settled(&world, &pinned(&[0, 1], true), &[0, 1]);
}

// proves: V-3
#[test]
fn a_copy_is_kept_while_a_view_is_hidden() {
    let world = on(&[0, 1]);
    world.lock().all[1].hides_a_view = true;
    says(&run(&world, &pinned(&[0], true)), ErrorCode::AccessDenied, "GRANT SHOW COLUMNS");
    assert_eq!(world.lock().serving(), [0, 1]);
    world.lock().all[1].hides_a_view = false;
    settled(&world, &pinned(&[0], true), &[0]);
}

// proves: V-1
#[test]
fn ending_a_transition_adds_and_takes_away_no_live_table() {
    let world = on(&[0]);
    world.lock().all[1].fetches_stopped = true;
    assert_eq!(run(&world, &pinned(&[1], true)).open, Some(true));
    settled(&world, &Goal::End, &[0]);
    assert_eq!(world.lock().record().unwrap().extension.placement.unwrap().holders, [build::replica(1)]);
}

// proves: V-2
#[test]
fn only_a_verdict_gives_up_a_holder_and_never_the_last() {
    let world = on(&[0, 1]);
    world.lock().crash(0);
    assert_eq!(run(&world, &pinned(&[0, 1], true)).open, Some(false), "a restart opens nothing");
    let open = run(&world, &pinned(&[1, 2], true));
    says(&open, ErrorCode::EndpointUnavailable, "PlacementFinalized");
    assert_eq!((open.open, world.lock().serving()), (Some(true), vec![0, 1, 2]));

    world.lock().all[0].down = false;
    assert!(matches!(block_on(world.give_up(open.view.as_ref().unwrap())), verdict::Outcome::Refused(_)));
    world.lock().lose(0, false);
    assert!(matches!(block_on(world.give_up(open.view.as_ref().unwrap())), verdict::Outcome::Applied(_)));
    settled(&world, &pinned(&[1, 2], true), &[1, 2]);
    assert_eq!(world.lock().registered, [1, 2].into());

    let world = on(&[0]);
    world.lock().all[1].fetches_stopped = true;
    run(&world, &pinned(&[1], true));
    world.lock().crash(0);
    let view = run(&world, &pinned(&[1], true)).view.unwrap();
    let refused = block_on(world.give_up(&view));
    assert!(matches!(&refused, verdict::Outcome::Refused(why) if why.message.contains("only complete copy")));
}

// proves: V-2, V-3
#[test]
fn a_pinned_replica_may_be_rebuilt_but_not_removed() {
    let world = on(&[0, 1]);
    let record = world.lock().record().unwrap();
    let without = |gone: u32| {
        let replicas: Vec<Replica> = (1..=3).filter(|n| *n != gone).map(build::replica).collect();
        keeps_pins(&record, &Inventory { replicas, ..build::inventory(3) })
    };
    assert_eq!(without(3), Ok(()));
    assert!(without(2).unwrap_err().message.contains(&format!("db.{TARGET} is pinned to h2:9000")));

    world.lock().lose(1, true);
    assert_eq!(keeps_pins(&record, &world.lock().inventory()), Ok(()));
    settled(&world, &pinned(&[0, 1], false), &[0, 1]);
}

// proves: V-2
#[test]
fn a_replica_that_always_lags_gets_a_longer_sync() {
    let world = on(&[0]);
    world.lock().lag_seconds = 10;
    world.lock().all[0].blocks.clear();
    world.lock().acknowledged.clear();
    settled(&world, &pinned(&[0, 1], false), &[0, 1]);
}

// proves: V-3
#[test]
fn a_table_that_was_dropped_can_still_be_unpinned() {
    let world = on(&[0]);
    world.lock().all[0].tables.clear();
    says(&run(&world, &copies(1, true)), ErrorCode::TargetInvalid, "no replica of shard 1");
    let record = world.lock().record().unwrap();
    assert_eq!((record.phase, record.extension.placement.unwrap().pinned), (Phase::Completed, false));
}
