//! The row count and the sum of the row hashes of each part of one table. A part is read once, so the pause reads only new ones.

use crate::driver::rebuild::failure::Failure;
use crate::driver::rebuild::port::{Comparison, Effort, RebuildPort};
use crate::driver::rebuild::reader::Reader;
use crate::observation::parts::{Part, Parts};
use crate::observation::rebuild::Table;
use crate::rebuild::chunk::{Size, scaled};
use crate::record::rebuild::Sum;
use crate::types::canonical::Digest;
use std::collections::BTreeMap;

/// What one statement reads at most.
const SIZE_MAX: Size = Size { rows: 32 << 20, bytes: 2 << 30 };
const PARTS_MAX: usize = 500;
/// A throttled statement takes about this long.
const THROTTLED_SECONDS: u64 = 10;

/// The key is the digest of a part's contents.
#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct PartSums(BTreeMap<Digest, Summed>);

/// One part, as far as it is read.
#[derive(Debug, Clone, Default)]
struct Summed {
    offset: u64,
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

/// How one statement has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::driver::rebuild) enum Batch {
    /// It has asked for all parts that were left. A merge may have taken some of them away.
    Last,
    More,
    /// A part is still there, and the `rebuildUser` does not see all its rows.
    Hidden,
}

impl PartSums {
    /// Reads some of the parts that are not read yet, or a slice of one that is large.
    pub(in crate::driver::rebuild) async fn read(
        &mut self,
        reader: Reader<'_, impl RebuildPort>,
        table: &Table,
        started_seconds: u64,
        effort: Effort,
    ) -> Result<Batch, Failure> {
        let all = &table.parts;
        let mut earlier = std::mem::take(&mut self.0);
        self.0 = all.list.iter().filter_map(|part| earlier.remove_entry(&all.digest_of(part))).collect();
        let unread = self.unread(all);
        let Some(&(first, offset)) = unread.first() else { return Ok(Batch::Last) };
        let throttled =
            effort.bytes_per_second.map_or(u64::MAX, |rate| rate.saturating_mul(THROTTLED_SECONDS));
        let limit = Size {
            rows: SIZE_MAX.rows >> effort.halvings,
            bytes: throttled.min(SIZE_MAX.bytes >> effort.halvings),
        };
        let end = first.rows.min(offset + limit.rows_like(first).max(1));
        let slice = (offset > 0 || end < first.rows).then_some(offset..end);
        let batch = if slice.is_some() { vec![first] } else { whole_parts(&unread, limit) };
        let is_last = batch.len() == unread.len() && end == first.rows;

        let query = Comparison::Parts {
            of_candidate: table.name == reader.method.mapping.new.name,
            names: batch.iter().map(|part| part.name.clone()).collect(),
            offsets: slice.clone(),
            started_seconds,
        };
        let found = reader.compare(query, effort).await?;
        for part in batch {
            let own = || found.iter().filter(|it| it.part == part.name);
            let summed = self.0.entry(all.digest_of(part)).or_default();
            let offsets = slice.clone().unwrap_or(0..part.rows);
            if own().map(|it| it.stored).sum::<u64>() == offsets.end - offsets.start {
                summed.offset = offsets.end;
                for it in own().filter(|it| it.rows > 0) {
                    summed.add(&it.partition, it.hour, Sum { rows: it.rows, hash: it.hash });
                }
            } else if summed.missed_as.replace(part.name.clone()).as_ref() == Some(&part.name) {
                return Ok(Batch::Hidden);
            }
        }
        Ok(if is_last { Batch::Last } else { Batch::More })
    }

    /// Each part with the offset of its first unread row.
    fn unread<'a>(&self, all: &'a Parts) -> Vec<(&'a Part, u64)> {
        let offset = |part: &Part| self.0.get(&all.digest_of(part)).map_or(0, |it| it.offset);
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
            sums.extend(&self.0.get(&all.digest_of(part)).filter(|it| it.offset == part.rows)?.sums);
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
