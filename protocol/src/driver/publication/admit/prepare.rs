//! From admission to the last check: takes the record, shows its version in the status (C-14), or releases it (C-10).

use crate::admission::Admitted;
use crate::authority::Write;
use crate::authority::control_table::record_format;
use crate::driver::intent::release;
use crate::driver::publication::{
    After, BACKOFF_DOUBLINGS_MAX, Call, Driver, End, Held, Next, Requeue, State, Tick,
};
use crate::record::FullSlot;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

impl Driver {
    /// Nothing stands against the operation any more.
    pub(crate) fn prepare(&mut self, slot: Option<&FullSlot>, bound: Admitted, tick: &Tick) -> Next {
        if let Some(next) = self.gate_before_taking(slot, &bound) {
            return next;
        }
        if let Some((slot, excused)) = slot.zip(self.admission.excused.clone()) {
            return self.prepare_excused(slot, *excused, bound, tick);
        }
        if let Some(next) = self.stage(slot) {
            return next;
        }
        let format = record_format(&self.facades);
        let prepared = self.intent.prepare(slot, bound, format, tick.now, &tick.random);
        let rebuilt = self.terms.rebuild.as_ref().and_then(|gate| gate.sealed().ok()).map(Box::new);
        let prepared = prepared.map(|mut record| {
            record.extension.rebuild = rebuilt;
            record
        });
        match prepared.and_then(|prepared| self.enlisted(prepared)) {
            Ok(prepared) => self.take_slot(slot, prepared.into(), tick),
            Err(finding) => self.end_with(finding, tick),
        }
    }

    pub(crate) fn take_slot(&mut self, slot: Option<&FullSlot>, prepared: Write, tick: &Tick) -> Next {
        match slot {
            Some(slot) => self.write(slot, prepared, After::Prepared, tick),
            None => self.begin_cas(None, prepared, None, After::Prepared, tick),
        }
    }

    /// PREPARED is ours, just written or found.
    pub(crate) fn prepared(&mut self, slot: FullSlot, tick: &Tick) -> Next {
        self.admission.converged = true;
        if let Some(next) = self.gate_before_checking(&slot) {
            return next;
        }
        if self.intent.deleted {
            return self.release(&slot, None, tick);
        }
        if let Some(over) = self.expired().or_else(|| self.intent.denied.clone()) {
            return self.release(&slot, Some(over), tick);
        }
        if self.absence_has_changed() {
            return self.release(&slot, None, tick);
        }
        if self.extension.restores_in_place() {
            self.look_under(&slot.record.payload.names.candidate);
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
    pub(crate) fn hold(&mut self, held: Held, tick: &Tick) -> Next {
        self.held = Some(held);
        self.memory.trouble_since = None;
        let wait = self.backoff(BACKOFF_DOUBLINGS_MAX, tick);
        self.finish(End::Waiting, vec![], wait)
    }

    pub(crate) fn held_back(&mut self, tick: &Tick) -> Next {
        self.hold(if tick.stopping { Held::Stopping } else { Held::Suspended }, tick)
    }

    /// C-14: no dispatching CAS without an acknowledged status write.
    pub(crate) fn witnessed(&mut self, slot: FullSlot, shown: bool, tick: &Tick) -> Next {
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
        self.end_with(finding, tick)
    }

    pub(crate) fn release(&mut self, slot: &FullSlot, why: Option<Finding>, tick: &Tick) -> Next {
        match release(slot, tick.now) {
            Some(record) => self.write_record(slot, record, After::Released(why), tick),
            None => self.halt(),
        }
    }

    pub(crate) fn released(&mut self, why: Option<Finding>, tick: &Tick) -> Next {
        match why {
            _ if self.intent.deleted => self.finish(End::Gone, vec![], Requeue::Never),
            Some(finding) if finding.code == ErrorCode::AdmissionDeadline => {
                self.finish(End::Failed, vec![finding], Requeue::Never)
            }
            // T-5: each attempt writes the record, which resets the usual backoff.
            Some(finding) if finding.code == ErrorCode::AccessDenied && self.retries.refusals > 0 => {
                self.finish(End::Stalled, vec![finding], Requeue::AfterMs(self.refusal_pause_ms()))
            }
            Some(finding) => self.end_with(finding, tick),
            // Not sent: a send path that stays broken must not spin through admissions (F-3).
            None => {
                let wait = self.backoff(BACKOFF_DOUBLINGS_MAX, tick);
                self.finish(End::Waiting, vec![], wait)
            }
        }
    }
}
