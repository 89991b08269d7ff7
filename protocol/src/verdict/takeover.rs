//! Judges a `Rebound` that keeps none of the bound servers. That is right for a cluster that has moved. For a clone on the same
//! Keeper, it would take the control table away from the original (J-4).

use crate::authority::control_table::ControlTableBinding;
use crate::observation::inventory::Inventory;
use crate::record::RawRow;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::remedies;
use crate::types::rule::Rule;

/// Keeper can show that a server runs, but not that it is gone for good.
pub const WARNING: &str = "no earlier server remains, and the operator cannot tell whether they are gone for good. If these servers are a clone, Rebound stops the publications of the original; see docs/operations/restores.md";

/// The servers that would all lose the control table.
#[derive(Debug)]
pub struct Takeover(Vec<ServerUuid>);

impl Takeover {
    /// None if the binding row has a server of this inventory.
    pub fn of(binding: &RawRow, inventory: &Inventory) -> Option<Self> {
        ControlTableBinding::of(inventory).strangers(binding).map(Self)
    }

    /// `active` has the values of the ephemeral nodes by which servers show that they run. Each contains its server's UUID.
    pub fn refusal(&self, active: &[String]) -> Option<Finding> {
        let server = self.0.iter().find(|server| active.iter().any(|node| node.contains(server.as_str())))?;
        let message = format!(
            "the control table is bound to the server {server}, which is active in Keeper, and Rebound would stop the publications of its cluster. A clone needs a control table of its own. If the cluster has moved, stop its old servers first; see docs/operations/restores.md"
        );
        Some(Rule::J4.blocks(ErrorCode::VerdictStale, message).remedied(remedies::CLONE))
    }
}
