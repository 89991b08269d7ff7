//! What a backfill compares to notice that it would lose history: rows that the target has counted, but that the source tables no
//! longer have. `backfill/history.rs` chooses these keys and totals (Y-13).

use super::identity::Value;
use super::side::Expiry;
use std::collections::BTreeSet;

/// Why a key loses history. An answer has its place in `ALL` instead of a hash.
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

/// How the target is compared with the candidate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History {
    /// The target's keys, as far as the candidate keeps them apart and no view aggregates them.
    pub key: Vec<Value>,
    pub totals: Vec<Total>,
    /// A merge removes a row whose sums are all 0.
    pub drops_zeros: bool,
    /// The TTLs of both tables, over the target's columns.
    pub expiry: Vec<Expiry>,
    pub kept: BTreeSet<String>,
    /// The columns for which no total shows a loss.
    pub(crate) uncompared: Vec<String>,
    /// One of the totals is a sum or a count, which every lost row lowers.
    pub(crate) has_sum: bool,
}

/// A number over the rows of one key that further rows do not lower.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Total {
    pub value: Value,
    /// How far two computations over the same rows may differ, in parts per million.
    pub error: u32,
}
