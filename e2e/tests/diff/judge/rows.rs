//! The rows that FINAL must give on each side, and how they differ.

use crate::types::Kind;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use std::collections::{BTreeMap, BTreeSet};

/// Each day is in a month of its own.
pub const DAYS: [&str; 3] = ["2026-01-31", "2026-02-01", "2026-03-15"];

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Row {
    pub id: u64,
    /// This is an index into `DAYS`.
    pub day: usize,
    /// It is at least 3, so that it can be stored as a sum.
    pub hits: u64,
    /// Each is an index into the values of its kind.
    pub values: Vec<usize>,
}

impl Row {
    pub fn draw(rng: &mut StdRng, id: u64, kinds: &[&Kind]) -> Self {
        let values = kinds.iter().map(|kind| rng.random_range(0..kind.values.len())).collect();
        Self { id, day: rng.random_range(0..DAYS.len()), hits: rng.random_range(3..100), values }
    }

    pub fn site(&self) -> u64 {
        self.id % 5
    }

    fn changed_columns(&self, other: &Self, kinds: &[&Kind]) -> BTreeSet<String> {
        let values = self.values.iter().zip(&other.values).map(|(a, b)| a != b);
        let fixed = [("day", self.day != other.day), ("hits", self.hits != other.hits)];
        let all = super::names(kinds).zip(values).chain(fixed);
        all.filter(|(_, differs)| *differs).map(|(name, _)| name.to_owned()).collect()
    }
}

/// `may_repeat` says which side's engine keeps a row that is there twice.
pub fn draw(rng: &mut StdRng, kinds: &[&Kind], may_repeat: [bool; 2]) -> [Vec<Row>; 2] {
    let size = *[0, 2, 40, 40, 700, 700, 3000, 3000, 12_000].choose(rng).unwrap();
    let mut untouched = Vec::from_iter((0..size).map(|id| Row::draw(rng, id, kinds)));
    untouched.shuffle(rng);
    let mut sides = [Vec::new(), Vec::new()];
    let plants = *[0, 0, 1, 1, 3, 20, 150].choose(rng).unwrap();
    for number in 0..plants {
        let row = untouched.pop().unwrap_or_else(|| Row::draw(rng, size + number, kinds));
        let (side, column) = (rng.random_range(0..2), rng.random_range(0..kinds.len()));
        let mut changed = row.clone();
        match rng.random_range(0..7) {
            0 => {
                sides[side].push(row);
                continue;
            }
            1 if may_repeat[side] => sides[side].extend([row.clone(), row.clone()]),
            2 => changed = Row::draw(rng, row.id, kinds),
            3 => changed.day = (row.day + 1) % DAYS.len(),
            4 if !untouched.is_empty() => {
                // Two rows swap a value, so each column keeps its sum.
                let mut partner = untouched.pop().unwrap();
                sides[0].push(partner.clone());
                std::mem::swap(&mut partner.values[column], &mut changed.values[column]);
                sides[1].push(partner);
            }
            _ => changed.values[column] = (row.values[column] + 1) % kinds[column].values.len(),
        }
        sides[0].push(row);
        sides[1].push(changed);
    }
    if may_repeat == [true, true] {
        untouched.extend_from_within(..untouched.len() / 10);
    }
    sides.iter_mut().for_each(|rows| rows.extend(untouched.iter().cloned()));
    sides
}

/// A row is given by its `id` and `hits`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Difference {
    pub left: Option<(u64, u64)>,
    pub right: Option<(u64, u64)>,
    pub columns: BTreeSet<String>,
}

/// They are sorted, and a row that differs twice is there twice.
pub fn differences(sides: &[Vec<Row>; 2], kinds: &[&Kind], is_paired: bool) -> Vec<Difference> {
    let mut surplus = BTreeMap::<&Row, isize>::new();
    for (rows, sign) in sides.iter().zip([1, -1]) {
        rows.iter().for_each(|row| *surplus.entry(row).or_default() += sign);
    }
    let mut by_id = BTreeMap::<u64, [Vec<&Row>; 2]>::new();
    for (row, count) in surplus {
        by_id.entry(row.id).or_default()[usize::from(count < 0)]
            .extend(std::iter::repeat_n(row, count.unsigned_abs()));
    }
    let difference = |left: Option<&Row>, right: Option<&Row>| Difference {
        left: left.map(|row| (row.id, row.hits)),
        right: right.map(|row| (row.id, row.hits)),
        columns: left.zip(right).map(|(left, right)| left.changed_columns(right, kinds)).unwrap_or_default(),
    };
    let mut found = Vec::new();
    for [left, right] in by_id.values() {
        if let (true, [left], [right]) = (is_paired, &left[..], &right[..]) {
            found.push(difference(Some(left), Some(right)));
        } else {
            found.extend(left.iter().map(|row| difference(Some(row), None)));
            found.extend(right.iter().map(|row| difference(None, Some(row))));
        }
    }
    found.sort();
    found
}
