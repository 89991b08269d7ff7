//! Long mixed runs of the async shell over the in-memory world, each scheduled by a seed.
//!
//! `SEED=n` replays one with its log; `SEEDS=n` sets how many run (a few by default, 2,000 in `make test AREA=simulation`).
#![allow(clippy::unwrap_used, clippy::panic)]

mod crash;
mod placing;
mod rebuilding;
mod sim;
mod support;

use sim::run::{Simulation, Stats};
use std::panic::{AssertUnwindSafe, catch_unwind};
use support::many_runs::{number, on_every_core};

const SEEDS_BY_DEFAULT: u64 = 60;
/// With so many, everything that can be reached is.
const SEEDS_THAT_REACH_ALL: u64 = 1_000;
/// Seeds that once found a bug. Every run plays them.
const FAILED_ONCE: &[u64] = &[8_352, 14_762];
const REPLAY: &str =
    "cargo test --locked --profile model -p publication-protocol --test simulation -- --nocapture";

fn run(seed: u64, logs: bool) -> Result<Stats, (String, Vec<String>)> {
    let ran = catch_unwind(AssertUnwindSafe(|| Simulation::new(seed, logs).run()));
    ran.unwrap_or_else(|_| Err(("panicked".into(), Vec::new())))
}

// proves: C-3, C-6, C-7, C-8, C-10, C-11, C-12, C-14, D-5, F-2, G-1, G-2, G-3, G-4, G-5, H-1, H-3, J-2, J-3
#[test]
fn seeded_runs_keep_every_invariant_and_come_to_rest() {
    if let Some(seed) = number("SEED") {
        match run(seed, true) {
            Ok(stats) => println!("seed {seed} holds: {stats:?}"),
            Err((violation, log)) => panic!("{}\nseed {seed}: {violation}", log.join("\n")),
        }
        return;
    }
    let wanted = number("SEEDS").unwrap_or(SEEDS_BY_DEFAULT);
    let beyond = FAILED_ONCE.iter().copied().filter(|seed| *seed >= wanted);
    let played: Vec<u64> = (0..wanted).chain(beyond).collect();
    let seeds = played.len() as u64;
    let (mut total, mut failed) = (Stats::default(), 0);
    for (seed, ran) in on_every_core(seeds, |at| (played[at as usize], run(played[at as usize], false))) {
        match ran {
            Ok(stats) => total.add(stats),
            Err((violation, _)) => {
                failed += 1;
                if failed <= 10 {
                    println!("seed {seed}: {violation}\n  replay: SEED={seed} {REPLAY}");
                }
            }
        }
    }
    println!("{seeds} seeds, {failed} failed; {total:#?}");
    assert_eq!(failed, 0, "of {seeds} seeds");
    assert!(wanted > 0, "SEEDS must be at least 1");
    if seeds >= SEEDS_THAT_REACH_ALL {
        everything_was_reached(&total);
    }
}

// proves: V-1, V-2, V-3
#[test]
fn seeded_transitions_keep_every_row_and_come_to_rest() {
    placing::run::play(number("SEEDS").unwrap_or(SEEDS_BY_DEFAULT).div_ceil(4));
}

/// A simulation that never gets anywhere proves nothing.
fn everything_was_reached(total: &Stats) {
    use publication_protocol::types::phase::Phase;
    let mut wanted: Vec<String> = Phase::ALL.iter().map(|phase| format!("phase {phase}")).collect();
    wanted.extend(
        [
            "end Succeeded",
            "end Failed",
            "end Gone",
            "end Stalled",
            "class InProgress",
            "class PartialInProgress",
            "class PartialTerminal",
            "class CommittedPendingReceipt",
            "class Committed",
            "class FailedUnchanged",
            "class OutcomeUnknown",
            "class Cleanup",
            "class CleanupBlocked",
            "verdict Committed",
            "verdict NotApplied",
            "verdict NameCleared",
            "by hand",
            "not connected, Gone",
            "not connected, Failed",
            "not connected, Waiting",
            "rule N-6",
            "rule N-7",
            "code CANDIDATE_NAME_SPENT",
            "code FAILED_UNCHANGED",
            "code UNSAFE_CLEANUP_IDENTITY",
            "code SUPERSEDED",
        ]
        .map(String::from),
    );
    let missed: Vec<&String> = wanted.iter().filter(|what| !total.reached.contains_key(*what)).collect();
    assert!(missed.is_empty(), "never reached: {missed:?}");
}
