//! The manifest of `plan`: read strictly, since the API server is not asked.

use crate::api::{
    self, ClusterPublication, ClusterPublicationSpec, Decode, ExtendedPublication, PublicationAdditions,
};
use crate::cluster_access::{invocation, names, rows};
use publication_protocol::code::ErrorCode;
use publication_protocol::finding::Finding;
use publication_protocol::rule::Rule;
use serde::Deserialize;
use serde_json::{Value, json};

const KIND: &str = "ClusterPublication";
const DEADLINE_SECONDS_MAX: i64 = 2_592_000;

/// The one ClusterPublication of a YAML or JSON text; other documents in it are passed over.
///
/// # Errors
/// `SPEC_INVALID`, naming field and rule. A field that [`ClusterPublication`] cannot hold is refused, not dropped.
pub fn parse(text: &str) -> Result<ClusterPublication, Vec<Finding>> {
    let object = parse_extended(text)?;
    match object.added_fields() {
        None => Ok(object.into_released()),
        Some(_) => Err(vec![invalid("spec: has fields that only parse_extended returns".to_owned())]),
    }
}

/// Like [`parse`], with every field of the CRD.
///
/// # Errors
/// `SPEC_INVALID`, naming field and rule.
pub fn parse_extended(text: &str) -> Result<ExtendedPublication, Vec<Finding>> {
    let mut found = Vec::new();
    for document in serde_yaml::Deserializer::from_str(text) {
        let value = Value::deserialize(document)
            .map_err(|e| vec![invalid(format!("the file is not valid YAML: {e}"))])?;
        if value["kind"] == KIND {
            found.push(value);
        }
    }
    let [value] = found.as_slice() else {
        return Err(vec![invalid(format!(
            "the file has {} objects of kind {KIND}, but must have exactly one",
            found.len()
        ))]);
    };
    let version = format!("{}/{}", api::GROUP, api::VERSION);
    if value["apiVersion"] != version.as_str() {
        return Err(vec![invalid(format!("apiVersion: must be {version}"))]);
    }
    let schema = api::spec_schema::<ClusterPublication>().unwrap_or_default();
    if let Some(unknown) = unknown_field("spec", &value["spec"], &schema) {
        return Err(vec![invalid(format!("{unknown}: unknown field"))]);
    }
    ExtendedPublication::decode(value).map_err(|error| {
        let fields = wrong_fields(&value["spec"]);
        let whole = || invalid(format!("the object is invalid: {error}"));
        if fields.is_empty() { vec![whole()] } else { fields }
    })
}

/// The path of the first field that the schema lacks, at any depth.
pub(in crate::cli) fn unknown_field(path: &str, value: &Value, schema: &Value) -> Option<String> {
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

/// serde does not say where it stopped: each field is tried by itself among good ones.
fn wrong_fields(spec: &Value) -> Vec<Finding> {
    let good =
        json!({"clusterRef": {"name": "a"}, "database": "a", "target": "a", "candidate": "a", "rows": {}});
    let reads =
        |spec: &Value| ClusterPublicationSpec::deserialize(spec).and(PublicationAdditions::deserialize(spec));
    let required = good.as_object().into_iter().flatten().map(|(field, _)| field.as_str());
    let missing = required.filter(|field| spec.get(field).is_none());
    let missing = missing.map(|field| invalid(format!("spec.{field}: is missing")));
    let wrong = spec.as_object().into_iter().flatten().filter_map(|(field, value)| {
        let mut tried = good.clone();
        tried[field] = value.clone();
        reads(&tried).err().map(|error| invalid(format!("spec.{field}: {}", readable(&error))))
    });
    missing.chain(wrong).collect()
}

/// Types of this program's language are no words for people.
fn readable(error: &serde_json::Error) -> String {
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
    names.into_iter().chain(rows(object).err()).chain(invocation(object).err()).chain(deadline).collect()
}

pub(super) fn invalid(message: String) -> Finding {
    Rule::Api.blocks(ErrorCode::SpecInvalid, message)
}
