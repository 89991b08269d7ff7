//! what the record of an emergency rollback says about the replicas that it started without.

use super::{Extension, Others, Record};
use serde::{Deserialize, Serialize};

/// The record binds these replicas like all others, but admission and the last check have not seen them.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Absent {
    #[serde(rename = "members")]
    pub(crate) replicas: Others,
    /// UID of the `AllowUnreachable` verdict.
    pub(crate) verdict: String,
}

impl Extension {
    /// Whether the candidate is a retained table under its present name. Such an operation drops nothing.
    pub(crate) fn restores_in_place(&self) -> bool {
        self.absent.is_some() && self.retention.restores.is_some() && self.retention.seconds.is_some()
    }
}

impl Record {
    /// The record with only the replicas that admission saw. None if it saw all of them. It is never stored.
    pub(crate) fn without_absent(&self) -> Option<Self> {
        let inventory = self.extension.absent.as_ref()?.replicas.holders(&self.payload.inventory);
        let tables = inventory.replicas.iter().map(|it| self.tables_of(&it.server_uuid));
        let tables = tables.collect();
        let mut record = self.clone();
        record.rebind(inventory, tables);
        Some(record)
    }
}
