//! check results, the change and the approval in the status. Nothing reads them back to decide.

use super::Facts;
use crate::api::ClusterPublicationStatus;
use crate::kubernetes::audit;
use crate::kubernetes::conditions::cut;
use crate::kubernetes::room::Room;
use publication_protocol::record::Checked;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::phase::Phase;
use std::collections::BTreeMap;

/// These end a pass without an audit when earlier results no longer hold.
const VOIDING: [ErrorCode; 5] = [
    ErrorCode::CandidateInvalid,
    ErrorCode::CandidateNotConverged,
    ErrorCode::RowCountMismatch,
    ErrorCode::ChecksRunning,
    ErrorCode::ApprovalRequired,
];

/// From this pass's audit, else from the record. A pass that saw neither leaves the fields as they were.
pub(super) fn project(new: &mut ClusterPublicationStatus, facts: &Facts<'_>, room: Room) {
    let holds_record =
        facts.report.stored.as_ref().is_some_and(|stored| stored.record.phase != Phase::Released);
    if let Some(found) = facts.audit {
        show(new, &found.checked, &found.not_run, room);
        new.references = audit::references(&found.references, room);
        new.change = Some(audit::change(&found.change, room));
        new.approval_digest = found.approval_digest.map(|digest| digest.to_string());
    } else if let Some(checked) = facts.extension.checked.as_deref().filter(|_| holds_record) {
        show(new, checked, &BTreeMap::new(), room);
        new.approval_digest = checked.approval.as_ref().map(|approval| approval.digest.to_string());
        shorten_change(new, room);
        settle_references(new, room);
    } else if facts.report.findings.first().is_some_and(|finding| VOIDING.contains(&finding.code)) {
        (new.checks, new.change, new.approval_digest, new.approved_by) = (Vec::new(), None, None, None);
        new.references.clear();
    }
}

fn show(
    new: &mut ClusterPublicationStatus,
    checked: &Checked,
    not_run: &BTreeMap<String, String>,
    room: Room,
) {
    new.checks = audit::checks(&checked.results, not_run, room);
    new.approved_by = checked.approval.as_ref().map(|approval| approval.name.clone());
}

/// The record is held, so every scan has passed. The pass that saw this may have ended before its status write.
fn settle_references(new: &mut ClusterPublicationStatus, room: Room) {
    new.references.truncate(room.condition / 64);
    new.references.retain(|row| !matches!(row.result.as_str(), "Failed" | "NotRun"));
    for row in &mut new.references {
        row.message = row.message.as_deref().map(|message| cut(message, room.replica));
        if row.result == "Running" {
            row.result = "Passed".to_owned();
        }
    }
}

/// The replicas need the room now.
fn shorten_change(new: &mut ClusterPublicationStatus, room: Room) {
    let Some(change) = &mut new.change else { return };
    let lists = [&mut change.added_columns, &mut change.removed_columns, &mut change.changed_columns];
    lists.into_iter().flatten().for_each(|column| *column = cut(column, room.replica));
}

/// Whether the object waits for its checks or its approval. Younger publications of its target then go first.
pub(crate) fn waits_at_gate(status: &ClusterPublicationStatus) -> bool {
    let codes = [ErrorCode::ChecksRunning, ErrorCode::CheckNotRun, ErrorCode::ApprovalRequired];
    status.error.as_ref().is_some_and(|error| codes.iter().any(|code| code.as_str() == error.code))
}
