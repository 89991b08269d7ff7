//! How a pass ends, and its report.

use super::{Call, Driver, End, Next, Report, Requeue, State, Tick, troubled};
use crate::driver::intent::invariant;
use crate::types::finding::Finding;
use crate::types::phase::Phase;

impl Driver {
    /// Ends the pass with a finding. What may pass by itself is waited for within a grace (F-3).
    pub(super) fn give_up(&mut self, finding: Finding, tick: &Tick) -> Next {
        self.give_up_all(vec![finding], tick)
    }

    pub(super) fn give_up_all(&mut self, findings: Vec<Finding>, tick: &Tick) -> Next {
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

    pub(super) fn halt(&mut self) -> Next {
        self.finish(End::Halted, vec![invariant()], Requeue::Never)
    }

    pub(super) fn finish(&mut self, end: End, findings: Vec<Finding>, requeue: Requeue) -> Next {
        self.finished(end, findings, requeue).into()
    }

    pub(super) fn finished(&mut self, end: End, findings: Vec<Finding>, requeue: Requeue) -> Call {
        self.state = State::Done;
        let requeue = self.hurried(end, requeue);
        let findings = self.told_of_move(findings);
        let own = self.seen_slot.take().filter(|s| s.record.operation == self.intent.operation);
        Call::Finish(Box::new(Report {
            end,
            slot: own,
            class: self.class,
            findings: self.with_refusal(end, findings),
            warnings: std::mem::take(&mut self.warnings),
            states: std::mem::take(&mut self.states),
            queues: std::mem::take(&mut self.queues),
            stuck: self.stuck.take(),
            evidence: self.evidence.take(),
            held: self.held.take(),
            converged: self.converged,
            passed: self.passed.clone(),
            history: std::mem::take(&mut self.history),
            looked_at: self.looked_at_version,
            target: self.target.take(),
            candidate: self.candidate.take(),
            server_versions: std::mem::take(&mut self.server_versions),
            requeue,
            memory: std::mem::take(&mut self.memory),
        }))
    }
}
