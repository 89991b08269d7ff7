//! the gate before the record is taken, and its second look at D-1.

use super::{BACKOFF_DOUBLINGS_MAX, Driver, End, Next, Requeue, State, Tick};
use crate::admission::Admitted;
use crate::admission::checks::{Audit, ContentAnswer, ContentAsk, Subject, audit, recheck};
use crate::admission::revalidation::Revalidation;
use crate::record::Slot;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};

/// Up to 9 minutes. Nothing tells the operator that an author has corrected the table, which most do soon or never.
const BLOCKED_DOUBLINGS_MAX: u32 = 11;
/// The end of the queries and a new approval both start a pass, so polling is only for a candidate that changes.
const POLL_MS_MIN: u64 = 2_000;

impl Driver {
    /// What this pass found of the checks, if it got that far.
    pub(crate) fn audit(&self) -> Option<&Audit> {
        self.audit.as_deref()
    }

    /// The candidate is admitted. Without checks or approval the record is taken at once.
    pub(super) fn check_candidate(&mut self, slot: Option<Slot>, bound: Admitted, tick: &Tick) -> Next {
        if !self.terms.checks.apply() && bound.assessed.as_ref().is_none_or(|it| it.results.is_empty()) {
            return self.prepare(slot, bound, tick);
        }
        self.read_contents(State::Checking(slot, bound))
    }

    pub(super) fn contents_read(&mut self, state: State, answer: &ContentAnswer, tick: &Tick) -> Next {
        match state {
            State::Checking(slot, bound) => self.judge_checks(slot, bound, answer, tick),
            State::Rechecking(slot) => self.judge_checks_again(slot, answer, tick),
            State::CheckingNewTable(check) => self.new_contents_read(check, answer, tick),
            State::Surveying(it) => self.other_table_read(*it, answer, tick),
            _ => self.halt(),
        }
    }

    fn judge_checks(
        &mut self,
        slot: Option<Slot>,
        bound: Admitted,
        answer: &ContentAnswer,
        tick: &Tick,
    ) -> Next {
        let subject = Subject::admitted(self.intent.operation, &self.intent.names, &bound);
        let mut audit = match audit(&subject, &self.terms.checks, answer) {
            Ok(audit) => audit,
            Err(finding) => return self.give_up(finding, tick),
        };
        bound.assessed.iter().for_each(|assessed| assessed.add_to(&mut audit));
        let (warnings, against): (Vec<_>, Vec<_>) =
            audit.findings.iter().cloned().partition(|finding| finding.severity == Severity::Warn);
        self.warnings.splice(..0, warnings);
        let checked = Some(Box::new(audit.checked.clone()));
        self.audit = Some(Box::new(audit));
        if against.is_empty() {
            self.prepare(slot, Admitted { checked, ..bound }, tick)
        } else {
            self.wait_at_gate(against, tick)
        }
    }

    fn wait_at_gate(&mut self, findings: Vec<Finding>, tick: &Tick) -> Next {
        self.memory.trouble_since = None;
        let blocked = findings.iter().any(|finding| finding.severity == Severity::Block);
        let (end, doublings) = if blocked {
            (End::Stalled, BLOCKED_DOUBLINGS_MAX)
        } else {
            (End::Waiting, BACKOFF_DOUBLINGS_MAX)
        };
        if findings.iter().any(|finding| finding.code == ErrorCode::ChecksRunning) {
            // The content is new, so whatever follows is looked at often again.
            self.memory.attempt = self.memory.attempt.min(BACKOFF_DOUBLINGS_MAX - 2);
        }
        let pause = self.memory.backoff(doublings, &tick.random).max(POLL_MS_MIN);
        self.finish(end, findings, Requeue::AfterMs(pause))
    }

    /// D-1 holds so far.
    pub(super) fn recheck(&mut self, slot: Slot) -> Next {
        if !self.terms.checks.apply() {
            return self.recheck_references(slot);
        }
        self.read_contents(State::Rechecking(slot))
    }

    fn judge_checks_again(&mut self, slot: Slot, answer: &ContentAnswer, tick: &Tick) -> Next {
        match recheck(&slot.record, self.extension.checked.as_deref(), &self.terms.checks, answer) {
            Revalidation::Holds => self.recheck_references(slot),
            Revalidation::Unreadable(finding) => self.give_up(finding, tick),
            Revalidation::Changed(finding) => self.check_again(&slot, finding, tick),
        }
    }

    /// The results no longer hold, so the publication starts over.
    pub(super) fn check_again(&mut self, slot: &Slot, why: Finding, tick: &Tick) -> Next {
        (self.audit, self.memory.attempt) = (None, 0);
        self.release(slot, Some(why), tick)
    }

    fn read_contents(&mut self, then: State) -> Next {
        self.state = then;
        Next::Contents(ContentAsk::new(&self.intent.names, &self.terms.checks))
    }
}
