//! O-2: the upgrade fence.
//!
//! Release 0.1.0 ignores spec fields that it does not know, so it must stop publishing once a newer operator has run. It reads
//! the binding row at each probe, at each admission and before each EXCHANGE, and refuses any format but 1. The first probe of
//! this operator therefore moves the row to format 2. Nothing moves it back.

use super::{BINDING_SCHEMA, ControlTableBinding, ControlTableSeen};
use crate::authority::Mutation;
use crate::record::{RawRow, VersionedRow};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;

impl ControlTableBinding {
    /// Whether this is a binding row in the current format.
    pub fn is_current_format(row: &RawRow) -> bool {
        Self::decode(row).is_ok_and(|found| found.schema == BINDING_SCHEMA)
    }

    /// The compare-and-swap that moves `found` to the current format. There is none if the row is in that format already, or
    /// if it binds anything else than `self`: a `Rebound` verdict may be waiting that quotes the row's digest.
    pub fn upgrade(&self, found: &VersionedRow) -> Option<Mutation> {
        if Self::is_current_format(&found.row) || self.matches(&found.row).is_err() {
            return None;
        }
        Some(Mutation::over(Some(found), Self { schema: BINDING_SCHEMA, ..self.clone() }.encode()))
    }
}

/// No operation begins before the fence is up. A publication can be admitted before the first probe has ended, on the status that
/// an older operator wrote.
pub(crate) fn behind_the_fence(seen: &[(ServerUuid, ControlTableSeen)]) -> Result<(), Finding> {
    let is_fenced = |(_, seen): &(ServerUuid, ControlTableSeen)| {
        seen.binding.as_ref().is_some_and(|binding| ControlTableBinding::is_current_format(&binding.row))
    };
    if !seen.is_empty() && seen.iter().all(is_fenced) {
        return Ok(());
    }
    let message = "the operator has not yet upgraded the control table's binding row; retrying";
    Err(Rule::O2.waits(ErrorCode::AuthorityUnavailable, message))
}
