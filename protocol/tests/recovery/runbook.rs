//! docs/operations/recovery.md on the in-memory cluster: each stop is reached, left by the steps of its row and no others, and then
//! the operation ends. `tests/docs/recovery.rs` sees to it that each row has such a test, here or on real processes.
#![allow(clippy::unwrap_used, clippy::panic)]

use crate::support::build::{ALIEN, CANDIDATE, NEW, OLD, TARGET, intent, intent_of};
use crate::support::run::{one, until_quiet};
use crate::support::stepper::Stepper;
use crate::support::verdicts::{
    PRIVATE, applied, decide, make_private, rename_on, rename_on_cluster, swap_with_private,
};
use crate::support::world::{Execution, Fault, World};
use publication_protocol::authority::{MutationAnswer, MutationOutcome};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::{End, Memory, PortAnswer, PortCall, Report};
use publication_protocol::record::Record;
use publication_protocol::strategy::exchange::classify::Classification;
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::{Names, RowExpectation};
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::Decision;

/// Passes over virtual time, until the operation has ended or stalls.
fn passes(world: &World, intent: &Intent) -> Report {
    let mut memory = Memory::default();
    for _ in 0..200 {
        let report = one(world, intent, memory).expect("no crash");
        if matches!(report.end, End::Succeeded | End::Failed | End::Stalled | End::Gone | End::Halted) {
            return report;
        }
        memory = report.memory;
        world.advance(2_000);
    }
    panic!("neither ended nor stalled: {:?}", world.phases());
}

/// It stops, and says this code and cause.
fn stops(world: &World, code: ErrorCode, cause: &str) {
    let report = passes(world, &intent());
    let class = report.class.unwrap();
    assert_eq!((report.end, class.code(), class.cause()), (End::Stalled, Some(code), Some(cause)));
}

fn unknown(world: &World, cause: &str) {
    stops(world, ErrorCode::OutcomeUnknown, cause);
}

/// It goes on by itself.
fn succeeds(world: &World) {
    world.lock().execution = Execution::AtOnce;
    assert_eq!(passes(world, &intent()).end, End::Succeeded);
    assert_eq!((world.phase(), world.at(TARGET)), (Some(Phase::Completed), vec![Some(NEW); 2]));
}

/// A verdict ends it; then every replica serves `target`, and nothing bears the candidate's name.
fn ended(world: &World, decision: Decision, target: u64) {
    let succeeds = decision == Decision::Committed;
    applied(decide(world, decision));
    let end = if succeeds { End::Succeeded } else { End::Failed };
    assert_eq!((passes(world, &intent()).end, world.at(TARGET)), (end, vec![Some(target); 2]));
    assert_eq!(world.at(CANDIDATE), vec![None; 2]);
}

/// The statement is in the queue, bound, and run by nobody yet.
fn in_flight() -> World {
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    one(&world, &intent(), Memory::default()).expect("no crash");
    assert_eq!((world.phase(), world.publications()), (Some(Phase::InProgress), 1));
    world
}

/// Published on both replicas; the retire step is bound, and run by nobody yet.
fn retiring() -> World {
    let world = in_flight();
    world.lock().execute_all();
    one(&world, &intent(), Memory::default()).expect("no crash");
    assert_eq!((world.phase(), world.entries("retire")), (Some(Phase::RetirePending), 1));
    world
}

/// The same statement under the same token once more: a proxy sent it again.
fn sent_again(world: &World) {
    let mut inner = world.lock();
    let last = inner.queue.last().unwrap().clone();
    inner.push_entry(&last.token, &last.statement);
    inner.execute_all();
}

// way out: OUTCOME_UNKNOWN SeveralEntries
// proves: D-5, J-2, F-2
#[test]
fn of_two_entries() {
    let world = in_flight();
    sent_again(&world);
    assert_eq!(world.at(TARGET), vec![Some(OLD); 2], "swapped, and swapped back");
    unknown(&world, "SeveralEntries");
    make_private(&world);
    ended(&world, Decision::NotApplied, OLD);
}

// way out: OUTCOME_UNKNOWN EntryChanged
// proves: D-4, J-2
#[test]
fn of_another_entry() {
    let world = in_flight();
    world.lock().queue[0].name = "query-0000000099".into();
    world.lock().execute_all();
    unknown(&world, "EntryChanged");
    make_private(&world);
    ended(&world, Decision::Committed, NEW);
    assert_eq!(world.at(PRIVATE), vec![Some(OLD); 2], "the person's");
}

// way out: OUTCOME_UNKNOWN QueryChanged
// proves: D-4, J-2
#[test]
fn of_another_text() {
    let world = in_flight();
    {
        // Bound to what the queue no longer shows.
        let mut inner = world.lock();
        let row = inner.stored.last_mut().unwrap();
        let mut record = Record::decode(&row.row).unwrap();
        record.payload.dispatches[0].entry.as_mut().unwrap().query_digest = Digest::of_bytes(b"another");
        row.row = record.encode();
    }
    unknown(&world, "QueryChanged");
    // Renamed behind the statement, which has run by then: every replica has the new table. This person reverts.
    make_private(&world);
    swap_with_private(&world, 0);
    swap_with_private(&world, 1);
    ended(&world, Decision::NotApplied, OLD);
}

/// K31: servers that die between effect and mark run the statement twice, all of them.
// way out: OUTCOME_UNKNOWN PendingAfterSuccess
// proves: F, J-2, K31
#[test]
fn of_a_success_that_moved_nothing() {
    let world = in_flight();
    for number in [1, 2] {
        let mut inner = world.lock();
        inner.run(0, number);
        inner.execute(0, number);
    }
    unknown(&world, "PendingAfterSuccess");
    make_private(&world);
    ended(&world, Decision::NotApplied, OLD);
}

/// Somebody has dropped the old table by hand on one replica, while the other had not finished.
// way out: OUTCOME_UNKNOWN MemberAhead
// proves: F, J-2
#[test]
fn of_a_member_that_is_ahead() {
    let world = in_flight();
    world.lock().execute(0, 2);
    world.lock().replicas[1].tables.remove(CANDIDATE);
    unknown(&world, "MemberAhead");
    make_private(&world);
    assert_eq!(world.at(TARGET), vec![Some(NEW); 2], "the rename is behind the statement");
    ended(&world, Decision::Committed, NEW);
}

// way out: OUTCOME_UNKNOWN MemberUnknown
// proves: F, J-2
#[test]
fn of_a_table_that_fits_no_state() {
    let world = in_flight();
    world.lock().execute_all();
    rename_on(&world, 1, TARGET, "aside");
    world.lock().replicas[1].tables.insert(TARGET.into(), ALIEN);
    unknown(&world, "MemberUnknown");
    make_private(&world);
    rename_on(&world, 1, TARGET, "not_ours");
    rename_on(&world, 1, "aside", TARGET);
    ended(&world, Decision::Committed, NEW);
}

// way out: OUTCOME_UNKNOWN MemberUnobserved
// proves: F-2
#[test]
fn of_a_member_that_does_not_answer() {
    let world = in_flight();
    world.lock().execute_all();
    world.lock().replicas[1].up = false;
    unknown(&world, "MemberUnobserved");
    world.lock().replicas[1].up = true;
    succeeds(&world);
    world.judge();
}

// way out: OUTCOME_UNKNOWN QueueUnreadable
// proves: F-2, K12
#[test]
fn of_a_queue_that_cannot_be_read() {
    let world = in_flight();
    world.lock().execute_all();
    // The scan is the second call of a pass.
    let at = world.lock().calls + 1;
    world.lock().faults.insert(at, Fault::LostBefore);
    let report = one(&world, &intent(), Memory::default()).expect("no crash");
    assert_eq!(report.class.and_then(Classification::cause), Some("QueueUnreadable"));
    succeeds(&world);
    world.judge();
}

/// Whatever the cause: what is unclear about a cleanup statement is left as for the publication's, or as the epoch limit.
// way out: CLEANUP_BLOCKED OUTCOME_UNKNOWN
// proves: G-2, G-4, F-2, J-2
#[test]
fn of_a_cleanup_that_nothing_proves() {
    let world = retiring();
    world.lock().execute_all();
    world.lock().replicas[1].up = false;
    stops(&world, ErrorCode::CleanupBlocked, "MemberUnobserved");
    world.lock().replicas[1].up = true;
    succeeds(&world);
    world.judge();

    let world = retiring();
    sent_again(&world);
    stops(&world, ErrorCode::CleanupBlocked, "SeveralEntries");
    let retired = world.record().unwrap().retired_names().next().unwrap().0.to_owned();
    rename_on_cluster(&world, &retired, PRIVATE);
    ended(&world, Decision::Committed, NEW);
    assert_eq!(world.at(PRIVATE), vec![Some(OLD); 2], "the person's");
    world.judge();
}

/// The answer of a statement to KeeperMap counts as lost; the row may or may not be there.
// way out: CAS_OUTCOME_UNKNOWN
// proves: C-7, F-2
#[test]
fn of_a_lost_answer() {
    for taken in [false, true] {
        let world = World::new(2, true);
        let mut stepper = Stepper::new(&world, &intent());
        let (_, mutation) = stepper.until_cas("PREPARED");
        if taken {
            world.lock().apply(&mutation);
        }
        let lost = MutationAnswer { outcome: MutationOutcome::Unknown, transport_calls: 1 };
        let report = stepper.done(PortAnswer::Mutated(lost));
        assert_eq!(report.findings[0].code, ErrorCode::CasOutcomeUnknown);
        succeeds(&world);
        world.judge();
    }
}

// way out: CAS_CONFLICT
// proves: C-5, F-2
#[test]
fn of_a_lost_race() {
    let world = World::new(2, true);
    let mut slow = Stepper::new(&world, &intent());
    let (server, mutation) = slow.until_cas("PREPARED");
    one(&world, &intent(), Memory::default()).expect("no crash");
    let input = slow.perform(PortCall::Mutate(server, mutation));
    assert_eq!(slow.finish(input).findings[0].code, ErrorCode::CasConflict);
    succeeds(&world);
    world.judge();
}

// way out: AUTHORITY_UNAVAILABLE
// proves: C-13, F-2
#[test]
fn of_a_keeper_that_does_not_answer() {
    let world = in_flight();
    world.lock().replicas.iter_mut().for_each(|replica| replica.keeper = false);
    let report = one(&world, &intent(), Memory::default()).expect("no crash");
    assert_eq!((report.end, report.findings[0].code), (End::Waiting, ErrorCode::AuthorityUnavailable));
    world.lock().replicas.iter_mut().for_each(|replica| replica.keeper = true);
    world.lock().execute_all();
    succeeds(&world);
    world.judge();
}

// way out: ENDPOINT_UNAVAILABLE
// proves: F-2, F-3
#[test]
fn of_servers_none_of_which_answers() {
    let world = in_flight();
    world.lock().replicas.iter_mut().for_each(|replica| replica.up = false);
    let report = passes(&world, &intent());
    assert_eq!((report.end, report.findings[0].code), (End::Stalled, ErrorCode::EndpointUnavailable));
    world.lock().replicas.iter_mut().for_each(|replica| replica.up = true);
    world.lock().execute_all();
    succeeds(&world);
    world.judge();
}

// way out: AUTHORITY_CONFLICT
// proves: C-8
#[test]
fn of_a_slot_that_another_one_holds() {
    let world = in_flight();
    for replica in &mut world.lock().replicas {
        replica.tables.insert("t__pub_2".into(), 3);
    }
    let mut next = intent_of("uid-2", Names::new("c", "db", TARGET, "t__pub_2").unwrap());
    next.owner.created_ms += 1;
    let report = one(&world, &next, Memory::default()).expect("no crash");
    assert_eq!(report.findings[0].code, ErrorCode::AuthorityConflict);
    world.lock().execute_all();
    succeeds(&world);
    assert_eq!((passes(&world, &next).end, world.at(TARGET)), (End::Succeeded, vec![Some(3); 2]));
}

// way out: CANDIDATE_NOT_CONVERGED
// proves: B-8
#[test]
fn of_a_candidate_that_lags() {
    let world = World::new(2, true);
    world.lock().replicas[1].unhealthy = true;
    let report = one(&world, &intent(), Memory::default()).expect("no crash");
    assert_eq!((report.end, report.findings[0].code), (End::Waiting, ErrorCode::CandidateNotConverged));
    world.lock().replicas[1].unhealthy = false;
    succeeds(&world);
    world.judge();
}

/// The page of the code: an object with another number is made, the first one deleted.
// way out: ROW_COUNT_MISMATCH
// proves: B-8, C-10
#[test]
fn of_a_number_of_rows() {
    let world = World::new(2, true);
    let wrong = Intent { rows: RowExpectation::Exact(11), ..intent_of("uid-0", intent().names) };
    let report = one(&world, &wrong, Memory::default()).expect("no crash");
    assert_eq!((report.end, report.findings[0].code), (End::Waiting, ErrorCode::RowCountMismatch));
    assert_eq!(passes(&world, &Intent { deleted: true, ..wrong }).end, End::Gone);
    succeeds(&world);
    world.judge();
}

/// Whatever the statement did whose transport was miscounted, a process that is started again finds the record as it is.
// way out: INTERNAL_INVARIANT
// proves: C-4, F-2, J-2
#[test]
fn of_a_halted_operator() {
    for taken in [false, true] {
        let world = World::new(2, true);
        let mut stepper = Stepper::new(&world, &intent());
        let (_, mutation) = stepper.until_cas("DISPATCHING");
        if taken {
            world.lock().apply(&mutation);
        }
        let twice = MutationAnswer { outcome: MutationOutcome::Acknowledged, transport_calls: 2 };
        let report = stepper.done(PortAnswer::Mutated(twice));
        assert_eq!((report.end, report.findings[0].code), (End::Halted, ErrorCode::InternalInvariant));
        if taken {
            unknown(&world, "EntryNotFound");
            make_private(&world);
            ended(&world, Decision::NotApplied, OLD);
        } else {
            succeeds(&world);
        }
        assert_eq!(world.publications(), usize::from(!taken));
    }
}

// way out: any other (the condition Dispatched is not True)
// proves: B-7, C-10
#[test]
fn of_what_was_never_dispatched() {
    let world = World::new(2, true);
    world.lock().replicas[1].tables.remove(CANDIDATE);
    let report = passes(&world, &intent());
    assert_eq!((report.end, report.findings[0].code), (End::Stalled, ErrorCode::CandidateInvalid));
    assert_eq!(world.counts().mutations, 0);
    world.lock().replicas[1].tables.insert(CANDIDATE.into(), NEW);
    assert_eq!(until_quiet(&world, &intent()).end, End::Succeeded);
}
