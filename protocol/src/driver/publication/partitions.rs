//! T: the reads of a publication that replaces partitions. `admission/partitions/` and `strategy/partitions/` judge them.

use super::part::Stage;
use super::{After, BACKOFF_DOUBLINGS_MAX, Call, Driver, End, Next, Requeue, State, Tick};
use crate::admission::partitions::{PartitionAnswer, PartitionAsk, Subject, is_a_target};
use crate::admission::{Admitted, Terms, retention};
use crate::authority::PendingCas;
use crate::authority::local::LocalOutcome;
use crate::authority::read::AuthorityRead;
use crate::driver::intent::Intent;
use crate::observation::members::{MembersAnswer, Scope};
use crate::record::{Extension, Recent, Record, SetEnding, Slot};
use crate::strategy::exchange::classify::Classification;
use crate::strategy::partitions::{Replacement, Stop, Write};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{Names, target_key};
use crate::types::phase::Phase;
use crate::types::rule::Rule;
use crate::verdict::evidence;

/// What the driver is waiting for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Step {
    /// T-1: the record under the candidate's name.
    OwnRecord(Gate),
    /// T-2.
    Parts(Gate),
    // One look at a dispatched record: tables, running statements, sync, parts.
    Members(Slot),
    Running(Slot, MembersAnswer),
    Sync(Slot, MembersAnswer),
    Look(Slot, MembersAnswer),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[allow(clippy::large_enum_variant, reason = "a driver has one at most")]
pub(super) enum Gate {
    Admission(Option<Slot>, Admitted),
    /// D-1.
    LastCheck(Slot),
}

/// What the spec and the record say against an operation, as far as partitions are concerned.
pub(super) fn refusal(
    intent: &Intent,
    terms: &Terms,
    slot: Option<&Slot>,
    extension: &Extension,
) -> Option<Finding> {
    let asked = &terms.partitions;
    if let Some(fault) = asked.faults(&intent.names).into_iter().next() {
        return Some(fault);
    }
    let Slot { record, version } = slot?;
    if asked.apply() && extension.placement.is_some() {
        let message = "partitions: the target has a TablePlacement, so it can be published only as a whole";
        return Some(Rule::T2.blocks(ErrorCode::UnsupportedTopology, message));
    }
    let generations = record.generations(extension);
    if let Ok(Some(kept)) = retention::restored(&intent.names, &terms.retention, &generations)
        && let Some(other) = asked.cannot_restore(kept)
    {
        return Some(other);
    }
    // Publications of different partitions do not supersede each other.
    let spans = record.spans(extension);
    let overlaps = |recent: &Recent| {
        let span = spans.iter().find(|span| span.operation == recent.operation);
        asked.list.iter().any(|id| span.is_none_or(|span| span.first <= *id && *id <= span.last))
    };
    let recent = record.recent_with_self(*version);
    let newer = recent.iter().find(|r| intent.is_older_than(r) && overlaps(r))?;
    let message = format!(
        "a newer object has published these partitions, or a range around them (operation {}); to publish this candidate anyway, create a new object",
        newer.operation.short()
    );
    Some(Rule::Api.blocks(ErrorCode::Superseded, message))
}

impl Driver {
    pub(super) fn refused_partitions(&mut self, slot: Option<&Slot>, tick: &Tick) -> Option<Next> {
        let finding = refusal(&self.intent, &self.terms, slot, &self.extension)?;
        Some(match finding.code {
            ErrorCode::SpecInvalid => self.give_up(finding, tick),
            _ => self.finish(End::Failed, vec![finding], Requeue::Never),
        })
    }

    /// The candidate has converged.
    pub(super) fn admit_partitions(&mut self, slot: Option<Slot>, bound: Admitted) -> Next {
        if !self.terms.partitions.apply() {
            return self.prove_distribution(slot, bound);
        }
        self.read_own_record(Gate::Admission(slot, bound))
    }

    /// D-1 holds so far.
    pub(super) fn confirm_partitions(&mut self, slot: Slot) -> Next {
        if self.extension.partial.is_none() {
            return self.confirm_distribution(slot);
        }
        self.read_own_record(Gate::LastCheck(slot))
    }

    fn read_own_record(&mut self, gate: Gate) -> Next {
        let Names { cluster, database, candidate, .. } = &self.intent.names;
        let key = target_key(self.intent.root, cluster, database, candidate).to_string();
        self.awaiting(Step::OwnRecord(gate), Call::ReadSlot(key).into())
    }

    fn awaiting(&mut self, step: Step, call: Next) -> Next {
        self.state = State::Partitions(Box::new(step));
        call
    }

    pub(super) fn own_record_read(&mut self, step: Step, read: &AuthorityRead, tick: &Tick) -> Next {
        let Step::OwnRecord(gate) = step else { return self.halt() };
        if let Some(finding) = is_a_target(&self.intent.names, read) {
            return self.close_gate(gate, vec![finding], tick);
        }
        let ask = PartitionAsk::new(&self.intent.names, &self.terms.partitions.list);
        self.awaiting(Step::Parts(gate), Next::Partitions(ask))
    }

    fn judge_partitions(&mut self, gate: Gate, answer: &PartitionAnswer, tick: &Tick) -> Next {
        let (names, rows, terms) = (&self.intent.names, self.intent.rows, &self.terms);
        let in_set = self.part.stage != Stage::Alone;
        let judged = match &gate {
            Gate::Admission(_, bound) => {
                Subject { in_set, ..Subject::new((names, rows), terms, bound, bound.database.is_some()) }
                    .judge(answer)
            }
            Gate::LastCheck(Slot { record, .. }) => {
                let (inventory, by_member) =
                    (&record.payload.inventory, &self.extension.tables(&record.payload));
                let replicated_database = self.extension.database.is_some();
                Subject { names, rows, terms, inventory, by_member, replicated_database, in_set }
                    .judge(answer)
            }
        };
        match (judged, gate) {
            (Err(findings), gate) => self.close_gate(gate, findings, tick),
            (Ok(partial), Gate::Admission(slot, mut bound)) => {
                // The twin is retained. The source is dropped.
                bound.retention.seconds = None;
                bound.partial = Some(Box::new(partial));
                self.prove_distribution(slot, bound)
            }
            (Ok(now), Gate::LastCheck(slot)) => {
                if self.extension.partial.as_ref().is_some_and(|admitted| admitted.groups == now.groups) {
                    return self.confirm_distribution(slot);
                }
                let message = "candidate: its parts changed after the publication was admitted";
                // S-4: a committed set admits nothing again, so waiting would not help.
                let code = match self.is_committed_to_set() {
                    true => ErrorCode::CandidateInvalid,
                    false => ErrorCode::CandidateNotConverged,
                };
                self.release(&slot, Some(Rule::T3.waits(code, message)), tick)
            }
        }
    }

    fn close_gate(&mut self, gate: Gate, findings: Vec<Finding>, tick: &Tick) -> Next {
        match (gate, findings.first()) {
            (Gate::LastCheck(slot), Some(worst)) if !worst.is_about(Rule::B2) => {
                self.release(&slot, Some(worst.clone()), tick)
            }
            (Gate::LastCheck(_), _) => self.give_up_all(findings, tick),
            // A candidate that has to be loaded again must not hold up a newer one.
            (Gate::Admission(..), _) => {
                self.converged = false;
                self.give_up_all(findings, tick)
            }
        }
    }

    /// T-3: the CAS that commits to the whole list. It permits nothing.
    pub(super) fn begin_partitions(
        &mut self,
        from: &Slot,
        record: Record,
        extension: Extension,
        tick: &Tick,
    ) -> Next {
        let Some(server) = self.server.clone().filter(|_| extension.partial.is_some()) else {
            return self.halt();
        };
        let (cas, mutation) = PendingCas::swap(from, record, extension, None, server.clone(), tick.now);
        self.state = State::Swapping(cas, After::Local);
        Call::Mutate(server, mutation).into()
    }

    fn replacement<'a>(&'a self, slot: &'a Slot, tick: &'a Tick) -> Option<Replacement<'a>> {
        let revert = match &self.part.stage {
            Stage::Committed(_, Some(SetEnding::Revert(verdict))) => Some(verdict),
            _ => None,
        };
        Some(Replacement::of(&slot.record, &self.extension, tick.now, &tick.random)?.under(revert))
    }

    /// Begins a look, if the record is replacing partitions.
    pub(super) fn observe_partitions(&mut self, slot: &Slot, tick: &Tick) -> Option<Next> {
        let mut ask = self.ask(Scope::Each, self.replacement(slot, tick)?.names());
        ask.health_of = Some(slot.record.payload.names.target.clone());
        self.remember(slot, tick);
        self.seen_slot = Some(slot.clone());
        Some(self.awaiting(Step::Members(slot.clone()), Call::Members(ask).into()))
    }

    /// T-4: an acknowledgement is stored before anything else is done.
    pub(super) fn partitions_sent(
        &mut self,
        slot: &Slot,
        outcomes: &[LocalOutcome],
        tick: &Tick,
    ) -> Option<Next> {
        let replacement = self.replacement(slot, tick)?;
        if let Some(denied) = replacement.twin_is_denied(outcomes).filter(|_| self.extension.set.is_none()) {
            self.retries.refusals = self.retries.refusals.saturating_add(1);
            return Some(self.release(slot, Some(denied), tick));
        }
        if outcomes.is_empty() && replacement.is_between_batches() {
            self.class = Some(Classification::InProgress);
            return Some(self.finish(End::Waiting, vec![], Requeue::Now));
        }
        let write = replacement.answered(outcomes)?;
        Some(self.write_partitions(slot, write, tick))
    }

    pub(super) fn partition_members_read(&mut self, step: Step, members: MembersAnswer, tick: &Tick) -> Next {
        let Step::Members(slot) = step else { return self.halt() };
        let Some(replacement) = self.replacement(&slot, tick) else { return self.halt() };
        let ((states, stop), running) = (replacement.states(&members), replacement.running());
        self.evidence = Some(evidence::digest(&slot, evidence::queue_digest(Some(&[])), &members));
        (self.states, self.class, self.looked_at_version) =
            (states, Some(Classification::InProgress), Some(slot.version));
        if self.doubts_partition_members(stop.as_ref().map(|stop| stop.class)) {
            return self.observe_partitions(&slot, tick).unwrap_or_else(|| self.halt());
        }
        match (stop, running) {
            (Some(stop), _) => self.stop_partitions(stop, tick),
            (None, Some(ask)) => self.awaiting(Step::Running(slot, members), Next::Partitions(ask)),
            (None, None) => self.sync_partitions(slot, members, tick),
        }
    }

    fn sync_partitions(&mut self, slot: Slot, members: MembersAnswer, tick: &Tick) -> Next {
        let Some(replacement) = self.replacement(&slot, tick) else { return self.halt() };
        let syncs = replacement.syncs();
        self.awaiting(Step::Sync(slot, members), Next::Sync(syncs))
    }

    pub(super) fn partitions_synced(&mut self, state: State, outcomes: &[LocalOutcome], tick: &Tick) -> Next {
        let State::Partitions(step) = state else { return self.halt() };
        let Step::Sync(slot, members) = *step else { return self.halt() };
        let Some(replacement) = self.replacement(&slot, tick) else { return self.halt() };
        match replacement.is_synced(outcomes).map(|()| replacement.ask()) {
            Ok(ask) => self.awaiting(Step::Look(slot, members), Next::Partitions(ask)),
            Err(stop) => self.stop_partitions(stop, tick),
        }
    }

    pub(super) fn partitions_read(&mut self, state: State, answer: &PartitionAnswer, tick: &Tick) -> Next {
        let State::Partitions(step) = state else { return self.halt() };
        match *step {
            Step::Parts(gate) => self.judge_partitions(gate, answer, tick),
            Step::Running(slot, members) => match self.replacement(&slot, tick).map(|it| it.is_quiet(answer))
            {
                Some(Ok(())) => self.sync_partitions(slot, members, tick),
                Some(Err(stop)) => self.stop_partitions(stop, tick),
                None => self.halt(),
            },
            Step::Look(slot, members) => {
                match self.replacement(&slot, tick).map(|it| it.decide(&members, answer)) {
                    Some(Ok(write)) => self.write_partitions(&slot, write, tick),
                    Some(Err(stop)) => self.stop_partitions(stop, tick),
                    None => self.halt(),
                }
            }
            Step::OwnRecord(_) | Step::Members(_) | Step::Sync(..) => self.halt(),
        }
    }

    fn write_partitions(&mut self, slot: &Slot, write: Write, tick: &Tick) -> Next {
        let Write { record, extension, orders } = write;
        match self.intent.denied.clone() {
            _ if orders.is_empty() => {}
            Some(denied) => return self.give_up(denied, tick),
            None if self.intent.suspended || tick.stopping => return self.held_back(tick),
            None => {}
        }
        if record.phase == Phase::Abandoned {
            if extension.partial.as_ref().is_some_and(|partial| !partial.reverts) {
                self.class = Some(Classification::FailedUnchanged);
            }
            return self.swap_extended(slot, record, extension, After::Repaired, tick);
        }
        if record.phase == Phase::Committed {
            self.class = Some(Classification::Committed);
        }
        self.swap_local(slot, record, extension, orders, tick)
    }

    /// Nothing tells the operator that a replica has caught up or a pause is over, so even a blocked record is looked at often.
    fn stop_partitions(&mut self, stop: Stop, tick: &Tick) -> Next {
        self.class = Some(stop.class);
        let finding = stop.advised();
        if finding.severity != Severity::Block {
            return self.give_up(finding, tick);
        }
        let again = self.backoff(BACKOFF_DOUBLINGS_MAX, tick);
        self.finish(End::Stalled, vec![finding], again)
    }
}
