//! V-3: before a `Rebound`, reads every record for a table that is pinned to a replica which would be removed.

use super::asked::Asked;
use crate::clickhouse::{Connection, records};
use publication_protocol::driver::ports::{Catalog, ControlTable};
use publication_protocol::driver::verdict::{ClusterName, Ports, look_at_cluster};
use publication_protocol::placement::keeps_pins;
use publication_protocol::types::finding::Finding;
use publication_protocol::verdict::{Decision, named_inventory};

/// The refusal, if there is one. An error is waited out.
pub(super) async fn refusal<C: ControlTable, K: Catalog, D, P, E>(
    asked: &Asked,
    name: ClusterName<'_>,
    connection: &Connection,
    ports: &Ports<'_, C, K, D, P, E>,
) -> Result<Option<Finding>, Finding> {
    let (Asked::Binding { inventory: wanted, .. } | Asked::Slot(_, Decision::Rebound(wanted))) = asked else {
        return Ok(None);
    };
    let placed = records::placed(connection).await?;
    if placed.is_empty() {
        return Ok(None);
    }
    let now = look_at_cluster(name, ports).await?.inventory?;
    let pinned = placed.iter().find_map(|(record, extension)| keeps_pins(record, extension, &now).err());
    // A verdict about other replicas than today's is stale, whatever is pinned.
    Ok(pinned.map(|pinned| named_inventory(wanted, &Ok(now)).err().unwrap_or(pinned)))
}
