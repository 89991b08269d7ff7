//! One compare-and-swap of the record, what its result leads to, and the statement that only a verified one may send.

use crate::authority::{DispatchPermit, MutationAnswer, PendingCas, Unverified, Verified, Write};
use crate::driver::cas;
use crate::driver::ports::{Order, SendOutcome};
use crate::driver::publication::outcome::requeue::cleanup_pause;
use crate::driver::publication::{Call, Driver, End, Next, Requeue, State, Tick};
use crate::receipt::Look;
use crate::record::{FullRecord, FullSlot, VersionedRow};
use crate::sql::parse::Statement;
use crate::strategy;
use crate::strategy::exchange::classify::Classification;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::ServerUuid;
use crate::types::phase::{Actor, Edge, Phase, edge};

/// What a verified CAS leads to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum After {
    /// PREPARED was written.
    Prepared,
    /// a move took the slot.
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
}

impl Driver {
    /// Writes the next record of the same operation, with the extension that it has.
    pub(crate) fn write_record(
        &mut self,
        from: &FullSlot,
        record: FullRecord,
        after: After,
        tick: &Tick,
    ) -> Next {
        self.write(from, record.into(), after, tick)
    }

    /// C-3 over the transition table's word: only a dispatching edge can yield a permit.
    pub(crate) fn write(&mut self, from: &FullSlot, write: Write, after: After, tick: &Tick) -> Next {
        if let Some(next) = self.gate_before_writing(from, &write, &after, tick) {
            return next;
        }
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
            return self.halt();
        }
        if dispatches && record.phase.is_dispatched() && record.is_partial() {
            // This write commits to the whole list of partitions, and permits nothing (T-3).
            return match record.extension.partial {
                Some(_) => self.begin_cas(Some(from), write, None, After::Local, tick),
                None => self.halt(),
            };
        }
        let last = record.last_dispatch().filter(|_| dispatches);
        let statement = last.and_then(|last| strategy::statement(record, last));
        let statement = statement.map(|statement| record.extension.addressed(statement));
        if dispatches && statement.is_none() {
            return self.halt();
        }
        self.begin_cas(Some(from), write, statement, after, tick)
    }

    /// Sends the compare-and-swap. The caller has judged the transition.
    pub(crate) fn begin_cas(
        &mut self,
        from: Option<&FullSlot>,
        write: impl Into<Write>,
        statement: Option<Statement>,
        after: After,
        tick: &Tick,
    ) -> Next {
        let Some(server) = self.server.clone() else { return self.halt() };
        let (cas, mutation) = PendingCas::new(from, write, statement, server.clone(), tick.now);
        self.state = State::Writing(cas, after);
        Call::Mutate(server, mutation).into()
    }

    pub(crate) fn write_answered(
        &mut self,
        cas: PendingCas,
        after: After,
        answer: MutationAnswer,
        tick: &Tick,
    ) -> Next {
        if let Err(why) = answer.acknowledged() {
            if after == After::Prepared && why == Unverified::Unknown {
                let over = self.seen_slot.as_ref().map(|slot| slot.version);
                self.retries.unanswered_prepare = Some((over, Box::new(cas.write())));
            }
            return self.write_judged(Err(why), after, tick);
        }
        let (server, key) = cas.exact_read();
        self.state = State::ReadingBack(cas, after);
        Call::ReadExact(server, key).into()
    }

    pub(crate) fn write_read_back(
        &mut self,
        cas: PendingCas,
        read: Option<(ServerUuid, Option<VersionedRow>)>,
        after: After,
        tick: &Tick,
    ) -> Next {
        self.write_judged(cas.verify(read), after, tick)
    }

    fn write_judged(&mut self, result: Result<Verified, Unverified>, after: After, tick: &Tick) -> Next {
        let Verified { slot, permit, local } = match result {
            Ok(written) => written,
            Err(why) => {
                return match unwritten(why) {
                    Some(finding) => self.end_with(finding, tick),
                    None => self.halt(),
                };
            }
        };
        self.note_repair_progress(&slot.record.extension);
        self.extension = slot.record.extension.clone();
        if slot.record.is_move() {
            self.moves.written += 1;
        } else {
            self.passed.push(slot.record.phase);
            self.history.push(Look::written(
                tick.now.wall_ms,
                slot.version,
                slot.record.phase,
                self.observed.class,
            ));
        }
        self.seen_slot = Some(slot.clone());
        self.note_known(Some(&slot));
        // From here on the record tells what they were.
        (self.admission.target, self.admission.candidate) = (None, None);
        match (after, permit) {
            (After::Prepared, None) => self.prepared(slot, tick),
            (After::Dispatch, Some(permit)) => self.send(slot, permit),
            (After::Local, None) => {
                self.state = State::SendingLocal(slot);
                Next::SendLocal(local)
            }
            (After::Moving | After::Stored, None)
                if slot.record.is_move() && slot.record.phase.is_final() =>
            {
                self.moved()
            }
            (After::Moving, None) => self.observe(slot, tick),
            (After::Stored, None) if slot.record.phase.is_final() => {
                self.finish(End::Succeeded, vec![], Requeue::Never)
            }
            (After::Stored, None) => {
                let goes_on = self.observed.class == Some(Classification::Cleanup);
                match cleanup_pause(&slot.record, &self.observed.states, 0).filter(|_| goes_on) {
                    Some((finding, pause)) => {
                        self.remember(&slot, tick);
                        self.finish(End::Waiting, vec![finding], pause)
                    }
                    None => self.finish(End::Waiting, vec![], Requeue::Now),
                }
            }
            (After::Repaired, None) => self.repaired(slot, tick),
            (After::Refused, None) => self.refusal_released(),
            // the next pass takes the table away from the candidate name, and only then ends the rollback.
            (After::Released(_), None) if self.gives_up() && self.staged(&slot).is_some() => {
                self.finish(End::Waiting, vec![], Requeue::Now)
            }
            (After::Released(why), None) => self.released(why, tick),
            _ => self.halt(),
        }
    }

    fn send(&mut self, slot: FullSlot, permit: DispatchPermit) -> Next {
        let order = Order { statement: permit.statement().clone() };
        self.dispatched += 1;
        self.state = State::Sending(slot);
        Call::Send(permit, order).into()
    }

    /// D-3: whatever the answer, the queue is looked up.
    pub(crate) fn sent(&mut self, slot: &FullSlot, outcome: SendOutcome, tick: &Tick) -> Next {
        match outcome {
            // F: the read-back of the dispatch is this observation's first read of the record.
            SendOutcome::Answered => self.observe(slot.clone(), tick),
            SendOutcome::Unknown => self.read_slot(State::Rereading),
            SendOutcome::OneShotViolation => self.halt(),
            // C-12: the permit goes into this one CAS. A cleanup step is simply dispatched again later (G-4).
            SendOutcome::NotSent(permit) => match crate::driver::intent::release(slot, tick.now) {
                Some(record) if permit.epoch() == slot.record.epoch => {
                    drop(permit);
                    self.write_record(slot, record, After::Released(None), tick)
                }
                _ => self.read_slot(State::Rereading),
            },
        }
    }
}

/// What a publication reports of a write that does not count. None if the operator must halt.
pub(crate) fn unwritten(why: Unverified) -> Option<Finding> {
    let mut finding = cas::reason_to_wait(why)?;
    match why {
        Unverified::Conflict => {
            finding.message = "another reconcile changed the Keeper record first; retrying".into()
        }
        Unverified::Refused => finding.severity = Severity::Block,
        Unverified::Unknown | Unverified::NotSentOnce => {}
    }
    Some(finding)
}
