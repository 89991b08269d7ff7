//! T-6: a set is reverted while seeded clients insert into the partition that it has replaced. `SEEDS=n` sets how many run.

use super::retained;
use super::sets::revert;
use super::writers::{Busy, Load, guarded};
use crate::support::build::OLD;
use crate::support::many_runs::number;
use crate::support::world::Fault;
use publication_protocol::driver::End;
use publication_protocol::driver::set::SetTracker;
use publication_protocol::types::rule::Rule;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;

/// Gives whether the revert has hidden any rows.
fn race(seed: u64) -> bool {
    let (mut rng, intent) = (ChaCha8Rng::seed_from_u64(seed), guarded());
    let busy = Busy::new(ChaCha8Rng::seed_from_u64(seed), Vec::new(), Load::default());
    let (servers, mut tracker) = (&busy.servers, SetTracker::default());
    // A replica that lags keeps the set from its cleanup.
    servers.state().lags_after_a_replace = true;
    busy.pass_of_a_set(&intent, &mut tracker);
    servers.state().lags_after_a_replace = false;
    assert_eq!(servers.rows(OLD, 0).split(' ').next(), Some("a:new"), "seed {seed}");
    let was_written = rng.random_ratio(1, 3);
    if was_written {
        servers.insert(OLD, "a", "later");
        busy.clients().stored.push(("a:later".to_owned(), false));
    }
    revert(servers);
    let planned = Vec::from_iter((0..rng.random_range(0..3)).map(|_| rng.random_range(1..40)));
    busy.plan(&planned);
    let crash = servers.world.lock().calls + rng.random_range(0..200);
    servers.world.lock().faults.insert(crash, Fault::CrashAfter);
    let mut passes = (0..100).filter_map(|_| busy.pass_of_a_set(&intent, &mut tracker));
    let report = passes.find(|report| report.end == End::Failed).ok_or(seed).expect("the seed ends");
    servers.world.lock().faults.clear();

    let [twin] = <[_; 1]>::try_from(retained(servers)).expect("one twin");
    let tables = servers.world.lock().replicas[0].tables.clone();
    assert_eq!(tables.keys().filter(|name| name.contains("__retired_")).count(), 1, "seed {seed}");
    let hides = twin.keeping.has_late_writes;
    let first = &report.findings[0];
    assert_eq!(first.is_about(Rule::T6) && first.message.contains(&twin.name), hides, "seed {seed}");
    assert!(!hides || was_written || !planned.is_empty(), "seed {seed}");
    let live = servers.rows(OLD, 0);
    let kept = if hides { servers.rows(tables[&twin.name], 0) } else { String::new() };
    assert!(live.starts_with("a:old") && !live.contains(":new"), "seed {seed}: {live}");
    let clients = busy.clients();
    for (row, _) in &clients.stored {
        assert!(
            live.split(' ').chain(kept.split(' ')).any(|found| found == row),
            "seed {seed} has lost {row}"
        );
    }
    assert!(clients.settings.iter().all(BTreeMap::is_empty), "seed {seed}");
    hides
}

// proves: T-6
#[test]
fn seeded_writers_lose_no_row_to_a_revert() {
    let hides = Vec::from_iter((0..number("SEEDS").unwrap_or(150)).map(race));
    assert!(hides.contains(&true) && hides.contains(&false));
}
