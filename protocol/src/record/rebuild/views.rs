//! What the record stores of a change to a materialized view, so that any process can finish it without the object (Y-22, Y-23).

use super::Creation;
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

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
    /// The versions of the inner table's parts on all servers, once the target has those parts. From then on there is no way back.
    pub(crate) linked: Option<BTreeSet<Digest>>,
}
