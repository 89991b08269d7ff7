//! The compare-and-swap of verdicts, placements and sets. A publication's driver does the same in two states, for the model.

use super::ports::ControlTable;
use crate::authority::local::LocalPermit;
use crate::authority::{CasResult, Mutation, PendingCas};
use crate::record::Slot;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

/// C-3: sends the write once, and reads it back from the same server. Only a verified write gives permits.
pub(super) async fn write(
    control: &impl ControlTable,
    cas: PendingCas,
    mutation: &Mutation,
) -> (CasResult, Vec<LocalPermit>) {
    let (server, key) = cas.exact_read();
    match cas.after_answer(control.mutate(&server, mutation).await) {
        Some(result) => (result, Vec::new()),
        None => cas.after_read_permitting(control.read_exact(&server, &key).await),
    }
}

/// The record as it was written, or what to wait with. `Err(None)`: the write was sent more than once, and the operator must halt.
pub(super) fn written(result: CasResult) -> Result<Box<Slot>, Option<Finding>> {
    Err(match result {
        CasResult::Verified(slot, _) => return Ok(slot),
        CasResult::OneShotViolation => None,
        CasResult::Refused => Some(access_denied()),
        CasResult::Conflict => Some(conflict()),
        CasResult::OutcomeUnknown => {
            let message = "the Keeper write got no response; the operator will re-read the record";
            Some(Rule::C7.waits(ErrorCode::CasOutcomeUnknown, message))
        }
    })
}

pub(super) fn conflict() -> Finding {
    Rule::C5.waits(ErrorCode::CasConflict, "the Keeper record has changed; retrying")
}

/// Nothing was written, so the write is repeated once the grant is there.
pub(super) fn access_denied() -> Finding {
    let message = "ClickHouse refused the write to the control table; check the grants and settings of the operator's user";
    Rule::C4.waits(ErrorCode::AccessDenied, message)
}
