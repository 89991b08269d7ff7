//! The first decision of a pass: whose the Keeper record is (C-8, C-11), and whether this publication may be admitted.

use crate::authority::read::AuthorityRead;
use crate::driver::examination::{Facts, drifted, expired, held_against};
use crate::driver::publication::{Call, Driver, End, Next, Requeue, State, Tick};
use crate::driver::rebuilt::{Listed, earlier_operation};
use crate::observation::members::{MembersAnswer, Scope};
use crate::record::{Ending, FullSlot};
use crate::strategy::exchange::replica::member_states;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::FenceToken;
use crate::types::phase::Phase;
use crate::types::rule::Rule;

impl Driver {
    pub(crate) fn slot_read(&mut self, read: &AuthorityRead, tick: &Tick) -> Next {
        let found = match self.judge(read, tick) {
            Ok(found) => found,
            Err(finding) => return self.unread(finding, tick),
        };
        let (slot, missing) = (found.slot, found.missing);
        self.seen_slot.clone_from(&slot);
        // The coordinator decides this for all tables of a set together.
        if let Some(slot) = slot.as_ref().filter(|_| !self.is_in_set()) {
            self.intent.operation =
                earlier_operation(&self.intent, &self.terms, slot).unwrap_or(self.intent.operation);
        }
        if let Some(next) = self.first_move(slot.as_ref(), missing.as_ref(), tick) {
            return next;
        }
        if let Some(next) = self.first_in_set(slot.as_ref(), missing.as_ref(), tick) {
            return next;
        }
        let missing = self.unexcused(slot.as_ref(), read, missing);
        let own = slot.as_ref().is_some_and(|s| s.record.operation == self.intent.operation);
        match slot {
            Some(slot) if own => self.own_slot(slot, missing, tick),
            Some(slot) => self.foreign_slot(slot, missing, tick),
            None => self.may_take(None, missing, tick),
        }
    }

    fn own_slot(&mut self, slot: FullSlot, missing: Option<Finding>, tick: &Tick) -> Next {
        self.admission.converged = true;
        match slot.record.phase {
            Phase::Completed if self.intent.witnessed.is_some() => {
                self.finish(End::Succeeded, vec![], Requeue::Never)
            }
            // H-2: asked again by another object with the same invocation: report, and look whether it still holds.
            Phase::Completed => {
                let ask = self.ask(Scope::Each, slot.record.all_names());
                self.state = State::LookingBack(slot);
                Call::Members(ask).into()
            }
            Phase::Abandoned => self.finish(End::Failed, vec![self.abandoned()], Requeue::Never),
            Phase::Released => {
                self.admission.converged = false;
                self.may_take(Some(slot), missing, tick)
            }
            Phase::Prepared => match missing {
                // C-10: a member that cannot be read is no reason to release, but deletion and a deadline are.
                Some(finding) if !self.is_over() => self.end_with(finding, tick),
                _ => self.prepared(slot, tick),
            },
            _ => self.observe(slot, tick),
        }
    }

    fn foreign_slot(&mut self, slot: FullSlot, missing: Option<Finding>, tick: &Tick) -> Next {
        let listed = slot.record.payload.recent.iter().rev().find(|r| r.operation == self.intent.operation);
        match listed.map(|r| r.ending) {
            // F-2: an operation listed as completed reports success, wherever the slot is now.
            Some(Ending::Completed) => {
                self.admission.listed = Listed::of(&slot, self.intent.operation).map(Box::new);
                return self.finish(End::Succeeded, vec![], Requeue::Never);
            }
            Some(Ending::Abandoned) => return self.finish(End::Failed, vec![abandoned()], Requeue::Never),
            Some(Ending::Released) | None => {}
        }
        if let Some(next) = self.resume_transition(&slot, tick) {
            return next;
        }
        if self.intent.deleted {
            return self.finish(End::Gone, vec![], Requeue::Never);
        }
        if slot.record.phase.is_final() {
            return self.may_take(Some(slot), missing, tick);
        }
        if self.extension.set.is_some() {
            return self.examine_other_set(slot, missing.as_ref(), tick);
        }

        // B-5: nothing is taken over while a member's view of the slot is missing.
        if let (Phase::Prepared, Some(finding), None) = (slot.record.phase, &missing, self.expired()) {
            return self.wait_outside(vec![finding.clone()], tick);
        }
        if slot.record.phase == Phase::Prepared {
            return self.ask_for_owner(slot, tick);
        }
        if self.is_foreign(&slot) {
            // Only the upkeep can finish it, and it may not know of this record yet.
            self.met.waited_for = Some(slot.record.target());
        }
        self.held(&slot, tick)
    }

    /// C-11: only an owner that is gone opens a PREPARED slot.
    pub(crate) fn owner_answered(&mut self, slot: FullSlot, gone: Option<bool>, tick: &Tick) -> Next {
        if let Some(next) = self.upkeep_asked_owner(&slot, gone, tick) {
            return next;
        }
        if let Some(next) = self.adopt_transition(&slot, gone) {
            return next;
        }
        if gone == Some(true) { self.may_take(Some(slot), None, tick) } else { self.held(&slot, tick) }
    }

    pub(crate) fn held(&mut self, slot: &FullSlot, tick: &Tick) -> Next {
        if let Some(expired) = self.expired() {
            return self.finish(End::Failed, vec![expired], Requeue::Never);
        }
        self.wait_outside(vec![held_against(slot, &self.intent.owner)], tick)
    }

    pub(crate) fn expired(&self) -> Option<Finding> {
        expired(&self.intent)
    }

    /// C-10: a reason to release PREPARED whatever the members say.
    fn is_over(&self) -> bool {
        self.intent.deleted || self.intent.deadline_passed || self.intent.denied.is_some()
    }

    /// The record is free.
    fn may_take(&mut self, slot: Option<FullSlot>, missing: Option<Finding>, tick: &Tick) -> Next {
        if self.intent.deleted {
            return self.finish(End::Gone, vec![], Requeue::Never);
        }
        if let Some(expired) = self.expired() {
            return self.fail_expired(slot.as_ref(), expired, tick);
        }
        if let Some(denied) = self.intent.denied.clone() {
            return self.end_with(denied, tick);
        }
        if let Some(finding) = missing {
            return self.wait_outside(vec![finding], tick);
        }
        self.admit(slot, Facts::default(), tick)
    }

    /// C-10: a PREPARED write that got no response could still land and take the slot for a failed object. So the slot is
    /// first taken and released: the late write then no longer matches its version.
    fn fail_expired(&mut self, slot: Option<&FullSlot>, expired: Finding, tick: &Tick) -> Next {
        let version = slot.map(|slot| slot.version);
        match self.retries.unanswered_prepare.take() {
            Some((over, mut write)) if over == version && write.record.operation == self.intent.operation => {
                write.record.fence = FenceToken::draw(&tick.random);
                self.take_slot(slot, *write, tick)
            }
            _ => self.finish(End::Failed, vec![expired], Requeue::Never),
        }
    }

    /// Reports a completed publication again, with a warning if the target has changed since (H-2).
    pub(crate) fn looked_back(&mut self, slot: &FullSlot, answer: &MembersAnswer) -> Next {
        self.observed.states = member_states(&slot.record, answer).0;
        let findings = drifted(slot, answer).into_iter().collect();
        self.finish(End::Succeeded, findings, Requeue::Never)
    }
}

pub(crate) fn abandoned() -> Finding {
    Rule::J2.blocks(
        ErrorCode::OutcomeUnknown,
        "a NotApplied verdict ended the publication; publish again under a new candidate name",
    )
}
