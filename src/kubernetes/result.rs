//! Keeps an object that has finished from running again when a backup is restored (H-4).
//!
//! A restored object has a new UID and no status, but it keeps its annotations. So one annotation has the object's UID, its name,
//! digests of its spec and the main fields of its final status. An object of that name with another UID gets that status back, and does nothing else.

use super::writes::{patch_metadata, write_status};
use super::written::Written;
use crate::api::TableRebuild;
use kube::core::NamespaceResourceScope;
use kube::{Client, Resource, ResourceExt};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::code::ErrorCode;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::fmt::Debug;

pub(crate) const RESULT_ANNOTATION: &str = "clickhouse.dpone.dev/result";

/// The fields that say how an object of any kind has ended, and those that `history`, `rollback` and approvals read.
const FIELDS: [&str; 21] = [
    "outcome",
    "phase",
    "classification",
    "error",
    "replicasCommitted",
    "tablesCommitted",
    "operationId",
    "authorityVersion",
    "approvalDigest",
    "dispatchTime",
    "completionTime",
    "desired",
    "retained",
    "retainedTable",
    "lateRows",
    "replicated",
    // The rows of a set and of a prune have these too.
    "database",
    "target",
    "name",
    "uuids",
    "state",
];
/// The fields of a TableRebuild's spec that can change. The spec of every other kind with a result is immutable.
const MUTABLE: [&str; 7] =
    ["suspend", "cutover", "maxPauseSeconds", "maxBytesPerSecond", "maxChunkRows", "maxThreads", "accept"];
const CONDITIONS: [&str; 5] = ["Ready", "Stalled", "Succeeded", "Applied", "Refused"];
/// All annotations of an object share 256 KiB, so a larger result loses its lists.
const BYTES_MAX: usize = 32 << 10;
const RESTORED: &str = "restored from a backup, and not run again";

#[derive(Serialize, Deserialize)]
struct Note {
    uid: String,
    name: String,
    /// The digest of the whole spec at that time.
    spec: String,
    /// The digest of the spec's immutable fields, if that is another one. Release 0.1.6 neither writes nor reads it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    immutable: Option<String>,
    /// It is missing while a TableRebuild runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    status: Option<Value>,
}

impl Note {
    fn immutable(&self) -> &str {
        self.immutable.as_deref().unwrap_or(&self.spec)
    }

    fn is_about(&self, object: &impl Serialize) -> bool {
        self.immutable() == digest_of_immutable(object) || self.spec == digest_of_spec(object)
    }

    fn annotation(&self) -> Value {
        json!({RESULT_ANNOTATION: json!(self).to_string()})
    }
}

/// A spec that an earlier release has noted must keep its digest, so a new field must be left out while it has its default.
fn digest_of_spec(object: &impl Serialize) -> String {
    let mut spec = json!(object)["spec"].take();
    spec.sort_all_objects();
    Digest::of_bytes(spec.to_string().as_bytes()).short()
}

fn digest_of_immutable(object: &impl Serialize) -> String {
    let mut object = json!(object);
    if object["kind"] == *TableRebuild::kind(&())
        && let Some(spec) = object["spec"].as_object_mut()
    {
        spec.retain(|field, _| !MUTABLE.contains(&field.as_str()));
        if let Some(backfill) = spec.get_mut("backfill").and_then(Value::as_object_mut) {
            backfill.remove("keepPartitions");
        }
    }
    digest_of_spec(&object)
}

/// A copy under another name is a new request, so its annotation does not count.
fn note(object: &impl ResourceExt) -> Option<Note> {
    let note: Note = serde_json::from_str(object.annotations().get(RESULT_ANNOTATION)?).ok()?;
    (note.name == object.name_any()).then_some(note)
}

fn earlier_note(object: &impl ResourceExt) -> Option<Note> {
    note(object).filter(|note| object.meta().uid.as_ref() != Some(&note.uid))
}

/// Whether the object is a copy of an earlier one, which may still have been running.
pub(crate) fn is_restored(object: &impl ResourceExt) -> bool {
    earlier_note(object).is_some()
}

/// Whether the annotation has a final status, of this object or of an earlier one.
pub(crate) fn has_result(object: &impl ResourceExt) -> bool {
    note(object).is_some_and(|note| note.status.is_some())
}

/// The annotations to add to an object that has finished with this status, or that begins to run without one.
pub(crate) fn annotations(object: &(impl ResourceExt + Serialize), status: Option<&Value>) -> Value {
    let is_noted = if status.is_some() { has_result(object) } else { note(object).is_some() };
    if is_noted {
        return json!({});
    }
    let spec = digest_of_spec(object);
    let note = Note {
        uid: object.uid().unwrap_or_default(),
        name: object.name_any(),
        immutable: Some(digest_of_immutable(object)).filter(|it| *it != spec),
        spec,
        status: status.map(summary),
    };
    note.annotation()
}

/// The annotation to write if the object's result is its own, but would not match it after a change of a mutable field.
fn completed(object: &(impl ResourceExt + Serialize)) -> Option<Value> {
    let (note, immutable) = (note(object)?, digest_of_immutable(object));
    let is_own = !is_restored(object) || note.is_about(object);
    (is_own && note.immutable() != immutable)
        .then(|| Note { immutable: Some(immutable), ..note }.annotation())
}

/// Adds the digest of the immutable fields to an annotation that release 0.1.6 has written.
pub(crate) async fn complete(client: &Client, object: &TableRebuild) -> kube::Result<()> {
    let Some(annotations) = completed(object).filter(|_| object.meta().deletion_timestamp.is_none()) else {
        return Ok(());
    };
    match patch_metadata(client, object, json!({"annotations": annotations})).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        patched => patched.map(drop),
    }
}

/// Annotates an object that has finished with this status and has no finalizer to remove.
pub(crate) async fn keep<K>(client: &Client, object: &K, status: &impl Serialize) -> kube::Result<()>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    K: Clone + Serialize + DeserializeOwned + Debug,
{
    if has_result(object) || object.meta().deletion_timestamp.is_some() {
        return Ok(());
    }
    let metadata = json!({"annotations": annotations(object, Some(&json!(status)))});
    match patch_metadata(client, object, metadata).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        patched => patched.map(drop),
    }
}

/// Gives a restored object without a status the one with which it had finished. It is false for any other object.
pub(crate) async fn restore<K>(client: &Client, object: &K, written: &Written) -> kube::Result<bool>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    K: Clone + Serialize + DeserializeOwned + Debug,
{
    let Some(note @ Note { status: Some(earlier), .. }) = &earlier_note(object) else { return Ok(false) };
    if !json!(object)["status"].is_null() {
        return Ok(false);
    }
    let status = if note.is_about(object) { restored(earlier) } else { refused(earlier) };
    let status = of_generation(status, object.meta().generation);
    written.note(&write_status(client, object, &status, object.resource_version()).await?);
    tracing::info!("the object was {RESTORED}");
    Ok(true)
}

fn summary(status: &Value) -> Value {
    let main_fields = |of: &Value| -> Value {
        FIELDS.iter().filter_map(|field| Some((*field, of.get(field)?.clone()))).collect()
    };
    let mut kept = main_fields(status);
    if let Some(rows) = status["tables"].as_array() {
        kept["tables"] = rows.iter().map(main_fields).collect();
    }
    if let Some(conditions) = status["conditions"].as_array() {
        let is_kept = |it: &&Value| CONDITIONS.iter().any(|kind| it["type"] == *kind);
        kept["conditions"] = conditions.iter().filter(is_kept).cloned().collect();
    }
    if kept.to_string().len() > BYTES_MAX
        && let Some(fields) = kept.as_object_mut()
    {
        fields.retain(|field, _| field != "tables" && field != "retained");
    }
    kept
}

fn restored(earlier: &Value) -> Value {
    // Authors can write annotations, so only the same fields are taken from it.
    let mut status = summary(earlier);
    for condition in status.get_mut("conditions").and_then(Value::as_array_mut).into_iter().flatten() {
        condition["message"] =
            format!("{RESTORED}: {}", condition["message"].as_str().unwrap_or_default()).into();
    }
    status
}

/// The status of a copy whose spec was edited. It has the fields that the earlier status shows its kind to have.
fn refused(earlier: &Value) -> Value {
    let message = format!(
        "the annotation {RESULT_ANNOTATION} has the result of another spec, so nothing was done; create the object without it"
    );
    let conditions = |all: &[(&str, &str)]| -> Value {
        let time = &earlier["conditions"][0]["lastTransitionTime"];
        let condition = |(kind, status): &(&str, &str)| json!({"type": kind, "status": status, "reason": "SpecInvalid", "message": message, "lastTransitionTime": time});
        all.iter().chain(&[("Ready", "False"), ("Stalled", "True")]).map(condition).collect()
    };
    match (earlier.get("outcome"), earlier.get("completionTime")) {
        (Some(_), time) => json!({
            "outcome": "Failed",
            "error": {"code": ErrorCode::SpecInvalid.as_str(), "rule": "H-4", "message": message},
            "completionTime": time,
            "conditions": conditions(&[("Succeeded", "False")]),
        }),
        // This is a prune, and the last is a verdict.
        (None, Some(time)) => json!({"error": message, "completionTime": time}),
        (None, None) => json!({"conditions": conditions(&[("Applied", "False"), ("Refused", "True")])}),
    }
}

fn of_generation(mut status: Value, generation: Option<i64>) -> Value {
    let Some(conditions) = status.get_mut("conditions").and_then(Value::as_array_mut) else { return status };
    for condition in conditions {
        condition["observedGeneration"] = generation.into();
    }
    status["observedGeneration"] = generation.into();
    status
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::api::core::v1::ConfigMap;

    fn object(name: &str, uid: &str, annotations: &Value) -> ConfigMap {
        serde_json::from_value(json!({"metadata": {"name": name, "uid": uid, "annotations": annotations}}))
            .unwrap()
    }

    // proves: H-4
    #[test]
    fn only_an_object_of_the_same_name_and_another_uid_is_restored() {
        let first = object("a", "1", &json!({}));
        let running = annotations(&first, None);
        let finished = annotations(&object("a", "1", &running), Some(&json!({"outcome": "Failed"})));
        let seen = |name, uid, annotations| {
            let object = object(name, uid, annotations);
            (is_restored(&object), has_result(&object))
        };
        assert_eq!(seen("a", "1", &finished), (false, true));
        assert_eq!(seen("a", "2", &finished), (true, true));
        assert_eq!(seen("a", "2", &running), (true, false));
        assert_eq!(seen("b", "2", &finished), (false, false));
        assert_eq!(annotations(&object("a", "2", &running), None), json!({}), "it stays a restored one");
    }

    /// The stored objects that have a result in their annotation. Each must match it, and get its status back from it.
    fn with_results<K: ResourceExt + Serialize + DeserializeOwned>(lines: &str) -> Vec<K> {
        let objects = lines.lines().map(|line| serde_json::from_str::<K>(line).unwrap());
        let finished = Vec::from_iter(objects.filter(has_result));
        assert!(!finished.is_empty(), "{lines}");
        for object in &finished {
            let note = note(object).unwrap();
            assert!(note.is_about(object), "{}", object.name_any());
            assert_eq!(note.status.as_ref().map(summary), note.status, "{}", object.name_any());
        }
        finished
    }

    // proves: H-4, O-1
    #[test]
    fn the_annotations_of_0_1_7_match_their_objects() {
        use crate::api::{ClusterPublication, PublicationSet};
        with_results::<ClusterPublication>(include_str!(
            "../../tests/fixtures/0.1.7/clusterpublications.jsonl"
        ));
        with_results::<PublicationSet>(include_str!("../../tests/fixtures/0.1.7/publicationsets.jsonl"));
        with_results::<TableRebuild>(include_str!("../../tests/fixtures/0.1.7/tablerebuilds.jsonl"));
    }

    // proves: H-4, O-1
    #[test]
    fn the_annotations_of_0_2_0_match_their_objects() {
        use crate::api::{ClusterPublication, PublicationSet};
        with_results::<ClusterPublication>(include_str!(
            "../../tests/fixtures/0.2.0/clusterpublications.jsonl"
        ));
        with_results::<PublicationSet>(include_str!("../../tests/fixtures/0.2.0/publicationsets.jsonl"));
        with_results::<TableRebuild>(include_str!("../../tests/fixtures/0.2.0/tablerebuilds.jsonl"));
    }

    // proves: H-4, O-1
    #[test]
    fn the_annotations_of_0_1_6_match_their_objects() {
        use crate::api::{ClusterPublication, PublicationPrune, PublicationSet, PublicationVerdict};
        with_results::<ClusterPublication>(include_str!(
            "../../tests/fixtures/0.1.6/clusterpublications.jsonl"
        ));
        with_results::<PublicationSet>(include_str!("../../tests/fixtures/0.1.6/publicationsets.jsonl"));
        with_results::<PublicationVerdict>(include_str!(
            "../../tests/fixtures/0.1.6/publicationverdicts.jsonl"
        ));
        with_results::<PublicationPrune>(include_str!("../../tests/fixtures/0.1.6/publicationprunes.jsonl"));
        for mut rebuild in
            with_results::<TableRebuild>(include_str!("../../tests/fixtures/0.1.6/tablerebuilds.jsonl"))
        {
            // The object is edited before today's operator completes its annotation, and again as a restored copy.
            rebuild.spec.max_threads = Some(7);
            rebuild.metadata.annotations = serde_json::from_value(completed(&rebuild).unwrap()).unwrap();
            rebuild.metadata.uid = Some("restored".to_owned());
            rebuild.spec.max_threads = Some(8);
            assert!(note(&rebuild).unwrap().is_about(&rebuild));
            rebuild.spec.target = "another".to_owned();
            assert!(!note(&rebuild).unwrap().is_about(&rebuild) && completed(&rebuild).is_none());
        }
    }

    // proves: H-4
    #[test]
    fn the_crds_let_exactly_the_mutable_fields_change() {
        let spec_of = |kind: &str| {
            let crds = crate::api::crds().unwrap();
            let crd = json!(crds.iter().find(|it| it.spec.names.kind == kind).unwrap());
            crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"].clone()
        };
        let rules = |schema: &Value| schema["x-kubernetes-validations"].to_string();
        let is_frozen = |schema: &Value| rules(schema).contains(r#""self == oldSelf""#);
        for kind in ["ClusterPublication", "PublicationSet", "PublicationVerdict", "PublicationPrune"] {
            assert!(is_frozen(&spec_of(kind)), "{kind}");
        }
        let spec = spec_of("TableRebuild");
        for (field, schema) in spec["properties"].as_object().unwrap() {
            let is_immutable = is_frozen(schema) || rules(&spec).contains(&format!("oldSelf.{field}"));
            assert_eq!(MUTABLE.contains(&field.as_str()), !is_immutable, "{field}");
        }
        let of_backfill = spec["properties"]["backfill"]["properties"].as_object().unwrap();
        let mutable = of_backfill.iter().filter(|(_, schema)| !is_frozen(schema)).map(|(field, _)| field);
        assert_eq!(Vec::from_iter(mutable), ["keepPartitions"]);
    }

    // proves: H-4
    #[test]
    fn a_result_has_no_witness_and_fits_into_an_annotation() {
        let row = json!({"database": "d", "target": "t", "facadeRoot": "r", "retained": ["x".repeat(2_000)]});
        let of_rows = |count| summary(&json!({"outcome": "Succeeded", "tables": vec![&row; count]}));
        assert_eq!(of_rows(1)["tables"][0].as_object().unwrap().len(), 3);
        assert_eq!(of_rows(32), json!({"outcome": "Succeeded"}));
    }
}
