//! D-1: the last check, between PREPARED and the publishing dispatch.

use super::review::admission_ask;
use super::{After, Call, Driver, Next, State, Tick};
use crate::admission::revalidation::{Revalidation, revalidate_with};
use crate::authority::control_table::bound_to;
use crate::authority::read::AuthorityRead;
use crate::observation::members::MembersAnswer;
use crate::record::Slot;
use crate::strategy;
use crate::types::code::ErrorCode;
use crate::types::rule::Rule;

impl Driver {
    pub(super) fn revalidate(&mut self, slot: Slot) -> Next {
        let ask = admission_ask(&self.intent.names);
        self.state = State::Revalidating(slot);
        Call::Members(ask).into()
    }

    pub(super) fn revalidated(&mut self, slot: Slot, answer: &MembersAnswer, tick: &Tick) -> Next {
        if let Some(finding) = self.appeared_elsewhere(&slot, answer) {
            return self.release(&slot, Some(finding), tick);
        }
        let against = self.judge_activity(answer).into_iter().next().or(self.engine_changed(answer));
        let declared = self.intent.declared_internal_replication;
        match revalidate_with(&slot.record, &self.extension, declared, &self.terms, answer).and(against) {
            Revalidation::Holds => self.confirm_partitions(slot),
            Revalidation::Changed(finding) => self.release(&slot, Some(finding), tick),
            Revalidation::Unreadable(finding) => self.give_up(finding, tick),
        }
    }

    /// D-1, last read before the CAS: every member must read the PREPARED record that was judged.
    pub(super) fn revalidated_slot(&mut self, slot: &Slot, read: &AuthorityRead, tick: &Tick) -> Next {
        let found = match self.judge(read, tick) {
            Ok(found) => found,
            Err(finding) => return self.give_up(finding, tick),
        };
        if let Some(finding) = found.missing {
            return self.give_up(finding, tick);
        }
        // D-1, D-2: an endpoint that reaches a stranger would observe drift after the dispatch, or send it there.
        let bound = &self.extension.whole(&slot.record.payload.inventory);
        let stranger = read.rows.iter().any(|(server, _)| bound.by_uuid(server).is_none());
        if stranger || read.rows.len() != bound.members.len() {
            let message = "members: the endpoints reach other servers than the cluster's replicas; list one URL for each replica";
            return self.give_up(Rule::D1.blocks(ErrorCode::IncompleteInventory, message), tick);
        }
        if found.slot.as_ref() != Some(slot) {
            let message = "another reconcile changed the Keeper record first; retrying";
            return self.give_up(Rule::D1.waits(ErrorCode::CasConflict, message), tick);
        }
        if let Err(finding) = bound_to(bound, &self.facades) {
            return match finding.code {
                // Another cluster's, or other members': what PREPARED bound no longer holds.
                ErrorCode::AuthorityConflict | ErrorCode::IncompleteInventory => {
                    self.release(slot, Some(finding), tick)
                }
                _ => self.give_up(finding, tick),
            };
        }
        if tick.stopping {
            return self.held_back(tick);
        }
        let next = strategy::begin(&slot.record, self.intent.deadlines, tick.now, &tick.random);
        self.swap(slot, next, After::Dispatch, tick)
    }
}
