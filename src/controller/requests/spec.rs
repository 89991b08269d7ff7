//! W-2: reads the `spec` column. The API server checks the rest when the object is created.

use super::object::Requested;
use crate::api::{self, AccessRule, ClusterPublication, PublicationCluster, PublicationSet};
use crate::cluster_access::checks;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;
use serde_json::{Value, json};
use std::sync::Arc;

/// The spec of the object that a row asks for.
#[derive(Debug)]
pub(super) struct Spec {
    json: Value,
    typed: Requested,
}

pub(super) fn invalid(why: impl std::fmt::Display) -> Finding {
    Rule::W2.blocks(ErrorCode::SpecInvalid, why.to_string())
}

impl Spec {
    pub(super) fn parse(
        text: &[u8],
        cluster: &ObjectRef<PublicationCluster>,
        name: &str,
    ) -> Result<Self, Finding> {
        let json =
            serde_json::from_slice(text).map_err(|error| invalid(format!("spec: is not JSON: {error}")))?;
        let Value::Object(mut fields) = json else {
            return Err(invalid(
                "spec: must be a JSON object with the fields of a ClusterPublication's spec",
            ));
        };
        let own = [
            ("clusterRef", json!({"name": cluster.name, "namespace": cluster.namespace})),
            ("invocationId", json!(name)),
        ];
        for (field, value) in own {
            if fields.insert(field.to_owned(), value).is_some() {
                return Err(invalid(format!("spec.{field}: the operator sets this field; remove it")));
            }
        }
        let is_set = fields.contains_key("tables");
        let mut object = json!({"metadata": {"uid": name}, "spec": fields});
        let typed = match is_set {
            true => api::decode::<PublicationSet>(&object).map(|set| Requested::from(&set)),
            false => {
                api::decode::<ClusterPublication>(&object).map(|publication| Arc::new(publication).into())
            }
        };
        let typed: Requested = typed.map_err(invalid)?;
        // A secret in a check must not be copied into an object.
        for table in &typed.tables {
            checks::list(&table.spec.checks)?;
        }
        Ok(Self { typed, json: object["spec"].take() })
    }

    pub(super) fn json(&self) -> &Value {
        &self.json
    }

    pub(super) fn is_set(&self) -> bool {
        self.typed.whole.is_of_set()
    }

    /// Whether the object has this spec, however the JSON was laid out.
    pub(super) fn is_that_of(&self, object: &Requested) -> bool {
        let specs = |of: &Requested| of.tables.iter().map(|table| table.spec.clone()).collect::<Vec<_>>();
        specs(&self.typed) == specs(object)
    }

    /// Every database must match this entry. `distributeBy` and `restore` stay in the database of their table.
    pub(super) fn check_databases(&self, rule: &AccessRule, table: &str) -> Result<(), Finding> {
        let mut databases = self.typed.tables.iter().flat_map(|table| {
            let references = table.spec.references.iter().flatten();
            references.filter_map(|reference| reference.database.as_ref()).chain([&table.spec.database])
        });
        match databases.find(|database| !rule.databases.iter().any(|pattern| pattern.matches(database))) {
            None => Ok(()),
            Some(database) => Err(Rule::W2.blocks(
                ErrorCode::ReferenceDenied,
                format!(
                    "spec: requests in {table} may not use database {database:.200}; the platform grants databases in the table's access entry"
                ),
            )),
        }
    }
}
