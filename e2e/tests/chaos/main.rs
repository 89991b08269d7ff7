//! Chaos: 20 publications, sets, partitions and rollbacks on 4 targets, while operator, members and Keeper are killed and
//! paused, a member loses its disk, answers are cut, and objects are deleted and made anew. Seeded and bounded; judged from
//! ClickHouse and Keeper alone.
//!
//! `CHAOS_SEEDS=7` replays one seed, `CHAOS_SEEDS=1..40` runs many.

#![allow(clippy::unwrap_used, clippy::panic)] // the whole target is tests

mod judge;
mod storm;
mod work;

use judge::Ledger;
use libtest_mimic::Arguments;
use publication_e2e::cluster::{Lane, PUBLISHER};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::membership::Discovered;
use publication_e2e::{Environment, Error, Options, Result, trial};
use rand::SeedableRng;
use rand::rngs::StdRng;
use serde_json::json;
use std::time::{Duration, Instant};
use work::Work;

const SEEDS: std::ops::Range<u64> = 1..4;
/// Environments at once.
const AT_ONCE: usize = 3;
const SPACE: &str = "shop";
const DATABASE: &str = "shop";
const TARGETS: usize = 4;
const WORKS_PER_ROUND: usize = 5;
const ROUNDS: usize = 4;
/// Small, so that the waits of D-5 (this, and about 45 s) end within a round.
const STATEMENT_TIMEOUT_SECONDS: u32 = 1;
const READY_WITHIN: Duration = Duration::from_secs(60);

fn main() {
    let mut arguments = Arguments::from_args();
    arguments.test_threads = Some(AT_ONCE);
    let seeds: Vec<u64> = std::env::var("CHAOS_SEEDS").map_or_else(|_| SEEDS.collect(), |text| parse(&text));
    let trials = seeds
        .into_iter()
        .map(|seed| {
            trial::timed(Lane::V25_8.name(), &format!("seed_{seed}"), move || {
                let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
                runtime
                    .block_on(run(seed))
                    .map_err(|error| Error::other(format!("CHAOS_SEEDS={seed} make chaos"), error))
            })
        })
        .collect();
    libtest_mimic::run(&arguments, trials).exit();
}

/// `7`, or `1..40`.
fn parse(text: &str) -> Vec<u64> {
    match text.split_once("..") {
        Some((from, to)) => (from.parse().unwrap()..to.parse().unwrap()).collect(),
        None => vec![text.parse().unwrap()],
    }
}

// proves: C-3, C-4, C-6, C-7, C-8, C-12, D-3, D-5, G-1, G-2, G-3, G-5, K30, X-2
async fn run(seed: u64) -> Result<()> {
    let options = Options { name: format!("chaos-{seed}"), ..Options::default() };
    let mut env = Environment::start(options).await?;
    // A target can retain four tables on purpose here, which would block a publication without `retain`.
    env.drops_old_tables = true;
    env.apply_platform().await?;
    let cluster = Discovered::start(&env).await?;
    let mut patch = json!({"spec": cluster.spec});
    patch["spec"]["statementTimeoutSeconds"] = STATEMENT_TIMEOUT_SECONDS.into();
    env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &patch).await?;
    env.namespace(SPACE).await?;
    env.start_operator().await?;
    env.wait_cluster_ready(READY_WITHIN).await?;
    if let Err(error) = rounds(&mut env, &cluster, seed).await {
        let seen = env.diagnose().await;
        return Err(env.explain(&Error::other(error.to_string(), seen)));
    }
    Ok(())
}

async fn rounds(env: &mut Environment, cluster: &Discovered, seed: u64) -> Result<()> {
    let (mut rng, mut ledger, mut done) = (StdRng::seed_from_u64(seed), Ledger::new(), Vec::new());
    env.cluster.create_database(DATABASE).await?;
    for right in [
        &format!("ALTER DELETE, ALTER SETTINGS, SYSTEM SYNC REPLICA ON {DATABASE}.*"),
        "TABLE ENGINE ON ReplicatedMergeTree",
    ] {
        env.cluster.sql_everywhere(&format!("GRANT {right} TO {PUBLISHER}")).await?;
    }
    for target in (0..TARGETS).map(target) {
        Work::table(env, &target, 0, &[0, 1]).await?;
    }
    for round in 0..ROUNDS {
        let draw = |at| Work::draw(done.len() + at, &done, &mut rng);
        let mut open: Vec<Work> = (1..=WORKS_PER_ROUND).map(draw).collect();
        for work in &open {
            work.build(env).await?;
        }
        storm::faults(env, &mut rng)?;
        for work in &open {
            work.ask(env).await?;
        }
        let struck = storm::disrupt(env, &mut rng, &mut open).await?;
        storm::heal(env, cluster).await?;
        let healed = Instant::now();
        for work in &mut open {
            work.settle(env).await?;
        }
        let (seconds, ends) = (healed.elapsed().as_secs(), open.iter().map(|it| (it.effect, it.succeeded)));
        println!(
            "seed {seed}, round {round}: last outcome {seconds} s after {struck:?}: {:?}",
            Vec::from_iter(ends)
        );
        ledger.judge(env, &open).await?;
        done.append(&mut open);
    }
    Ok(())
}

fn target(at: usize) -> String {
    format!("t{at}")
}
