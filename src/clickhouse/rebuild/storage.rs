//! Sorts out what one server says about the disks of a rebuild's tables (Y-19).

use crate::clickhouse::sql::rebuild::storage as sql;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::rebuild::Both;
use publication_protocol::rebuild::space::storage::{Storage, Volume};
use publication_protocol::types::identity::{Names, ServerUuid};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
struct UsageRow {
    table: String,
    disk: String,
    bytes: u64,
    leaving: u64,
    unmerged: u64,
}

#[derive(Deserialize)]
struct DiskRow {
    name: String,
    free: u64,
    total: u64,
    metadata_type: String,
}

#[derive(Deserialize)]
struct VolumeRow {
    policy: String,
    priority: u64,
    name: String,
    disks: Vec<String>,
    move_factor_per_mille: u64,
    avoids_merges: bool,
}

#[derive(Deserialize)]
struct PartitionRow {
    table: String,
    disk: String,
    id: String,
    rows: u64,
    bytes: u64,
    uncompressed_bytes: u64,
}

pub(super) async fn read(
    connection: &Connection,
    endpoint: &Endpoint,
    names: &Names,
) -> Result<(ServerUuid, Storage), ReadFailure> {
    let mut stack = Stack::read(connection, endpoint, &sql::reads(names)).await?;
    let (usage, disks): (Vec<UsageRow>, Vec<DiskRow>) = (stack.rows()?, stack.rows()?);
    let policies: BTreeMap<String, String> = stack.rows()?.into_iter().collect();
    let tables = Both { old: &names.target, new: &names.candidate };
    let policies = tables.map(|table| policies.get(table).cloned().unwrap_or_default());
    let mut rows: Vec<VolumeRow> = stack.rows()?;
    rows.retain(|it| it.policy == policies.new);
    rows.sort_by_key(|it| it.priority);
    let mut volumes = Vec::from_iter(rows.iter().map(|row| volume(row, tables, &usage, &disks)));
    if let Some(last) = volumes.last_mut() {
        last.kept_free = 0;
    }
    let mut shares_moves = false;
    if volumes.len() > 1 || volumes.iter().any(|it| it.avoids_merges) {
        let mut tiers =
            Stack::read(connection, endpoint, &[sql::shared_moves(names), sql::partitions(names)]).await?;
        shares_moves = !tiers.rows::<(String,)>()?.is_empty();
        for found in tiers.rows::<PartitionRow>()? {
            let Some(at) = rows.iter().position(|it| it.disks.contains(&found.disk)) else { continue };
            let Both { old, new } = &mut volumes[at].partitions;
            let stored = (if found.table == names.target { old } else { new }).entry(found.id).or_default();
            stored.rows += found.rows;
            stored.bytes += found.bytes;
            stored.uncompressed_bytes += found.uncompressed_bytes;
        }
    }
    let (of_profile, of_server) = (stack.rows()?.pop(), stack.rows()?.pop());
    let (drop_bytes_max,) = of_profile.or(of_server).unwrap_or_default();
    let storage = Storage {
        server: endpoint.label().to_owned(),
        version: stack.version.clone(),
        policies,
        volumes,
        shares_moves,
        target_bytes: usage.iter().filter(|it| it.table == names.target).map(|it| it.bytes).sum(),
        drop_bytes_max,
        part_limits: stack.rows()?.into_iter().collect(),
    };
    Ok((stack.server, storage))
}

fn volume(row: &VolumeRow, tables: Both<&String>, usage: &[UsageRow], disks: &[DiskRow]) -> Volume {
    let disks = disks.iter().filter(|it| row.disks.contains(&it.name));
    let sum = |table: &String, bytes: fn(&UsageRow) -> u64| -> u64 {
        usage.iter().filter(|it| it.table == *table && row.disks.contains(&it.disk)).map(bytes).sum()
    };
    // Object storage reports the largest number.
    let total = disks.clone().map(|it| it.total).fold(0, u64::saturating_add);
    Volume {
        name: row.name.clone(),
        free: disks.clone().map(|it| it.free).fold(0, u64::saturating_add),
        total,
        kept_free: (total / 1_000).saturating_mul(row.move_factor_per_mille),
        used: tables.map(|table| sum(table, |it| it.bytes)),
        leaving: sum(tables.new, |it| it.leaving),
        unmerged: if row.avoids_merges { 0 } else { sum(tables.new, |it| it.unmerged) },
        partitions: Both::default(),
        avoids_merges: row.avoids_merges,
        is_plain_rewritable: disks.clone().any(|it| it.metadata_type == "PlainRewritable"),
    }
}
