//! N-9: looks after a target's dependents before the status says that its publication has ended. A process that dies in between
//! leaves the object unfinished, so the next one does it again.

use crate::clickhouse::Connection;
use crate::clickhouse::catalog::aftermath;
use crate::environment::now;
use crate::kubernetes::events::{self, event};
use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{EventType, Recorder};
use publication_protocol::driver::{End, Report, Requeue};
use publication_protocol::record::Record;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::remedies::STALE_DICTIONARY;
use publication_protocol::types::rule::Rule;
use std::cmp::Reverse;

/// When to look again at a dictionary that is loading, and at one whose reload has failed.
const LOADING_MS: u64 = 3_000;
const FAILED_MS: u64 = 30_000;

/// Whether the target may have other rows than its dictionaries. A cleanup can stay blocked for long, so they do not wait for it.
pub(super) fn is_due(report: &Report, was_blocked: bool) -> bool {
    let record = report.stored.as_ref().map(|stored| &stored.record);
    match report.end {
        End::Succeeded => true,
        // It has met late writes, or its swap was taken back.
        End::Failed => report.has_published() || record.is_some_and(|record| record.epoch > 0),
        End::Stalled => {
            // nor do they wait for an absent replica.
            let is_restored =
                report.findings.iter().any(|it| it.is_about(Rule::X4) && it.severity == Severity::Block);
            !was_blocked && (is_restored || record.is_some_and(|record| record.phase.is_cleanup()))
        }
        End::Gone | End::Waiting | End::Halted => false,
    }
}

/// Reloads the dictionaries, and returns what is left to do. `record` was written after the swap, by this operation or a later one.
pub(super) async fn settle(
    connection: &Connection,
    (database, target): (&str, &str),
    report: &Report,
    record: Option<&Record>,
) -> Vec<Finding> {
    let retained = report.stored.as_ref().and_then(|stored| {
        // A set keeps old partitions until it ends, also if nobody asked to retain them.
        let mut all = stored.record.generations().into_iter();
        all.find(|kept| {
            kept.operation == stored.record.operation && kept.until_ms > stored.record.payload.updated_ms
        })
    });
    let target = TableName { database: database.to_owned(), table: target.to_owned() };
    let changed_seconds_ago =
        record.map_or(0, |it| now().wall_ms.saturating_sub(it.payload.updated_ms) / 1_000);
    aftermath::settle(
        connection,
        &target,
        retained.as_ref().map(|kept| kept.name.as_str()),
        changed_seconds_ago,
    )
    .await
}

/// Takes the success back until no dictionary has old rows. The next pass finds the record completed, and reloads them again.
pub(super) fn withhold_success(report: &mut Report, stale: Vec<Finding>, was_blocked: bool) {
    let mut stale = Vec::from_iter(stale.into_iter().map(|finding| finding.remedied(STALE_DICTIONARY)));
    stale.sort_by_key(|finding| Reverse(finding.severity));
    let Some(worst) = stale.first_mut() else { return };
    worst.message = format!("the new rows are live; {}", worst.message);
    let has_failed = worst.severity == Severity::Block;
    report.end = if has_failed || was_blocked { End::Stalled } else { End::Waiting };
    report.requeue = Requeue::AfterMs(if has_failed { FAILED_MS } else { LOADING_MS });
    report.findings.splice(..0, stale);
}

/// Turns what is left into warnings. They are in an event too, because an object may be gone soon.
pub(super) async fn warn(recorder: &Recorder, about: &ObjectReference, left: Vec<Finding>) -> Vec<Finding> {
    let notes: Vec<&str> = left.iter().map(|finding| finding.message.as_str()).collect();
    if let Some(first) = left.first() {
        tracing::warn!("{}", notes.join("; "));
        let event = event(EventType::Warning, first.code.reason(), "Publish", &notes.join("; "));
        events::record(recorder, about, event).await;
    }
    left.into_iter().map(|finding| Finding { severity: Severity::Warn, ..finding }).collect()
}
