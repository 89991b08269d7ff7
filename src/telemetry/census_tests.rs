use super::*;
use crate::telemetry::metrics::Metrics;
use kube::runtime::reflector::{self, ObjectRef, store::Writer};
use kube::runtime::watcher::Event;
use serde_json::{Value, json};

/// Of these objects, with a cache that is filled.
pub(crate) fn census(objects: &[ClusterPublication]) -> Census {
    watched(objects).0
}

fn watched(objects: &[ClusterPublication]) -> (Census, Writer<ClusterPublication>) {
    let (store, mut writer) = reflector::store();
    for object in objects {
        writer.apply_watcher_event(&Event::Apply(object.clone()));
    }
    (Census::new(store, Arc::new(Readiness::new(0))), writer)
}

/// An object with this status, created so many seconds after 1970.
pub(crate) fn object(name: &str, created: i64, status: &Value) -> ClusterPublication {
    let created = k8s_openapi::jiff::Timestamp::from_second(created).unwrap().to_string();
    let object = json!({
        "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "ClusterPublication",
        "metadata": {"name": name, "namespace": "shop", "uid": name, "creationTimestamp": created},
        "spec": {
            "clusterRef": {"name": "analytics"}, "database": "shop", "target": "orders",
            "candidate": "orders__pub_1", "rows": {"exact": 1},
        },
        "status": status,
    });
    serde_json::from_value(object).unwrap()
}

fn condition(kind: &str, reason: &str, at: i64) -> Value {
    let at = k8s_openapi::jiff::Timestamp::from_second(at).unwrap().to_string();
    json!({"type": kind, "status": "True", "reason": reason, "message": "", "lastTransitionTime": at})
}

fn waits(reason: &str) -> Value {
    json!({"phase": "Prepared", "conditions": [condition("Ready", reason, 5_000)]})
}

fn blocked(since: i64) -> Value {
    let conditions = ["Ready", "Stalled"].map(|kind| condition(kind, "PartialTerminal", since));
    json!({"phase": "InProgress", "outcome": "Blocked", "classification": "PartialTerminal", "conditions": conditions})
}

/// The samples of these metrics that are not 0, sorted.
pub(crate) fn sample(text: &str, names: &[&str]) -> Vec<String> {
    let of = |line: &&str| names.iter().any(|name| line.split(['{', ' ']).next() == Some(*name));
    let mut lines: Vec<String> =
        text.lines().filter(of).filter(|line| !line.ends_with(" 0")).map(str::to_owned).collect();
    lines.sort();
    lines
}

const OBJECTS: &str = "publication_objects";
const WAITING: &str = "publication_waiting";
const OLDEST_WAITING: &str = "publication_waiting_oldest_timestamp_seconds";
const OLDEST_STALLED: &str = "publication_stalled_oldest_timestamp_seconds";

fn told(census: Census) -> Vec<String> {
    sample(&Metrics::new(census).render(), &[OBJECTS, WAITING, OLDEST_WAITING, OLDEST_STALLED])
}

fn state(phase: &str, outcome: &str, class: &str, n: u32) -> String {
    format!("{OBJECTS}{{phase=\"{phase}\",outcome=\"{outcome}\",classification=\"{class}\"}} {n}")
}

/// No pass was made by this process: the objects alone say it.
#[test]
fn a_process_that_has_just_started_tells_what_the_objects_show() {
    let done = json!({"phase": "Completed", "outcome": "Succeeded"});
    let objects = [
        object("a", 1_000, &waits("CandidateNotConverged")),
        object("b", 900, &waits("CandidateNotConverged")),
        object("c", 950, &waits("Suspended")),
        object("d", 100, &blocked(3_000)),
        object("e", 100, &blocked(2_000)),
        object("f", 1, &done),
        object(
            "h",
            100,
            &json!({"outcome": "Blocked", "conditions": [condition("Ready", "SpecInvalid", 1), condition("Stalled", "SpecInvalid", 500)]}),
        ),
        object("g", 1_200, &Value::Null),
    ];
    let waiting = |cause, n| format!("{WAITING}{{cause=\"{cause}\"}} {n}");
    let oldest = |cause, at| format!("{OLDEST_WAITING}{{cause=\"{cause}\"}} {at}");
    let mut wanted = vec![
        state("Completed", "Succeeded", "None", 1),
        state("InProgress", "Blocked", "PartialTerminal", 2),
        state("None", "Blocked", "None", 1),
        state("None", "None", "None", 1),
        state("Prepared", "None", "None", 3),
        waiting("CandidateNotConverged", 2),
        waiting("None", 1),
        waiting("Suspended", 1),
        oldest("CandidateNotConverged", 900),
        oldest("None", 1_200),
        oldest("Suspended", 950),
        format!("{OLDEST_STALLED}{{cause=\"PartialTerminal\"}} 2000"),
        format!("{OLDEST_STALLED}{{cause=\"SpecInvalid\"}} 500"),
    ];
    wanted.sort();
    assert_eq!(told(census(&objects)), wanted);
}

#[test]
fn nothing_is_left_of_an_object_that_is_gone_or_no_longer_waits() {
    let (census, mut writer) =
        watched(&[object("a", 1_000, &waits("Suspended")), object("d", 1, &blocked(7))]);
    let metrics = Metrics::new(census);
    let names = [OBJECTS, WAITING, OLDEST_WAITING, OLDEST_STALLED];
    assert_eq!(sample(&metrics.render(), &names).len(), 5);
    writer.apply_watcher_event(&Event::Delete(object("d", 1, &blocked(7))));
    let ended = object("a", 1_000, &json!({"phase": "Completed", "outcome": "Succeeded"}));
    writer.apply_watcher_event(&Event::Apply(ended.clone()));
    assert_eq!(sample(&metrics.render(), &names), [state("Completed", "Succeeded", "None", 1)]);
    writer.apply_watcher_event(&Event::Delete(ended));
    assert!(sample(&metrics.render(), &names).is_empty());
    assert!(metrics.render().contains("# TYPE publication_objects gauge\n"), "the metric itself stays");
}

#[test]
fn the_newest_failure_of_each_cause_is_told() {
    const NEWEST_FAILED: &str = "publication_failed_newest_timestamp_seconds";
    let failed = |cause: &str, at: i64| {
        let ready = condition("Ready", cause, at);
        let status = json!({"outcome": "Failed", "completionTime": ready["lastTransitionTime"], "conditions": [ready]});
        object(&format!("o{at}"), 1, &status)
    };
    let objects = [failed("Superseded", 300), failed("Superseded", 200), failed("LateWrites", 100)];
    let wanted = [("LateWrites", 100), ("Superseded", 300)]
        .map(|(cause, at)| format!("{NEWEST_FAILED}{{cause=\"{cause}\"}} {at}"));
    assert_eq!(sample(&Metrics::new(census(&objects)).render(), &[NEWEST_FAILED]), wanted);
}

/// Before the first list an empty cache says nothing of the objects.
#[test]
fn a_cache_that_is_not_filled_says_nothing() {
    let (store, mut writer) = reflector::store();
    writer.apply_watcher_event(&Event::Apply(object("a", 1_000, &waits("Suspended"))));
    assert!(store.get(&ObjectRef::new("a").within("shop")).is_some());
    assert!(told(Census::new(store, Arc::new(Readiness::new(1)))).is_empty());
}

/// Whatever stands in a status: a label is one of the known words.
#[test]
fn labels_stay_bounded_whatever_a_status_says() {
    let newer = |n: i64| {
        let word = format!("Word{n}");
        let conditions = [condition("Ready", &word, 1)];
        let status = json!({"phase": word, "classification": word, "conditions": conditions});
        object(&format!("o{n}"), n, &status)
    };
    let objects: Vec<ClusterPublication> = (1..=50).map(newer).collect();
    let wanted = [
        state("Other", "None", "Other", 50),
        format!("{OLDEST_WAITING}{{cause=\"Other\"}} 1"),
        format!("{WAITING}{{cause=\"Other\"}} 50"),
    ];
    assert_eq!(told(census(&objects)), wanted);
}

const LAST_SUCCESS: &str = "publication_table_last_success_timestamp_seconds";

fn ended(outcome: &str, at: i64) -> Value {
    let at = k8s_openapi::jiff::Timestamp::from_second(at).unwrap().to_string();
    json!({"outcome": outcome, "dispatchTime": at})
}

fn last_success(table: &str, at: i64) -> String {
    format!("{LAST_SUCCESS}{{publication_cluster=\"shop/analytics\",table=\"shop.{table}\"}} {at}")
}

#[test]
fn only_new_data_makes_a_table_fresh() {
    let mut rollback = json!(object("back", 1, &ended("Succeeded", 900)));
    rollback["spec"]["restore"] = json!({"operationId": "a"});
    let mut odd = object("odd", 1, &ended("Succeeded", 5));
    odd.spec.target = r#"a"b\"#.to_owned();
    let objects = [
        object("new", 1, &ended("Succeeded", 200)),
        object("old", 2, &ended("Succeeded", 100)),
        object("failed", 3, &ended("Failed", 800)),
        serde_json::from_value(rollback).unwrap(),
        odd,
    ];
    let row =
        |target: &str| json!({"database": "shop", "target": target, "dispatchTime": "1970-01-01T00:02:30Z"});
    let status = json!({"outcome": "Succeeded", "tables": [row("orders"), row("items")]});
    let (sets, mut writer) = reflector::store();
    writer.apply_watcher_event(&Event::Apply(crate::api::set_tables::tests::set(&json!({}), &status)));
    let text = Metrics::new(census(&objects).with_sets(sets)).render();
    let wanted = [last_success(r#"a\"b\\"#, 5), last_success("items", 150), last_success("orders", 200)];
    assert_eq!(sample(&text, &[LAST_SUCCESS]), wanted);
}

#[test]
fn beyond_the_limit_the_freshest_tables_are_left_out_and_counted() {
    let table = |n: i64| {
        let mut object = object(&format!("o{n}"), 1, &ended("Succeeded", n));
        object.spec.target = format!("t{n}");
        object
    };
    let text = Metrics::new(census(&(1..=1003).map(table).collect::<Vec<_>>())).render();
    let series = sample(&text, &[LAST_SUCCESS]);
    assert_eq!(series.len(), 1000);
    assert!(series.contains(&last_success("t1000", 1000)) && !series.contains(&last_success("t1001", 1001)));
    assert!(text.contains("\npublication_tables_omitted 3\n"));
}
