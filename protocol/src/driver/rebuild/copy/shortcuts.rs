//! Decides which work the copy can skip for a large chunk of rows: sorting it, verifying its checksums, and reading it a second
//! time for the final comparison (Y-2, Y-5, Y-15).

use crate::driver::rebuild::port::HourlySum;
use crate::observation::parts::Parts;
use crate::rebuild::changes::Partitions;
use crate::rebuild::chunks::chunk::{Chunk, Size};
use crate::rebuild::method::Method;
use crate::record::rebuild::{Rebuild, Sum};
use crate::types::canonical::Digest;
use std::collections::BTreeMap;
use std::ops::Range;

/// A chunk needs this many rows before skipping its sort or its checksums is worthwhile. Below that,
/// the overhead of a statement dominates.
pub(super) const LARGE_ROWS: u64 = 1 << 16;
/// The first chunk is always verified by checksums. If later chunks can skip theirs,
/// it is kept this small so that it costs little.
pub(super) const FIRST_CHUNK: Size = Size { rows: 1 << 18, bytes: 32 << 20 };
/// A row whose TTL ends within this time may be deleted before the two tables are compared.
const LASTING_SECONDS: u64 = 7 * 86_400;

#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct Shortcuts {
    /// Whether a comparison of the two tables has begun. From then on, a chunk may go into a partition that is already compared.
    pub(in crate::driver::rebuild) has_compared: bool,
    /// A merge has cost a chunk that was selected by its parts' names, so the later chunks are selected by blocks.
    pub(in crate::driver::rebuild) has_lost_a_named_part: bool,
    /// The partitions in which a part looks merged but may still repeat a key, such as a part that was attached from a plain
    /// MergeTree. An empty id stands for all partitions.
    pub(in crate::driver::rebuild) unmerged: Partitions,
    /// The checksums of source parts that a backfill has read while it copied them, so that the comparison need not read them
    /// again. The key is the replica group and the view's `Method::prefix`.
    pub(in crate::driver::rebuild) read: BTreeMap<(usize, String), Vec<ReadRows>>,
}

/// The row counts and checksums of a range of rows in one source part. They are grouped by the hour in which the rows expire.
#[derive(Debug, Clone)]
pub(in crate::driver::rebuild) struct ReadRows {
    pub(in crate::driver::rebuild) part: Digest,
    pub(in crate::driver::rebuild) offsets: Range<u64>,
    pub(in crate::driver::rebuild) by_hour: BTreeMap<u64, Sum>,
}

impl Shortcuts {
    /// Whether a key may repeat in a merged part of this partition. `None` stands for the whole table.
    pub(in crate::driver::rebuild) fn may_repeat_keys(&self, partition: Option<&str>) -> bool {
        self.unmerged.iter().any(|id| id.is_empty() || partition.is_none_or(|own| own == id))
    }

    /// Whether a chunk can do without checksums because the final comparison checks the same values. The caller must check that
    /// its rows do not expire first. Once rows had to be copied again, every chunk gets checksums,
    /// which can name the column that differs.
    pub(super) fn may_skip_checksums(&self, method: &Method, record: &Rebuild) -> bool {
        let is_covered = method.is_plain()
            || (method.compares_every_value() && method.keeps_rows_in_place() && !self.has_compared);
        is_covered && record.corrections == 0
    }

    /// Saves the checksums that a backfill has just read, so that the comparison can reuse them. It keeps only those of parts in
    /// which the query counted every stored row of the chunk. `table` has the parts of the view's source table.
    pub(super) fn keep_sums(
        &mut self,
        group: usize,
        method: &Method,
        table: &Parts,
        chunk: &Chunk,
        hours: &[HourlySum],
    ) {
        if self.has_compared || method.reads_the_target() || table.has_patches {
            return;
        }
        let mut by_part: BTreeMap<&str, BTreeMap<u64, Sum>> = BTreeMap::new();
        for HourlySum { part, hour, sum } in hours {
            by_part.entry(part).or_default().insert(*hour, *sum);
        }
        for part in &table.list {
            let Some(by_hour) = by_part.remove(part.name.as_str()) else { continue };
            let offsets = chunk.slice.as_ref().map_or(0..part.rows, |it| it.offsets.clone());
            if by_hour.values().map(|it| it.rows).sum::<u64>() == offsets.end - offsets.start {
                let own = self.read.entry((group, method.prefix().to_owned())).or_default();
                own.push(ReadRows { part: table.digest_of(part), offsets, by_hour });
            }
        }
    }
}

/// Whether no TTL will delete a row of this chunk within `LASTING_SECONDS`. The parts show only when the target's TTL ends, so
/// the answer is false if the candidate has a TTL that the target lacks.
pub(super) fn lasts(method: &Method, chunk: &Chunk, source: &Parts, now_seconds: u64) -> bool {
    let rules = &method.criteria.own_expiry;
    rules.new.iter().all(|it| rules.old.contains(it))
        && (rules.old.is_empty()
            || chunk.parts(source).all(|it| it.first_expiry_seconds > now_seconds + LASTING_SECONDS))
}
