//! Up to the first dispatch: who holds the slot (C-8, C-11), admission (B), witness (C-14), release (C-10).

use super::review::{admission_ask, drifted, expired, held_by};
use super::{After, BACKOFF_DOUBLINGS_MAX, Call, Driver, End, Held, Next, Requeue, State, Tick};
use crate::admission::preflight::{PreflightAnswer, Subject};
use crate::admission::{Admitted, admit_with};
use crate::authority::PendingCas;
use crate::authority::control_table::{bound_to, record_format};
use crate::authority::read::AuthorityRead;
use crate::driver::intent::release;
use crate::observation::members::{MembersAnswer, MembersAsk, Scope};
use crate::record::{Ending, Extension, Record, Slot};
use crate::strategy::exchange::replica::observe_extended;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::FenceToken;
use crate::types::phase::Phase;
use crate::types::rule::Rule;

impl Driver {
    pub(super) fn slot_read(&mut self, read: &AuthorityRead, tick: &Tick) -> Next {
        let found = match self.judge(read, tick) {
            Ok(found) => found,
            Err(finding) => return self.unread(finding, tick),
        };
        let (slot, missing) = (found.slot, found.missing);
        self.seen_slot.clone_from(&slot);
        if let Some(next) = self.first_move(slot.as_ref(), missing.as_ref(), tick) {
            return next;
        }
        if let Some(next) = self.first_in_set(slot.as_ref(), missing.as_ref(), tick) {
            return next;
        }
        let own = slot.as_ref().is_some_and(|s| s.record.operation == self.intent.operation);
        match slot {
            Some(slot) if own => self.own_slot(slot, missing, tick),
            Some(slot) => self.foreign_slot(slot, missing, tick),
            None => self.may_take(None, missing, tick),
        }
    }

    fn own_slot(&mut self, slot: Slot, missing: Option<Finding>, tick: &Tick) -> Next {
        self.converged = true;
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
                self.converged = false;
                self.may_take(Some(slot), missing, tick)
            }
            Phase::Prepared => match missing {
                // C-10: a member that cannot be read is no reason to release, but deletion and a deadline are.
                Some(finding) if !self.is_over() => self.give_up(finding, tick),
                _ => self.prepared(slot, tick),
            },
            _ => self.observe(slot, tick),
        }
    }

    fn foreign_slot(&mut self, slot: Slot, missing: Option<Finding>, tick: &Tick) -> Next {
        let listed = slot.record.payload.recent.iter().rev().find(|r| r.operation == self.intent.operation);
        match listed.map(|r| r.ending) {
            // F-2: an operation listed as completed reports success, wherever the slot is now.
            Some(Ending::Completed) => return self.finish(End::Succeeded, vec![], Requeue::Never),
            Some(Ending::Abandoned) => return self.finish(End::Failed, vec![abandoned()], Requeue::Never),
            Some(Ending::Released) | None => {}
        }
        if let Some(next) = self.resume_transition(&slot) {
            return next;
        }
        if self.intent.deleted {
            return self.finish(End::Gone, vec![], Requeue::Never);
        }
        if slot.record.phase.is_final() {
            return self.may_take(Some(slot), missing, tick);
        }
        if self.extension.set.is_some() {
            return self.meet_set(slot, missing.as_ref(), tick);
        }
        let owner = slot.record.payload.owner.clone();
        // B-5: nothing is taken over while a member's view of the slot is missing.
        if let (Phase::Prepared, Some(finding), None) = (slot.record.phase, &missing, self.expired()) {
            return self.wait_outside(vec![finding.clone()], tick);
        }
        let known = owner.kube_uid == self.intent.owner.kube_uid;
        if slot.record.phase == Phase::Prepared && known {
            self.state = State::AskingOwner(slot);
            return Call::OwnerGone(owner).into();
        }
        self.held(&slot, tick)
    }

    /// C-11: only a live GET that shows the UID gone opens a PREPARED slot.
    pub(super) fn owner_answered(&mut self, slot: Slot, gone: Option<bool>, tick: &Tick) -> Next {
        if let Some(next) = self.upkeep_asked_owner(&slot, gone, tick) {
            return next;
        }
        if let Some(next) = self.adopt_transition(&slot, gone) {
            return next;
        }
        if gone == Some(true) { self.may_take(Some(slot), None, tick) } else { self.held(&slot, tick) }
    }

    pub(super) fn held(&mut self, slot: &Slot, tick: &Tick) -> Next {
        if let Some(expired) = self.expired() {
            return self.finish(End::Failed, vec![expired], Requeue::Never);
        }
        self.wait_outside(vec![held_by(slot)], tick)
    }

    fn expired(&self) -> Option<Finding> {
        expired(&self.intent)
    }

    /// C-10: a reason to release PREPARED whatever the members say.
    fn is_over(&self) -> bool {
        self.intent.deleted || self.intent.deadline_passed || self.intent.denied.is_some()
    }

    /// The slot is free: admission.
    fn may_take(&mut self, slot: Option<Slot>, missing: Option<Finding>, tick: &Tick) -> Next {
        if self.intent.deleted {
            return self.finish(End::Gone, vec![], Requeue::Never);
        }
        if let Some(expired) = self.expired() {
            return self.fail_expired(slot, expired, tick);
        }
        if let Some(denied) = self.intent.denied.clone() {
            return self.give_up(denied, tick);
        }
        if let Some(finding) = missing {
            return self.wait_outside(vec![finding], tick);
        }
        if let Some(next) = self.refused_by_generations(slot.as_ref(), tick) {
            return next;
        }
        if let Some(next) = self.refused_partitions(slot.as_ref(), tick) {
            return next;
        }
        if let Err(finding) = self.intent.check_slot(slot.as_ref()) {
            if finding.code == ErrorCode::Superseded {
                return self.finish(End::Failed, vec![finding], Requeue::Never);
            }
            return self.wait_outside(vec![finding], tick);
        }
        if self.is_guest() {
            return self.admit_guest(slot, tick);
        }
        self.admit_where_retained(slot.as_ref());
        self.state = State::Admitting(slot);
        Call::Members(admission_ask(&self.intent.names)).into()
    }

    /// C-10: a PREPARED write that got no response could still land and take the slot for a failed object. So the slot is
    /// first taken and released: the late write then no longer matches its version.
    fn fail_expired(&mut self, slot: Option<Slot>, expired: Finding, tick: &Tick) -> Next {
        let version = slot.as_ref().map(|slot| slot.version);
        match self.retries.unanswered_prepare.take() {
            Some((over, written)) if over == version && written.0.operation == self.intent.operation => {
                let (record, extension) = *written;
                self.take_slot(
                    slot,
                    Record { fence: FenceToken::draw(&tick.random), ..record },
                    extension,
                    tick,
                )
            }
            _ => self.finish(End::Failed, vec![expired], Requeue::Never),
        }
    }

    pub(super) fn admission_read(&mut self, slot: Option<Slot>, answer: &MembersAnswer, tick: &Tick) -> Next {
        self.note_names(answer);
        if let Some(next) = self.judge_placement(slot.as_ref(), tick) {
            return next;
        }
        let mut against = self.judge_generations(slot.as_ref(), answer);
        against.extend(self.judge_activity(answer));
        let intent = &self.intent;
        let declared = intent.declared_internal_replication;
        let bound = match admit_with(&intent.names, intent.rows, declared, &self.terms, answer) {
            Ok(bound) if against.is_empty() => bound,
            Ok(_) => return self.give_up_unheld(against, tick),
            // Nobody answered this read, but a smaller one may still show what the names are.
            Err(findings) if answer.members.is_empty() => return self.wait_outside(findings, tick),
            Err(findings) => {
                // A writer explains a queue or a short count, so it is named before them.
                against.extend(findings);
                against.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
                return self.give_up_unheld(against, tick);
            }
        };
        self.converged = true;
        // B-5: a Ready PublicationCluster was probed some time ago; this is the probe before each admission.
        if let Err(finding) = bound_to(&self.others().whole(&bound.inventory), &self.facades) {
            return self.give_up(finding, tick);
        }
        if self.intent.suspended || tick.stopping {
            return self.held_back(tick);
        }
        if let Some(older) = self.intent.behind.clone() {
            return self.hold(Held::Behind(older), tick);
        }
        if let Some(next) = self.reclaim_candidate(slot.as_ref(), tick) {
            return next;
        }
        let bound =
            Admitted { database: self.admitted_database.take(), others: self.others().clone(), ..bound };
        self.admit_partitions(slot, bound)
    }

    pub(super) fn preflight(&mut self, slot: Option<Slot>, bound: Admitted) -> Next {
        let ask = Subject::of_admitted(&bound).ask(&self.intent.names);
        self.state = State::Preflighting(slot, bound);
        Call::Preflight(ask).into()
    }

    /// B-9 and what else is better known before the slot is taken. Not read again at D-1: none of it can make a
    /// statement hit the wrong table, it only makes one fail, or surprise.
    pub(super) fn preflight_read(
        &mut self,
        slot: Option<Slot>,
        bound: Admitted,
        answer: &PreflightAnswer,
        tick: &Tick,
    ) -> Next {
        let intent = &self.intent;
        let findings = Subject::of_admitted(&bound).judge(&intent.names, &intent.accepted, answer);
        // A candidate that is still being loaded must not hold up a newer one.
        self.converged = !findings.iter().any(|finding| finding.is_about(Rule::P2));
        if findings.first().is_some_and(|worst| worst.severity > Severity::Warn) {
            return self.give_up_all(findings, tick);
        }
        self.warnings.extend(findings);
        if tick.stopping {
            return self.held_back(tick);
        }
        self.survey_references(slot, bound, tick)
    }

    /// Nothing stands against the operation any more.
    pub(super) fn prepare(&mut self, slot: Option<Slot>, bound: Admitted, tick: &Tick) -> Next {
        if let Some(next) = self.gate_before_taking(slot.as_ref(), &bound) {
            return next;
        }
        if let Some(next) = self.stage(slot.as_ref()) {
            return next;
        }
        let format = record_format(&self.facades);
        let prepared =
            self.intent.prepare(slot.as_ref(), &self.extension, bound, format, tick.now, &tick.random);
        let (record, extension) = match prepared.and_then(|prepared| self.enlisted(prepared)) {
            Ok(prepared) => prepared,
            Err(finding) => return self.give_up(finding, tick),
        };
        self.take_slot(slot, record, extension, tick)
    }

    fn take_slot(&mut self, slot: Option<Slot>, record: Record, extension: Extension, tick: &Tick) -> Next {
        let Some(server) = self.server.clone() else { return self.halt() };
        match slot {
            Some(slot) => self.swap_extended(&slot, record, extension, After::Prepared, tick),
            None => {
                let (cas, mutation) = PendingCas::create(record, extension, server.clone(), tick.now);
                self.state = State::Swapping(cas, After::Prepared);
                Call::Mutate(server, mutation).into()
            }
        }
    }

    /// PREPARED is ours, just written or found.
    pub(super) fn prepared(&mut self, slot: Slot, tick: &Tick) -> Next {
        self.converged = true;
        if let Some(next) = self.gate_before_checking(&slot) {
            return next;
        }
        if self.intent.deleted {
            return self.release(&slot, None, tick);
        }
        if let Some(over) = self.expired().or_else(|| self.intent.denied.clone()) {
            return self.release(&slot, Some(over), tick);
        }
        if self.intent.suspended || tick.stopping {
            return self.held_back(tick);
        }
        if !self.shows_version() {
            return self.check_queue(slot, None);
        }
        if self.intent.witnessed == Some((self.intent.root, slot.version)) {
            return self.check_queue(slot, None);
        }
        let shown = Call::Witness(self.intent.root, slot.version).into();
        self.state = State::Witnessing(slot);
        shown
    }

    /// Nothing is wrong, and nothing may begin now.
    fn hold(&mut self, held: Held, tick: &Tick) -> Next {
        self.held = Some(held);
        self.memory.trouble_since = None;
        let wait = self.backoff(BACKOFF_DOUBLINGS_MAX, tick);
        self.finish(End::Waiting, vec![], wait)
    }

    pub(super) fn held_back(&mut self, tick: &Tick) -> Next {
        self.hold(if tick.stopping { Held::Stopping } else { Held::Suspended }, tick)
    }

    /// C-14: no dispatching CAS without an acknowledged status write.
    pub(super) fn witnessed(&mut self, slot: Slot, shown: bool, tick: &Tick) -> Next {
        if shown {
            self.intent.witnessed = Some((self.intent.root, slot.version));
            self.retries.witness_failures = 0;
            return self.check_queue(slot, None);
        }
        let message = "the operator could not write the object's status, and sends no statement until it can";
        let finding = Rule::C14.waits(ErrorCode::CasConflict, message);
        self.retries.witness_failures = self.retries.witness_failures.saturating_add(1);
        if self.retries.status_is_unwritable() {
            return self.release(&slot, Some(finding), tick);
        }
        self.give_up(finding, tick)
    }

    pub(super) fn release(&mut self, slot: &Slot, why: Option<Finding>, tick: &Tick) -> Next {
        match release(slot, tick.now) {
            Some(record) => self.swap(slot, record, After::Released(why), tick),
            None => self.halt(),
        }
    }

    pub(super) fn released(&mut self, why: Option<Finding>, tick: &Tick) -> Next {
        match why {
            _ if self.intent.deleted => self.finish(End::Gone, vec![], Requeue::Never),
            Some(finding) if finding.code == ErrorCode::AdmissionDeadline => {
                self.finish(End::Failed, vec![finding], Requeue::Never)
            }
            // T-5: each attempt writes the record, which resets the usual backoff.
            Some(finding) if finding.code == ErrorCode::AccessDenied && self.retries.refusals > 0 => {
                self.finish(End::Stalled, vec![finding], Requeue::AfterMs(self.refusal_pause_ms()))
            }
            Some(finding) => self.give_up(finding, tick),
            // Not sent: a send path that stays broken must not spin through admissions (F-3).
            None => {
                let wait = self.backoff(BACKOFF_DOUBLINGS_MAX, tick);
                self.finish(End::Waiting, vec![], wait)
            }
        }
    }

    /// H-2.
    pub(super) fn looked_back(&mut self, slot: &Slot, answer: &MembersAnswer) -> Next {
        self.states = observe_extended(&slot.record, &self.extension, answer).0;
        let findings = drifted(slot, &self.extension, answer).into_iter().collect();
        self.finish(End::Succeeded, findings, Requeue::Never)
    }

    pub(super) fn ask(&self, scope: Scope, names: Vec<String>) -> MembersAsk {
        MembersAsk {
            scope,
            cluster: self.intent.names.cluster.clone(),
            database: self.intent.names.database.clone(),
            names,
            health_of: None,
            count_of: None,
        }
    }
}

pub(super) fn abandoned() -> Finding {
    Rule::J2.blocks(
        ErrorCode::OutcomeUnknown,
        "a NotApplied verdict ended the publication; publish again under a new candidate name",
    )
}
