//! P-6: a publication in a `Replicated` database. The driver takes the same steps, and reads that database's log wherever it
//! would read the DDL queue.

use crate::driver::publication::{Pass, PortAnswer, PortCall};
use crate::observation::database::LogEntries;
use crate::observation::failure::ReadFailure;
use crate::observation::queue::{QueueDoubt, QueueRow, QueueView};
use crate::record::Record;
use crate::strategy::decision::Evidence;
use crate::strategy::exchange::replica::{Drift, ReplicaState};
use crate::types::finding::Finding;

/// Turns a read of the DDL queue into a read of the log, if the record says that its database has one.
pub(crate) fn through_log(pass: &Pass, call: PortCall) -> PortCall {
    let Some(database) = &pass.extension.database else { return call };
    let (entries, server) = match call {
        PortCall::Scan { tokens, server, .. } => (LogEntries::WithTokens(tokens), server),
        PortCall::Backlog(_) => (LogEntries::Unfinished, None),
        other => return other,
    };
    let mut ask = database.ask(&pass.intent.names.database, entries);
    ask.server = server;
    PortCall::Database(ask)
}

/// The result of a scan, from the DDL queue or from the log. None for any other reply.
pub(crate) fn queue_rows(record: &Record, reply: PortAnswer) -> Option<Result<Vec<QueueRow>, ReadFailure>> {
    match reply {
        PortAnswer::Scan(rows) => Some(rows),
        PortAnswer::Database(answer) => Some(answer.rows(&record.payload.inventory)),
        _ => None,
    }
}

/// Corrects an observation by what it read of the database. Returns the findings about recovering replicas.
pub(super) fn weigh(pass: &Pass, record: &Record, evidence: &mut Evidence) -> Vec<Finding> {
    let Some(answer) = &pass.observed.database else { return Vec::new() };
    let (subject, inventory) = (pass.subject(), &record.payload.inventory);
    for (_, state) in evidence.states.iter_mut().filter(|(server, _)| answer.may_be_recovering(server)) {
        *state = ReplicaState::Unobserved;
    }
    let changed = answer.differences(&subject, inventory).into_iter().next();
    evidence.drift = evidence.drift.take().or(changed.map(|finding| Drift(finding.message)));
    for dispatch in &record.payload.dispatches {
        if let Some(view @ QueueView::Unknown(QueueDoubt::NotFound)) =
            evidence.queues.get_mut(&dispatch.epoch)
            && let Some(trimmed) = dispatch.entry.as_ref().and_then(|bound| answer.trimmed(bound, inventory))
        {
            *view = trimmed;
        }
    }
    if evidence.drift.is_some() { Vec::new() } else { answer.recovering(&subject, inventory) }
}
