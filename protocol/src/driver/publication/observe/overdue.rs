//! K13: a statement that does not progress is told about, with one more scan than a look takes. Nothing is decided here.

use crate::authority::read::AuthorityRead;
use crate::driver::diagnose::{self, StuckCause};
use crate::driver::publication::{Call, Driver, End, Next, Requeue};
use crate::observation::backlog::Backlog;
use crate::observation::inventory::Inventory;
use crate::observation::members::MembersAnswer;
use crate::record::FullSlot;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use std::collections::{BTreeMap, BTreeSet};

/// How a pass ends, and what is known so far of the statement that it waits for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Overdue {
    ended: Ended,
    inventory: Inventory,
    pub(crate) entry: String,
    unfinished: BTreeSet<ServerUuid>,
    signs: BTreeMap<ServerUuid, StuckCause>,
}

/// What was decided.
pub(crate) type Ended = (End, Vec<Finding>, Requeue);

impl Driver {
    /// Ends a pass that waits: at once, or after the one read that a diagnosis takes.
    pub(crate) fn end(
        &mut self,
        ended: Ended,
        slot: &FullSlot,
        (answer, read): (&MembersAnswer, &AuthorityRead),
        seen_for_ms: u64,
    ) -> Next {
        if let Some(next) = self.wait_for_others(&ended, slot, answer, diagnose::is_overdue(seen_for_ms)) {
            return next;
        }
        let waited =
            diagnose::waited_for(&self.observed.queues).filter(|_| diagnose::is_overdue(seen_for_ms));
        let Some((entry, unfinished)) = waited else {
            return self.finish(ended.0, ended.1, ended.2);
        };
        let inventory = slot.record.payload.inventory.clone();
        let overdue = Overdue {
            ended,
            entry: entry.to_owned(),
            unfinished: unfinished.into_iter().cloned().collect(),
            signs: diagnose::signs(&inventory, answer, read),
            inventory,
        };
        self.state = crate::driver::publication::State::Diagnosing(Box::new(overdue));
        Call::Backlog(self.intent.names.cluster.clone()).into()
    }

    pub(crate) fn diagnosed(&mut self, overdue: Overdue, backlog: Option<&[Backlog]>) -> Next {
        let Overdue { ended, inventory, entry, unfinished, signs } = overdue;
        self.observed.stuck = diagnose::diagnose(&inventory, &entry, &unfinished, &signs, backlog);
        self.finish(ended.0, ended.1, ended.2)
    }
}
