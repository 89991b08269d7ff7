//! How a pass over a verdict ends: it was stored earlier, it is not stored, or it is stored now by compare-and-swap.

use super::{Outcome, Ports, wait};
use crate::authority::{Now, Unverified};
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
    match cas::write(ports.control, &server, Some(&afresh.slot), (record, extension), now).await {
        Ok(written) => Outcome::Applied(Box::new(written.slot)),
        Err(why) => unwritten(why, memory),
    }
}

/// The next read tells whether the verdict has taken effect, or its evidence is stale.
pub(super) fn unwritten(why: Unverified, memory: &mut Memory) -> Outcome {
    cas::reason_to_wait(why).map_or(Outcome::Halted, |finding| wait(finding, memory))
}
