//! Y-3: where a merge combines rows, a copied part that merges with a new one has to be deleted from the candidate. That is
//! possible only while the candidate has not merged it too.
//!
//! New rows merge with the small parts at the end of their partition, which are its *tail*. So the copy takes the *bulk* first and
//! the tails last, and the record keeps the way back to the bulk. A candidate does not show which group, view or pass has copied a
//! row, so linked groups begin their tails together, after the bulk of every source, and go back together.

use super::changes::{Partitions, mixed};
use super::chunk::{Chunk, Size, border_below, is_border};
use super::method::Method;
use super::sources::{MOVING, moving};
use super::unit::Unit;
use crate::observation::parts::{Ends, Parts};
use crate::observation::rebuild::Both;
use crate::record::rebuild::{Bulk, Group, Rebuild, Tail};
use crate::types::limits::REBUILD_RECORD_BYTES_MAX;

/// A server merges late rows with parts of up to about this size.
pub(crate) const TAIL_BYTES_MAX: u64 = 128 << 20;
/// A partition is at least this many times as large as its tail.
const TAILS_PER_PARTITION: u64 = 8;

/// Whether the copy takes the tails last.
pub(crate) fn has_tails(method: &Method) -> bool {
    method.each_in_use().any(|it| it.unit == Unit::Part)
}

/// Lowers the goal of each partition that this method copies to the start of its tail.
pub(crate) fn without_tails(method: &Method, source: &Parts, goal: &Ends, tail_bytes_max: u64) -> Ends {
    if method.unit != Unit::Part {
        return goal.clone();
    }
    let bytes_of = |id: &String| Size::of(source.of(id).iter()).bytes;
    // Where a void costs the whole copy, a small partition gets the tail of an average one, which may be all of it.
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

/// All that is copied from now on can be deleted again. No way leads back into the middle of a part, so slices have to end first.
pub(crate) fn begin_tails(groups: &mut [Group]) {
    if groups.iter().all(|it| it.sliced.is_none()) {
        for group in groups.iter_mut().filter(|it| it.bulk.is_none()) {
            group.bulk = Some(Bulk { candidate_ends: Ends::new(), ledger: group.ledger.clone() });
        }
    }
}

/// Whether the tails of linked groups should make way for the bulk of new or voided partitions, because that has more rows.
pub(crate) fn is_outweighed(groups: &[Group], tables: &[Both<&Parts>], bulk_goals: &[Ends]) -> bool {
    let mut waiting_rows = 0;
    for ((group, its), goal) in groups.iter().zip(tables).zip(bulk_goals) {
        let mut waiting = Chunk::all(group, goal);
        waiting.ranges.retain(|_, range| range.start == 0);
        waiting_rows += waiting.new_rows(group, its.old);
    }
    waiting_rows > groups.iter().flat_map(|it| it.copied.values()).map(|it| it.tail.rows).sum::<u64>()
}

/// Has all tails deleted from the candidates, and copied again.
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

/// Lets the copied tails count as bulk. If some are being deleted, all go instead, because nothing would tell them apart any more.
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

/// Gives up the tails of linked groups if one has merged with the bulk: in a candidate, or in a source for which the way back
/// would then void the whole copy.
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

/// Gives up tails while the record is too large for Keeper. Those that are copied afterwards can be deleted again.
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

/// Has the tails that have merged with new rows deleted from the candidates of linked groups, and copied again. It gives the
/// partitions in which a merge has reached the bulk.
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
            // The checkpoint counts these tails as copied.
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

/// Whether the source still has the copied bulk of a partition apart from all later rows.
pub(crate) fn is_bulk_apart(group: &Group, method: &Method, source: &Parts, id: &str) -> bool {
    is_border(source, id, group.watermark(id).without_tail().end, method.of_partition(id).unit)
}

#[cfg(test)]
mod tests;
