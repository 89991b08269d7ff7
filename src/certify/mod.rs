//! Tries each feature on scratch tables, as an author and through the installed operator. The operator never runs this code.
//!
//! A run takes the `lock`, and has `cleanup` remove what a killed run has left. It then tries the `features` one after the other,
//! and cleans up after each. A feature is made of the steps of a `trial`, which reach ClickHouse through `servers` and Kubernetes
//! through `objects`. `rules` computes the expected rows and decides each verdict, and `environment` reads the rest of the report.

mod cleanup;
mod environment;
mod features;
mod lock;
mod objects;
mod rules;
mod servers;
mod trial;

pub(crate) use cleanup::left_over;
pub(crate) use lock::table as lock_table;
pub(crate) use objects::Objects;
pub(crate) use rules::feature::Feature;
pub(crate) use rules::report::Report;
pub(crate) use rules::verdict::{Conclusion, Tried, Verdict};
pub(crate) use servers::Servers;
pub(crate) use trial::Bench;

use crate::environment::kube_now;
use lock::Lock;
use rules::verdict::Step;
use std::cell::OnceCell;
use std::time::Instant;
use strum::VariantArray;
use trial::Trial;

/// What a run tells while it works.
pub(crate) enum Event<'a> {
    /// It waits to see whether an earlier run is still alive.
    Waiting,
    Tried(&'a Tried),
}

/// Fails only if the run does not get the lock, or loses it.
pub(crate) async fn run(bench: &Bench, features: &[Feature], tell: impl Fn(Event<'_>)) -> Step<Report> {
    let Bench { servers, objects, .. } = bench;
    let (start_time, begun, told) = (kube_now(), Instant::now(), OnceCell::new());
    let wait = async || {
        told.get_or_init(|| tell(Event::Waiting));
        bench.pause().await
    };
    let lock = Lock::take(servers, objects, wait).await?;
    let mut run =
        Run { bench, lock: &lock, operation: OnceCell::new(), results: Vec::new(), leftovers: Vec::new() };
    tokio::select! {
        biased;
        lost = lock.keep() => return Err(lost),
        () = Box::pin(run.try_each(features, &tell)) => {}
    }
    let Run { operation, results, leftovers, .. } = run;
    let shown =
        |(feature, why): (Feature, Verdict)| format!("{}: {}", feature.target(), why.details().join("; "));
    let mut leftovers = Vec::from_iter(leftovers.into_iter().map(shown));
    // The lock's table tells the next run in which namespaces objects are left.
    if !leftovers.is_empty() {
        leftovers.push(format!("{}: it stays until a run has removed the rest", lock_table()));
    } else if let Err(why) = lock.release().await {
        leftovers.push(format!("{}: {}", lock_table(), why.details().join("; ")));
    }
    Ok(Report {
        result: Conclusion::of(&results, leftovers.is_empty()),
        start_time,
        seconds: begun.elapsed().as_secs(),
        features: results,
        leftovers,
        environment: environment::read(servers, objects, operation.get()).await,
    })
}

struct Run<'a> {
    bench: &'a Bench,
    lock: &'a Lock<'a>,
    operation: OnceCell<String>,
    results: Vec<Tried>,
    /// These features have objects or tables that could not be removed.
    leftovers: Vec<(Feature, Verdict)>,
}

impl Run<'_> {
    async fn try_each(&mut self, features: &[Feature], tell: impl Fn(Event<'_>)) {
        for feature in Feature::VARIANTS {
            self.clean_up(*feature).await;
        }
        for feature in features.iter().copied() {
            let begun = Instant::now();
            let verdict = self.try_one(feature).await.err().unwrap_or(Verdict::Passed);
            let tried = Tried { feature, verdict, seconds: begun.elapsed().as_secs() };
            tell(Event::Tried(&tried));
            self.results.push(tried);
        }
    }

    async fn try_one(&mut self, feature: Feature) -> Step {
        let bench = self.bench;
        bench.goes_on()?;
        if self.leftovers.iter().any(|(of, _)| *of == feature) {
            return Err(Verdict::unknown("what an earlier run has left could not be removed"));
        }
        let trial = Trial {
            bench,
            servers: &bench.servers,
            feature,
            target: feature.target(),
            operation: &self.operation,
        };
        let tried = features::try_one(&trial).await;
        self.clean_up(feature).await;
        tried
    }

    async fn clean_up(&mut self, feature: Feature) {
        if let Err(why) = cleanup::remove(self.bench, feature, &self.lock.namespaces).await {
            self.leftovers.push((feature, why));
        }
    }
}
