//! Digests that are stored in Keeper and in annotations. The values come from release 0.1.7, and must never change.

use super::intent;
use crate::api::{ClusterPublication, PublicationCluster, PublicationSet};
use crate::kubernetes::result::{RESULT_ANNOTATION, annotations};
use kube::ResourceExt;
use publication_protocol::types::identity::RootId;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

fn object<K: DeserializeOwned>(kind: &str, spec: &Value) -> K {
    let metadata = json!({"name": "nightly", "namespace": "shop", "uid": "u"});
    let object = json!({"apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec});
    serde_json::from_value(object).unwrap()
}

fn plain_table() -> Value {
    json!({"database": "shop", "target": "items", "candidate": "items__pub_1", "rows": {"exact": 5}})
}

fn table_with_every_field() -> Value {
    json!({
        "database": "shop", "target": "orders", "candidate": "orders__part_1",
        "rows": {"min": 1, "max": 9, "allowEmptyShards": true},
        "partitions": ["202601", "202602"], "emptyPartitions": ["202602"], "discardWrites": true,
        "restore": {"operationId": "a".repeat(64)}, "distributeBy": {"table": "orders_all"},
        "checks": [{"name": "key", "unique": ["id"]}], "references": [],
    })
}

/// Adds the fields that a set has for all of its tables.
fn with_every_common_field(mut spec: Value) -> Value {
    spec["clusterRef"] = json!({"name": "analytics", "namespace": "platform"});
    spec["invocationId"] = json!("run");
    spec["admissionDeadlineSeconds"] = json!(60);
    spec["approval"] = json!("Required");
    spec["retain"] = json!({"seconds": 5});
    spec
}

fn operation_id(object: &ClusterPublication) -> String {
    let clusters = include_str!("../../tests/fixtures/0.1.7/publicationclusters.jsonl");
    let cluster: PublicationCluster = serde_json::from_str(clusters.lines().last().unwrap()).unwrap();
    let root = RootId::try_from("0".repeat(32)).unwrap();
    intent("kube", object, &cluster, root, 0).unwrap().operation.short()
}

fn digest_in_the_result(object: &(impl ResourceExt + Serialize)) -> String {
    let note = annotations(object, None)[RESULT_ANNOTATION].take();
    serde_json::from_str::<Value>(note.as_str().unwrap()).unwrap()["spec"].as_str().unwrap().to_owned()
}

// proves: A-2, H-4
#[test]
fn a_publication_keeps_its_digests() {
    let mut plain = plain_table();
    plain["clusterRef"] = json!({"name": "analytics"});
    let mut of_rebuild = plain.clone();
    of_rebuild["rebuild"] = json!({"name": "key", "uid": "r"});
    let digests = [plain, of_rebuild, with_every_common_field(table_with_every_field())].map(|spec| {
        let object: ClusterPublication = object("ClusterPublication", &spec);
        format!("{} {}", operation_id(&object), digest_in_the_result(&object))
    });
    assert_eq!(
        digests,
        ["58491a562ed0 5b9cfcb87fc8", "86ecab9f3fef fa8d42d7ab3d", "96c474db8192 6037c627c5f0"]
    );
}

// proves: A-2, H-4
#[test]
fn a_set_keeps_its_digests() {
    let spec = with_every_common_field(json!({"tables": [plain_table(), table_with_every_field()]}));
    let set: PublicationSet = object("PublicationSet", &spec);
    let mut digests = Vec::from_iter(set.tables().iter().map(operation_id));
    digests.push(digest_in_the_result(&set));
    assert_eq!(digests, ["cc35cefda58a", "7b99bbc54efb", "e9eb1e311390"]);
}
