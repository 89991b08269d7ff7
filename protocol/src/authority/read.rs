//! One row of the control table, as each replica reads it.

use super::control_table::FacadeSeen;
use crate::observation::failure::ReadFailure;
use crate::record::VersionedRow;
use crate::types::identity::ServerUuid;

/// The slot as every member that answered reads it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct AuthorityRead {
    /// By member; a row that is absent there is `None`.
    pub rows: Vec<(ServerUuid, Option<VersionedRow>)>,
    /// B-5: the facade that each member's row was read from, as the same answer showed it.
    pub facades: Vec<(ServerUuid, FacadeSeen)>,
    /// Endpoints that gave nothing, with why; labels are host and port.
    pub failures: Vec<(String, ReadFailure)>,
}
