//! Y-8: whether the old table is still what the proof has compared, on every replica.

use super::copy::done;
use super::site::Site;
use super::survey::refused;
use super::{Run, Step, query_log};
use crate::authority::local::SyncAsk;
use crate::observation::rebuild::{Look, LookAsk, Server, Table};
use crate::observation::unread::read_failures;
use crate::rebuild::ledger::left;
use crate::record::rebuild::{Ending, Group};

const AUTHENTICATION_FAILED: u32 = 516;

pub(super) async fn audit<S: Site>(run: &Run<'_, S>, before: &Look) -> Step<Ending> {
    let record = &run.record;
    let old = |look: &Look| -> Vec<(Server, Table)> {
        let own =
            |server: &Server| server.tables.iter().find(|it| record.uuids[0].contains(&it.uuid)).cloned();
        look.servers.iter().filter_map(|server| Some((server.clone(), own(server)?))).collect()
    };
    let tables = old(before);
    let replicated: Vec<_> = tables.iter().filter(|(_, table)| table.keeper_path.is_some()).collect();
    let ask = |(server, table): &&(Server, Table)| SyncAsk {
        server: server.uuid.clone(),
        table: table.name.clone(),
        wait_seconds: 10,
    };
    for ((server, _), outcome) in
        replicated.iter().zip(run.site.sync(&Vec::from_iter(replicated.iter().map(ask))).await)
    {
        done("SYSTEM SYNC REPLICA of the old table", &server.label, outcome)?;
    }
    let parts_of: Vec<String> = tables.iter().map(|(_, table)| table.name.table.clone()).collect();
    let old_table = parts_of.first().cloned().unwrap_or_else(|| "the old table, which is gone,".to_owned());
    let look = run.site.look(&LookAsk { parts_of, ..LookAsk::of(&record.names) }).await;
    read_failures(&look.failures).map_or(Ok(()), Err)?;
    let has_lost_a_part = query_log::dropped_parts(run.site, record).await? != record.dropped_parts;
    let tables = old(&look);
    let was_altered = tables.iter().any(|(_, table)| !record.designs.contains(&table.design()));
    let mut late_rows = (has_lost_a_part || was_altered).then_some(0);
    for group in &record.groups {
        let own =
            Vec::from_iter(tables.iter().filter(|(server, table)| server.group_of(table) == group.tables[0]));
        if !is_as_sealed(run, group, &own).await? {
            *late_rows.get_or_insert(0) +=
                own.iter().map(|(_, table)| left(table, &group.copied).0).max().unwrap_or(0);
        }
    }
    Ok(Ending::Switched { old_table, late_rows })
}

async fn is_as_sealed<S: Site>(run: &Run<'_, S>, group: &Group, replicas: &[&(Server, Table)]) -> Step<bool> {
    let (counted, mut tables) = (run.record.counted, replicas.iter().map(|it| &it.1));
    let Some(seal) = group.sealed.as_ref().filter(|_| !replicas.is_empty()) else { return Ok(false) };
    if tables.clone().any(|table| table.mutating || table.version(counted) != seal.versions[0]) {
        return Ok(false);
    }
    // Either a merge has removed rows, or a part between two others was dropped.
    let Some((server, table)) = replicas.iter().find(|(_, table)| table.rows() != seal.rows[0]) else {
        return Ok(true);
    };
    if !counted {
        // A replica that is behind with its merges has more gaps.
        return Ok(tables.any(|table| table.gaps().iter().zip(&seal.gaps).all(|(now, sealed)| now <= sealed)));
    }
    match run.site.count(&server.uuid, &table.name).await {
        // A pass without the `rebuildUser` must end too. In doubt, the old table is kept.
        Err(AUTHENTICATION_FAILED) => Ok(false),
        rows => Ok(rows.map_err(|code| refused("counting the old table's rows", &server.label, code))?
            == seal.rows[1]),
    }
}
