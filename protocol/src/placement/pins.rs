//! V-3: `Rebound` does not remove a replica to which a table is pinned.

use crate::observation::inventory::{Inventory, Replica};
use crate::record::Record;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

/// Refuses an inventory that lacks a pinned replica of this record. A new server at its host and port keeps the pin.
pub fn keeps_pins(record: &Record, inventory: &Inventory) -> Result<(), Finding> {
    let held =
        record.extension.placement.iter().filter(|placement| placement.pinned).flat_map(|it| &it.holders);
    let open = record.open_transition().filter(|transition| transition.pinned);
    let wanted =
        open.into_iter().flat_map(|it| &it.wanted).filter_map(|it| record.payload.inventory.by_uuid(it));
    let is_removed = |replica: &&Replica| inventory.successor(replica).is_none();
    let Some(removed) = held.chain(wanted).find(is_removed) else { return Ok(()) };
    let names = &record.payload.names;
    let message = format!(
        "{}.{} is pinned to {}; list that replica in the cluster again, change members in the TablePlacement, and remove it when that is ready",
        names.database,
        names.target,
        removed.endpoint()
    );
    Err(Rule::V3.blocks(ErrorCode::VerdictStale, message))
}
