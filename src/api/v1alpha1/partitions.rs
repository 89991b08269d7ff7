//! `spec.partitions` and `spec.emptyPartitions` of a ClusterPublication.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A partition id, as in the `_partition_id` column, such as `"202611"`. Quote it in YAML.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
#[schemars(inline)]
pub struct PartitionId(#[schemars(length(min = 1, max = 64), regex(pattern = "^[0-9a-z-]+$"))] pub String);
