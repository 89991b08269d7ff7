//! T-6: the delay fits steady writers and slow servers, and does not outlast the pass that has set it.

use super::servers::Servers;
use super::writers::{Busy, Load, guarded};
use crate::support::world::Fault;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::{End, Report, Tracker};
use publication_protocol::types::code::ErrorCode;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

fn under(load: Load) -> Busy {
    Busy::new(ChaCha8Rng::seed_from_u64(1), Vec::new(), load)
}

/// The reports of all passes, until the publication has succeeded or is blocked.
fn run(busy: &Busy, intent: &Intent) -> Vec<Report> {
    let (mut reports, mut tracker) = (Vec::<Report>::new(), Tracker::default());
    while reports.last().is_none_or(|report| report.end == End::Waiting) {
        assert!(reports.len() < 50, "it does not end");
        reports.extend(busy.pass_and_pause(intent, &mut tracker));
    }
    reports
}

/// The delays of a publication that has to succeed.
fn delays(load: Load, intent: &Intent) -> Vec<u64> {
    let busy = under(load);
    let last = run(&busy, intent).pop().expect("a pass");
    assert_eq!(last.end, End::Succeeded, "{:?}", last.findings);
    busy.clients().delays.clone()
}

// proves: T-6
#[test]
fn quick_servers_get_the_shortest_delay() {
    assert_eq!(delays(Load::default(), &guarded()), [2_000]);
}

// proves: T-6
#[test]
fn one_delay_outlasts_steady_batches_and_slow_reads() {
    for (batch_ms, read_ms) in [(Some(3_000), 0), (Some(8_000), 0), (None, 700), (Some(3_000), 700)] {
        let delays = delays(Load { batch_ms, read_ms, ..Load::default() }, &guarded());
        assert_eq!(delays.len(), 1, "{batch_ms:?}, {read_ms}: {delays:?}");
    }
}

// proves: T-6
#[test]
fn slow_statements_are_named_and_the_next_publication_allows_for_them() {
    let load = Load { statement_ms: 1_500, ..Load::default() };
    let reports = run(&under(load), &guarded());
    assert_eq!(reports[0].findings[0].code, ErrorCode::ServersTooSlow);
    assert_eq!(reports.last().map(|report| report.end), Some(End::Succeeded));
    let delay_round_ms = reports[0].delay_round_ms.expect("a measured round");
    assert_eq!(delays(load, &Intent { delay_round_ms, ..guarded() }).len(), 1);
}

// proves: T-6
#[test]
fn inserts_that_no_delay_can_outlast_are_named_and_not_delayed() {
    let busy = under(Load { batch_ms: Some(600_000), ..Load::default() });
    let last = run(&busy, &guarded()).pop().expect("a pass");
    assert_eq!((last.end, last.findings[0].code), (End::Stalled, ErrorCode::DependentsPresent));
    assert_eq!(busy.clients().delays, [0; 0]);
}

/// Whether the inserts are still delayed after the first pass, in which this has happened.
fn stays_delayed(happen: fn(&Servers)) -> bool {
    let busy = under(Load { under_the_delay: Some(happen), ..Load::default() });
    let report = busy.pass_and_pause(&guarded(), &mut Tracker::default()).expect("no crash");
    assert_eq!((report.end, busy.clients().delays.len()), (End::Waiting, 1));
    busy.clients().settings.iter().any(|settings| !settings.is_empty())
}

// proves: T-6
#[test]
fn the_delay_is_taken_away_while_keeper_is_down() {
    assert!(!stays_delayed(|servers| {
        // From the first reads under the delay on, no call gets an answer.
        let world = &mut *servers.world.lock();
        world.faults.extend((world.calls + 2..world.calls + 50).map(|call| (call, Fault::LostBefore)));
    }));
}

// proves: T-6
#[test]
fn a_pass_that_has_lost_the_record_leaves_the_delay_alone() {
    assert!(stays_delayed(|servers| {
        let versions = &mut servers.world.lock().stored;
        for _ in 0..2 {
            let mut next = versions.last().expect("a record").clone();
            next.version += 1;
            versions.push(next);
        }
    }));
}
