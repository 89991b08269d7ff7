//! An object that a release worked on must find its own Keeper record after an upgrade.

use super::{intent, rebuild};
use crate::api::{ClusterPublication, PublicationCluster, PublicationPlan, PublicationPrune, TableRebuild};
use publication_protocol::driver::rebuild::Success;
use publication_protocol::record::{Payload, RawRow, Record};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

const CLUSTERS: &str = include_str!("../../tests/fixtures/0.1.0/publicationclusters.jsonl");
const PUBLICATIONS: &str = include_str!("../../tests/fixtures/0.1.0/clusterpublications.jsonl");
const RECORDS: &str = include_str!("../../tests/fixtures/0.1.0/records.jsonl");
const PUBLICATIONS_0_1_3: &str = include_str!("../../tests/fixtures/0.1.3/clusterpublications.jsonl");
const REBUILDS_0_1_3: &str = include_str!("../../tests/fixtures/0.1.3/tablerebuilds.jsonl");
const PUBLICATIONS_0_1_4: &str = include_str!("../../tests/fixtures/0.1.4/clusterpublications.jsonl");
const REBUILDS_0_1_4: &str = include_str!("../../tests/fixtures/0.1.4/tablerebuilds.jsonl");
const PUBLICATIONS_0_1_5: &str = include_str!("../../tests/fixtures/0.1.5/clusterpublications.jsonl");
const REBUILDS_0_1_5: &str = include_str!("../../tests/fixtures/0.1.5/tablerebuilds.jsonl");
const PUBLICATIONS_0_1_6: &str = include_str!("../../tests/fixtures/0.1.6/clusterpublications.jsonl");
const REBUILDS_0_1_6: &str = include_str!("../../tests/fixtures/0.1.6/tablerebuilds.jsonl");
const PUBLICATIONS_0_1_7: &str = include_str!("../../tests/fixtures/0.1.7/clusterpublications.jsonl");
const REBUILDS_0_1_7: &str = include_str!("../../tests/fixtures/0.1.7/tablerebuilds.jsonl");
const PUBLICATIONS_0_2_0: &str = include_str!("../../tests/fixtures/0.2.0/clusterpublications.jsonl");
const REBUILDS_0_2_0: &str = include_str!("../../tests/fixtures/0.2.0/tablerebuilds.jsonl");

fn payload(row: &Value) -> Payload {
    let column = |name: &str| row[name].as_str().unwrap().to_owned();
    let row = RawRow {
        target_key: column("target_key"),
        operation_id: column("operation_id"),
        fence_token: column("fence_token"),
        phase: column("phase"),
        dispatch_epoch: row["dispatch_epoch"].as_u64().unwrap(),
        payload: column("payload"),
        payload_sha256: column("payload_sha256"),
    };
    Record::decode(&row).unwrap().payload
}

// proves: A-2
#[test]
fn released_objects_keep_their_operation_ids() {
    let cluster: PublicationCluster = serde_json::from_str(CLUSTERS.lines().last().unwrap()).unwrap();
    let objects: Vec<ClusterPublication> =
        PUBLICATIONS.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    for line in RECORDS.lines() {
        let row: Value = serde_json::from_str(line).unwrap();
        let stored = payload(&row);
        let object = objects.iter().find(|object| object.metadata.uid.as_ref() == Some(&stored.owner.uid));
        let today = intent(&stored.owner.kube_uid, object.unwrap(), &cluster, stored.root, 0).unwrap();
        assert_eq!(row["operation_id"], today.operation.to_string(), "{}", stored.owner.name);
        assert_eq!((today.plan, today.names, today.owner), (stored.plan_digest, stored.names, stored.owner));
    }
}

/// Compares each record with its object, and returns how many have one.
fn operation_ids_kept(clusters: &str, publications: &str, records: &str) -> usize {
    let cluster: PublicationCluster = serde_json::from_str(clusters.lines().last().unwrap()).unwrap();
    let objects: Vec<ClusterPublication> =
        publications.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let mut compared = 0;
    for line in records.lines() {
        let row: Value = serde_json::from_str(line).unwrap();
        let stored: Value = serde_json::from_str(row["payload"].as_str().unwrap()).unwrap();
        let (owner, root) = (&stored["owner"], serde_json::from_value(stored["root"].clone()).unwrap());
        // A publication also owns the records of its guests and of its placement steps.
        let owns = |it: &&ClusterPublication| {
            it.metadata.uid.as_deref() == owner["uid"].as_str()
                && stored["names"]["candidate"] == it.spec.candidate
        };
        let Some(object) = objects.iter().find(owns) else { continue };
        let today = intent(owner["kubeUid"].as_str().unwrap(), object, &cluster, root, 0).unwrap();
        assert_eq!(row["operation_id"], today.operation.to_string(), "{owner}");
        assert_eq!(stored["planDigest"], today.plan.to_string(), "{owner}");
        compared += 1;
    }
    compared
}

// proves: A-2
#[test]
fn objects_with_the_fields_of_0_1_1_keep_their_operation_ids() {
    let compared = operation_ids_kept(
        include_str!("../../tests/fixtures/0.1.1/publicationclusters.jsonl"),
        include_str!("../../tests/fixtures/0.1.1/clusterpublications.jsonl"),
        include_str!("../../tests/fixtures/0.1.1/records.jsonl"),
    );
    assert!(compared >= 10, "{compared}");
}

// proves: A-2
#[test]
fn objects_with_the_fields_of_0_1_3_keep_their_operation_ids() {
    let clusters = include_str!("../../tests/fixtures/0.1.3/publicationclusters.jsonl");
    let records = include_str!("../../tests/fixtures/0.1.3/records.jsonl");
    // The other three records are steps that retire or drop an older table.
    assert_eq!(operation_ids_kept(clusters, PUBLICATIONS_0_1_3, records), 10);
}

// proves: A-2
#[test]
fn objects_with_the_fields_of_0_1_4_keep_their_operation_ids() {
    let clusters = include_str!("../../tests/fixtures/0.1.4/publicationclusters.jsonl");
    let records = include_str!("../../tests/fixtures/0.1.4/records.jsonl");
    assert_ne!(operation_ids_kept(clusters, PUBLICATIONS_0_1_4, records), 0);
}

// proves: A-2
#[test]
fn objects_with_the_fields_of_0_1_5_keep_their_operation_ids() {
    let clusters = include_str!("../../tests/fixtures/0.1.5/publicationclusters.jsonl");
    let records = include_str!("../../tests/fixtures/0.1.5/records.jsonl");
    assert_ne!(operation_ids_kept(clusters, PUBLICATIONS_0_1_5, records), 0);
}

// proves: A-2
#[test]
fn objects_with_the_fields_of_0_1_6_keep_their_operation_ids() {
    let clusters = include_str!("../../tests/fixtures/0.1.6/publicationclusters.jsonl");
    let records = include_str!("../../tests/fixtures/0.1.6/records.jsonl");
    assert_ne!(operation_ids_kept(clusters, PUBLICATIONS_0_1_6, records), 0);
}

// proves: A-2
#[test]
fn objects_with_the_fields_of_0_1_7_keep_their_operation_ids() {
    let clusters = include_str!("../../tests/fixtures/0.1.7/publicationclusters.jsonl");
    let records = include_str!("../../tests/fixtures/0.1.7/records.jsonl");
    assert_ne!(operation_ids_kept(clusters, PUBLICATIONS_0_1_7, records), 0);
}

// proves: A-2
#[test]
fn objects_with_the_fields_of_0_2_0_keep_their_operation_ids() {
    let clusters = include_str!("../../tests/fixtures/0.2.0/publicationclusters.jsonl");
    let records = include_str!("../../tests/fixtures/0.2.0/records.jsonl");
    assert_ne!(operation_ids_kept(clusters, PUBLICATIONS_0_2_0, records), 0);
}

/// With another digest, a tool that creates such an object again would run it a second time.
// proves: O-1, Y-20
#[test]
fn a_rebuild_that_succeeded_under_0_1_6_is_in_its_list_of_past_rebuilds() {
    let rows = include_str!("../../tests/fixtures/0.1.6/rebuilds.jsonl").lines();
    let mut listed = Vec::new();
    for row in rows.map(|line| serde_json::from_str::<Value>(line).unwrap()) {
        if row["phase"] == "REBUILD_SUCCEEDED" {
            listed.extend(serde_json::from_str::<Vec<Success>>(row["payload"].as_str().unwrap()).unwrap());
        }
    }
    let today = |line| {
        let object: TableRebuild = serde_json::from_str(line).unwrap();
        let time = object.status.as_ref()?.completion_time.as_ref()?.0.to_string();
        Some(Success::new(rebuild::digest(&object), object.metadata.uid.clone()?, Some(time)))
    };
    let ended = Vec::from_iter(REBUILDS_0_1_6.lines().filter_map(today));
    assert!(!listed.is_empty() && listed.iter().all(|it| ended.contains(it)), "{listed:?}, {ended:?}");
}

/// With another name or spec, a rebuild that runs during an upgrade would get a second publication.
// proves: A-2, O-1
#[test]
fn a_released_rebuild_finds_its_publication() {
    let lines = [
        PUBLICATIONS_0_1_3,
        PUBLICATIONS_0_1_4,
        PUBLICATIONS_0_1_5,
        PUBLICATIONS_0_1_6,
        PUBLICATIONS_0_1_7,
        PUBLICATIONS_0_2_0,
    ]
    .into_iter()
    .flat_map(str::lines);
    let publications: Vec<Value> = lines.map(|line| serde_json::from_str(line).unwrap()).collect();
    // A rebuild that has found the table unchanged has no publication.
    let switched = REBUILDS_0_1_4.lines().filter(|line| !line.contains(r#""reason":"Unchanged""#));
    // Nor has one that was cancelled at its preview.
    let begun = REBUILDS_0_1_5
        .lines()
        .chain(REBUILDS_0_1_6.lines())
        .chain(REBUILDS_0_1_7.lines())
        .chain(REBUILDS_0_2_0.lines())
        .filter(|line| line.contains(r#""publication":"#));
    for line in REBUILDS_0_1_3.lines().chain(switched).chain(begun) {
        let today = serde_json::to_value(rebuild::publication(&serde_json::from_str(line).unwrap())).unwrap();
        let name = &today["metadata"]["name"];
        let stored = publications.iter().find(|it| it["metadata"]["name"] == *name);
        assert_eq!(stored.map(|it| &it["spec"]), Some(&today["spec"]), "{name}");
    }
}

// proves: O-1
#[test]
fn a_new_spec_field_makes_another_operation() {
    let cluster: PublicationCluster = serde_json::from_str(CLUSTERS.lines().last().unwrap()).unwrap();
    let row: Value = serde_json::from_str(RECORDS.lines().next().unwrap()).unwrap();
    let stored = payload(&row);
    let operation = |distribute_by: Value| {
        let mut json: Value = serde_json::from_str(PUBLICATIONS.lines().next().unwrap()).unwrap();
        json["spec"]["distributeBy"] = distribute_by;
        let object: ClusterPublication = serde_json::from_value(json).unwrap();
        let written = serde_json::to_value(&object).unwrap();
        assert_eq!(serde_json::from_value::<ClusterPublication>(written).unwrap(), object);
        intent("kube", &object, &cluster, stored.root, 0).unwrap().operation
    };
    let by = |table: &str| operation(serde_json::json!({"table": table}));
    assert_eq!(by("a"), by("a"));
    assert_ne!(by("a"), by("b"));
    assert_ne!(by("a"), operation(Value::Null));
}

/// These types are private, so `tests/released` cannot open them.
#[test]
fn the_kinds_since_0_1_2_keep_every_field() {
    fn round_trip<T: DeserializeOwned + Serialize>(lines: &str) {
        for line in lines.lines() {
            let typed: T = serde_json::from_str(line).unwrap();
            // These defaults are not written back.
            let line = line.replace(r#""suspend":false,"#, "").replace(r#""drop":[],"#, "");
            let stored: Value = serde_json::from_str(&line).unwrap();
            assert_eq!(serde_json::to_value(typed).unwrap(), stored);
        }
    }
    round_trip::<PublicationPlan>(include_str!("../../tests/fixtures/0.1.2/publicationplans.jsonl"));
    round_trip::<PublicationPrune>(include_str!("../../tests/fixtures/0.1.2/publicationprunes.jsonl"));
    round_trip::<TableRebuild>(include_str!("../../tests/fixtures/0.1.2/tablerebuilds.jsonl"));
    round_trip::<TableRebuild>(REBUILDS_0_1_3);
    round_trip::<TableRebuild>(REBUILDS_0_1_4);
    round_trip::<TableRebuild>(REBUILDS_0_1_5);
    round_trip::<TableRebuild>(REBUILDS_0_1_6);
    round_trip::<TableRebuild>(REBUILDS_0_1_7);
    round_trip::<PublicationPlan>(include_str!("../../tests/fixtures/0.1.6/publicationplans.jsonl"));
    round_trip::<PublicationPrune>(include_str!("../../tests/fixtures/0.1.6/publicationprunes.jsonl"));
}
