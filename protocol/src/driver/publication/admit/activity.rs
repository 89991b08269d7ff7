//! N-2, N-3: how the writes in flight reach the driver. They travel beside [`crate::driver::publication::Call::Members`], because callers match
//! `Call` and `Input` exhaustively.

use crate::admission::activity::ActivityAnswer;
use crate::admission::inventory;
use crate::driver::examination::writers;
use crate::driver::publication::{Driver, State};
use crate::observation::members::MembersAnswer;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

impl Driver {
    /// Whether the shell must pass [`crate::driver::ports::Catalog::activity`] to [`Self::activity_read`] before it performs the
    /// [`crate::driver::publication::Call::Members`] that it was just given.
    pub fn needs_activity(&self) -> bool {
        match &self.state {
            State::Admitting(_, facts) | State::LastCheck(_, facts) => facts.members.is_none(),
            State::CheckingNewTable(check) => check.needs_activity(),
            _ => false,
        }
    }

    /// Takes the answer that [`Self::needs_activity`] asked for.
    pub fn activity_read(&mut self, answer: ActivityAnswer) {
        self.activity = Some(Box::new(answer));
    }

    /// Returns what holds the operation back, worst first, and keeps the warnings for the report.
    pub(crate) fn judge_activity(&mut self, members: &MembersAnswer) -> Vec<Finding> {
        let (names, activity) = (&self.intent.names, self.activity.take());
        // The caller reports members that do not agree on who they are.
        let Ok(now) = inventory(&names.cluster, self.intent.declared_internal_replication, members) else {
            return Vec::new();
        };
        let (warnings, against) = writers(names, &self.extension.others.whole(&now), activity.as_deref());
        self.note_writers(warnings);
        against
    }

    /// The latest writers replace those seen at admission. They come first, because a status cuts long lists.
    pub(crate) fn note_writers(&mut self, warnings: Vec<Finding>) {
        if !warnings.is_empty() {
            self.warnings.retain(|warning| !warning.is_about(Rule::N3) && !warnings.contains(warning));
            self.warnings.splice(..0, warnings);
        }
    }
}
