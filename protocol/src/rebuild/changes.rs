//! Y-3: what has happened to proved rows since their proof, in either table, and what has to be copied again.
//!
//! The comparison (Y-15) would find most of these changes too, but only after the copy.
//! The numbers in the record show that something has changed, also after a restart. The last look, which only the running
//! process has, can show that the change was harmless.

use super::chunk::is_border;
use super::expression::{objection, reads};
use super::method::{Method, Unit};
use super::sources::{MOVING, moving};
use crate::observation::parts::{Ends, Part, Parts};
use crate::observation::rebuild::{Both, Mutation, Table};
use crate::record::rebuild::{Checkpoint, Group, Proved, Watermark};
use crate::sql::marks::settings;
use crate::sql::quoting::literal;
use std::collections::BTreeSet;

/// The default of `finished_mutations_to_keep`.
const MUTATIONS_KEPT: usize = 100;

/// Partitions of the target.
pub(crate) type Partitions = BTreeSet<String>;

/// Forgets all that these linked groups have copied. Their candidates' rows are unproved from then on, so they are deleted.
pub(crate) fn void_all(groups: &mut [Group]) {
    for group in groups {
        group.copied.clear();
        group.sliced = None;
        group.checkpoint = None;
        group.ledger = None;
        group.proved = Some(Proved::default());
    }
}

/// Has these partitions deleted from the candidates of linked groups, and copied again.
pub(crate) fn void(groups: &mut [Group], method: &Method, partitions: &Partitions) {
    for id in partitions.iter().map(|it| it.trim_start_matches(MOVING)) {
        // The candidate does not show which pass has copied a row.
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

/// Y-14: before the first slice of any of these groups.
pub(crate) fn set_checkpoint(groups: &mut [Group]) {
    for group in groups {
        let candidate_ends = group.proved.as_ref().map(|it| it.ends.clone()).unwrap_or_default();
        group.checkpoint =
            Some(Checkpoint { copied: group.copied.clone(), candidate_ends, ledger: group.ledger.clone() });
    }
}

/// Whether the candidate's proved rows are as the proofs have left them.
pub(crate) fn is_candidate_intact(group: &Group, method: &Method, new: &Parts) -> bool {
    // Release 0.1.2 has recorded what it copied, but not what it proved.
    let Some(proved) = &group.proved else { return false };
    let side = &method.mapping.new;
    let blocks: u64 = proved.ends.iter().map(|(id, end)| new.blocks_below(id, *end)).sum();
    let below = new.list.iter().filter(|part| proved.ends.get(&part.partition) > Some(&part.max_block));
    let may_lose = proved.is_deleting || (side.may_empty_parts() && blocks > 0);
    let is_mixed = proved.ends.iter().any(|(id, end)| new.has_part_across(id, *end));
    let is_untouched = new.foreign_mutation <= proved.foreign_mutation
        && (blocks >= proved.blocks || may_lose)
        && below.map(|part| part.rows).sum::<u64>() <= proved.rows;
    (is_untouched || (method.only_compares && !method.needs_the_log())) && !(is_mixed && side.merges_rows())
}

/// Takes back the slices of a part that has been merged or has lost rows, because their offsets mean nothing any more.
/// True if there were any.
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
        let is_mixed = |ends: &Ends| ends.iter().any(|(id, end)| its.new.has_part_across(id, *end));
        ends.is_some_and(|ends| !(is_mixed(ends) && method.mapping.new.merges_rows()))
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
    let now = group.watermark(&sliced.partition);
    group.ledger = sliced.ledger;
    let Watermark { end, rows, blocks, scanned, .. } = sliced.before;
    group.copied.insert(sliced.partition, Watermark { end, rows, blocks, scanned, ..now });
    let proved = group.proved.get_or_insert_default();
    proved.ends.extend(sliced.candidate_ends);
    proved.is_deleting = true;
}

/// The partitions in which copied and uncopied rows can no longer be told apart.
pub(crate) fn mixed(group: &Group, method: &Method, old: &Parts) -> Partitions {
    let mixed =
        group.copied.iter().filter(|(id, done)| !is_border(old, id, done.end, method.of_partition(id).unit));
    mixed.map(|(id, _)| id.clone()).collect()
}

/// The partitions whose copied or scanned rows were mutated or dropped. `before` is the target when they last had not.
pub(crate) fn changed(group: &Group, old: &Parts, before: Option<&Parts>, now_seconds: u64) -> Partitions {
    let has_changed = |(id, done): &(&String, &Watermark)| {
        let is_mutated = old.mutations.get(*id) > Some(&done.mutation);
        let is_kept = |part: &Part| match old.within(id, &(part.min_block..part.max_block + 1)) {
            [] => (1..=now_seconds).contains(&part.expires_seconds),
            // A mutation renames the parts that it does not change.
            [now] if is_mutated => now.checksum == part.checksum && !old.has_patches,
            [now] => now.min_block <= part.min_block && part.max_block <= now.max_block,
            _ => false,
        };
        let reached = 0..done.end.max(done.scanned);
        let is_harmless = || before.is_some_and(|it| it.within(id, &reached).iter().all(is_kept));
        (is_mutated || old.blocks_below(id, done.end) < done.blocks) && !is_harmless()
    };
    group.copied.iter().filter(has_changed).map(|(id, _)| id.clone()).collect()
}

/// Whether the mutation with this number may have missed copied rows, because the target's TTL had deleted them. No part shows that.
pub(crate) fn may_miss_expired_rows(group: &Group, method: &Method, number: u64) -> bool {
    let is_of_target = |id: &str| method.of_partition(id).feed.is_none();
    number > group.followed_mutation
        && !method.criteria.target_expiry.is_empty()
        && group.copied.iter().any(|(id, done)| done.end > 0 && is_of_target(id))
}

/// The mutations that these partitions have got since their rows were copied, and those that may have missed expired rows.
pub(crate) fn mutations_since<'a>(
    group: &Group,
    method: &Method,
    partitions: &Partitions,
    all: &'a [Mutation],
) -> Vec<&'a Mutation> {
    let is_new = |it: &&Mutation| {
        may_miss_expired_rows(group, method, it.number)
            || partitions.iter().any(|id| is_new_in(group, it, id))
    };
    all.iter().filter(is_new).collect()
}

fn is_new_in(group: &Group, mutation: &Mutation, id: &str) -> bool {
    mutation.block(id) > Some(group.watermark(id).mutation)
}

/// DELETEs of the target that the candidate can repeat.
#[derive(Debug)]
pub(crate) struct Replay {
    /// Over the target's columns, and over the candidate's.
    pub(crate) condition: Both<String>,
    /// The changed partitions that need nothing else.
    pub(crate) explained: Partitions,
}

impl Replay {
    /// `finished` has the target's mutations, the oldest first.
    pub(crate) fn of(
        group: &Group,
        method: &Method,
        target: &Table,
        changed: &Partitions,
        finished: &[Mutation],
    ) -> Option<Self> {
        // The candidate has other rows than the table that got the DELETE.
        if !method.variant.keeps_rows_in_place() {
            return None;
        }
        let old = &target.parts;
        let new = mutations_since(group, method, changed, finished);
        let kept =
            settings(&target.engine_full).get("finished_mutations_to_keep").and_then(|it| it.parse().ok());
        if new.is_empty() || new.len() >= kept.unwrap_or(MUTATIONS_KEPT) || target.may_have_patches() {
            return None;
        }
        // It would also delete the rows that were inserted after it.
        let is_overtaken = |it: &&Mutation| {
            group.copied.iter().any(|(id, done)| it.block(id).is_some_and(|block| block < done.end))
        };
        if new.iter().any(is_overtaken) {
            return None;
        }
        let conditions = new.iter().map(|it| Some(format!("({})", it.deletes()?)));
        let on_old = conditions.collect::<Option<Vec<_>>>()?.join(" OR ");
        let on_new = method.mapping.on_new(&on_old)?;
        if !deletes_alike(method, &Both { old: on_old.clone(), new: on_new }) {
            return None;
        }
        let each = new.iter().map(|it| in_its_partitions(group, method, old, it));
        let condition = Both { old: on_old, new: each.collect::<Option<Vec<_>>>()?.join(" OR ") };
        let is_explained = |id: &&String| {
            let end = group.watermark(id).end;
            // A dropped partition looks like one that a DELETE has emptied, and so does a last part that later rows have cancelled.
            let remaining = if method.unit == Unit::Block { 0..end } else { end.saturating_sub(1)..end };
            let is_last =
                |it: &&Mutation| is_new_in(group, it, id) && it.block(id) >= old.mutations.get(*id).copied();
            new.iter().any(is_last) && (end == 0 || !old.within(id, &remaining).is_empty())
        };
        let explained = changed.iter().filter(is_explained).cloned().collect();
        Some(Self { condition, explained })
    }
}

/// The condition of a DELETE over the candidate's columns. In a partition where the DELETE has no block, rows that match are newer,
/// unless that partition had expired by then.
fn in_its_partitions(group: &Group, method: &Method, old: &Parts, delete: &Mutation) -> Option<String> {
    let condition = method.mapping.on_new(&format!("({})", delete.deletes()?))?;
    if group.copied.iter().all(|(id, done)| done.end == 0 || delete.block(id).is_some()) {
        return Some(condition);
    }
    let expired = group.copied.keys().filter(|id| old.of(id).is_empty());
    let ids = Vec::from_iter(delete.blocks.keys().chain(expired).map(|id| literal(id))).join(", ");
    Some(format!("({condition} AND {} IN ({ids}))", method.old_partition.as_ref()?))
}

/// The two tables are at different points of their merges, so a condition must hold for all rows of an identity or for none.
fn deletes_alike(method: &Method, condition: &Both<String>) -> bool {
    let (old, new) = (&method.mapping.old, &method.mapping.new);
    objection(&condition.old, &old.columns).is_none()
        && reads(&condition.old, &old.columns).iter().all(|it| it.is_stored())
        && (!old.merges_rows() || old.follows_from(&condition.old, &old.identity()))
        && (!new.merges_rows() || new.follows_from(&condition.new, &new.identity()))
}
