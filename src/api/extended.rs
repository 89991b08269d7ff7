//! An object together with the spec fields that were added after release 0.1.0.
//!
//! Other programs build the released spec structs by literal, so those structs gain no field. The newer fields are read from
//! the same JSON into a second struct, and the two are merged again for the API server and for the CRD.

use super::{ClusterAdditions, ClusterPublication, PublicationAdditions, PublicationCluster};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use std::borrow::Cow;
use std::fmt::Debug;
use std::ops::{Deref, DerefMut};
use std::sync::LazyLock;

/// A ClusterPublication with all of its fields.
pub type ExtendedPublication = Extended<ClusterPublication>;
/// A PublicationCluster with all of its fields.
pub type ExtendedCluster = Extended<PublicationCluster>;
/// A PublicationSet with all of its fields.
pub type ExtendedSet = Extended<super::PublicationSet>;

/// A kind whose spec has more fields than its released struct.
pub trait Extensible: Resource + Serialize + DeserializeOwned {
    /// Those fields, nested as in the spec.
    type Additions: Clone + Debug + PartialEq + Serialize + DeserializeOwned + JsonSchema + 'static;

    /// The additions of an object that uses none.
    fn no_additions() -> &'static Self::Additions;

    /// The object as the released struct can read it. It differs only where an enum has gained a value.
    fn as_released(json: &Value) -> Cow<'_, Value> {
        Cow::Borrowed(json)
    }
}

impl Extensible for ClusterPublication {
    type Additions = PublicationAdditions;

    fn no_additions() -> &'static PublicationAdditions {
        static NONE: LazyLock<PublicationAdditions> = LazyLock::new(PublicationAdditions::default);
        &NONE
    }
}

impl Extensible for PublicationCluster {
    type Additions = ClusterAdditions;

    fn no_additions() -> &'static ClusterAdditions {
        static NONE: LazyLock<ClusterAdditions> = LazyLock::new(ClusterAdditions::default);
        &NONE
    }
}

/// An object and its additions. Without additions it is one pointer larger than the object.
#[derive(Clone, Debug, PartialEq)]
pub struct Extended<K: Extensible> {
    object: K,
    additions: Option<Box<K::Additions>>,
}

impl<K: Extensible> Extended<K> {
    /// Joins the two parts.
    pub fn new(object: K, additions: K::Additions) -> Self {
        Self { object, additions: (additions != *K::no_additions()).then(|| Box::new(additions)) }
    }

    /// The spec fields that `K` lacks.
    pub fn additions(&self) -> &K::Additions {
        self.additions.as_deref().unwrap_or(K::no_additions())
    }

    /// The object without its additions.
    pub fn into_released(self) -> K {
        self.object
    }

    /// The additions as JSON, if the object has any.
    pub(crate) fn added_fields(&self) -> Option<Value> {
        // Structs of text, numbers and lists always have a JSON form.
        self.additions.as_ref().map(|additions| serde_json::to_value(additions).unwrap_or_default())
    }
}

impl<K: Extensible> From<K> for Extended<K> {
    fn from(object: K) -> Self {
        Self { object, additions: None }
    }
}

impl<K: Extensible> Deref for Extended<K> {
    type Target = K;

    fn deref(&self) -> &K {
        &self.object
    }
}

impl<K: Extensible> DerefMut for Extended<K> {
    fn deref_mut(&mut self) -> &mut K {
        &mut self.object
    }
}

impl<K: Extensible> Resource for Extended<K> {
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
        self.object.meta()
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.object.meta_mut()
    }
}

impl<K: Extensible> Serialize for Extended<K> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Some(added) = self.added_fields() else { return self.object.serialize(serializer) };
        let mut json = serde_json::to_value(&self.object).map_err(serde::ser::Error::custom)?;
        merge(&mut json["spec"], added);
        json.serialize(serializer)
    }
}

impl<'de, K: Extensible> Deserialize<'de> for Extended<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::decode(&Value::deserialize(deserializer)?).map_err(serde::de::Error::custom)
    }
}

/// Why an object does not decode, with the path of the field.
pub(crate) type DecodeError = serde_path_to_error::Error<serde_json::Error>;

/// Decoding that names the bad field. A `Deserialize` that reads its input twice cannot pass that on.
pub(crate) trait Decode: DeserializeOwned {
    fn decode(json: &Value) -> Result<Self, DecodeError> {
        serde_path_to_error::deserialize(without_unseen_status(json).as_ref())
    }
}

/// The default of the CRD counts as no status.
fn without_unseen_status(json: &Value) -> Cow<'_, Value> {
    let mut json = Cow::Borrowed(json);
    if json["status"] == super::unseen_status() {
        json.to_mut()["status"] = Value::Null;
    }
    json
}

impl Decode for super::PublicationApproval {}
impl Decode for super::TablePlacement {}
impl Decode for super::PublicationPlan {}
impl Decode for super::PublicationPrune {}
impl Decode for super::TableRebuild {}

impl<K: Extensible> Decode for Extended<K> {
    fn decode(json: &Value) -> Result<Self, DecodeError> {
        #[derive(Deserialize)]
        struct Outer<A> {
            spec: A,
        }
        let json = without_unseen_status(json);
        let json = json.as_ref();
        let object = serde_path_to_error::deserialize(K::as_released(json).as_ref())?;
        let outer: Outer<K::Additions> = serde_path_to_error::deserialize(json)?;
        Ok(Self::new(object, outer.spec))
    }
}

/// Objects are merged by key, and lists by index.
fn merge(into: &mut Value, added: Value) {
    match (into, added) {
        (Value::Object(into), Value::Object(added)) => {
            added.into_iter().for_each(|(key, value)| merge(into.entry(key).or_insert(Value::Null), value));
        }
        (Value::Array(into), Value::Array(added)) => {
            into.iter_mut().zip(added).for_each(|(into, added)| merge(into, added));
        }
        (into, added) => *into = added,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn publication(rows: &Value) -> Value {
        json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "ClusterPublication", "metadata": {"name": "p"},
            "spec": {
                "clusterRef": {"name": "analytics"}, "database": "shop", "target": "orders",
                "candidate": "orders__pub_1", "rows": rows,
            },
        })
    }

    #[test]
    fn an_object_without_additions_costs_one_pointer() {
        let json = publication(&json!({"exact": 1}));
        let object = ExtendedPublication::decode(&json).unwrap();
        assert_eq!(object.additions, None);
        assert_eq!(size_of::<ExtendedPublication>(), size_of::<ClusterPublication>() + size_of::<usize>());
        assert_eq!(serde_json::to_value(object).unwrap(), json);
    }

    #[test]
    fn an_error_names_its_field() {
        let json = publication(&json!({"exact": "many"}));
        assert_eq!(ExtendedPublication::decode(&json).unwrap_err().path().to_string(), "spec.rows.exact");
        let error = serde_json::from_value::<ExtendedPublication>(json).unwrap_err().to_string();
        assert!(error.starts_with("spec.rows.exact: "), "{error}");
    }

    #[test]
    fn additions_go_back_to_their_places() {
        let mut spec = json!({"rows": {"exact": 1}, "access": [{"a": 1}, {"a": 2}]});
        merge(&mut spec, json!({"rows": {"b": true}, "access": [{}, {"b": 3}], "list": [1]}));
        assert_eq!(
            spec,
            json!({"rows": {"exact": 1, "b": true}, "access": [{"a": 1}, {"a": 2, "b": 3}], "list": [1]})
        );
    }
}
