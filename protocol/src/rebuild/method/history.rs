//! What a backfill compares to notice that it would lose or change what the target has stored. `backfill/history.rs` chooses these
//! keys, totals and values (Y-13).

use crate::rebuild::comparison::identity::Value;
use crate::rebuild::table::side::Expiry;
use crate::types::risk::Risk;
use std::collections::BTreeSet;

/// How a key of the old table differs from what the views give.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
pub enum Difference {
    #[strum(serialize = "the source has begun to expire")]
    Expiring,
    #[strum(serialize = "keys would vanish")]
    Missing,
    #[strum(serialize = "totals would shrink")]
    Shrunk,
    /// A total would grow, or a value would change although no total shrinks.
    #[strum(serialize = "stored values would change")]
    Changed,
}

impl Difference {
    pub const ALL: [Self; 4] = [Self::Expiring, Self::Missing, Self::Shrunk, Self::Changed];

    /// The risk that allows it.
    pub(crate) fn risk(self) -> Risk {
        match self {
            Self::Expiring | Self::Missing | Self::Shrunk => Risk::LostHistory,
            Self::Changed => Risk::RecomputedValues,
        }
    }

    /// Those that no accepted risk allows.
    pub(crate) fn refused(accepted: &BTreeSet<Risk>) -> BTreeSet<Self> {
        Self::ALL.into_iter().filter(|difference| !accepted.contains(&difference.risk())).collect()
    }
}

/// The keys, totals and values by which a backfill compares the old table with the new one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History {
    /// The differences to look for.
    pub refused: BTreeSet<Difference>,
    /// The elements of the old table's keys by which rows are grouped. An element is left out if the new table does not preserve it, or
    /// if a view computes it from an aggregate or the clock.
    pub key: Vec<Value>,
    /// Numbers that more rows do not lower, such as a count or a maximum. A lower one in the new table means that rows were lost.
    pub totals: Vec<Measure>,
    /// What readers get for a key once its rows are merged. Together they cover every column that both tables store.
    pub values: Vec<Measure>,
    /// The new table is a SummingMergeTree, whose merges remove a row if its sums are all 0.
    pub drops_zeros: bool,
    /// The TTLs that leave rows out of the comparison, over the columns of the old table and of the new one.
    pub old_expiry: Vec<Expiry>,
    pub new_expiry: Vec<Expiry>,
    pub kept: BTreeSet<String>,
    /// A value can change only by further rows of the sources, or by a statement that the query log shows.
    pub(crate) follows_the_log: bool,
}

/// An aggregate over the rows of one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Measure {
    pub value: Value,
    /// How far two computations over the same rows may differ, in parts per million.
    pub error: u32,
}
