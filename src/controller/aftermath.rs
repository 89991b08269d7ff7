//! N-9: looks after a target's dependents before the status says that its publication has ended. A process that dies in between
//! leaves the object unfinished, so the next one does it again.

use crate::clickhouse::Connection;
use crate::clickhouse::catalog::aftermath;
use crate::kubernetes::events::{self, event};
use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{EventType, Recorder};
use publication_protocol::driver::{End, Report};
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::rule::Rule;

/// Whether the target may have other rows than its dictionaries. A cleanup can stay blocked for long, so they do not wait for it.
pub(super) fn is_due(report: &Report, was_blocked: bool) -> bool {
    let record = report.slot.as_ref().map(|slot| &slot.record);
    match report.end {
        End::Succeeded => true,
        // A swap was taken back.
        End::Failed => record.is_some_and(|record| record.epoch > 0),
        End::Stalled => {
            // nor do they wait for an absent replica.
            let is_restored =
                report.findings.iter().any(|it| it.is_about(Rule::X4) && it.severity == Severity::Block);
            !was_blocked && (is_restored || record.is_some_and(|record| record.phase.is_cleanup()))
        }
        End::Gone | End::Waiting | End::Halted => false,
    }
}

/// Returns what is left for a person to do. It is in an event too, because an object may be gone soon.
pub(super) async fn settle(
    connection: &Connection,
    (recorder, about): (&Recorder, &ObjectReference),
    (database, target): (&str, &str),
    report: &Report,
) -> Vec<Finding> {
    let retained = report.slot.as_ref().and_then(|slot| {
        // A set keeps old partitions until it ends, also if nobody asked to retain them.
        let mut all = slot.record.generations().into_iter();
        all.find(|kept| {
            kept.operation == slot.record.operation && kept.until_ms > slot.record.payload.updated_ms
        })
    });
    let target = TableName { database: database.to_owned(), table: target.to_owned() };
    let left = aftermath::settle(connection, &target, retained.as_ref().map(|kept| kept.name.as_str())).await;
    let notes: Vec<&str> = left.iter().map(|finding| finding.message.as_str()).collect();
    if let Some(first) = left.first() {
        tracing::warn!("{}", notes.join("; "));
        let event = event(EventType::Warning, first.code.reason(), "Publish", &notes.join("; "));
        events::record(recorder, about, event).await;
    }
    left
}
