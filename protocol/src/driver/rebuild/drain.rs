//! Y-4: waits for the writes that are under way. ClickHouse checks the pause only when one starts.

use super::failure::done;
use super::site::{Background, Site, Statement, Writes};
use super::survey::Survey;
use super::{POLL_MS, Run, Step};
use crate::admission::activity::Inlets;
use crate::observation::rebuild::{LookAsk, Table};
use crate::observation::unread::read_failures;
use crate::types::finding::Finding;
use crate::types::identity::Names;

const POLL_MS_MAX: u64 = 200;

/// The running writes that can add rows to the target.
pub(super) async fn writes(
    site: &impl Site,
    names: &Names,
    background: &Background,
) -> Result<Writes, Finding> {
    let mut all = site.background_writes(background).await?;
    let activity = site.activity().await;
    read_failures(&activity.failures).map_or(Ok(()), Err)?;
    let inlets = Inlets::of(LookAsk::of(names).target, &activity.members);
    for member in &activity.members {
        let inserts = member.queries.iter().filter(|query| inlets.entered_by(query).is_some());
        all.extend(inserts.map(|query| (member.server_uuid.clone(), query.id.clone())));
    }
    Ok(all)
}

/// Returns when those that are running now have ended.
pub(super) async fn drain(site: &impl Site, names: &Names, background: &Background) -> Result<(), Finding> {
    let mut running = writes(site, names, background).await?;
    let mut poll_ms = POLL_MS;
    while !running.is_empty() {
        site.sleep(poll_ms).await;
        poll_ms = POLL_MS_MAX.min(poll_ms + POLL_MS);
        running = &running & &writes(site, names, background).await?;
    }
    Ok(())
}

/// Y-14: an insert that was queued before the shards changed would reach the wrong one after the switch.
pub(super) async fn send_queued_inserts<S: Site>(run: &mut Run<'_, S>, survey: &Survey) -> Step<()> {
    let mut queues = Vec::new();
    for server in survey.look.servers.iter().filter(|_| survey.rebalance.is_some()) {
        let is_queue = |it: &&Table| it.engine == "Distributed" && survey.holding.contains(&it.name);
        queues.extend(server.tables.iter().filter(is_queue).map(|table| (server, &table.name)));
    }
    if queues.is_empty() {
        return Ok(());
    }
    run.save().await?;
    let flushes = queues
        .iter()
        .map(|(server, name)| {
            (server.uuid.clone(), run.journal.query_id(), Statement::Flush((*name).clone()))
        })
        .collect();
    let outcomes = run.journal.send(flushes).await?;
    for ((server, name), outcome) in queues.iter().zip(outcomes) {
        done(&format!("SYSTEM FLUSH DISTRIBUTED {}", name.table), &server.label, outcome)?;
    }
    Ok(())
}
