//! O-2: the operator starts only when the API server's CRDs have every field of its own.
//!
//! An API server silently drops the fields that its CRD lacks, from a spec and from a status. The served schemas are read
//! from the OpenAPI document, which every authenticated client may read, so the check needs no RBAC rule.

use crate::api::{self, GROUP, VERSION};
use kube::Client;
use serde_json::Value;
use std::time::Duration;

const RECHECK: Duration = Duration::from_secs(2);
/// How many missing fields a log line names.
const NAMED_MAX: usize = 10;
const REMEDY: &str = "Apply the CRDs of this version: \
    publication-operator crds | kubectl apply --server-side --force-conflicts -f -";

/// Returns when the CRDs are current, however late they are applied.
pub(crate) async fn wait_until_current(client: &Client) {
    let mut logged = Vec::new();
    loop {
        match served_schemas(client).await {
            Err(kube::Error::Api(status)) if matches!(status.code, 403 | 404) => tracing::error!(
                "The operator cannot check the CRDs, so it is not ready. Allow its service account `get` on the \
                 nonResourceURLs /openapi/v3 and /openapi/v3/*, as the ClusterRole system:discovery does."
            ),
            Ok(document) => {
                let missing = missing_from(&document);
                if missing.is_empty() {
                    return;
                }
                if missing != logged {
                    let named = missing[..missing.len().min(NAMED_MAX)].join(", ");
                    tracing::error!(
                        missing = %named,
                        count = missing.len(),
                        "The CRDs are missing or outdated, so the operator is not ready. {REMEDY}"
                    );
                    logged = missing;
                }
            }
            Err(error) => tracing::warn!(%error, "The operator could not check the CRDs. Retrying."),
        }
        tokio::time::sleep(RECHECK).await;
    }
}

/// The OpenAPI document of our API group, or null if the group is not served.
async fn served_schemas(client: &Client) -> kube::Result<Value> {
    let get = async |path: String| {
        let request = http::Request::get(path).body(Vec::new()).map_err(kube::Error::HttpError)?;
        client.request::<Value>(request).await
    };
    match get(format!("/openapi/v3/apis/{GROUP}/{VERSION}")).await {
        // The index tells a missing group from a missing OpenAPI service.
        Err(kube::Error::Api(status)) if status.code == 404 => {
            get("/openapi/v3".to_owned()).await.map(|_index| Value::Null)
        }
        document => document,
    }
}

/// The kinds, fields and enum values of our CRDs that the document lacks. A newer CRD may have more.
fn missing_from(document: &Value) -> Vec<String> {
    let mut missing = Vec::new();
    // tests/api/crds.rs shows that the CRDs of a build serialise.
    let crds = api::crds().and_then(serde_json::to_value).unwrap_or_default();
    for crd in crds.as_array().into_iter().flatten() {
        let kind = crd["spec"]["names"]["kind"].as_str().unwrap_or_default();
        let is_kind = |schema: &&Value| {
            let names = &schema["x-kubernetes-group-version-kind"][0];
            names["group"] == GROUP && names["kind"] == kind
        };
        let mut schemas =
            document["components"]["schemas"].as_object().into_iter().flat_map(|all| all.values());
        let own = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
        compare(kind, own, schemas.find(is_kind).unwrap_or(&Value::Null), &mut missing);
    }
    missing
}

fn compare(path: &str, own: &Value, served: &Value, missing: &mut Vec<String>) {
    if served.is_null() {
        missing.push(path.to_owned());
        return;
    }
    for (name, field) in own["properties"].as_object().into_iter().flatten() {
        compare(&format!("{path}.{name}"), field, &served["properties"][name], missing);
    }
    for inner in ["items", "additionalProperties"].into_iter().filter(|inner| own[inner].is_object()) {
        compare(&format!("{path}[]"), &own[inner], &served[inner], missing);
    }
    if let (Some(own), Some(served)) = (own["enum"].as_array(), served["enum"].as_array()) {
        missing.extend(
            own.iter().filter(|value| !served.contains(value)).map(|value| format!("{path} = {value}")),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn fields_and_enum_values_are_missed_at_any_depth() {
        let schema = |entry: Value, values: Value| {
            json!({"properties": {
                "list": {"items": {"properties": entry}},
                "map": {"additionalProperties": {"properties": entry}},
                "word": {"enum": values},
            }})
        };
        let (older, newer) =
            (schema(json!({"a": {}}), json!(["A"])), schema(json!({"a": {}, "b": {}}), json!(["A", "B"])));
        let missing = |own: &Value, served: &Value| {
            let mut missing = Vec::new();
            compare("Kind", own, served, &mut missing);
            missing
        };
        assert_eq!(missing(&newer, &older), ["Kind.list[].b", "Kind.map[].b", "Kind.word = \"B\""]);
        assert_eq!(missing(&older, &newer), [""; 0]);
    }

    #[test]
    fn without_crds_every_kind_is_missing() {
        let kinds = Vec::from_iter(api::crds().unwrap().into_iter().map(|crd| crd.spec.names.kind));
        assert_eq!(missing_from(&Value::Null), kinds);
    }
}
