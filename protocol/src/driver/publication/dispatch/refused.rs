//! N-6: taking back a dispatch that the initiator refused.
//!
//! A refused publication is released and admitted again. A refused cleanup statement is replaced in the record by a new
//! one with the same epoch, so it neither uses up an epoch nor leaves a fenced name.

use crate::driver::intent::release;
use crate::driver::publication::dispatch::queue_check::{dispatch_cleanup, queue_unreadable};
use crate::driver::publication::observe::database::queue_rows;
use crate::driver::publication::outcome::requeue::is_about_the_way;
use crate::driver::publication::{
    After, End, Pass, PortAnswer, PortCall, Requeue, Retries, Stage, Then, Tick,
};
use crate::observation::queue::{QueueDoubt, QueueView};
use crate::record::{Record, StoredRecord};
use crate::strategy;
use crate::strategy::decision::{Allowance, Decision, Evidence};
use crate::strategy::exchange::classify::{Cause, Classification};
use crate::strategy::exchange::replica::ReplicaState;
use crate::types::finding::{Finding, Severity};
use crate::types::phase::Phase;

/// The pause after a refusal doubles from the first value to the second. From then on the outcome is Blocked.
const PAUSE_FIRST_MS: u64 = 2_000;
const PAUSE_MAX_MS: u64 = 60_000;

/// Asks the initiator for the statement's entry before the dispatch is taken back.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct RefusalCheck {
    stored: StoredRecord,
    next: Box<Record>,
}

impl RefusalCheck {
    pub(crate) fn begin(pass: &mut Pass, stored: StoredRecord, next: Record) -> Then {
        let Some((refusal, _)) = &pass.retries.refused else { return Then::halt() };
        // Keeper shows a session its own writes, so only the initiator is sure to see an entry that it created.
        let (tokens, server) = (vec![refusal.token.clone()], Some(refusal.server.clone()));
        if next.phase == Phase::Released {
            // The outcome is about to be known: status and receipt must not call it unknown.
            pass.report.class = None;
            pass.report.looked_at = None;
            pass.report.queues.clear();
        } else if pass.dispatched > 0 {
            return pass.retries.pause_after_refusal(None);
        }
        let scan = PortCall::Scan { cluster: pass.intent.names.cluster.clone(), tokens, server };
        Stage::RefusalCheck(Self { stored, next: Box::new(next) }).asks(scan)
    }

    pub(crate) fn resume(self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Then {
        let Self { stored, next } = self;
        let Some(rows) = queue_rows(&stored.record, reply) else { return Then::halt() };
        match rows {
            Err(failure) => queue_unreadable(&stored.record, failure).into(),
            Ok(rows) if !rows.is_empty() => {
                pass.retries.refused = None;
                Then::Observe(stored)
            }
            _ if next.phase == Phase::Released => Then::write(&stored, *next, After::Refused),
            _ => dispatch_cleanup(&stored, *next, tick),
        }
    }
}

impl Retries {
    /// The record that takes the refused dispatch back, if queue and tables agree that the statement never ran.
    pub(crate) fn without_refused(
        &mut self,
        stored: &StoredRecord,
        class: Classification,
        evidence: &Evidence,
        allowance: Allowance,
        tick: &Tick,
    ) -> Option<Record> {
        self.refused.as_ref()?;
        if stored.record.phase == Phase::Dispatching {
            if evidence.states.values().any(ReplicaState::is_published) {
                self.refused = None;
                return None;
            }
            let unseen = class == Classification::OutcomeUnknown(Cause::Queue(QueueDoubt::NotFound));
            let unchanged = evidence.states.values().all(|state| *state == ReplicaState::Pending);
            return release(stored, tick.now).filter(|_| unseen && unchanged);
        }
        if evidence.queues.get(&stored.record.epoch) != Some(&QueueView::Unknown(QueueDoubt::NotFound)) {
            return None;
        }
        let mut before = stored.record.clone();
        before.payload.dispatches.pop()?;
        before.epoch -= 1;
        // Both were true of the previous statement, or did not matter, when the refused one was dispatched.
        let allowance = Allowance { visibility_over: true, retry_failed_drop: true, ..allowance };
        match strategy::step(&before, evidence, allowance, tick.now, &tick.random).decision {
            Decision::Dispatch(next) if next.phase == stored.record.phase => Some(*next),
            _ => None,
        }
    }

    pub(crate) fn refusal_pause_ms(&self) -> u64 {
        let factor = 2_u64.saturating_pow(self.refusals.saturating_sub(1));
        PAUSE_FIRST_MS.saturating_mul(factor).min(PAUSE_MAX_MS)
    }

    pub(super) fn pause_after_refusal(&self, finding: Option<Finding>) -> Then {
        let pause = self.refusal_pause_ms();
        let end = if pause == PAUSE_MAX_MS { End::Stalled } else { End::Waiting };
        Then::end(end, Vec::from_iter(finding), Requeue::AfterMs(pause))
    }

    /// Puts an open refusal before findings that probably have the same cause, such as reads that failed.
    pub(crate) fn with_refusal(&self, end: End, mut findings: Vec<Finding>) -> Vec<Finding> {
        if let Some((_, refused)) = &self.refused
            && matches!(end, End::Waiting | End::Stalled)
            && findings.iter().all(|finding| finding.severity != Severity::Block || is_about_the_way(finding))
        {
            findings.insert(0, refused.clone());
        }
        findings
    }
}
