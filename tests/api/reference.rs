//! docs/reference/api.md is what the types of `src/api` promise, for people. `make crds` writes it anew.
#![allow(clippy::unwrap_used, clippy::panic)]

use crate::docs::generated::{assert_page_is, without_rule_ids};
use publication_operator::api;
use serde_json::Value;
use std::fmt::Write;

const HEAD: &str = "# API reference

Generated from `src/api` by `make crds`. Do not edit.

Group `clickhouse.dpone.dev`, version `v1alpha1`; all kinds are namespaced. `kubectl explain cpub.spec` says the same of the
version that is installed. The API server refuses a manifest that breaks a rule, with the rule's message. Sizes of texts are in
characters; names of tables and databases are also checked in bytes ([NAME_TOO_LONG](../errors/NAME_TOO_LONG.md)).
[Concepts](../getting-started/concepts.md) explains the terms.
";

/// `1 to 200 characters`.
fn bounds(schema: &Value, keys: [&str; 2], unit: &str) -> String {
    let [min, max] = keys.map(|key| schema[key].as_f64());
    let range = match (min, max) {
        (Some(min), Some(max)) => format!("{min} to {max}"),
        (Some(min), None) => format!("{min} or more"),
        (None, Some(max)) => format!("at most {max}"),
        (None, None) => return String::new(),
    };
    format!(", {range}{unit}")
}

fn type_of(schema: &Value) -> String {
    if let Some(words) = schema["enum"].as_array() {
        return words
            .iter()
            .filter_map(|word| Some(format!("`{}`", word.as_str()?)))
            .collect::<Vec<_>>()
            .join(", ");
    }
    if schema["x-kubernetes-int-or-string"] == true {
        return "integer or string".to_owned();
    }
    match schema["type"].as_str().unwrap() {
        "string" if schema["format"] == "date-time" => "time".to_owned(),
        "string" => {
            let pattern = schema["pattern"].as_str().map(|p| format!(", like `{p}`")).unwrap_or_default();
            format!("string{}{pattern}", bounds(schema, ["minLength", "maxLength"], " characters"))
        }
        "integer" => format!("integer{}", bounds(schema, ["minimum", "maximum"], "")),
        "array" => {
            let items = &schema["items"];
            let of = if is_foreign(items) { "Kubernetes condition".to_owned() } else { type_of(items) };
            let size = bounds(schema, ["minItems", "maxItems"], "").replacen(", ", "", 1);
            if size.is_empty() { format!("list: {of}") } else { format!("list ({size}): {of}") }
        }
        "object" if is_foreign(schema) => "Kubernetes label selector".to_owned(),
        other => other.to_owned(),
    }
}

/// Types of Kubernetes itself, which its own reference has.
fn is_foreign(schema: &Value) -> bool {
    let has = |field: &str| schema["properties"].get(field).is_some();
    has("matchLabels") || has("lastTransitionTime")
}

fn rules(schema: &Value) -> impl Iterator<Item = &Value> {
    schema["x-kubernetes-validations"].as_array().into_iter().flatten()
}

fn is_immutable(schema: &Value) -> bool {
    rules(schema).any(|rule| rule["rule"] == "self == oldSelf")
}

fn list_rules(schema: &Value, told: &mut String) {
    // The table says which fields are immutable.
    for rule in rules(schema).filter(|rule| rule["rule"] != "self == oldSelf") {
        writeln!(told, "- {}", rule["message"].as_str().unwrap()).unwrap();
    }
}

/// A row for each field below `schema`, and a line for each of its rules, whose messages name the field.
fn fields(path: &str, schema: &Value, rows: &mut String, told: &mut String) {
    list_rules(schema, told);
    let Some(properties) = schema["properties"].as_object().filter(|_| !is_foreign(schema)) else { return };
    let required =
        |name: &str| schema["required"].as_array().is_some_and(|all| all.iter().any(|r| r == name));
    let mut names: Vec<&String> = properties.keys().collect();
    names.sort_by_key(|name| (!required(name), name.as_str()));
    for name in names {
        let (field, path) = (&properties[name], format!("{path}{name}"));
        let mut notes = Vec::new();
        notes.extend(required(name).then(|| "required".to_owned()));
        notes.extend(is_immutable(field).then(|| "immutable".to_owned()));
        notes.extend(
            field.get("default").map(|value| format!("default `{}`", value.to_string().trim_matches('"'))),
        );
        let text = field["description"].as_str().unwrap().split_whitespace().collect::<Vec<_>>().join(" ");
        let cells = [type_of(field), notes.join(", "), text].map(|cell| cell.replace('|', "\\|"));
        writeln!(rows, "| `{path}` | {} |", cells.join(" | ")).unwrap();
        match field["type"].as_str() {
            // The tables of a set repeat the fields of a ClusterPublication, as their description says.
            Some("array") if path == "tables" => list_rules(field, told),
            Some("array") => fields(&format!("{path}[]."), &field["items"], rows, told),
            _ => fields(&format!("{path}."), field, rows, told),
        }
    }
}

fn page() -> String {
    let mut page = HEAD.to_owned();
    for crd in api::crds().unwrap() {
        let crd = serde_json::to_value(crd).unwrap();
        let (names, schema) =
            (&crd["spec"]["names"], &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]);
        let [kind, short] = [&names["kind"], &names["shortNames"][0]].map(|name| name.as_str().unwrap());
        write!(page, "\n## {kind}\n\n`{short}`. {}\n", schema["description"].as_str().unwrap()).unwrap();
        for part in ["spec", "status"] {
            let schema = &schema["properties"][part];
            let (mut rows, mut told) = (String::new(), String::new());
            fields("", schema, &mut rows, &mut told);
            let immutable = if is_immutable(schema) { ", immutable" } else { "" };
            write!(
                page,
                "\n### {kind}: {part}{immutable}\n\n| field | type | | meaning |\n|---|---|---|---|\n{rows}"
            )
            .unwrap();
            if !told.is_empty() {
                write!(page, "\nRules:\n\n{told}").unwrap();
            }
        }
    }
    page
}

#[test]
fn the_reference_is_generated_from_the_types() {
    assert_page_is("api.md", &without_rule_ids(&page()));
}
