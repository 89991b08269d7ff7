//! The statements that a rebuild sends.

use super::queries::{Deletion, Effort};
use super::rollups::Filling;
use crate::rebuild::chunks::chunk::Chunk;
use crate::rebuild::method::Method;
use crate::rebuild::rollup::Scope;
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::types::identity::ServerUuid;

/// What a statement does to the rows of the candidate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    Copy {
        chunk: Chunk,
        effort: Effort,
    },
    Delete(Deletion),
    /// A lightweight DELETE, which rewrites no column.
    Mask(Deletion),
}

/// One statement, which a verified write of the rebuild's record has allowed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Order {
    pub server: ServerUuid,
    pub query_id: String,
    pub statement: Statement,
    /// No byte of it may leave after this time, by the monotonic clock.
    pub by_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Statement {
    /// Sets the mark's setting to a value.
    Set {
        table: TableName,
        mark: Mark,
        value: String,
    },
    /// Resets the settings of these marks.
    Reset {
        table: TableName,
        marks: Vec<Mark>,
    },
    /// It has no effect if it starts after `until_seconds`, by its server's clock.
    Rows {
        method: Box<Method>,
        change: Change,
        until_seconds: u64,
    },
    /// Inserts into the candidate of a rollup (Z-3).
    Fill {
        scope: Box<Scope>,
        candidate: TableName,
        rows: Filling,
    },
    /// It acts on one replica (Y-19).
    Move {
        table: TableName,
        partition: String,
        volume: String,
    },
    /// Has a replicated table choose a merge now. On 24.8 it does so even while merges are held (Y-2).
    Merge(TableName),
    /// Sends what this Distributed table has queued.
    Flush(TableName),
    /// Replaces a workload. The text is what follows `CREATE WORKLOAD` (Y-17).
    Workload(String),
    /// Stops the statement with this query id.
    Kill(String),
    /// Does nothing if the table exists (Y-16).
    Create(NewTable),
    Drop(TableName),
    /// It can be repeated, and acts on one replica (Y-22).
    ModifyQuery {
        view: TableName,
        query: String,
    },
    /// Replaces these partitions by those of another table, or else drops them (Y-23).
    Link {
        table: TableName,
        from: Option<TableName>,
        partitions: Vec<String>,
    },
    /// Exchanges the names of two views (Y-23).
    Exchange(TableName, TableName),
    Rename {
        from: TableName,
        to: TableName,
    },
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NewTable {
    pub name: TableName,
    /// It is a materialized view.
    pub is_view: bool,
    /// A Replicated database chooses it.
    pub uuid: Option<String>,
    /// What follows the name.
    pub definition: String,
    /// A column without a time zone gets the one that this table has.
    pub target: TableName,
    pub flattens_nested: bool,
    /// Experimental types and indexes are then allowed only if the user's profile says so.
    pub has_new_elements: bool,
    /// The same holds for a TTL that the server calls suspicious.
    pub has_new_ttl: bool,
}
