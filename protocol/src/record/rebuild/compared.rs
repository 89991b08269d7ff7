//! Defines what the record keeps for the comparison, and of its result (Y-15).

use crate::types::canonical::Digest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What the last comparison has covered. The audit receipt has it too.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Compared {
    pub rows: u64,
    /// These expire soon, or have arrived after their partition was compared.
    pub rows_left_out: u64,
    pub columns_left_out: Vec<String>,
    /// Of the rows that are left out, these have expired by a TTL of either table, or expire soon.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub rows_expiring: u64,
    /// The rebuild was allowed to leave out, merge or recompute rows, so the two tables may give a view other results (N-10).
    #[serde(default, skip_serializing_if = "is_zero")]
    pub changes_rows: bool,
}

pub(super) fn is_zero<T: Default + PartialEq>(number: &T) -> bool {
    *number == T::default()
}

/// A number of rows, and the sum of their hashes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sum {
    pub rows: u64,
    pub hash: u64,
}

impl Sum {
    pub(crate) fn plus(self, other: Self) -> Self {
        Self { rows: self.rows.wrapping_add(other.rows), hash: self.hash.wrapping_add(other.hash) }
    }

    /// The number of rows counts only where no merge changes it.
    pub(crate) fn agrees(self, other: Self, counts_rows: bool) -> bool {
        self.hash == other.hash && (self.rows == other.rows || !counts_rows)
    }

    pub(crate) fn negated(self) -> Self {
        Self { rows: self.rows.wrapping_neg(), hash: self.hash.wrapping_neg() }
    }
}

/// The target of one group, if all of it was compared in the pause.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Contents {
    /// While its parts have this digest, the audit need not read a row.
    pub(crate) parts: Digest,
    /// Only the rows of two MergeTree tables, and exact sums, add up.
    pub(crate) sum: Option<Sum>,
    /// The sum leaves out the rows that expire before this hour of the rebuild.
    pub(crate) first_hour: u64,
    /// The `Criteria::revision` with which the sum was computed.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) revision: u32,
}

/// What the proofs of a backfill's chunks have read, added up.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Ledger {
    /// The rows of the sources that have passed through the views.
    pub(crate) fed: HourlyHashes,
    /// What these have added to the candidate.
    pub(crate) results: HourlyHashes,
}

/// A sum of hashes for each hour of the rebuild in which rows expire.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct HourlyHashes(BTreeMap<u64, u64>);

impl HourlyHashes {
    pub(crate) fn add(&mut self, hashes: impl Iterator<Item = (u64, u64)>) {
        for (hour, hash) in hashes {
            let sum = self.0.entry(hour).or_default();
            *sum = sum.wrapping_add(hash);
        }
    }

    pub(crate) fn since(&self, first_hour: u64) -> u64 {
        self.0.range(first_hour..).fold(0, |sum, (_, hash)| sum.wrapping_add(*hash))
    }
}
