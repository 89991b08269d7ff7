//! A PublicationSet seen as ClusterPublications, one for each table. They exist only in memory, and let a set share the code of
//! a publication.
//!
//! Such a view has the set's name, and the UID `<UID of the set>/<index>`. That UID goes into the Keeper record as the owner's,
//! and tells a set from a ClusterPublication of the same name.

use super::{
    ClusterPublication, ClusterPublicationSpec, ClusterPublicationStatus, PublicationKind, PublicationSet,
    PublicationSetStatus, SetTable,
};
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;

/// The UID of the set and the table's index, if this is the UID of a set's table.
pub(crate) fn table_of_set(uid: &str) -> Option<(&str, usize)> {
    let (set, index) = uid.split_once('/')?;
    Some((set, index.parse().ok()?))
}

impl ClusterPublication {
    /// The kind of the object in the API server.
    pub(crate) fn stored_kind(&self) -> PublicationKind {
        if self.is_of_set() { PublicationKind::PublicationSet } else { PublicationKind::ClusterPublication }
    }

    /// The object in the API server.
    pub(crate) fn stored_ref(&self) -> ObjectReference {
        let own = self.object_ref(&());
        let set = own.uid.as_deref().and_then(table_of_set).map(|(set, _)| set.to_owned());
        ObjectReference { kind: Some(self.stored_kind().to_string()), uid: set.or(own.uid.clone()), ..own }
    }

    /// Whether this is a view of a PublicationSet.
    pub(crate) fn is_of_set(&self) -> bool {
        self.metadata.uid.as_deref().and_then(table_of_set).is_some()
    }
}

impl SetTable {
    /// `database.target`.
    pub(crate) fn name(&self) -> String {
        format!("{}.{}", self.database, self.target)
    }
}

impl PublicationSet {
    /// Each table, in the order of the spec.
    pub(crate) fn tables(&self) -> Vec<ClusterPublication> {
        let invocation =
            self.spec.invocation_id.as_ref().map(|id| super::digests::set_invocation(id, &self.spec.tables));
        let finished = self.status.as_ref().filter(|_| self.is_finished());
        let table = |at: usize| {
            let mut row = self
                .status
                .as_ref()
                .map(|status| status.tables.get(at).map(|row| row.status.clone()).unwrap_or_default());
            if let (Some(row), Some(set)) = (&mut row, finished) {
                row.outcome = set.outcome;
            }
            self.view(at, invocation.clone(), row)
        };
        (0..self.spec.tables.len()).map(table).collect()
    }

    /// The first table, with the status of the whole set.
    pub(crate) fn as_whole(&self) -> ClusterPublication {
        self.view(0, self.spec.invocation_id.clone(), self.status.as_ref().map(PublicationSetStatus::summary))
    }

    /// Whether nothing is read or written for the object any more.
    pub(crate) fn is_finished(&self) -> bool {
        self.status.as_ref().is_some_and(|status| status.outcome.is_some()) && self.as_whole().is_finished()
    }

    fn view(
        &self,
        at: usize,
        invocation_id: Option<String>,
        status: Option<ClusterPublicationStatus>,
    ) -> ClusterPublication {
        let table = self.spec.tables.get(at).cloned().unwrap_or_default();
        let spec = ClusterPublicationSpec {
            cluster_ref: self.spec.cluster_ref.clone(),
            database: table.database,
            target: table.target,
            candidate: table.candidate,
            rows: table.rows,
            partitions: table.partitions,
            empty_partitions: table.empty_partitions,
            restore: table.restore,
            discard_writes: table.discard_writes,
            accept: table.accept,
            distribute_by: table.distribute_by,
            checks: table.checks,
            references: table.references,
            invocation_id,
            admission_deadline_seconds: self.spec.admission_deadline_seconds,
            approval: self.spec.approval,
            retain: self.spec.retain.clone(),
            rebuild: None,
        };
        let mut metadata = ObjectMeta { managed_fields: None, ..self.metadata.clone() };
        metadata.uid = metadata.uid.map(|uid| format!("{uid}/{at}"));
        // It repeats the spec of every table.
        if let Some(annotations) = &mut metadata.annotations {
            annotations.remove("kubectl.kubernetes.io/last-applied-configuration");
        }
        ClusterPublication { metadata, spec, status }
    }
}

impl PublicationSetStatus {
    /// The fields that a set has in common with a publication. `retained` lists what any of its tables retains.
    pub(crate) fn summary(&self) -> ClusterPublicationStatus {
        ClusterPublicationStatus {
            observed_generation: self.observed_generation,
            outcome: self.outcome,
            approval_digest: self.approval_digest.clone(),
            approved_by: self.approved_by.clone(),
            error: self.error.clone(),
            waited_for: self.waited_for.clone(),
            start_time: self.start_time.clone(),
            dispatch_time: self.dispatch_time.clone(),
            completion_time: self.completion_time.clone(),
            conditions: self.conditions.clone(),
            rollups: self.rollups.clone(),
            retained: self.tables.iter().flat_map(|row| row.status.retained.clone()).collect(),
            ..ClusterPublicationStatus::default()
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use serde_json::{Value, json};

    /// A set of `shop.orders` and `shop.items`, with these further spec fields.
    pub(crate) fn set(more: &Value, status: &Value) -> PublicationSet {
        let table = |target: &str| json!({"database": "shop", "target": target, "candidate": format!("{target}__pub_1"), "rows": {"min": 1}});
        let mut spec =
            json!({"clusterRef": {"name": "analytics"}, "tables": [table("orders"), table("items")]});
        spec["tables"][1]["checks"] = json!([{"name": "key", "unique": ["id"]}]);
        spec.as_object_mut().unwrap().extend(more.as_object().cloned().unwrap_or_default());
        let object = json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "PublicationSet",
            "metadata": {"name": "nightly", "namespace": "shop", "uid": "u", "generation": 1}, "spec": spec, "status": status,
        });
        serde_json::from_value(object).unwrap()
    }

    #[test]
    fn a_table_has_its_own_fields_and_those_of_the_set() {
        let set = set(&json!({"approval": "Required", "retain": {"seconds": 5}}), &Value::Null);
        let tables = set.tables();
        let items = serde_json::to_value(&tables[1]).unwrap();
        let wanted = json!({
            "clusterRef": {"name": "analytics"}, "database": "shop", "target": "items", "candidate": "items__pub_1",
            "rows": {"min": 1}, "checks": [{"name": "key", "unique": ["id"]}], "approval": "Required", "retain": {"seconds": 5},
        });
        assert_eq!(items["spec"], wanted);
        assert_eq!(table_of_set(items["metadata"]["uid"].as_str().unwrap()), Some(("u", 1)));
        assert!(tables[0].spec.checks.is_empty() && tables[0].status.is_none());
    }

    // proves: A-2
    #[test]
    fn the_invocation_of_a_table_covers_the_other_tables() {
        let both = set(&json!({"invocationId": "run"}), &Value::Null);
        let alone = set(&json!({"invocationId": "run", "tables": [both.spec.tables[0]]}), &Value::Null);
        let first = |set: &PublicationSet| set.tables()[0].spec.invocation_id.clone().unwrap();
        assert_ne!(first(&both), first(&alone));
        assert_ne!(first(&alone), "run", "a ClusterPublication of the same run is another operation");
    }

    #[test]
    fn the_tables_of_a_finished_set_are_finished() {
        let finished =
            |outcome: &str| set(&json!({}), &json!({"outcome": outcome})).tables()[1].is_finished();
        assert_eq!([finished("Failed"), finished("Blocked")], [true, false]);
    }
}
