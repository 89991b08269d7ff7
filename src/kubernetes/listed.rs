//! Objects as a list or a watch gives them, whatever their authors wrote into them.

use super::witness::Witness;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::borrow::Cow;

/// One object that does not decode would take the whole list with it, and so every team's publications. Authors write
/// `metadata.managedFields`, which nobody reads here: it is left out before anything is decoded.
#[derive(Debug, Clone)]
pub(crate) struct Listed<K> {
    meta: ObjectMeta,
    /// None: it does not decode all the same.
    pub(crate) object: Option<K>,
    /// The path of the first field that does not decode.
    pub(super) bad_field: Option<String>,
    /// Only if it does not decode.
    pub(super) witness: Option<Witness>,
}

impl<'de, K: DeserializeOwned> Deserialize<'de> for Listed<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut json = Value::deserialize(deserializer)?;
        if let Some(metadata) = json.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.remove("managedFields");
        }
        let text = |field: &str| json["metadata"][field].as_str().map(str::to_owned);
        let meta = ObjectMeta {
            name: text("name"),
            namespace: text("namespace"),
            uid: text("uid"),
            resource_version: text("resourceVersion"),
            ..ObjectMeta::default()
        };
        let object = crate::api::decode::<K>(&json);
        let witness = object.as_ref().err().and_then(|_| Witness::of(&json));
        let bad_field = object.as_ref().err().map(|error| error.path().to_string());
        Ok(Self { meta, object: object.ok(), bad_field, witness })
    }
}

impl<K: Resource> Resource for Listed<K> {
    type DynamicType = K::DynamicType;
    type Scope = K::Scope;

    fn kind(of: &Self::DynamicType) -> Cow<'_, str> {
        K::kind(of)
    }

    fn group(of: &Self::DynamicType) -> Cow<'_, str> {
        K::group(of)
    }

    fn version(of: &Self::DynamicType) -> Cow<'_, str> {
        K::version(of)
    }

    fn plural(of: &Self::DynamicType) -> Cow<'_, str> {
        K::plural(of)
    }

    fn meta(&self) -> &ObjectMeta {
        &self.meta
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.meta
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::ClusterPublication;
    use kube::ResourceExt;
    use kube::core::ObjectList;
    use serde_json::json;

    #[test]
    fn no_object_hides_the_others() {
        let object = |name: &str, rows: Value, time: &str| {
            json!({
                "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "ClusterPublication",
                "metadata": {
                    "name": name, "namespace": "shop", "resourceVersion": "5",
                    "managedFields": [{"manager": "x", "operation": "Update", "time": time}],
                },
                "spec": {
                    "clusterRef": {"name": "analytics"}, "database": "shop", "target": "orders",
                    "candidate": "orders__pub_1", "rows": rows,
                },
            })
        };
        let list = json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "ClusterPublicationList", "metadata": {},
            "items": [
                object("a", json!({"exact": 1}), "9999-12-31T23:59:59Z"),
                object("b", json!("many"), "2026-12-19T00:00:00Z"),
                object("c", json!({"exact": 1}), "2026-12-19T00:00:00Z"),
            ],
        });
        assert!(serde_json::from_value::<ObjectList<ClusterPublication>>(list.clone()).is_err());
        let list: ObjectList<Listed<ClusterPublication>> = serde_json::from_value(list).unwrap();
        assert!(list.items.iter().all(|listed| listed.resource_version().is_some()));
        assert_eq!(list.items[1].bad_field.as_deref(), Some("spec.rows"));
        let read = list.items.into_iter().map(|listed| listed.object.map(|o| o.name_any()));
        assert_eq!(read.collect::<Vec<_>>(), [Some("a".to_owned()), None, Some("c".to_owned())]);
    }
}
