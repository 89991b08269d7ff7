//! The row count and the sum of the row hashes of each part of one table. A part is read once, so the pause reads only new ones.

use crate::driver::rebuild::failure::Failure;
use crate::driver::rebuild::port::{Comparison, Effort, Reading, RebuildPort};
use crate::driver::rebuild::reader::Reader;
use crate::observation::parts::{Part, Parts};
use crate::observation::rebuild::Table;
use crate::rebuild::chunk::{Size, scaled};
use crate::record::rebuild::Sum;
use crate::types::canonical::Digest;
use std::collections::BTreeMap;
use std::ops::Range;

/// What one statement reads at most.
const SIZE_MAX: Size = Size { rows: 32 << 20, bytes: 2 << 30 };
const PARTS_MAX: usize = 500;
/// A throttled statement takes about this long.
const THROTTLED_SECONDS: u64 = 10;
/// After this time the copy gets its next round.
const TURN_MS: u64 = 2_000;

#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct PartSums {
    /// The key is the digest of a part's contents.
    parts: BTreeMap<Digest, Summed>,
    /// How often a part has changed while its slices were read. Larger slices get through between two changes.
    lost_slices: u32,
}

/// One part, as far as it is read.
#[derive(Debug, Clone, Default)]
struct Summed {
    offset: u64,
    /// Only some of its rows are read.
    is_sliced: bool,
    sums: Vec<HourlySum>,
    /// A query has not seen all its rows under this name.
    missed_as: Option<String>,
}

/// The rows of a part that come from one partition of the target, and expire in one hour.
#[derive(Debug, Clone)]
pub(in crate::driver::rebuild) struct HourlySum {
    pub(super) partition: String,
    pub(super) hour: u64,
    pub(super) sum: Sum,
}

/// How far a turn of reading has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::driver::rebuild) enum Batch {
    /// It has asked for all parts that were left. A merge may have taken some of them away.
    Last,
    More,
    /// A part is still there, and the `rebuildUser` does not see all its rows.
    Hidden,
}

impl PartSums {
    /// Reads the parts that are not read yet for a while, and large ones in slices.
    pub(in crate::driver::rebuild) async fn read(
        &mut self,
        reader: &Reader<'_, impl RebuildPort>,
        table: &Table,
        started_seconds: u64,
        max_rows: Option<u64>,
        effort: Effort,
    ) -> Result<Batch, Failure> {
        let (all, until_ms) = (&table.parts, reader.port.now().boot_ms + TURN_MS);
        let mut gone = std::mem::take(&mut self.parts);
        self.parts = all.list.iter().filter_map(|part| gone.remove_entry(&all.digest_of(part))).collect();
        self.lost_slices += u32::from(gone.values().any(|it| it.is_sliced));
        let limit = self.limit(max_rows, effort);
        let mut unread = self.unread(all);
        while let Some(&(first, offset)) = unread.first() {
            if reader.port.now().boot_ms > until_ms {
                return Ok(Batch::More);
            }
            let end = first.rows.min(offset.saturating_add(limit.rows_like(first).max(1)));
            let slice = (offset > 0 || end < first.rows).then_some(offset..end);
            let batch = if slice.is_some() { vec![first] } else { whole_parts(&unread, limit) };
            let query = Comparison::Parts {
                of_candidate: table.name == reader.method.mapping.new.name,
                names: batch.iter().map(|part| part.name.clone()).collect(),
                offsets: slice.clone(),
                started_seconds,
            };
            let found = reader.compare(query, effort).await?;
            unread.drain(..batch.len());
            for part in batch {
                let summed = self.parts.entry(all.digest_of(part)).or_default();
                if summed.take_in(part, slice.clone().unwrap_or(0..part.rows), &found) {
                    unread.splice(..0, summed.is_sliced.then_some((part, end)));
                } else if summed.missed_as.replace(part.name.clone()).as_ref() == Some(&part.name) {
                    return Ok(Batch::Hidden);
                }
            }
        }
        self.lost_slices = 0;
        Ok(Batch::Last)
    }

    fn limit(&self, max_rows: Option<u64>, effort: Effort) -> Size {
        let throttled = effort.bytes_per_second.map(|rate| rate.saturating_mul(THROTTLED_SECONDS));
        let limit = |own: u64, of_the_spec: Option<u64>| {
            let growth = 4_u64.saturating_pow(self.lost_slices);
            own.min(of_the_spec.unwrap_or(u64::MAX)).saturating_mul(growth) >> effort.halvings
        };
        // A statement that only reads may take two chunks.
        let max_rows = max_rows.map(|rows| rows.saturating_mul(2));
        Size { rows: limit(SIZE_MAX.rows, max_rows), bytes: limit(SIZE_MAX.bytes, throttled) }
    }

    /// Each part with the offset of its first unread row.
    fn unread<'a>(&self, all: &'a Parts) -> Vec<(&'a Part, u64)> {
        let offset = |part: &Part| self.parts.get(&all.digest_of(part)).map_or(0, |it| it.offset);
        all.list
            .iter()
            .map(|part| (part, offset(part)))
            .filter(|(part, offset)| *offset < part.rows)
            .collect()
    }

    pub(super) fn unread_bytes(&self, all: &Parts) -> u64 {
        self.unread(all).iter().map(|(part, offset)| scaled(part.bytes, part.rows - offset, part.rows)).sum()
    }

    /// Gives `None` unless every part is read.
    pub(super) fn sums(&self, all: &Parts) -> Option<Vec<&HourlySum>> {
        let mut sums = Vec::new();
        for part in &all.list {
            sums.extend(&self.parts.get(&all.digest_of(part)).filter(|it| it.offset == part.rows)?.sums);
        }
        Some(sums)
    }

    /// Adds up the rows that expire from this hour on, if every part is read.
    pub(in crate::driver::rebuild) fn total(&self, all: &Parts, first_hour: u64) -> Option<Sum> {
        let lasting = self.sums(all)?.into_iter().filter(|it| it.hour >= first_hour);
        Some(lasting.fold(Sum::default(), |total, it| total.plus(it.sum)))
    }
}

impl Summed {
    /// It is false, and takes nothing, unless the query has seen each of these rows.
    fn take_in(&mut self, part: &Part, offsets: Range<u64>, answer: &[Reading]) -> bool {
        let own = Vec::from_iter(answer.iter().filter(|it| it.part == part.name));
        if own.iter().map(|it| it.stored).sum::<u64>() != offsets.end - offsets.start {
            return false;
        }
        self.offset = offsets.end;
        self.is_sliced = offsets.end < part.rows;
        for it in own.into_iter().filter(|it| it.rows > 0) {
            self.add(&it.partition, it.hour, Sum { rows: it.rows, hash: it.hash });
        }
        true
    }

    fn add(&mut self, partition: &str, hour: u64, sum: Sum) {
        match self.sums.binary_search_by_key(&(partition, hour), |it| (&it.partition, it.hour)) {
            Ok(at) => self.sums[at].sum = self.sums[at].sum.plus(sum),
            Err(at) => self.sums.insert(at, HourlySum { partition: partition.to_owned(), hour, sum }),
        }
    }
}

/// The first part, and those after it that fit into the same statement.
fn whole_parts<'a>(unread: &[(&'a Part, u64)], limit: Size) -> Vec<&'a Part> {
    let (mut batch, mut size) = (Vec::new(), Size::default());
    for &(part, offset) in unread.iter().take(PARTS_MAX) {
        size = Size { rows: size.rows + part.rows, bytes: size.bytes + part.bytes };
        if !batch.is_empty() && (offset > 0 || size.rows > limit.rows || size.bytes > limit.bytes) {
            break;
        }
        batch.push(part);
    }
    batch
}
