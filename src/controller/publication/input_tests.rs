use super::*;
use crate::api::{FINALIZER, PublicationCluster};
use publication_protocol::types::rule::Rule;
use serde_json::{Value, json};

/// An object with a deadline of one second and these fields changed, read at this time.
fn read(change: &Value, now_ms: u64) -> Input {
    let mut object = json!({
        "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "ClusterPublication",
        "metadata": {
            "name": "p", "namespace": "shop", "creationTimestamp": "1970-01-01T00:00:00Z", "finalizers": [FINALIZER],
        },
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
    Input::new(Arc::new(serde_json::from_value(object).unwrap()), &Arc::default(), now_ms)
}

fn conditions(kind: &str, reason: &str, message: &str) -> Value {
    json!([{
        "type": kind, "status": "False", "reason": reason, "message": message, "lastTransitionTime": "1970-01-01T00:00:00Z",
    }])
}

// proves: C-14
#[test]
fn an_object_holds_the_slot_from_its_witness_until_a_release() {
    let holds = |change| read(&change, 0).state.holds_record;
    assert!(!holds(json!({})));
    assert!(holds(json!({"/status/authorityVersion": 3})));
    assert!(holds(json!({"/status/authorityVersion": 3, "/status/phase": "InProgress"})));
    assert!(!holds(json!({"/status/authorityVersion": 3, "/status/phase": "Released"})));
    let shares = |change| read(&change, 0).state.shares_operation;
    assert!(shares(json!({"/spec/invocationId": "airflow:1"})) && !shares(json!({})));
}

#[test]
fn a_deadline_has_passed_or_is_still_to_come() {
    let at = |now_ms| read(&json!({}), now_ms);
    assert_eq!((at(1_000).state.deadline_passed, at(1_000).deadline_ms), (false, Some(1_000)));
    assert_eq!((at(1_001).state.deadline_passed, at(1_001).deadline_ms), (true, None));
}

/// It says Failed, and is reconciled until its record is known to be free.
// proves: C-10
#[test]
fn an_object_whose_slot_may_be_left_is_not_finished() {
    let failed = |reason| {
        read(
            &json!({"/status/outcome": "Failed", "/status/conditions": conditions("SlotAcquired", reason, "")}),
            0,
        )
    };
    assert_eq!(failed("ReleasePending").lifecycle, Lifecycle::Active);
    assert!(failed("ReleasePending").state.deadline_passed, "a clock that is set back does not revive it");
    assert_eq!(failed("Released").lifecycle, Lifecycle::Finished);
}

// proves: F-3
#[test]
fn the_rule_comes_from_its_field_and_never_from_the_message() {
    let blocked_by = |outcome: Option<&str>, rule: Option<&str>| {
        let error = json!({"code": "ENDPOINT_UNAVAILABLE", "message": "x (G-2)", "rule": rule});
        read(&json!({"/status/outcome": outcome, "/status/error": error}), 0).state.blocked_by
    };
    let code = ErrorCode::EndpointUnavailable;
    assert_eq!(blocked_by(Some("Blocked"), Some("B-2")), Some((code, Some(Rule::B2))));
    assert_eq!(blocked_by(Some("Blocked"), None), Some((code, None)), "a status without a rule");
    assert_eq!(blocked_by(Some("Blocked"), Some("ZZ-9")), Some((code, None)), "an unknown rule");
    assert_eq!(blocked_by(None, Some("B-2")), None);
}

#[test]
fn the_ready_condition_says_what_the_object_waits_for() {
    let state = |reason, code: Option<&str>| {
        let error = code.map(|code| json!({"code": code, "message": "cut (B-8)"}));
        read(&json!({"/status/error": error, "/status/conditions": conditions("Ready", reason, "whole")}), 0)
            .state
    };
    let waits = |code| Some(WaitedFor { code, message: "whole".into() });
    let thin = state("RowCountMismatch", Some("ROW_COUNT_MISMATCH"));
    assert_eq!((thin.waits_for, thin.deadline_message), (waits(Some(ErrorCode::RowCountMismatch)), None));
    assert_eq!(state("Waiting", None).waits_for, waits(None));
    assert_eq!(state("Progressing", None).waits_for, None);
    let ended = state("AdmissionDeadline", Some("ADMISSION_DEADLINE"));
    assert_eq!((ended.waits_for, ended.deadline_message), (None, Some("whole".into())));
}

// proves: G-4
#[test]
fn the_digest_is_that_of_release_0_1_0_and_ignores_requested_at() {
    let spec = json!({"clusterName": "main", "controlDatabase": "p", "members": [], "auth": {"secretRef": {"name": "s"}}});
    let mut cluster: PublicationCluster =
        PublicationCluster::new("analytics", serde_json::from_value(spec).unwrap());
    cluster.metadata.generation = Some(2);
    let digest = |annotations| {
        read(&json!({"/metadata/annotations": annotations, "/metadata/labels": {"c": "d"}}), 0)
            .digest(&cluster)
    };
    let released = Canonical::new("inputs/v1").text(r#"{"a": "b"}/{"c": "d"}/Some(2)"#).digest().to_string();
    assert_eq!(digest(json!({"a": "b"})), released);
    assert_eq!(digest(json!({"a": "b", REQUESTED_AT_ANNOTATION: "now"})), released);
    assert_ne!(digest(json!({"a": "x"})), released);
}

#[test]
fn any_requested_at_fits_into_the_status() {
    let request = |value: &str| {
        read(&json!({"/metadata/annotations": {REQUESTED_AT_ANNOTATION: value}}), 0).state.requested_at
    };
    let longest = "x".repeat(REQUESTED_AT_BYTES_MAX);
    assert_eq!((request(""), request(&longest)), (None, Some(longest.clone())));
    let [a, b] = ["a", "b"].map(|end| request(&format!("{longest}{end}")).unwrap());
    assert!(a != b && a.len() <= REQUESTED_AT_BYTES_MAX, "{a} {b}");
}
