//! `spec.distributeBy` of a ClusterPublication.

use super::rules;
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// A Distributed table that says on which shard each row belongs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct DistributeBy {
    /// Name of a Distributed table over the target, in the same database. Its sharding key must be deterministic.
    #[schemars(length(min = 1, max = 200))]
    #[x_kube(validation = rules::printable("distributeBy.table"))]
    pub table: String,
}

impl DistributeBy {
    /// The rules of the schema, for a manifest that no API server has seen.
    pub(crate) fn is_valid(&self) -> bool {
        (1..=200).contains(&self.table.chars().count()) && !self.table.chars().any(char::is_control)
    }
}
