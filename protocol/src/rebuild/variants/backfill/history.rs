//! Chooses the keys, totals and values that show whether the old table has anything that its views no longer give (Y-13).

use super::finalized;
use crate::observation::rebuild::Both;
use crate::rebuild::candidate::mapping::Mapping;
use crate::rebuild::changes::Partitions;
use crate::rebuild::comparison::identity::Value;
use crate::rebuild::method::Method;
use crate::rebuild::method::feed::Split;
use crate::rebuild::method::history::{Difference, History, Measure};
use crate::rebuild::table::aggregates::{adds_up, is_state, named_by, over_rows, plain};
use crate::rebuild::table::expression::{bare, reads};
use crate::rebuild::table::side::{Expiry, Family};
use crate::sql::data_type::{Kind, Type};
use crate::sql::quoting::identifier;
use crate::sql::table::column::Column;
use std::collections::BTreeSet;

impl History {
    /// `is_repeatable` says that the views give the same values whenever they get the same rows.
    pub(super) fn of(
        mapping: &Mapping,
        views: &[Method],
        kept: &Partitions,
        refused: BTreeSet<Difference>,
        is_repeatable: bool,
    ) -> Self {
        let history = Self::without(mapping, views, kept, refused, &BTreeSet::new(), &BTreeSet::new());
        Self { follows_the_log: is_repeatable && history.follows_the_log, ..history }
    }

    /// The same without the columns in `left_out`. Those in `without_values` count only in keys and totals.
    pub(crate) fn without(
        mapping: &Mapping,
        views: &[Method],
        kept: &Partitions,
        refused: BTreeSet<Difference>,
        left_out: &BTreeSet<String>,
        without_values: &BTreeSet<String>,
    ) -> Self {
        let Mapping { old, new, .. } = mapping;
        let feeds = Vec::from_iter(views.iter().filter_map(|it| it.feed()));
        let relates_rows = feeds.iter().any(|it| it.relates_rows);
        let counts_rows = !new.merges_rows() && !relates_rows && !feeds.iter().any(|it| it.groups_rows);
        let (mut totals, mut has_sum) = (Vec::new(), counts_rows);
        for column in
            new.columns.iter().filter(|it| mapping.origin(it).is_some() && !left_out.contains(&it.name))
        {
            let splits = splits_of(views, column);
            let is_version = new.version().and_then(|it| bare(it)).as_ref() == Some(&column.name);
            let is_stamped = feeds.iter().any(|it| it.stamped.contains(&column.name));
            let function = match splits[..] {
                _ if splits.contains(&&Split::Changed) || (relates_rows && !new.has_in_keys(column)) => {
                    continue;
                }
                _ if new.has_in_keys(column) && is_stamped => continue,
                _ if is_version => "max",
                _ if new.combines(column) => "sum",
                _ if new.merges_rows() || counts_rows => continue,
                [Split::Total(function)] => function.as_str(),
                _ => continue,
            };
            let function = named_by(column).unwrap_or_else(|| function.to_owned());
            if let Some(total) = total(mapping, column, &function) {
                has_sum |= adds_up(&function);
                totals.push(total);
            }
        }
        if counts_rows {
            totals.push(Measure {
                value: Both { old: "count()", new: "count()" }.map(str::to_owned),
                error: 0,
            });
        }
        let in_both = |old: String| Some(Value { new: mapping.on_new(&old)?, old });
        let is_key = |it: &Value| {
            (!new.merges_rows() || new.follows_from(&it.new, &new.identity()))
                && !depends_on_the_split(views, &it.new)
                && reads(&it.new, &new.columns).iter().all(|column| !left_out.contains(&column.name))
        };
        let on_old =
            |it: &Expiry| Expiry { at: mapping.on_old(&it.at), condition: mapping.on_old(&it.condition) };
        let on_new = |rule: &Expiry| {
            Some(Expiry { at: mapping.on_new(&rule.at)?, condition: mapping.on_new(&rule.condition)? })
        };
        let key = Vec::from_iter(old.identity().into_iter().filter_map(in_both).filter(is_key));
        let compares_values = refused.contains(&Difference::Changed);
        // A merged row may expire with the earliest of the rows that it combines, so it still counts.
        let new_expiry = old.expiry.iter().filter_map(on_new).chain(new.expiry.clone());
        Self {
            values: if compares_values {
                finalized::values(mapping, views, &key, counts_rows, &(left_out | without_values))
            } else {
                Vec::new()
            },
            key,
            drops_zeros: new.family == Family::Summing && !totals.is_empty(),
            old_expiry: new.expiry.iter().map(on_old).chain(old.expiry.clone()).collect(),
            new_expiry: new_expiry.filter(|_| !new.merges_rows()).collect(),
            kept: kept.clone(),
            totals,
            refused,
            // No log shows what a TTL deletes, and without a sum the comparison takes that for added rows.
            follows_the_log: has_sum || feeds.iter().all(|feed| feed.expiry.is_empty()),
        }
    }
}

/// How the views' results for this column depend on the split into inserts, unless they do not.
pub(super) fn splits_of<'a>(views: &'a [Method], column: &Column) -> Vec<&'a Split> {
    let mut splits = Vec::from_iter(views.iter().filter_map(|view| view.feed()?.splits.get(&column.name)));
    splits.dedup();
    splits
}

/// Whether an expression over the candidate's columns reads an aggregate of one of these views, or the time of an insert.
pub(crate) fn depends_on_the_split(views: &[Method], expression: &str) -> bool {
    views.iter().flat_map(Method::feeds).any(|(Method { mapping, .. }, feed)| {
        reads(&mapping.on_old(expression), &mapping.old.columns)
            .iter()
            .any(|it| feed.splits.contains_key(&it.name))
            || reads(expression, &mapping.new.columns).iter().any(|it| feed.stamped.contains(&it.name))
    })
}

fn total(mapping: &Mapping, column: &Column, function: &str) -> Option<Measure> {
    let origin = mapping.origin(column)?;
    let value = Value { old: merged(origin, function)?, new: merged(column, function)? };
    Some(Measure { value, error: finalized::rounding(origin, column, function) })
}

/// Gives SQL that aggregates the column into a number which more rows do not lower, or `None` if there is no such number. It uses
/// `function`, unless the column's type names another.
fn merged(column: &Column, function: &str) -> Option<String> {
    let (name, data_type) = (identifier(&column.name), Type::parse(&column.data_type));
    let function = named_by(column).unwrap_or_else(|| function.to_owned());
    let kind = data_type
        .arguments
        .get(1)
        .filter(|_| is_state(column))
        .map_or(data_type.kind(), |it| Type::parse(it).kind());
    let is_number = matches!(kind, Kind::Integer | Kind::Float | Kind::Decimal | Kind::Date | Kind::DateTime);
    let value = format!("toFloat64({}({name}))", over_rows(column, &function));
    match plain(&function).as_str() {
        "count" | "uniq" | "uniqexact" | "uniqcombined" | "uniqcombined64" | "uniqhll12" => Some(value),
        "sum" | "max" if is_number => Some(value),
        "min" if is_number => Some(format!("-{value}")),
        _ => None,
    }
}
