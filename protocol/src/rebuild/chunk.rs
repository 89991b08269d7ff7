//! Y-2: which rows the next statement copies, and what the record says once they are proved.

use super::unit::Unit;
use crate::observation::parts::{Ends, Part, Partition, Parts};
use crate::record::rebuild::{Group, Sliced, Watermark};
use std::collections::BTreeMap;
use std::ops::Range;

/// A statement lists them.
const PARTITIONS_MAX: usize = 500;
/// The load of a full chunk.
const FULL: u64 = 1 << 20;

/// Block numbers, by partition.
pub type Ranges = BTreeMap<String, Range<u64>>;

/// A block for each partition, by `_shard_num`. The shard 0 stands for a local table.
pub type ByShard = BTreeMap<u64, Ends>;

/// Rows of the target.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Chunk {
    pub ranges: Ranges,
    /// Only these rows of the ranges.
    pub slice: Option<Slice>,
    /// Y-14: a row that has to move is left out if its right shard has the same key and version below these blocks.
    pub rivals: Option<ByShard>,
    /// Y-14: the `_shard_num` of the server that has these rows, or 0.
    pub shard: u64,
    /// Each key occurs once, so the order of the rows does not matter.
    pub skips_sort: bool,
    /// The rows that the candidate's TTL has deleted by this time are left out.
    pub expired_seconds: Option<u64>,
    /// Y-18: a query has found no matching row in it, so it takes neither time nor room.
    pub is_excluded: bool,
}

/// The target's parts on all shards, for a query that runs on one of them.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Across {
    pub cluster: String,
    /// The block at which each partition ends.
    pub ends: ByShard,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Slice {
    pub part: Part,
    pub offsets: Range<u64>,
}

/// An amount of data. Bytes are uncompressed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Size {
    pub(crate) rows: u64,
    pub(crate) bytes: u64,
}

impl Size {
    pub(crate) fn of<'a>(parts: impl Iterator<Item = &'a Part>) -> Self {
        parts.fold(Self::default(), |sum, part| Self {
            rows: sum.rows + part.rows,
            bytes: sum.bytes + part.bytes,
        })
    }

    /// How many rows of this part have this size at most.
    pub(crate) fn rows_like(self, part: &Part) -> u64 {
        self.rows.min(scaled(self.bytes, part.rows, part.bytes))
    }
}

/// How large a chunk may be.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limit {
    /// What it reads. A merged part may be mostly copied already.
    pub(crate) read: Size,
    /// What it is expected to write.
    pub(crate) written: Size,
    /// No part is sliced, however large it is.
    pub(crate) whole_parts: bool,
}

impl Limit {
    /// How many rows of this part fill a chunk.
    fn rows_of(self, part: &Part, source: &Parts, done: Watermark) -> u64 {
        let mut written = self.written.rows_like(part);
        if part.spans(done.end) {
            let new_rows = source.rows_below(&part.partition, done.end).saturating_sub(done.rows);
            written = scaled(written, part.rows, new_rows);
        }
        self.read.rows_like(part).min(written).max(1)
    }
}

impl Chunk {
    /// Everything between the watermarks and `goal`.
    pub(crate) fn all(group: &Group, goal: &Ends) -> Self {
        let ranges = goal.iter().map(|(id, end)| (id.clone(), group.watermark(id).end..*end));
        Self { ranges: ranges.filter(|(_, range)| !range.is_empty()).collect(), ..Self::default() }
    }

    /// The first rows of that: whole parts, or one slice of a part that is too large.
    pub(crate) fn next(group: &Group, source: &Parts, goal: &Ends, unit: Unit, limit: Limit) -> Option<Self> {
        if let Some(sliced) = &group.sliced {
            let part = sliced.part_in(source)?;
            let blocks = sliced.before.end..group.watermark(&part.partition).end;
            let rows = limit.rows_of(part, source, sliced.before);
            return Some(Self::slice(part, blocks, sliced.offset, rows));
        }
        let mut chunk = Self::default();
        let mut load = 0;
        for (id, range) in Self::all(group, goal).ranges.into_iter().take(PARTITIONS_MAX) {
            for part in source.within(&id, &range) {
                let rows_max = limit.rows_of(part, source, group.watermark(&id));
                let blocks = range.start..range.end.min(part.max_block + 1);
                let own_load = scaled(FULL, part.rows, rows_max);
                // A large part would otherwise wait for ever behind a partition that always has a few new rows.
                if load < FULL / 2 && load + own_load > FULL && !chunk.ranges.contains_key(&id) {
                    chunk.ranges.clear();
                    load = 0;
                }
                load += own_load;
                let may_end_here = unit != Unit::Partition || !chunk.ranges.contains_key(&id);
                if load > FULL && may_end_here && !chunk.ranges.is_empty() {
                    return Some(chunk);
                }
                if part.rows > rows_max && unit != Unit::Partition && !limit.whole_parts {
                    return Some(Self::slice(part, blocks, 0, rows_max));
                }
                chunk.ranges.insert(id.clone(), blocks);
            }
        }
        (!chunk.ranges.is_empty()).then_some(chunk)
    }

    pub(crate) fn slice(part: &Part, blocks: Range<u64>, offset: u64, rows: u64) -> Self {
        let slice = Slice { part: part.clone(), offsets: offset..part.rows.min(offset.saturating_add(rows)) };
        Self { ranges: [(part.partition.clone(), blocks)].into(), slice: Some(slice), ..Self::default() }
    }

    pub(crate) fn parts<'a>(&'a self, source: &'a Parts) -> impl Iterator<Item = &'a Part> {
        self.ranges.iter().flat_map(|(id, range)| source.within(id, range))
    }

    /// About how many of its rows are not copied yet.
    pub(crate) fn new_rows(&self, group: &Group, source: &Parts) -> u64 {
        let each = self
            .ranges
            .iter()
            .map(|(id, range)| source.rows_below(id, range.end).saturating_sub(group.watermark(id).rows));
        each.sum::<u64>().min(self.slice.as_ref().map_or(u64::MAX, |it| it.offsets.end - it.offsets.start))
    }

    /// Whether the target still has these rows apart from all others. Then it had when they were read.
    pub(crate) fn is_intact(&self, source: &Parts, unit: Unit) -> bool {
        let has_part = |slice: &Slice| self.parts(source).any(|part| part.rows_id() == slice.part.rows_id());
        let has_borders = |(id, range): (&String, &Range<u64>)| {
            is_border(source, id, range.start, unit) && is_border(source, id, range.end, unit)
        };
        self.slice.as_ref().is_none_or(has_part) && self.ranges.iter().all(has_borders)
    }

    /// Moves the watermarks past the proved chunk. `source` has the parts from before the copy.
    pub(crate) fn commit(&self, group: &mut Group, source: &Parts, candidate: &Parts) {
        for (id, range) in &self.ranges {
            let before = group.watermark(id);
            let mut after = Watermark { end: range.end, rows: source.rows_below(id, range.end), ..before };
            if let Some(Slice { part, offsets }) = &self.slice {
                let mut sliced =
                    group.sliced.take().unwrap_or_else(|| Sliced::new(part, before, group.ledger.clone()));
                for (id, blocks) in group.unproved(candidate) {
                    sliced.candidate_ends.entry(id).or_insert(blocks.start);
                }
                sliced.offset = offsets.end;
                after.rows -= part.rows - offsets.end;
                group.sliced = (offsets.end < part.rows).then_some(sliced);
            }
            if group.bulk.is_some() {
                after.tail.length += after.end - before.end;
                after.tail.rows += after.rows.saturating_sub(before.rows);
            }
            after.accept(source, id);
            group.copied.insert(id.clone(), after);
        }
    }
}

/// Whether the copy can tell the rows below this block from the others.
pub(crate) fn is_border(source: &Parts, id: &str, block: u64, unit: Unit) -> bool {
    match unit {
        Unit::Block => true,
        Unit::Part => !source.has_part_across(id, block),
        Unit::Partition => block == 0 || source.of(id).iter().all(|part| part.max_block < block),
    }
}

/// The highest border up to this block.
pub(crate) fn border_below(source: &Parts, id: &str, block: u64, unit: Unit) -> u64 {
    let ends = source.within(id, &(0..block)).iter().map(|part| block.min(part.max_block + 1));
    ends.rev().find(|end| is_border(source, id, *end, unit)).unwrap_or(0)
}

/// For each partition, the end of its parts below the first block that an insert has not committed.
pub(crate) fn committed(source: &Parts, uncommitted: &Ends) -> Ends {
    let is_below =
        |part: &&Part| uncommitted.get(&part.partition).is_none_or(|first| part.max_block < *first);
    source.list.iter().filter(is_below).map(|part| (part.partition.clone(), part.max_block + 1)).collect()
}

/// What is not copied yet. It is an estimate where merges remove rows, but 0 only if nothing is left.
pub(crate) fn left(group: &Group, source: &Parts) -> Size {
    let mut left = Size::default();
    for (id, now) in uncopied(group, source) {
        let rows = now.rows.saturating_sub(group.watermark(id).rows).max(1);
        left.rows += rows;
        left.bytes += scaled(now.bytes, rows, now.rows);
    }
    left
}

/// The partitions that have rows which are not copied yet.
pub(crate) fn uncopied<'a>(group: &Group, source: &'a Parts) -> BTreeMap<&'a str, Partition> {
    let mut all = source.partitions();
    all.retain(|id, now| {
        now.end > group.watermark(id).end || group.sliced.as_ref().is_some_and(|it| it.partition == *id)
    });
    all
}

/// `value * times / by`, without overflow.
pub(crate) fn scaled(value: u64, times: u64, by: u64) -> u64 {
    u64::try_from(u128::from(value) * u128::from(times) / u128::from(by.max(1))).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::parts::PartFacts;

    // proves: Y-2
    #[test]
    fn a_large_part_is_copied_although_an_earlier_partition_always_has_new_rows() {
        let size = Size { rows: 100, bytes: u64::MAX };
        for rows in [100, 1_000] {
            let mut source = Parts::default();
            source.add(PartFacts { partition: "b".into(), rows, bytes: rows, ..PartFacts::default() }, 0);
            let mut group = Group::default();
            for block in 0..20 {
                source.add(
                    PartFacts {
                        partition: "a".into(),
                        min_block: block,
                        max_block: block,
                        rows: 1,
                        bytes: 1,
                        ..PartFacts::default()
                    },
                    block,
                );
                let chunk = Chunk::next(
                    &group,
                    &source,
                    &source.ends,
                    Unit::Block,
                    Limit { read: size, written: size, whole_parts: false },
                );
                chunk.unwrap().commit(&mut group, &source, &source);
            }
            assert_eq!(left(&group, &source).rows, 0, "a part of {rows} rows");
        }
    }
}
