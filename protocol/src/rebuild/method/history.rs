//! What a backfill compares to notice that it would lose history: rows that the target has counted, but that the source tables no
//! longer have. `backfill/history.rs` chooses these keys and totals (Y-13).

use crate::rebuild::comparison::identity::Value;
use crate::rebuild::table::side::Expiry;
use std::collections::BTreeSet;

/// Why a backfill would lose data for a key of the old table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
pub enum Loss {
    #[strum(serialize = "the source has begun to expire")]
    Expiring,
    #[strum(serialize = "keys would vanish")]
    Missing,
    #[strum(serialize = "totals would shrink")]
    Shrunk,
}

impl Loss {
    pub const ALL: [Self; 3] = [Self::Expiring, Self::Missing, Self::Shrunk];
}

/// The keys and totals by which a backfill compares the old table with the new one, to notice data that only the old table has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History {
    /// The elements of the old table's keys by which rows are grouped. An element is left out if the new table does not preserve it, or
    /// if a view computes it from an aggregate or the clock.
    pub key: Vec<Value>,
    pub totals: Vec<Total>,
    /// The new table is a SummingMergeTree, whose merges remove a row if its sums are all 0.
    pub drops_zeros: bool,
    /// The TTLs of both tables, over the target's columns.
    pub expiry: Vec<Expiry>,
    pub kept: BTreeSet<String>,
    /// The columns that are not compared, because no total over them would show lost rows.
    pub(crate) uncompared: Vec<String>,
    /// One of the totals is a sum or a count, which every lost row lowers.
    pub(crate) has_sum: bool,
}

/// An aggregate over the rows of one key that more rows do not lower, such as a count or a maximum. A lower value in the new table
/// means that rows were lost.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Total {
    pub value: Value,
    /// How far two computations over the same rows may differ, in parts per million.
    pub error: u32,
}
