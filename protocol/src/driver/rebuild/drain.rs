//! Waits for the writes that are under way. ClickHouse checks the pause only when one starts (Y-4).

use super::failure::done;
use super::port::{Statement, Statements, Tables};
use super::run::Run;
use super::stop::{POLL_MS, Step, waits, within};
use super::survey::{Background, Survey};
use crate::admission::activity::{ActivityAnswer, Drain, Write, Writer, under_way};
use crate::driver::ports::Catalog;
use crate::observation::rebuild::{Server, Table};
use crate::observation::unread::read_failures;
use crate::sql::engine::EngineName;
use crate::sql::parse::TableName;
use crate::types::rule::Rule;

const POLL_MS_MAX: u64 = 200;

/// The writers of the target, without the background writes that the caller does not wait for.
pub(super) fn writers<'a>(
    run: &Run<'_, impl Tables>,
    activity: &'a ActivityAnswer,
    background: &Background,
) -> Step<Vec<Writer<'a>>> {
    let mut all = under_way(run.record.written_table(), activity)?;
    all.retain(|it| match it.write {
        Write::Background(write) if write.is_kafka => background.consumers.contains(&write.table),
        Write::Background(_) => background.has_buffer,
        Write::Query(_) | Write::Queued(_) => true,
    });
    Ok(all)
}

/// Returns when the writes that are running now have ended.
pub(super) async fn drain(run: &Run<'_, impl Tables>, background: &Background) -> Step<()> {
    let (mut drain, mut poll_ms) = (Drain::default(), POLL_MS);
    loop {
        let activity = run.port.catalog().running_writes().await;
        let running = writers(run, &activity, background)?
            .into_iter()
            .filter(|it| !matches!(it.write, Write::Queued(_)));
        if drain.look(running).is_empty() {
            return Ok(());
        }
        run.port.sleep(poll_ms).await;
        poll_ms = POLL_MS_MAX.min(poll_ms + POLL_MS);
    }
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

/// Drains for no longer than a pause may last, and says how long it took.
pub(super) async fn time_the_drain(run: &Run<'_, impl Statements>, background: &Background) -> Step<u64> {
    let begun_ms = run.now_ms();
    let too_long = if background.consumers.is_empty() {
        "waiting for a long insert into the target"
    } else {
        "an insert or the cycle of a Kafka consumer lasts longer than a pause may; if that lasts, raise maxPauseSeconds (--max-pause) above the flush interval"
    };
    let drained = within(run.port, run.request.max_pause_ms, drain(run, background)).await;
    drained.ok_or_else(|| waits(Rule::Y4, too_long))??;
    Ok(run.now_ms() - begun_ms)
}
