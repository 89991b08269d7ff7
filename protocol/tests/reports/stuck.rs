//! K13, K07: a statement that does not progress names who is waited for and why, in time, and is never sent again.
#![allow(clippy::panic)]

use crate::support::build::{
    CANDIDATE, NEW, TARGET, admissible, entry_name, intent, inventory, replica, server,
};
use crate::support::run::{one, until_quiet};
use crate::support::world::{Execution, Fault, World};
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::driver::diagnose::{Stuck, StuckCause, diagnose, signs};
use publication_protocol::driver::{End, Memory, Report, Requeue};
use publication_protocol::observation::backlog::{Backlog, EntryState};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::strategy::exchange::classify::Classification;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::limits::{REPLICAS_MAX, STATEMENT_EXPECTED_MS};
use std::collections::BTreeSet;

/// Our entry, in the tests of the judgement alone.
const OURS: u64 = 7;

fn row(number: u64, host: u32, state: EntryState, age_s: u64) -> Backlog {
    Backlog { entry: entry_name(number), host: format!("h{host}"), port: 9000, state, age_s }
}

fn read(replicas: u32) -> AuthorityRead {
    AuthorityRead { rows: (1..=replicas).map(|at| (server(at), None)).collect(), ..AuthorityRead::default() }
}

/// Of replicas 2 and later, in a cluster of `members`, that have not finished.
fn judged(
    replicas: u32,
    answer: &ReplicasAnswer,
    read: &AuthorityRead,
    rows: Option<&[Backlog]>,
) -> Option<Stuck> {
    let inventory = inventory(replicas);
    let unfinished: BTreeSet<_> = (2..=replicas).map(server).collect();
    let signs = signs(&inventory, answer, read);
    diagnose(&inventory, &entry_name(OURS), &unfinished, &signs, rows)
}

/// Causes of replica 2 of 2, when the queue has these rows.
fn causes(rows: &[Backlog]) -> Vec<StuckCause> {
    let stuck = judged(2, &admissible(2), &read(2), Some(rows)).expect("somebody is waited for");
    assert_eq!(stuck.replicas.len(), 1, "the member that has finished is not named");
    assert_eq!(stuck.replicas[0].replica, replica(2));
    stuck.replicas[0].causes.clone()
}

fn with_sign(answer: &ReplicasAnswer, read: &AuthorityRead) -> Vec<StuckCause> {
    let rows = [row(OURS, 2, EntryState::Inactive, 20)];
    judged(2, answer, read, Some(&rows)).expect("stuck").replicas[0].causes.clone()
}

// proves: K13
#[test]
fn a_worker_that_takes_nothing_is_told_from_one_that_works() {
    assert_eq!(causes(&[row(OURS, 2, EntryState::Inactive, 20)]), [StuckCause::WorkerStopped]);
    assert_eq!(causes(&[row(OURS, 2, EntryState::Active, 20)]), [StuckCause::Running]);
    // What came later, or waits elsewhere, holds nothing up.
    let beside = [
        row(OURS, 2, EntryState::Inactive, 20),
        row(OURS + 1, 2, EntryState::Active, 5),
        row(OURS - 1, 1, EntryState::Active, 90),
        row(OURS - 1, 9, EntryState::Active, 90),
    ];
    assert_eq!(causes(&beside), [StuckCause::WorkerStopped]);
}

// proves: K13
#[test]
fn the_entry_that_comes_first_is_named_with_its_age_and_members() {
    let rows = [
        row(OURS, 2, EntryState::Inactive, 20),
        row(5, 2, EntryState::Inactive, 8_000),
        row(6, 2, EntryState::Active, 7_200),
        row(6, 1, EntryState::Inactive, 7_200),
        row(6, 9, EntryState::Active, 7_200),
    ];
    let found = causes(&rows);
    let [StuckCause::OlderEntry(older)] = found.as_slice() else { panic!("{found:?}") };
    // The running one, not the first in line.
    assert_eq!((older.entry.as_str(), older.here), (entry_name(6).as_str(), EntryState::Active));
    assert_eq!(older.unfinished, [(replica(1), EntryState::Inactive), (replica(2), EntryState::Active)]);
    let said = found[0].what();
    for part in ["query-0000000006", "over 1 h", "replica 1 Inactive", "replica 2 Active"] {
        assert!(said.contains(part), "{part} in {said}");
    }
    // Not begun either: the worker is named beside it.
    let idle = [row(OURS, 2, EntryState::Inactive, 20), row(5, 2, EntryState::Inactive, 30)];
    assert!(matches!(causes(&idle).as_slice(), [StuckCause::OlderEntry(_), StuckCause::WorkerStopped]));
}

// proves: K13
#[test]
fn an_age_moves_in_steps() {
    let said = |age_s| {
        let rows = [row(OURS, 2, EntryState::Inactive, 20), row(5, 2, EntryState::Active, age_s)];
        causes(&rows)[0].what()
    };
    assert_eq!(said(3_700), said(20_000));
    assert_ne!(said(59), said(60));
    assert!(said(u64::MAX).contains("over 7 d"));
}

// proves: K07, B-1
#[test]
fn a_host_that_is_not_local_is_named() {
    let lost = |answer: &mut ReplicasAnswer, local: &[u32]| {
        for row in &mut answer.replicas[1].view {
            row.is_local = local.contains(&row.replica);
        }
    };
    for local in [&[][..], &[1], &[1, 2]] {
        let mut answer = admissible(2);
        lost(&mut answer, local);
        assert_eq!(with_sign(&answer, &read(2)), [StuckCause::HostNotLocal], "{local:?}");
    }
}

// proves: K13, B-2, B-5, B-8
#[test]
fn a_member_that_is_not_well_is_named_with_what_it_lacks() {
    let health = |change: fn(&mut publication_protocol::observation::replicas::Health)| {
        let mut answer = admissible(2);
        change(answer.replicas[1].health.as_mut().expect("health"));
        with_sign(&answer, &read(2))
    };
    assert_eq!(health(|h| h.readonly = true), [StuckCause::ReadOnly]);
    // The missing session comes first: without one a replica is read-only.
    let expired = health(|h| {
        h.readonly = true;
        h.session_expired = true;
    });
    assert_eq!(expired, [StuckCause::KeeperUnreachable]);
    assert_eq!(health(|h| h.keeper_exception = true), [StuckCause::KeeperUnreachable]);
    let without_metadata = health(|h| (h.readonly, h.keeper_exception) = (true, true));
    assert_eq!(without_metadata, [StuckCause::ReadOnly]);
    // It answers, but reads nothing that lies in Keeper.
    let mut half = read(2);
    half.rows.pop();
    half.failures.push(("h2:8123".into(), ReadFailure::KeeperUnavailable));
    assert_eq!(with_sign(&admissible(2), &half), [StuckCause::KeeperUnreachable]);
    let mut hollow = half.clone();
    hollow.failures[0].1 = ReadFailure::NotActivated;
    assert_eq!(with_sign(&admissible(2), &hollow), [StuckCause::KeeperUnreachable]);
    let mut denied = half.clone();
    denied.failures[0].1 = ReadFailure::AccessDenied;
    assert_eq!(with_sign(&admissible(2), &denied), [StuckCause::WorkerStopped], "a right, not Keeper");
    let mut gone = admissible(2);
    gone.replicas.pop();
    assert_eq!(with_sign(&gone, &half), [StuckCause::Unreachable]);
    // What the queue knows is said beside it.
    let rows = [row(OURS, 2, EntryState::Inactive, 20), row(5, 2, EntryState::Active, 30)];
    let both = judged(2, &gone, &half, Some(&rows)).expect("stuck").replicas[0].causes.clone();
    assert!(matches!(both.as_slice(), [StuckCause::Unreachable, StuckCause::OlderEntry(_)]), "{both:?}");
}

// proves: K13, F-3
#[test]
fn a_queue_that_cannot_be_read_is_said_and_nobody_is_named_who_has_finished() {
    let stuck = judged(2, &admissible(2), &read(2), None).expect("stuck");
    assert_eq!(stuck.replicas[0].causes, [StuckCause::Unexplained]);
    assert_eq!(judged(2, &admissible(2), &read(2), Some(&[row(5, 2, EntryState::Active, 30)])), None);
}

// proves: K13, K29
#[test]
fn what_is_said_is_bounded_and_says_what_to_do() {
    let replicas = u32::try_from(REPLICAS_MAX).expect("small");
    let mut rows: Vec<Backlog> = (2..=replicas).map(|at| row(OURS, at, EntryState::Inactive, 20)).collect();
    rows.extend((1..=replicas).map(|at| row(5, at, EntryState::Inactive, 30)));
    let stuck = judged(replicas, &admissible(replicas), &read(replicas), Some(&rows)).expect("stuck");
    assert_eq!(stuck.replicas.len(), REPLICAS_MAX - 1);
    // As much as a condition takes.
    assert!(stuck.message().len() <= 1_024, "{}", stuck.message().len());
    assert!(
        stuck.message().contains("waiting for 63 replicas: ") && stuck.message().contains(&replica(2).name())
    );
    for waited in &stuck.replicas {
        assert!(waited.line().len() <= 256, "{}", waited.line());
        assert!(waited.causes.len() <= 3 && waited.line().contains("check what blocks that entry"));
    }
}

/// Passes over virtual time until somebody is told about, with the time from the dispatch until then.
fn until_told(world: &World, mut memory: Memory) -> (Report, u64) {
    let mut dispatched_ms = None;
    for _ in 0..64 {
        let report = one(world, &intent(), std::mem::take(&mut memory)).expect("no crash");
        let now_ms = world.lock().now.boot_ms;
        if !world.lock().queue.is_empty() {
            dispatched_ms.get_or_insert(now_ms);
        }
        if report.stuck.is_some() {
            return (report, now_ms - dispatched_ms.unwrap_or(now_ms));
        }
        match report.requeue {
            Requeue::Now => world.advance(1),
            Requeue::AfterMs(ms) => world.advance(ms),
            Requeue::Never => panic!("{report:?}"),
        }
        memory = report.memory.clone();
    }
    panic!("never told")
}

/// A statement that replica 2 does not finish, with what is the matter in the world.
fn stuck_with(replicas: u32, matter: impl Fn(&World)) -> (World, Report) {
    let world = World::new(replicas, true);
    world.lock().execution = Execution::Manual;
    let mut memory = Memory::default();
    // Up to the dispatch and its first look, with nothing wrong.
    let first = one(&world, &intent(), std::mem::take(&mut memory)).expect("no crash");
    let (begun, at) = (world.counts(), world.lock().now.boot_ms);
    assert_eq!((begun.sends, begun.backlogs, first.stuck), (1, 0, None));
    for number in (1..=replicas).filter(|number| *number != 2) {
        world.lock().execute(0, number);
    }
    matter(&world);
    let (report, _) = until_told(&world, first.memory);
    let took = world.lock().now.boot_ms - at;
    assert!(took > STATEMENT_EXPECTED_MS, "told of as stuck after {took} ms");
    assert!(took <= STATEMENT_EXPECTED_MS + 15_000, "told of only after {took} ms");
    assert_eq!(world.counts().sends, 1, "nothing is sent again");
    assert_eq!(world.counts().mutations, begun.mutations + report.passed.len() as u32);
    (world, report)
}

fn named(report: &Report) -> Vec<(u32, &'static str)> {
    let stuck = report.stuck.as_ref().expect("stuck");
    let cause = |waited: &publication_protocol::driver::diagnose::Waited| {
        (waited.replica.number, waited.causes.first().expect("a cause").as_str())
    };
    stuck.replicas.iter().map(cause).collect()
}

/// It goes on as soon as the replica does, from the one statement.
fn resumes(world: &World) {
    world.lock().execution = Execution::AtOnce;
    world.lock().execute_all();
    let report = until_quiet(world, &intent());
    assert_eq!(report.end, End::Succeeded, "{report:?}");
    assert_eq!((world.publications(), world.counts().sends), (1, 3));
    assert_eq!(world.at(TARGET), vec![Some(NEW); world.lock().replicas.len()]);
    assert_eq!(world.at(CANDIDATE), vec![None; world.lock().replicas.len()]);
}

// proves: K13, F
#[test]
fn every_cause_is_named_within_15_s_and_nothing_is_sent_again() {
    type Matter = fn(&World);
    let matters: [(&str, Matter, Matter); 6] = [
        ("WorkerStopped", |_| {}, |_| {}),
        ("StatementRunning", |w| w.lock().replicas[1].begun = true, |_| {}),
        (
            "OlderEntry",
            |w| w.lock().foreign = vec![row(0, 2, EntryState::Active, 7_200)],
            |w| {
                w.lock().foreign.clear();
            },
        ),
        (
            "MemberReadOnly",
            |w| w.lock().replicas[1].readonly = true,
            |w| w.lock().replicas[1].readonly = false,
        ),
        (
            "KeeperUnreachable",
            |w| w.lock().replicas[1].keeper = false,
            |w| w.lock().replicas[1].keeper = true,
        ),
        ("MemberUnreachable", |w| w.lock().replicas[1].up = false, |w| w.lock().replicas[1].up = true),
    ];
    for replicas in [2, 3] {
        for (cause, matter, ends) in matters {
            let (world, report) = stuck_with(replicas, matter);
            assert_eq!(named(&report), [(2, cause)]);
            assert_eq!((report.end, report.class), (End::Waiting, Some(Classification::PartialInProgress)));
            assert_eq!(report.findings, [], "waiting is no error");
            let message = report.stuck.expect("stuck").message();
            assert!(message.contains(&entry_name(1)) && message.contains(&replica(2).name()), "{message}");
            ends(&world);
            resumes(&world);
        }
    }
}

// proves: K07, F
#[test]
fn a_member_that_no_longer_knows_itself_is_named_at_once() {
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    let first = one(&world, &intent(), Memory::default()).expect("no crash");
    world.lock().replicas[1].local = false;
    let report = one(&world, &intent(), first.memory).expect("no crash");
    let [finding] = report.findings.as_slice() else { panic!("{report:?}") };
    assert_eq!((report.end, finding.code), (End::Stalled, ErrorCode::OutcomeUnknown));
    let said = format!("{} no longer has exactly its own row as is_local", replica(2).name());
    assert!(finding.message.contains(&said), "{finding:?}");
    // A later look says it by cause as well.
    world.advance(STATEMENT_EXPECTED_MS + 1);
    let report = one(&world, &intent(), report.memory).expect("no crash");
    assert_eq!(named(&report), [(1, "WorkerStopped"), (2, "HostNotLocal")]);
    assert_eq!(world.counts().sends, 1);
    world.lock().replicas[1].local = true;
    resumes(&world);
}

// proves: K13
#[test]
fn a_statement_of_the_cleanup_is_told_of_as_well() {
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    let first = one(&world, &intent(), Memory::default()).expect("no crash");
    world.lock().execute_all();
    let retired = one(&world, &intent(), first.memory).expect("no crash");
    assert_eq!((world.entries("retire"), retired.class), (1, Some(Classification::Cleanup)));
    world.lock().execute(1, 1);
    let (report, took) = until_told(&world, retired.memory);
    assert!(took <= STATEMENT_EXPECTED_MS + 15_000, "{took}");
    assert_eq!((named(&report), world.counts().sends), (vec![(2, "WorkerStopped")], 2));
    resumes(&world);
}

// proves: K13, F-2
#[test]
fn a_new_worker_tells_it_again_from_the_same_record() {
    let (world, before) = stuck_with(2, |_| {});
    let (after, took) = until_told(&world, Memory::default());
    assert_eq!(before.stuck, after.stuck);
    assert!(took <= STATEMENT_EXPECTED_MS + 15_000, "{took}");
    assert_eq!(world.counts().sends, 1);
    resumes(&world);
}

// proves: K13
#[test]
fn the_extra_read_is_one_a_look_decides_nothing_and_its_loss_is_said() {
    let (world, report) = stuck_with(2, |_| {});
    let before = world.counts();
    assert_eq!(before.backlogs, 1);
    // The same look, its diagnosis lost.
    let look = ["read_all", "scan", "members", "read_all", "backlog"];
    let calls = world.lock().trace.len();
    assert_eq!(world.lock().trace[calls - look.len()..], look);
    world.lock().faults.insert((calls + look.len() - 1) as u32, Fault::LostBefore);
    let again = one(&world, &intent(), report.memory.clone()).expect("no crash");
    assert_eq!(named(&again), [(2, "NotProgressing")]);
    assert_eq!((again.end, again.class, &again.findings), (report.end, report.class, &report.findings));
    let after = world.counts();
    assert_eq!((after.scans, after.backlogs, after.sends), (before.scans + 1, before.backlogs, before.sends));
    resumes(&world);
}
