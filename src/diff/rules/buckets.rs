//! Adds up the hashes of the rows in each bucket, and chooses the buckets whose rows are listed.

use super::pair::Pair;
use std::collections::BTreeSet;

/// At most this many differing rows are examined. A changed row is one on each side.
pub(in crate::diff) const FOUND_MAX: usize = 2_000;
/// The second read lists at most this many rows of both sides together.
pub(in crate::diff) const LISTED_MAX: u64 = 200_000_000;

/// What some rows add up to.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(in crate::diff) struct Total {
    pub rows: u64,
    pub hashes: u64,
    /// Two of these are equal if they differ by at most 1.
    pub floats: f64,
}

impl Total {
    pub(in crate::diff) fn add(&mut self, other: Self) {
        self.rows += other.rows;
        self.hashes = self.hashes.wrapping_add(other.hashes);
        self.floats += other.floats;
    }

    pub(in crate::diff) fn agrees_with(&self, other: &Self) -> bool {
        self.rows == other.rows && self.hashes == other.hashes && (self.floats - other.floats).abs() <= 1.0
    }
}

/// One row of the second read.
#[derive(Debug, Clone, Copy)]
pub(in crate::diff) struct Hashed {
    pub row: u64,
    pub key: u64,
    pub floats: f64,
}

impl Hashed {
    pub(in crate::diff) const WORDS: usize = 3;

    pub(in crate::diff) fn of(words: &[u64]) -> Self {
        Self { row: words[0], key: words[1], floats: f64::from_bits(words[2]) }
    }

    pub(in crate::diff) fn total(self) -> Total {
        Total { rows: 1, hashes: self.row, floats: self.floats }
    }
}

/// The answer of one side to the first read.
#[derive(Debug)]
pub(in crate::diff) struct Buckets {
    totals: Vec<Total>,
    /// These rows are left out, because both TTLs expire them.
    pub expiring: u64,
    /// Each column that is `Way::Unsure` has a sum of its own.
    pub unsure: Vec<u64>,
    /// These servers have given rows.
    pub servers: BTreeSet<u64>,
}

impl Buckets {
    const FIXED_WORDS: usize = 6;

    pub(in crate::diff) fn new(unsure_columns: usize) -> Self {
        let totals = vec![Total::default(); 1 << u16::BITS];
        Self { totals, expiring: 0, unsure: vec![0; unsure_columns], servers: BTreeSet::new() }
    }

    pub(in crate::diff) fn words(&self) -> usize {
        Self::FIXED_WORDS + self.unsure.len()
    }

    /// Takes one bucket of one server.
    pub(in crate::diff) fn add(&mut self, words: &[u64]) {
        let [server, bucket, rows, expiring, hashes, floats, ref unsure @ ..] = *words else { return };
        self.servers.insert(server);
        self.expiring += expiring;
        let total = Total { rows: rows.saturating_sub(expiring), hashes, floats: f64::from_bits(floats) };
        self.totals[usize::from(bucket as u16)].add(total);
        for (sum, more) in self.unsure.iter_mut().zip(unsure) {
            *sum = sum.wrapping_add(*more);
        }
    }

    pub(in crate::diff) fn rows(&self) -> u64 {
        self.totals.iter().map(|it| it.rows).sum()
    }

    pub(in crate::diff) fn total(&self, buckets: &[u16]) -> Total {
        let mut total = Total::default();
        buckets.iter().for_each(|it| total.add(self.totals[usize::from(*it)]));
        total
    }
}

/// The buckets that differ, as far as the limits let their rows be listed.
#[derive(Debug, Default, PartialEq, Eq)]
pub(in crate::diff) struct Selection {
    pub buckets: Vec<u16>,
    /// It is the number of their rows on both sides.
    pub rows: u64,
    /// Further buckets differ.
    pub is_partial: bool,
}

impl Selection {
    pub(in crate::diff) fn of(sides: &Pair<Buckets>, allows_new_rows: bool) -> Self {
        let totals = |bucket: u16| sides.each().map(|it| it.totals[usize::from(bucket)]);
        let mut differing = Vec::from_iter(
            (0..=u16::MAX).map(|it| (it, totals(it))).filter(|(_, it)| !it.left.agrees_with(&it.right)),
        );
        let mut selection = Self::default();
        let mut buckets_max = FOUND_MAX;
        if allows_new_rows {
            // Only all buckets can show that every row is there. If they are too many, those that surely lack one are still worth a look.
            differing.retain(|(_, it)| it.left.rows > 0);
            buckets_max = usize::MAX;
            if differing.iter().map(|(_, it)| it.left.rows + it.right.rows).sum::<u64>() > LISTED_MAX {
                differing.retain(|(_, it)| it.left.rows >= it.right.rows);
                (selection.is_partial, buckets_max) = (true, FOUND_MAX);
            }
        }
        for (bucket, Pair { left, right }) in differing {
            if selection.buckets.len() < buckets_max && selection.rows + left.rows + right.rows <= LISTED_MAX
            {
                selection.buckets.push(bucket);
                selection.rows += left.rows + right.rows;
            } else {
                selection.is_partial = true;
            }
        }
        selection
    }

    pub(in crate::diff) fn is_empty(&self) -> bool {
        self.buckets.is_empty() && !self.is_partial
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each bucket has 300,000 rows, as in a table of 20 billion. The right side has `more` further rows in the first `differing` ones.
    fn selected(differing: u64, more: u64, allows_new_rows: bool) -> (usize, bool) {
        let sides = Pair { left: 0, right: 1 }.map(|side| {
            let mut buckets = Buckets::new(0);
            for bucket in 0..1 << 16 {
                let differs = side * u64::from(bucket < differing);
                buckets.add(&[1, bucket, 300_000 + differs * more, 0, differs, 0]);
            }
            buckets
        });
        let selection = Selection::of(&sides, allows_new_rows);
        assert!(selection.rows <= LISTED_MAX);
        (selection.buckets.len(), selection.is_partial)
    }

    #[test]
    fn the_rows_that_are_listed_are_limited_whatever_differs() {
        assert_eq!(selected(0, 0, false), (0, false));
        assert_eq!(selected(20, 0, false), (20, false));
        assert_eq!(selected(1 << 16, 0, false), (333, true));
        assert_eq!(selected(20, 1, true), (20, false));
        assert_eq!(selected(1 << 16, 1, true), (0, true), "no listing could show that all rows are there");
        assert_eq!(selected(1 << 16, 0, true), (333, true));
    }
}
