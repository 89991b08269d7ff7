//! Helpers for the names of ClickHouse aggregate functions, and for the column types that name one.

use crate::sql::data_type::Type;
use crate::sql::table::column::Column;
use std::collections::BTreeSet;

/// Combinators that do not change how partial results are combined: those of `sumIf` add up like those of `sum`. All names here are in
/// lower case.
const NEUTRAL_COMBINATORS: [&str; 6] = ["simplestate", "state", "merge", "if", "ornull", "array"];
const OTHER_COMBINATORS: [&str; 7] =
    ["map", "distinct", "ordefault", "foreach", "resample", "argmin", "argmax"];

/// Gives an aggregate function's base name in lower case, without its parameters and the [`NEUTRAL_COMBINATORS`]. `sumIfState` gives
/// `sum`.
pub(crate) fn plain(function: &str) -> String {
    let function = function.split('(').next().unwrap_or_default().trim().to_lowercase();
    let shorter = NEUTRAL_COMBINATORS.iter().find_map(|it| function.strip_suffix(it));
    shorter.map_or_else(|| function.replace("mappedarrays", "map").replace("withoverflow", ""), plain)
}

/// Whether `function` is an aggregate function, with or without combinators. `known` has the server's aggregate functions, which it
/// lists without combinators.
pub(crate) fn is_aggregate(function: &str, known: &BTreeSet<String>) -> bool {
    let mut shorter =
        NEUTRAL_COMBINATORS.iter().chain(&OTHER_COMBINATORS).filter_map(|it| function.strip_suffix(it));
    known.contains(function) || shorter.any(|it| is_aggregate(it, known))
}

pub(crate) fn adds_up(function: &str) -> bool {
    ["sum", "count"].contains(&plain(function).as_str())
}

pub(crate) fn is_state(column: &Column) -> bool {
    Type::parse(&column.data_type).name == "AggregateFunction"
}

/// Gives the function that the column's `AggregateFunction` or `SimpleAggregateFunction` type names. A version number before the
/// function is skipped.
pub(crate) fn named_by(column: &Column) -> Option<String> {
    let Type { aggregate, arguments, .. } = Type::parse(&column.data_type);
    aggregate.or(arguments.into_iter().find(|it| is_state(column) && it.parse::<u32>().is_err()))
}

/// Gives the aggregate function that combines several rows of this column. `function` has produced the stored values, and gets the
/// suffix `Merge` if they are aggregate states.
pub(crate) fn over_rows(column: &Column, function: &str) -> String {
    let (name, parameters) = function.split_at(function.find('(').unwrap_or(function.len()));
    format!("{}{}{parameters}", name.trim(), if is_state(column) { "Merge" } else { "" })
}
