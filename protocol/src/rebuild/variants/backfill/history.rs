//! Chooses the keys and totals that show whether the old table has data which the views' source tables no longer have (Y-13).

use crate::observation::rebuild::Both;
use crate::rebuild::candidate::mapping::Mapping;
use crate::rebuild::changes::Partitions;
use crate::rebuild::comparison::identity::Value;
use crate::rebuild::method::Method;
use crate::rebuild::method::feed::Split;
use crate::rebuild::method::history::{History, Total};
use crate::rebuild::table::aggregates::{adds_up, is_state, named_by, over_rows, plain};
use crate::rebuild::table::column::Column;
use crate::rebuild::table::expression::{bare, reads};
use crate::rebuild::table::side::{Expiry, Family};
use crate::sql::data_type::{Kind, Type};
use crate::sql::quoting::identifier;

/// How far two computations of the same total may differ, in parts per million: for Float32, Float64 and estimates such as `uniq`.
const FLOAT32_ERROR: u32 = 1_000;
const FLOAT64_ERROR: u32 = 1;
const ESTIMATE_ERROR: u32 = 20_000;

impl History {
    pub(super) fn of(mapping: &Mapping, views: &[Method], kept: &Partitions) -> Self {
        let Mapping { old, new, .. } = mapping;
        let feeds = Vec::from_iter(views.iter().filter_map(|it| it.feed()));
        let relates_rows = feeds.iter().any(|it| it.relates_rows);
        let counts_rows = !new.merges_rows() && !relates_rows && !feeds.iter().any(|it| it.groups_rows);
        let (mut totals, mut uncompared, mut has_sum) = (Vec::new(), Vec::new(), false);
        for column in new.columns.iter().filter(|it| mapping.origin(it).is_some()) {
            let mut splits = Vec::from_iter(feeds.iter().filter_map(|it| it.splits.get(&column.name)));
            splits.dedup();
            let is_version = new.version().and_then(|it| bare(it)).as_ref() == Some(&column.name);
            let function = match splits[..] {
                _ if splits.contains(&&Split::Changed) || (relates_rows && !new.has_in_keys(column)) => None,
                // A key column that comes from the clock cannot be compared. Rows are then grouped more coarsely, so added rows can
                // hide a loss.
                _ if new.has_in_keys(column) && feeds.iter().any(|it| it.stamped.contains(&column.name)) => {
                    None
                }
                _ if is_version => Some("max"),
                _ if new.combines(column) => Some("sum"),
                _ if new.merges_rows() || counts_rows => continue,
                [] if new.follows_from(&identifier(&column.name), &new.identity()) => continue,
                [Split::Total(function)] => Some(function.as_str()),
                _ => None,
            };
            let function = function.map(|it| named_by(column).unwrap_or_else(|| it.to_owned()));
            if let Some(total) = function.as_ref().and_then(|it| total(mapping, column, it)) {
                has_sum |= function.is_some_and(|it| adds_up(&it));
                totals.push(total);
            } else {
                uncompared.push(column.name.clone());
            }
        }
        if counts_rows {
            totals
                .push(Total { value: Both { old: "count()", new: "count()" }.map(str::to_owned), error: 0 });
        }
        let in_both = |old: String| Some(Value { new: mapping.on_new(&old)?, old });
        let is_key = |it: &Value| {
            (!new.merges_rows() || new.follows_from(&it.new, &new.identity()))
                && !depends_on_the_split(views, &it.new)
        };
        let on_old =
            |it: &Expiry| Expiry { at: mapping.on_old(&it.at), condition: mapping.on_old(&it.condition) };
        Self {
            key: old.identity().into_iter().filter_map(in_both).filter(is_key).collect(),
            drops_zeros: new.family == Family::Summing && !totals.is_empty(),
            expiry: new.expiry.iter().map(on_old).chain(old.expiry.clone()).collect(),
            kept: kept.clone(),
            totals,
            uncompared,
            has_sum,
        }
    }
}

/// Whether an expression over the candidate's columns reads an aggregate of one of these views, or the time of an insert.
pub(super) fn depends_on_the_split(views: &[Method], expression: &str) -> bool {
    views.iter().flat_map(Method::feeds).any(|(Method { mapping, .. }, feed)| {
        reads(&mapping.on_old(expression), &mapping.old.columns)
            .iter()
            .any(|it| feed.splits.contains_key(&it.name))
            || reads(expression, &mapping.new.columns).iter().any(|it| feed.stamped.contains(&it.name))
    })
}

fn total(mapping: &Mapping, column: &Column, function: &str) -> Option<Total> {
    let origin = mapping.origin(column)?;
    let value = Value { old: merged(origin, function)?, new: merged(column, function)? };
    let has = |text: &str| column.data_type.contains(text) || origin.data_type.contains(text);
    let errors =
        [("(uniqExact", 0), ("(uniq", ESTIMATE_ERROR), ("Float64", FLOAT64_ERROR), ("Float", FLOAT32_ERROR)];
    Some(Total { value, error: errors.iter().find(|(text, _)| has(text)).map_or(0, |(_, error)| *error) })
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
