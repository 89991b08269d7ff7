//! The manifest of `plan`: read strictly, since the API server is not asked.

use super::placement;
use crate::api::{self, ClusterPublication};
use crate::cluster_access::{invocation, names, rows};
use crate::kubernetes::scope;
use kube::CustomResourceExt;
use kube::api::ObjectMeta;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

const KIND: &str = "ClusterPublication";
const NAME_BYTES_MAX: usize = 253;
const DEADLINE_SECONDS_MAX: i64 = 2_592_000;

/// The one ClusterPublication of a YAML or JSON text; other documents in it are passed over.
pub fn parse(text: &str) -> Result<ClusterPublication, Vec<Finding>> {
    let mut found = documents(text).map_err(|finding| vec![finding])?;
    found.retain(|document| document["kind"] == KIND);
    let [value] = found.as_slice() else {
        return Err(vec![invalid(format!(
            "the file has {} objects of kind {KIND}, but must have exactly one",
            found.len()
        ))]);
    };
    publication(value)
}

/// The publications, sets and rebuilds of a text or, if it has none, its placements.
pub(crate) fn to_plan(text: &str) -> Result<Vec<Value>, Finding> {
    let publishes = |document: &Value| {
        [KIND, super::set::KIND, super::rebuild::KIND].iter().any(|kind| document["kind"] == *kind)
    };
    let (publishing, mut others): (Vec<_>, Vec<_>) = documents(text)?.into_iter().partition(publishes);
    others.retain(|document| document["kind"] == placement::KIND);
    let none = || invalid(format!("the file has no {KIND}, PublicationSet, TableRebuild or TablePlacement"));
    [publishing, others].into_iter().find(|found| !found.is_empty()).ok_or_else(none)
}

/// The objects that kubectl finds: in YAML documents, in JSON values that follow each other, and in lists.
fn documents(text: &str) -> Result<Vec<Value>, Finding> {
    let text = text.trim_start_matches('\u{feff}');
    let json: Result<Vec<Value>, _> = serde_json::Deserializer::from_str(text).into_iter().collect();
    let yaml = |_| serde_yaml::Deserializer::from_str(text).map(Value::deserialize).collect();
    let mut all = json
        .or_else(yaml)
        .map_err(|e: serde_yaml::Error| invalid(format!("the file is not valid YAML: {e}")))?;
    all.iter_mut().for_each(as_kubectl_sends);
    Ok(all.into_iter().flat_map(items).collect())
}

fn items(mut document: Value) -> Vec<Value> {
    match document.get_mut("items").map(Value::take) {
        Some(Value::Array(listed)) => listed.into_iter().flat_map(items).collect(),
        _ => vec![document],
    }
}

/// `5.0` is 5. With YAML's `<<: *anchor` a mapping's own keys win, and then the earlier anchors.
fn as_kubectl_sends(value: &mut Value) {
    if let Some(whole) =
        value.as_f64().filter(|_| value.is_f64()).and_then(|n| n.to_string().parse::<i64>().ok())
    {
        *value = whole.into();
    }
    value.as_array_mut().into_iter().flatten().for_each(as_kubectl_sends);
    let Value::Object(own) = value else { return };
    own.values_mut().for_each(as_kubectl_sends);
    let Some(merged) = own.remove("<<") else { return };
    let anchors = merged.as_array().map_or(std::slice::from_ref(&merged), Vec::as_slice);
    for (key, field) in anchors.iter().filter_map(Value::as_object).flatten() {
        own.entry(key).or_insert_with(|| field.clone());
    }
}

pub(super) fn publication(value: &Value) -> Result<ClusterPublication, Vec<Finding>> {
    if value["kind"] != KIND {
        return Err(vec![invalid(format!("kind: must be {KIND} or PublicationSet"))]);
    }
    check_fields(value, api::spec_schema::<ClusterPublication>()).map_err(|why| vec![why])?;
    api::decode(value).map_err(|error| vec![invalid(readable(&error))])
}

pub(super) fn object<K: CustomResourceExt + DeserializeOwned>(value: &Value) -> Result<K, Finding> {
    check_fields(value, api::spec_schema::<K>())?;
    api::decode(value).map_err(|error| invalid(readable(&error)))
}

/// Refuses another API version, and a field that the spec's schema lacks.
pub(super) fn check_fields(value: &Value, schema: serde_json::Result<Value>) -> Result<(), Finding> {
    let version = format!("{}/{}", api::GROUP, api::VERSION);
    if value["apiVersion"] != version.as_str() {
        return Err(invalid(format!("apiVersion: must be {version}")));
    }
    let unknown = unknown_field("spec", &value["spec"], &schema.unwrap_or_default());
    unknown.map_or(Ok(()), |field| Err(invalid(format!("{field}: unknown field"))))
}

/// The path of the first field that the schema lacks, at any depth.
fn unknown_field(path: &str, value: &Value, schema: &Value) -> Option<String> {
    match (value, schema["properties"].as_object()) {
        (Value::Object(fields), Some(known)) => fields.iter().find_map(|(name, field)| {
            let path = format!("{path}.{name}");
            known.get(name).map_or_else(|| Some(path.clone()), |schema| unknown_field(&path, field, schema))
        }),
        (Value::Array(items), _) => items
            .iter()
            .enumerate()
            .find_map(|(at, item)| unknown_field(&format!("{path}[{at}]"), item, &schema["items"])),
        _ => None,
    }
}

/// Types of this program's language are no words for people.
fn readable(error: &impl ToString) -> String {
    let number = format!("expected a whole number up to {}", i64::MAX);
    let rows = "expected a mapping, as in {exact: 5}";
    error.to_string().replace("expected i64", &number).replace("expected struct RowExpectation", rows)
}

/// Everything that a manifest can have wrong by itself.
pub fn check(object: &ClusterPublication) -> Vec<Finding> {
    // The cluster's name is checked where it comes from.
    let names = names(object, "cluster").err();
    let deadline = object.spec.admission_deadline_seconds;
    let deadline = deadline.filter(|seconds| !(1..=DEADLINE_SECONDS_MAX).contains(seconds));
    let deadline =
        deadline.map(|_| invalid(format!("admissionDeadlineSeconds: must be 1 to {DEADLINE_SECONDS_MAX}")));
    let cluster = &object.spec.cluster_ref;
    let own = object_names(&object.metadata, &cluster.name, cluster.namespace.as_deref()).err();
    [own, names, rows(object).err(), invocation(object).err(), deadline].into_iter().flatten().collect()
}

/// The Kubernetes names of a manifest, by the API server's rules. They go into URLs, so nothing is read before this.
pub(crate) fn object_names(
    own: &ObjectMeta,
    cluster: &str,
    cluster_namespace: Option<&str>,
) -> Result<(), Finding> {
    let (field, name) = match (own.name.as_deref().filter(|name| !name.is_empty()), &own.generate_name) {
        (Some(name), _) => ("metadata.name", name),
        (None, Some(prefix)) => ("metadata.generateName", prefix.trim_end_matches('-')),
        (None, None) => return Err(invalid("metadata.name: is missing".to_owned())),
    };
    let is_label = |part: &str| {
        let plain = part.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-');
        plain && !part.is_empty() && part.trim_matches('-') == part
    };
    let refuse = |field: &str, name: &str, rule: &str| {
        Err(invalid(format!("{field}: {name:?} must have {rule}, and begin and end with a letter or digit")))
    };
    for (field, name) in [(field, name), ("spec.clusterRef.name", cluster)] {
        if name.len() > NAME_BYTES_MAX || !name.split('.').all(is_label) {
            return refuse(field, name, "1 to 253 of a-z, 0-9, '-' and '.'");
        }
    }
    for (field, name) in
        [("metadata.namespace", own.namespace.as_deref()), ("spec.clusterRef.namespace", cluster_namespace)]
    {
        if let Some(name) = name.filter(|name| scope::namespace(name).is_err()) {
            return refuse(field, name, "1 to 63 of a-z, 0-9 and '-'");
        }
    }
    Ok(())
}

pub(super) fn invalid(message: String) -> Finding {
    Rule::Api.blocks(ErrorCode::SpecInvalid, message)
}
