//! Waits for the writes that are under way. ClickHouse checks the pause only when one starts (Y-4).

use super::failure::done;
use super::port::{Background, Statement, Statements, Tables, Writes};
use super::run::Run;
use super::stop::{POLL_MS, Step, waits};
use super::survey::Survey;
use crate::admission::activity::Inlets;
use crate::driver::ports::Catalog;
use crate::observation::rebuild::{Server, SnapshotRequest, Table};
use crate::observation::unread::read_failures;
use crate::sql::engine::EngineName;
use crate::sql::parse::TableName;
use crate::types::rule::Rule;

const POLL_MS_MAX: u64 = 200;

/// The running writes that can add rows to the target.
async fn writes(run: &Run<'_, impl Tables>, background: &Background) -> Step<Writes> {
    Ok(read(run, background).await?.running)
}

/// The same, with the asynchronous inserts into the target that wait for their flush.
pub(super) async fn writes_and_queued_inserts(
    run: &Run<'_, impl Tables>,
    background: &Background,
) -> Step<Writes> {
    let UnderWay { running, queued } = read(run, background).await?;
    Ok(&running | &queued)
}

struct UnderWay {
    running: Writes,
    queued: Writes,
}

async fn read(run: &Run<'_, impl Tables>, background: &Background) -> Step<UnderWay> {
    let mut all = UnderWay { running: run.port.background_writes(background).await?, queued: Writes::new() };
    let activity = run.port.catalog().activity().await;
    read_failures(&activity.failures).map_or(Ok(()), Err)?;
    let inlets = Inlets::of(SnapshotRequest::of(&run.record.names).target, &activity.replicas);
    for replica in &activity.replicas {
        let inserts = replica.queries.iter().filter(|query| inlets.entered_by(query).is_some());
        all.running.extend(inserts.map(|query| (replica.server_uuid.clone(), query.id.clone())));
        let queued = replica.queued.iter().filter(|insert| inlets.is_end(&insert.table));
        all.queued.extend(queued.map(|insert| (replica.server_uuid.clone(), insert.id.clone())));
    }
    Ok(all)
}

/// Returns when those that are running now have ended.
pub(super) async fn drain(run: &Run<'_, impl Tables>, background: &Background) -> Step<()> {
    let mut running = writes(run, background).await?;
    let mut poll_ms = POLL_MS;
    while !running.is_empty() {
        run.port.sleep(poll_ms).await;
        poll_ms = POLL_MS_MAX.min(poll_ms + POLL_MS);
        running = &running & &writes(run, background).await?;
    }
    Ok(())
}

/// A result that is still queued at the switch would reach the new table, which has it already. The sources must be paused (Y-12).
pub(super) async fn deliver_results(run: &mut Run<'_, impl Statements>, survey: &Survey) -> Step<()> {
    let queues = Vec::from_iter(survey.flow.origin.routes().iter().filter_map(|it| it.through.as_ref()));
    if queues.is_empty() {
        return Ok(());
    }
    send_queued_inserts(run, survey).await?;
    let activity = run.port.catalog().activity().await;
    read_failures(&activity.failures).map_or(Ok(()), Err)?;
    match activity.replicas.iter().flat_map(|it| &it.holding).find(|it| queues.contains(it)) {
        Some(queue) => {
            Err(waits(Rule::Y12, format!("{} has not sent all queued inserts", queue.table)).into())
        }
        None => Ok(()),
    }
}

/// Flushes the Distributed tables of a backfill's views, and all that lead to the target of a rebalance.
/// An insert that was queued before the shards changed would reach the wrong one after the switch (Y-14).
pub(super) async fn send_queued_inserts(run: &mut Run<'_, impl Statements>, survey: &Survey) -> Step<()> {
    let is_due = |name: &TableName| {
        (survey.flow.destination.crosses_shards() && survey.holding.contains(name))
            || survey.flow.origin.routes().iter().any(|it| it.through.as_ref() == Some(name))
    };
    let mut queues = Vec::new();
    for server in &survey.snapshot.servers {
        let is_queue = |it: &&Table| it.engine.is_distributed() && is_due(&it.name);
        queues.extend(server.tables.iter().filter(is_queue).map(|table| (server, &table.name)));
    }
    if queues.is_empty() {
        return Ok(());
    }
    run.save().await?;
    let flush = |(server, name): &(&Server, &TableName)| {
        run.journal.order(&server.uuid, Statement::Flush((*name).clone()))
    };
    let outcomes = run.journal.send(queues.iter().map(flush).collect()).await?;
    for ((server, name), outcome) in queues.iter().zip(outcomes) {
        done(&format!("SYSTEM FLUSH DISTRIBUTED {}", name.table), &server.label, outcome)?;
    }
    Ok(())
}
