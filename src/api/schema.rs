//! The schema of a kind's spec, as its CRD has it.

use kube::CustomResourceExt;
use serde_json::Value;

/// Where a CRD has the schema of the spec.
pub(super) const SPEC: &str = "/spec/versions/0/schema/openAPIV3Schema/properties/spec";

pub(crate) fn spec_schema<K: CustomResourceExt>() -> serde_json::Result<Value> {
    let mut crd = serde_json::to_value(K::crd())?;
    Ok(crd.pointer_mut(SPEC).map(Value::take).unwrap_or_default())
}
