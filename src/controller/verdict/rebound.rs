//! The reads before a `Rebound`: whether another cluster still uses the control table (J-4), and whether a table is pinned to a
//! replica that would be removed (V-3).

use super::asked::Asked;
use crate::clickhouse::catalog::presence::active_nodes;
use crate::clickhouse::{Connection, records};
use publication_protocol::driver::ports::{Catalog, ControlTable};
use publication_protocol::driver::verdict::{ClusterName, Ports, look_at_cluster};
use publication_protocol::placement::keeps_pins;
use publication_protocol::types::finding::Finding;
use publication_protocol::verdict::takeover::{self, Takeover};
use publication_protocol::verdict::{Decision, named_inventory};

/// What speaks against a verdict before its evidence is judged.
#[derive(Default)]
pub(super) struct Objections {
    pub(super) refusal: Option<Finding>,
    pub(super) warning: Option<&'static str>,
}

/// An error is waited out.
pub(super) async fn objections<C: ControlTable, K: Catalog, D, P, E>(
    asked: &Asked,
    name: ClusterName<'_>,
    connection: &Connection,
    ports: &Ports<'_, C, K, D, P, E>,
) -> Result<Objections, Finding> {
    let (Asked::Binding { inventory: wanted, .. } | Asked::StoredRecord(_, Decision::Rebound(wanted))) =
        asked
    else {
        return Ok(Objections::default());
    };
    let afresh = look_at_cluster(name, ports).await?;
    let now = match named_inventory(wanted, &afresh.inventory) {
        Ok(now) => now,
        Err(unknown) if afresh.inventory.is_err() => return Err(unknown),
        // A verdict about other replicas than today's is stale, or was applied earlier. Its own pass tells which.
        Err(_) => return Ok(Objections::default()),
    };
    let takeover = Takeover::of(&afresh.binding.row, &now);
    if let Some(takeover) = &takeover
        && let Some(in_use) = takeover.refusal(&active_nodes(connection).await?)
    {
        return Ok(Objections { refusal: Some(in_use), warning: None });
    }
    let placed = records::placed(connection).await?;
    let pinned = placed.iter().find_map(|record| keeps_pins(record, &now).err());
    Ok(Objections { refusal: pinned, warning: takeover.map(|_| takeover::WARNING) })
}
