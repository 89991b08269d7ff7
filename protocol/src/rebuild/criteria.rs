//! Y-15: what is compared between the two tables. They are at different points of their merges, so that is only what no merge changes.

use super::aggregates::{adds_up, is_state, named_by, over_rows, plain};
use super::column::Column;
use super::expression::bare;
use super::mapping::{Inserted, Mapping};
use super::redesign::ttl::expires_sooner;
use super::side::{Expiry, Family, Side};
use crate::observation::rebuild::Both;
use crate::sql::data_type::{Kind, Type};
use crate::sql::quoting::identifier;
use crate::sql::values::{canonical, has_floats};

/// Their results do not depend on the order of merges, apart from the rounding of floats.
const UNORDERED: [&str; 7] = ["min", "max", "uniq", "uniqexact", "groupbitand", "groupbitor", "groupbitxor"];
const HOUR_SECONDS: u64 = 3_600;
/// A row that expires this many hours after the start of the rebuild, or never, is always compared.
pub const LAST_HOUR: u64 = 10_000;

/// What the comparison of the target with the candidate looks at.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Criteria {
    /// The TTLs that both tables can evaluate, over the columns of each.
    pub expiry: Both<Vec<Expiry>>,
    /// The target's TTLs among them, over the candidate's columns. They can leave the candidate with rows that the target has lost.
    pub target_expiry: Vec<Expiry>,
    /// The candidate may keep such rows for good.
    pub(crate) outlives_target: bool,
    /// The TTLs of each table of a rebuild, all over the target's columns.
    pub own_expiry: Both<Vec<Expiry>>,
    /// It is 0 if release 0.1.4 has computed the same sums. That release hashed -0 unlike 0, and took a deadline of 0 for a past one.
    pub(crate) revision: u32,
    /// The candidate merges the rows that agree in these values.
    pub identity: Both<Vec<String>>,
    /// The target's partition key, as far as the candidate has its columns.
    pub old_partition_key: Both<Vec<String>>,
    pub content: Content,
    /// FINAL on the target would not merge its rows as the candidate does, so both tables are grouped by the new identity.
    pub regroups: bool,
    /// Rows that the target keeps apart may have one identity in the candidate.
    pub(crate) may_join: bool,
    /// All that is compared is exact sums, whose totals over the parts of each table no merge changes.
    pub(crate) has_only_sums: bool,
    pub(crate) columns_left_out: Vec<String>,
    /// A lost row can change a column that is left out, and nothing else. Only the query log then shows a part that was dropped.
    pub(crate) needs_the_log: bool,
}

/// What is compared of the rows with one identity.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Content {
    /// The row that merges keep, and in a MergeTree every row.
    #[default]
    Row,
    /// Only that there is a row, because either of them may win.
    Presence,
    Aggregates(Vec<Aggregate>),
}

/// A column whose merged value does not depend on the order of merges.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Aggregate {
    pub column: Column,
    /// The aggregate function that gives this value.
    pub function: String,
    pub is_state: bool,
    /// It is a sum or a count.
    pub adds_up: bool,
    /// How far two floats may differ, in parts per million. It is 0 for an exact value.
    pub error: u32,
}

impl Criteria {
    pub(super) fn of(mapping: &Mapping, deduplicates: bool, may_join: bool) -> Self {
        let Mapping { old, new, .. } = mapping;
        let is_copied = |column: &Column| mapping.inserted(&column.name).is_some();
        let has_another_version =
            old.merges_rows() && !mapping.is_same_argument(old.version(), new.version());
        let mut aggregates = Aggregate::all(new);
        // Without Deduplication, and for rows that collapse, the scans rule out that identities are joined.
        let joins = deduplicates && may_join && new.sign().is_none();
        // A Float32 sum of many joined rows drifts beyond any tolerance.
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
        let needs_the_log = match &content {
            Content::Row => false,
            Content::Presence => true,
            Content::Aggregates(all) => {
                !all.iter().any(|it| it.function == "countMerge")
                    && left_out.iter().any(|it| is_copied(it) && new.combines(it))
            }
        };
        let identity = hashed_identity(new);
        let (expiry, target_expiry) = shared_expiry(mapping);
        let own_expiry = Both { old: old.expiry.clone(), new: expiry.old[..new.expiry.len()].to_vec() };
        let has_floats = new.columns.iter().any(|it| has_floats(&it.data_type));
        let has_only_sums = content.has_only_sums(mapping)
            && expires_by_key(old, &expiry.old)
            && expires_by_key(new, &expiry.new)
            && expires_by_key(old, &old.expiry);
        Self {
            revision: u32::from(has_floats || has_only_sums || !expiry.new.is_empty()),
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
            needs_the_log,
            content,
        }
    }

    /// The results of a view are compared with what the proofs have read, so only what adds up over the candidate's parts counts.
    pub(super) fn of_view(source: &Side, new: &Side) -> Self {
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
    fn has_only_sums(&self, mapping: &Mapping) -> bool {
        let Self::Aggregates(all) = self else { return false };
        // A weighted sum has only as many bits as its column, and with few it could miss a difference.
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
        let identity = unsorted_identity(table);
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
        table.columns.iter().filter(|it| table.combines(it)).filter_map(Self::of).collect()
    }

    /// The columns whose totals over all parts no merge changes.
    pub(super) fn lasting_sums(table: &Side) -> Vec<Self> {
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

/// Whether the rows of one identity expire together. Otherwise a merge moves a sum to another hour of expiry.
fn expires_by_key(table: &Side, rules: &[Expiry]) -> bool {
    let identity = unsorted_identity(table);
    rules.iter().flat_map(|it| [&it.at, &it.condition]).all(|it| table.follows_from(it, &identity))
}

fn unsorted_identity(table: &Side) -> Vec<String> {
    table.identity().iter().map(|it| it.trim_end_matches(" DESC").to_owned()).collect()
}

/// Merges take -0 for 0, and a sparse part stores it so.
fn hashed_identity(table: &Side) -> Vec<String> {
    let hashed = |element: String| match bare(&element).and_then(|name| table.column(&name)) {
        Some(column) if has_floats(&column.data_type) => canonical(&element, &column.data_type),
        _ => element,
    };
    unsorted_identity(table).into_iter().map(hashed).collect()
}

/// Gives the TTLs of both tables, and those of the target alone over the candidate's columns. If the candidate lacks a column of the
/// target's TTL, a row that this TTL deletes counts as a difference.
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

/// Sums are kept by the hour in which their rows expire, counted from the start of the rebuild and rounded down to one of these.
/// The steps grow by a quarter, so that a part has few sums.
pub fn hours() -> impl Iterator<Item = u64> {
    std::iter::successors(Some(0), |hour| (*hour < LAST_HOUR).then(|| LAST_HOUR.min(hour + 1.max(hour / 4))))
}

/// No TTL can have deleted the rows from this hour on.
pub(crate) fn first_unexpired_hour(started_seconds: u64, now_seconds: u64) -> u64 {
    LAST_HOUR.min(now_seconds.saturating_sub(started_seconds) / HOUR_SECONDS + 1)
}

/// The comparison leaves out a further hour, so that its sums still hold for the audit.
pub(crate) fn first_compared_hour(started_seconds: u64, now_seconds: u64) -> u64 {
    first_unexpired_hour(started_seconds, now_seconds + HOUR_SECONDS)
}
