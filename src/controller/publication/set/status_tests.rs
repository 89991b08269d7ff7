use super::*;
use crate::api::set_tables::tests::set;
use crate::build::record_in;
use publication_protocol::driver::End;
use publication_protocol::record::StoredRecord;
use publication_protocol::strategy::exchange::replica::ReplicaState;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::phase::Phase;
use serde_json::{Value, json};

fn holding(phase: Phase, end: End, state: &ReplicaState) -> Report {
    let record = record_in(phase, 2);
    let states =
        record.payload.inventory.replicas.iter().map(|m| (m.server_uuid.clone(), state.clone())).collect();
    Report { stored: Some(StoredRecord { record, version: 7 }), states, ..Report::of_nothing(end, vec![]) }
}

fn after(object: &PublicationSet, whole: &Report, tables: [&Report; 2]) -> PublicationSetStatus {
    let facts = |report| Facts { uid: None, ..Facts::of(report) };
    project(object, &facts(whole), &tables.map(facts), None, &status::time(1))
}

fn said(status: &PublicationSetStatus, kind: ConditionType) -> String {
    let found = status.conditions.iter().find(|c| c.type_ == kind.as_str()).unwrap();
    format!("{} {} {}", found.status, found.reason, found.message)
}

// proves: S-4
#[test]
fn a_set_is_as_far_as_its_slowest_table() {
    let mut object = set(&json!({}), &Value::Null);
    let waiting = Report::of_nothing(End::Waiting, vec![]);
    let done = holding(Phase::Completed, End::Succeeded, &ReplicaState::Committed);
    let half =
        after(&object, &waiting, [&done, &holding(Phase::InProgress, End::Waiting, &ReplicaState::Pending)]);
    assert_eq!((half.outcome, half.tables_committed.as_deref()), (None, Some("1/2")));
    assert!(said(&half, ConditionType::Dispatched).starts_with("True"));
    assert!(said(&half, ConditionType::ReplicasCommitted).starts_with("False Unknown shop.items: "));
    assert!(said(&half, ConditionType::Ready).starts_with("False Progressing shop.items: waiting for"));

    object.status = Some(half);
    let not_yet = after(&object, &waiting, [&done, &done]);
    assert!(said(&not_yet, ConditionType::Ready).starts_with("False"), "only the set's own end counts");
    let ended = after(&object, &Report::of_nothing(End::Succeeded, vec![]), [&done, &done]);
    assert_eq!((ended.outcome, ended.tables_committed.as_deref()), (Some(Outcome::Succeeded), Some("2/2")));
    assert!(said(&ended, ConditionType::Ready).starts_with("True Published every table: "));
}

// proves: R-4
#[test]
fn a_digest_is_not_shown_for_tables_that_have_changed() {
    let row = |target: &str| json!({"database": "shop", "target": target, "approvalDigest": "d"});
    let object = set(&json!({}), &json!({"approvalDigest": "d", "tables": [row("orders"), row("items")]}));
    let digest_after = |code| {
        let found = Report::of_nothing(End::Waiting, vec![Finding::wait(code, "B-8", "x")]);
        after(&object, &found, [&Report::of_nothing(End::Waiting, vec![]), &found]).approval_digest
    };
    assert_eq!(digest_after(ErrorCode::EndpointUnavailable).as_deref(), Some("d"));
    assert_eq!(digest_after(ErrorCode::RowCountMismatch), None);
}

#[test]
fn many_tables_on_many_replicas_fit_into_one_object() {
    let replica = json!({"replica": 1, "host": "h".repeat(200), "port": 9000, "state": "Unknown", "message": "m".repeat(200)});
    let row = json!({"database": "shop", "target": "orders", "replicas": vec![replica; 64]});
    let rows = vec![serde_json::from_value(row).unwrap(); 32];
    let status = assembled(ClusterPublicationStatus::default(), rows, &PublicationSetStatus::default());
    assert!(bytes(&status) < ROWS_BYTES_MAX && status.tables[31].status.replicas.len() == REPLICAS_KEPT);
}
