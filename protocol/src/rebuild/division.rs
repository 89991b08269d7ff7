//! Y-11, Y-13, Y-15: divides a query that groups many rows into several, each of which has all rows of its keys.
//!
//! The primary index narrows a query to its range of the sorting key, so all ranges together read a table once. What no range
//! divides is read several times, each time for a share of the keys' hashes.

use super::chunk::scaled;
use super::expression::reads;
use super::mapping::{Inserted, Mapping};
use super::side::Side;

/// Each share reads all rows of its range. Beyond this number the shares grow, and spill more to disk.
const SHARES_MAX: u64 = 8;
/// A border has at most so many elements of the sorting key.
const ELEMENTS_MAX: usize = 4;
/// The borders are chosen among about so many sampled keys.
pub(crate) const SAMPLES: u64 = 1_000;

/// The keys that one query looks at.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Keys {
    /// The query keeps these keys in memory, and the primary index finds their rows.
    OfNewRows,
    /// The query keeps only their hashes in memory, and reads the keys of all rows once.
    OfManyNewRows,
    Share {
        range: KeyRange,
        share: u64,
        shares: u64,
    },
}

/// The rows that are not below `from`, and are below `until`. So neighbouring ranges leave no row between them.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct KeyRange {
    /// These are the first elements of the sorting key, as SQL.
    pub elements: Vec<String>,
    pub from: Option<Border>,
    pub until: Option<Border>,
}

/// The values of the first elements of a sorting key. Each is its text in hexadecimal digits.
pub type Border = Vec<String>;

impl Keys {
    pub fn all() -> Self {
        Self::first_of(1)
    }

    /// The first of so many shares of all keys.
    pub(crate) fn first_of(shares: u64) -> Self {
        Self::Share { range: KeyRange::default(), share: 0, shares }
    }

    pub fn is_share(&self) -> bool {
        matches!(self, Self::Share { .. })
    }

    /// It is `None` if the query reads all rows.
    pub fn range(&self) -> Option<&KeyRange> {
        match self {
            Self::Share { range, .. } if range.from.is_some() || range.until.is_some() => Some(range),
            _ => None,
        }
    }
}

/// Rows that have to be grouped by a key.
#[derive(Debug, Clone)]
pub(crate) struct Grouping {
    /// The rows of a group agree in these first elements of the sorting key.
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

/// The first elements of a table's sorting key, as far as rows that agree in `key` agree in them.
pub(crate) fn leading_elements(table: &Side, key: &[String]) -> Vec<String> {
    let is_shared = |it: &&String| !it.ends_with(" DESC") && table.follows_from(it, key);
    table.sorting_key.iter().take(ELEMENTS_MAX).take_while(is_shared).cloned().collect()
}

/// The same for the target, as far as the candidate has their columns unchanged. `key` is over the target's columns.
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

/// The same, as far as the candidate's sorting key begins with them too. A range of these narrows both tables.
pub(crate) fn common_elements(mapping: &Mapping, key: &[String]) -> Vec<String> {
    let both = unchanged_elements(mapping, key).into_iter().zip(&mapping.new.sorting_key);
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
