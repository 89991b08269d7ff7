//! Sorts out what one server says about the columns and keys of a rebuild's tables, and about its limits (Y-1, Y-2).

use crate::clickhouse::sql::rebuild::logged::IGNORES_VIEW_ERRORS;
use crate::clickhouse::stack::Stack;
use publication_protocol::driver::rebuild::port::Description;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::rebuild::Both;
use publication_protocol::rebuild::candidate::redesign::deduplication::WINDOWS;
use publication_protocol::rebuild::chunks::threads::Allowance;
use publication_protocol::rebuild::table::side::{Structure, may_keep_bools};
use publication_protocol::rebuild::writers::Profile;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::table::column::Column;
use std::collections::{BTreeMap, BTreeSet};

/// Leaves the row policies and the aggregate functions in the stack.
pub(super) fn of(
    stack: &mut Stack,
    both: &Both<TableName>,
    others: &[TableName],
) -> Result<Description, ReadFailure> {
    let all = structures(stack)?;
    let structure = |name: &TableName| all.get(name).cloned().unwrap_or_default();
    let both = Both { old: &both.old, new: &both.new };
    let mut known = BTreeMap::from_iter(stack.rows::<(String, String)>()?);
    let ignores_view_errors = known.remove(IGNORES_VIEW_ERRORS).is_none_or(|value| value != "0");
    let windows = WINDOWS.into_iter().filter_map(|name| known.remove_entry(name)).collect();
    let newer_settings = known.into_keys().collect();
    Ok(Description {
        profiles: vec![Profile { version: stack.version.clone(), ignores_view_errors, windows }],
        structures: both.map(structure),
        others: others.iter().map(structure).collect(),
        aggregates: BTreeSet::new(),
        settings: [(stack.server.clone(), BTreeMap::from_iter(stack.rows::<(String, String)>()?))].into(),
        allowances: Vec::new(),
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
        own.may_keep_bools = may_keep_bools(&stack.version);
    }
    Ok(all)
}

/// Each row has the name of a setting, its maximum in the profile, and its value there, or for threads its default. 0 stands for no limit.
/// A setting of threads that the user cannot change has the name `fixed`.
pub(super) fn allowance(settings: &[(String, u64, u64)], memory_bytes: u64) -> Allowance {
    let (memory, threads): (Vec<_>, Vec<_>) =
        settings.iter().partition(|(name, ..)| name == "max_memory_usage");
    Allowance {
        cores: threads.iter().map(|(.., default)| *default).max().unwrap_or(0),
        threads: threads.iter().map(|(_, max, _)| *max).filter(|it| *it > 0).min(),
        has_fixed_threads: threads.iter().any(|(name, ..)| name == "fixed"),
        memory_bytes: memory
            .iter()
            .map(|(.., value)| *value)
            .chain([memory_bytes])
            .filter(|it| *it > 0)
            .min(),
    }
}
