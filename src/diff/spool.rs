//! Keeps the hashes of the second read in temporary files, so that the command's memory does not grow with them.

use super::rules::buckets::{FOUND_MAX, Hashed, Total};
use super::rules::pair::Pair;
use super::rules::pairing::Found;
use std::collections::{BinaryHeap, HashMap};
use std::fs::File;
use std::io::{BufRead, BufReader, BufWriter, Read, Result, Seek, Write};

/// The hashes of one file are compared in memory, where this many take 41 MiB.
const ROWS_PER_FILE: u64 = 900_000;
/// A record has the three words of a hashed row, and one byte for its side.
const RECORD_BYTES: usize = 25;

/// All rows with one hash are in one file. The files have no names, so they end with the process.
pub(super) struct Spool {
    files: Vec<BufWriter<File>>,
    pub totals: Pair<Total>,
}

/// What the second read has found.
pub(super) struct Listing {
    /// They are ordered by key.
    pub found: Vec<Found>,
    /// There were more than [`FOUND_MAX`].
    pub is_partial: bool,
}

/// The left side's rows with one hash, less the right side's.
struct Surplus {
    key: u64,
    rows: i64,
    floats: f64,
    /// The left side has such a row, so a further one on the right is a duplicate and not a new row.
    is_old: bool,
}

impl Spool {
    pub(super) fn for_rows(rows: u64) -> Result<Self> {
        let files = (0..=rows / ROWS_PER_FILE).map(|_| tempfile::tempfile().map(BufWriter::new));
        Ok(Self { files: files.collect::<Result<_>>()?, totals: Pair::default() })
    }

    pub(super) fn add(&mut self, is_left: bool, row: Hashed) -> Result<()> {
        if is_left { &mut self.totals.left } else { &mut self.totals.right }.add(row.total());
        // The low bits are the bucket's.
        let at = (row.row >> 32) as usize % self.files.len();
        self.files[at]
            .write_all([row.row, row.key, row.floats.to_bits()].map(u64::to_le_bytes).as_flattened())?;
        self.files[at].write_all(&[u8::from(is_left)])
    }

    pub(super) fn compare(self, allows_new_rows: bool) -> Result<Listing> {
        // A map that grows needs half as much again for a moment.
        let rows = (self.totals.left.rows + self.totals.right.rows).min(ROWS_PER_FILE);
        let mut all = HashMap::<u64, Surplus>::with_capacity(rows as usize);
        let (mut lowest, mut is_partial) = (BinaryHeap::new(), false);
        for file in self.files {
            let mut file = BufReader::new(file.into_inner()?);
            file.rewind()?;
            while !file.fill_buf()?.is_empty() {
                let mut record = [0; RECORD_BYTES];
                file.read_exact(&mut record)?;
                let (words, side) = record.as_chunks();
                let row = Hashed::of(&[words[0], words[1], words[2]].map(u64::from_le_bytes));
                let sign: i8 = if side == [1] { 1 } else { -1 };
                let surplus = all.entry(row.row).or_insert(Surplus {
                    key: row.key,
                    rows: 0,
                    floats: 0.0,
                    is_old: false,
                });
                surplus.is_old |= sign > 0;
                surplus.rows += i64::from(sign);
                surplus.floats += f64::from(sign) * row.floats;
            }
            for (row, Surplus { key, rows, floats, is_old }) in all.drain() {
                if (rows != 0 || floats.abs() > 1.0) && (is_old || !allows_new_rows) {
                    lowest.push(Found { key, row, surplus: rows.cmp(&0) });
                    is_partial |= lowest.len() > FOUND_MAX && lowest.pop().is_some();
                }
            }
        }
        Ok(Listing { found: lowest.into_sorted_vec(), is_partial })
    }
}
