//! Q: what a status says of a repair.

use super::Facts;
use crate::api::RepairStatus;
use crate::controller::repairs::doing;
use crate::kubernetes::findings::told;
use publication_protocol::driver::End;
use publication_protocol::record::Extension;
use publication_protocol::repair::Direction;

/// `status.repair`.
pub(super) fn status(extension: &Extension) -> Option<RepairStatus> {
    let repair = extension.repair.as_ref()?;
    Some(RepairStatus {
        direction: repair.direction.as_str().to_owned(),
        ordered_by: repair.ordered_by.as_str().to_owned(),
        done: repair.proved_ms.is_some(),
        new_table: reverted_to(extension).map(str::to_owned),
    })
}

/// The name under which a revert has left the new table.
pub(super) fn reverted_to(extension: &Extension) -> Option<&str> {
    let repair = extension.repair.as_ref()?;
    repair.home().filter(|_| repair.direction == Direction::Revert && repair.proved_ms.is_some())
}

/// What the operator is doing and what it waits for, while a repair runs and needs nobody.
pub(super) fn running(facts: &Facts<'_>, bytes_max: usize) -> Option<String> {
    let (report, repair) = (facts.report, facts.extension.repair.as_ref()?);
    if report.slot.is_none()
        || report.end != End::Waiting
        || report.held.is_some()
        || repair.proved_ms.is_some()
    {
        return None;
    }
    let doing = doing(repair.direction, repair.ordered_by);
    let waits = told(&report.findings, bytes_max.saturating_sub(doing.len() + "; ".len()));
    Some(waits.map_or_else(|| doing.clone(), |(_, waits)| format!("{doing}; {waits}")))
}
