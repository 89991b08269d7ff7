//! Q: what the conditions say of a running repair.

use super::Facts;
use crate::controller::repairs::doing;
use crate::kubernetes::findings::told;
use publication_protocol::driver::End;

/// What the operator is doing and what it waits for, while a repair runs and needs nobody.
pub(super) fn running(facts: &Facts<'_>, bytes_max: usize) -> Option<String> {
    let (report, repair) = (facts.report, facts.extension.repair.as_ref()?);
    if report.stored.is_none()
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
