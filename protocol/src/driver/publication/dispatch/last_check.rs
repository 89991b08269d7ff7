//! Runs [`last_check`] for the driver, reads the record once more, and writes the dispatch (D-1).

use crate::admission::writes::Protected;
use crate::authority::control_table::bound_to;
use crate::authority::read::AuthorityRead;
use crate::driver::examination::{Facts, Objection, last_check};
use crate::driver::ports::Beside;
use crate::driver::publication::admit::{absence, add_reply, call_for, examination};
use crate::driver::publication::{After, Pass, PortAnswer, Stage, Then, Tick};
use crate::record::Slot;
use crate::strategy;
use crate::types::code::ErrorCode;
use crate::types::rule::Rule;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum LastCheck {
    /// The reads of the check, with the answers so far.
    Tables { slot: Slot, facts: Box<Facts> },
    /// The check holds, and the record is read once more.
    Record { slot: Slot },
}

impl LastCheck {
    pub(crate) fn resume(self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Then {
        match (self, reply) {
            (Self::Tables { slot, mut facts }, reply) => {
                if add_reply(pass, &mut facts, reply) {
                    Self::judge(pass, slot, facts)
                } else {
                    Then::halt()
                }
            }
            (Self::Record { slot }, PortAnswer::Record(read)) => dispatch(pass, slot, &read, tick),
            _ => Then::halt(),
        }
    }

    /// Asks for the next read, or acts on the result.
    pub(super) fn judge(pass: &mut Pass, slot: Slot, mut facts: Box<Facts>) -> Then {
        let (examination, mut writers) = (examination(pass, Some(&slot), &facts), Vec::new());
        let seen = slot.record.without_absent();
        let record = seen.as_ref().unwrap_or(&slot.record);
        let result = last_check(&examination, record, pass.set.has_committed(), &mut writers);
        pass.note_writers(writers);
        match result {
            Ok(()) => Then::ReadRecord(Stage::LastCheck(Self::Record { slot })),
            Err(Objection::Needs(read)) => {
                // The last writes must be the last thing that is read.
                facts.creations = None;
                let beside = Beside {
                    activity: pass.intent.terms.rebuild.is_none(),
                    creations: Protected::by(&pass.intent.terms, &slot.record.generations()).is_some(),
                    ..Beside::default()
                };
                Stage::LastCheck(Self::Tables { slot, facts }).asks(call_for(read, beside))
            }
            Err(Objection::Unreadable(finding)) => finding.into(),
            Err(Objection::Changed(finding)) => Then::Release(slot, Some(finding)),
            Err(Objection::ResultsOutdated(finding)) => {
                pass.admission.audit = None;
                pass.memory.attempt = 0;
                Then::Release(slot, Some(finding))
            }
        }
    }
}

/// Every member must have read the PREPARED record that was judged.
fn dispatch(pass: &mut Pass, slot: Slot, read: &AuthorityRead, tick: &Tick) -> Then {
    let found = match pass.judge(read, tick) {
        Ok(found) => found,
        Err(finding) => return finding.into(),
    };
    if let Some(finding) = absence::unexcused(pass, found.slot.as_ref(), read, found.missing) {
        return finding.into();
    }
    // D-1, D-2: an endpoint that reaches a stranger would observe drift after the dispatch, or send it there.
    let bound = &slot.record.cluster();
    let stranger = read.rows.iter().any(|(server, _)| bound.by_uuid(server).is_none());
    if stranger || read.rows.len() + read.failures.len() != bound.members.len() {
        let message = "members: the endpoints reach other servers than the cluster's replicas; list one URL for each replica";
        return Rule::D1.blocks(ErrorCode::IncompleteInventory, message).into();
    }
    if found.slot.as_ref() != Some(&slot) {
        let message = "another reconcile changed the Keeper record first; retrying";
        return Rule::D1.waits(ErrorCode::CasConflict, message).into();
    }
    if absence::has_changed(&pass.admission, &slot.record) {
        return Then::Release(slot, None);
    }
    if let Err(finding) = bound_to(bound, &pass.facades) {
        return match finding.code {
            // Another cluster's, or other members': what PREPARED bound no longer holds.
            ErrorCode::AuthorityConflict | ErrorCode::IncompleteInventory => {
                Then::Release(slot, Some(finding))
            }
            _ => finding.into(),
        };
    }
    if tick.stopping {
        return Then::HoldBack;
    }
    let next = strategy::begin(&slot.record, pass.intent.deadlines, tick.now, &tick.random);
    Then::write(&slot, next, After::Dispatch)
}
