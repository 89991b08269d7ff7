//! A statement that does not progress is told about, with one more scan than a look takes. Nothing is decided here.

use crate::authority::read::AuthorityRead;
use crate::driver::diagnose::{self, StuckCause};
use crate::driver::publication::{Ending, Pass, PortAnswer, PortCall, Stage, Then};
use crate::observation::inventory::Inventory;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::Record;
use crate::types::identity::ServerUuid;
use std::collections::{BTreeMap, BTreeSet};

/// Reads the backlog of the DDL queue, after the end of the pass has been decided.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Diagnosing {
    ending: Ending,
    inventory: Inventory,
    entry: String,
    unfinished: BTreeSet<ServerUuid>,
    signs: BTreeMap<ServerUuid, StuckCause>,
}

impl Diagnosing {
    /// Only a statement that is overdue is worth the read.
    pub(super) fn before_ending(
        pass: &Pass,
        mut ending: Ending,
        record: &Record,
        (answer, read): (&ReplicasAnswer, &AuthorityRead),
        seen_for_ms: u64,
    ) -> Then {
        let is_overdue = diagnose::is_overdue(seen_for_ms);
        if ending.findings.is_empty()
            && let Some(finding) = pass.placed.awaited(record, answer, is_overdue)
        {
            ending.findings.push(finding);
            return Then::End(ending);
        }
        let Some((entry, unfinished)) = diagnose::waited_for(&pass.report.queues).filter(|_| is_overdue)
        else {
            return Then::End(ending);
        };
        let inventory = record.payload.inventory.clone();
        let diagnosing = Self {
            ending,
            entry: entry.to_owned(),
            unfinished: unfinished.into_iter().cloned().collect(),
            signs: diagnose::signs(&inventory, answer, read),
            inventory,
        };
        Stage::Diagnosing(diagnosing).asks(PortCall::Backlog(pass.intent.names.cluster.clone()))
    }

    pub(crate) fn resume(self, pass: &mut Pass, reply: PortAnswer) -> Then {
        let Self { ending, inventory, entry, unfinished, signs } = self;
        let backlog = match reply {
            PortAnswer::Backlog(rows) => rows.ok(),
            PortAnswer::Database(answer) => answer.backlog_for(&entry, &inventory).ok(),
            _ => return Then::halt(),
        };
        pass.report.stuck = diagnose::diagnose(&inventory, &entry, &unfinished, &signs, backlog.as_deref());
        Then::End(ending)
    }
}
