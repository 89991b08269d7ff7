//! The spec that a command sends.

use crate::api::{ClusterRef, DistributeBy, PublicationRisk, Restore, Retain};
use serde::Serialize;
use serde_json::{Value, json};

/// Of a publication, a set or a table of a set. Unlike the API's types it may be incomplete: a request has its digest
/// before it has a candidate.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::cli) struct Spec {
    pub cluster_ref: Option<ClusterRef>,
    pub database: Option<String>,
    pub target: Option<String>,
    pub candidate: Option<String>,
    pub rows: Option<Rows>,
    pub invocation_id: Option<String>,
    pub admission_deadline_seconds: Option<u64>,
    pub partitions: Vec<String>,
    pub empty_partitions: Vec<String>,
    pub distribute_by: Option<DistributeBy>,
    /// Those of a file stay as they are written, so that the API server refuses a misspelt field.
    pub checks: Vec<Value>,
    pub approval: Option<String>,
    pub retain: Option<Retain>,
    pub restore: Option<Restore>,
    pub discard_writes: bool,
    pub accept: Vec<PublicationRisk>,
    pub tables: Vec<Spec>,
}

#[derive(Debug, Clone, Copy, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::cli) struct Rows {
    pub exact: Option<u64>,
    pub min: Option<u64>,
    pub max: Option<u64>,
    pub allow_empty_shards: bool,
}

impl Rows {
    pub(in crate::cli) const ANY: Self =
        Self { exact: None, min: Some(0), max: None, allow_empty_shards: true };
}

impl Spec {
    /// Has only what is set, so that a new field leaves the digests of other requests as they are.
    pub(in crate::cli) fn to_json(&self) -> Value {
        let mut spec = json!(self);
        spec["rows"] = without_unset(json!(self.rows));
        spec["tables"] = self.tables.iter().map(Self::to_json).collect();
        without_unset(spec)
    }
}

fn without_unset(mut object: Value) -> Value {
    if let Value::Object(fields) = &mut object {
        fields.retain(|_, value| ![Value::Null, json!(false), json!([])].contains(value));
    }
    object
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With another text, a repeated command would not find the publication that it has stored.
    #[test]
    fn the_text_of_a_request_never_changes() {
        let query = Spec { target: Some("t".into()), rows: Some(Rows::default()), ..Spec::default() };
        assert_eq!(query.to_json().to_string(), r#"{"rows":{},"target":"t"}"#);
        let set = Spec { tables: vec![Spec { rows: Some(Rows::ANY), ..Spec::default() }], ..Spec::default() };
        assert_eq!(set.to_json().to_string(), r#"{"tables":[{"rows":{"allowEmptyShards":true,"min":0}}]}"#);
    }
}
