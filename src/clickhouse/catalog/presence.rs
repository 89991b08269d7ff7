//! Reads which servers are active in Keeper, also those of other clusters (J-4).

use crate::clickhouse::rows::rows;
use crate::clickhouse::sql::presence as sql;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::unread::read_failure;
use publication_protocol::types::finding::Finding;

rows! {
    /// [`sql::active_nodes`]
    ActiveRow of "system.zookeeper" {
        marker: String,
    }
}

/// The values of the ephemeral nodes that the replicas see. A user who may not read `system.zookeeper` sees none.
pub(crate) async fn active_nodes(connection: &Connection) -> Result<Vec<String>, Finding> {
    let sql = sql::active_nodes(connection.control_database());
    let (rows, failures) =
        connection.at_each(|endpoint| connection.read_any::<ActiveRow>(endpoint, &sql)).await;
    match failures.iter().find(|(_, failure)| *failure != ReadFailure::AccessDenied) {
        Some((endpoint, failure)) => Err(read_failure(endpoint, *failure)),
        None => Ok(rows.into_iter().flatten().map(|row| row.marker).collect()),
    }
}
