//! An object that a release worked on must find its own Keeper record after an upgrade.

use super::intent;
use crate::api::{ExtendedPublication, PublicationCluster, PublicationPlan, PublicationPrune, TableRebuild};
use publication_protocol::record::Payload;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

const CLUSTERS: &str = include_str!("../../tests/fixtures/0.1.0/publicationclusters.jsonl");
const PUBLICATIONS: &str = include_str!("../../tests/fixtures/0.1.0/clusterpublications.jsonl");
const RECORDS: &str = include_str!("../../tests/fixtures/0.1.0/records.jsonl");

// proves: A-2
#[test]
fn released_objects_keep_their_operation_ids() {
    let cluster: PublicationCluster = serde_json::from_str(CLUSTERS.lines().last().unwrap()).unwrap();
    let objects: Vec<ExtendedPublication> =
        PUBLICATIONS.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    for line in RECORDS.lines() {
        let row: Value = serde_json::from_str(line).unwrap();
        let stored: Payload = serde_json::from_str(row["payload"].as_str().unwrap()).unwrap();
        let object = objects.iter().find(|object| object.metadata.uid.as_ref() == Some(&stored.owner.uid));
        let today = intent(&stored.owner.kube_uid, object.unwrap(), &cluster, stored.root, 0).unwrap();
        assert_eq!(row["operation_id"], today.operation.to_string(), "{}", stored.owner.name);
        assert_eq!((today.plan, today.names, today.owner), (stored.plan_digest, stored.names, stored.owner));
    }
}

// proves: A-2
#[test]
fn objects_with_the_fields_of_0_1_1_keep_their_operation_ids() {
    let cluster = include_str!("../../tests/fixtures/0.1.1/publicationclusters.jsonl").lines().last();
    let cluster: PublicationCluster = serde_json::from_str(cluster.unwrap()).unwrap();
    let objects = include_str!("../../tests/fixtures/0.1.1/clusterpublications.jsonl").lines();
    let objects: Vec<ExtendedPublication> = objects.map(|line| serde_json::from_str(line).unwrap()).collect();
    let mut compared = 0;
    for line in include_str!("../../tests/fixtures/0.1.1/records.jsonl").lines() {
        let row: Value = serde_json::from_str(line).unwrap();
        let stored: Value = serde_json::from_str(row["payload"].as_str().unwrap()).unwrap();
        let (owner, root) = (&stored["owner"], serde_json::from_value(stored["root"].clone()).unwrap());
        // A publication also owns the records of its guests and of its placement steps.
        let owns = |it: &&ExtendedPublication| {
            it.metadata.uid.as_deref() == owner["uid"].as_str()
                && stored["names"]["candidate"] == it.spec.candidate
        };
        let Some(object) = objects.iter().find(owns) else { continue };
        let today = intent(owner["kubeUid"].as_str().unwrap(), object, &cluster, root, 0).unwrap();
        assert_eq!(row["operation_id"], today.operation.to_string(), "{owner}");
        assert_eq!(stored["planDigest"], today.plan.to_string(), "{owner}");
        compared += 1;
    }
    assert!(compared >= 10, "{compared}");
}

// proves: O-1
#[test]
fn a_new_spec_field_makes_another_operation() {
    let cluster: PublicationCluster = serde_json::from_str(CLUSTERS.lines().last().unwrap()).unwrap();
    let row: Value = serde_json::from_str(RECORDS.lines().next().unwrap()).unwrap();
    let stored: Payload = serde_json::from_str(row["payload"].as_str().unwrap()).unwrap();
    let operation = |distribute_by: Value| {
        let mut json: Value = serde_json::from_str(PUBLICATIONS.lines().next().unwrap()).unwrap();
        json["spec"]["distributeBy"] = distribute_by;
        let object: ExtendedPublication = serde_json::from_value(json).unwrap();
        let written = serde_json::to_value(&object).unwrap();
        assert_eq!(serde_json::from_value::<ExtendedPublication>(written).unwrap(), object);
        intent("kube", &object, &cluster, stored.root, 0).unwrap().operation
    };
    let by = |table: &str| operation(serde_json::json!({"table": table}));
    assert_eq!(by("a"), by("a"));
    assert_ne!(by("a"), by("b"));
    assert_ne!(by("a"), operation(Value::Null));
}

/// These types are private, so `tests/released` cannot open them.
#[test]
fn the_kinds_of_0_1_2_keep_every_field() {
    fn round_trip<T: DeserializeOwned + Serialize>(lines: &str) {
        for line in lines.lines() {
            let typed: T = serde_json::from_str(line).unwrap();
            assert_eq!(serde_json::to_value(typed).unwrap(), serde_json::from_str::<Value>(line).unwrap());
        }
    }
    round_trip::<PublicationPlan>(include_str!("../../tests/fixtures/0.1.2/publicationplans.jsonl"));
    round_trip::<PublicationPrune>(include_str!("../../tests/fixtures/0.1.2/publicationprunes.jsonl"));
    round_trip::<TableRebuild>(include_str!("../../tests/fixtures/0.1.2/tablerebuilds.jsonl"));
}
