//! J-4: replicas that were added, removed or replaced for good.
#![allow(clippy::unwrap_used, clippy::panic)]

use crate::support::build::{
    CANDIDATE, NEW, OLD, REPRINTED, TARGET, generation, intent, inventory, random, root, server,
};
use crate::support::ports::Worker;
use crate::support::run::{one, until_quiet};
use crate::support::verdicts::{applied, decide, held_up, once, see, served, verdict};
use crate::support::world::{Execution, Fault, ReplicaSim, World};
use futures::executor::block_on;
use publication_protocol::authority::control_table::ControlTableBinding;
use publication_protocol::driver::verdict::follow::noted_arrivals;
use publication_protocol::driver::verdict::{
    ClusterName, Outcome, Ports, look_at_cluster, pass_over_cluster,
};
use publication_protocol::driver::{End, Memory};
use publication_protocol::observation::queue::QueueView;
use publication_protocol::record::VersionedRow;
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::RootId;
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::Decision;

/// A control table bound to as many replicas.
fn bound_to(world: &World, replicas: u32) {
    let row = ControlTableBinding::of(&inventory(replicas)).encode();
    world.lock().binding = vec![VersionedRow { row, version: 0 }];
}

fn join(world: &World, tables: &[(&str, u64)]) {
    let mut inner = world.lock();
    let number = inner.replicas.len() as u32 + 1;
    let tables = tables.iter().map(|(name, n)| ((*name).to_owned(), *n)).collect();
    inner.replicas.push(ReplicaSim::new(number, tables));
}

/// Dispatched to two replicas, executed by the first one only.
fn in_flight(replicas: u32) -> World {
    let world = World::new(replicas, true);
    bound_to(&world, replicas);
    world.lock().execution = Execution::Manual;
    let _ = one(&world, &intent(), Memory::default());
    world.lock().execute(0, 1);
    let _ = one(&world, &intent(), Memory::default());
    world
}

fn rebound(replicas: u32) -> Decision {
    Decision::Rebound(inventory(replicas).digest())
}

fn binding(world: &World) -> (u64, bool) {
    let inner = world.lock();
    let row = inner.binding.last().unwrap();
    let now = ControlTableBinding::of(&inventory(inner.replicas.len() as u32));
    (row.version, now.matches(&row.row).is_ok())
}

// proves: J-4
#[test]
fn an_added_member_is_judged_by_its_tables_and_not_by_old_entries() {
    let world = in_flight(2);
    join(&world, &[(TARGET, NEW), (CANDIDATE, OLD)]);
    held_up(decide(&world, Decision::Committed), "J-4");
    let before = world.record().unwrap();
    let stored = applied(decide(&world, rebound(3)));
    assert_eq!(binding(&world), (1, true));
    assert_eq!(stored.record.payload.inventory, inventory(3));
    assert_eq!((stored.record.phase, stored.record.epoch), (before.phase, before.epoch));
    assert_eq!(stored.record.payload.dispatches[0].hosts, Some(vec!["h1:9000".into(), "h2:9000".into()]));
    // The original entry is still waited for; when it is through, the operation goes on by itself.
    let report = one(&world, &intent(), Memory::default()).unwrap();
    assert!(matches!(report.queues.get(&1), Some(QueueView::InProgress { .. })), "{:?}", report.queues);
    world.lock().execution = Execution::AtOnce;
    world.lock().execute_all();
    assert_eq!(until_quiet(&world, &intent()).end, End::Succeeded);
    assert_eq!(world.at(TARGET), vec![Some(NEW); 3]);
    world.judge();
}

/// Its part of the entry will never be finished, and nobody waits for it.
// proves: J-4
#[test]
fn a_removed_member_has_no_say_any_more() {
    let world = in_flight(3);
    world.lock().execute(0, 2);
    world.lock().replicas.pop();
    let report = until_quiet_stalled(&world);
    assert_eq!(report, End::Stalled, "inventory drift");
    applied(decide(&world, rebound(2)));
    assert_eq!(binding(&world), (1, true));
    world.lock().execution = Execution::AtOnce;
    assert_eq!(until_quiet(&world, &intent()).end, End::Succeeded);
    world.judge();
}

fn until_quiet_stalled(world: &World) -> End {
    one(world, &intent(), Memory::default()).unwrap().end
}

// proves: J-4
#[test]
fn a_member_of_the_new_inventory_must_be_known_and_answer() {
    let world = in_flight(2);
    join(&world, &[(TARGET, OLD)]);
    let why = held_up(decide(&world, rebound(3)), "J-4");
    assert!(why.contains("replica 3"), "{why}");
    assert_eq!(binding(&world).0, 0, "refused before anything was written");
    assert!(held_up(decide(&world, rebound(2)), "J-4").contains("is"), "not the inventory of now");
    world.lock().replicas[2].tables.insert(CANDIDATE.into(), NEW);
    world.lock().replicas[0].up = false;
    let wanted = {
        world.lock().replicas[0].up = true;
        let wanted = verdict(&world, rebound(3));
        world.lock().replicas[0].up = false;
        wanted
    };
    assert!(matches!(served(&world, &wanted), Outcome::Waiting(..)));
    world.lock().replicas[0].up = true;
    applied(served(&world, &wanted));
}

/// Each of the two verdicts would wait for the other one otherwise.
// proves: J-4, J-5
#[test]
fn a_member_is_replaced_while_the_tables_are_printed_differently() {
    let world = in_flight(2);
    world.lock().execution = Execution::AtOnce;
    world.lock().execute_all();
    for replica in &mut world.lock().replicas {
        replica.tables = [(TARGET.into(), NEW + REPRINTED), (CANDIDATE.into(), OLD)].into();
    }
    join(&world, &[(TARGET, NEW + REPRINTED), (CANDIDATE, OLD)]);
    held_up(decide(&world, Decision::Rebaselined), "J-4");
    let target = world.lock().replicas[2].tables.remove(TARGET);
    held_up(decide(&world, rebound(3)), "J-4");
    world.lock().replicas[2].tables.insert(TARGET.into(), target.unwrap());
    applied(decide(&world, rebound(3)));
    let report = one(&world, &intent(), Memory::default()).unwrap();
    assert_ne!(
        report.end,
        End::Succeeded,
        "nothing goes on before the definitions are known: {:?}",
        report.findings
    );
    let stored = applied(decide(&world, Decision::Rebaselined));
    assert_eq!(stored.record.payload.desired, generation(NEW + REPRINTED));
}

// proves: J-4, C-7
#[test]
fn lost_answers_of_all_writes_are_told_by_the_rows() {
    // Calls of a pass: row, scan, replicas, row | binding row, arrivals, their CAS and read, its CAS and read | CAS.
    let of_the_binding = 8;
    for call in [6, of_the_binding, 10] {
        for fault in [Fault::LostAfter, Fault::LostBefore] {
            let world = in_flight(2);
            join(&world, &[(TARGET, OLD), (CANDIDATE, NEW)]);
            let wanted = verdict(&world, rebound(3));
            let at = world.lock().calls + call;
            world.lock().faults.insert(at, fault);
            let mut memory = Memory::default();
            let lost = once(&world, &wanted, &mut memory);
            assert!(
                matches!(&lost, Outcome::Waiting(f, _) if f.code == ErrorCode::CasOutcomeUnknown),
                "{call} {fault:?}: {lost:?} {:?}",
                world.lock().trace
            );
            assert_eq!(
                binding(&world).1,
                call > of_the_binding || (call == of_the_binding && fault == Fault::LostAfter)
            );
            let stored = applied(once(&world, &wanted, &mut memory));
            assert_eq!(stored.record.payload.inventory, inventory(3));
            assert_eq!(binding(&world), (1, true), "changed once");
        }
    }
}

// proves: J-4
#[test]
fn the_host_sets_are_kept_once_and_only_where_they_differ() {
    let world = in_flight(2);
    join(&world, &[(TARGET, OLD), (CANDIDATE, NEW)]);
    applied(decide(&world, rebound(3)));
    join(&world, &[(TARGET, OLD), (CANDIDATE, NEW)]);
    let stored = applied(decide(&world, rebound(4)));
    assert_eq!(stored.record.payload.dispatches[0].hosts.as_ref().map(Vec::len), Some(2));
    let mut again = verdict(&world, rebound(4));
    again.uid = "another object".into();
    assert!(held_up(served(&world, &again), "J-4").contains("already"));
    // The same hosts with another server behind one of them: the entry's rows are its as well.
    let mut afresh = see(&in_flight(2));
    let replaced = server(9);
    afresh.replicas.replicas[1].server_uuid = replaced.clone();
    let mut now = inventory(2);
    now.replicas[1].server_uuid = replaced.clone();
    afresh.inventory = Ok(now.clone());
    let operation = afresh.stored.record.operation;
    let decision = Decision::Rebound(now.digest());
    let verdict = publication_protocol::verdict::Verdict {
        uid: "v".into(),
        operation,
        decision,
        evidence: afresh.digest(),
    };
    let next =
        publication_protocol::verdict::judge(&verdict, &afresh, crate::support::build::now(1)).unwrap();
    assert_eq!(next.payload.dispatches[0].hosts, None);
    let view = next.queue_view(&next.payload.dispatches[0], afresh.rows.as_deref().unwrap());
    assert!(
        matches!(&view, QueueView::InProgress { hosts, .. } if hosts.contains_key(&replaced)),
        "{view:?}"
    );
}

/// Nobody who was sent the entry is left: its fate proves nothing.
// proves: J-4, E-1
#[test]
fn without_a_survivor_the_queue_proves_nothing() {
    let world = in_flight(2);
    let afresh = see(&world);
    let mut record = afresh.stored.record.clone();
    record.payload.dispatches[0].hosts = Some(vec!["h1:9000".into(), "h2:9000".into()]);
    record.payload.inventory.replicas.iter_mut().for_each(|m| m.host.insert(0, 'x'));
    let rows = afresh.rows.unwrap();
    let view = record.queue_view(&record.payload.dispatches[0], &rows);
    assert!(matches!(view, QueueView::Unknown(_)), "{view:?}");
    // One row too few is no answer either, survivor or not.
    record.payload.inventory = inventory(1);
    let view = record.queue_view(&record.payload.dispatches[0], &rows[..1]);
    assert!(matches!(view, QueueView::Unknown(_)), "{view:?}");
    let view = record.queue_view(&record.payload.dispatches[0], &rows);
    assert!(matches!(view, QueueView::Terminal { .. }), "{view:?}");
}

fn cluster_name() -> ClusterName<'static> {
    ClusterName { root: root(), cluster: "c", declared_internal_replication: false }
}

fn pass_cluster(world: &World, wanted: Digest, seen: Digest) -> Outcome {
    let w = Worker::new(world);
    let ports = Ports { control: &w, catalog: &w, ddl: &w, processes: &w, environment: &w };
    block_on(pass_over_cluster(cluster_name(), (wanted, seen), &mut Memory::default(), &ports))
}

fn cluster_digest(world: &World) -> Digest {
    let w = Worker::new(world);
    let ports = Ports { control: &w, catalog: &w, ddl: &w, processes: &w, environment: &w };
    block_on(look_at_cluster(cluster_name(), &ports)).unwrap().digest()
}

// proves: J-4, X-3
#[test]
fn a_server_that_a_rebound_adds_is_new() {
    let world = World::new(3, true);
    bound_to(&world, 2);
    assert_eq!(pass_cluster(&world, inventory(3).digest(), cluster_digest(&world)), Outcome::Bound);
    let noted = block_on(noted_arrivals(root(), &Worker::new(&world))).unwrap();
    let now = world.lock().now;
    assert_eq!([1, 2, 3].map(|number| noted.joined_ms(&server(number), now).is_some()), [false, false, true]);
}

// proves: J-4, B-5
#[test]
fn a_rebound_leaves_the_upgrade_fence_in_place() {
    for format in [1, 2] {
        let world = World::new(3, true);
        world.lock().binding[0].row = crate::support::build::binding_in_format(format, 2).encode();
        assert_eq!(pass_cluster(&world, inventory(3).digest(), cluster_digest(&world)), Outcome::Bound);
        assert!(ControlTableBinding::is_current_format(&world.lock().binding[1].row), "from format {format}");
    }
}

// proves: J-4, B-5
#[test]
fn without_a_slot_only_the_binding_row_changes() {
    let world = World::new(3, true);
    bound_to(&world, 2);
    let seen = cluster_digest(&world);
    let wanted = inventory(3).digest();
    assert!(matches!(pass_cluster(&world, wanted, wanted), Outcome::Refused(f) if f.rule == "J-1"));
    assert!(
        matches!(pass_cluster(&world, inventory(2).digest(), seen), Outcome::Refused(f) if f.rule == "J-4")
    );
    world.lock().replicas[2].up = false;
    assert!(matches!(pass_cluster(&world, wanted, seen), Outcome::Waiting(..)));
    world.lock().replicas[2].up = true;
    assert_eq!(binding(&world), (0, false));
    assert_eq!(pass_cluster(&world, wanted, seen), Outcome::Bound);
    assert_eq!(binding(&world), (1, true));
    assert_eq!(world.phase(), None);
    // Again, or after a lost answer: the row tells, and nothing is written.
    assert_eq!(pass_cluster(&world, wanted, seen), Outcome::Bound);
    assert_eq!(binding(&world), (1, true));
    // Another cluster's name is no replaced replica.
    let mut other = ControlTableBinding::of(&inventory(3));
    other.cluster = "d".into();
    world.lock().binding.push(VersionedRow { row: other.encode(), version: 2 });
    let seen = cluster_digest(&world);
    let refused = pass_cluster(&world, wanted, seen);
    assert!(matches!(&refused, Outcome::Refused(f) if f.code == ErrorCode::AuthorityConflict), "{refused:?}");
}

/// What becomes of a control table that a verdict must not be stored in.
const LOST: [fn(&World); 3] = [|w| remake(w, &[1, 2, 3]), |w| remake(w, &[2]), |w| w.lock().no_facade = true];

fn remake(world: &World, replicas: &[u32]) {
    let other = RootId::draw(&random(3));
    world.lock().remade = replicas.iter().map(|number| (*number, other)).collect();
}

fn held_by_the_loss(world: &World, outcome: &Outcome) {
    let lost = matches!(outcome, Outcome::Waiting(f, _) if f.code == ErrorCode::AuthorityLost);
    assert!(lost, "{outcome:?}");
    assert_eq!(world.lock().counts.mutations, 0);
}

/// The same binding row stands in a control table that was made anew: only its root tells.
// proves: B-6, F-2, J-4
#[test]
fn no_facade_is_bound_but_the_one_of_the_known_root() {
    for lose in LOST {
        let world = World::new(3, true);
        bound_to(&world, 2);
        let (seen, wanted) = (cluster_digest(&world), inventory(3).digest());
        lose(&world);
        held_by_the_loss(&world, &pass_cluster(&world, wanted, seen));
        // Also where it says what is wanted already: success would be told of a lost authority.
        bound_to(&world, 3);
        held_by_the_loss(&world, &pass_cluster(&world, wanted, seen));
        // Nothing is latched: with the control table back the verdict takes effect.
        world.lock().remade.clear();
        world.lock().no_facade = false;
        assert_eq!(pass_cluster(&world, wanted, seen), Outcome::Bound);
    }
}

/// A record that is not there because the control table is another one is no stale verdict.
// proves: B-6, F-2, J-1
#[test]
fn a_verdict_on_a_slot_waits_while_the_authority_is_lost() {
    for lose in LOST {
        let world = in_flight(3);
        let verdict = verdict(&world, rebound(3));
        lose(&world);
        world.lock().counts.mutations = 0;
        held_by_the_loss(&world, &once(&world, &verdict, &mut Memory::default()));
    }
}

// proves: J-4, J-3
#[test]
fn a_final_slot_can_be_rebound_so_that_its_fences_can_end() {
    let world = World::new(2, true);
    bound_to(&world, 2);
    let _ = crate::support::verdicts::until_send(&world, &intent(), 1);
    crate::support::verdicts::make_private(&world);
    assert_eq!(applied(decide(&world, Decision::NotApplied)).record.phase, Phase::Abandoned);
    join(&world, &[(TARGET, OLD)]);
    let cleared = Decision::NameCleared(CANDIDATE.into());
    held_up(decide(&world, cleared.clone()), "J-4");
    applied(decide(&world, rebound(3)));
    assert!(applied(decide(&world, cleared)).record.fences().is_empty());
}
