//! Detects changes to rows that are already copied and verified, in either table, and decides what has to be copied again (Y-3).
//!
//! The final comparison of the tables would find most of these changes too, but only after the copy (Y-15). The block and row counts in
//! the Keeper record show that something has changed, even after a restart. The previous list of parts, which only the running process
//! has, can show that the change was harmless.
//!
//! `replay` repeats a DELETE instead of copying again, `bulk` orders the copy so that merges cost little, and `expiry` covers TTLs.

pub(crate) mod bulk;
pub(crate) mod expiry;
pub(crate) mod replay;

use crate::observation::parts::{Part, Parts};
use crate::observation::rebuild::Both;
use crate::rebuild::chunks::chunk::is_border;
use crate::rebuild::chunks::sources::{MOVING, moving, prefix_of};
use crate::rebuild::method::Method;
use crate::record::rebuild::{Checkpoint, Group, Proved, Watermark};
use std::collections::BTreeSet;

/// A set of partition ids of the old table.
pub(crate) type Partitions = BTreeSet<String>;

/// Restarts the copy for these shards by clearing their progress in the Keeper record. All rows of their new tables then count as
/// unverified, and are deleted before the next chunk.
pub(crate) fn void_all(groups: &mut [Group]) {
    for group in groups {
        group.copied.clear();
        group.sliced = None;
        group.checkpoint = None;
        group.bulk = None;
        group.ledger = None;
        group.proved = Some(Proved::default());
    }
}

/// Records that these partitions must be deleted from the new table on these shards, and copied again. If the new table's rows do not
/// show which old partition they came from, the whole copy restarts.
pub(crate) fn void(groups: &mut [Group], method: &Method, partitions: &Partitions) {
    for id in partitions.iter().map(|it| it.trim_start_matches(MOVING)) {
        // A rebalance may copy a partition in two passes. The new table does not show which pass has copied a row, so reset both.
        let keys = [id.to_owned(), moving(id)];
        let had_rows = groups.iter().any(|group| keys.iter().any(|key| group.watermark(key).end > 0));
        if had_rows && method.of_partition(id).old_partition.is_none() {
            return void_all(groups);
        }
        for group in groups.iter_mut() {
            group.sliced.take_if(|it| keys.contains(&it.partition));
            group.checkpoint = None;
            keys.iter().for_each(|key| _ = group.copied.remove(key));
            if had_rows {
                group.proved.get_or_insert_default().void.insert(id.to_owned());
            }
        }
    }
}

/// Saves the progress of these shards before one of them starts to copy a large part in slices. If that part is merged away meanwhile,
/// all of them return to this point (Y-14).
pub(crate) fn set_checkpoint(groups: &mut [Group]) {
    for group in groups {
        let candidate_ends = group.proved.as_ref().map(|it| it.ends.clone()).unwrap_or_default();
        group.checkpoint =
            Some(Checkpoint { copied: group.copied.clone(), candidate_ends, ledger: group.ledger.clone() });
    }
}

/// Whether the verified rows in the new table are untouched: nobody else has mutated, dropped or added parts, and no merge has combined
/// them with unverified rows.
pub(crate) fn is_candidate_intact(group: &Group, method: &Method, new: &Parts) -> bool {
    // A stored record may not say which blocks of the new table were verified.
    let Some(proved) = &group.proved else { return false };
    let side = &method.mapping.new;
    let blocks: u64 = proved.ends.iter().map(|(id, end)| new.blocks_below(id, *end)).sum();
    let below = new.list.iter().filter(|part| proved.ends.get(&part.partition) > Some(&part.max_block));
    // If a DELETE of the old table was repeated on the new one, a merge can remove the parts that it has emptied.
    let may_empty_parts = side.may_empty_parts() || group.copied.values().any(|it| it.is_inferred);
    let may_lose = proved.is_deleting || (may_empty_parts && blocks > 0);
    let is_mixed = new.has_part_across_any(&proved.ends);
    let is_untouched = new.foreign_mutation <= proved.foreign_mutation
        && (blocks >= proved.blocks || may_lose)
        && below.map(|part| part.rows).sum::<u64>() <= proved.rows;
    (is_untouched || (method.only_compares && !method.needs_the_log())) && !(is_mixed && side.merges_rows())
}

/// Undoes the partial copy of a large part that has since been merged or has lost rows, because the stored row offset no longer fits.
/// Returns true if there was such a part.
pub(crate) fn undo_lost_slices(groups: &mut [Group], method: &Method, tables: &[Both<&Parts>]) -> bool {
    let each = || groups.iter().zip(tables);
    let lost =
        each().filter_map(|(group, its)| group.sliced.as_ref().filter(|it| it.part_in(its.old).is_none()));
    let lost = Partitions::from_iter(lost.map(|it| it.partition.clone()));
    if lost.is_empty() {
        return false;
    }
    let can_delete = |(group, its): (&Group, &Both<&Parts>)| {
        let own = group.sliced.as_ref().filter(|_| tables.len() == 1).map(|it| &it.candidate_ends);
        let ends = own.or(group.checkpoint.as_ref().map(|it| &it.candidate_ends));
        ends.is_some_and(|ends| !(its.new.has_part_across_any(ends) && method.mapping.new.merges_rows()))
    };
    if !each().all(can_delete) {
        void(groups, method, &lost);
    } else if let [group] = groups {
        undo_slices(group);
    } else {
        groups.iter_mut().for_each(return_to_checkpoint);
    }
    true
}

fn return_to_checkpoint(group: &mut Group) {
    let Some(Checkpoint { copied, candidate_ends, ledger }) = group.checkpoint.take() else { return };
    group.sliced = None;
    group.copied = copied;
    group.ledger = ledger;
    let proved = group.proved.get_or_insert_default();
    proved.ends = candidate_ends;
    proved.is_deleting = true;
}

fn undo_slices(group: &mut Group) {
    let Some(sliced) = group.sliced.take() else { return };
    group.ledger = sliced.ledger;
    // Reset the copy's position, but keep the record of which mutations the partition has had.
    let Watermark { mutation, is_inferred, .. } = group.watermark(&sliced.partition);
    group.copied.insert(sliced.partition, Watermark { mutation, is_inferred, ..sliced.before });
    let proved = group.proved.get_or_insert_default();
    proved.ends.extend(sliced.candidate_ends);
    proved.is_deleting = true;
}

/// Gives the partitions of the old table in which a merge has combined copied rows with uncopied ones, so that they can no longer be
/// told apart.
pub(crate) fn mixed(group: &Group, method: &Method, old: &Parts) -> Partitions {
    let mixed =
        group.copied.iter().filter(|(id, done)| !is_border(old, id, done.end, method.of_partition(id).unit));
    mixed.map(|(id, _)| id.clone()).collect()
}

/// Gives the partitions of the old table in which rows were mutated or dropped after they were copied, or after their keys were
/// checked. `before` has the table's parts at the last check that found no change.
pub(crate) fn changed(group: &Group, old: &Parts, before: Option<&Parts>, now_seconds: u64) -> Partitions {
    let has_changed = |(id, done): &(&String, &Watermark)| {
        let is_mutated = old.mutations.get(*id) > Some(&done.mutation);
        let is_kept = |part: &Part| match old.within(id, &(part.min_block..part.max_block + 1)) {
            [] => (1..=now_seconds).contains(&part.expires_seconds),
            // A mutation also renames the parts that it does not change, so compare their checksums.
            [now] if is_mutated => now.checksum == part.checksum && !old.has_patches,
            [now] => now.min_block <= part.min_block && part.max_block <= now.max_block,
            _ => false,
        };
        let reached = 0..done.end.max(done.scanned);
        let is_harmless = || before.is_some_and(|it| it.within(id, &reached).iter().all(is_kept));
        // A backfill's check for lost history has relied on the newest parts of a view's source. So their loss counts as a change, even
        // if their rows have since been deleted from the new table to be copied again (Y-13).
        let has_lost_its_tail = done.scanned > done.end
            && !matches!(prefix_of(id), "" | MOVING)
            && before
                .is_some_and(|it| old.blocks_below(id, done.scanned) < it.blocks_below(id, done.scanned));
        (is_mutated || has_lost_its_tail || old.blocks_below(id, done.end) < done.blocks) && !is_harmless()
    };
    group.copied.iter().filter(has_changed).map(|(id, _)| id.clone()).collect()
}

/// Whether the old table's mutation with this number may have missed rows that were copied, and then deleted from the old table by its
/// TTL. The new table may still have such rows, and no part shows the mutation.
pub(crate) fn may_miss_expired_rows(group: &Group, method: &Method, number: u64) -> bool {
    let is_of_target = |id: &str| method.of_partition(id).reads_the_target();
    number > group.followed_mutation
        && !method.criteria.target_expiry.is_empty()
        && group.copied.iter().any(|(id, done)| done.end > 0 && is_of_target(id))
}
