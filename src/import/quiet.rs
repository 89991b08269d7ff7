//! Finds the rows that are still on their way into tables, on any replica, and waits for those of the source.

use super::Result;
use super::endpoint::{Endpoint, Named, POLL_MS};
use super::rules::object::Object;
use super::rules::writers::{Statement, how_to_stop};
use crate::author::Error::Refused;
use crate::wait::Wait;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::quoting::literal;
use std::collections::BTreeSet;
use std::time::Duration;

/// Returns once the server of the URL has every row of these tables, and nothing more is coming. It does not wait for merges.
pub(super) async fn wait(
    source: &Endpoint,
    tables: &BTreeSet<String>,
    limit: Duration,
    tell: &dyn Fn(&str),
) -> Result<()> {
    let (mut wait, mut clear_looks, mut has_told) = (Wait::every_ms(POLL_MS), 0, false);
    let late = |what: &str| {
        Refused(format!(
            "the source is still being written to after {} s: {what}. Stop its writers and run the command again, or allow more time with --wait",
            limit.as_secs()
        ))
    };
    // Rows can pass from one place to the next between two reads, so one look is not enough.
    while clear_looks < 2 {
        let pending = Vec::from_iter(pending(source, tables).await?).join("; ");
        if pending.is_empty() {
            clear_looks += 1;
            continue;
        }
        if wait.elapsed() > limit {
            return Err(late(&pending));
        }
        if !std::mem::replace(&mut has_told, true) {
            tell(&format!("Waiting for the source: {pending}."));
        }
        clear_looks = 0;
        wait.pause().await;
    }
    let behind = source
        .fetched(&source.own, tables, limit.saturating_sub(wait.elapsed()).max(Duration::from_secs(2)))
        .await?;
    behind.map_or(Ok(()), |it| {
        Err(late(&format!(
            "{} has not fetched all rows of {}, as system.replication_queue shows",
            it.host, it.table
        )))
    })
}

/// Says what is on its way.
pub(super) async fn pending(source: &Endpoint, tables: &BTreeSet<String>) -> Result<BTreeSet<String>> {
    let (objects, database) = (source.objects().await?, &source.database);
    let inlets = objects.inlets(database, tables);
    let among = source.among(BTreeSet::from_iter(inlets.iter().map(|it| &it.name)));
    let names = async |select: String| -> Result<BTreeSet<String>> {
        Ok(source.all.ask::<Named>(&select).await?.into_values().flatten().map(|it| it.name).collect())
    };
    let mut pending = writes(source, &inlets).await?;
    let mut places = vec![("mutations WHERE NOT is_done AND", "has an unfinished mutation")];
    if inlets.iter().any(|it| it.engine.is_distributed()) {
        places.push((
            "distribution_queue WHERE data_files > 0 AND",
            "has rows in its queue, which SYSTEM FLUSH DISTRIBUTED sends",
        ));
    }
    for (place, what) in places {
        let found = names(format!("SELECT DISTINCT table AS name FROM system.{place} {among}")).await?;
        pending.extend(found.iter().map(|name| format!("{name} {what}")));
    }
    let buffers = inlets.iter().filter(|it| it.engine.is_buffer() && it.stored_bytes > 0);
    pending.extend(
        buffers.map(|it| format!("{} has rows in its buffer, which OPTIMIZE TABLE writes out", it.name)),
    );
    let mut refreshing = BTreeSet::new();
    if inlets.iter().any(|it| it.is_refreshed()) {
        let database = literal(database);
        refreshing = names(format!("SELECT view AS name FROM system.view_refreshes WHERE database = {database} AND status != 'Disabled'")).await?;
    }
    let is_stopped = |it: &Object| it.is_refreshed() && !refreshing.contains(&it.name);
    pending.extend(inlets.iter().filter(|it| !is_stopped(it)).filter_map(|it| how_to_stop(it)));
    Ok(pending)
}

/// Says which writes to these objects have begun, and not ended.
pub(super) async fn writes(endpoint: &Endpoint, inlets: &[&Object]) -> Result<BTreeSet<String>> {
    let among = endpoint.among(BTreeSet::from_iter(inlets.iter().map(|it| &it.name)));
    // An asynchronous insert leaves its queue to become a statement, so the queue is read first.
    let select = format!("SELECT DISTINCT table AS name FROM system.asynchronous_inserts WHERE {among}");
    let queued = endpoint.all.ask::<Named>(&select).await?.into_values().flatten();
    let mut writes = BTreeSet::from_iter(queued.map(|it| format!("{} has asynchronous inserts", it.name)));
    for statement in endpoint.all.ask::<Statement>(Statement::SELECT).await?.values().flatten() {
        let named = inlets.iter().find(|it| statement.names(&endpoint.database, &it.name));
        writes.extend(named.map(|it| format!("the query {} writes to {}", statement.query_id, it.name)));
    }
    Ok(writes)
}
