//! V-3: what writes to a table on one server in the background, where `system.processes` does not show it.

use super::{ReplicaActivity, destination};
use crate::sql::parse::TableName;

/// The materialized views and Buffer tables on this server that pass their rows to the table.
pub(crate) fn feeders<'a>(its: &'a ReplicaActivity, table: &TableName) -> Vec<&'a TableName> {
    let local = its.forwarders.iter().filter(|forwarder| {
        ["CREATE MATERIALIZED VIEW", "Buffer"].iter().any(|start| forwarder.clause.starts_with(start))
    });
    let feeding = local.filter(|forwarder| destination::of_forwarder(forwarder).as_ref() == Some(table));
    feeding.map(|forwarder| &forwarder.name).collect()
}
