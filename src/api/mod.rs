//! The custom resources of the operator, from which `crds/` is generated. The kinds are split by who writes them.
//!
//! `PublicationCluster` is the platform's, `ClusterPublication`, `PublicationSet`, `TableRebuild`, `PublicationPlan` and
//! `PublicationPrune` the author's, `PublicationVerdict` the adjudicator's, `PublicationApproval` the approver's.
//! Doc comments here become the descriptions in the CRDs, so they speak to those people.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::CustomResourceExt;
use publication_protocol::types::canonical::Canonical;

pub(crate) mod combinations;
mod decode;
pub(crate) mod digests;
mod lifecycle;
pub mod manifests;
pub mod reason;
mod schema;
mod set_schema;
pub(crate) mod set_tables;
pub(crate) mod size;
pub(crate) mod tracking;
#[allow(unreachable_pub, reason = "KubeSchema derives a copy of each struct in a private module")]
pub mod v1alpha1;
pub mod vocabulary;

pub(crate) use decode::{decode, is_written};
pub(crate) use lifecycle::phase_name;
pub use reason::{Reason, Word};
pub(crate) use schema::spec_schema;
pub(crate) use set_schema::set_spec_schema;
pub(crate) use set_tables::table_of_set;
pub use v1alpha1::*;
pub use vocabulary::{ConditionType, Phase, StatementResult};

/// The API group. The derive macros need it as a literal, so a test ties the two together.
pub const GROUP: &str = "clickhouse.dpone.dev";

/// The only served version.
pub const VERSION: &str = "v1alpha1";

/// Finalizer of a `ClusterPublication`: the object stays until its record is released or resolved.
pub(crate) const FINALIZER: &str = "clickhouse.dpone.dev/slot";

/// Finalizer of a `PublicationCluster`: the object stays while unresolved publications use it.
pub(crate) const IN_USE_FINALIZER: &str = "clickhouse.dpone.dev/in-use";

/// Annotation on a `PublicationCluster`: the operation ids (comma-separated) whose objects may go although
/// they are unresolved. The Keeper record stays in any case.
pub(crate) const ORPHAN_ANNOTATION: &str = "clickhouse.dpone.dev/orphan";

/// Annotation on a `PublicationCluster`: the targets (`database.table`, comma-separated) that the drift watch leaves out.
pub(crate) const IGNORE_DRIFT_ANNOTATION: &str = "clickhouse.dpone.dev/ignore-drift";

/// The names of the scratch tables of `certify` begin with this. The drift watch leaves them out.
pub(crate) const CERTIFY_PREFIX: &str = "publication_certify_";

/// Annotation on a `ClusterPublication`: the digest of the target's structure when `publish` copied it.
pub(crate) const COPIED_FROM_ANNOTATION: &str = "clickhouse.dpone.dev/copied-from";

/// Annotation on a `ClusterPublication`: the rows that the whole table will have, as `publish` counted them.
pub(crate) const TABLE_ROWS_ANNOTATION: &str = "clickhouse.dpone.dev/table-rows";

/// The candidates of `import` have this in their names.
pub(crate) const IMPORT_INFIX: &str = "__pub_import_";

/// `import` puts this on a publication. It is a digest of the source table's last writes.
pub(crate) const IMPORTED_FROM_ANNOTATION: &str = "clickhouse.dpone.dev/imported-from";

/// Annotation on a `ClusterPublication`: a new value asks for a reconcile now, and for one retry of a failed DROP.
/// `status.lastHandledRequestedAt` acknowledges it.
pub(crate) const REQUESTED_AT_ANNOTATION: &str = "clickhouse.dpone.dev/requestedAt";

/// Label on an object that was requested from SQL: the name of the request table.
pub(crate) const REQUEST_TABLE_LABEL: &str = "clickhouse.dpone.dev/request-table";

/// Label on such an object: its request was withdrawn, so it fails unless its statement was sent.
pub(crate) const WITHDRAWN_LABEL: &str = "clickhouse.dpone.dev/withdrawn";

/// The CRDs as they are installed; use these rather than `T::crd()`.
pub fn crds() -> Result<Vec<CustomResourceDefinition>, serde_json::Error> {
    [
        PublicationCluster::crd(),
        ClusterPublication::crd(),
        PublicationVerdict::crd(),
        PublicationApproval::crd(),
        set_schema::crd()?,
        TablePlacement::crd(),
        PublicationPlan::crd(),
        PublicationPrune::crd(),
        TableRebuild::crd(),
    ]
    .into_iter()
    .map(as_installed)
    .collect()
}

/// The condition that has one target's share of `RepairBlocked`. A type cannot have every character of a table's name.
pub(crate) fn repair_blocked(database: &str, table: &str) -> String {
    let digest = Canonical::new("condition/v1").text(database).text(table).digest().to_string();
    format!("{}.{digest:.12}", ConditionType::RepairBlocked.as_str())
}

/// Whether a condition is true.
pub fn is_true(conditions: &[Condition], kind: ConditionType) -> bool {
    conditions.iter().any(|c| c.type_ == kind.as_str() && c.status == "True")
}

fn as_installed(crd: CustomResourceDefinition) -> Result<CustomResourceDefinition, serde_json::Error> {
    let mut value = serde_json::to_value(crd)?;
    strip_nullable(&mut value);
    let status = value.pointer_mut("/spec/versions/0/schema/openAPIV3Schema/properties/status");
    if let Some(status) = status.filter(|it| it["properties"]["observedGeneration"].is_object()) {
        status["default"] = decode::unseen_status();
    }
    serde_json::from_value(value)
}

/// An optional field is absent or has a value. Without `nullable` the API server drops an explicit null
/// and applies the default, so no CEL rule and no reader ever meets one.
fn strip_nullable(value: &mut serde_json::Value) {
    match value {
        serde_json::Value::Object(map) => {
            if map.get("nullable").is_some_and(serde_json::Value::is_boolean) {
                map.remove("nullable");
            }
            map.values_mut().for_each(strip_nullable);
        }
        serde_json::Value::Array(items) => items.iter_mut().for_each(strip_nullable),
        _ => {}
    }
}
