//! How a pass over a verdict ends: it was stored earlier, it is not stored, or it is stored now by compare-and-swap.

use super::{Outcome, Ports, wait};
use crate::authority::{CasResult, MutationAnswer, Now, PendingCas};
use crate::driver::Memory;
use crate::driver::ports::{ControlTable, Processes};
use crate::record::{Extension, Record, Slot};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;
use crate::verdict::Afresh;

pub(super) fn no_record() -> Outcome {
    Outcome::Refused(Rule::J1.blocks(ErrorCode::VerdictStale, "this target has no Keeper record"))
}

pub(super) fn already_applied(slot: &Slot, uid: &str) -> Option<Outcome> {
    let payload = &slot.record.payload;
    if payload.verdicts.iter().any(|note| note.uid == uid) {
        return Some(Outcome::Applied(Box::new(slot.clone())));
    }
    payload.earlier_verdicts.iter().any(|earlier| earlier == uid).then_some(Outcome::AppliedEarlier)
}

pub(super) fn undecided(finding: Finding, memory: &mut Memory) -> Outcome {
    if finding.severity == Severity::Wait { wait(finding, memory) } else { Outcome::Refused(finding) }
}

pub(super) async fn store<C, K, D, P, E>(
    afresh: &Afresh,
    record: Record,
    extension: Extension,
    now: Now,
    memory: &mut Memory,
    ports: &Ports<'_, C, K, D, P, E>,
) -> Outcome
where
    C: ControlTable,
    P: Processes,
{
    let Some(server) = afresh.members.members.first().map(|m| m.server_uuid.clone()) else {
        return wait(Rule::B2.waits(ErrorCode::EndpointUnavailable, "no replica responded"), memory);
    };
    let (cas, mutation) = PendingCas::swap(&afresh.slot, record, extension, None, server.clone(), now);
    let answer: MutationAnswer = ports.control.mutate(&server, &mutation).await;
    let result = match cas.after_answer(answer) {
        Some(result) => result,
        None => {
            let (server, key) = cas.exact_read();
            cas.after_read(ports.control.read_exact(&server, &key).await)
        }
    };
    match result {
        CasResult::Verified(slot, _) => Outcome::Applied(slot),
        CasResult::OneShotViolation => Outcome::Halted,
        CasResult::Refused => wait(access_denied(), memory),
        // The record tells: the verdict is noted there, or its evidence is stale now.
        CasResult::Conflict => {
            wait(Rule::C5.waits(ErrorCode::CasConflict, "the Keeper record has changed; retrying"), memory)
        }
        CasResult::OutcomeUnknown => {
            let message = "the Keeper write got no response; the operator will re-read the record";
            wait(Rule::C7.waits(ErrorCode::CasOutcomeUnknown, message), memory)
        }
    }
}

/// Nothing was written; whoever grants the right need not decide anew.
pub(crate) fn access_denied() -> Finding {
    let message = "ClickHouse refused the write to the control table; check the grants and settings of the operator's user";
    Rule::C4.waits(ErrorCode::AccessDenied, message)
}
