//! Y-8: whether the old table is still what the proof has compared, on every replica.

use super::failure::refused;
use super::pair::sync;
use super::port::RebuildPort;
use super::query_log;
use super::query_log::HiddenChanges;
use super::run::Run;
use super::stop::Step;
use crate::observation::rebuild::{Server, SnapshotRequest, Table, TableSnapshot};
use crate::rebuild::chunk::{Chunk, left};
use crate::record::rebuild::{Ending, Group, Rebuild};
use crate::types::server_error::AUTHENTICATION_FAILED;
use crate::types::server_error::QueryError::Code;
use std::collections::BTreeMap;

/// Gives the record its ending.
pub(super) async fn audit(run: &mut Run<'_, impl RebuildPort>, before: &TableSnapshot) -> Step<()> {
    let record = &run.record;
    let tables = old_tables(record, before);
    let parts_of = Vec::from_iter(tables.iter().map(|(_, table)| table.name.table.clone()));
    sync(run.port, tables).await?;
    let old_table = parts_of.first().cloned().unwrap_or_else(|| "the old table, which is gone,".to_owned());
    let ask = SnapshotRequest { parts_of, ..SnapshotRequest::of(&record.names) };
    let snapshot = run.port.snapshot(&ask).await.whole()?;
    query_log::flush(run.port).await?;
    let has_lost_a_part = HiddenChanges::read(run.port, record).await?.fail_the_audit(record);
    let tables = old_tables(record, &snapshot);
    let was_altered = tables.iter().any(|(_, table)| !record.designs.contains(&table.design()));
    let has_detached_parts = tables.iter().any(|(_, table)| table.detached_partition.is_some());
    let mut late_rows = (has_lost_a_part || was_altered || has_detached_parts).then_some(0);
    let mut late_blocks = BTreeMap::new();
    for group in &record.groups {
        let mut own = tables.clone();
        own.retain(|(server, table)| server.group_of(table) == group.tables.old);
        if is_as_sealed(run, group, &own).await? {
            continue;
        }
        let ends = group.sealed.as_ref().and_then(|seal| seal.target.as_ref());
        let group = &Group { copied: ends.unwrap_or(&group.copied).clone(), ..Group::default() };
        let rows = late_rows.get_or_insert(0);
        let late = own.iter().map(|(server, table)| (left(group, &table.parts).rows, server, table));
        if let Some((more @ 1.., server, table)) = late.max_by_key(|(rows, ..)| *rows) {
            *rows += more;
            let ranges = Chunk::all(group, &table.parts.ends).ranges;
            late_blocks
                .insert(server.label.clone(), ranges.into_iter().map(|(id, it)| (id, it.start)).collect());
        }
    }
    run.record.late_blocks = late_blocks;
    run.record.ending = Some(Ending::Switched { old_table, late_rows });
    Ok(())
}

/// Finds the old table by its UUID, because the switch has renamed it.
fn old_tables<'a>(record: &Rebuild, snapshot: &'a TableSnapshot) -> Vec<(&'a Server, &'a Table)> {
    let own = |server: &'a Server| server.tables.iter().find(|it| record.uuids.old.contains(&it.uuid));
    snapshot.servers.iter().filter_map(|server| Some((server, own(server)?))).collect()
}

async fn is_as_sealed(
    run: &Run<'_, impl RebuildPort>,
    group: &Group,
    replicas: &[(&Server, &Table)],
) -> Step<bool> {
    let (counted, mut parts) = (run.record.counted, replicas.iter().map(|(_, table)| &table.parts));
    let Some(seal) = group.sealed.as_ref().filter(|_| !replicas.is_empty()) else { return Ok(false) };
    if parts.clone().any(|it| it.mutating || it.version(counted) != seal.versions.old) {
        return Ok(false);
    }
    // Either a merge has removed rows, or a part between two others was dropped.
    let Some((server, table)) = replicas.iter().find(|(_, table)| table.parts.rows() != seal.rows.old) else {
        return Ok(true);
    };
    if !counted {
        // A replica that is behind with its merges has more gaps.
        return Ok(parts.any(|it| it.gaps().iter().zip(&seal.gaps).all(|(now, sealed)| now <= sealed)));
    }
    match run.port.count(&server.uuid, &table.name).await {
        Ok(rows) => Ok(rows == seal.rows.new),
        // A pass without the `rebuildUser` must end too. In doubt, the old table is kept.
        Err(Code(AUTHENTICATION_FAILED)) => Ok(false),
        Err(error) => Err(refused("counting the old table's rows", &server.label, error).into()),
    }
}
