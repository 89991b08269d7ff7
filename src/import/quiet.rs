//! Finds the rows that are still on their way into tables, on any replica, and waits for those of the source.

use super::Result;
use super::endpoint::{Endpoint, POLL_MS};
use super::fetches::Patience;
use super::rules::object::Object;
use super::rules::writers::{Inlets, Statement, hidden};
use super::source::Source;
use crate::author::Error::Refused;
use crate::wait::Wait;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::quoting::literal;
use std::collections::BTreeSet;

/// Returns once the servers that are read have every row of these tables, and nothing more is coming. It does not wait for merges.
pub(super) async fn wait(source: &Source, tables: &BTreeSet<String>, patience: Patience<'_>) -> Result<()> {
    let Patience { limit, tell } = patience;
    let (mut wait, mut clear_looks, mut has_told) = (Wait::every_ms(POLL_MS), 0, false);
    let late = |what: &str| {
        Refused(format!(
            "the source is still being written to after {} s: {what}. Stop its writers and run the command again, or allow more time with --wait",
            limit.as_secs()
        ))
    };
    // Rows can pass from one place to the next between two reads, so one look is not enough.
    while clear_looks < 2 {
        let pending = Vec::from_iter(pending(&source.endpoint, tables).await?).join("; ");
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
    source.behind(tables, patience).await?.map_or(Ok(()), |why| Err(Refused(why)))
}

/// Says what would keep [`wait`] from ending even when all writers have stopped.
pub(super) async fn stuck(
    source: &Source,
    tables: &BTreeSet<String>,
    patience: Patience<'_>,
) -> Result<Vec<String>> {
    let (behind, source) = (source.behind(tables, patience).await?, &source.endpoint);
    let (objects, outside) = (source.objects().await?, source.outside_forwarders().await?);
    let inlets = Inlets::of(objects.everywhere().chain(&outside), &source.database, tables);
    let own = inlets.objects.iter().filter(|inlet| inlet.database == source.database);
    let among = source.among(BTreeSet::from_iter(own.map(|inlet| &inlet.name)));
    // The reason of a failure may quote a row.
    let failing = format!(
        "SELECT concat(mutation_id, ' of ', table) AS name FROM system.mutations WHERE NOT is_done AND latest_fail_reason != '' AND {among}"
    );
    let mut stuck = Vec::from_iter(source.names_anywhere(&failing).await?.iter().map(|mutation| {
        format!("on the source, the mutation {mutation} keeps failing, as system.mutations shows. End it with KILL MUTATION, or remove its cause")
    }));
    stuck.extend(BTreeSet::from_iter(hidden(&outside)).iter().map(|why| format!("on the source, {why}")));
    if inlets.objects.iter().any(|inlet| inlet.engine.is_distributed()) {
        let blocked = inlets.select(
            "distribution_queue",
            "table",
            "data_files > 0 AND (is_blocked OR error_count > 0)",
        );
        stuck.extend(source.names_anywhere(&blocked).await?.iter().map(|name| {
            format!("on the source, {name} cannot send the rows in its queue, as system.distribution_queue shows. Remove that cause")
        }));
    }
    stuck.extend(
        behind.map(|why| {
            format!("on the source, {why}. Remove that cause, or give --from-url another replica")
        }),
    );
    Ok(stuck)
}

/// Waits for the mutations that have begun by now, so that the writers need not.
pub(super) async fn await_mutations(
    source: &Endpoint,
    tables: &BTreeSet<String>,
    patience: Patience<'_>,
) -> Result<()> {
    let (mut wait, first) = (Wait::every_ms(POLL_MS), mutations(source, tables).await?);
    if let Some(mutation) = first.first() {
        (patience.tell)(&format!("Waiting for the source's mutation {mutation}."));
        while let Some(left) = mutations(source, tables).await?.intersection(&first).next() {
            if wait.times_out(patience.limit).await {
                return Err(Refused(format!(
                    "on the source, the mutation {left} has not ended after {} s, and the writers would have to wait for it. \
                     Run the command again when system.mutations shows it as done, or allow more time with --wait",
                    patience.limit.as_secs()
                )));
            }
        }
    }
    Ok(())
}

/// Names the unfinished mutations of these tables.
pub(super) async fn mutations(source: &Endpoint, tables: &BTreeSet<String>) -> Result<BTreeSet<String>> {
    let among = source.among(tables);
    let select = format!(
        "SELECT concat(mutation_id, ' of ', table) AS name FROM system.mutations WHERE NOT is_done AND {among}"
    );
    source.names_anywhere(&select).await
}

/// Says what is on its way.
pub(super) async fn pending(source: &Endpoint, tables: &BTreeSet<String>) -> Result<BTreeSet<String>> {
    let (objects, outside) = (source.objects().await?, source.outside_forwarders().await?);
    let inlets = Inlets::of(objects.everywhere().chain(&outside), &source.database, tables);
    let mut pending = BTreeSet::from_iter(writes(source, &inlets).await?.into_iter().map(|it| it.what));
    pending.extend(hidden(&outside));
    let own_mutations = format!("NOT is_done AND database = {}", literal(&source.database));
    let mut places = vec![("mutations", own_mutations.as_str(), "has an unfinished mutation")];
    if inlets.objects.iter().any(|inlet| inlet.engine.is_distributed()) {
        places.push((
            "distribution_queue",
            "data_files > 0",
            "has rows in its queue, which SYSTEM FLUSH DISTRIBUTED sends",
        ));
    }
    for (place, condition, what) in places {
        let found = source.names_anywhere(&inlets.select(place, "table", condition)).await?;
        pending.extend(found.iter().map(|name| format!("{name} {what}")));
    }
    let buffers = inlets.objects.iter().filter(|inlet| inlet.engine.is_buffer() && inlet.stored_bytes > 0);
    pending.extend(buffers.map(|buffer| {
        format!("{} has rows in its buffer, which OPTIMIZE TABLE writes out", inlets.shown(buffer))
    }));
    let mut refreshing = BTreeSet::new();
    if inlets.objects.iter().any(|inlet| inlet.is_refreshed()) {
        refreshing =
            source.names_anywhere(&inlets.select("view_refreshes", "view", "status != 'Disabled'")).await?;
    }
    let is_stopped = |inlet: &Object| inlet.is_refreshed() && !refreshing.contains(&inlets.shown(inlet));
    pending.extend(
        inlets
            .objects
            .iter()
            .filter(|inlet| !is_stopped(inlet))
            .filter_map(|inlet| inlets.how_to_stop(inlet)),
    );
    Ok(pending)
}

/// A write that has begun, and not ended.
pub(super) struct Write {
    pub inlet: String,
    pub what: String,
}

pub(super) async fn writes(endpoint: &Endpoint, inlets: &Inlets<'_>) -> Result<Vec<Write>> {
    // An asynchronous insert leaves its queue to become a statement, so the queue is read first.
    let select = inlets.select("asynchronous_inserts", "table", "1");
    let queued = endpoint.names_anywhere(&select).await?.into_iter();
    let mut writes = Vec::from_iter(
        queued.map(|inlet| Write { what: format!("{inlet} has asynchronous inserts"), inlet }),
    );
    for statement in endpoint.all.ask::<Statement>(Statement::SELECT).await?.values().flatten() {
        let written =
            BTreeSet::from_iter(statement.written(&inlets.objects).iter().map(|inlet| inlets.shown(inlet)));
        writes.extend(written.into_iter().map(|inlet| Write {
            what: format!("the query {} writes to {inlet}", statement.query_id),
            inlet,
        }));
    }
    Ok(writes)
}
