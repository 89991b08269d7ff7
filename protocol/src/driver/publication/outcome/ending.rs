//! How a pass ends, and its report.

use crate::driver::publication::admit::moving;
use crate::driver::publication::repair::repairs;
use crate::driver::publication::{
    BACKOFF_DOUBLINGS_MAX, Conclusion, End, Ending, Held, Pass, Report, Requeue, Then, Tick, troubled,
};
use crate::strategy::exchange::classify::Classification;
use crate::types::finding::Finding;
use crate::types::limits::REPAIR_REOBSERVE_MS;
use crate::types::phase::Phase;

/// The first looks at a record, which cover the life of a permit, come at least this often.
const EARLY_LOOKS: u32 = 10;
const EARLY_LOOK_MS: u64 = 3_000;

impl Pass {
    /// What may pass by itself is waited for within a grace (F-3).
    pub(crate) fn troubled(&mut self, findings: Vec<Finding>, tick: &Tick) -> Then {
        // C-14: what never showed a version was never dispatched; C-11 frees a record that it may hold.
        // What was just seen in flight is not forgotten because the object's status was read before its witness.
        let in_flight = self.seen_record.as_ref().is_some_and(|s| {
            s.record.operation == self.intent.operation
                && s.record.phase != Phase::Prepared
                && !s.record.phase.is_final()
        });
        if self.intent.deleted && self.intent.witnessed.is_none() && !in_flight {
            return Then::done(End::Gone);
        }
        let (end, requeue) = troubled(&mut self.memory, &findings, tick.now, &tick.random);
        Then::end(end, findings, requeue)
    }

    /// Nothing is wrong, and nothing may begin now.
    pub(crate) fn hold(&mut self, held: Held, tick: &Tick) -> Then {
        self.report.held = Some(held);
        self.memory.trouble_since = None;
        self.back_off(End::Waiting, vec![], tick)
    }

    pub(crate) fn back_off(&mut self, end: End, findings: Vec<Finding>, tick: &Tick) -> Then {
        Then::end(end, findings, Requeue::AfterMs(self.memory.backoff(BACKOFF_DOUBLINGS_MAX, &tick.random)))
    }

    pub(crate) fn finish(&mut self, Ending { end, mut findings, requeue }: Ending) -> Box<Report> {
        let requeue = self.hurried(end, requeue);
        moving::name_in_findings(self, &mut findings);
        let findings = self.retries.with_refusal(end, findings);
        let seen = self.seen_record.take();
        let stored = seen.clone().filter(|stored| stored.record.operation == self.intent.operation);
        let memory = std::mem::take(&mut self.memory);
        let mut report = Report { end, stored, findings, requeue, memory, ..self.report.clone() };
        // A set does this itself, once it has ended.
        if let Some(seen) = seen.filter(|_| self.upkeep.is_none() && !self.set.is_member()) {
            report.fail_for_late_writes(&seen.record, self.intent.operation);
        }
        Box::new(report)
    }

    /// Nothing tells the operator that a fault has ended, so whoever repairs keeps looking.
    fn hurried(&self, end: End, requeue: Requeue) -> Requeue {
        let may_pass = end == End::Waiting || self.report.class.is_none_or(Classification::is_transient);
        let is_open = match self.seen_record.as_ref().map(|stored| &stored.record) {
            Some(record) if record.operation != self.intent.operation => false,
            Some(record) => record.phase.keeps_evidence() && (record.epoch == 1 || may_pass),
            None => self.intent.witnessed.is_some(),
        };
        let is_early = end == End::Waiting && self.memory.attempt < EARLY_LOOKS;
        match requeue {
            Requeue::AfterMs(ms) if repairs(self) && is_open => {
                Requeue::AfterMs(ms.min(if is_early { EARLY_LOOK_MS } else { REPAIR_REOBSERVE_MS }))
            }
            other => other,
        }
    }

    /// Adds what the pass has found beside its report and its record.
    pub(crate) fn add_to(&self, conclusion: &mut Conclusion) {
        conclusion.move_writes = self.move_writes;
        conclusion.audit.clone_from(&self.admission.audit);
        conclusion.repair = self.repair;
        conclusion.conflicts.clone_from(&self.conflicts);
        conclusion.listed.clone_from(&self.admission.listed);
    }
}
