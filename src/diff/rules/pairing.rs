//! Confirms the rows that the second read has found, and tells a changed row from one that only one side has.

use super::pair::Pair;
use serde::Deserialize;
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// A row of which one side had more than the other in the second read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::diff) struct Found {
    pub key: u64,
    pub row: u64,
    /// It compares the left side's number of such rows with the right side's. If they are equal, only the sums of floats differ.
    pub surplus: Ordering,
}

/// The equal rows of one side in the third read. If `found` is 0, they are instead all the other rows of the key.
#[derive(Debug, Clone, Default, Deserialize)]
pub(in crate::diff) struct Group {
    #[serde(rename = "__our_key")]
    key: u64,
    #[serde(rename = "__our_found")]
    found: u64,
    #[serde(rename = "__our_count")]
    count: u64,
    #[serde(rename = "__our_sum")]
    sum: u64,
    /// It has the hash of each exact or rounded column.
    #[serde(rename = "__our_hashes")]
    hashes: Vec<u64>,
    /// It has the sum of each rounded column, on a scale on which its allowance is 1.
    #[serde(rename = "__our_floats")]
    floats: Vec<f64>,
    /// It is a JSON array with the text of each of those columns. It is parsed only for the rows that are shown.
    #[serde(rename = "__our_values")]
    pub values: String,
}

/// The groups of one side, by key and row.
#[derive(Debug, Default)]
pub(in crate::diff) struct Groups(BTreeMap<(u64, u64), Group>);

impl Groups {
    /// Several shards may have the same group.
    pub(in crate::diff) fn add(&mut self, group: Group) {
        let Some(known) = self.0.get_mut(&(group.key, group.found)) else {
            self.0.insert((group.key, group.found), group);
            return;
        };
        known.count += group.count;
        known.sum = known.sum.wrapping_add(group.sum);
        known.floats.iter_mut().zip(group.floats).for_each(|(sum, more)| *sum += more);
    }
}

/// So many rows differ in the same way. A changed row has both sides.
#[derive(Debug)]
pub(in crate::diff) struct Difference<'a> {
    pub key: u64,
    pub rows: Pair<Option<&'a Group>>,
    pub count: u64,
    /// These are the positions of the changed columns, among the exact and rounded ones.
    pub columns: Vec<usize>,
}

pub(in crate::diff) struct Pairing<'a> {
    groups: &'a Pair<Groups>,
    /// These are the positions of the rounded columns.
    rounded: &'a [usize],
    pub differences: Vec<Difference<'a>>,
    /// The second read has found a difference that the third has not.
    pub has_vanished: bool,
}

impl<'a> Pairing<'a> {
    /// `found` is ordered by key.
    pub(in crate::diff) fn of(found: &[Found], groups: &'a Pair<Groups>, rounded: &'a [usize]) -> Self {
        let mut pairing = Self { groups, rounded, differences: Vec::new(), has_vanished: false };
        found.chunk_by(|a, b| a.key == b.key).for_each(|of_key| pairing.add_key(of_key));
        pairing
    }

    fn group(&self, key: u64, found: u64) -> Pair<Option<&'a Group>> {
        self.groups.each().map(|it| it.0.get(&(key, found)))
    }

    fn add_key(&mut self, found: &[Found]) {
        let key = found[0].key;
        let count = |group: Option<&Group>| group.map_or(0, |it| it.count);
        let mut lone = Pair::<Vec<(&Group, u64)>>::default();
        let others = self.group(key, 0);
        let mut totals = others.map(count);
        for row in found {
            let rows = self.group(key, row.row);
            let counts = rows.map(count);
            totals = totals.zip(counts).map(|(total, more)| total + more);
            match (counts.left.cmp(&counts.right), rows.left, rows.right) {
                (Ordering::Greater, Some(left), _) if row.surplus.is_gt() => {
                    lone.left.push((left, counts.left - counts.right));
                }
                (Ordering::Less, _, Some(right)) if row.surplus.is_lt() => {
                    lone.right.push((right, counts.right - counts.left));
                }
                (Ordering::Equal, Some(left), Some(right)) if row.surplus.is_eq() => {
                    self.add_changed(key, left, right, 1);
                }
                _ => self.has_vanished = true,
            }
        }
        // If not all differences were listed, the other half of a changed row is among the key's other rows.
        // It is certain only if the key has one row on each side.
        let is_unique = totals == Pair { left: 1, right: 1 } && lone.left.len() + lone.right.len() == 1;
        if is_unique {
            lone.left.extend(others.left.map(|it| (it, 1)));
            lone.right.extend(others.right.map(|it| (it, 1)));
        }
        let sums = others.map(|it| it.map(|it| (it.count, it.sum)));
        if is_unique || sums.left == sums.right {
            self.pair(key, &mut lone);
        }
        let lefts = lone.left.into_iter().map(|(row, count)| (Pair { left: Some(row), right: None }, count));
        let rights =
            lone.right.into_iter().map(|(row, count)| (Pair { left: None, right: Some(row) }, count));
        let unpaired = lefts.chain(rights).filter(|(_, count)| *count > 0);
        self.differences.extend(unpaired.map(|(rows, count)| Difference {
            key,
            rows,
            count,
            columns: Vec::new(),
        }));
    }

    /// A key need not be unique, so the most similar rows are paired first.
    fn pair(&mut self, key: u64, lone: &mut Pair<Vec<(&'a Group, u64)>>) {
        let mut pairs = Vec::new();
        for (left, (its, _)) in (0_u16..).zip(&lone.left) {
            let distance =
                |other: &Group| its.hashes.iter().zip(&other.hashes).filter(|(a, b)| a != b).count() as u32;
            pairs
                .extend((0_u16..).zip(&lone.right).map(|(right, (other, _))| (distance(other), left, right)));
        }
        pairs.sort_unstable();
        for (_, left, right) in pairs {
            let (left, right) = (&mut lone.left[usize::from(left)], &mut lone.right[usize::from(right)]);
            let count = left.1.min(right.1);
            (left.1, right.1) = (left.1 - count, right.1 - count);
            if count > 0 {
                self.add_changed(key, left.0, right.0, count);
            }
        }
    }

    /// Adds nothing if the rows differ only by rounding.
    fn add_changed(&mut self, key: u64, left: &'a Group, right: &'a Group, count: u64) {
        let differs = |at: &usize| {
            let float = self.rounded.iter().position(|it| it == at);
            let mean = |group: &Group, float: usize| {
                group.floats.get(float).map_or(0.0, |sum| sum / group.count as f64)
            };
            left.hashes.get(*at) != right.hashes.get(*at)
                || float.is_some_and(|it| (mean(left, it) - mean(right, it)).abs() > 1.0)
        };
        let columns = Vec::from_iter((0..left.hashes.len()).filter(differs));
        if !columns.is_empty() {
            self.differences.push(Difference {
                key,
                rows: Pair { left: Some(left), right: Some(right) },
                count,
                columns,
            });
        }
    }
}

/// The sum of the signs and of the signed hashes of one side's stored rows, by key. The key 0 stands for all keys that were not named.
#[derive(Debug, Default, PartialEq, Eq)]
pub(in crate::diff) struct Balances(BTreeMap<u64, (u64, u64)>);

impl Balances {
    pub(in crate::diff) const WORDS: usize = 3;

    pub(in crate::diff) fn add(&mut self, words: &[u64]) {
        let (signs, hashes) = self.of(words[0]);
        match (signs.wrapping_add(words[1]), hashes.wrapping_add(words[2])) {
            (0, 0) => self.0.remove(&words[0]),
            sums => self.0.insert(words[0], sums),
        };
    }

    pub(in crate::diff) fn of(&self, key: u64) -> (u64, u64) {
        self.0.get(&key).copied().unwrap_or_default()
    }

    /// Gives by how much the sums of the keys that were not named exceed those of `other`.
    pub(in crate::diff) fn beyond(&self, other: &Self) -> (u64, u64) {
        let ((signs, hashes), (other_signs, other_hashes)) = (self.of(0), other.of(0));
        (signs.wrapping_sub(other_signs), hashes.wrapping_sub(other_hashes))
    }
}
