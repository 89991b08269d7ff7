//! Acceptance: the operator as its own process, the chart's ServiceAccount, a real API server, real ClickHouse servers.
//! Every verdict comes from outside: entries counted in Keeper, tables read on the members.

#![allow(clippy::unwrap_used, clippy::panic)] // the whole target is tests

mod admission;
mod answers;
mod api;
mod approval;
mod asking;
mod authority;
mod authors;
mod bad_clusters;
mod basics;
mod busy;
mod checks;
mod cli;
mod cluster_edits;
mod commands;
mod dependents;
mod distribution;
mod doctor;
mod drift;
mod errors;
mod faults;
mod first_time;
mod init;
mod installers;
mod keeper_lost;
mod killed;
mod late;
mod leader;
mod lifecycle;
mod looks;
mod membership;
mod names;
mod namespaces;
mod new_disk;
mod obstacles;
mod operators;
mod outages;
mod own_clusters;
mod page;
mod partitions;
mod placed;
mod placement;
mod planned;
mod profiles;
mod prune;
mod publish;
mod reader;
mod rebuild;
mod rebuild_command;
mod rebuilt;
mod receipts;
mod references;
mod refusals;
mod repair_automatic;
mod repair_command;
mod replicated;
mod replicated_faults;
mod requested;
mod requests;
mod requests_setup;
mod retention;
mod rollback;
mod scenarios;
mod selection;
mod setkind;
mod sets;
mod shapes;
mod shard_faults;
mod shard_layouts;
mod shards;
mod some_namespaces;
mod speed;
mod stage;
mod stuck;
mod unreachable;
mod upgrade;
mod verdicts;
mod verdicts_beside;
mod ways_out;

use libtest_mimic::{Arguments, Failed, Trial};
use publication_e2e::cluster::External;
use publication_e2e::kubernetes::{begin_run, end_whole_run};
use stage::Stage;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

type Case = for<'a> fn(&'a mut Stage) -> Pin<Box<dyn Future<Output = publication_e2e::Result<()>> + 'a>>;

/// So many cases of the list lie between two that are played one after the other.
const APART: usize = 15;

fn main() {
    let mut arguments = Arguments::from_args();
    let external = External::from_env().unwrap_or_else(|error| panic!("{error}"));
    arguments.test_threads =
        Some(if external.is_some() { 1 } else { arguments.test_threads.unwrap_or(stage::AT_ONCE) });
    let runtime = Arc::new(tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap());
    let topics = [
        basics::CASES,
        answers::CASES,
        faults::CASES,
        requested::CASES,
        requests::CASES,
        stuck::CASES,
        speed::CASES,
        drift::CASES,
        busy::CASES,
        checks::CASES,
        references::CASES,
        approval::CASES,
        setkind::CASES,
        sets::CASES,
        profiles::CASES,
        late::CASES,
        refusals::CASES,
        outages::CASES,
        operators::CASES,
        killed::CASES,
        leader::CASES,
        lifecycle::CASES,
        namespaces::CASES,
        some_namespaces::CASES,
        own_clusters::CASES,
        upgrade::CASES,
        retention::CASES,
        rollback::CASES,
        unreachable::CASES,
        prune::CASES,
        rebuild::CASES,
        placed::CASES,
        partitions::CASES,
        cluster_edits::CASES,
        commands::CASES,
        cli::CASES,
        planned::CASES,
        distribution::CASES,
        publish::CASES,
        doctor::CASES,
        receipts::CASES,
        repair_automatic::CASES,
        repair_command::CASES,
        rebuild_command::CASES,
        verdicts::CASES,
        verdicts_beside::CASES,
        ways_out::CASES,
        admission::CASES,
        dependents::CASES,
        errors::CASES,
        bad_clusters::CASES,
        names::CASES,
        membership::CASES,
        new_disk::CASES,
        placement::CASES,
        api::CASES,
        asking::CASES,
        authors::CASES,
        authority::CASES,
        first_time::CASES,
        init::CASES,
        installers::CASES,
        requests_setup::CASES,
        scenarios::CASES,
        keeper_lost::CASES,
        rebuilt::CASES,
        shards::CASES,
        shard_layouts::CASES,
        shard_faults::CASES,
        replicated::CASES,
        replicated_faults::CASES,
    ];
    let verbose = arguments.nocapture;
    let cases = topics.concat();
    let unknown = selection::unknown(&cases.iter().map(|(name, ..)| *name).collect::<Vec<_>>());
    assert!(unknown.is_empty(), "selection.rs names cases that do not exist: {unknown:?}");
    let (share, shares) = selection::share();
    let played: Vec<_> = cases
        .iter()
        .flat_map(|case| {
            selection::lines(case.0, external.is_some(), arguments.filter.is_some())
                .into_iter()
                .map(move |lane| (lane, case))
        })
        .skip(share - 1)
        .step_by(shares)
        .collect();
    let kinds: Vec<_> = played.iter().map(|(lane, case)| (case.1, *lane)).collect();
    let stages = Arc::new(stage::Stages::new(external.clone(), &kinds));
    let mut trials: Vec<_> = played
        .into_iter()
        .enumerate()
        .map(|(at, (lane, &(name, shape, case)))| {
            let (runtime, stages) = (Arc::clone(&runtime), Arc::clone(&stages));
            let trial = Trial::test(name, move || {
                let begun = Instant::now();
                let run = runtime.block_on(stages.run(shape, lane, case));
                if verbose {
                    // The runner itself tells why a case failed only when all have ended.
                    let said = run.as_ref().map_or_else(ToString::to_string, |()| "ok".to_owned());
                    eprintln!("case {name} after {} s: {said}", begun.elapsed().as_secs());
                }
                run.map_err(|error| Failed::from(format!("on {}: {error}", lane.name())))
            });
            // Printed with the name, for the report of `make acceptance`.
            let trial = trial.with_kind(external.as_ref().map_or(lane.name(), |external| &external.engine));
            // Cases for one kind of stage stay together, the longest first.
            // Neighbours are alike: one that waits for a deadline is played beside others that work.
            ((lane, shape, !name.contains("every"), at % APART), trial)
        })
        .collect();
    trials.sort_by_key(|(turn, _)| *turn);
    let trials = trials.into_iter().map(|(_, trial)| trial).collect();
    // What the operator uses of its rights counts when everything was played (tools/rights).
    begin_run().unwrap_or_else(|error| panic!("{error}"));
    let conclusion = libtest_mimic::run(&arguments, trials);
    runtime.block_on(stages.end());
    let left_out = conclusion.num_filtered_out + conclusion.num_ignored + conclusion.num_failed;
    if external.is_none() && conclusion.num_passed > 0 && left_out == 0 {
        end_whole_run().unwrap_or_else(|error| panic!("{error}"));
    }
    conclusion.exit();
}
