//! P-5: the rows are scanned before the record is taken. D-1 only confirms that nothing has changed since that scan.

use super::{Driver, Next, State, Tick};
use crate::admission::Admitted;
use crate::admission::distribution::{Distribution, LayoutAnswer, LayoutAsk, ScanAnswer, ask, outdated};
use crate::record::Slot;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

/// What the driver is waiting for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Step {
    Layout(Option<Slot>, Admitted, LayoutAsk),
    Scans(Option<Slot>, Admitted, Distribution),
    LayoutAgain(Slot, LayoutAsk),
}

impl Driver {
    /// The candidate has converged. Without `distributeBy`, preflight follows at once.
    pub(super) fn prove_distribution(&mut self, slot: Option<Slot>, bound: Admitted) -> Next {
        let Some(ask) = ask(&self.intent.names, &self.terms) else { return self.preflight(slot, bound) };
        self.state = State::Distribution(Box::new(Step::Layout(slot, bound, ask.clone())));
        Next::Layouts(ask)
    }

    /// D-1 holds so far.
    pub(super) fn confirm_distribution(&mut self, slot: Slot) -> Next {
        let Some(ask) = ask(&self.intent.names, &self.terms) else { return self.distribution_holds(slot) };
        self.state = State::Distribution(Box::new(Step::LayoutAgain(slot, ask.clone())));
        Next::Layouts(ask)
    }

    pub(super) fn layouts_read(&mut self, state: State, answer: &LayoutAnswer, tick: &Tick) -> Next {
        let State::Distribution(step) = state else { return self.halt() };
        let names = &self.intent.names;
        match *step {
            Step::Layout(slot, bound, ask) => match Distribution::of(names, &ask, &bound.inventory, answer) {
                Err(finding) => self.refuse_distribution(vec![finding], tick),
                Ok(found) if self.is_proved(&found) => self.preflight(slot, bound),
                Ok(found) => {
                    let scans = found.scans();
                    self.state = State::Distribution(Box::new(Step::Scans(slot, bound, found)));
                    Next::MisplacedRows(scans)
                }
            },
            Step::LayoutAgain(slot, ask) => {
                match Distribution::of(names, &ask, &slot.record.payload.inventory, answer) {
                    Ok(found) if self.is_proved(&found) => self.distribution_holds(slot),
                    // Also after a restart, which forgets the scan. A long scan must not hold the record.
                    Ok(_) => self.release(&slot, Some(outdated()), tick),
                    Err(unread) if unread.is_about(Rule::B2) => self.give_up(unread, tick),
                    Err(finding) => self.release(&slot, Some(finding), tick),
                }
            }
            Step::Scans(..) => self.halt(),
        }
    }

    pub(super) fn rows_scanned(&mut self, state: State, answer: &ScanAnswer, tick: &Tick) -> Next {
        let State::Distribution(step) = state else { return self.halt() };
        let Step::Scans(slot, bound, distribution) = *step else { return self.halt() };
        let findings = distribution.judge(answer);
        if !findings.is_empty() {
            return self.refuse_distribution(findings, tick);
        }
        self.retries.distribution_proved = Some(distribution.version());
        self.preflight(slot, bound)
    }

    fn is_proved(&self, distribution: &Distribution) -> bool {
        self.retries.distribution_proved == Some(distribution.version())
    }

    /// A candidate that has to be loaded again must not hold up a newer one.
    fn refuse_distribution(&mut self, findings: Vec<Finding>, tick: &Tick) -> Next {
        self.converged = false;
        self.give_up_all(findings, tick)
    }

    fn distribution_holds(&mut self, slot: Slot) -> Next {
        self.recheck(slot)
    }
}
