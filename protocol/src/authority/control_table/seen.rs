//! B-5, B-6, F-2: the control table as replicas show it together with a row: whether it is the one that was told of.

use super::{CONTROL_TABLE_NAME, ControlTableBinding, FoundControlTable};
use crate::authority::read::AuthorityRead;
use crate::observation::failure::ReadFailure;
use crate::observation::inventory::Inventory;
use crate::record::{Record, VersionedRow};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{RootId, ServerUuid};
use crate::types::remedies;
use crate::types::rule::Rule;

/// The control table as a replica shows it together with a record: a pass uses none whose identity it did not see.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ControlTableSeen {
    /// None = the catalog does not show it.
    pub table: Option<FoundControlTable>,
    /// The reserved row; none = there is none.
    pub binding: Option<VersionedRow>,
}

impl ControlTableSeen {
    /// As it is where nothing is wrong.
    pub fn of(database: &str, root: RootId, inventory: &Inventory) -> Self {
        let table =
            FoundControlTable { database: database.to_owned(), root: Some(root), schema_matches: true };
        let binding = VersionedRow { row: ControlTableBinding::of(inventory).encode(), version: 0 };
        Self { table: Some(table), binding: Some(binding) }
    }
}

/// B-6, F-2: whether a row may be used: some replica has the control table, and every replica that answered has the one of this
/// root. A binding row says nothing of that: whoever makes a control table anew writes the same one.
pub(crate) fn is_of_root(root: RootId, read: &AuthorityRead) -> Result<(), Finding> {
    still_there(root, read)?;
    under_root(root, read)
}

/// B-6: absent everywhere, although a root is known. One replica that has it says who it was.
pub(crate) fn still_there(root: RootId, read: &AuthorityRead) -> Result<(), Finding> {
    let nowhere = read.rows.is_empty()
        && !read.failures.is_empty()
        && read.failures.iter().all(|(_, failure)| *failure == ReadFailure::NoTable);
    if !nowhere {
        return Ok(());
    }
    let message = format!(
        "the control table with root {root} is gone from every replica; the operator has stopped, see docs/operations/recovery.md"
    );
    Err(Rule::B6.blocks(ErrorCode::AuthorityLost, message))
}

/// F-2: one that was made anew elsewhere shows an empty record, and would let a second authority over the same tables
/// begin.
pub(crate) fn under_root(root: RootId, read: &AuthorityRead) -> Result<(), Finding> {
    for (server, seen) in &read.control_tables {
        let Some(table) = &seen.table else {
            let replica = known(server, read);
            let message = format!("{replica} did not return the control table's definition");
            return Err(Rule::B5.waits(ErrorCode::AuthorityUnavailable, message).retrying());
        };
        if table.root != Some(root) {
            let message = format!(
                "the control table on {} no longer has root {root}; the operator has stopped, see docs/operations/recovery.md",
                known(server, read)
            );
            return Err(Rule::F2.blocks(ErrorCode::AuthorityLost, message));
        }
    }
    if read.rows.iter().any(|(server, _)| read.control_tables.iter().all(|(seen, _)| seen != server)) {
        let message = "a replica returned a Keeper record without the definition of its control table";
        return Err(Rule::C13.blocks(ErrorCode::AuthorityUnavailable, message));
    }
    Ok(())
}

/// A server for people, by a record that was read with it; by its UUID where there is none.
fn known(server: &ServerUuid, read: &AuthorityRead) -> String {
    let rows = read.rows.iter().filter_map(|(_, row)| row.as_ref());
    let mut records = rows.filter_map(|row| Record::decode(&row.row).ok());
    let known = records.find(|record| record.payload.inventory.by_uuid(server).is_some());
    known.map_or_else(|| format!("server {server}"), |record| record.payload.inventory.name_of_server(server))
}

/// B-5 (m): whether the control table, as every replica shows it, is one and bound to exactly these replicas.
pub(crate) fn bound_to(
    inventory: &Inventory,
    control_tables: &[(ServerUuid, ControlTableSeen)],
) -> Result<(), Finding> {
    let differs = |(_, seen): &&(ServerUuid, ControlTableSeen)| {
        seen.table.as_ref().is_none_or(|table| !table.schema_matches)
    };
    if let Some((server, _)) = control_tables.iter().find(differs) {
        let replica = inventory.name_of_server(server);
        let message = format!(
            "{replica}: the control table {CONTROL_TABLE_NAME} has a different schema than this operator expects"
        );
        let finding = Rule::B5.blocks(ErrorCode::CapabilityMissing, message);
        return Err(finding.remedied(remedies::CONTROL_TABLE_SCHEMA));
    }
    let first = control_tables.first().and_then(|(_, seen)| seen.binding.as_ref());
    if control_tables.iter().any(|(_, seen)| seen.binding.as_ref() != first) {
        let message = "replicas returned different versions of the control table's binding row; retrying";
        return Err(Rule::C13.waits(ErrorCode::AuthorityUnavailable, message));
    }
    match first {
        Some(binding) => ControlTableBinding::of(inventory).matches(&binding.row),
        None => Err(unbound()),
    }
}

/// B-6: the row is written before the control table is used, and never deleted.
pub(crate) fn unbound() -> Finding {
    let message =
        "the control table's binding row is gone; the operator has stopped, see docs/operations/recovery.md";
    Rule::B6.blocks(ErrorCode::AuthorityLost, message)
}
