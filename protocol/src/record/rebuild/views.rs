//! What the record stores of a change to a materialized view, so that any process can finish it without the object (Y-22, Y-23).

use super::Creation;
use crate::observation::parts::Parts;
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use serde::{Deserialize, Serialize};

/// The query that a view is to get, as its author has written it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WantedQuery {
    /// The view's name, with or without its database. It is not needed if only one view writes to the target.
    pub view: Option<String>,
    pub query: String,
}

/// A view that gets another query at the switch.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct QueryChange {
    pub(crate) view: TableName,
    /// As the servers print it.
    pub(crate) old: String,
    /// As a server has parsed it, with the database of each table.
    pub(crate) new: String,
}

/// A view without `TO` gets the target as a table of its own.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Conversion {
    pub(crate) view: TableName,
    /// The target, which is created like the inner table.
    pub(crate) table: Creation,
    /// The inner table of each replica group, once the target has its parts. From then on there is no way back.
    pub(crate) linked: Option<Vec<Linked>>,
}

/// The state in which the parts of an inner table were linked.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Linked {
    version: Digest,
    /// The version misses a dropped part between two others, which raises this number.
    gaps: u64,
}

impl Linked {
    pub(crate) fn of(parts: &Parts) -> Self {
        Self { version: parts.version(false), gaps: parts.gaps().iter().sum() }
    }

    /// Whether only merges have happened since.
    pub(crate) fn holds_for(&self, parts: &Parts) -> bool {
        let now = Self::of(parts);
        !parts.mutating && now.version == self.version && now.gaps <= self.gaps
    }
}
