//! Runs [`last_check`] for the driver, reads the record beside it, and writes the dispatch (D-1).

use crate::authority::control_table::bound_to;
use crate::authority::read::AuthorityRead;
use crate::driver::examination::{Facts, LastSeen, Objection, last_check};
use crate::driver::ports::ExtraReads;
use crate::driver::publication::admit::{absence, add_reply, call_for, examination};
use crate::driver::publication::{After, Pass, PortAnswer, Stage, Then, Tick};
use crate::record::StoredRecord;
use crate::strategy;
use crate::types::code::ErrorCode;
use crate::types::rule::Rule;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum LastCheck {
    /// The reads of the check, with the answers so far.
    Tables { stored: StoredRecord, facts: Box<Facts> },
    /// The check holds, and the answer about the tables came without the record.
    Record { stored: StoredRecord, seen: LastSeen },
}

impl LastCheck {
    pub(crate) fn resume(self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Then {
        match (self, reply) {
            (Self::Tables { stored, mut facts }, reply) => {
                if add_reply(pass, &mut facts, reply) {
                    Self::judge(pass, stored, facts, tick)
                } else {
                    Then::halt()
                }
            }
            (Self::Record { stored, seen }, PortAnswer::Record(read)) => {
                dispatch(pass, stored, seen, &read, tick)
            }
            _ => Then::halt(),
        }
    }

    /// Asks for the next read, or acts on the result.
    pub(crate) fn judge(pass: &mut Pass, stored: StoredRecord, mut facts: Box<Facts>, tick: &Tick) -> Then {
        let (examination, mut writers) = (examination(pass, Some(&stored), &facts), Vec::new());
        let seen = stored.record.without_absent();
        let record = seen.as_ref().unwrap_or(&stored.record);
        let result = last_check(&examination, record, pass.set.has_committed(), &mut writers);
        pass.note_writers(writers);
        let key = pass.intent.key().to_string();
        match result {
            Ok(seen) => match facts.record(key) {
                Ok(read) => dispatch(pass, stored, seen, read, tick),
                Err(_) => Then::ReadRecord(Stage::LastCheck(Self::Record { stored, seen })),
            },
            Err(Objection::Needs(read)) => {
                // The last writes must be the last thing that is read.
                facts.creations = None;
                let extra = ExtraReads {
                    activity: pass.intent.terms.rebuild.is_none(),
                    creations: pass.intent.terms.watches_writes(),
                    record: Some(key),
                    ..ExtraReads::default()
                };
                Stage::LastCheck(Self::Tables { stored, facts }).asks(call_for(read, extra))
            }
            Err(Objection::Unreadable(finding)) => finding.into(),
            Err(Objection::Changed(finding)) => Then::Release(stored, Some(finding)),
            Err(Objection::ResultsOutdated(finding)) => {
                pass.admission.audit = None;
                pass.memory.attempt = 0;
                Then::Release(stored, Some(finding))
            }
        }
    }
}

/// Every replica must have read the PREPARED record that was judged.
fn dispatch(
    pass: &mut Pass,
    stored: StoredRecord,
    seen: LastSeen,
    read: &AuthorityRead,
    tick: &Tick,
) -> Then {
    let found = match pass.judge(read, tick) {
        Ok(found) => found,
        Err(finding) => return finding.into(),
    };
    if let Some(finding) = absence::unexcused(pass, found.stored.as_ref(), read, found.missing) {
        return finding.into();
    }
    // D-1, D-2: an endpoint that reaches a stranger would observe drift after the dispatch, or send it there.
    let bound = &stored.record.cluster();
    let stranger = read.rows.iter().any(|(server, _)| bound.by_uuid(server).is_none());
    if stranger || read.rows.len() + read.failures.len() != bound.replicas.len() {
        let message = "members: the endpoints reach other servers than the cluster's replicas; list one URL for each replica";
        return Rule::D1.blocks(ErrorCode::IncompleteInventory, message).into();
    }
    if found.stored.as_ref() != Some(&stored) {
        let message = "another reconcile changed the Keeper record first; retrying";
        return Rule::D1.waits(ErrorCode::CasConflict, message).into();
    }
    if absence::has_changed(&pass.admission, &stored.record) {
        return Then::Release(stored, None);
    }
    if let Err(finding) = bound_to(bound, &pass.control_tables) {
        return match finding.code {
            // Another cluster's, or other replicas': what PREPARED bound no longer holds.
            ErrorCode::AuthorityConflict | ErrorCode::IncompleteInventory => {
                Then::Release(stored, Some(finding))
            }
            _ => finding.into(),
        };
    }
    if tick.stopping {
        return Then::HoldBack;
    }
    let mut next = strategy::begin(&stored.record, pass.intent.deadlines, tick.now, &tick.random);
    seen.store_in(&mut next);
    Then::write(&stored, next, After::Dispatch)
}
