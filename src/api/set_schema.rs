//! The CRD of a PublicationSet. Its tables get their schema from the ClusterPublication, so a field or a rule is written once.

use super::schema::{SPEC, spec_schema};
use super::{ClusterPublication, PublicationSet};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::CustomResourceExt;
use serde_json::{Value, json};

const RULES: &str = "x-kubernetes-validations";
const ONCE: &str = "self.exists_one(b, a.database == b.database && a.target == b.target)";

pub(super) fn crd() -> serde_json::Result<CustomResourceDefinition> {
    let mut crd = serde_json::to_value(PublicationSet::crd())?;
    if let Some(spec) = crd.pointer_mut(SPEC) {
        *spec = set_spec_schema()?;
    }
    serde_json::from_value(crd)
}

/// The schema of a set's whole spec.
pub(crate) fn set_spec_schema() -> serde_json::Result<Value> {
    let mut spec = spec_schema::<PublicationSet>()?;
    let own: Vec<String> =
        spec["properties"].as_object().into_iter().flat_map(|o| o.keys().cloned()).collect();
    let tables = &mut spec["properties"]["tables"];
    tables["items"] = table(spec_schema::<ClusterPublication>()?, &own);
    let twice = "tables: %s is listed more than once (S-1): list each target once";
    tables[RULES] = json!([{
        "rule": format!("self.all(a, {ONCE})"),
        "message": twice.replace("%s", "a target"),
        "messageExpression": format!("'{twice}'.format([self.filter(a, !{ONCE})[0].target])"),
    }]);
    Ok(spec)
}

/// A publication's spec without the fields that the set has itself, and without the rules that need them.
fn table(mut schema: Value, of_set: &[String]) -> Value {
    let is_of_set = |field: &str| field == "rebuild" || of_set.iter().any(|own| own == field);
    if let Some(fields) = schema["properties"].as_object_mut() {
        fields.retain(|field, _| !is_of_set(field));
    }
    if let Some(required) = schema["required"].as_array_mut() {
        required.retain(|field| !field.as_str().is_some_and(is_of_set));
    }
    if let Some(rules) = schema[RULES].as_array_mut() {
        rules.retain(|rule| {
            let text = rule["rule"].as_str().unwrap_or_default();
            !text.contains("oldSelf") && !of_set.iter().any(|field| text.contains(&format!("self.{field}")))
        });
        rules.iter_mut().for_each(name_the_table);
    }
    schema["description"] = "One table.".into();
    schema
}

/// The API server names an item only by its index.
fn name_the_table(rule: &mut Value) {
    let message = rule["message"].as_str().unwrap_or_default().replace('%', "%%");
    // A JSON string is a CEL string.
    let pattern = Value::from(format!("table %s.%s: {message}"));
    rule["messageExpression"] = format!("{pattern}.format([self.database, self.target])").into();
}
