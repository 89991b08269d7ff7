//! Acceptance: the operator as its own process, the chart's ServiceAccount, a real API server, real ClickHouse servers.
//! Every verdict comes from outside: entries counted in Keeper, tables read on the members.

#![allow(clippy::unwrap_used, clippy::panic)] // the whole target is tests

mod case;
mod looks;
mod reader;
mod seeds;
mod selection;
mod shapes;
mod stage;

mod admission;
mod certify;
mod checks;
mod clusters;
mod commands;
mod install;
mod kubernetes;
mod operator;
mod partitions;
mod placement;
mod publish;
mod rebuild;
mod recovery;
mod requests;
mod rollback;
mod rollups;
mod sets;
mod shards;
mod swap;
mod writes;

use case::Case;
use libtest_mimic::Arguments;
use publication_e2e::cluster::External;
use publication_e2e::kubernetes::{begin_run, end_whole_run};
use publication_e2e::trial;
use selection::Selection;
use std::cmp::Reverse;
use std::sync::Arc;

/// Each folder is an area.
const AREAS: &[(&str, &[&[Case]])] = &[
    ("admission", admission::AREA),
    ("certify", certify::AREA),
    ("checks", checks::AREA),
    ("clusters", clusters::AREA),
    ("commands", commands::AREA),
    ("install", install::AREA),
    ("kubernetes", kubernetes::AREA),
    ("operator", operator::AREA),
    ("partitions", partitions::AREA),
    ("placement", placement::AREA),
    ("publish", publish::AREA),
    ("rebuild", rebuild::AREA),
    ("recovery", recovery::AREA),
    ("requests", requests::AREA),
    ("rollback", rollback::AREA),
    ("rollups", rollups::AREA),
    ("sets", sets::AREA),
    ("shards", shards::AREA),
    ("swap", swap::AREA),
    ("writes", writes::AREA),
];

fn main() {
    let mut arguments = Arguments::from_args();
    let external = External::from_env().unwrap_or_else(|error| panic!("{error}"));
    // Each thread has one stage at a time, and by default there is a thread for each core.
    if external.is_some() {
        arguments.test_threads = Some(1);
    }
    let runtime = Arc::new(tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap());
    let stages = Arc::new(stage::Stages::new(external.clone()));
    let selection = Selection::from_env(external.is_some(), arguments.filter.clone());
    let mut selected = selection.cases();
    // Cases that can reuse a stage stay together. Large clusters and long cases go first, so that all threads end together.
    selected.sort_by_key(|(lane, case)| (*lane, Reverse(case.shape), !case.long, case.drops_old_tables));
    let trials = selected.into_iter().map(|(lane, case)| {
        let (runtime, stages) = (Arc::clone(&runtime), Arc::clone(&stages));
        let engine = external.as_ref().map_or(lane.name(), |external| &external.engine);
        trial::timed(engine, case.name, move || runtime.block_on(stages.run(lane, &case)))
    });
    let files = rebuild::files::trials(&selection, &runtime);
    // What the operator uses of its rights counts when everything was played (tools/rights).
    begin_run().unwrap_or_else(|error| panic!("{error}"));
    let conclusion = libtest_mimic::run(&arguments, files.into_iter().chain(trials).collect());
    runtime.block_on(stages.end());
    let left_out = conclusion.num_filtered_out + conclusion.num_ignored + conclusion.num_failed;
    if external.is_none() && conclusion.num_passed > 0 && left_out == 0 {
        end_whole_run().unwrap_or_else(|error| panic!("{error}"));
    }
    conclusion.exit();
}
