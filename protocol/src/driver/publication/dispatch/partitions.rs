//! The reads and writes of a publication that replaces partitions (T-3 to T-5). `strategy/partitions/` decides them.

use crate::authority::Write;
use crate::authority::local::LocalOutcome;
use crate::driver::publication::in_set::gates::InSet;
use crate::driver::publication::{After, End, Pass, PortAnswer, PortCall, Stage, Then, Tick};
use crate::observation::replicas::ReplicasAnswer;
use crate::record::StoredRecord;
use crate::strategy::exchange::classify::Classification;
use crate::strategy::partitions::{Replacement, Stop};
use crate::types::finding::Severity;
use crate::types::phase::Phase;
use crate::verdict::evidence;

/// One look at a dispatched record.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Replacing {
    stored: StoredRecord,
    awaits: Awaited,
    /// Empty until they have answered.
    replicas: ReplicasAnswer,
}

/// The reads of a look, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Awaited {
    Replicas,
    RunningStatements,
    Sync,
    Parts,
}

impl Replacing {
    /// None unless the record is replacing partitions.
    pub(crate) fn begin(pass: &mut Pass, stored: &StoredRecord, tick: &Tick) -> Option<Then> {
        let ask = pass.ask_with_health(Replacement::of(&stored.record, tick.now, &tick.random)?.names());
        pass.remember(stored, tick);
        pass.seen_record = Some(stored.clone());
        let look =
            Self { stored: stored.clone(), awaits: Awaited::Replicas, replicas: ReplicasAnswer::default() };
        Some(Stage::Replacing(look).asks(PortCall::replicas(ask)))
    }

    pub(crate) fn resume(self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Then {
        self.advance(pass, reply, tick).unwrap_or_else(|stop| stopped(pass, stop, tick))
    }

    fn advance(mut self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Result<Then, Stop> {
        let stored = &self.stored;
        let Some(replacement) = replacement(&pass.set, stored, tick) else { return Ok(Then::halt()) };
        let (awaits, call) = match (self.awaits, reply) {
            (Awaited::Replicas, PortAnswer::Replicas { replicas, .. }) => {
                let (states, stop) = replacement.states(&replicas);
                let report = &mut pass.report;
                report.evidence =
                    Some(evidence::digest(stored, evidence::queue_digest(Some(&[])), &replicas));
                report.states = states;
                report.class = Some(Classification::InProgress);
                report.looked_at = Some(stored.version);
                if pass.observed.reads_again(&report.states, stop.as_ref().map(|stop| stop.class)) {
                    return Ok(Then::Observe(self.stored));
                }
                stop.map_or(Ok(()), Err)?;
                self.replicas = replicas;
                match replacement.running() {
                    Some(ask) => (Awaited::RunningStatements, PortCall::Partitions(ask)),
                    None => (Awaited::Sync, PortCall::Sync(replacement.syncs())),
                }
            }
            (Awaited::RunningStatements, PortAnswer::Partitions(answer)) => {
                replacement.is_quiet(&answer)?;
                (Awaited::Sync, PortCall::Sync(replacement.syncs()))
            }
            (Awaited::Sync, PortAnswer::Synced(outcomes)) => {
                replacement.is_synced(&outcomes)?;
                (Awaited::Parts, PortCall::Partitions(replacement.ask()))
            }
            (Awaited::Parts, PortAnswer::Partitions(answer)) => {
                let write = replacement.decide(&self.replicas, &answer)?;
                return Ok(store(pass, stored, write, tick));
            }
            _ => return Ok(Then::halt()),
        };
        Ok(Stage::Replacing(Self { awaits, ..self }).asks(call))
    }
}

fn replacement<'a>(set: &'a InSet, stored: &'a StoredRecord, tick: &'a Tick) -> Option<Replacement<'a>> {
    Some(Replacement::of(&stored.record, tick.now, &tick.random)?.under(set.revert()))
}

/// T-4: an acknowledgement is stored before anything else is done.
pub(super) fn sent(
    pass: &mut Pass,
    stored: &StoredRecord,
    outcomes: &[LocalOutcome],
    tick: &Tick,
) -> Option<Then> {
    let replacement = replacement(&pass.set, stored, tick)?;
    if let Some(denied) =
        replacement.twin_is_denied(outcomes).filter(|_| stored.record.extension.set.is_none())
    {
        pass.retries.refusals = pass.retries.refusals.saturating_add(1);
        return Some(Then::Release(stored.clone(), Some(denied)));
    }
    if outcomes.is_empty() && replacement.is_between_batches() {
        pass.report.class = Some(Classification::InProgress);
        return Some(Then::again());
    }
    let write = replacement.answered(outcomes)?;
    Some(store(pass, stored, write, tick))
}

fn store(pass: &mut Pass, stored: &StoredRecord, write: Write, tick: &Tick) -> Then {
    let Write { record, orders } = &write;
    match pass.intent.denied.clone() {
        _ if orders.is_empty() => {}
        Some(denied) => return denied.into(),
        None if pass.intent.suspended || tick.stopping => return Then::HoldBack,
        None => {}
    }
    if record.phase == Phase::Abandoned {
        if record.extension.partial.as_ref().is_some_and(|partial| !partial.reverts) {
            pass.report.class = Some(Classification::FailedUnchanged);
        }
        return Then::write(stored, write, After::Repaired);
    }
    if record.phase == Phase::Committed {
        pass.report.class = Some(Classification::Committed);
    }
    Then::write(stored, write, After::Local)
}

/// Nothing tells the operator that a replica has caught up or a pause is over, so even a blocked record is looked at often.
fn stopped(pass: &mut Pass, stop: Stop, tick: &Tick) -> Then {
    pass.report.class = Some(stop.class);
    let finding = stop.advised();
    if finding.severity != Severity::Block {
        return finding.into();
    }
    pass.back_off(End::Stalled, vec![finding], tick)
}
