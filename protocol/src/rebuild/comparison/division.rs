//! Splits a GROUP BY over many rows into several smaller queries, so that all rows of a key are in the same query (Y-11, Y-13, Y-15).
//!
//! Each query gets a range of the sorting key, which the primary index finds, so all queries together read the table once. A range that
//! is still too large is read several times, each time for a *share* of the keys, chosen by their hash.

use crate::rebuild::candidate::mapping::{Inserted, Mapping};
use crate::rebuild::chunks::chunk::scaled;
use crate::rebuild::table::expression::reads;
use crate::rebuild::table::side::Side;

/// A key range is split by hash into at most this many queries, because each of them reads the whole range. Beyond that, each query
/// groups more rows and spills more to disk.
const SHARES_MAX: u64 = 8;
/// The bounds of a key range use at most this many leading elements of the sorting key.
const ELEMENTS_MAX: usize = 4;
/// The bounds of the key ranges are chosen from a sample of about this many keys.
pub(crate) const SAMPLES: u64 = 1_000;

/// The subset of a table's keys that one query checks, when a large check is split into several queries.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Keys {
    /// The keys of the rows that are about to be copied. The query keeps them in memory, and the primary index finds the other rows
    /// with these keys.
    OfNewRows,
    /// The keys of the rows that are about to be copied, if they are too many for memory. The query keeps only their hashes, and reads
    /// the keys of all rows once.
    OfManyNewRows,
    Share {
        range: KeyRange,
        share: u64,
        shares: u64,
    },
}

/// A range of the sorting key that includes `from` and excludes `until`, so neighbouring ranges leave no row between them.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyRange {
    /// The leading elements of the sorting key to which the bounds apply, as SQL.
    pub elements: Vec<String>,
    pub from: Option<Border>,
    pub until: Option<Border>,
}

/// One bound of a key range: a value for each leading element of the sorting key. Each value is converted to text and encoded in
/// hexadecimal.
pub type Border = Vec<String>;

impl Keys {
    pub fn all() -> Self {
        Self::first_of(1)
    }

    /// Splits all keys by hash into `shares` sets, and gives the first set.
    pub(crate) fn first_of(shares: u64) -> Self {
        Self::Share { range: KeyRange::default(), share: 0, shares }
    }

    pub fn is_share(&self) -> bool {
        matches!(self, Self::Share { .. })
    }

    /// Gives the range of the sorting key to which the query is limited, or `None` if it has no such limit.
    pub fn range(&self) -> Option<&KeyRange> {
        match self {
            Self::Share { range, .. } if range.from.is_some() || range.until.is_some() => Some(range),
            _ => None,
        }
    }
}

/// The size of a GROUP BY that may have to be split into several queries.
#[derive(Debug, Clone)]
pub(crate) struct Grouping {
    /// The leading elements of the sorting key in which all rows of a group agree. A split by their ranges keeps each group whole.
    pub(crate) elements: Vec<String>,
    pub(crate) rows: u64,
    /// One query should group about so many rows at most.
    pub(crate) rows_max: u64,
}

impl Grouping {
    pub(crate) fn needs_borders(&self) -> bool {
        self.rows > self.rows_max && !self.elements.is_empty()
    }

    /// Gives the keys of each query. `sample` has the keys of evenly spaced rows, in their order, and may be empty.
    pub(crate) fn divide(&self, sample: &[Border]) -> Vec<Keys> {
        let rows_of = |samples: usize| scaled(self.rows, samples as u64, sample.len() as u64);
        let mut range = KeyRange { elements: self.elements.clone(), from: None, until: None };
        let (mut all, mut taken) = (Vec::new(), 0);
        for equal in sample.chunk_by(Border::eq) {
            if taken > 0 && rows_of(taken + equal.len()) > self.rows_max {
                range.until = Some(equal[0].clone());
                all.extend(self.shares(&range, rows_of(taken)));
                range.from = range.until.take();
                taken = 0;
            }
            taken += equal.len();
        }
        all.extend(self.shares(&range, if sample.is_empty() { self.rows } else { rows_of(taken) }));
        all
    }

    fn shares(&self, range: &KeyRange, rows: u64) -> Vec<Keys> {
        let shares = rows.div_ceil(self.rows_max.max(1)).clamp(1, SHARES_MAX);
        (0..shares).map(|share| Keys::Share { range: range.clone(), share, shares }).collect()
    }
}

/// Gives the leading elements of the table's sorting key that are equal for all rows with the same `key`.
pub(crate) fn leading_elements(table: &Side, key: &[String]) -> Vec<String> {
    let is_shared = |it: &&String| table.follows_from(it, key);
    table.ascending_key().iter().take(ELEMENTS_MAX).take_while(is_shared).cloned().collect()
}

/// Like [`leading_elements`] for the old table, but stops at the first element whose columns the new table does not store unchanged.
/// `key` is over the old table's columns.
pub(crate) fn unchanged_elements(mapping: &Mapping, key: &[String]) -> Vec<String> {
    let is_unchanged = |element: &String| {
        let mut columns = reads(element, &mapping.old.columns).into_iter();
        columns.all(|it| mapping.inserted(&it.name).is_some_and(is_stored_unchanged))
    };
    leading_elements(&mapping.old, key).into_iter().take_while(is_unchanged).collect()
}

fn is_stored_unchanged(inserted: &Inserted) -> bool {
    inserted.is_unchanged() && inserted.column.is_stored()
}

/// Like [`unchanged_elements`], but only as far as the new table's sorting key begins with the same elements. The primary indexes of
/// both tables can find a range of these.
pub(crate) fn common_elements(mapping: &Mapping, key: &[String]) -> Vec<String> {
    let both = unchanged_elements(mapping, key).into_iter().zip(mapping.new.ascending_key());
    both.take_while(|(old, new)| old == *new).map(|(old, _)| old).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn divided(rows: u64, sample: &str) -> Vec<String> {
        let sample = Vec::from_iter(sample.chars().map(|it| vec![it.to_string()]));
        let all = Grouping { elements: vec!["k".into()], rows, rows_max: 20 }.divide(&sample);
        let text = |border: Option<Border>| border.unwrap_or_default().concat();
        let first_shares = all.into_iter().filter_map(|keys| match keys {
            Keys::Share { range, share: 0, shares } => {
                Some(format!("{}..{} in {shares}", text(range.from), text(range.until)))
            }
            _ => None,
        });
        first_shares.collect()
    }

    // proves: Y-11
    #[test]
    fn ranges_leave_no_gap_and_only_a_frequent_key_is_read_several_times() {
        assert_eq!(divided(60, "abcdef"), ["..c in 1", "c..e in 1", "e.. in 1"]);
        assert_eq!(divided(90, "abbbbbbcd"), ["..b in 1", "b..c in 3", "c.. in 1"]);
        assert_eq!(divided(9_000, "aaa"), [".. in 8"]);
        assert_eq!(divided(50, ""), [".. in 3"]);
        assert_eq!(divided(0, ""), [".. in 1"]);
    }
}
