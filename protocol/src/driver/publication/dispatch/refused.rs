//! N-6: taking back a dispatch that the initiator refused.
//!
//! A refused publication is released and admitted again. A refused cleanup statement is replaced in the record by a new
//! one with the same epoch, so it neither uses up an epoch nor leaves a fenced name.

use crate::authority::refusal::Refusal;
use crate::driver::intent::release;
use crate::driver::publication::outcome::requeue::is_about_the_way;
use crate::driver::publication::{After, Call, Driver, End, Next, Requeue, State, Tick};
use crate::observation::failure::ReadFailure;
use crate::observation::queue::{QueueDoubt, QueueRow, QueueView};
use crate::record::{FullRecord, FullSlot};
use crate::strategy;
use crate::strategy::decision::{Allowance, Decision, Evidence};
use crate::strategy::exchange::classify::{Cause, Classification};
use crate::strategy::exchange::replica::MemberState;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::ServerUuid;
use crate::types::phase::Phase;

/// The pause after a refusal doubles from the first value to the second. From then on the outcome is Blocked.
const PAUSE_FIRST_MS: u64 = 2_000;
const PAUSE_MAX_MS: u64 = 60_000;

impl Driver {
    /// Tells the driver, before [`crate::driver::publication::Input::Sent`], whether the initiator refused the statement.
    pub(crate) fn note_refusal(&mut self, refusal: Option<Refusal>) {
        let State::Sending(slot) = &self.state else { return };
        self.retries.refusals = if refusal.is_some() { self.retries.refusals.saturating_add(1) } else { 0 };
        self.retries.refused = refusal.map(|refusal| {
            let finding = refusal.finding(&slot.record);
            (refusal, finding)
        });
    }

    /// The server that must answer the pending [`Call::Scan`]. Keeper shows a session its own writes, so only the initiator
    /// is sure to see an entry that it created.
    pub(crate) fn scan_server(&self) -> Option<&ServerUuid> {
        let confirming = matches!(self.state, State::ConfirmingRefusal(..));
        self.retries.refused.as_ref().filter(|_| confirming).map(|(refusal, _)| &refusal.server)
    }

    pub(crate) fn forget_settled_refusal(&mut self, slot: Option<&FullSlot>) {
        self.retries
            .refused
            .take_if(|(refusal, _)| !slot.is_some_and(|slot| refusal.is_open_in(&slot.record)));
    }

    /// The record that takes the refused dispatch back, if queue and tables agree that the statement never ran.
    pub(crate) fn without_refused(
        &mut self,
        slot: &FullSlot,
        class: Classification,
        evidence: &Evidence,
        allowance: Allowance,
        tick: &Tick,
    ) -> Option<FullRecord> {
        self.retries.refused.as_ref()?;
        if slot.record.phase == Phase::Dispatching {
            if evidence.states.values().any(MemberState::is_published) {
                self.retries.refused = None;
                return None;
            }
            let unseen = class == Classification::OutcomeUnknown(Cause::Queue(QueueDoubt::NotFound));
            let unchanged = evidence.states.values().all(|state| *state == MemberState::Pending);
            return release(slot, tick.now).filter(|_| unseen && unchanged);
        }
        if evidence.queues.get(&slot.record.epoch) != Some(&QueueView::Unknown(QueueDoubt::NotFound)) {
            return None;
        }
        let mut before = slot.record.clone();
        before.payload.dispatches.pop()?;
        before.epoch -= 1;
        // Both were true of the previous statement, or did not matter, when the refused one was dispatched.
        let allowance = Allowance { visibility_over: true, retry_failed_drop: true, ..allowance };
        match strategy::decide(&before, evidence, allowance, tick.now, &tick.random).decision {
            Decision::Dispatch(next) if next.phase == slot.record.phase => Some(before.changed_to(*next)),
            _ => None,
        }
    }

    /// Asks the initiator for the entry before `next` is written.
    pub(crate) fn confirm_refusal(&mut self, slot: FullSlot, next: FullRecord) -> Next {
        let Some((refusal, _)) = &self.retries.refused else { return self.halt() };
        let tokens = vec![refusal.token.clone()];
        if next.phase == Phase::Released {
            // The outcome is about to be known: status and receipt must not call it unknown.
            (self.observed.class, self.observed.looked_at_version) = (None, None);
            self.observed.queues.clear();
        } else if self.dispatched > 0 {
            return self.pause_after_refusal(vec![]);
        }
        self.state = State::ConfirmingRefusal(slot, Box::new(next));
        Call::Scan(self.intent.names.cluster.clone(), tokens).into()
    }

    pub(crate) fn refusal_scanned(
        &mut self,
        slot: FullSlot,
        next: FullRecord,
        rows: &Result<Vec<QueueRow>, ReadFailure>,
        tick: &Tick,
    ) -> Next {
        match rows {
            Err(failure) => self.queue_unreadable(*failure, tick),
            Ok(rows) if !rows.is_empty() => {
                self.retries.refused = None;
                self.observe(slot, tick)
            }
            _ if next.phase == Phase::Released => self.write_record(&slot, next, After::Refused, tick),
            _ => self.dispatch_cleanup(&slot, next, tick),
        }
    }

    pub(crate) fn refusal_released(&mut self) -> Next {
        let findings = self.retries.refused.take().map(|(_, finding)| finding).into_iter().collect();
        self.pause_after_refusal(findings)
    }

    pub(crate) fn refusal_pause_ms(&self) -> u64 {
        let factor = 2_u64.saturating_pow(self.retries.refusals.saturating_sub(1));
        PAUSE_FIRST_MS.saturating_mul(factor).min(PAUSE_MAX_MS)
    }

    fn pause_after_refusal(&mut self, findings: Vec<Finding>) -> Next {
        let pause = self.refusal_pause_ms();
        let end = if pause == PAUSE_MAX_MS { End::Stalled } else { End::Waiting };
        self.finish(end, findings, Requeue::AfterMs(pause))
    }

    /// Puts an open refusal before findings that probably have the same cause, such as reads that failed.
    pub(crate) fn with_refusal(&self, end: End, mut findings: Vec<Finding>) -> Vec<Finding> {
        if let Some((_, refused)) = &self.retries.refused
            && matches!(end, End::Waiting | End::Stalled)
            && findings.iter().all(|finding| finding.severity != Severity::Block || is_about_the_way(finding))
        {
            findings.insert(0, refused.clone());
        }
        findings
    }
}
