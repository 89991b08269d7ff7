//! N-6: an initiator that refuses a statement. N-7: a DDL queue that cannot be read.
#![allow(clippy::unwrap_used)]

use crate::support::build::{NEW, OLD, TARGET, intent};
use crate::support::run::Process;
use crate::support::world::{Execution, SendError, World};
use publication_protocol::authority::refusal::ErrorResponse::{self, Own, Relayed};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::{End, Report, Requeue};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::code::ErrorCode::{AccessDenied, CapabilityMissing, EndpointUnavailable};
use publication_protocol::types::phase::Phase;

fn answering(action: &'static str, response: ErrorResponse, enqueued: bool) -> (World, Process) {
    let world = World::new(2, true);
    world.lock().send_errors.insert(action, SendError { response, enqueued });
    (world, Process::default())
}

fn assert_says(report: &Report, rule: &str, text: &str) {
    let finding = &report.findings[0];
    assert!(finding.rule == rule && finding.message.contains(text), "{finding:?}");
}

fn assert_recovers(world: &World, process: &mut Process) {
    world.lock().send_errors.clear();
    assert_eq!(process.pass(world, &intent()).end, End::Succeeded);
    assert_eq!(world.at(TARGET), [Some(NEW); 2]);
    assert_eq!(["publish", "retire", "drop"].map(|action| world.entries(action)), [1; 3]);
    let record = world.record().unwrap();
    assert_eq!((record.epoch, record.fences()), (3, vec![]));
}

// proves: N-6
#[test]
fn a_refused_exchange_shows_its_code_and_is_published_once_the_cause_is_gone() {
    for (code, numbers) in [
        (CapabilityMissing, &[62, 115][..]),
        (EndpointUnavailable, &[202]),
        (AccessDenied, &[164, 392, 452, 497, 516]),
    ] {
        for number in numbers {
            let (world, mut process) = answering("publish", Own(*number), false);
            let report = process.pass(&world, &intent());
            assert_says(&report, "N-6", &format!("error {number} ("));
            assert_says(&report, "N-6", "h1:9000 (replica 1) refused the EXCHANGE");
            assert_eq!((report.findings[0].code, report.class), (code, None));
            assert_eq!(world.phases(), ["PREPARED", "DISPATCHING", "RELEASED"]);
            assert_recovers(&world, &mut process);
        }
    }
}

// proves: N-6
#[test]
fn refusals_that_last_back_off_and_use_no_epoch_and_at_most_one_history_entry() {
    for (action, verb, entries) in [("publish", "EXCHANGE", 1), ("retire", "RENAME", 0), ("drop", "DROP", 0)]
    {
        let (world, mut process) = answering(action, Own(392), false);
        // More retries than the record's history or a receipt's has room for.
        for seconds in [2, 4, 8, 16, 32].into_iter().chain([60; 65]) {
            let report = process.pass_and_wait(&world, &intent());
            assert_says(&report, "N-6", verb);
            let end = if seconds == 60 { End::Stalled } else { End::Waiting };
            assert_eq!((report.end, report.requeue), (end, Requeue::AfterMs(seconds * 1_000)));
        }
        assert_recovers(&world, &mut process);
        assert_eq!(world.record().unwrap().payload.recent.len(), entries);
    }
}

// proves: N-6
#[test]
fn a_relayed_or_unlisted_error_never_releases_even_when_no_entry_is_visible() {
    for response in [202, 392, 497].map(Relayed).into_iter().chain([159, 201, 241, 341, 999].map(Own)) {
        let (world, mut process) = answering("publish", response, true);
        world.lock().execution = Execution::Manual;
        world.lock().invisible = true;
        assert_says(&process.pass(&world, &intent()), "D-5", "EntryNotFound");
        assert_eq!(world.phase(), Some(Phase::Dispatching), "{response:?}");
    }
}

// proves: N-6
#[test]
fn a_refusal_is_remembered_until_the_initiator_can_be_read_again() {
    let (world, mut process) = answering("publish", Own(202), false);
    world.lock().initiator_scan = Some(Err(ReadFailure::Unavailable));
    for up in [true, false, true] {
        world.lock().replicas.iter_mut().for_each(|replica| replica.up = up);
        assert_says(&process.pass_and_wait(&world, &intent()), "N-6", "error 202");
        assert_eq!(world.phase(), Some(Phase::Dispatching));
    }
    world.lock().initiator_scan = None;
    // Another process never saw the response.
    assert_says(&Process::default().pass(&world, &intent()), "D-5", "EntryNotFound");
    assert_eq!(process.pass(&world, &intent()).passed, [Phase::Released]);
    assert_recovers(&world, &mut process);
}

// proves: N-6
#[test]
fn an_entry_that_only_the_initiator_shows_ends_the_refusal_for_good() {
    let other = World::new(2, true);
    Process::default().pass(&other, &intent());
    let token = other.lock().queue[0].token.clone();
    let (world, mut process) = answering("publish", Own(497), false);
    for rows in [other.lock().rows(&[&token]), vec![]] {
        world.lock().initiator_scan = Some(Ok(rows));
        assert_says(&process.pass(&world, &intent()), "D-5", "EntryNotFound");
        assert_eq!(world.phase(), Some(Phase::Dispatching));
    }
}

// proves: N-6
#[test]
fn tables_that_were_swapped_outweigh_a_refusal() {
    let (world, mut process) = answering("publish", Own(497), true);
    world.lock().invisible = true;
    assert_says(&process.pass(&world, &intent()), "D-5", "EntryNotFound");
    assert_eq!((world.phase(), world.at(TARGET)), (Some(Phase::Dispatching), vec![Some(NEW); 2]));
}

// proves: N-6
#[test]
fn a_remembered_refusal_does_not_take_back_another_workers_statement() {
    let (world, mut first) = answering("retire", Own(202), false);
    first.pass(&world, &intent());
    world.lock().send_errors.clear();
    world.lock().execution = Execution::Manual;
    world.lock().invisible = true;
    let mut second = Process::default();
    second.pass(&world, &intent());
    world.advance(intent().deadlines.visibility_wait_ms() + 1);
    assert_eq!(second.pass(&world, &intent()).passed, [Phase::RetireDispatching]);
    assert_eq!(first.pass(&world, &intent()).passed, []);
}

// proves: N-4, N-6
#[test]
fn a_refused_cleanup_statement_is_not_retried_while_the_new_table_is_unhealthy() {
    for action in ["retire", "drop"] {
        let (world, mut process) = answering(action, Own(202), false);
        process.pass(&world, &intent());
        world.lock().send_errors.clear();
        world.lock().replicas[1].readonly = true;
        for _ in 0..3 {
            world.advance(intent().deadlines.visibility_wait_ms() + 1);
            process.pass(&world, &intent());
        }
        assert_eq!(world.entries(action), 0);
        world.lock().replicas[1].readonly = false;
        assert_recovers(&world, &mut process);
    }
}

// proves: N-6, G-2
#[test]
fn a_refused_drop_is_not_retried_while_suspended_or_while_a_replica_is_down() {
    let (world, mut process) = answering("drop", Own(202), false);
    process.pass(&world, &intent());
    process.pass(&world, &Intent { suspended: true, ..intent() });
    world.lock().replicas[1].up = false;
    process.pass(&world, &intent());
    assert_eq!(world.counts().sends, 3);
    world.lock().replicas[1].up = true;
    assert_recovers(&world, &mut process);
}

// proves: N-7
#[test]
fn nothing_is_published_while_the_queue_cannot_be_read() {
    for (failure, code) in [
        (ReadFailure::Lacks(62), CapabilityMissing),
        (ReadFailure::AccessDenied, AccessDenied),
        (ReadFailure::Unavailable, EndpointUnavailable),
    ] {
        let (world, mut process) = (World::new(2, true), Process::default());
        world.lock().scan_failure = Some(failure);
        let reports = [(); 10].map(|()| process.pass_and_wait(&world, &intent()));
        assert_says(&reports[0], "N-7", "system.distributed_ddl_queue");
        assert_eq!(
            (reports[0].findings[0].code, reports[0].end, reports[9].end),
            (code, End::Waiting, End::Stalled)
        );
        assert_eq!((world.counts().sends, world.at(TARGET)), (0, vec![Some(OLD); 2]));
        world.lock().scan_failure = None;
        assert_recovers(&world, &mut process);
    }
}

// proves: N-7
#[test]
fn a_cleanup_that_resumes_waits_for_the_queue_too() {
    let (world, mut process) = (World::new(2, true), Process::default());
    world.lock().execution = Execution::Manual;
    process.pass(&world, &intent());
    world.lock().execute_all();
    world.lock().execution = Execution::AtOnce;
    assert_eq!(process.pass(&world, &Intent { suspended: true, ..intent() }).passed, [Phase::Committed]);
    world.lock().scan_failure = Some(ReadFailure::Lacks(62));
    assert_says(&process.pass(&world, &intent()), "N-7", "error 62");
    assert_eq!(world.counts().sends, 1);
    world.lock().scan_failure = None;
    assert_recovers(&world, &mut process);
}
