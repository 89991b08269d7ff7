//! `retain` and `restore`, from the spec to the protocol and from the record to the status.

use crate::api::{AccessRule, ClusterPublication, PartitionId, RETAIN_SECONDS_MAX, RetainedStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use publication_protocol::record::{Record, Retained, Retention};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::limits::RETAINED_MAX;
use publication_protocol::types::rule::Rule;

/// The object's own `retain`, or else the longest default of the access entries that admit it, or else the protocol's.
pub(super) fn asked(object: &ClusterPublication, entries: &[&AccessRule]) -> Retention {
    let spec = &object.spec;
    let own = entries.iter().filter(|entry| super::is_own_entry(object, entry));
    let default = own.filter_map(|entry| entry.retain.as_ref()).map(|retain| retain.seconds).max();
    let seconds = spec.retain.as_ref().map(|retain| retain.seconds).or(default);
    let restores =
        spec.restore.as_ref().and_then(|restore| Digest::try_from(restore.operation_id.clone()).ok());
    Retention::asked(seconds.and_then(|seconds| u64::try_from(seconds).ok()), restores)
}

/// What the CRD refuses of the two fields.
pub(super) fn check(object: &ClusterPublication) -> Vec<Finding> {
    let spec = &object.spec;
    let seconds = spec.retain.as_ref().map(|retain| retain.seconds);
    let mut wrong = Vec::new();
    if seconds.is_some_and(|seconds| !(0..=RETAIN_SECONDS_MAX).contains(&seconds)) {
        let message = format!("retain.seconds: must be between 0 and {RETAIN_SECONDS_MAX}");
        wrong.push(Rule::R5.blocks(ErrorCode::SpecInvalid, message));
    }
    if spec.restore.as_ref().is_some_and(|restore| Digest::try_from(restore.operation_id.clone()).is_err()) {
        let message =
            "restore.operationId: must be 64 lower-case hex digits; `history -o yaml` shows the ids";
        wrong.push(Rule::R6.blocks(ErrorCode::SpecInvalid, message));
    }
    if spec.restore.is_some() && seconds == Some(0) {
        let message =
            "retain.seconds: a rollback keeps the table that it replaces; give at least 1, or omit retain";
        wrong.push(Rule::R6.blocks(ErrorCode::SpecInvalid, message));
    }
    wrong
}

/// The record's generations, oldest first. A fifth is left out, because it expires at once.
pub(crate) fn retained(record: &Record) -> Vec<RetainedStatus> {
    let generations = record.generations();
    let shown = |kept: &Retained| RetainedStatus {
        operation_id: kept.operation.to_string(),
        table: kept.name.clone(),
        has_late_writes: kept.keeping.has_late_writes,
        views_changed: kept.keeping.views_changed,
        partition_count: i64::try_from(kept.partitions.len()).ok().filter(|count| *count > 0),
        partitions: kept.partitions.iter().cloned().map(PartitionId).collect(),
        uuid: kept.identities.iter().flatten().next().map(|table| table.uuid.to_string()).unwrap_or_default(),
        until: Time(
            Timestamp::from_second(i64::try_from(kept.until_ms / 1_000).unwrap_or(i64::MAX))
                .unwrap_or(Timestamp::UNIX_EPOCH),
        ),
    };
    generations.iter().skip(generations.len().saturating_sub(RETAINED_MAX)).map(shown).collect()
}
