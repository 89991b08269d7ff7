//! Y-12, Y-14: what the record of a backfill or of a rebalance has besides.

use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Backfilling {
    /// A view's place here is its number in the ids of partitions.
    pub(crate) routes: Vec<Route>,
    /// Of the views' queries, and of the sources' definitions and replica groups.
    pub(crate) design: Digest,
    /// The partitions of the target that are copied as they are.
    pub(crate) kept: BTreeSet<String>,
    /// The UUIDs of the tables that this rebuild has marked. A source may have the mark of another rebuild.
    pub(crate) marked: BTreeSet<String>,
    /// The UUIDs of the sources on all servers. Release 0.1.3 has stored none.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) source_uuids: BTreeSet<String>,
    /// As in the record, but for the sources.
    pub(crate) hidden_changes: u64,
}

/// A materialized view that writes to the target.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Route {
    pub(crate) view: TableName,
    pub(crate) source: TableName,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Rebalancing {
    /// Of the sharding key, and of each shard's remainders.
    pub(crate) design: Digest,
    /// By the wall clock: when no server had switched yet, and when all had.
    pub(crate) unswitched_ms: u64,
    pub(crate) switched_ms: Option<u64>,
}
