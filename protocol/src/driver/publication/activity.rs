//! N-2, N-3: how the writes in flight reach the driver. They travel beside [`super::Call::Members`], because callers match
//! `Call` and `Input` exhaustively.

use super::{Driver, State};
use crate::admission::activity::{ActivityAnswer, judge};
use crate::admission::inventory;
use crate::observation::members::MembersAnswer;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;

impl Driver {
    /// Whether the shell must pass [`crate::driver::ports::Catalog::activity`] to [`Self::activity_read`] before it performs the
    /// [`super::Call::Members`] that it was just given.
    pub fn needs_activity(&self) -> bool {
        matches!(self.state, State::Admitting(_) | State::Revalidating(_))
            || matches!(&self.state, State::CheckingNewTable(check) if check.needs_activity())
    }

    /// Takes the answer that [`Self::needs_activity`] asked for.
    pub fn activity_read(&mut self, answer: ActivityAnswer) {
        self.activity = Some(Box::new(answer));
    }

    /// Returns what holds the operation back, worst first, and keeps the warnings for the report.
    pub(super) fn judge_activity(&mut self, members: &MembersAnswer) -> Vec<Finding> {
        let Some(answer) = self.activity.take() else { return Vec::new() };
        let names = &self.intent.names;
        // Admission reports members that do not agree on who they are.
        let Ok(inventory) = inventory(&names.cluster, self.intent.declared_internal_replication, members)
        else {
            return Vec::new();
        };
        let (warnings, against): (Vec<_>, Vec<_>) = judge(names, &self.others().whole(&inventory), &answer)
            .into_iter()
            .partition(|finding| finding.severity == Severity::Warn);
        if !warnings.is_empty() {
            // The latest writers replace those seen at admission. They come first, because a status cuts long lists.
            self.warnings.retain(|warning| !warning.is_about(Rule::N3));
            self.warnings.splice(..0, warnings);
        }
        against
    }
}
