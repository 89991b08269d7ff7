//! Q: who repairs an interrupted swap, and how far a repair has come.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What happens when a swap is partial, has failed or cannot be proved. `Manual` (the default): the publication is Blocked until
/// someone runs `repair`. `Automatic`: the operator finishes the swap by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Recovery {
    /// A verdict orders each repair.
    Manual,
    /// The operator finishes the swap.
    Automatic,
}

/// The repair of an interrupted swap.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RepairStatus {
    /// `Finish` or `Revert`.
    #[schemars(length(max = 32))]
    pub direction: String,
    /// `Verdict`, `Operator` under `recovery: Automatic`, or `Set`.
    #[schemars(length(max = 32))]
    pub ordered_by: String,
    /// Whether the operator has proved that every replica serves the intended table.
    pub done: bool,
    /// After a revert, the name of the new table. The operator never drops it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub new_table: Option<String>,
}
