//! Y: the decisions of a rebuild that need no port: how the rows are copied and compared, who writes, and what is left.
#![allow(missing_docs)]

pub(crate) mod ledger;
pub(crate) mod method;
pub(crate) mod writers;

/// What a rebuild refuses unless its spec accepts it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
pub enum Risk {
    /// A writer gets no error for an insert that the pause refuses.
    LostInserts,
    /// A writer gets an error for an insert of which a part was stored.
    RepeatedInserts,
    /// A ReplacingMergeTree keeps one row of those that a MergeTree had for a key.
    Deduplication,
}
