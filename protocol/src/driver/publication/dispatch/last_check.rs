//! Runs [`last_check`] for the driver, reads the record once more, and writes the dispatch (D-1).

use crate::authority::control_table::bound_to;
use crate::authority::read::AuthorityRead;
use crate::driver::examination::{Facts, Objection, last_check};
use crate::driver::publication::{After, Driver, Next, State, Tick};
use crate::record::FullSlot;
use crate::strategy;
use crate::types::code::ErrorCode;
use crate::types::rule::Rule;

impl Driver {
    /// Asks for the next read, or acts on the result.
    pub(crate) fn check_last(&mut self, slot: FullSlot, facts: Facts, tick: &Tick) -> Next {
        let (examination, mut writers) = (self.examination(Some(&slot), &facts), Vec::new());
        let seen = slot.record.without_absent();
        let record = seen.as_ref().unwrap_or(&slot.record);
        let result = last_check(&examination, record, self.is_committed_to_set(), &mut writers);
        self.note_writers(writers);
        facts.members.iter().for_each(|members| self.note_versions(members));
        match result {
            Ok(()) => self.read_slot(State::RevalidatingSlot(slot)),
            Err(Objection::Needs(read)) => {
                self.state = State::LastCheck(slot, Box::new(facts));
                read.into()
            }
            Err(Objection::Unreadable(finding)) => self.end_with(finding, tick),
            Err(Objection::Changed(finding)) => self.release(&slot, Some(finding), tick),
            Err(Objection::ResultsOutdated(finding)) => {
                (self.admission.audit, self.memory.attempt) = (None, 0);
                self.release(&slot, Some(finding), tick)
            }
        }
    }

    /// D-1, last read before the CAS: every member must read the PREPARED record that was judged.
    pub(crate) fn revalidated_slot(&mut self, slot: &FullSlot, read: &AuthorityRead, tick: &Tick) -> Next {
        let found = match self.judge(read, tick) {
            Ok(found) => found,
            Err(finding) => return self.end_with(finding, tick),
        };
        if let Some(finding) = self.unexcused(found.slot.as_ref(), read, found.missing) {
            return self.end_with(finding, tick);
        }
        // D-1, D-2: an endpoint that reaches a stranger would observe drift after the dispatch, or send it there.
        let bound = &slot.record.cluster();
        let stranger = read.rows.iter().any(|(server, _)| bound.by_uuid(server).is_none());
        if stranger || read.rows.len() + read.failures.len() != bound.members.len() {
            let message = "members: the endpoints reach other servers than the cluster's replicas; list one URL for each replica";
            return self.end_with(Rule::D1.blocks(ErrorCode::IncompleteInventory, message), tick);
        }
        if found.slot.as_ref() != Some(slot) {
            let message = "another reconcile changed the Keeper record first; retrying";
            return self.end_with(Rule::D1.waits(ErrorCode::CasConflict, message), tick);
        }
        if self.absence_has_changed() {
            return self.release(slot, None, tick);
        }
        if let Err(finding) = bound_to(bound, &self.facades) {
            return match finding.code {
                // Another cluster's, or other members': what PREPARED bound no longer holds.
                ErrorCode::AuthorityConflict | ErrorCode::IncompleteInventory => {
                    self.release(slot, Some(finding), tick)
                }
                _ => self.end_with(finding, tick),
            };
        }
        if tick.stopping {
            return self.held_back(tick);
        }
        let next = strategy::begin(&slot.record, self.intent.deadlines, tick.now, &tick.random);
        self.write_record(slot, slot.record.changed_to(next), After::Dispatch, tick)
    }
}
