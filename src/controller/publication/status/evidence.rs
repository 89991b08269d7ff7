//! Status of what lies in the record and on the replicas: generations, statements, replicas.

use super::stuck;
use super::time;
use crate::api::phase_name;
use crate::api::{
    ClusterPublicationStatus, GenerationStatus, MESSAGE_BYTES_MAX, ReplicaStatementStatus, ReplicaStatus,
    StatementResult, StatementStatus,
};
use crate::kubernetes::conditions::cut;
use publication_protocol::driver::Report;
use publication_protocol::driver::recreated::Listed;
use publication_protocol::observation::generation::GenerationIdentity;
use publication_protocol::observation::inventory::Replica;
use publication_protocol::observation::queue::{HostResult, QueueView};
use publication_protocol::record::{Direction, Dispatch, Record, StoredRecord};
use publication_protocol::strategy::exchange::classify::QueueSummary;
use publication_protocol::strategy::exchange::replica::ReplicaState;
use publication_protocol::types::identity::{Action, ServerUuid};
use publication_protocol::types::phase::Phase;
use std::collections::BTreeMap;

/// What the record says.
pub(crate) fn of_stored(new: &mut ClusterPublicationStatus, stored: &StoredRecord, report: &Report) {
    let record = &stored.record;
    let payload = &record.payload;
    new.phase = Some(phase_name(record.phase));
    new.classification = report.class.map(|c| c.as_str().to_owned());
    new.authority_version = i64::try_from(stored.version).ok();
    new.dispatch_epoch = i64::try_from(record.epoch).ok();
    new.inventory_digest = Some(record.cluster().digest().to_string());
    new.predecessor = payload.predecessor.as_ref().map(generation);
    new.desired = Some(generation(&payload.desired));
    new.restored_rows = record.extension.retention.restores.and(i64::try_from(payload.row_count).ok());
    let publication = payload.dispatches.first();
    new.publication = publication.and_then(|d| statement(d, report));
    new.dispatch_time = publication.map(|d| time(d.at_ms));
    new.cleanup = last_cleanup(record).and_then(|d| statement(d, report));
    if let Some(evidence) = &report.evidence {
        new.evidence_digest = Some(evidence.to_string());
    }
    new.repair = crate::cluster_access::repair::repair_status(&record.extension);
    // T-5: a twin is retained however the publication has ended.
    if record.phase == Phase::Completed || (record.phase == Phase::Abandoned && record.is_partial()) {
        new.retained = crate::cluster_access::retention::retained(record);
    }
    let states = states(record, report);
    if !states.is_empty() {
        new.replicas = replicas(record, report, &states);
        let published = states.values().filter(|s| s.is_published()).count();
        new.replicas_committed = Some(format!("{published}/{}", states.len()));
    }
}

/// H-2: what `history` and `rollback` need of an object that was created again. Only the last publication gets a phase, which
/// tells them that it has published the live table.
pub(crate) fn of_history(new: &mut ClusterPublicationStatus, listed: &Listed) {
    new.phase = listed.is_last.then(|| phase_name(Phase::Completed));
    new.authority_version = i64::try_from(listed.entry.final_version).ok();
    (new.predecessor, new.desired) = (None, listed.table.as_ref().map(generation));
    new.retained = crate::cluster_access::retention::retained(&listed.record);
}

/// What a look found. Without one, what COMPLETED proves of every replica (G-5): the pass that wrote it may have ended before
/// it could tell. A verdict may have ended it otherwise (J-2).
fn states(record: &Record, report: &Report) -> BTreeMap<ServerUuid, ReplicaState> {
    let payload = &record.payload;
    let by_verdict = payload.verdicts.iter().any(|verdict| Direction::parse(&verdict.decision).is_none());
    if !report.states.is_empty() || record.phase != Phase::Completed || by_verdict {
        return report.states.clone();
    }
    let proved = match record.kept_as() {
        Some(name) => ReplicaState::Retired(name.to_owned()),
        None => ReplicaState::proved(payload.predecessor.is_some()),
    };
    payload.inventory.replicas.iter().map(|m| (m.server_uuid.clone(), proved.clone())).collect()
}

pub(crate) fn generation(identity: &GenerationIdentity) -> GenerationStatus {
    GenerationStatus { uuid: identity.uuid.to_string(), digest: identity.digest().to_string() }
}

/// None when there is nothing to say: an empty object over one that had fields is applied as null, which the API refuses.
fn statement(dispatch: &Dispatch, report: &Report) -> Option<StatementStatus> {
    let seen = report.queues.get(&dispatch.epoch);
    let summary = match (&dispatch.receipt, seen) {
        (Some(receipt), _) => Some(QueueSummary::of_receipt(receipt)),
        (None, seen) => seen.map(QueueSummary::of_view),
    };
    let result = summary.map(|summary| match summary {
        QueueSummary::InProgress => StatementResult::InProgress,
        QueueSummary::TerminalSuccess => StatementResult::TerminalSuccess,
        QueueSummary::TerminalFailure => StatementResult::TerminalFailure,
        QueueSummary::NothingDispatched | QueueSummary::Unknown(_) => StatementResult::Unknown,
    });
    let bound = StatementStatus {
        action: None,
        entry: dispatch.entry.as_ref().map(|b| b.entry.clone()),
        query_digest: dispatch.entry.as_ref().map(|b| b.query_digest.to_string()),
        result: result.map(|r| r.as_str().to_owned()),
    };
    let known = bound != StatementStatus::default();
    known.then(|| StatementStatus { action: Some(action(dispatch).to_owned()), ..bound })
}

/// The publishing statement's result stays with each replica whatever is sent later; the cleanup has a place of its own.
fn replicas(
    record: &Record,
    report: &Report,
    states: &BTreeMap<ServerUuid, ReplicaState>,
) -> Vec<ReplicaStatus> {
    let publication = record.payload.dispatches.first();
    let cleanup = last_cleanup(record);
    let one = |replica: &Replica| {
        let server = &replica.server_uuid;
        let state = states.get(server).unwrap_or(&ReplicaState::Unobserved);
        let published = publication.and_then(|dispatch| result_on(dispatch, server, report));
        let cleaned = cleanup.and_then(|dispatch| {
            let result = result_on(dispatch, server, report)?;
            Some(ReplicaStatementStatus {
                action: action(dispatch).to_owned(),
                result: result_word(result).as_str().to_owned(),
                exception_code: code(result),
            })
        });
        ReplicaStatus {
            shard: record.payload.inventory.is_sharded().then_some(replica.shard.into()),
            replica: replica.number.into(),
            host: cut(&replica.host, MESSAGE_BYTES_MAX),
            port: replica.port.into(),
            state: state.as_str().to_owned(),
            statement: published.map(|r| result_word(r).as_str().to_owned()),
            exception_code: published.and_then(code),
            cleanup: cleaned,
            message: message(state).or_else(|| stuck::line(report, server)),
        }
    };
    record.payload.inventory.replicas.iter().map(one).collect()
}

/// The queue shows, or showed, the publishing statement.
pub(super) fn was_sent(record: &Record, report: &Report) -> bool {
    record.payload.dispatches.first().is_some_and(|publishing| {
        let queue = report.queues.get(&publishing.epoch);
        publishing.entry.is_some()
            || publishing.is_accounted()
            || queue.is_some_and(|view| !matches!(view, QueueView::Unknown(_)))
    })
}

fn last_cleanup(record: &Record) -> Option<&Dispatch> {
    record.payload.dispatches.iter().rfind(|d| d.action != Action::Publish)
}

/// The stored receipt, else what the queue shows.
fn result_on(dispatch: &Dispatch, server: &ServerUuid, report: &Report) -> Option<HostResult> {
    match (&dispatch.receipt, report.queues.get(&dispatch.epoch)) {
        (Some(receipt), _) | (None, Some(QueueView::Terminal { receipt, .. })) => {
            receipt.codes.get(server).map(|code| host_result(*code))
        }
        (None, Some(QueueView::InProgress { hosts, .. })) => hosts.get(server).copied(),
        (None, _) => None,
    }
}

fn code(result: HostResult) -> Option<i32> {
    match result {
        HostResult::TerminalFailure(code) => i32::try_from(code).ok(),
        HostResult::InProgress | HostResult::TerminalSuccess | HostResult::Unknown => None,
    }
}

fn action(dispatch: &Dispatch) -> &'static str {
    match dispatch.action {
        Action::Bootstrap => "Bootstrap",
        Action::Publish => "Publish",
        Action::Retire => "Retire",
        Action::Drop => "Drop",
    }
}

fn host_result(code: u32) -> HostResult {
    if code == 0 { HostResult::TerminalSuccess } else { HostResult::TerminalFailure(code) }
}

fn result_word(result: HostResult) -> StatementResult {
    match result {
        HostResult::InProgress => StatementResult::InProgress,
        HostResult::TerminalSuccess => StatementResult::TerminalSuccess,
        HostResult::TerminalFailure(_) => StatementResult::TerminalFailure,
        HostResult::Unknown => StatementResult::Unknown,
    }
}

fn message(state: &ReplicaState) -> Option<String> {
    match state {
        ReplicaState::Unknown(m) => Some(cut(&format!("{}: {:?}", m.name, m.found), MESSAGE_BYTES_MAX)),
        ReplicaState::Unobserved => Some("does not respond".to_owned()),
        _ => None,
    }
}
