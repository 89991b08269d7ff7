//! Tests of the `diff` command. It runs as a process against real servers, with only the documented grants and `readonly = 2`.
//!
//! Most cases share one server without Keeper. It is 25.8, or that of `E2E_LINE=24.8`, `E2E_ENGINE=26.12` or `E2E_CLUSTER`.
//! `DIFF_SEEDS=7` replays one seed of the judge, and `DIFF_SEEDS=1..101` runs many.

#![allow(clippy::unwrap_used, clippy::panic)] // the whole target is tests

mod clusters;
mod database;
mod expected;
mod faults;
mod files;
mod judge;
mod live;
mod reads;
mod servers;
mod shards;
mod types;

use database::Database;
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use libtest_mimic::{Arguments, Trial};
use publication_e2e::cluster::Lane;
use publication_e2e::{Result, trial};
use servers::{Choice, Servers};
use std::ops::Range;
use std::sync::Arc;
use tokio::runtime::Runtime;
use tokio::sync::OnceCell;

const SEEDS: Range<u64> = 1..6;

type Play = fn(Database) -> LocalBoxFuture<'static, Result<()>>;

/// These need a server's users, process list or query log, which the engine of 26.3 lacks.
const ON_A_SERVER: &[(&str, Play)] = &[
    ("reads_equal_tables_once", |db| reads::equal_tables_once(db).boxed_local()),
    ("reads_do_not_grow_with_the_differences", |db| reads::do_not_grow(db).boxed_local()),
    ("live_difference_that_goes_away", |db| live::difference_goes_away(db).boxed_local()),
    ("live_table_under_inserts", |db| live::under_inserts(db).boxed_local()),
    ("fault_at_each_request", |db| faults::at_each_request(db).boxed_local()),
    ("fault_on_both_sides", |db| faults::on_both_sides(db).boxed_local()),
    ("fault_after_a_progress_header", |db| faults::after_a_progress_header(db).boxed_local()),
    ("fault_of_a_proxy_that_drops_settings", |db| faults::dropped_settings(db).boxed_local()),
    ("fault_of_a_proxy_that_cuts_idle_connections", |db| faults::idle_connections(db).boxed_local()),
];

struct Suite {
    choice: Choice,
    shared: OnceCell<Servers>,
    runtime: Runtime,
}

impl Suite {
    /// The case gets a database and a login of its own on the shared server.
    fn shared<F>(self: &Arc<Self>, name: &str, play: impl FnOnce(Database) -> F + Send + 'static) -> Trial
    where
        F: Future<Output = Result<()>>,
    {
        let suite = Arc::clone(self);
        trial::timed(self.choice.name(), name, move || {
            suite.runtime.block_on(async {
                let servers = suite.shared.get_or_try_init(|| suite.choice.start()).await?;
                let database = Database::create(servers.clients()).await?;
                let outcome = play(database.clone()).await;
                outcome.and(database.remove().await)
            })
        })
    }

    /// The case starts its own servers.
    fn apart<F>(self: &Arc<Self>, name: &str, play: impl FnOnce() -> F + Send + 'static) -> Trial
    where
        F: Future<Output = Result<()>>,
    {
        let suite = Arc::clone(self);
        trial::timed(self.choice.name(), name, move || suite.runtime.block_on(play()))
    }
}

fn main() {
    let mut arguments = Arguments::from_args();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    let suite = Arc::new(Suite { runtime, choice: Choice::from_env().unwrap(), shared: OnceCell::new() });
    let engine = suite.choice.engine();
    if engine.is_some() {
        // Each GRANT restarts that engine, which would start another case's merges.
        arguments.test_threads = Some(1);
    }

    let mut trials = vec![
        suite.shared("diff_finds_what_differs", files::main_path),
        suite.shared("types_tell_all_values_apart", types::on_one_server),
    ];
    for file in files::all().into_iter().filter(|file| engine.is_none_or(|lane| file.runs_on(lane))) {
        trials.push(suite.shared(&file.name.clone(), move |db| async move { file.play(&db).await }));
    }
    for seed in seeds() {
        trials.push(suite.shared(&format!("judge_seed_{seed}"), move |db| judge::play(db, seed)));
    }
    if engine != Some(Lane::Engine26_3) {
        trials.extend(ON_A_SERVER.iter().map(|(name, play)| suite.shared(name, *play)));
    }
    // The proxy before an engine does not pass on that a client has gone.
    if engine.is_none() {
        trials.push(suite.shared("ctrl_c_ends_the_queries", faults::ctrl_c));
    }
    if let Choice::Own(lane) = suite.choice
        && engine.is_none()
    {
        trials.extend([
            suite.apart("fault_of_a_server_that_goes_away", move || faults::server_goes_away(lane)),
            suite.apart("shards_with_two_replicas", move || shards::play(lane)),
            suite.apart("clusters_of_other_versions", clusters::play),
        ]);
    }
    let conclusion = libtest_mimic::run(&arguments, trials);
    // The exit runs no destructor, and the shared server must end.
    drop(suite);
    conclusion.exit();
}

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("DIFF_SEEDS") else { return SEEDS };
    let number = |text: &str| text.parse::<u64>().expect("DIFF_SEEDS is 7 or 1..101");
    match text.split_once("..") {
        Some((from, to)) => number(from)..number(to),
        None => number(&text)..number(&text) + 1,
    }
}
