//! The named configurations, each exhausted.

use super::configs::{self, soak};
use super::explore::{Bounds, Explored, explore, memory_mib};
use super::state::Config;
use super::{absence, membership, repair_configs, retention, writes};
use crate::driver::Stage;
use crate::strategy::exchange::classify::Classification;
use crate::types::phase::Phase;
use std::collections::BTreeSet;
use std::time::Instant;
use strum::VariantNames;

const BOUNDS: Bounds = Bounds { states_max: 3_000_000, rss_mib_max: u64::MAX, progress: false };
/// Each takes memory of its own.
const AT_ONCE: usize = 2;
/// What all configurations of `make test-full` may take, whichever two run at the same time. A machine with 8 GiB has that.
const PEAK_MIB_MAX: u64 = 6_000;
/// One configuration after the other; a machine with 8 GiB does it.
const SOAK: Bounds = Bounds { states_max: 25_000_000, rss_mib_max: 6_000, progress: true };
/// `docs/internals/verification.md` lists them. A driver in `Done` takes no step.
const STAGES_NOT_RUN: [&str; 8] =
    ["FirstLook", "LookingBack", "OtherSet", "AdmittingGuest", "Placing", "Replacing", "Stopped", "Done"];

fn light() -> Vec<Config> {
    [
        configs::light(),
        retention::light(),
        repair_configs::light(),
        membership::light(),
        absence::light(),
        writes::light(),
    ]
    .concat()
}

fn heavy() -> Vec<Config> {
    [
        configs::heavy(),
        retention::heavy(),
        repair_configs::heavy(),
        membership::heavy(),
        absence::heavy(),
        writes::heavy(),
    ]
    .concat()
}

fn check(config: &Config) -> Explored {
    let found = look(config, BOUNDS);
    assert!(found.exhausted, "{} was not exhausted", found.name);
    for end in retention::must_reach(config)
        .iter()
        .chain(&repair_configs::must_reach(config))
        .chain(&membership::must_reach(config))
        .chain(absence::must_reach(config))
        .chain(writes::must_reach(config))
        .chain(config.loader_drops.then_some(&configs::ENDS_WITHOUT_CLEANUP))
    {
        assert!(found.reached.contains(*end), "{}: {end} was not reached", found.name);
    }
    found
}

fn look(config: &Config, bounds: Bounds) -> Explored {
    let begun = Instant::now();
    let found = explore(config, bounds);
    println!(
        "{}: {} unique states, {} transitions, exhausted {}, {} can still succeed, {} ms",
        found.name,
        found.unique_states,
        found.transitions,
        if found.exhausted { "yes" } else { "no" },
        found.can_succeed,
        begun.elapsed().as_millis(),
    );
    assert!(found.violation.is_none(), "{}: {}", found.name, found.violation.unwrap_or_default());
    found
}

/// `MODEL=all` wants an optimised build; without it the small ones are explored.
#[test]
fn configurations_are_exhausted() {
    match std::env::var("MODEL").as_deref() {
        Ok("all") => everything_is_reached(),
        Ok("small") => drop(on_every_core(&light())),
        Ok(wanted) => some(wanted),
        Err(_) => light().iter().for_each(|config| {
            check(config);
        }),
    }
}

/// Ready, `NotReady` are admission's, and `Nothing` is reported as an end.
fn everything_is_reached() {
    let all: Vec<Config> = heavy().into_iter().chain(light()).collect();
    let explored = on_every_core(&all);
    let reached: BTreeSet<&str> =
        explored.iter().flat_map(|e| e.reached.iter().map(String::as_str)).collect();
    println!("reached: {reached:?}");
    for phase in Phase::ALL {
        assert!(reached.contains(format!("phase {phase}").as_str()), "{phase} was not reached");
    }
    // What precedes a dispatch is decided by D-1, not by a class.
    for class in Classification::EACH
        .map(Classification::as_str)
        .into_iter()
        .filter(|c| !["Ready", "NotReady"].contains(c))
    {
        assert!(reached.contains(format!("class {class}").as_str()), "{class} was not reached");
    }
    for decision in ["Wait", "FailClosed", "Store", "Dispatch", "Done"] {
        assert!(reached.contains(format!("decision {decision}").as_str()), "{decision} was not reached");
    }
    for stage in Stage::VARIANTS.iter().filter(|stage| !STAGES_NOT_RUN.contains(stage)) {
        assert!(reached.contains(format!("stage {stage}").as_str()), "{stage} was not reached");
    }
    for end in ["Succeeded", "Failed", "Gone", "Waiting", "Stalled"] {
        assert!(reached.contains(format!("end {end}").as_str()), "{end} was not reached");
    }
    for verdict in [
        "Committed on IN_PROGRESS",
        "NotApplied on IN_PROGRESS",
        "NameCleared on ABANDONED",
        "Rebaselined on IN_PROGRESS",
    ] {
        assert!(reached.contains(format!("verdict {verdict}").as_str()), "{verdict} was not reached");
    }
    let peak = memory_mib("VmHWM:");
    assert!(peak <= PEAK_MIB_MAX, "{peak} MiB at the peak, {PEAK_MIB_MAX} allowed");
}

/// `MODEL=soak`, or names; as far as the bounds let it. What is not exhausted is said to be so.
fn some(wanted: &str) {
    let names: Vec<&str> = wanted.split(',').collect();
    let large = soak().into_iter().map(|config| (config, true));
    let others = heavy().into_iter().chain(light()).map(|config| (config, false));
    let is_wanted = |(config, large): &(Config, bool)| {
        names.contains(&config.name) || (*large && names.contains(&"soak"))
    };
    let explored: Vec<Explored> =
        large.chain(others).filter(is_wanted).map(|(config, _)| look(&config, SOAK)).collect();
    assert!(!explored.is_empty(), "MODEL={wanted} names no configuration");
    let states: usize = explored.iter().map(|e| e.unique_states).sum();
    let exhausted = explored.iter().filter(|e| e.exhausted).count();
    let reached: BTreeSet<&str> =
        explored.iter().flat_map(|e| e.reached.iter().map(String::as_str)).collect();
    println!("reached: {reached:?}");
    println!("{states} unique states, {exhausted} of {} configurations exhausted", explored.len());
}

/// Configurations are independent of each other.
fn on_every_core(all: &[Config]) -> Vec<Explored> {
    let next = std::sync::atomic::AtomicUsize::new(0);
    let take = || {
        let mine = std::iter::from_fn(|| all.get(next.fetch_add(1, std::sync::atomic::Ordering::Relaxed)));
        mine.map(check).collect::<Vec<Explored>>()
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from).min(AT_ONCE);
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(take)).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("a configuration holds")).collect()
    })
}
