//! The reads and writes of a publication that replaces partitions (T-3 to T-6). `strategy/partitions/` decides them.

use super::delay::{DelayStep, InForce, Tries, try_later, unacknowledged};
use super::send::Sending;
use crate::authority::Write;
use crate::authority::local::{LocalOutcome, LocalPermit};
use crate::driver::examination::{Answer, Read};
use crate::driver::publication::{After, End, Pass, PortAnswer, PortCall, Stage, Then, Tick};
use crate::observation::replicas::ReplicasAnswer;
use crate::record::PartialStep;
use crate::record::StoredRecord;
use crate::sql::local::Local;
use crate::strategy::exchange::classify::Classification;
use crate::strategy::partitions::{Replacement, Stop, Writers, delay_of};
use crate::types::finding::{Finding, Severity};
use crate::types::phase::Phase;
use crate::types::rule::Rule;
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
    /// It was asked for at this time, by the monotonic clock.
    Writers {
        asked_ms: u64,
    },
    Parts,
}

impl Replacing {
    /// None unless the record is replacing partitions.
    pub(crate) fn begin(pass: &mut Pass, stored: &StoredRecord, tick: &Tick) -> Option<Then> {
        let replacement = replacement(pass, stored, tick)?;
        let (ask, is_delayed) = (pass.ask_with_health(replacement.names()), replacement.is_delayed());
        let goes_on = matches!(pass.delay.step, DelayStep::On(_)) && replacement.may_stay_delayed();
        pass.remember(stored, tick);
        pass.seen_record = Some(stored.clone());
        if is_delayed && !goes_on {
            return Some(lift(pass, stored, None, tick));
        }
        if let Some(why) = pass.delay.given_up.take() {
            return Some(try_later(pass, why));
        }
        pass.delay.reads_began_ms = tick.now.boot_ms;
        let look =
            Self { stored: stored.clone(), awaits: Awaited::Replicas, replicas: ReplicasAnswer::default() };
        Some(Stage::Replacing(look).asks(PortCall::replicas(ask)))
    }

    pub(crate) fn resume(self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Then {
        let stored = self.stored.clone();
        self.advance(pass, reply, tick).unwrap_or_else(|stop| match pass.delay.step {
            DelayStep::On(_) => lift(pass, &stored, Some(stop.advised()), tick),
            _ if stop.finding.is_about(Rule::T6) => try_later(pass, stop.finding),
            _ => stopped(pass, stop, tick),
        })
    }

    fn advance(mut self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Result<Then, Stop> {
        let stored = &self.stored;
        let revert = pass.set.revert().cloned();
        let Some(replacement) = replacement(pass, stored, tick) else { return Ok(Then::halt()) };
        let replacement = replacement.under(revert.as_ref());
        let writers = || (Awaited::Writers { asked_ms: tick.now.boot_ms }, PortCall::Examine(Read::Activity));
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
                if replacement.needs_quiet() {
                    writers()
                } else {
                    (Awaited::Parts, PortCall::Partitions(replacement.ask()))
                }
            }
            (Awaited::Writers { asked_ms }, PortAnswer::Examined(Answer::Activity(activity))) => {
                let (tries, now_ms) = (&mut pass.retries.delay_tries, tick.now.boot_ms);
                let is_quiet = pass.delay.is_quiet(tries, &stored.record, &activity, asked_ms, now_ms);
                note_the_round(pass, tick);
                match is_quiet? {
                    true => (Awaited::Parts, PortCall::Partitions(replacement.ask())),
                    false => writers(),
                }
            }
            (Awaited::Parts, PortAnswer::Partitions(answer)) => {
                if replacement.needs_quiet() {
                    note_the_round(pass, tick);
                    pass.delay.check_time(&mut pass.retries.delay_tries, tick.now.boot_ms)?;
                }
                let write = replacement.decide(&self.replicas, &answer)?;
                return Ok(store(pass, stored, write, tick));
            }
            _ => return Ok(Then::halt()),
        };
        Ok(Stage::Replacing(Self { awaits, ..self }).asks(call))
    }
}

/// The caller adds the set's revert, which borrows from the pass.
fn replacement<'a>(pass: &Pass, stored: &'a StoredRecord, tick: &'a Tick) -> Option<Replacement<'a>> {
    let estimate =
        pass.delay.estimate(pass.retries.delay_tries, pass.intent.delay_round_ms, tick.now.boot_ms);
    let writers = Writers {
        length: estimate.length(),
        length_to_relink: estimate.length_to_relink(),
        has_relinked: matches!(&pass.delay.step, DelayStep::On(delay) if delay.has_relinked),
        are_discarded: pass.intent.terms.discards_writes,
    };
    Some(Replacement::of(&stored.record, tick.now, &tick.random)?.among(writers))
}

fn note_the_round(pass: &mut Pass, tick: &Tick) {
    pass.report.delay_round_ms = pass.delay.round_ms(tick.now.boot_ms).or(pass.report.delay_round_ms);
}

/// The record cannot be written, as when Keeper is down. A delay that this pass has set is taken away all the same, and the pass
/// then ends with `why`. A process that may have lost its lease leaves that to the next leader, which may have set its own delay.
pub(super) fn lift_unrecorded(pass: &mut Pass, why: Finding, tick: &Tick) -> Then {
    let undo = std::mem::take(&mut pass.delay.undo);
    let Some(stored) = pass.seen_record.clone().filter(|_| !undo.is_empty() && !tick.stopping) else {
        return why.into();
    };
    pass.delay.step = DelayStep::LiftingUnrecorded(why);
    let permits = undo.into_iter().filter_map(|order| LocalPermit::to_lift_a_delay(order, tick.now));
    Sending::local(stored, permits.collect())
}

/// Takes the delay away, also while the cluster is suspended or the process is stopping. With `why`, the pass ends afterwards.
fn lift(pass: &mut Pass, stored: &StoredRecord, why: Option<Finding>, tick: &Tick) -> Then {
    let Some(replacement) = replacement(pass, stored, tick) else { return Then::halt() };
    pass.delay.step = DelayStep::Lifting;
    pass.delay.given_up = why.or(pass.delay.given_up.take());
    Then::write(stored, replacement.lift(), After::Local)
}

/// T-4: an acknowledgement is stored before anything else is done.
pub(super) fn sent(
    pass: &mut Pass,
    stored: &StoredRecord,
    outcomes: &[LocalOutcome],
    tick: &Tick,
) -> Option<Then> {
    let revert = pass.set.revert().cloned();
    let replacement = replacement(pass, stored, tick)?.under(revert.as_ref());
    match pass.delay.step.clone() {
        DelayStep::Setting { length, began_ms } => {
            // A `Replicated` database cannot alter a table without Keeper.
            if stored.record.extension.database.is_none() {
                pass.delay.undo = replacement.lift().orders;
            }
            if let Some(why) = unacknowledged(&stored.record, outcomes, "set") {
                let Some(refused) = replacement.refused_delay(outcomes) else {
                    return Some(lift(pass, stored, Some(why), tick));
                };
                (pass.delay.step, pass.delay.given_up) = (DelayStep::Off, Some(why));
                return Some(Then::write(stored, refused, After::Local));
            }
            pass.delay.step = DelayStep::On(InForce::new(length, began_ms, tick.now.boot_ms));
            return None;
        }
        DelayStep::LiftingUnrecorded(why) => return Some(why.into()),
        DelayStep::Lifting => {
            pass.delay.step = DelayStep::Off;
            pass.delay.undo.clear();
            return Some(match unacknowledged(&stored.record, outcomes, "take away") {
                Some(why) => try_later(pass, why),
                None => Then::write(stored, replacement.lifted(), After::Local),
            });
        }
        DelayStep::Off | DelayStep::On(_) => {}
    }
    if let Some(denied) =
        replacement.twin_is_denied(outcomes).filter(|_| stored.record.extension.set.is_none())
    {
        pass.retries.refusals = pass.retries.refusals.saturating_add(1);
        return Some(Then::Release(stored.clone(), Some(denied)));
    }
    if outcomes.is_empty() && replacement.is_between_batches() && pass.delay.given_up.is_none() {
        pass.report.class = Some(Classification::InProgress);
        return Some(Then::again());
    }
    let write = replacement.answered(outcomes)?;
    Some(store(pass, stored, write, tick))
}

fn store(pass: &mut Pass, stored: &StoredRecord, write: Write, tick: &Tick) -> Then {
    let Write { record, orders } = &write;
    let alters = orders.iter().any(|order| matches!(order.statement, Local::Settings(..)));
    let length = delay_of(&write);
    let is_held = pass.is_forbidden() || tick.stopping;
    match pass.intent.denied.clone() {
        _ if orders.is_empty() || (alters && length.is_none()) => {}
        _ if is_held && matches!(pass.delay.step, DelayStep::On(_)) => return lift(pass, stored, None, tick),
        Some(denied) => return denied.into(),
        None if pass.intent.suspended || tick.stopping => return Then::HoldBack,
        None => {}
    }
    match (&mut pass.delay.step, record.extension.partial.as_ref().map(|partial| &partial.stage)) {
        (step, _) if alters => {
            *step = length.map_or(DelayStep::Lifting, |length| DelayStep::Setting {
                length,
                began_ms: tick.now.boot_ms,
            });
        }
        (DelayStep::On(delay), Some(PartialStep::FillingTwin)) => delay.has_relinked = true,
        (_, Some(PartialStep::Replacing)) => pass.retries.delay_tries = Tries::default(),
        _ => {}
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
