//! `spec.admissionDeadlineSeconds`: it ends waiting, and what was waited for stays to be read (api).

use super::status::stages::HELD;
use crate::api::{ClusterPublication, ClusterPublicationStatus, ConditionType};
use crate::cluster_access::deadline_passed;
use crate::kubernetes::findings::told;
use publication_protocol::code::ErrorCode;
use publication_protocol::driver::{End, Report};
use publication_protocol::finding::Finding;

/// Longest text of what was waited for, in bytes; the status cuts where it has less room.
const TEXT_BYTES_MAX: usize = 900;
const PASSED: &str = "admissionDeadlineSeconds passed before dispatch";

/// The report as the deadline leaves it; true = a slot may be left to release.
pub(crate) fn ends(object: &ClusterPublication, report: Report, now_ms: u64) -> (Report, bool) {
    let (mut report, pending) = unread(object, report, now_ms);
    let expired = report.findings.first().is_some_and(|f| f.code == ErrorCode::AdmissionDeadline);
    if expired && !pending {
        // The pass did not look any more: what the object said last is what it waited for.
        report.findings = vec![passed(waited_for(&object.status.clone().unwrap_or_default()))];
    }
    (report, pending)
}

fn passed(waited_for: Option<String>) -> Finding {
    let message = match waited_for {
        Some(what) => format!("{PASSED}; it waited for: {what}"),
        None => format!("{PASSED}; create a new object"),
    };
    Finding::block(ErrorCode::AdmissionDeadline, "api", message)
}

/// What a status says that the object waits for; of one that the deadline ended already, what it says of that.
fn waited_for(status: &ClusterPublicationStatus) -> Option<String> {
    let ready = status.conditions.iter().find(|c| c.type_ == ConditionType::Ready.as_str())?;
    if ready.message.starts_with(PASSED) {
        return ready.message.split_once(": ").map(|(_, what)| what.to_owned());
    }
    match &status.error {
        Some(error) => Some(format!("{}: {}", error.code, ready.message)),
        None => HELD.iter().any(|word| word.as_str() == ready.reason).then(|| ready.message.clone()),
    }
}

/// api: the deadline ends waiting although the record cannot be read; true = a slot may be left to release.
///
/// C-14: without a witness, or with a release after it, nothing was dispatched, and after this nothing will be: a witness
/// is written over the very version that this status is written over. Of an invocation that others may share only the record knows.
fn unread(object: &ClusterPublication, mut report: Report, now_ms: u64) -> (Report, bool) {
    let undispatched = !object.holds_slot();
    let alone = object.spec.invocation_id.is_none();
    let no_record = report.slot.is_none() && matches!(report.end, End::Waiting | End::Stalled);
    if !(undispatched && alone && no_record && deadline_passed(object, now_ms)) {
        return (report, false);
    }
    let why = told(&report.findings, TEXT_BYTES_MAX).map(|(code, text)| format!("{code}: {text}"));
    report.findings = vec![passed(why)];
    report.end = End::Failed;
    (report, true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use publication_protocol::driver::Requeue;
    use serde_json::{Value, json};

    fn object(change: &Value) -> ClusterPublication {
        let mut object = json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "ClusterPublication",
            "metadata": {"name": "p", "namespace": "shop", "creationTimestamp": "1970-01-01T00:00:00Z"},
            "spec": {
                "clusterRef": {"name": "analytics"}, "database": "shop", "target": "orders",
                "candidate": "orders__pub_1", "rows": {"exact": 1}, "admissionDeadlineSeconds": 1,
            },
            "status": {},
        });
        for (path, value) in change.as_object().into_iter().flatten() {
            let (at, field) = path.rsplit_once('/').unwrap();
            object.pointer_mut(at).unwrap()[field] = value.clone();
        }
        serde_json::from_value(object).unwrap()
    }

    fn unread(end: End) -> Report {
        let finding = Finding::wait(ErrorCode::EndpointUnavailable, "B-2", "h1 does not answer");
        Report { requeue: Requeue::AfterMs(250), ..Report::of_nothing(end, vec![finding]) }
    }

    // proves: C-14, C-10
    #[test]
    fn a_deadline_ends_waiting_although_nothing_can_be_read() {
        for end in [End::Waiting, End::Stalled] {
            let (ended, pending) = ends(&object(&json!({})), unread(end), 1_001);
            assert_eq!((ended.end, pending, ended.requeue), (End::Failed, true, Requeue::AfterMs(250)));
            assert_eq!(ended.findings[0].code, ErrorCode::AdmissionDeadline);
            assert!(ended.findings[0].message.contains("ENDPOINT_UNAVAILABLE: h1 does not answer"));
        }
        assert!(!ends(&object(&json!({})), unread(End::Waiting), 1_000).1, "not over yet");
        let released = json!({"/status/authorityVersion": 3, "/status/phase": "Released"});
        assert!(ends(&object(&released), unread(End::Waiting), 1_001).1, "what was released was never sent");
        let unknown = [
            // It may have been dispatched: only the record knows.
            json!({"/status/authorityVersion": 3}),
            json!({"/spec/invocationId": "airflow:1"}),
        ];
        for change in unknown {
            let (ended, pending) = ends(&object(&change), unread(End::Waiting), 1_001);
            assert_eq!((ended.end, pending), (End::Waiting, false), "{change}");
        }
        for end in [End::Gone, End::Succeeded, End::Failed] {
            assert_eq!(
                ends(&object(&json!({})), unread(end), 1_001).0.end,
                end,
                "what the record said stands"
            );
        }
    }

    fn saying(reason: &str, message: &str, error: Option<&str>) -> ClusterPublication {
        let at = "1970-01-01T00:00:00Z";
        let error = error.map(|code| json!({"code": code, "message": "cut (B-8)"}));
        object(&json!({"/status/error": error, "/status/conditions": [{
            "type": "Ready", "status": "False", "reason": reason, "message": message, "lastTransitionTime": at,
        }]}))
    }

    fn message(object: &ClusterPublication) -> String {
        let late = Finding::block(ErrorCode::AdmissionDeadline, "api", "passed");
        let (report, pending) = ends(object, Report::of_nothing(End::Failed, vec![late]), 1_001);
        assert!(!pending && report.end == End::Failed && report.findings.len() == 1);
        report.findings[0].message.clone()
    }

    #[test]
    fn what_was_waited_for_last_stays_to_be_read() {
        let long = format!("rows: 4 counted on h1; {}", "x".repeat(300));
        let said = message(&saying("RowCountMismatch", &long, Some("ROW_COUNT_MISMATCH")));
        assert_eq!(said, format!("{PASSED}; it waited for: ROW_COUNT_MISMATCH: {long}"));
        // Looked at once more, for a slot that was left: the same is said.
        assert_eq!(message(&saying("AdmissionDeadline", &said, Some("ADMISSION_DEADLINE"))), said);
        let behind = message(&saying("Waiting", "shop/a was there first and goes first", None));
        assert_eq!(behind, format!("{PASSED}; it waited for: shop/a was there first and goes first"));
        for nothing in [object(&json!({})), saying("Progressing", "", None)] {
            assert_eq!(message(&nothing), format!("{PASSED}; create a new object"));
        }
    }

    /// It says Failed, and is looked at until its slot is known to be free.
    // proves: C-10
    #[test]
    fn an_object_whose_slot_may_be_left_is_not_finished() {
        let condition = |reason: &str| {
            json!({"/status/outcome": "Failed", "/status/conditions": [{
                "type": "SlotAcquired", "status": "Unknown", "reason": reason, "message": "",
                "lastTransitionTime": "1970-01-01T00:00:00Z",
            }]})
        };
        assert!(!object(&condition("ReleasePending")).is_finished());
        // A clock that is set back does not bring it back.
        assert!(deadline_passed(&object(&condition("ReleasePending")), 0));
        assert!(object(&condition("Released")).is_finished());
    }
}
