//! Keeping a replaced table, and restoring it.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The longest retention: 365 days.
pub(crate) const RETAIN_SECONDS_MAX: i64 = 31_536_000;

/// How long the operator keeps the table that a publication replaces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Retain {
    /// Seconds from the publication until the old table is dropped. With 0 it is dropped at once.
    #[schemars(range(min = 0, max = 31_536_000))]
    pub seconds: i64,
}

impl Retain {
    pub(crate) fn of(time: std::time::Duration) -> Self {
        Self { seconds: time.as_secs().cast_signed() }
    }
}

/// Which retained table a rollback publishes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Restore {
    /// `status.operationId` of the publication that replaced the table.
    #[schemars(length(min = 64, max = 64), regex(pattern = "^[0-9a-f]{64}$"))]
    pub operation_id: String,
}

/// A replaced table that a rollback can restore.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RetainedStatus {
    /// The operation that replaced the table. A rollback names it in `restore.operationId`.
    #[schemars(length(max = 128))]
    pub operation_id: String,
    /// Name of the table.
    #[schemars(length(max = 256))]
    pub table: String,
    /// UUID of the table on the first replica that has it.
    #[schemars(length(max = 64))]
    pub uuid: String,
    /// When the operator drops the table at the latest, unless it has late writes.
    pub until: Time,
    /// Somebody wrote to the table while it was replaced, so only a person drops it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_late_writes: bool,
    /// The views that filled it have got other queries since, so `rebuild --undo` takes the place of a rollback.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub views_changed: bool,
    /// Set if the table holds only some partitions of the target: how many.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partition_count: Option<i64>,
    /// Their ids, which a rollback must list. A long list is left out: `history --live` reads it from Keeper.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256))]
    pub partitions: Vec<super::PartitionId>,
}
