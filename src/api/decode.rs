//! Reads an object of any kind from its JSON.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// What the API server shows until the operator has written a status. Without it, Helm and other users of kstatus take a
/// new object for ready.
pub(super) fn unseen_status() -> Value {
    json!({"observedGeneration": -1})
}

/// Whether the operator has written this status, which is otherwise the default of the CRD.
pub(crate) fn is_written(status: &impl Serialize) -> bool {
    json!(status) != unseen_status()
}

/// An error has the path of its field. The default of the CRD counts as no status.
pub(crate) fn decode<K: DeserializeOwned>(
    json: &Value,
) -> Result<K, serde_path_to_error::Error<serde_json::Error>> {
    if json["status"] != unseen_status() {
        return serde_path_to_error::deserialize(json);
    }
    let mut json = json.clone();
    json["status"] = Value::Null;
    serde_path_to_error::deserialize(json)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::ClusterPublication;

    fn publication(rows: &Value) -> Value {
        json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "ClusterPublication", "metadata": {"name": "p"},
            "spec": {
                "clusterRef": {"name": "analytics"}, "database": "shop", "target": "orders",
                "candidate": "orders__pub_1", "rows": rows,
            },
            "status": {"observedGeneration": -1},
        })
    }

    #[test]
    fn the_default_status_is_none() {
        let object: ClusterPublication = decode(&publication(&json!({"exact": 1}))).unwrap();
        assert_eq!(object.status, None);
    }

    #[test]
    fn an_error_names_its_field() {
        let error = decode::<ClusterPublication>(&publication(&json!({"exact": "many"}))).unwrap_err();
        assert_eq!(error.path().to_string(), "spec.rows.exact");
    }
}
