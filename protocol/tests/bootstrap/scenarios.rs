//! Single passes: which calls the machine makes, in which order, and what it reports.

use super::world::{Object, World, binding, format_1, no_answer, old_root};
use crate::support::build::{CANDIDATE, intent, random, server};
use publication_protocol::authority::control_table::{CONTROL_TABLE_NAME, ControlTableBinding};
use publication_protocol::authority::{MutationAnswer, MutationOutcome};
use publication_protocol::driver::Tick;
use publication_protocol::driver::bootstrap::{
    Call, CreateOutcome, Input, LossOutcome, Memory, Publication, Report, Stage,
};
use publication_protocol::driver::intent::Intent;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::RootId;
use publication_protocol::types::limits::BOOTSTRAP_AGAIN_MS;

/// The names of the calls, separated by spaces.
fn names(calls: &[Call]) -> String {
    let name = |call| format!("{call:?}").split('(').next().unwrap_or_default().to_owned();
    calls.iter().map(name).collect::<Vec<_>>().join(" ")
}

fn problem(report: &Report) -> (ErrorCode, &'static str) {
    let finding = report.finding.as_ref().expect("a finding");
    (finding.code, finding.rule)
}

fn message(report: &Report) -> &str {
    &report.finding.as_ref().expect("a finding").message
}

/// A pass in which `fault` answers the calls that it knows, and those calls have no effect.
fn pass_unless(world: &mut World, fault: impl Fn(&Call) -> Option<Input>) -> (Report, Vec<Call>) {
    world.pass_with(Memory::default(), |world, call, read| {
        fault(call).unwrap_or_else(|| world.perform(call, read))
    })
}

fn mutated(outcome: MutationOutcome, transport_calls: u32) -> impl Fn(&Call) -> Option<Input> {
    let answer = MutationAnswer { outcome, transport_calls };
    move |call| matches!(call, Call::Mutate(..)).then_some(Input::Mutated(answer))
}

fn ready() -> World {
    World::ready_with(binding().encode())
}

fn running(root: RootId) -> Publication {
    let intent = Ok(Intent { root, witnessed: Some((root, 1)), ..intent() });
    Publication { uid: root.to_string(), name: "shop/orders".into(), root, finished: false, intent }
}

// proves: B-4, B-5, B-6
#[test]
fn a_new_cluster_saves_its_root_then_creates_then_binds() {
    let mut world = World::default();
    let (report, calls) = world.pass();
    assert_eq!(
        names(&calls),
        "FindTables SaveRoot ScanCreates Create ScanEntry ProbeControlTables ReadRow Mutate ReadExact ReadRow ScanCreates"
    );
    assert!(report.finding.is_none() && report.write_verified && world.object.ready);
    assert_eq!(names(&world.pass().1), "ReadRow", "a ready cluster is only read");
}

// proves: B-6
#[test]
fn nothing_is_created_unless_the_root_was_saved() {
    let mut world = World::default();
    let (report, calls) =
        pass_unless(&mut world, |c| no_answer(c).filter(|_| matches!(c, Call::SaveRoot(..))));
    assert_eq!(names(&calls), "FindTables SaveRoot");
    assert_eq!(problem(&report), (ErrorCode::AuthorityUnavailable, "B-6"));
}

// proves: B-5, K19
#[test]
fn another_table_with_the_control_tables_name_blocks() {
    let mut world = World { other_tables: vec![CONTROL_TABLE_NAME.into()], ..World::default() };
    assert_eq!(problem(&world.pass().0), (ErrorCode::CapabilityMissing, "B-5"));
    assert_eq!(world.object.root, None);
}

// proves: B-6
#[test]
fn no_create_is_sent_while_an_earlier_one_may_still_run() {
    let mut world = World { paused: [false, true], ..World::default() };
    let (first, calls) = world.pass();
    assert_eq!(calls.iter().filter(|call| matches!(call, Call::ScanEntry(_))).count(), 40);
    assert!(message(&first).ends_with("has not finished on h2:9000 (replica 2)"), "{first:?}");
    world.now_ms += BOOTSTRAP_AGAIN_MS;
    assert_eq!(world.pass().0.finding, first.finding);
    world.paused = [false; 2];
    world.run_queue();
    assert_eq!((world.pass().0.finding, world.queue.len()), (None, 1));
}

// proves: B-4, B-6
#[test]
fn a_failed_create_is_repeated_only_after_an_edit_or_a_long_pause() {
    let mut world = World { create_error: 36, ..World::default() };
    let mut memory = Memory::default();
    let mut entries_after_a_pass = |world: &mut World| {
        let (report, _) = world.pass_with(memory.clone(), World::perform);
        assert_eq!(problem(&report), (ErrorCode::CapabilityMissing, "B-4"));
        memory = report.memory;
        world.queue.len()
    };
    assert_eq!([entries_after_a_pass(&mut world), entries_after_a_pass(&mut world)], [1, 1]);
    world.pass();
    assert_eq!(world.queue.len(), 1, "a new process sees the failure in the queue");
    world.object.generation += 1;
    assert_eq!([entries_after_a_pass(&mut world), entries_after_a_pass(&mut world)], [2, 2]);
    world.now_ms += BOOTSTRAP_AGAIN_MS;
    assert_eq!(entries_after_a_pass(&mut world), 3);
}

// proves: B-4, B-6
#[test]
fn a_recreated_object_adopts_the_table_and_proves_the_queue_once() {
    let mut world = World { object: Object::default(), paused: [false, true], ..ready() };
    world.pass();
    assert_eq!((world.object.root, world.object.stage), (Some(old_root()), Stage::Bound));
    world.paused = [false; 2];
    assert_eq!(names(&world.pass().1), "ReadRow ScanCreates");
    assert_eq!((world.object.stage, world.queue.len()), (Stage::Proven, 1));
    let mut in_use = World { object: Object::default(), publications: vec![running(old_root())], ..ready() };
    assert_eq!(names(&in_use.pass().1), "ReadRow");
    assert!(in_use.object.ready);
}

// proves: B-5, B-6
#[test]
fn a_missing_table_is_created_only_for_the_cluster_that_owns_it() {
    let other = ControlTableBinding { cluster: "other".into(), ..binding() };
    for (row, wanted) in [(binding().encode(), Some(old_root())), (other.encode(), None)] {
        let mut world = World::ready_with(row);
        world.tables[1] = None;
        world.pass();
        assert_eq!((world.tables[1], world.object.ready), (wanted, wanted.is_some()));
    }
}

// proves: B-6, F-2
#[test]
fn a_lost_table_gets_a_new_root_only_after_the_loss_is_accepted_and_nothing_is_left() {
    let mut world =
        World { publications: vec![running(old_root())], other_tables: vec![CANDIDATE.into()], ..ready() };
    world.drop_tables();
    for accepted in [None, Some(RootId::draw(&random(77))), Some(old_root())] {
        accepted.into_iter().for_each(|root| world.accept_loss(root));
        assert_eq!(problem(&world.pass().0), (ErrorCode::AuthorityLost, "B-6"));
        assert!(world.queue.is_empty() && !world.publications[0].finished);
    }
    world.other_tables.clear();
    let (report, calls) = world.pass();
    let order = names(&calls);
    assert!(
        order.starts_with("FindTables ListPublications ScanAll FindTables FailPublication SaveRoot"),
        "{order}"
    );
    assert!(report.finding.is_none() && world.publications[0].finished);
    assert_ne!(world.object.root, Some(old_root()));
}

// proves: B-6, C-14
#[test]
fn a_publication_remembers_the_root_that_a_recreated_object_forgot() {
    let finished = Publication { finished: true, ..running(old_root()) };
    let mut world = World { publications: vec![finished], ..World::default() };
    assert_eq!(problem(&world.pass().0), (ErrorCode::AuthorityLost, "B-6"));
    assert_eq!((world.object.root, world.queue.len()), (None, 0));
}

// proves: B-6, F-2
#[test]
fn records_lost_from_an_existing_table_fail_their_publications_and_the_root_stays() {
    let mut world =
        World { publications: vec![running(old_root())], other_tables: vec![CANDIDATE.into()], ..ready() };
    world.bindings.clear();
    assert_eq!(problem(&world.pass().0), (ErrorCode::AuthorityLost, "B-6"));
    world.accept_loss(old_root());
    assert!(world.pass().0.progress.loss_is_pending());
    assert!(world.bindings.is_empty() && !world.publications[0].finished);
    world.other_tables.clear();
    assert_eq!(world.pass().0.progress.loss, Some(LossOutcome::Accepted(1)));
    assert!(world.object.ready && world.publications[0].finished);
    assert_eq!(world.saved_roots, [old_root()]);
}

// proves: B-5, C-13
#[test]
fn a_replica_that_reads_another_binding_row_is_named() {
    let hide_from = |others: &'static [u32]| {
        let (report, _) = ready().pass_with(Memory::default(), |world, call, read| {
            let mut input = world.perform(call, read);
            if let Input::Row(read) = &mut input {
                let seen = read.control_tables[0].1.clone();
                read.rows.truncate(1);
                read.rows.extend(others.iter().map(|n| (server(*n), None)));
                read.control_tables.extend(others.iter().map(|n| (server(*n), seen.clone())));
            }
            input
        });
        message(&report).to_owned()
    };
    assert!(hide_from(&[2]).starts_with("h2:9000 (replica 2) reads a different"));
    assert!(hide_from(&[2, 3]).starts_with("h1:9000 (replica 1) reads a different"), "the one that is alone");
}

// proves: C-4
#[test]
fn a_statement_that_was_not_sent_exactly_once_halts_the_operator() {
    let mut reports = Vec::new();
    for calls in [0, 2] {
        for mut world in [World::default(), World::ready_with(format_1())] {
            reports.push(pass_unless(&mut world, mutated(MutationOutcome::Acknowledged, calls)).0);
        }
    }
    let twice = |call: &Call| {
        matches!(call, Call::Create(..)).then_some(Input::Sent(CreateOutcome::OneShotViolation))
    };
    reports.push(pass_unless(&mut World::default(), twice).0);
    for report in reports {
        assert_eq!((report.halt, problem(&report)), (true, (ErrorCode::InternalInvariant, "C-4")));
    }
}

// proves: O-2
#[test]
fn a_binding_row_of_format_1_is_upgraded_before_the_cluster_is_ready() {
    let mut world = World::ready_with(format_1());
    let (report, calls) = world.pass();
    assert_eq!(names(&calls), "ReadRow Mutate ReadExact ReadRow");
    assert!(report.finding.is_none() && report.write_verified);
    assert_eq!(names(&world.pass().1), "ReadRow");
    let other_servers = ControlTableBinding { schema: 1, servers: vec![server(1)], ..binding() };
    let (report, calls) = World::ready_with(other_servers.encode()).pass();
    assert_eq!(
        (names(&calls).as_str(), problem(&report)),
        ("ReadRow", (ErrorCode::IncompleteInventory, "B-5"))
    );
}

// proves: O-2, C-7
#[test]
fn an_upgrade_without_a_clear_answer_is_settled_by_reading_again() {
    for outcome in [MutationOutcome::Unknown, MutationOutcome::Conflict] {
        let (report, calls) =
            World::ready_with(format_1()).pass_with(Memory::default(), |world, call, read| {
                let performed = world.perform(call, read);
                mutated(outcome, 1)(call).unwrap_or(performed)
            });
        assert_eq!((names(&calls).as_str(), report.finding), ("ReadRow Mutate ReadRow", None));
    }
    for (outcome, code) in [
        (MutationOutcome::Unknown, ErrorCode::AuthorityUnavailable),
        (MutationOutcome::Acknowledged, ErrorCode::AuthorityUnavailable),
        (MutationOutcome::Refused, ErrorCode::AccessDenied),
    ] {
        let mut world = World::ready_with(format_1());
        let (report, calls) = pass_unless(&mut world, mutated(outcome, 1));
        assert_eq!((problem(&report), report.write_verified), ((code, "O-2"), false));
        assert_eq!(names(&calls).matches("Mutate").count(), 1);
        assert!(world.object.ready, "running publications keep their control table");
    }
}

#[test]
fn a_stopping_operator_neither_creates_nor_upgrades() {
    for mut world in [World::default(), World::ready_with(format_1())] {
        let mut read = world.object.clone();
        let mut machine = world.begin(&read, Memory::default());
        let tick = Tick { stopping: true, ..world.tick(1) };
        let mut call = machine.next(Input::Begin, &tick);
        while !matches!(call, Call::Finish(_)) {
            assert!(!matches!(call, Call::Create(..) | Call::Mutate(..)), "{call:?}");
            call = machine.next(world.perform(&call, &mut read), &tick);
        }
        assert!(matches!(call, Call::Finish(report) if message(&report) == "the operator is stopping"));
    }
}

#[test]
fn an_answer_to_another_call_ends_the_pass() {
    let (report, calls) = pass_unless(&mut World::default(), |_| Some(Input::Paused));
    assert_eq!((names(&calls).as_str(), problem(&report).0), ("FindTables", ErrorCode::InternalInvariant));
}
