//! The message of a publication that cannot continue after its first statement: what is wrong, and each replica's state.

use crate::observation::queue::{HostResult, QueueDoubt, QueueView};
use crate::record::Record;
use crate::strategy::decision::Evidence;
use crate::strategy::exchange::classify::{Cause, Classification, CleanupBlock};
use crate::strategy::exchange::replica::ReplicaState;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{Action, ServerUuid};
use crate::types::rule::Rule;
use crate::types::server_error::error_names;

/// The names of the error codes come last, because `status.error` cuts a long message.
pub(crate) fn explain(record: &Record, class: Classification, evidence: &Evidence) -> Vec<Finding> {
    let Some(code) = class.code() else { return Vec::new() };
    let severity = if class.is_transient() { Severity::Wait } else { Severity::Block };
    let rule = match class {
        Classification::CleanupBlocked(CleanupBlock::DropFailed | CleanupBlock::EpochLimit) => Rule::G4,
        Classification::CleanupBlocked(_) => Rule::G2,
        Classification::OutcomeUnknown(_) => Rule::D5,
        _ => Rule::F,
    };
    let statement = match record.last_dispatch().map(|dispatch| dispatch.action) {
        Some(Action::Retire) => "RENAME ",
        Some(Action::Drop) => "DROP ",
        Some(Action::Publish | Action::Bootstrap) | None => "",
    };
    let mut replicas = Vec::new();
    let mut codes = Vec::new();
    for replica in &record.payload.inventory.replicas {
        let state = evidence.states.get(&replica.server_uuid).unwrap_or(&ReplicaState::Unobserved);
        let result = match last_statement(record, evidence, &replica.server_uuid) {
            Some(StatementResult::Code(code)) => {
                codes.push(code);
                format!(" ({statement}code {code})")
            }
            Some(StatementResult::Unfinished) => format!(" ({statement}statement unfinished)"),
            None => String::new(),
        };
        replicas.push(format!("{} {}{result}", record.payload.inventory.name_of(replica), describe(state)));
    }
    let parts: Vec<String> = (summary(class).map(str::to_owned).into_iter())
        .chain([replicas.join(", ")])
        .chain(evidence.drift.as_ref().map(|drift| drift.0.clone()))
        .chain(error_names(codes))
        .collect();
    let cause = class.cause().map(|cause| format!("{cause}: ")).unwrap_or_default();
    vec![Finding::new(severity, code, rule.id(), format!("{cause}{}", parts.join("; ")))]
}

fn summary(class: Classification) -> Option<&'static str> {
    Some(match class {
        Classification::PartialTerminal => "only some replicas serve the new table",
        Classification::FailedUnchanged => "the swap failed and changed no replica",
        Classification::OutcomeUnknown(cause)
        | Classification::CleanupBlocked(CleanupBlock::Evidence(cause)) => return doubt(cause),
        Classification::CleanupBlocked(CleanupBlock::MemberPending) => "a replica serves the old table again",
        Classification::CleanupBlocked(CleanupBlock::UnsafeIdentity) => "a replica has an unexpected table",
        Classification::CleanupBlocked(CleanupBlock::DropFailed) => "the old table was not dropped",
        Classification::CleanupBlocked(CleanupBlock::EpochLimit) => "all cleanup attempts are used",
        _ => return None,
    })
}

fn doubt(cause: Cause) -> Option<&'static str> {
    Some(match cause {
        Cause::Queue(QueueDoubt::NotFound) => "the statement is not in the DDL queue",
        Cause::Queue(QueueDoubt::SeveralEntries) => "the statement was queued more than once",
        Cause::Queue(QueueDoubt::EntryChanged) => "the statement is now in another DDL entry",
        Cause::Queue(QueueDoubt::QueryChanged) => "the DDL entry's query has changed",
        Cause::Queue(QueueDoubt::ForeignStatement) => "the DDL entry has another statement",
        Cause::Queue(QueueDoubt::Hosts) => "the DDL entry's hosts are not the replicas",
        Cause::Queue(QueueDoubt::Status) => "the DDL entry has an unclear status",
        Cause::Queue(QueueDoubt::Unreadable) => "the DDL queue cannot be read",
        Cause::MemberUnknown => "a replica has an unexpected table",
        Cause::MemberAhead => "a replica lost its old table before the cleanup",
        Cause::MemberUnobserved => "a replica does not respond",
        Cause::PendingAfterSuccess => "the swap succeeded but changed no replica",
        // The drift's own text says what changed, and needs the room.
        Cause::InventoryDrift => return None,
    })
}

fn describe(state: &ReplicaState) -> String {
    match state {
        ReplicaState::Unknown(mismatch) => format!("Unknown ({}: {:?})", mismatch.name, mismatch.found),
        other => other.as_str().to_owned(),
    }
}

enum StatementResult {
    /// ClickHouse's error code; 0 is success.
    Code(u32),
    Unfinished,
}

/// What the stored result or the DDL queue says about the last statement on one replica.
fn last_statement(record: &Record, evidence: &Evidence, server: &ServerUuid) -> Option<StatementResult> {
    let dispatch = record.last_dispatch()?;
    match (&dispatch.receipt, evidence.queues.get(&dispatch.epoch)) {
        (Some(receipt), _) | (None, Some(QueueView::Terminal { receipt, .. })) => {
            receipt.codes.get(server).copied().map(StatementResult::Code)
        }
        (None, Some(QueueView::InProgress { hosts, .. })) => Some(match hosts.get(server) {
            Some(HostResult::TerminalSuccess) => StatementResult::Code(0),
            Some(HostResult::TerminalFailure(code)) => StatementResult::Code(*code),
            _ => StatementResult::Unfinished,
        }),
        _ => None,
    }
}
