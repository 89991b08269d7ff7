//! Decides what is compared between the old and the new table. One may have merged rows that the other has not merged yet, so only
//! values that no merge changes can be compared (Y-15).

use crate::observation::rebuild::Both;
use crate::rebuild::candidate::mapping::{Inserted, Mapping};
use crate::rebuild::candidate::redesign::ttl::expires_sooner;
use crate::rebuild::table::aggregates::{adds_up, is_state, named_by, over_rows, plain};
use crate::rebuild::table::expression::bare;
use crate::rebuild::table::side::{Expiry, Family, Side};
use crate::sql::data_type::{Kind, Type};
use crate::sql::quoting::identifier;
use crate::sql::table::column::Column;
use crate::sql::values::{canonical, has_floats};
use std::num::NonZeroU16;

/// The aggregate functions whose results do not depend on the order of merges, apart from the rounding of floats.
const UNORDERED: [&str; 7] = ["min", "max", "uniq", "uniqexact", "groupbitand", "groupbitor", "groupbitxor"];
/// A state of one of these functions holds more than the result by which it is compared.
const HOLD_MORE: [&str; 5] = ["avg", "uniq", "uniqexact", "argmin", "argmax"];
/// Each of these is one bit of a revision.
const ITEMS_REVISION: u32 = 2;
const TYPES_REVISION: u32 = 4;
/// The bits from here on have `json_version`.
const JSON_SHIFT: u32 = 16;
const HOUR_SECONDS: u64 = 3_600;
/// The comparison groups rows by the hour of their TTL deadline, counted from the start of the rebuild. This last hour also takes all
/// rows that expire later or never, and they are always compared.
pub const LAST_HOUR: u64 = 10_000;

/// What the comparison of the target with the candidate looks at.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Criteria {
    /// The TTL rules that can be evaluated on both tables, written once over the columns of each. The comparison leaves out the rows
    /// that they delete soon.
    pub expiry: Both<Vec<Expiry>>,
    /// The old table's TTL rules, written over the new table's columns. They select rows that the old table may have deleted, but that
    /// the new table still has.
    pub target_expiry: Vec<Expiry>,
    /// The new table's TTL may keep a row for longer than the old table's does, or for ever.
    pub(crate) outlives_target: bool,
    /// Each table's own TTL rules. Both lists are written over the old table's columns.
    pub own_expiry: Both<Vec<Expiry>>,
    /// Release 0.1.4 gives other checksums. It hashed -0 unlike 0, and took a TTL deadline of 0 for a past one.
    is_corrected: bool,
    /// The table has an array, a map or a JSON column, and their checksums use a faster formula than up to release 0.1.5. That hashes
    /// the items of an array or a map instead of its text.
    pub hashes_items: bool,
    /// A `JSON` or `Dynamic` column gets another such type, so its checksum covers the types of its values. Up to release 0.1.6 it
    /// covered only their text.
    pub hashes_types: bool,
    /// A `JSON` column keeps its type, so its checksum takes the values as GROUP BY does, and need not print them. The result may
    /// differ between versions of the server, so this is a hash of their version.
    pub json_version: Option<NonZeroU16>,
    /// The new table's sorting key and partition key, as SQL over each table. The new table merges the rows that agree in these values.
    pub identity: Both<Vec<String>>,
    /// The target's partition key, as far as the candidate has its columns.
    pub old_partition_key: Both<Vec<String>>,
    pub content: Content,
    /// FINAL on the old table would not merge rows as the new table does, so the comparison uses GROUP BY the new keys on both tables.
    pub regroups: bool,
    /// Rows that the old table keeps apart may have the same keys in the new table, and merge there.
    pub(crate) may_join: bool,
    /// Every compared column is an exact sum. Merges do not change its total, so each table can be added up part by part, without
    /// FINAL.
    pub(crate) has_only_sums: bool,
    pub(crate) columns_left_out: Vec<String>,
    /// In a union, rows with the same key and version may differ in these columns, which each server has filled itself (Y-21).
    pub stamped: Vec<String>,
    /// A compared value can change unnoticed: a sum of floats within its tolerance, or a state that keeps its result.
    pub(crate) is_approximate: bool,
    /// The comparison can miss a lost row, because that may change only columns that are not compared, or not exactly. Only
    /// `system.query_log` then shows that a part was dropped.
    pub(crate) needs_the_log: bool,
}

/// What is compared for each set of rows with the same sorting key and partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Content {
    /// The whole row that merges keep is compared. In a plain MergeTree, that is every row.
    #[default]
    Row,
    /// Only the presence of the key is compared, because the two tables may keep different rows for it.
    Presence,
    Aggregates(Vec<Aggregate>),
}

/// A column whose merged value does not depend on the order of merges.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Aggregate {
    pub column: Column,
    /// The aggregate function that computes the column's merged value from several rows.
    pub function: String,
    pub is_state: bool,
    /// The function is a sum or a count.
    pub adds_up: bool,
    /// How far two floats may differ, in parts per million. It is 0 for an exact value.
    pub error: u32,
}

impl Criteria {
    pub(crate) fn of(mapping: &Mapping, deduplicates: bool, may_join: bool) -> Self {
        let Mapping { old, new, .. } = mapping;
        let is_copied = |column: &Column| mapping.inserted(&column.name).is_some();
        let has_another_version =
            old.merges_rows() && !mapping.is_same_argument(old.version(), new.version());
        let mut aggregates = Aggregate::all(new);
        // Rows with different old keys can merge only if `Deduplication` is accepted and the engine is not a collapsing one. Otherwise
        // a check of the keys fails the rebuild first.
        let joins = deduplicates && may_join && new.sign().is_none();
        // If rows with different old keys merge, their Float32 sum drifts beyond any tolerance, so it is not compared.
        aggregates.retain(|it| is_copied(&it.column) && (it.error <= 1 || !joins));
        let mut is_widened = false;
        for aggregate in &mut aggregates {
            let Some(origin) = mapping.origin(&aggregate.column) else { continue };
            is_widened |= origin.data_type != aggregate.column.data_type;
            if aggregate.error > 0 {
                aggregate.error = aggregate.error.max(rounding_error(origin));
            }
        }
        let content = match new.family {
            Family::Summing | Family::Aggregating => Content::Aggregates(aggregates),
            Family::Replacing if deduplicates && has_another_version => Content::Presence,
            _ => Content::Row,
        };
        let left_out = content.left_out(new, is_copied);
        let is_approximate = content.is_approximate(new);
        let needs_the_log = match &content {
            Content::Row => false,
            Content::Presence => true,
            Content::Aggregates(all) => {
                !all.iter().any(|it| it.function == "countMerge")
                    && (is_approximate || left_out.iter().any(|it| is_copied(it) && new.combines(it)))
            }
        };
        let identity = hashed_identity(new);
        let (expiry, target_expiry) = shared_expiry(mapping);
        let own_expiry = Both { old: old.expiry.clone(), new: expiry.old[..new.expiry.len()].to_vec() };
        let has_floats = new.columns.iter().any(|it| has_floats(&it.data_type));
        let has_items =
            |it: &Column| matches!(Type::parse(&it.data_type).name.as_str(), "Array" | "Map" | "JSON");
        let has_only_sums = content.has_only_sums(mapping)
            && expires_by_key(old, &expiry.old)
            && expires_by_key(new, &expiry.new)
            && expires_by_key(old, &old.expiry);
        Self {
            is_corrected: has_floats || has_only_sums || !expiry.new.is_empty(),
            hashes_items: new.columns.iter().any(has_items),
            hashes_types: mapping.inserted.iter().any(Inserted::may_retype_values),
            json_version: None,
            may_join,
            has_only_sums,
            expiry,
            outlives_target: expires_sooner(new, old),
            target_expiry,
            own_expiry,
            identity: Both { old: identity.iter().map(|it| mapping.on_old(it)).collect(), new: identity },
            old_partition_key: Both {
                old: old.partition_key.clone(),
                new: old.partition_key.iter().filter_map(|it| mapping.on_new(it)).collect(),
            },
            regroups: is_widened || joins,
            columns_left_out: left_out.iter().map(|it| it.name.clone()).collect(),
            stamped: Vec::new(),
            is_approximate,
            needs_the_log,
            content,
        }
    }

    /// The version of the checksum formula, which is stored with a checksum.
    pub(crate) fn revision(&self) -> u32 {
        u32::from(self.is_corrected)
            + u32::from(self.hashes_items) * ITEMS_REVISION
            + u32::from(self.hashes_types) * TYPES_REVISION
            + self.json_version.map_or(0, |it| u32::from(it.get()) << JSON_SHIFT)
    }

    /// Changes to the formula of a stored checksum. It is false if this release does not have that formula.
    pub(crate) fn follow_revision(&mut self, stored: u32) -> bool {
        self.hashes_items = stored & ITEMS_REVISION != 0;
        self.hashes_types = stored & TYPES_REVISION != 0;
        self.json_version.take_if(|_| stored >> JSON_SHIFT == 0);
        self.revision() == stored
    }

    /// Gives the criteria for one view of a backfill. The new table is compared with checksums that were added up during the copy, so
    /// only totals that no merge changes can be used.
    pub(crate) fn of_view(source: &Side, new: &Side) -> Self {
        let sums = Aggregate::lasting_sums(new);
        let needs_the_log = new.merges_rows() && sums.is_empty();
        let content = if new.merges_rows() { Content::Aggregates(sums) } else { Content::Row };
        let left_out = if needs_the_log { new.stored_columns() } else { content.left_out(new, |_| true) };
        Self {
            expiry: Both { old: source.expiry.clone(), new: new.expiry.clone() },
            identity: Both { old: source, new }.map(hashed_identity),
            columns_left_out: left_out.iter().map(|it| it.name.clone()).collect(),
            needs_the_log,
            content,
            ..Self::default()
        }
    }
}

impl Content {
    fn is_approximate(&self, table: &Side) -> bool {
        let holds_more =
            |column: &Column| named_by(column).is_some_and(|it| HOLD_MORE.contains(&plain(&it).as_str()));
        let rounds = matches!(self, Self::Aggregates(all) if all.iter().any(|it| it.error > 0));
        rounds || table.stored_columns().into_iter().any(holds_more)
    }

    fn has_only_sums(&self, mapping: &Mapping) -> bool {
        let Self::Aggregates(all) = self else { return false };
        // The checksum multiplies each value by a hash of its key, and has only as many bits as the column. With 8 or 16 bits it could
        // miss a difference.
        let is_narrow =
            |column: &Column| ["Int8", "Int16", "Bool"].iter().any(|it| column.data_type.contains(it));
        let is_unchanged =
            |column: &Column| mapping.inserted(&column.name).is_some_and(Inserted::is_unchanged);
        !all.is_empty()
            && all
                .iter()
                .all(|it| it.adds_up && it.error == 0 && is_unchanged(&it.column) && !is_narrow(&it.column))
    }

    fn left_out<'a>(&self, table: &'a Side, is_copied: impl Fn(&Column) -> bool) -> Vec<&'a Column> {
        let identity = table.identity();
        let is_key =
            |it: &Column| table.merges_rows() && table.follows_from(&identifier(&it.name), &identity);
        let is_compared = |column: &Column| match self {
            Self::Row => is_copied(column) && column.has_stable_value(),
            Self::Presence => false,
            Self::Aggregates(all) => all.iter().any(|it| it.column == *column),
        };
        table.stored_columns().into_iter().filter(|it| !is_key(it) && !is_compared(it)).collect()
    }
}

impl Aggregate {
    fn all(table: &Side) -> Vec<Self> {
        table.columns.iter().filter(|it| table.surely_combines(it)).filter_map(Self::of).collect()
    }

    /// Gives the exact sum and count columns whose totals over the whole table no merge changes.
    pub(crate) fn lasting_sums(table: &Side) -> Vec<Self> {
        let expires_together = expires_by_key(table, &table.expiry);
        Self::all(table).into_iter().filter(|it| it.adds_up && it.error == 0 && expires_together).collect()
    }

    fn of(column: &Column) -> Option<Self> {
        let is_number =
            matches!(Type::parse(&column.data_type).kind(), Kind::Integer | Kind::Float | Kind::Decimal);
        let name = named_by(column).or(is_number.then(|| "sumWithOverflow".to_owned()))?;
        let (plain, adds_up) = (plain(&name), adds_up(&name));
        let rounds = plain == "avg" || (adds_up && plain != "count");
        (adds_up || rounds || UNORDERED.contains(&plain.as_str())).then(|| Self {
            column: column.clone(),
            function: over_rows(column, &name),
            is_state: is_state(column),
            adds_up,
            error: if rounds { rounding_error(column) } else { 0 },
        })
    }
}

/// How far two sums of this column's values may differ, in parts per million.
fn rounding_error(column: &Column) -> u32 {
    let errors = [("BFloat16", 100_000), ("Float32", 1_000), ("Float64", 1)];
    errors.iter().find(|(name, _)| column.data_type.contains(name)).map_or(0, |(_, error)| *error)
}

/// Whether rows with the same keys always expire together under these TTL rules. Otherwise a merge can change when a summed value
/// expires.
fn expires_by_key(table: &Side, rules: &[Expiry]) -> bool {
    let identity = table.identity();
    rules.iter().flat_map(|it| [&it.at, &it.condition]).all(|it| table.follows_from(it, &identity))
}

/// Gives the table's keys as SQL for hashing. A float key of -0 becomes 0, because merges treat the two as equal and a sparse part
/// stores -0 as 0.
fn hashed_identity(table: &Side) -> Vec<String> {
    let hashed = |element: String| match bare(&element).and_then(|name| table.column(&name)) {
        Some(column) if has_floats(&column.data_type) => canonical(&element, &column.data_type),
        _ => element,
    };
    table.identity().into_iter().map(hashed).collect()
}

/// Gives the TTL rules of both tables over the columns of each, and then those of the old table alone over the new table's columns. A
/// rule is left out if the new table lacks one of its columns, so a row that it deletes counts as a difference.
fn shared_expiry(mapping: &Mapping) -> (Both<Vec<Expiry>>, Vec<Expiry>) {
    let mut of_target = Vec::new();
    let mut both = Both { old: Vec::new(), new: mapping.new.expiry.clone() };
    for Expiry { at, condition } in &mapping.new.expiry {
        both.old.push(Expiry { at: mapping.on_old(at), condition: mapping.on_old(condition) });
    }
    for rule in &mapping.old.expiry {
        if let Some((at, condition)) = mapping.on_new(&rule.at).zip(mapping.on_new(&rule.condition)) {
            both.old.push(rule.clone());
            of_target.push(Expiry { at, condition });
        }
    }
    both.new.extend(of_target.clone());
    (both, of_target)
}

/// Gives the buckets, in hours since the start of the rebuild, by which checksums are kept so that expired rows can be left out later.
/// A row counts in the last bucket before its TTL deadline. The steps grow by a quarter, so that a part has few buckets.
pub fn hours() -> impl Iterator<Item = u64> {
    std::iter::successors(Some(0), |hour| (*hour < LAST_HOUR).then(|| LAST_HOUR.min(hour + 1.max(hour / 4))))
}

/// Gives the first hour, counted from the start of the rebuild, whose rows cannot have reached their TTL deadline yet.
pub(crate) fn first_unexpired_hour(started_seconds: u64, now_seconds: u64) -> u64 {
    LAST_HOUR.min(now_seconds.saturating_sub(started_seconds) / HOUR_SECONDS + 1)
}

/// Gives the first hour of expiry whose rows are compared. Rows that expire within the next hour are left out too, so that the
/// checksums still hold when the old table is checked again after the switch.
pub(crate) fn first_compared_hour(started_seconds: u64, now_seconds: u64) -> u64 {
    first_unexpired_hour(started_seconds, now_seconds + HOUR_SECONDS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::rebuild::Table;
    use crate::rebuild::table::side::Structure;
    use crate::types::code::ErrorCode;

    // proves: Y-15
    #[test]
    fn a_value_that_is_not_compared_exactly_needs_the_log() {
        for (data_type, is_approximate) in [
            ("SimpleAggregateFunction(sum, UInt64)", false),
            ("SimpleAggregateFunction(max, Float32)", false),
            ("SimpleAggregateFunction(sum, Float64)", true),
            ("AggregateFunction(sum, UInt8)", false),
            ("AggregateFunction(avgIf, UInt8, UInt8)", true),
            ("AggregateFunction(uniq, String)", true),
        ] {
            let table = Table {
                engine: "AggregatingMergeTree".into(),
                engine_full: "AggregatingMergeTree".into(),
                create_query: "CREATE TABLE db.t (k UInt64)".into(),
                ..Table::default()
            };
            let columns = [("k", "UInt64"), ("v", data_type)].map(|(name, data_type)| Column {
                name: name.into(),
                data_type: data_type.into(),
                ..Column::default()
            });
            let structure =
                Structure { columns: columns.into(), sorting_key: "k".into(), ..Structure::default() };
            let side = || Side::of(&table, &structure, ErrorCode::TargetInvalid).unwrap();
            let criteria = Criteria::of(&Mapping::of(side(), side(), &[], &[].into()).unwrap(), false, false);
            assert_eq!([criteria.is_approximate, criteria.needs_the_log], [is_approximate; 2], "{data_type}");
        }
    }

    // proves: Y-8
    #[test]
    fn a_sum_of_an_earlier_release_is_compared_by_its_own_formula() {
        for (stored, wanted) in [
            (0, None),
            (1, Some((false, false))),
            (3, Some((true, false))),
            (7, Some((true, true))),
            (9, None),
            (3 + (5 << JSON_SHIFT), Some((true, false))),
            (3 + (6 << JSON_SHIFT), None),
        ] {
            let mut criteria = Criteria {
                is_corrected: true,
                hashes_items: true,
                hashes_types: true,
                json_version: NonZeroU16::new(5),
                ..Criteria::default()
            };
            let is_known = criteria.follow_revision(stored);
            assert_eq!(
                is_known.then_some((criteria.hashes_items, criteria.hashes_types)),
                wanted,
                "{stored}"
            );
        }
    }
}
