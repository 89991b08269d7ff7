//! How a pass over a verdict ends: it was stored earlier, it is not stored, or it is stored now by compare-and-swap.

use super::{Outcome, Ports, wait};
use crate::authority::{Now, PendingCas};
use crate::driver::ports::{ControlTable, Processes};
use crate::driver::{Memory, cas};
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
    let (pending, mutation) = PendingCas::new(Some(&afresh.slot), (record, extension), None, server, now);
    match cas::written(cas::write(ports.control, pending, &mutation).await.0) {
        Ok(slot) => Outcome::Applied(slot),
        // The next read of the record tells whether the verdict is noted there, or its evidence is stale.
        Err(Some(finding)) => wait(finding, memory),
        Err(None) => Outcome::Halted,
    }
}
