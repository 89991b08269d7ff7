//! What the name of an aggregate function says, which function the type of a column names, and which sums can overflow.

use super::side::{Column, Side};
use crate::sql::data_type::Type;
use std::collections::BTreeSet;

/// The results of several blocks combine in the same way with and without these. All names here are in lower case.
const NEUTRAL_COMBINATORS: [&str; 6] = ["simplestate", "state", "merge", "if", "ornull", "array"];
const OTHER_COMBINATORS: [&str; 7] =
    ["map", "distinct", "ordefault", "foreach", "resample", "argmin", "argmax"];
pub(super) const NARROW_INTEGERS: [&str; 6] = ["UInt8", "UInt16", "UInt32", "Int8", "Int16", "Int32"];

/// A column that merges add up in 32 bits or fewer. They wrap a larger sum without an error, although a reader would get it right.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct NarrowSum {
    pub(super) column: String,
    /// This is `sum` or `sumMap`. With the suffix `WithOverflow`, it adds as a merge does.
    pub function: &'static str,
    pub argument: String,
}

impl NarrowSum {
    /// `value` gives the SQL for a column of the table.
    pub(super) fn all(table: &Side, value: impl Fn(&Column) -> String) -> Vec<Self> {
        let is_narrow = |Type { name, arguments, .. }: &Type| {
            // A Decimal has 32 bits if its precision has one digit.
            NARROW_INTEGERS.contains(&name.as_str()) || (name == "Decimal" && arguments[0].len() == 1)
        };
        let of = |column: &Column| {
            let data_type = Type::parse(&column.data_type);
            let (function, argument) = match table.merge_of(column)?.as_str() {
                "sum" if is_narrow(&data_type) => ("sum", value(column)),
                "summap" if data_type.name == "Array" && is_narrow(&Type::parse(&data_type.item())) => {
                    ("sumMap", format!("({}, {})", value(key_of_map(table, column)?), value(column)))
                }
                _ => return None,
            };
            Some(Self { column: column.name.clone(), function, argument })
        };
        table.columns.iter().filter_map(of).collect()
    }
}

/// The first column of a Nested map, if this one has values. ClickHouse tells further keys by the ends of their names.
fn key_of_map<'a>(table: &'a Side, column: &Column) -> Option<&'a Column> {
    let first = table.columns.iter().find(|it| it.name.split('.').next() == column.name.split('.').next())?;
    (first != column && !["ID", "Key", "Type"].iter().any(|it| column.name.ends_with(it))).then_some(first)
}

/// The name of an aggregate function in lower case, without its parameters and its neutral combinators.
pub(super) fn plain(function: &str) -> String {
    let function = function.split('(').next().unwrap_or_default().trim().to_lowercase();
    let shorter = NEUTRAL_COMBINATORS.iter().find_map(|it| function.strip_suffix(it));
    shorter.map_or_else(|| function.replace("mappedarrays", "map").replace("withoverflow", ""), plain)
}

/// `known` has the server's aggregate functions, which it lists without combinators.
pub(super) fn is_aggregate(function: &str, known: &BTreeSet<String>) -> bool {
    let mut shorter =
        NEUTRAL_COMBINATORS.iter().chain(&OTHER_COMBINATORS).filter_map(|it| function.strip_suffix(it));
    known.contains(function) || shorter.any(|it| is_aggregate(it, known))
}

pub(super) fn adds_up(function: &str) -> bool {
    ["sum", "count"].contains(&plain(function).as_str())
}

pub(super) fn is_state(column: &Column) -> bool {
    Type::parse(&column.data_type).name == "AggregateFunction"
}

/// The function in an `AggregateFunction` or a `SimpleAggregateFunction`. A state's version may stand before it.
pub(super) fn named_by(column: &Column) -> Option<String> {
    let Type { aggregate, arguments, .. } = Type::parse(&column.data_type);
    aggregate.or(arguments.into_iter().find(|it| is_state(column) && it.parse::<u32>().is_err()))
}

/// The function that gives the column's value over several rows. `function` is the one that has made its states or values.
pub(super) fn over_rows(column: &Column, function: &str) -> String {
    let (name, parameters) = function.split_at(function.find('(').unwrap_or(function.len()));
    format!("{}{}{parameters}", name.trim(), if is_state(column) { "Merge" } else { "" })
}
