//! U-1: a foreign key from the target to another table.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// A foreign key: every row of the target must have a row with the same key in another table. Keys with a NULL pass.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("size(self.columns) == size(self.referencedColumns)").message(
    "references: columns and referencedColumns must have the same length: name one referenced column for each column"
))]
pub struct Reference {
    /// Name of the reference in the status.
    #[schemars(length(min = 1, max = 63), regex(pattern = r"^[A-Za-z0-9][A-Za-z0-9_.-]*$"))]
    pub name: String,
    /// Columns of the target.
    #[schemars(length(min = 1, max = 8), inner(length(min = 1, max = 200)))]
    pub columns: Vec<String>,
    /// Database of the other table. Defaults to that of the target. The platform must allow this namespace to publish there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    pub database: Option<String>,
    /// The other table. On a sharded cluster this is the local table.
    #[schemars(length(min = 1, max = 200))]
    pub table: String,
    /// Columns of the other table, in the order of `columns`.
    #[schemars(length(min = 1, max = 8), inner(length(min = 1, max = 200)))]
    pub referenced_columns: Vec<String>,
    /// `false` publishes the target without a scan for orphans. The other table may still not create new ones. Defaults to `true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub validate: Option<bool>,
}
