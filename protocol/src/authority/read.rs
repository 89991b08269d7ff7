//! One row of the control table, as each replica reads it.

use super::control_table::ControlTableSeen;
use crate::observation::failure::ReadFailure;
use crate::record::VersionedRow;
use crate::types::identity::ServerUuid;

/// The record as every replica that answered reads it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct AuthorityRead {
    /// By replica; a row that is absent there is `None`.
    pub rows: Vec<(ServerUuid, Option<VersionedRow>)>,
    /// B-5: the control table that each replica's row was read from, as the same answer showed it.
    pub control_tables: Vec<(ServerUuid, ControlTableSeen)>,
    /// Endpoints that gave nothing, with why; labels are host and port.
    pub failures: Vec<(String, ReadFailure)>,
}
