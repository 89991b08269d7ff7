//! How a spec enters the operation ids that Keeper stores. The formulas must never change.
//!
//! Release 0.1.0 had only a few fields. They are hashed apart from all others, so that an object which uses no other field
//! keeps its id. `cluster_access/digest_tests.rs` pins the values.

use super::{ClusterPublicationSpec, SetTable};
use publication_protocol::types::canonical::{Canonical, Digest};
use serde::Serialize;
use serde_json::{Value, json};

const FIRST_FIELDS: [&str; 7] =
    ["clusterRef", "database", "target", "candidate", "rows", "invocationId", "admissionDeadlineSeconds"];
const FIRST_FIELDS_OF_ROWS: [&str; 3] = ["exact", "min", "max"];

/// The fields of a spec, or of a set's table, as JSON objects with sorted keys.
struct Split {
    first: Value,
    later: Value,
}

fn split(spec: &impl Serialize) -> Split {
    let mut whole = split_by(&json!(spec), &FIRST_FIELDS);
    let rows = split_by(&whole.first["rows"], &FIRST_FIELDS_OF_ROWS);
    whole.first["rows"] = rows.first;
    if rows.later != json!({}) {
        whole.later["rows"] = rows.later;
    }
    whole.first.sort_all_objects();
    whole.later.sort_all_objects();
    whole
}

fn split_by(object: &Value, first_fields: &[&str]) -> Split {
    let fields = object.as_object().cloned().unwrap_or_default();
    let (first, later) = fields.into_iter().partition(|(name, _)| first_fields.contains(&name.as_str()));
    Split { first: Value::Object(first), later: Value::Object(later) }
}

/// Adds the other fields of the spec to the digest of its candidate and its rows.
pub(crate) fn whole_plan(plan: Digest, spec: &ClusterPublicationSpec) -> Digest {
    let later = split(spec).later;
    if later == json!({}) {
        return plan;
    }
    Canonical::new("plan-additions/v1").bytes(plan.bytes()).text(&later.to_string()).digest()
}

/// The `invocationId` of each table of a set. With another list of tables, the same id makes other operations.
pub(super) fn set_invocation(id: &str, tables: &[SetTable]) -> String {
    let (first, later): (Vec<Value>, Vec<Value>) =
        tables.iter().map(split).map(|table| (table.first, table.later)).unzip();
    let tables = json!([first, later]).to_string();
    format!("set:{}", Canonical::new("set-invocation/v1").text(id).text(&tables).digest())
}
