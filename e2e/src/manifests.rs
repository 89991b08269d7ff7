//! The objects that most cases apply. They are JSON: a case changes what it is about before it applies them.

use serde_json::{Value, json};

use crate::cluster::{CLUSTER, PUBLISHER};
use crate::kubernetes::GROUP;

pub const PLATFORM: &str = "platform";
pub const CLUSTER_OBJECT: &str = "analytics";
pub const SECRET: &str = "ch-publisher";
pub const CONTROL_DATABASE: &str = "publication";
/// The PublicationCluster allows the databases whose names begin with this.
pub const DATABASE_PREFIX: &str = "shop";

/// What one ClusterPublication asks for.
#[derive(Debug, Clone, PartialEq)]
pub struct Publication {
    pub namespace: String,
    pub name: String,
    pub database: String,
    pub target: String,
    pub candidate: String,
    pub rows: Value,
    /// Further spec fields, merged into the others.
    pub extra: Value,
}

impl Publication {
    /// Of `<target>__pub_1`, with a row count that must be exact.
    pub fn new(namespace: &str, name: &str, database: &str, target: &str, rows: u64) -> Self {
        Self {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            database: database.to_owned(),
            target: target.to_owned(),
            candidate: format!("{target}__pub_1"),
            rows: json!({ "exact": rows }),
            extra: json!({}),
        }
    }

    /// For a candidate that is created before an earlier publication of its target has ended.
    pub fn overlapping(self) -> Self {
        self.with(json!({"accept": ["OverlappingLoads"]}))
    }

    pub fn candidate(mut self, candidate: &str) -> Self {
        self.candidate = candidate.to_owned();
        self
    }

    /// Sets further spec fields, at any depth.
    pub fn with(mut self, fields: Value) -> Self {
        match &mut self.extra {
            extra if *extra == json!({}) => *extra = fields,
            extra => merge(extra, &fields),
        }
        self
    }

    pub fn manifest(&self) -> Value {
        let mut manifest = json!({
            "apiVersion": format!("{GROUP}/v1alpha1"),
            "kind": "ClusterPublication",
            "metadata": {"name": self.name, "namespace": self.namespace},
            "spec": {
                "clusterRef": {"name": CLUSTER_OBJECT, "namespace": PLATFORM},
                "database": self.database,
                "target": self.target,
                "candidate": self.candidate,
                "rows": self.rows,
            },
        });
        merge(&mut manifest["spec"], &self.extra);
        manifest
    }
}

/// A PublicationSet of these tables, in the namespace of the first. Fields of the set itself go into its `spec` afterwards.
pub fn set(name: &str, tables: &[Publication]) -> Value {
    let table = |publication: &Publication| {
        let mut spec = publication.manifest()["spec"].take();
        spec.as_object_mut().map(|spec| spec.remove("clusterRef"));
        spec
    };
    json!({
        "apiVersion": format!("{GROUP}/v1alpha1"),
        "kind": "PublicationSet",
        "metadata": {"name": name, "namespace": tables.first().map(|table| &table.namespace)},
        "spec": {
            "clusterRef": {"name": CLUSTER_OBJECT, "namespace": PLATFORM},
            "tables": tables.iter().map(table).collect::<Value>(),
        },
    })
}

/// Merges objects by key and lists by index. Any other value replaces what was there.
pub fn merge(into: &mut Value, added: &Value) {
    match (into, added) {
        (Value::Object(into), Value::Object(added)) => {
            added.iter().for_each(|(key, value)| merge(into.entry(key).or_insert(Value::Null), value));
        }
        (Value::Array(into), Value::Array(added)) => {
            into.resize(into.len().max(added.len()), Value::Null);
            into.iter_mut().zip(added).for_each(|(into, added)| merge(into, added));
        }
        (into, added) => *into = added.clone(),
    }
}

pub fn namespace(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
}

/// The Secret that the PublicationCluster names: the operator's user with this password.
pub fn secret(password: &str) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": SECRET, "namespace": PLATFORM},
        "stringData": {"username": PUBLISHER, "password": password},
    })
}

/// A PublicationCluster that lets every namespace publish databases called `shop…`.
pub fn publication_cluster(endpoints: &[String]) -> Value {
    let members: Vec<Value> = endpoints.iter().map(|endpoint| json!({ "endpoint": endpoint })).collect();
    json!({
        "apiVersion": format!("{GROUP}/v1alpha1"),
        "kind": "PublicationCluster",
        "metadata": {"name": CLUSTER_OBJECT, "namespace": PLATFORM},
        "spec": {
            "clusterName": CLUSTER,
            "controlDatabase": CONTROL_DATABASE,
            "members": members,
            "auth": {"secretRef": {"name": SECRET}},
            "access": [{
                "namespaces": {"from": "Selector", "selector": {"matchLabels": {}}},
                "databases": [{"prefix": DATABASE_PREFIX}],
            }],
            "declare": {"noRetryingProxy": true},
        },
    })
}

/// Sets the fields that `init` writes into a PublicationCluster.
pub fn as_after_init(cluster: &mut Value) {
    for (field, value) in [
        ("membership", json!("Follow")),
        ("recovery", json!("Automatic")),
        ("accept", json!({"dependents": ["View", "MaterializedView", "Dictionary"]})),
    ] {
        cluster["spec"][field] = value;
    }
}

/// A condition of an object's status by type.
pub fn condition<'a>(object: &'a Value, kind: &str) -> Option<&'a Value> {
    object["status"]["conditions"].as_array()?.iter().find(|c| c["type"] == kind)
}
