//! Many publications at once, against the same statements by hand, table after table.

use std::time::{Duration, Instant};

use futures::stream::{self, StreamExt, TryStreamExt};
use publication_e2e::error::Error;
use publication_e2e::kubernetes::Kind;
use publication_e2e::{Environment, Result};

use crate::bed::{self, DATABASE, ROWS, SPACE, cpu_ms, servers_cpu_ms};
use crate::figures::{Figure, ms};
use crate::hand::{by_hand, queries};
use crate::idle::memory;

const AT_ONCE: usize = 8;
const ENDS_WITHIN: Duration = Duration::from_secs(600);

pub async fn measure() -> Result<Vec<Figure>> {
    let mut env = bed::start_dropping("crowd", 2, false).await?;
    bed::as_after_init(&env).await?;
    let count = bed::chosen("BENCH_TABLES", bed::sized(200, 5))?;
    let targets = Vec::from_iter((0..count).map(|number| format!("t{number:03}")));
    each(&targets, async |target| env.cluster.table_with_rows(DATABASE, target, ROWS, 0).await).await?;

    each(&targets, async |target| bed::candidate(&env, target, 1).await.map(drop)).await?;
    let mut hand = Duration::ZERO;
    for target in &targets {
        hand += by_hand(&env, target, &bed::publication(target, 1).candidate).await?;
    }

    each(&targets, async |target| bed::candidate(&env, target, 2).await.map(drop)).await?;
    let pid = env.operator(0)?.process().pid();
    let (sent, keeper) = (queries(&env).await?, env.keeper_requests().await?);
    let (cpu, servers, begun) = (cpu_ms(pid)?, servers_cpu_ms(&env)?, Instant::now());
    let create = async |target: &str| {
        env.control_plane
            .create(Kind::Publication, SPACE, bed::publication(target, 2).manifest())
            .await
            .map(drop)
    };
    each(&targets, create).await?;
    for target in &targets {
        succeeds(&env, &bed::publication(target, 2).name).await?;
    }
    let (took, cpu, servers) = (begun.elapsed(), cpu_ms(pid)? - cpu, servers_cpu_ms(&env)? - servers);
    let (keeper, sent) = (env.keeper_requests().await? - keeper, queries(&env).await? - sent);
    let count = count as f64;
    Ok(vec![
        Figure::new(format!("{count} publications at once"), "ms", ms(took))
            .against(ms(hand))
            .goal_times(1.5),
        Figure::new("queries for each", "count", sent as f64 / count).goal(20.0),
        Figure::new("the operator's processor time for each", "ms", cpu / count),
        Figure::new("the servers' processor time for each", "ms", servers / count),
        Figure::new("Keeper requests for each", "count", keeper as f64 / count),
        Figure::new("the operator's peak memory", "MiB", memory(pid, "VmHWM:")?),
    ])
}

async fn each(targets: &[String], work: impl AsyncFn(&str) -> Result<()>) -> Result<()> {
    stream::iter(targets).map(|target| work(target)).buffered(AT_ONCE).try_collect().await
}

async fn succeeds(env: &Environment, name: &str) -> Result<()> {
    let ended = |object: &serde_json::Value| {
        object["status"]["outcome"].is_string().then(|| object["status"].clone())
    };
    let status = env.wait_for(Kind::Publication, SPACE, name, ENDS_WITHIN, "an outcome", ended).await?;
    if status["outcome"] == "Succeeded" { Ok(()) } else { Err(Error::other(name, &status["error"])) }
}
