//! The CRD of a kind with additions: their schema is merged into that of the released spec.

use super::extended::Extensible;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::CustomResourceExt;
use kube::core::schema::{OptionalEnum, OptionalIntOrString, StructuralSchemaRewriter};
use schemars::generate::SchemaSettings;
use schemars::transform::AddNullable;
use serde_json::Value;

/// Where a CRD has the schema of the spec.
const SPEC: &str = "/spec/versions/0/schema/openAPIV3Schema/properties/spec";

pub(super) fn extended_crd<K: Extensible + CustomResourceExt>() -> serde_json::Result<CustomResourceDefinition>
{
    let mut crd = serde_json::to_value(K::crd())?;
    if let Some(spec) = crd.pointer_mut(SPEC) {
        merge(spec, schema_of::<K::Additions>());
    }
    serde_json::from_value(crd)
}

/// The schema of a whole spec.
pub(crate) fn spec_schema<K: Extensible + CustomResourceExt>() -> serde_json::Result<Value> {
    let mut crd = serde_json::to_value(extended_crd::<K>()?)?;
    Ok(crd.pointer_mut(SPEC).map(Value::take).unwrap_or_default())
}

/// A structural schema, as `CustomResource` derives one.
fn schema_of<T: schemars::JsonSchema>() -> Value {
    let settings = SchemaSettings::openapi3()
        .with(|settings| {
            settings.inline_subschemas = true;
            settings.meta_schema = None;
        })
        .with_transform(AddNullable::default())
        .with_transform(StructuralSchemaRewriter)
        .with_transform(OptionalEnum)
        .with_transform(OptionalIntOrString);
    settings.into_generator().into_root_schema_for::<T>().to_value()
}

/// Adds fields, enum values and CEL rules. A field that both schemas have keeps its released description and limits.
fn merge(released: &mut Value, mut added: Value) {
    if released.is_null() {
        *released = added;
        return;
    }
    let mut take = |key: &str| added.get_mut(key).map(Value::take);
    if let Some(Value::Object(fields)) = take("properties") {
        fields.into_iter().for_each(|(name, field)| merge(&mut released["properties"][name], field));
    }
    if let Some(items) = take("items") {
        merge(&mut released["items"], items);
    }
    for list in ["enum", "x-kubernetes-validations"] {
        let Some(Value::Array(more)) = take(list) else { continue };
        match &mut released[list] {
            Value::Array(own) => own.extend(more),
            none => *none = more.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn fields_and_rules_are_added_at_any_depth() {
        let schema = |description: &str, fields: Value, rules: Value| {
            json!({
                "description": description, "x-kubernetes-validations": rules,
                "properties": {"list": {"items": {"properties": fields}}},
            })
        };
        let mut released = schema("old", json!({"a": {"type": "string"}}), json!(["first"]));
        merge(&mut released, schema("new", json!({"b": {"type": "boolean"}}), json!(["second"])));
        let fields = json!({"a": {"type": "string"}, "b": {"type": "boolean"}});
        assert_eq!(released, schema("old", fields, json!(["first", "second"])));
    }
}
