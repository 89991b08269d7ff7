//! How a pass ends, and its report.

use crate::driver::intent::invariant;
use crate::driver::publication::{Call, Driver, End, Next, Report, Requeue, State, Tick, troubled};
use crate::types::finding::Finding;
use crate::types::phase::Phase;

impl Driver {
    /// Ends the pass with a finding. What may pass by itself is waited for within a grace (F-3).
    pub(crate) fn end_with(&mut self, finding: Finding, tick: &Tick) -> Next {
        self.end_with_all(vec![finding], tick)
    }

    pub(crate) fn end_with_all(&mut self, findings: Vec<Finding>, tick: &Tick) -> Next {
        // C-14: what never showed a version was never dispatched; C-11 frees a slot that it may hold.
        // What was just seen in flight is not forgotten because the object's status was read before its witness.
        let in_flight = self.seen_slot.as_ref().is_some_and(|s| {
            s.record.operation == self.intent.operation
                && s.record.phase != Phase::Prepared
                && !s.record.phase.is_final()
        });
        if self.intent.deleted && self.intent.witnessed.is_none() && !in_flight {
            return self.finish(End::Gone, vec![], Requeue::Never);
        }
        let (end, requeue) = troubled(&mut self.memory, &findings, tick.now, &tick.random);
        self.finish(end, findings, requeue)
    }

    pub(crate) fn halt(&mut self) -> Next {
        self.finish(End::Halted, vec![invariant()], Requeue::Never)
    }

    pub(crate) fn finish(&mut self, end: End, findings: Vec<Finding>, requeue: Requeue) -> Next {
        self.finished(end, findings, requeue).into()
    }

    pub(crate) fn finished(&mut self, end: End, findings: Vec<Finding>, requeue: Requeue) -> Call {
        self.state = State::Done;
        let requeue = self.hurried(end, requeue);
        let findings = self.told_of_move(findings);
        let own = self.seen_slot.take().filter(|s| s.record.operation == self.intent.operation);
        Call::Finish(Box::new(Report {
            end,
            slot: own.map(|slot| slot.base()),
            class: self.observed.class,
            findings: self.with_refusal(end, findings),
            warnings: std::mem::take(&mut self.warnings),
            states: std::mem::take(&mut self.observed.states),
            queues: std::mem::take(&mut self.observed.queues),
            stuck: self.observed.stuck.take(),
            evidence: self.observed.evidence.take(),
            held: self.held.take(),
            converged: self.admission.converged,
            passed: self.passed.clone(),
            history: std::mem::take(&mut self.history),
            looked_at: self.observed.looked_at_version,
            target: self.admission.target.take(),
            candidate: self.admission.candidate.take(),
            server_versions: std::mem::take(&mut self.server_versions),
            requeue,
            memory: std::mem::take(&mut self.memory),
        }))
    }
}
