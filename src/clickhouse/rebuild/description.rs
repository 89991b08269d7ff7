//! Y-1, Y-2: sorts out what one server says about the columns, keys and disks of a rebuild's tables.

use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use publication_protocol::ports::ReadFailure;
use publication_protocol::sqltext::TableName;
use publication_protocol::unstable::rebuild::{
    Both, Column, Description, Profile, Storage, Structure, Volume,
};
use std::collections::{BTreeMap, BTreeSet};

/// Leaves the row policies in the stack.
pub(super) fn of(
    stack: &mut Stack,
    both: &Both<TableName>,
    others: &[TableName],
    endpoint: &Endpoint,
) -> Result<Description, ReadFailure> {
    let all = structures(stack)?;
    let structure = |name: &TableName| all.get(name).cloned().unwrap_or_default();
    let both = Both { old: &both.old, new: &both.new };
    let storage = storage(stack, both.map(|it| &it.table), endpoint)?;
    let ignores_view_errors = stack.rows::<(u8,)>()? != [(0,)];
    let newer_settings = stack.rows()?.into_iter().map(|(name,)| name).collect();
    Ok(Description {
        profiles: vec![Profile { version: stack.version.clone(), ignores_view_errors }],
        structures: both.map(structure),
        others: others.iter().map(structure).collect(),
        aggregates: stack.rows()?.into_iter().map(|(name,)| name).collect(),
        storage: [(stack.server.clone(), storage)].into(),
        filtered: BTreeSet::new(),
        newer_settings: [(stack.server.clone(), newer_settings)].into(),
    })
}

fn structures(stack: &mut Stack) -> Result<BTreeMap<TableName, Structure>, ReadFailure> {
    let mut all: BTreeMap<TableName, Structure> = BTreeMap::new();
    let mut columns: Vec<(String, String, u64, Column)> = stack.rows()?;
    columns.sort_by_key(|(_, _, position, _)| *position);
    for (database, table, _, column) in columns {
        all.entry(TableName { database, table }).or_default().columns.push(column);
    }
    for (database, table, sorting_key, partition_key) in stack.rows()? {
        let own = all.entry(TableName { database, table }).or_default();
        own.sorting_key = sorting_key;
        own.partition_key = partition_key;
    }
    Ok(all)
}

fn storage(stack: &mut Stack, tables: Both<&String>, endpoint: &Endpoint) -> Result<Storage, ReadFailure> {
    let used: Vec<(String, String, u64)> = stack.rows()?;
    let all_disks: Vec<(String, u64, String)> = stack.rows()?;
    let free = BTreeMap::from_iter(all_disks.iter().map(|(name, free, _)| (name.clone(), *free)));
    let mut volumes: Vec<(u64, String, Vec<String>)> = stack.rows()?;
    volumes.sort();
    let (drop_bytes_max,) = stack.rows()?.pop().unwrap_or_default();
    let used_on = |table: &String, disks: &[String]| -> u64 {
        used.iter().filter(|(of, disk, _)| of == table && disks.contains(disk)).map(|(.., bytes)| bytes).sum()
    };
    let volume = |(_, name, disks): (u64, String, Vec<String>)| Volume {
        name,
        // Object storage reports the largest number.
        free: disks.iter().filter_map(|disk| free.get(disk).copied()).fold(0, u64::saturating_add),
        used: tables.map(|table| used_on(table, &disks)),
        is_plain_rewritable: all_disks
            .iter()
            .any(|(disk, _, kind)| disks.contains(disk) && kind == "PlainRewritable"),
    };
    Ok(Storage {
        server: endpoint.label().to_owned(),
        version: stack.version.clone(),
        volumes: volumes.into_iter().map(volume).collect(),
        target_bytes: used_on(tables.old, &Vec::from_iter(free.keys().cloned())),
        drop_bytes_max,
    })
}
