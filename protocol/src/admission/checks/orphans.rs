//! U-1, U-2: the scan for rows without a parent.

use super::Source;

/// The values that one table has in the columns of a reference.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Keys {
    /// The table.
    pub source: Source,
    /// In the order of the reference.
    pub columns: Vec<String>,
    /// The cluster whose shards have the rows. None if every server has them all.
    pub cluster: Option<String>,
    /// T-1: partitions that are about to be replaced, and do not count.
    pub without_partitions: Vec<String>,
}

/// Counts the child's rows whose key has no NULL, and is missing in the parent.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Orphans {
    /// The child as it will be.
    pub child: Vec<Keys>,
    /// The parent as it will be.
    pub parent: Vec<Keys>,
    /// The parent as it is. If given, only the rows that have a parent now count.
    pub before: Option<Keys>,
    /// By column: the tables have different integer types there.
    pub widen: Vec<bool>,
}
