//! V-3: what writes to a table on one server in the background, where `system.processes` does not show it.

use super::ReplicaActivity;
use crate::sql::parse::TableName;
use crate::sql::table::graph::destination;

/// The materialized views and Buffer tables on this server that pass their rows to the table.
pub(crate) fn feeders<'a>(its: &'a ReplicaActivity, table: &TableName) -> Vec<&'a TableName> {
    let local = its.forwarders.iter().filter(|forwarder| {
        ["CREATE MATERIALIZED VIEW", "Buffer"].iter().any(|start| forwarder.clause.starts_with(start))
    });
    let feeding = local.filter(|forwarder| destination(&forwarder.clause).as_ref() == Some(table));
    feeding.map(|forwarder| &forwarder.name).collect()
}
