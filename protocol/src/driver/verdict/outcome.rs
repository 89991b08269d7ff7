//! How a pass over a verdict ends: it was stored earlier, it is not stored, or it is stored now by compare-and-swap.

use super::{Outcome, wait};
use crate::authority::{Now, Unverified};
use crate::driver::ports::ControlTable;
use crate::driver::{Memory, cas};
use crate::record::{Record, StoredRecord};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;
use crate::verdict::Inspection;

pub(super) fn no_record() -> Outcome {
    Outcome::Refused(Rule::J1.blocks(ErrorCode::VerdictStale, "this target has no Keeper record"))
}

pub(in crate::driver) fn already_applied(stored: &StoredRecord, uid: &str) -> Option<Outcome> {
    let payload = &stored.record.payload;
    if payload.verdicts.iter().any(|note| note.uid == uid) {
        return Some(Outcome::Applied(Box::new(stored.clone())));
    }
    payload.earlier_verdicts.iter().any(|earlier| earlier == uid).then_some(Outcome::AppliedEarlier)
}

pub(super) fn undecided(finding: Finding, memory: &mut Memory) -> Outcome {
    if finding.severity == Severity::Wait { wait(finding, memory) } else { Outcome::Refused(finding) }
}

/// Writes the record that a verdict was judged to leave.
pub(super) async fn store(
    afresh: &Inspection,
    judged: Result<Record, Finding>,
    now: Now,
    memory: &mut Memory,
    control: &impl ControlTable,
) -> Outcome {
    match (judged, afresh.replicas.replicas.first().map(|first| &first.server_uuid)) {
        (Err(finding), _) => undecided(finding, memory),
        (_, None) => wait(Rule::B2.waits(ErrorCode::EndpointUnavailable, "no replica responded"), memory),
        (Ok(next), Some(server)) => {
            match cas::write(control, server, Some(&afresh.stored), next, now).await {
                Ok(written) => Outcome::Applied(Box::new(written.stored)),
                Err(why) => unwritten(why, memory),
            }
        }
    }
}

/// The next read tells whether the verdict has taken effect, or its evidence is stale.
pub(super) fn unwritten(why: Unverified, memory: &mut Memory) -> Outcome {
    cas::reason_to_wait(why).map_or(Outcome::Halted, |finding| wait(finding, memory))
}
