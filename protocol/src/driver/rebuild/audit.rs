//! Checks that the old table is still what the comparison has read, on every replica (Y-8).

use super::compare::{Batch, Comparer};
use super::copy::comparison_limit;
use super::failure::refused;
use super::pair::sync;
use super::port::{CountOf, Effort, Queries, RebuildPorts, Rows, Statements, Tables};
use super::query_log::{Doubt, hidden_changes};
use super::reader::Reader;
use super::run::Run;
use super::stop::{Step, Stop};
use crate::observation::mutation::Mutation;
use crate::observation::rebuild::{Both, Server, SnapshotRequest, Table, TableSnapshot};
use crate::rebuild::changes::expiry::with_expired_parts;
use crate::rebuild::chunks::chunk::{Chunk, left};
use crate::rebuild::chunks::threads;
use crate::rebuild::comparison::criteria::first_unexpired_hour;
use crate::rebuild::method::Method;
use crate::record::rebuild::{Ending, Group, Rebuild, Watermark};
use crate::types::finding::Severity;
use crate::types::identity::Names;
use std::collections::BTreeMap;

/// What has become of the old table in one group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Same,
    Changed,
    /// Its parts show no change, but a merge could hide one.
    AskTheLog,
}

/// Gives the record its ending.
pub(super) async fn audit(
    run: &mut Run<'_, impl RebuildPorts>,
    comparer: &mut Comparer,
    before: &TableSnapshot,
) -> Step<()> {
    let record = &run.record;
    let tables = old_tables(record, before);
    let parts_of = Vec::from_iter(tables.iter().map(|(_, table)| table.name.table.clone()));
    sync(run.port, tables).await?;
    let old_table = parts_of.first().cloned().unwrap_or_else(|| "the old table, which is gone,".to_owned());
    let ask = SnapshotRequest { parts_of, with_detached: true, ..SnapshotRequest::of(&record.names) };
    let snapshot = run.port.snapshot(&ask).await.whole()?;
    let tables = old_tables(record, &snapshot);
    let was_altered = tables.iter().any(|(_, table)| !record.designs.contains(&table.design()));
    let has_detached_parts = tables.iter().any(|(_, table)| table.detached_partition.is_some());
    let mut late_rows = (was_altered || has_detached_parts).then_some(0);
    let mut late_blocks = BTreeMap::new();
    let mut mutations = Vec::new();
    let mut asks_the_log = false;
    for (at, group) in record.groups.iter().enumerate() {
        let mut own = tables.clone();
        own.retain(|(server, table)| server.group_of(table) == group.tables.old);
        let verdict = judge(run, comparer, at, &own).await?;
        asks_the_log |= verdict == Verdict::AskTheLog;
        if verdict != Verdict::Changed {
            continue;
        }
        let copied = group;
        let ends = group.sealed.as_ref().and_then(|seal| seal.target.as_ref());
        let group = &Group { copied: ends.unwrap_or(&group.copied).clone(), ..Group::default() };
        let rows = late_rows.get_or_insert(0);
        if let Some(&(server, table)) =
            own.first().filter(|_| !record.flow.origin.replaces_the_targets_rows())
        {
            mutations.extend(late_mutations(run.port, copied, server, table).await?);
        }
        let late = own.iter().map(|(server, table)| (left(group, &table.parts).rows, server, table));
        if let Some((more @ 1.., server, table)) = late.max_by_key(|(rows, ..)| *rows) {
            *rows += more;
            let ranges = Chunk::all(group, &table.parts.ends).ranges;
            late_blocks
                .insert(server.label.clone(), ranges.into_iter().map(|(id, it)| (id, it.start)).collect());
        }
    }
    let doubt = if record.groups.iter().flat_map(|it| &it.sealed).any(|seal| seal.contents.is_none()) {
        Doubt::Copy
    } else if asks_the_log {
        Doubt::Target
    } else {
        // It takes inserts by now, so its parts cannot show what has happened to it just before the switch.
        Doubt::Candidate
    };
    let hidden = hidden_changes(run.port, record, &snapshot, record.unchecked_since_ms(), doubt).await?;
    late_rows = late_rows.or(hidden.first().map(|_| 0));
    run.record.query_log_missing = asks_the_log && !run.port.logs_queries(before.taken_ms()).await?;
    if run.record.is_filtered && !run.record.flow.origin.replaces_the_targets_rows() {
        run.record.rows_left_behind = rows_left_behind(run, &tables).await;
    }
    let sizes = sizes(run, &old_table, &tables).await;
    run.view.disk_bytes = sizes.or(run.view.disk_bytes);
    run.view.late_mutations = mutations;
    run.record.late_blocks = late_blocks;
    run.record.ending = Some(Ending::Switched { old_table, late_rows });
    Ok(())
}

/// Says where the UPDATEs and DELETEs begin that the user has to repeat. It leaves out their commands, which may have row values.
async fn late_mutations(
    port: &impl Tables,
    copied: &Group,
    server: &Server,
    table: &Table,
) -> Step<Option<String>> {
    let is_late = |mutation: &&Mutation| {
        let is_newer =
            |(id, watermark): (&String, &Watermark)| Some(mutation.block(id)? > watermark.mutation);
        let each = Vec::from_iter(copied.copied.iter().filter_map(is_newer));
        mutation.changes_rows() && !each.is_empty() && !each.contains(&false)
    };
    let finished = port.finished_mutations(&server.uuid, &table.name).await?;
    let running = table.parts.last_mutation.checked_sub(1).filter(|_| table.parts.mutating);
    let first = finished.iter().filter(is_late).map(|it| it.id).min().or(running);
    Ok(first.map(|number| format!("from number {number} on {}", server.label)))
}

/// What both tables take on disk now, with the rows that were copied in the pause. A failed read must not keep the rebuild from ending.
async fn sizes(
    run: &Run<'_, impl Tables>,
    old_table: &str,
    tables: &[(&Server, &Table)],
) -> Option<Both<u64>> {
    let storage = run.port.storage(&swapped(&run.record.names, old_table)).await.ok()?;
    let mut old = 0;
    let mut candidates = BTreeMap::new();
    for group in &run.record.groups {
        let (server, _) = first_of(group, tables)?;
        let own = storage.get(&server.uuid)?;
        old += own.target_bytes;
        candidates.insert(&group.tables.new, own.candidate_bytes());
    }
    Some(Both { old, new: candidates.values().sum() })
}

fn first_of<'a>(group: &Group, tables: &[(&'a Server, &'a Table)]) -> Option<(&'a Server, &'a Table)> {
    tables.iter().copied().find(|(server, it)| server.group_of(it) == group.tables.old)
}

/// The names that the old and the new table have after the switch.
fn swapped(names: &Names, old_table: &str) -> Names {
    Names { target: old_table.to_owned(), candidate: names.target.clone(), ..names.clone() }
}

/// It gives `None` if a query fails, because the figure must not keep the rebuild from ending (Y-18).
async fn rows_left_behind(
    run: &Run<'_, impl Statements + Rows>,
    tables: &[(&Server, &Table)],
) -> Option<u64> {
    let mut rows = 0;
    for group in &run.record.groups {
        let (server, table) = first_of(group, tables)?;
        let method = &method_after_the_switch(run, server, table).await.ok()??;
        rows += Reader { port: run.port, method, server }.ask().count(CountOf::LeftBehind).await.ok()?;
    }
    Some(rows)
}

/// Finds the old table by its UUID, because the switch has renamed it.
fn old_tables<'a>(record: &Rebuild, snapshot: &'a TableSnapshot) -> Vec<(&'a Server, &'a Table)> {
    let own = |server: &'a Server| server.tables.iter().find(|it| record.uuids.old.contains(&it.uuid));
    snapshot.servers.iter().filter_map(|server| Some((server, own(server)?))).collect()
}

async fn judge(
    run: &Run<'_, impl Statements + Rows>,
    comparer: &mut Comparer,
    group: usize,
    replicas: &[(&Server, &Table)],
) -> Step<Verdict> {
    let Some((seal, &(server, table))) = run.record.groups[group].sealed.as_ref().zip(replicas.first())
    else {
        return Ok(Verdict::Changed);
    };
    let unexpired = Vec::from_iter(
        replicas
            .iter()
            .map(|(server, it)| with_expired_parts(&it.parts, &seal.expiring, server.now_seconds())),
    );
    let parts = || unexpired.iter();
    if parts().any(|it| it.mutating || it.version(run.record.counted) != seal.versions.old) {
        return Ok(Verdict::Changed);
    }
    if let Some(contents) = &seal.contents {
        if table.parts.digest(None) == contents.parts {
            return Ok(Verdict::Same);
        }
        let started_seconds = run.record.started_seconds;
        let has_expired = first_unexpired_hour(started_seconds, server.now_seconds()) > contents.first_hour;
        if let Some(sealed) = contents.sum.filter(|_| run.record.counted || !has_expired)
            && let Some(method) = &mut method_after_the_switch(run, server, table).await?
            && method.criteria.follow_revision(contents.revision)
        {
            let (sums, reader) =
                (comparer.totals.parts_of_target(group), Reader { port: run.port, method, server });
            sums.follow(run.port, server, table).await?;
            match sums
                .read(&reader, table, started_seconds, comparison_limit(run.request, None), Effort::default())
                .await
            {
                Ok(Batch::Last | Batch::More) => {
                    let now = sums.total(&table.parts, contents.first_hour).ok_or(Stop::Later(0, None))?;
                    return Ok(if now.agrees(sealed, method.is_plain()) {
                        Verdict::Same
                    } else {
                        Verdict::Changed
                    });
                }
                Err(failure) if failure.error.is_transient() => {
                    return Err(refused("the audit of the old table", &server.label, failure.error).into());
                }
                // A pass whose `rebuildUser` is gone, or cannot read the rows any more, must end too.
                Ok(Batch::Hidden) | Err(_) => {}
            }
        }
    }
    if parts().all(|it| it.rows() == seal.rows.old) {
        return Ok(Verdict::AskTheLog);
    }
    // Either a merge has removed rows, or a part between two others was dropped. A replica that is behind with its merges has more gaps.
    let has_no_new_gap =
        parts().any(|it| it.gaps().iter().zip(&seal.gaps).all(|(now, sealed)| now <= sealed));
    Ok(if has_no_new_gap && !run.record.counted { Verdict::AskTheLog } else { Verdict::Changed })
}

/// The method of the copy, with the names that the tables have now. There is none if one of them has been altered.
async fn method_after_the_switch(
    run: &Run<'_, impl Tables>,
    server: &Server,
    old: &Table,
) -> Step<Option<Method>> {
    let names = &run.record.names;
    let tables = server.table(&names.database, &names.target).map(|new| Both { old, new });
    let Some(tables) = tables.filter(|it| it.map(Table::definition) == run.record.definitions) else {
        return Ok(None);
    };
    let described = match run.port.describe(&swapped(names, &old.name.table), &[]).await {
        Err(why) if why.severity == Severity::Block => return Ok(None),
        described => described?,
    };
    let Ok(mut method) = Method::of(tables, &described.structures, run.request.terms()) else {
        return Ok(None);
    };
    let (threads, _) = threads::choose(run.request.max_threads, &described.allowances, 0);
    method.adapt_to(&described.profiles, &described.newer_settings, threads);
    // A rebuild whose object is gone does not know its filter.
    let is_selected = method.select(run.request.filter.as_ref()).is_ok()
        && method.filter.is_some() == run.record.is_filtered;
    Ok(is_selected.then_some(method))
}
