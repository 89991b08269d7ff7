//! Tests of the `import` command. It runs as a process, with only the grants of its guide and the chart's role for authors.
//!
//! All cases with one layout share a new cluster that `init` has set up, and the sources. They run one after the other, each in a database of its own.
//! `IMPORT_SEEDS=7` replays one seed of the judge, and `IMPORT_SEEDS=1..33` runs many.

#![allow(clippy::unwrap_used, clippy::panic)] // the whole target is tests

mod applications;
mod bed;
mod command;
mod files;
mod judge;
mod readers;
mod side;
mod source;
mod stage;
mod traces;

use bed::{Bed, Layout};
use libtest_mimic::{Arguments, Trial};
use publication_e2e::{Result, paths, trial};
use stage::{Shape, Stage};
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::runtime::Runtime;

const SEEDS: Range<u64> = 1..5;

struct Suite {
    bed: Mutex<Option<Bed>>,
    runtime: Runtime,
}

impl Suite {
    fn trial(
        self: &Arc<Self>,
        name: &str,
        shape: Shape,
        play: impl AsyncFnOnce(&mut Stage<'_>) -> Result<()> + Send + 'static,
    ) -> (Layout, Trial) {
        let suite = Arc::clone(self);
        let trial = trial::timed(shape.source.lane().name(), name, move || {
            let mut kept = suite.bed.lock().unwrap_or_else(PoisonError::into_inner);
            let started = kept.take().filter(|bed| bed.layout == shape.layout);
            // A bed that could not be cleared is dropped, and the next case starts another.
            let (bed, outcome) = suite.runtime.block_on(async {
                let mut bed = match started {
                    Some(bed) => bed,
                    None => Bed::start(shape.layout).await?,
                };
                let mut stage = Stage::set(&mut bed, shape).await?;
                let outcome = play(&mut stage).await.and(traces::check(&stage).await);
                match stage.clear().await {
                    Ok(()) => Ok((bed, outcome)),
                    Err(error) => Err(outcome.err().unwrap_or(error)),
                }
            })?;
            *kept = Some(bed);
            outcome
        });
        (shape.layout, trial)
    }
}

fn main() {
    let mut arguments = Arguments::from_args();
    // Cases stop servers and change their settings.
    arguments.test_threads = Some(1);
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    let suite = Arc::new(Suite { runtime, bed: Mutex::new(None) });

    let only = std::env::var("IMPORT_ONLY").unwrap_or_default();
    let mut trials = Vec::new();
    for file in files::all() {
        trials.push(suite.trial(&file.name.clone(), file.shape, async move |stage| file.play(stage).await));
    }
    for (name, source) in applications::ALL {
        for (creator, is_migrated) in [("import", false), ("application", true)] {
            let play = async move |stage: &mut Stage<'_>| applications::play(stage, name, is_migrated).await;
            trials.push(suite.trial(
                &format!("application_{name}_created_by_{creator}"),
                applications::shape(source),
                play,
            ));
        }
    }
    for seed in seeds() {
        let play = async move |stage: &mut Stage<'_>| judge::play(stage, seed).await;
        trials.push(suite.trial(&format!("judge_seed_{seed}"), judge::shape(seed), play));
    }
    trials.sort_by_key(|(layout, _)| *layout);
    let mut trials = Vec::from_iter(trials.into_iter().map(|(_, trial)| trial));
    trials.retain(|trial| only.is_empty() || only.split_whitespace().any(|it| trial.name().contains(it)));
    // The suite `upgrade` builds the release that these need.
    trials
        .retain(|trial| !trial.name().starts_with("imports/upgrade/") || paths::released_operator().is_ok());
    // The suite `older` installs the engine that these need.
    trials.retain(|trial| {
        !trial.name().starts_with("imports/older/") || std::env::var_os("IMPORT_OLDER").is_some()
    });
    let conclusion = libtest_mimic::run(&arguments, trials);
    // The exit runs no destructor, and the servers must end.
    drop(suite);
    conclusion.exit();
}

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("IMPORT_SEEDS") else { return SEEDS };
    let number = |text: &str| text.parse::<u64>().expect("IMPORT_SEEDS is 7 or 1..33");
    match text.split_once("..") {
        Some((from, to)) => number(from)..number(to),
        None => number(&text)..number(&text) + 1,
    }
}
