//! Orders the copy so that little has to be copied twice, for engines that merge rows, such as SummingMergeTree. If a copied part of
//! the source merges with newly inserted rows, its rows must be deleted from the new table and copied again. That is possible only
//! while the new table has not merged them with others (Y-3).
//!
//! New rows merge with the small parts at the end of their partition, which are its *tail*. The rest is its *bulk*. So the copy takes
//! the bulk first and the tails last, and the Keeper record stores where the bulk has ended, so that the tails alone can be undone. The
//! new table does not show which shard, view or pass has copied a row. So shards that exchange rows (*linked* groups) begin their tails
//! together, after the bulk of every source, and undo them together.

use super::{Partitions, mixed};
use crate::observation::parts::{Ends, Parts};
use crate::observation::rebuild::Both;
use crate::rebuild::chunks::chunk::{Chunk, Size, border_below, is_border};
use crate::rebuild::chunks::sources::{MOVING, moving};
use crate::rebuild::chunks::unit::Unit;
use crate::rebuild::method::Method;
use crate::record::rebuild::{Bulk, Group, Rebuild, Tail};
use crate::types::limits::REBUILD_RECORD_BYTES_MAX;

/// A partition's tail, which is its newest parts and is copied last, has at most this size. A server merges new rows with parts of up
/// to about this size.
pub(crate) const TAIL_BYTES_MAX: u64 = 128 << 20;
/// A partition is at least this many times as large as its tail, the newest parts that are copied last.
const TAILS_PER_PARTITION: u64 = 8;

/// Whether the copy leaves the newest parts of each partition (its tail) for last.
pub(crate) fn has_tails(method: &Method) -> bool {
    method.each_in_use().any(|it| it.unit == Unit::Part)
}

/// Lowers each partition's end block in `goal`, so that the copy stops before the newest parts (the tail), which may still merge with
/// new rows.
pub(crate) fn without_tails(method: &Method, source: &Parts, goal: &Ends, tail_bytes_max: u64) -> Ends {
    if method.unit != Unit::Part {
        return goal.clone();
    }
    let bytes_of = |id: &String| Size::of(source.of(id).iter()).bytes;
    // If any change forces a full copy, size each tail from at least the average partition. A small partition may then be all tail.
    let least_bytes = match method.old_partition {
        Some(_) => 0,
        None => goal.keys().map(bytes_of).sum::<u64>() / goal.len().max(1) as u64,
    };
    let lowered = |(id, end): (&String, &u64)| {
        let bytes = tail_bytes_max.min(bytes_of(id).max(least_bytes) / TAILS_PER_PARTITION);
        let start = source.newest_within(id, bytes).unwrap_or(*end);
        (id.clone(), border_below(source, id, start.min(*end), Unit::Part))
    };
    goal.iter().map(lowered).collect()
}

/// Records that the older parts (the bulk) are copied, so that whatever is copied from now on can be undone separately. Does nothing
/// while a large part is half copied, because an undo cannot return to the middle of a part.
pub(crate) fn begin_tails(groups: &mut [Group]) {
    if groups.iter().all(|it| it.sliced.is_none()) {
        for group in groups.iter_mut().filter(|it| it.bulk.is_none()) {
            group.bulk = Some(Bulk { candidate_ends: Ends::new(), ledger: group.ledger.clone() });
        }
    }
}

/// Whether partitions that are not copied at all have more rows waiting than all copied tails (newest parts) have. The tails should
/// then be undone, so that those partitions are copied first.
pub(crate) fn is_outweighed(groups: &[Group], tables: &[Both<&Parts>], bulk_goals: &[Ends]) -> bool {
    let mut waiting_rows = 0;
    for ((group, its), goal) in groups.iter().zip(tables).zip(bulk_goals) {
        let mut waiting = Chunk::all(group, goal);
        waiting.ranges.retain(|_, range| range.start == 0);
        waiting_rows += waiting.new_rows(group, its.old);
    }
    waiting_rows > groups.iter().flat_map(|it| it.copied.values()).map(|it| it.tail.rows).sum::<u64>()
}

/// Resets the progress to where the older parts (the bulk) ended. All rows that were copied since are then deleted from the new table,
/// and copied again.
pub(crate) fn undo_all_tails(groups: &mut [Group]) {
    for group in groups {
        let Some(Bulk { candidate_ends, ledger }) = group.bulk.take() else { continue };
        group.copied.values_mut().for_each(|it| *it = it.without_tail());
        group.sliced = None;
        group.checkpoint = None;
        group.ledger = ledger;
        let proved = group.proved.get_or_insert_default();
        for (id, end) in candidate_ends {
            proved.ends.entry(id).and_modify(|it| *it = end.min(*it));
            proved.is_deleting = true;
        }
        proved.void_tails.clear();
    }
}

/// Gives up the option to undo the copied tails (newest parts) separately, so they count as bulk from now on. If some tails are already
/// being deleted, it undoes all of them instead, because nothing would tell them apart any more.
pub(crate) fn give_up_tails(groups: &mut [Group]) {
    if groups.iter().flat_map(|it| &it.proved).any(|it| !it.void_tails.is_empty()) {
        return undo_all_tails(groups);
    }
    for group in groups {
        group.bulk = None;
        let of_slices = group.sliced.iter_mut().map(|it| &mut it.before);
        let of_checkpoint = group.checkpoint.iter_mut().flat_map(|it| it.copied.values_mut());
        group
            .copied
            .values_mut()
            .chain(of_slices)
            .chain(of_checkpoint)
            .for_each(|it| it.tail = Tail::default());
    }
}

/// Calls [`give_up_tails`] if a merge has combined a partition's newest parts (its tail) with older ones, so that they cannot be undone
/// separately. Such a merge counts in the new table, and in a source if undoing the tail would restart the whole copy.
pub(crate) fn give_up_merged_tails(groups: &mut [Group], method: &Method, tables: &[Both<&Parts>]) {
    let has_merged = |(group, its): (&Group, &Both<&Parts>)| {
        let would_void_all = |id: &String| {
            method.of_partition(id).old_partition.is_none() && !is_bulk_apart(group, method, its.old, id)
        };
        group.bulk.as_ref().is_some_and(|bulk| {
            its.new.has_part_across_any(&bulk.candidate_ends) || group.copied.keys().any(would_void_all)
        })
    };
    if groups.iter().zip(tables).any(has_merged) {
        give_up_tails(groups);
    }
}

/// Shrinks the record while it is too large for Keeper, by dropping the data that is needed to undo the copied tails (newest parts).
/// Tails that are copied afterwards can be undone again.
pub(crate) fn make_room(record: &mut Rebuild) {
    for linked in record.all_linked() {
        let mut watermarks = record.groups[linked.clone()].iter().flat_map(|it| it.copied.values());
        let mut bulks = record.groups[linked.clone()].iter().flat_map(|it| &it.bulk);
        if watermarks.any(|it| it.tail.length > 0) || bulks.any(|it| !it.candidate_ends.is_empty()) {
            if serde_json::to_string(record).unwrap_or_default().len() <= REBUILD_RECORD_BYTES_MAX {
                return;
            }
            give_up_tails(&mut record.groups[linked]);
        }
    }
}

/// Undoes the copy of each partition's newest parts (its tail) if they have merged with uncopied rows in the source. Returns the
/// partitions for which that is not enough, because a merge has reached older parts too.
pub(crate) fn undo_mixed_tails(groups: &mut [Group], method: &Method, tables: &[Both<&Parts>]) -> Partitions {
    let all_mixed = |groups: &[Group]| -> Partitions {
        let keys = groups.iter().zip(tables).flat_map(|(group, its)| mixed(group, method, its.old));
        keys.map(|key| key.trim_start_matches(MOVING).to_owned()).collect()
    };
    for id in all_mixed(groups) {
        let keys = [id.clone(), moving(&id)];
        let can_go_back = |(group, its): (&Group, &Both<&Parts>)| {
            group.bulk.is_some() && keys.iter().all(|key| is_bulk_apart(group, method, its.old, key))
        };
        if !groups.iter().zip(tables).all(can_go_back) {
            continue;
        }
        if method.of_partition(&id).old_partition.is_none() {
            undo_all_tails(groups);
            break;
        }
        for group in groups.iter_mut() {
            group.sliced.take_if(|it| keys.contains(&it.partition));
            // Drop the checkpoint, because it counts the undone parts as copied.
            group.checkpoint = None;
            for key in &keys {
                group.copied.entry(key.clone()).and_modify(|it| *it = it.without_tail());
            }
            let proved = group.proved.get_or_insert_default();
            proved.void_tails.insert(id.clone());
            proved.is_deleting = true;
        }
    }
    all_mixed(groups)
}

/// Whether the source still has a partition's copied older parts (its bulk) separate from all later rows, so that no merge has combined
/// the two.
pub(crate) fn is_bulk_apart(group: &Group, method: &Method, source: &Parts, id: &str) -> bool {
    is_border(source, id, group.watermark(id).without_tail().end, method.of_partition(id).unit)
}

#[cfg(test)]
mod tests;
