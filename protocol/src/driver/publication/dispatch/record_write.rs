//! One compare-and-swap of the record, and what its result leads to.

use crate::authority::{MutationOutcome, PendingCas, Unverified, Verified, Write};
use crate::driver::cas;
use crate::driver::publication::admit::{moving, prepare};
use crate::driver::publication::dispatch::partitions::lift_unrecorded;
use crate::driver::publication::dispatch::send::Sending;
use crate::driver::publication::in_set::gates;
use crate::driver::publication::in_set::other_set::OtherSet;
use crate::driver::publication::observe::old_table::EarlierWrites;
use crate::driver::publication::outcome::requeue::cleanup_pause;
use crate::driver::publication::repair::why_abandoned;
use crate::driver::publication::{End, Pass, PortAnswer, PortCall, Stage, Then, Tick};
use crate::receipt::Look;
use crate::record::StoredRecord;
use crate::sql::parse::Statement;
use crate::strategy;
use crate::strategy::exchange::classify::Classification;
use crate::types::finding::{Finding, Severity};
use crate::types::phase::{Actor, Edge, Phase, edge};

/// What a verified CAS leads to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum After {
    /// PREPARED was written.
    Prepared,
    /// a move took the record.
    Moving,
    /// A dispatching CAS: send.
    Dispatch,
    /// Statements for single servers were permitted: send.
    Local,
    /// Evidence was stored.
    Stored,
    /// PREPARED was released; report why.
    Released(Option<Finding>),
    /// N-6: a dispatch that the initiator refused was released.
    Refused,
    /// the proof of a repair was stored.
    Repaired,
    /// A record of another set was released. On its first record, that aborts the set (S-3).
    Cleared { aborts: bool },
}

/// A write that a stage asks for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Update {
    pub(crate) from: StoredRecord,
    pub(crate) write: Write,
    pub(crate) after: After,
}

impl Update {
    /// The transition table must have the edge, and only a dispatching edge can yield a permit (C-3).
    pub(crate) fn begin(self, pass: &mut Pass, tick: &Tick) -> Then {
        if let Some(then) = gates::before_writing(pass, &self, tick) {
            return then;
        }
        let Self { from, write, after } = self;
        let record = &write.record;
        let dispatches = after == After::Dispatch;
        let actor = match after {
            After::Prepared => Actor::Taker,
            // only a verdict orders a revert, and this is its end.
            After::Repaired if record.phase == Phase::Abandoned => Actor::Verdict,
            _ => Actor::Own,
        };
        // In RETIRE_DISPATCHING and DROP_DISPATCHING the same phase is a new epoch, or evidence that came late.
        let kept = !dispatches && from.record.phase == record.phase && record.phase.keeps_evidence();
        let allowed = if kept { Some(Edge::Advance) } else { edge(actor, from.record.phase, record.phase) };
        if allowed.is_none() || dispatches != (allowed == Some(Edge::Dispatch)) {
            return Then::halt();
        }
        if after == After::Local && allowed != Some(Edge::Advance) {
            return Then::halt();
        }
        if dispatches && record.phase.is_dispatched() && record.is_partial() {
            // This write commits to the whole list of partitions, and permits nothing (T-3).
            return match record.extension.partial {
                Some(_) => Writing::begin(pass, Some(&from), write, None, After::Local, tick),
                None => Then::halt(),
            };
        }
        let last = record.last_dispatch().filter(|_| dispatches);
        let statement = last.and_then(|last| strategy::statement(record, last));
        let statement = statement.map(|statement| record.extension.addressed(statement));
        if dispatches && statement.is_none() {
            return Then::halt();
        }
        Writing::begin(pass, Some(&from), write, statement, after, tick)
    }
}

/// Waits for the answer to the write, and then for its read-back.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Writing {
    cas: PendingCas,
    after: After,
    is_acknowledged: bool,
}

impl Writing {
    /// The caller has judged the transition.
    pub(crate) fn begin(
        pass: &Pass,
        from: Option<&StoredRecord>,
        write: impl Into<Write>,
        statement: Option<Statement>,
        after: After,
        tick: &Tick,
    ) -> Then {
        let Some(server) = pass.server.clone() else { return Then::halt() };
        let (cas, mutation) = PendingCas::new(from, write, statement, server.clone(), tick.now);
        Stage::Writing(Self { cas, after, is_acknowledged: false }).asks(PortCall::Mutate(server, mutation))
    }

    pub(crate) fn resume(self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Then {
        // A record that can be read and differs is another pass's, and so is any delay of the inserts (T-6).
        let is_unreachable = match &reply {
            PortAnswer::Mutated(answer) => answer.outcome != MutationOutcome::Conflict,
            PortAnswer::Exact(read) => read.is_none(),
            _ => false,
        };
        let result = match reply {
            PortAnswer::Mutated(answer) if !self.is_acknowledged => {
                let Err(why) = answer.acknowledged() else { return self.read_back() };
                if self.after == After::Prepared && why == Unverified::Unknown {
                    let over = pass.seen_record.as_ref().map(|stored| stored.version);
                    pass.retries.unanswered_prepare = Some((over, Box::new(self.cas.write())));
                }
                Err(why)
            }
            PortAnswer::Exact(read) if self.is_acknowledged => self.cas.verify(read),
            _ => return Then::halt(),
        };
        match (self.after, result) {
            (_, Err(Unverified::NotSentOnce)) => Then::halt(),
            (After::Cleared { aborts }, result) => OtherSet::cleared(pass, aborts && result.is_ok()),
            (_, Err(why)) => match unwritten(why) {
                Some(why) if is_unreachable => lift_unrecorded(pass, why, tick),
                why => why.map_or_else(Then::halt, Then::from),
            },
            (after, Ok(verified)) => written(pass, verified, after, tick),
        }
    }

    fn read_back(self) -> Then {
        let (server, key) = self.cas.exact_read();
        Stage::Writing(Self { is_acknowledged: true, ..self }).asks(PortCall::ReadExact(server, key))
    }
}

fn written(pass: &mut Pass, Verified { stored, permit, local }: Verified, after: After, tick: &Tick) -> Then {
    let phase = stored.record.phase;
    pass.repair.note(pass.extension.repair.as_deref(), &stored.record);
    pass.note_written(&stored);
    if phase.is_final() {
        // The upkeep may go on with another swap of this target.
        pass.retries.earlier_writes = EarlierWrites::default();
    }
    if stored.record.is_move() {
        pass.move_writes += 1;
    } else {
        pass.report.passed.push(phase);
        pass.report.history.push(Look::written(tick.now.wall_ms, stored.version, phase, pass.report.class));
    }
    // From here on the record tells what they were.
    pass.report.target = None;
    pass.report.candidate = None;
    match (after, permit) {
        (After::Prepared, None) => Then::Prepared(stored),
        (After::Dispatch, Some(permit)) => Sending::queued(pass, stored, permit),
        (After::Local, None) => Sending::local(stored, local),
        (After::Moving | After::Stored, None) if stored.record.is_move() && phase.is_final() => {
            moving::start_over(pass)
        }
        (After::Stored, None) if phase.is_final() => Then::done(End::Succeeded),
        (After::Stored, None) => {
            let goes_on = pass.report.class == Some(Classification::Cleanup);
            match cleanup_pause(&stored.record, &pass.report.states, 0).filter(|_| goes_on) {
                Some((finding, pause)) => {
                    pass.remember(&stored, tick);
                    Then::end(End::Waiting, vec![finding], pause)
                }
                None => Then::again(),
            }
        }
        (After::Repaired, None) if phase.is_final() => Then::fail(vec![why_abandoned(&stored.record)]),
        (After::Moving | After::Repaired, None) => Then::Observe(stored),
        (After::Refused, None) => {
            let refusal = pass.retries.refused.take().map(|(_, finding)| finding);
            pass.retries.pause_after_refusal(refusal)
        }
        // the next pass takes the table away from the candidate name, and only then ends the rollback.
        (After::Released(_), None) if pass.gives_up() && moving::staged(pass, &stored).is_some() => {
            Then::again()
        }
        (After::Released(why), None) => prepare::released(pass, why, tick),
        _ => Then::halt(),
    }
}

/// What a publication reports of a write that does not count. None if the operator must halt.
pub(crate) fn unwritten(why: Unverified) -> Option<Finding> {
    let mut finding = cas::reason_to_wait(why)?;
    match why {
        Unverified::Conflict => {
            finding.message = "another reconcile changed the Keeper record first; retrying".into();
        }
        Unverified::Refused => finding.severity = Severity::Block,
        Unverified::Unknown | Unverified::NotSentOnce => {}
    }
    Some(finding)
}
