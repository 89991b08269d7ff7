//! Y-3: where a merge combines rows, a copied part that merges with a new one has to be deleted from the candidate. That is
//! possible only while the candidate has not merged it too.
//!
//! New rows merge with the small parts at the end of their partition, which are its *tail*. So the copy takes the *bulk* first and
//! the tails last, and the record keeps the way back to the bulk.

use super::changes::{Partitions, delete_from, void};
use super::chunk::{Chunk, Size, border_below, is_border};
use super::method::{Method, Unit};
use crate::observation::parts::{Ends, Parts};
use crate::observation::rebuild::Both;
use crate::record::rebuild::{Bulk, Group};

/// A server merges late rows with parts of up to about this size.
pub(crate) const TAIL_BYTES_MAX: u64 = 128 << 20;
/// A partition is at least this many times as large as its tail.
const TAILS_PER_PARTITION: u64 = 8;
/// With more partitions over all shards, the record has no room for a second watermark of each.
pub(crate) const PARTITIONS_MAX: usize = 3_000;

/// Whether the copy takes the tails last.
pub(crate) fn has_tails(method: &Method) -> bool {
    method.unit == Unit::Part && method.variant.keeps_rows_in_place()
}

/// Lowers each partition's goal to the start of its tail.
pub(crate) fn without_tails(source: &Parts, goal: &Ends, tail_bytes_max: u64) -> Ends {
    let lowered = |(id, end): (&String, &u64)| {
        let bytes = tail_bytes_max.min(Size::of(source.of(id).iter()).bytes / TAILS_PER_PARTITION);
        let start = source.newest_within(id, bytes).unwrap_or(*end);
        (id.clone(), border_below(source, id, start.min(*end), Unit::Part))
    };
    goal.iter().map(lowered).collect()
}

/// All that is copied from now on can be deleted again.
pub(crate) fn begin_tails(group: &mut Group) {
    let candidate_ends = group.proved.as_ref().map(|it| it.ends.clone()).unwrap_or_default();
    group.bulk = Some(Bulk { watermarks: [].into(), candidate_ends });
}

/// Whether the tails should make way for the bulk of new or voided partitions, because that has more rows.
pub(crate) fn is_outweighed(group: &Group, source: &Parts, bulk_goal: &Ends) -> bool {
    let Some(bulk) = &group.bulk else { return false };
    let tails =
        bulk.watermarks.iter().map(|(id, before)| group.watermark(id).rows.saturating_sub(before.rows));
    let mut waiting = Chunk::all(group, bulk_goal);
    waiting.ranges.retain(|_, range| range.start == 0);
    waiting.new_rows(group, source) > tails.sum()
}

/// Has all tails deleted from the candidate, and copied again.
pub(crate) fn undo_all_tails(group: &mut Group) {
    let Some(Bulk { watermarks, candidate_ends }) = group.bulk.take() else { return };
    watermarks.into_iter().for_each(|(id, before)| group.rewind(id, before));
    delete_from(group, candidate_ends);
}

/// Does that for the partitions whose tails have merged with new rows. It gives those in which the merge has reached the bulk.
pub(crate) fn undo_mixed_tails(
    group: &mut Group,
    method: &Method,
    tables: Both<&Parts>,
    mut mixed: Partitions,
) -> Partitions {
    // Somebody has merged the candidate.
    if group.bulk.take_if(|it| tables.new.has_part_across_any(&it.candidate_ends)).is_some() {
        let undeleted = std::mem::take(&mut group.proved.get_or_insert_default().void_tails);
        group.proved.get_or_insert_default().void.extend(undeleted.clone());
        void(std::slice::from_mut(group), method, &undeleted);
    }
    let Some(bulk) = &group.bulk else { return mixed };
    let mut undone = bulk.watermarks.clone();
    undone.retain(|id, before| is_border(tables.old, id, before.end, Unit::Part) && mixed.remove(id));
    if !undone.is_empty() && method.old_partition.is_none() {
        undo_all_tails(group);
        return super::changes::mixed(group, method, tables.old);
    }
    for (id, before) in undone {
        let proved = group.proved.get_or_insert_default();
        proved.void_tails.insert(id.clone());
        proved.is_deleting = true;
        group.rewind(id, before);
    }
    mixed
}
