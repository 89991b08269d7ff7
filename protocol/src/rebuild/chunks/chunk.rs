//! Chooses the rows that the next INSERT copies (a *chunk*), and records the progress once they are verified (Y-2).

use super::unit::Unit;
use crate::observation::parts::{Ends, Part, Partition, Parts};
use crate::record::rebuild::{Group, Sliced, Watermark};
use std::collections::BTreeMap;
use std::ops::Range;

/// A chunk has at most this many partitions, because its INSERT has to list them all.
const PARTITIONS_MAX: usize = 500;
/// How full a chunk is gets measured on a scale from 0 to this value.
const FULL: u64 = 1 << 20;

/// A range of insert block numbers for each partition id.
pub type Ranges = BTreeMap<String, Range<u64>>;

/// A block number for each partition of each shard. The key is `_shard_num`, or 0 for a local table.
pub type ByShard = BTreeMap<u64, Ends>;

/// The rows that one INSERT of the copy reads, given as ranges of block numbers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Chunk {
    pub ranges: Ranges,
    /// If this is set, the chunk has only these rows of one large part.
    pub slice: Option<Slice>,
    /// In a rebalance, a row is not moved if its destination shard has a row with the same key and version below these block numbers
    /// (Y-14).
    pub rivals: Option<ByShard>,
    /// In a rebalance, this is the `_shard_num` of the server that has these rows. Otherwise it is 0 (Y-14).
    pub shard: u64,
    /// The INSERT need not sort the rows, because each key occurs only once.
    pub skips_sort: bool,
    /// The chunk leaves out the rows that the new table's TTL would have deleted by this Unix time.
    pub expired_seconds: Option<u64>,
    /// No row of the chunk matches `spec.where`, so it counts as empty in estimates of time and disk space (Y-18).
    pub is_excluded: bool,
    /// These large parts have rows of the chunk. A server selects rows faster by a part's name.
    pub large_parts: Vec<Part>,
    /// The chunk is exactly `large_parts`, and is selected by their names alone. It misses a part that merges meanwhile (Y-5).
    pub is_by_name: bool,
}

/// Tells a query that runs on one shard how far to read the old table on every shard.
#[derive(Debug, Clone, PartialEq, Eq)]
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
pub struct Size {
    pub rows: u64,
    pub bytes: u64,
}

impl Size {
    pub(crate) fn of<'a>(parts: impl Iterator<Item = &'a Part>) -> Self {
        parts.fold(Self::default(), |sum, part| Self {
            rows: sum.rows + part.rows,
            bytes: sum.bytes + part.bytes,
        })
    }

    /// How many rows of this part fit into this size, judged by the part's average row.
    pub(crate) fn rows_like(self, part: &Part) -> u64 {
        self.rows.min(scaled(self.bytes, part.rows, part.bytes))
    }
}

/// How much data one INSERT of the copy may handle.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limit {
    /// The most that a chunk may read. That can be more than it writes, because a merged part may be mostly copied already.
    pub(crate) read: Size,
    /// The most that a chunk may be expected to write.
    pub(crate) written: Size,
    /// If this is set, a part is never split between chunks, however large it is.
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
    /// Gives one chunk with all blocks that are not copied yet, up to each partition's block in `goal`.
    pub(crate) fn all(group: &Group, goal: &Ends) -> Self {
        let ranges = goal.iter().map(|(id, end)| (id.clone(), group.watermark(id).end..*end));
        Self { ranges: ranges.filter(|(_, range)| !range.is_empty()).collect(), ..Self::default() }
    }

    /// Gives the next chunk on the way to `goal` that fits `limit`: whole parts, or a range of the rows of one part that is too large.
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
                // Give up a mostly empty chunk in favour of a large part. That part would otherwise wait for ever behind a partition
                // that always has a few new rows.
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

    /// Estimates how many rows of this chunk are not copied yet.
    pub(crate) fn new_rows(&self, group: &Group, source: &Parts) -> u64 {
        let each = self
            .ranges
            .iter()
            .map(|(id, range)| source.rows_below(id, range.end).saturating_sub(group.watermark(id).rows));
        each.sum::<u64>().min(self.slice.as_ref().map_or(u64::MAX, |it| it.offsets.end - it.offsets.start))
    }

    /// Whether merges have kept this chunk's rows separate from all other rows of the source. If so, they were also separate when the
    /// INSERT read them.
    pub(crate) fn is_intact(&self, source: &Parts, unit: Unit) -> bool {
        let has_part = |slice: &Slice| self.parts(source).any(|part| part.rows_id() == slice.part.rows_id());
        let has_borders = |(id, range): (&String, &Range<u64>)| {
            is_border(source, id, range.start, unit) && is_border(source, id, range.end, unit)
        };
        self.slice.as_ref().is_none_or(has_part)
            && self.ranges.iter().all(has_borders)
            && (!self.is_by_name || self.names_all_parts(source))
    }

    /// Whether `large_parts` have all rows of the chunk, and no others.
    pub(crate) fn names_all_parts(&self, source: &Parts) -> bool {
        let is_cut = |(id, range): (&String, &Range<u64>)| {
            source.has_part_across(id, range.start) || source.has_part_across(id, range.end)
        };
        self.parts(source).map(|part| &part.name).eq(self.large_parts.iter().map(|part| &part.name))
            && !self.ranges.iter().any(is_cut)
            && self.slice.is_none()
    }

    /// Records this chunk as copied and verified, by advancing the position of each of its partitions. `source` has the parts from
    /// before the copy.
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

/// Whether a query can still separate the partition's rows below this block number from the later ones. A merge across the block can
/// make that impossible.
pub(crate) fn is_border(source: &Parts, id: &str, block: u64, unit: Unit) -> bool {
    match unit {
        Unit::Block => true,
        Unit::Part => !source.has_part_across(id, block),
        Unit::Partition => block == 0 || source.of(id).iter().all(|part| part.max_block < block),
    }
}

/// Gives the highest block number up to `block` at which a chunk may end, by [`is_border`]. Gives 0 if there is none.
pub(crate) fn border_below(source: &Parts, id: &str, block: u64, unit: Unit) -> u64 {
    let ends = source.within(id, &(0..block)).iter().map(|part| block.min(part.max_block + 1));
    ends.rev().find(|end| is_border(source, id, *end, unit)).unwrap_or(0)
}

/// Gives the block number up to which each partition is safe to copy: the end of its last part below the first block of an insert that
/// has not committed yet.
pub(crate) fn committed(source: &Parts, uncommitted: &Ends) -> Ends {
    let is_below =
        |part: &&Part| uncommitted.get(&part.partition).is_none_or(|first| part.max_block < *first);
    source.list.iter().filter(is_below).map(|part| (part.partition.clone(), part.max_block + 1)).collect()
}

/// Gives the amount of data that is not copied yet. It is an estimate where merges remove rows, but 0 only if nothing is left.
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

    // proves: Y-5
    #[test]
    fn a_chunk_of_named_parts_does_not_outlast_their_merge() {
        let parts = |blocks: &[(u64, u64)]| {
            let mut parts = Parts::default();
            for &(min_block, max_block) in blocks {
                let (name, partition) = (format!("a_{min_block}_{max_block}"), "a".to_owned());
                parts.add(
                    PartFacts { name, partition, min_block, max_block, rows: 1, ..PartFacts::default() },
                    0,
                );
            }
            parts
        };
        let (before, merged) = (parts(&[(0, 0), (1, 1)]), parts(&[(0, 1)]));
        let mut chunk = Chunk { ranges: [("a".to_owned(), 0..2)].into(), ..Chunk::default() };
        chunk.large_parts = chunk.parts(&before).cloned().collect();
        assert!(chunk.is_intact(&merged, Unit::Block));
        chunk.is_by_name = true;
        assert!(chunk.is_intact(&parts(&[(0, 0), (1, 1), (2, 2)]), Unit::Block));
        assert!(!chunk.is_intact(&merged, Unit::Block));
    }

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
