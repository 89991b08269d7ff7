//! What takes lost records, verdicts or days to see on servers.

use super::expiry::{expired_objects, expired_rows};
use super::object::{Requested, name};
use super::reply;
use super::spec::Spec;
use crate::api::set_tables::tests::set;
use crate::api::{ClusterPublication, PublicationCluster, REQUEST_TABLE_LABEL};
use crate::clickhouse::requests::RequestRow;
use crate::cluster_access::terms::terms;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::admission::checks::ApprovalNeed;
use publication_protocol::record::Retention;
use serde_json::{Value, json};
use std::sync::Arc;

fn publication(name: &str, target: &str, status: &Value) -> Requested {
    let object: ClusterPublication = serde_json::from_value(json!({
        "metadata": {"name": name, "namespace": "shop", "labels": {REQUEST_TABLE_LABEL: "requests"}},
        "spec": {
            "clusterRef": {"name": "analytics"}, "database": "shop", "target": target,
            "candidate": format!("{target}__pub_1"), "rows": {"exact": 1},
        },
        "status": status,
    }))
    .unwrap();
    Arc::new(object).into()
}

// proves: W-4
#[test]
fn a_failed_object_whose_table_may_be_new_is_not_a_failed_request() {
    let failed =
        |code: &str| publication("p", "orders", &json!({"outcome": "Failed", "error": {"code": code}}));
    assert_eq!(reply::of_object(&failed("SUPERSEDED")).outcome, "Failed");
    assert_eq!(reply::of_object(&failed("AUTHORITY_LOST")).outcome, "Blocked");

    let of_set = |outcomes: [&str; 2]| {
        let tables = outcomes.map(|outcome| json!({"database": "shop", "target": "t", "outcome": outcome}));
        reply::of_object(&Requested::from(&set(&json!({}), &json!({"outcome": "Failed", "tables": tables}))))
            .outcome
    };
    assert_eq!([of_set(["Failed", "Failed"]), of_set(["Failed", "Succeeded"])], ["Failed", "Blocked"]);

    let mut orphaned = (*publication("p", "orders", &json!({"authorityVersion": 1})).whole).clone();
    orphaned.metadata.deletion_timestamp = Some(crate::environment::kube_now());
    let reply = reply::of_object(&Arc::new(orphaned).into());
    assert_eq!((reply.outcome, reply.code.as_str()), ("Blocked", "OUTCOME_UNKNOWN"));
}

#[test]
fn a_reply_names_each_check_that_warned() {
    let checks = ["key", "grows"].map(|name| json!({"name": name, "result": "Warned", "message": "1 row"}));
    let admitted = json!({
        "type": "Admitted", "status": "True", "reason": "AdmittedWithWarnings", "message": "check key: 1 row",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    });
    let status = json!({"outcome": "Succeeded", "checks": checks, "conditions": [admitted]});
    let message = reply::of_object(&publication("p", "orders", &status)).message;
    assert!(message.ends_with("; warning: check key: 1 row (checks that warned: key, grows)"), "{message}");
}

// proves: W-2
#[test]
fn another_entry_gives_a_request_no_defaults_and_still_demands_its_approval() {
    let databases = json!([{"name": "shop"}]);
    let cluster: PublicationCluster = serde_json::from_value(json!({
        "metadata": {"name": "analytics"},
        "spec": {
            "clusterName": "main", "controlDatabase": "publication", "members": [], "auth": {"secretRef": {"name": "s"}},
            "access": [
                {"databases": databases, "approval": "Required", "retain": {"seconds": 9}, "checkUser": {"secretRef": {"name": "theirs"}}},
                {"databases": databases, "retain": {"seconds": 5}, "sqlRequests": {"table": "requests", "namespace": "shop"}},
            ],
        },
    }))
    .unwrap();
    let entries: Vec<_> = cluster.spec.access.iter().collect();
    let terms = terms(&publication("p", "orders", &Value::Null).whole, &cluster, &entries).unwrap();
    assert_eq!(terms.retention, Retention::asked(Some(5), None));
    assert_eq!((terms.checks.sql_user, terms.checks.approval), (None, ApprovalNeed::Always));
}

// proves: W-4
#[test]
fn finished_rows_expire_by_age_and_sooner_in_a_crowded_table() {
    let expired = |finished: usize, age: i64, open: usize| {
        let mut rows = vec![RequestRow { age, ..RequestRow::default() }; finished];
        rows.extend(vec![RequestRow { open: true, age: i64::MAX, ..RequestRow::default() }; open]);
        expired_rows(&rows.iter().collect::<Vec<_>>()).len()
    };
    assert_eq!([expired(50, 3599, 1), expired(50, 3600, 1)], [0, 50]);
    assert_eq!([expired(60, 59, 1), expired(60, 60, 1)], [0, 10]);
    assert_eq!([expired(60, 9, 900), expired(60, 10, 900)], [0, 10]);
}

// proves: W-4
#[test]
fn objects_are_bounded_but_a_rollback_keeps_its_own() {
    const NOW: i64 = 1_000_000;
    let time = |second: i64| Timestamp::from_second(second).unwrap().to_string();
    let ended = |name: &str, target: &str, outcome: &str, age: i64, retained: &[&str]| {
        let kept = |operation: &&str| json!({"operationId": operation, "table": "t", "uuid": "u", "until": time(NOW + 1)});
        let retained: Value = retained.iter().map(kept).collect();
        let status = json!({"outcome": outcome, "operationId": name, "completionTime": time(NOW - age), "retained": retained});
        publication(name, target, &status)
    };
    let expired = |objects: Vec<Requested>| -> Vec<String> {
        expired_objects(objects, NOW).iter().map(|object| object.whole.name_any()).collect()
    };
    let mut objects = vec![
        ended("failed", "orders", "Failed", 86_399, &[]),
        ended("failed-yesterday", "orders", "Failed", 86_400, &[]),
        ended("last", "orders", "Succeeded", 90_000, &["retaining"]),
        ended("retaining", "orders", "Succeeded", 90_001, &["pushed-out", "retaining"]),
        ended("pushed-out", "orders", "Succeeded", 90_002, &["pushed-out"]),
        publication("blocked", "orders", &json!({"outcome": "Blocked"})),
    ];
    assert_eq!(expired(objects.clone()), ["failed-yesterday"]);
    objects.extend((0..1000).map(|age| ended("newer", "items", "Succeeded", age, &[])));
    assert_eq!(expired(objects), ["failed", "failed-yesterday", "pushed-out"]);
}

/// With another name or spec, a request that is open during an upgrade would be published twice or refused.
// proves: W-2
#[test]
fn a_row_of_a_release_finds_its_object() {
    rows_find_their_objects(
        include_str!("../../../tests/fixtures/0.1.2/requests.jsonl"),
        include_str!("../../../tests/fixtures/0.1.2/clusterpublications.jsonl"),
    );
    rows_find_their_objects(
        include_str!("../../../tests/fixtures/0.1.7/requests.jsonl"),
        include_str!("../../../tests/fixtures/0.1.7/clusterpublications.jsonl"),
    );
    rows_find_their_objects(
        include_str!("../../../tests/fixtures/0.2.0/requests.jsonl"),
        include_str!("../../../tests/fixtures/0.2.0/clusterpublications.jsonl"),
    );
}

fn rows_find_their_objects(rows: &str, objects: &str) {
    let cluster = ObjectRef::new("analytics").within("platform");
    let objects: Vec<Arc<ClusterPublication>> =
        objects.lines().map(|line| Arc::new(serde_json::from_str(line).unwrap())).collect();
    let mut compared = 0;
    for line in rows.lines() {
        let stored: Value = serde_json::from_str(line).unwrap();
        let column = |name: &str| stored[name].as_str().unwrap();
        let Some(object) = objects.iter().find(|it| column("object").ends_with(&it.name_any())) else {
            continue;
        };
        let object = Requested::from(Arc::clone(object));
        let key = column("id").bytes().map(|byte| format!("{byte:02X}")).collect();
        let name =
            name(&cluster, &RequestRow { table: object.table().to_owned(), key, ..RequestRow::default() });
        assert_eq!(name, object.whole.name_any());
        let spec = Spec::parse(column("spec").as_bytes(), &cluster, &name).unwrap();
        let reuses_an_id = column("code") == "SPEC_INVALID";
        assert_eq!(spec.is_that_of(&object), !reuses_an_id, "{line}");
        compared += 1;
    }
    assert!(compared >= 3, "{compared}");
}
