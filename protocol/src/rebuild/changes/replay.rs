//! Decides which DELETEs on the old table can be repeated on the new one, so that their partitions need not be copied again (Y-3).

use super::{Partitions, may_miss_expired_rows};
use crate::observation::mutation::Mutation;
use crate::observation::rebuild::{Both, Table};
use crate::rebuild::chunks::unit::Unit;
use crate::rebuild::comparison::criteria::Content;
use crate::rebuild::method::Method;
use crate::rebuild::table::expression::{objection, reads};
use crate::rebuild::table::side::Family;
use crate::record::rebuild::Group;
use crate::sql::marks::settings;
use crate::sql::quoting::{identifier, literal};

/// The default of `finished_mutations_to_keep`.
const MUTATIONS_KEPT: usize = 100;

/// What is known about the old and the new table after the same DELETE has run on both.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Outcome {
    Equal,
    /// The tables may differ, so the changed partitions have to be compared again.
    Doubtful,
}

impl Outcome {
    /// Gives the outcome of repeating this mutation on the new table, or `None` if it cannot be repeated there.
    pub(crate) fn of(method: &Method, target: &Table, mutation: &Mutation) -> Option<Self> {
        let (old, new) = (&method.mapping.old, &method.mapping.new);
        let delete = mutation.deletes()?;
        let on_new = method.mapping.on_new(delete.condition)?;
        // A table that is not replicated does not say which partition an IN PARTITION has meant.
        let has_partition = method.old_partition.is_some() && !mutation.blocks.contains_key("");
        let means_the_same = method.keeps_rows_in_place()
            && (has_partition || !delete.is_confined)
            && objection(delete.condition, &old.columns).is_none()
            && reads(delete.condition, &old.columns).iter().all(|it| it.is_stored());
        if !means_the_same {
            return None;
        }
        // One table may have merged rows that the other has not. Only a condition on the keys is sure to select the same rows in both.
        let is_by_key = (!old.merges_rows() || old.follows_from(delete.condition, &old.identity()))
            && (!new.merges_rows() || new.follows_from(&on_new, &new.identity()));
        // If the table may have patch parts, the DELETE's mutation can conceal an earlier lightweight UPDATE, so equality is not
        // certain.
        if is_by_key && !target.may_have_patches() {
            return Some(Self::Equal);
        }
        let keeps_whole_rows =
            [old, new].iter().all(|it| matches!(it.family, Family::Plain | Family::Replacing));
        let compares_all = !method.needs_the_log()
            && !method.criteria.is_approximate
            && !method.criteria.outlives_target
            && added_values(method).is_some();
        ((is_by_key || keeps_whole_rows) && compares_all).then_some(Self::Doubtful)
    }
}

/// Gives the values of the columns that the comparison leaves out, as SQL over the old table, or `None` unless each is a new column
/// that reads only compared ones. If these values are deterministic, rows that compare as equal agree in them too.
pub(crate) fn added_values(method: &Method) -> Option<Vec<String>> {
    let (mapping, criteria) = (&method.mapping, &method.criteria);
    let value = |name: &String| {
        let added = mapping.new.column(name).filter(|_| mapping.inserted(name).is_none())?;
        let follows = mapping.follows_from_copied(added, &mapping.new.columns);
        (follows && criteria.content == Content::Row).then(|| mapping.on_old(&identifier(name)))
    };
    criteria.columns_left_out.iter().map(value).collect()
}

/// Gives the old table's mutations that the new table lacks: those that these partitions have had since they were copied, and those
/// that may have missed copied rows which a TTL had already deleted.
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
    /// The condition that selects the deleted rows, as SQL over each table.
    pub(crate) condition: Both<String>,
    /// The partitions whose changes these DELETEs fully explain, so that they need not be copied again.
    pub(crate) explained: Partitions,
    pub(crate) outcome: Outcome,
    /// All of the DELETEs are lightweight ones, which only mask their rows.
    pub(crate) is_lightweight: bool,
}

impl Replay {
    /// Combines the DELETEs since the copy into one for the new table, or gives `None` if there are none or a mutation cannot be
    /// repeated. `finished` has the old table's mutations, the oldest first.
    pub(crate) fn of(
        group: &Group,
        method: &Method,
        target: &Table,
        changed: &Partitions,
        finished: &[Mutation],
    ) -> Option<Self> {
        let old = &target.parts;
        let new = mutations_since(group, method, changed, finished);
        let kept =
            settings(&target.engine_full).get("finished_mutations_to_keep").and_then(|it| it.parse().ok());
        // A DELETE cannot be repeated once rows that were inserted after it are copied, because it would delete those too.
        let is_overtaken = |it: &&Mutation| {
            group.copied.iter().any(|(id, done)| it.block(id).is_some_and(|block| block < done.end))
        };
        if new.is_empty() || new.len() >= kept.unwrap_or(MUTATIONS_KEPT) || new.iter().any(is_overtaken) {
            return None;
        }
        let (mut outcome, mut is_lightweight) = (Outcome::Equal, true);
        let mut conditions = Both::<Vec<String>>::default();
        for mutation in &new {
            let delete = mutation.deletes()?;
            outcome = outcome.max(Outcome::of(method, target, mutation)?);
            is_lightweight &= delete.is_lightweight;
            conditions.old.push(format!("({})", delete.condition));
            conditions.new.push(in_its_partitions(group, method, target, mutation)?);
        }
        let is_explained = |id: &&String| {
            let end = group.watermark(id).end;
            // Require that some copied rows remain. A dropped partition looks like one that a DELETE has emptied, and so does a last
            // part that later rows have cancelled.
            let remaining = if method.unit == Unit::Block { 0..end } else { end.saturating_sub(1)..end };
            let is_last =
                |it: &&Mutation| is_new_in(group, it, id) && it.block(id) >= old.mutations.get(*id).copied();
            new.iter().any(is_last) && (end == 0 || !old.within(id, &remaining).is_empty())
        };
        let explained = changed.iter().filter(is_explained).cloned().collect();
        Some(Self { condition: conditions.map(|it| it.join(" OR ")), explained, outcome, is_lightweight })
    }
}

/// Gives a DELETE's condition over the new table's columns, limited to the partitions in which the DELETE has run. Matching rows
/// elsewhere were inserted after it, unless their partition had already expired in the old table.
fn in_its_partitions(group: &Group, method: &Method, target: &Table, mutation: &Mutation) -> Option<String> {
    let delete = mutation.deletes()?;
    let condition = method.mapping.on_new(&format!("({})", delete.condition))?;
    if group.copied.iter().all(|(id, done)| done.end == 0 || mutation.block(id).is_some()) {
        return Some(condition);
    }
    let expired = group.copied.keys().filter(|id| !delete.is_confined && target.parts.of(id).is_empty());
    let ids = Vec::from_iter(mutation.blocks.keys().chain(expired).map(|id| literal(id))).join(", ");
    Some(format!("({condition} AND {} IN ({ids}))", method.old_partition.as_ref()?))
}
