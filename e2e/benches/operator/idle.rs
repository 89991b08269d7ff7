//! 10,000 finished publications: what the operator costs while nothing is to be done, and after a restart.

use std::time::{Duration, Instant};

use futures::stream::{self, StreamExt, TryStreamExt};
use publication_e2e::error::{Context, Error};
use publication_e2e::kubernetes::Kind;
use publication_e2e::proxy::FaultProxy;
use publication_e2e::{Environment, Result};
use serde_json::{Value, json};

use crate::bed::{self, DATABASE, ROWS, SPACE};
use crate::figures::{Figure, ms};

const AT_ONCE: usize = 32;
const WITHIN: Duration = Duration::from_secs(60);
const TARGET: &str = "orders";

pub async fn measure() -> Result<Vec<Figure>> {
    let mut env = bed::start_dropping("idle", 2, true).await?;
    env.cluster.table_with_rows(DATABASE, TARGET, ROWS, 0).await?;
    bed::candidate(&env, TARGET, 0).await?;
    let first = bed::publication(TARGET, 0);
    bed::publish(&env, &first).await?;
    let free = |o: &Value| o["metadata"]["finalizers"].as_array().is_none_or(Vec::is_empty).then_some(());
    env.wait_for(Kind::Publication, SPACE, &first.name, WITHIN, "no finalizer", free).await?;
    // Ended before the others come, so that it meets all of them as a restart does.
    env.operator(0)?.kill9().await?;
    let status = env.publication(SPACE, &first.name).await?["status"].take();
    let copies = stream::iter(1..bed::sized(10_000, 20)).map(|number| finished(&env, number, &status));
    copies.buffer_unordered(AT_ONCE).try_collect::<Vec<()>>().await?;
    env.proxies.iter().for_each(FaultProxy::clear_log);
    let calls_before = writes(&env)?;

    let begun = Instant::now();
    env.operator(0)?.restart().await?;
    let ready = begun.elapsed();
    // What a figure is taken over, not a wait for something.
    tokio::time::sleep(Duration::from_secs(bed::sized(30, 1) as u64)).await;
    let pid = env.operator(0)?.process().pid();
    Ok(vec![
        Figure::new("10,000 objects: restart to ready", "ms", ms(ready)),
        Figure::new("10,000 objects: memory, steady", "MiB", memory(pid, "VmRSS:")?).goal(48.0),
        Figure::new("10,000 objects: memory, peak of a restart", "MiB", memory(pid, "VmHWM:")?).goal(110.0),
        Figure::new("10,000 objects: requests to ClickHouse", "count", asked(&env) as f64).goal(0.0),
        Figure::new("10,000 objects: writes of objects", "count", (writes(&env)? - calls_before) as f64)
            .goal(0.0),
    ])
}

/// An object with the status of one that has Succeeded.
async fn finished(env: &Environment, number: usize, status: &Value) -> Result<()> {
    let publication = bed::publication(TARGET, number);
    env.control_plane.create(Kind::Publication, SPACE, publication.manifest()).await?;
    let patch = kube::api::Patch::Merge(json!({ "status": status }));
    let api = env.control_plane.api(Kind::Publication, SPACE);
    api.patch_status(&publication.name, &Default::default(), &patch).await.context("status").map(|_| ())
}

/// For a publication; the PublicationCluster is looked after as ever.
fn asked(env: &Environment) -> usize {
    env.records().iter().filter(|record| record.statement.text.contains(TARGET)).count()
}

/// The operator's, of publications.
fn writes(env: &Environment) -> Result<usize> {
    let user = env.operator_user();
    let calls = env.control_plane.api_calls()?;
    let written = calls.iter().filter(|call| {
        call.user == user
            && call.resource == "clusterpublications"
            && matches!(call.verb.as_str(), "create" | "update" | "patch" | "delete")
    });
    Ok(written.count())
}

pub fn memory(pid: i32, field: &str) -> Result<f64> {
    let what = format!("/proc/{pid}/status");
    let text = std::fs::read_to_string(&what).map_err(|error| Error::other(&what, error))?;
    let line = text.lines().find_map(|line| line.strip_prefix(field)).context(field.to_owned())?;
    let kib: f64 = line.trim().trim_end_matches(" kB").parse().context(field.to_owned())?;
    Ok(kib / 1024.0)
}
