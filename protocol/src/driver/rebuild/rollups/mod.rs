//! Computes the rollups that follow a publication, each into a candidate of its own. A set then publishes them. Section Z.
//!
//! Nothing here changes a table that a reader uses, and no job goes on with the work of another: it first drops what the one
//! before it has left. So dropping the future is as safe as a crash.

mod candidates;
mod comparison;
mod fill;
mod plan;
mod reads;

pub use candidates::discard;
pub use plan::preview;
pub(super) use reads::{Failed, Reads};

use super::pair::sync;
use super::port::{RollupRows, Rows, Statements, Tables};
use super::stop::POLL_MS;
use crate::admission::activity::{Drain, Write, under_way};
use crate::admission::rollups::{Binding, Computed, Content, Filled, Job, shown};
use crate::driver::intent::invariant;
use crate::driver::ports::Catalog;
use crate::observation::rebuild::{SnapshotRequest, TableSnapshot};
use crate::rebuild::rollup::Change;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use fill::Filler;
use plan::{Plan, Task};
use std::collections::BTreeSet;

const POLL_MS_MAX: u64 = 1_000;

/// All that a job needs.
pub trait RollupPorts: Statements + Rows + RollupRows {}
impl<P: Statements + Rows + RollupRows> RollupPorts for P {}

/// Runs a job. `tell` gets the step that begins, for the status. If it fails, it drops its candidates as far as the servers answer.
pub async fn compute(
    port: &impl RollupPorts,
    job: &Job,
    tell: &(impl Fn(String) + Sync),
) -> Result<Computed, Finding> {
    let cluster = &job.tables.first().ok_or_else(invariant)?.names.cluster;
    let own = job.rollups.iter().map(|names| (names.target_name(), names.candidate.clone()));
    let (rollups, candidates): (BTreeSet<_>, BTreeSet<_>) = job.earlier.iter().cloned().chain(own).unzip();
    let rollups = Vec::from_iter(rollups);
    let discard_them = || discard(port, (job.root, cluster), &job.owner.uid, &rollups, Some(&candidates));
    discard_them().await?;
    let result = Box::pin(attempt(port, job, tell)).await;
    if result.is_err() {
        _ = discard_them().await;
    }
    result
}

async fn attempt(
    port: &impl RollupPorts,
    job: &Job,
    tell: &(impl Fn(String) + Sync),
) -> Result<Computed, Finding> {
    let Plan { tasks, named } = Plan::of(port, job).await?;
    let mut changes = Vec::from_iter(job.tables.iter().map(|table| Change {
        table: table.names.target_name(),
        replacement: table.names.beside(&table.present_name),
        partitions: table.partitions.clone(),
        bounds: Vec::new(),
    }));
    let surveyed = || tasks.iter().filter_map(Task::surveyed).chain(&named);
    let mut read = BTreeSet::from_iter(surveyed().map(|one| one.rollup.table().name.clone()));
    let written = read.clone();
    read.extend(
        surveyed().flat_map(|one| &one.routes).flat_map(|route| [route.view.clone(), route.source.clone()]),
    );
    if !read.is_empty() {
        read.extend(changes.iter().flat_map(|change| [change.table.clone(), change.replacement.clone()]));
    }

    // X-6 refuses a rollup that is written to after its candidate was created. What was written before must be read (Z-5).
    let computed =
        Vec::from_iter(job.rollups.iter().zip(&tasks).filter(|(_, task)| task.surveyed().is_some()));
    candidates::create(port, job, &Vec::from_iter(computed.iter().map(|(names, _)| *names))).await?;
    tell("waiting for the running inserts".to_owned());
    settle(port, &written, &read).await?;
    let before = snapshot(port, &read).await?;

    let mut rollups = Vec::new();
    for (at, (names, task)) in job.rollups.iter().zip(&tasks).enumerate() {
        let name = names.target_name();
        let (change, content) = match task {
            Task::Restore(kept) => {
                let (replacement, partitions) = (names.beside(&kept.name), kept.partitions.clone());
                (
                    Some(Change { table: name, replacement, partitions, bounds: Vec::new() }),
                    Content::Restored(kept.operation),
                )
            }
            Task::Compute(surveyed) => {
                let tell =
                    |step: &str| tell(format!("{step} {} ({} of {})", shown(&name), at + 1, tasks.len()));
                let filler = Filler::new(port, job, surveyed, &changes, before.taken_ms());
                (filler.fill(names, &tell).await?, Content::Computed(0))
            }
        };
        let partitions = change.as_ref().map(|change| change.partitions.clone()).unwrap_or_default();
        let content = if change.is_some() { content } else { Content::Unchanged };
        rollups.push(Filled { names: names.clone(), partitions, content });
        changes.extend(change);
    }
    for surveyed in &named {
        Filler::new(port, job, surveyed, &changes, before.taken_ms()).check_covered().await?;
    }
    tell("waiting until every replica has the candidates".to_owned());
    candidates::finish(port, job, &mut rollups).await?;
    Ok(Computed {
        links: job.links.clone(),
        rollups,
        binding: Binding::of(job, &before, &Vec::from_iter(read)),
    })
}

/// Reads these tables and views on every server, with their parts.
async fn snapshot(port: &impl Tables, tables: &BTreeSet<TableName>) -> Result<TableSnapshot, Finding> {
    match SnapshotRequest::with_parts(tables.iter().cloned().collect()) {
        Some(request) => port.snapshot(&request).await.whole(),
        None => Ok(TableSnapshot::default()),
    }
}

/// Waits for the inserts that are on their way into the rollups, and then until every replica has all parts of the tables in `read`.
async fn settle(
    port: &impl Tables,
    rollups: &BTreeSet<TableName>,
    read: &BTreeSet<TableName>,
) -> Result<(), Finding> {
    let (mut drain, mut poll_ms) = (Drain::default(), POLL_MS);
    while !rollups.is_empty() {
        let activity = port.catalog().running_writes().await;
        let mut writers = Vec::new();
        for rollup in rollups {
            writers.extend(under_way(rollup.clone(), &activity)?);
        }
        writers.retain(|writer| !matches!(writer.write, Write::Queued(_)));
        if drain.look(writers).is_empty() {
            break;
        }
        port.sleep(poll_ms).await;
        poll_ms = POLL_MS_MAX.min(poll_ms * 2);
    }
    let names = Vec::from_iter(read.iter().cloned());
    sync(port, snapshot(port, read).await?.among(&names)).await
}
