//! The rollups that follow a publication.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A table that materialized views fill from a published one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RollupStatus {
    /// Database of the rollup.
    #[schemars(length(max = 256))]
    pub database: String,
    /// Name of the rollup.
    #[schemars(length(max = 256))]
    pub table: String,
    /// The table that the operator fills for it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 256))]
    pub candidate: String,
    /// Where its new rows come from: `Computed` by its views, `Restored` by a rollback, or `Unchanged` if no row changes. Absent until that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub content: Option<String>,
    /// How many partitions are replaced. Absent if the whole table is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partition_count: Option<i64>,
    /// The rows of the new table or partitions, over all shards. They include the rows that were only copied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows: Option<i64>,
}
