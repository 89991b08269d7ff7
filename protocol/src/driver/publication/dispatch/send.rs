//! The statements that a verified write has permitted, and their answers (C-6).

use super::partitions;
use crate::authority::DispatchPermit;
use crate::authority::local::{LocalOutcome, LocalPermit};
use crate::authority::refusal::Refusal;
use crate::driver::intent::release;
use crate::driver::ports::{Order, SendOutcome};
use crate::driver::publication::observe::Observing;
use crate::driver::publication::{After, Pass, PortAnswer, PortCall, Retries, Stage, Then, Tick};
use crate::record::StoredRecord;

/// Waits for the answer to a queued statement, or to statements for single servers.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Sending {
    stored: StoredRecord,
    is_local: bool,
}

impl Sending {
    pub(super) fn queued(pass: &mut Pass, stored: StoredRecord, permit: DispatchPermit) -> Then {
        let order = Order { statement: permit.statement().clone() };
        pass.dispatched += 1;
        Stage::Sending(Self { stored, is_local: false }).asks(PortCall::Send(permit, order))
    }

    pub(super) fn local(stored: StoredRecord, permits: Vec<LocalPermit>) -> Then {
        Stage::Sending(Self { stored, is_local: true }).asks(PortCall::SendLocal(permits))
    }

    fn note_refusal(&self, retries: &mut Retries, refusal: Option<Refusal>) {
        retries.refusals = if refusal.is_some() { retries.refusals.saturating_add(1) } else { 0 };
        retries.refused = refusal.map(|refusal| {
            let finding = refusal.finding(&self.stored.record);
            (refusal, finding)
        });
    }

    pub(crate) fn resume(self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Then {
        match reply {
            PortAnswer::Sent { outcome, refusal } if !self.is_local => {
                self.note_refusal(&mut pass.retries, refusal);
                sent(self.stored, outcome, tick)
            }
            PortAnswer::SentLocal(outcomes)
                if self.is_local && !outcomes.contains(&LocalOutcome::OneShotViolation) =>
            {
                pass.retries.note_repair_answers(&outcomes);
                partitions::sent(pass, &self.stored, &outcomes, tick).unwrap_or(Then::Observe(self.stored))
            }
            _ => Then::halt(),
        }
    }
}

/// No answer proves what the statement did, so the queue is always looked up (D-3).
fn sent(stored: StoredRecord, outcome: SendOutcome, tick: &Tick) -> Then {
    match outcome {
        // F: the read-back of the dispatch is this observation's first read of the record.
        SendOutcome::Answered => Then::Observe(stored),
        SendOutcome::Unknown => Then::ReadRecord(Stage::Observing(Observing::Rereading)),
        SendOutcome::OneShotViolation => Then::halt(),
        // C-12: the permit goes into this one CAS. A cleanup step is simply dispatched again later (G-4).
        SendOutcome::NotSent(permit) => match release(&stored, tick.now) {
            Some(record) if permit.epoch() == stored.record.epoch => {
                drop(permit);
                Then::write(&stored, record, After::Released(None))
            }
            _ => Then::ReadRecord(Stage::Observing(Observing::Rereading)),
        },
    }
}
