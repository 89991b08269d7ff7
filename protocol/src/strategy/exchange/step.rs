//! F, G: `step(record, evidence) -> decision`. Total; returns data, performs nothing.

use crate::authority::Now;
use crate::observation::queue::QueueDoubt;
use crate::record::{Destination, Dispatch, ErrorNote, Record, Repair};
use crate::strategy::decision::{Allowance, Decision, Evidence, Step};
use crate::strategy::dispatches::{absorb, with_dispatch};
use crate::strategy::exchange::classify::{Classification, QueueSummary, classify};
use crate::strategy::exchange::cleanup::{Cleanup, CleanupStep};
use crate::strategy::exchange::replica::ReplicaState;
use crate::types::identity::{Action, Random};
use crate::types::phase::{Actor, Edge, Phase, edge};

/// Decides on a record after PREPARED (PREPARED itself is admission's, see [`crate::admission`]).
pub fn step(record: &Record, evidence: &Evidence, allowance: Allowance, now: Now, random: &Random) -> Step {
    let absorbed = absorb(record, evidence);
    let states: Vec<&ReplicaState> = evidence.states.values().collect();
    // the proof of a repair takes the place of the swap's queue result.
    let repaired = record.epoch == 1 && record.extension.repair.as_deref().is_some_and(Repair::is_finished);
    let queue = if repaired { QueueSummary::TerminalSuccess } else { summary(&absorbed, evidence) };
    let destination = &record.extension.retention.destination();
    let aside = record.extension.aside(&record.payload.names);
    let class = classify(record.phase, &states, queue, evidence.drift.is_some());
    let mut planner =
        Planner { record, destination, aside, repaired, absorbed, evidence, allowance, now, random };
    match class {
        Classification::Nothing => Step { class, decision: Decision::Done },
        Classification::Committed => planner.committed(),
        Classification::Cleanup => planner.cleanup(),
        _ => Step { class, decision: planner.hold(class) },
    }
}

/// F: "queue" is the stored receipt if there is one.
fn summary(absorbed: &Record, evidence: &Evidence) -> QueueSummary {
    match absorbed.last_dispatch() {
        None => QueueSummary::NothingDispatched,
        Some(Dispatch { receipt: Some(receipt), .. }) => QueueSummary::of_receipt(receipt),
        Some(dispatch) => evidence
            .queues
            .get(&dispatch.epoch)
            .map_or(QueueSummary::Unknown(QueueDoubt::Unreadable), QueueSummary::of_view),
    }
}

struct Planner<'a> {
    record: &'a Record,
    destination: &'a Destination,
    aside: &'a str,
    repaired: bool,
    absorbed: Record,
    evidence: &'a Evidence,
    allowance: Allowance,
    now: Now,
    random: &'a Random,
}

impl Planner<'_> {
    /// Stores what was learnt, or waits, or fails closed.
    fn hold(&mut self, class: Classification) -> Decision {
        let bound = self.absorbed.last_dispatch().is_some_and(|d| d.entry.is_some());
        let phase = match self.record.phase {
            Phase::Dispatching if bound => Phase::InProgress,
            Phase::RetireDispatching if bound => Phase::RetirePending,
            Phase::DropDispatching if bound => Phase::DropPending,
            same => same,
        };
        if self.absorbed.payload.dispatches != self.record.payload.dispatches {
            self.absorbed.payload.error =
                class.code().map(|code| ErrorNote { code: code.as_str().to_owned() });
            return self.store(phase);
        }
        if class.is_transient() { Decision::Wait } else { Decision::FailClosed }
    }

    fn store(&mut self, phase: Phase) -> Decision {
        // The table reads RETIRE_DISPATCHING or DROP_DISPATCHING to itself as a new epoch; without one it is
        // D-6: an earlier epoch's receipt that came late.
        let kept = phase == self.record.phase && phase.keeps_evidence();
        if !kept && edge(Actor::Own, self.record.phase, phase) != Some(Edge::Advance) {
            return Decision::FailClosed;
        }
        Decision::Store(Box::new(self.successor(phase)))
    }

    fn successor(&self, phase: Phase) -> Record {
        let mut next = self.absorbed.clone();
        next.phase = phase;
        next.payload.updated_ms = self.now.wall_ms;
        if phase.is_final() {
            next.payload.error = None;
        }
        next
    }

    /// All COMMITTED and the publication's receipt complete.
    fn committed(&mut self) -> Step {
        if self.record.payload.predecessor.is_none() {
            return Step { class: Classification::Committed, decision: self.store(Phase::Completed) };
        }
        match self.next_cleanup() {
            Ok(next) => Step { class: Classification::Committed, decision: next },
            // Published, but cleanup may not begin yet: what is proved is stored now.
            Err(_) => Step { class: Classification::Committed, decision: self.store(Phase::Committed) },
        }
    }

    fn cleanup(&mut self) -> Step {
        match self.next_cleanup() {
            Ok(decision) => Step { class: Classification::Cleanup, decision },
            Err(Classification::Cleanup) => {
                Step { class: Classification::Cleanup, decision: self.hold(Classification::Cleanup) }
            }
            Err(blocked) => Step { class: blocked, decision: self.hold(blocked) },
        }
    }

    /// The record for the next cleanup step, or why no step may be taken now.
    fn next_cleanup(&mut self) -> Result<Decision, Classification> {
        let Self { record, destination, aside, repaired, evidence, allowance, .. } = *self;
        let absorbed = &self.absorbed;
        Ok(
            match (Cleanup { record, destination, aside, repaired, absorbed, evidence, allowance }).next()? {
                CleanupStep::Complete => self.store(Phase::Completed),
                CleanupStep::Retire(from) => {
                    let to = record.payload.names.retired(self.random);
                    self.dispatch(Phase::RetireDispatching, (Action::Retire, from, Some(to)))
                }
                CleanupStep::Gather { from, to } => {
                    self.dispatch(Phase::RetireDispatching, (Action::Retire, from, Some(to)))
                }
                CleanupStep::Drop(retired) => {
                    self.dispatch(Phase::DropDispatching, (Action::Drop, retired.as_str().to_owned(), None))
                }
            },
        )
    }

    fn dispatch(&self, phase: Phase, dispatch: (Action, String, Option<String>)) -> Decision {
        if edge(Actor::Own, self.record.phase, phase) != Some(Edge::Dispatch) {
            return Decision::FailClosed;
        }
        let next =
            with_dispatch(self.successor(phase), dispatch, self.allowance.deadlines, self.now, self.random);
        Decision::Dispatch(Box::new(next))
    }
}
