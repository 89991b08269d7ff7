//! Gives SQL for what readers get of a key once all its rows are merged, whichever of them each table has merged so far (Y-13).

use super::history::splits_of;
use crate::observation::rebuild::Both;
use crate::rebuild::candidate::mapping::Mapping;
use crate::rebuild::comparison::identity::Value;
use crate::rebuild::method::Method;
use crate::rebuild::method::feed::Split;
use crate::rebuild::method::history::Measure;
use crate::rebuild::table::aggregates::{is_state, named_by, over_rows};
use crate::rebuild::table::expression::bare;
use crate::rebuild::table::side::{Family, Side};
use crate::sql::data_type::{Kind, Type};
use crate::sql::quoting::{identifier, literal};
use crate::sql::table::column::Column;
use crate::sql::values::canonical;
use std::collections::BTreeSet;

/// How far two computations of the same value may differ, in parts per million: for Float32, Float64 and estimates such as `uniq`.
const FLOAT32_ERROR: u32 = 1_000;
const FLOAT64_ERROR: u32 = 1;
const ESTIMATE_ERROR: u32 = 20_000;

/// The order in which a merge takes the rows of a key.
const MERGE_ORDER: &str = "(toUInt64(extract(_part, '_([0-9]+)')), _part_offset)";

// Each list has the beginnings of the names of aggregate functions.
const ESTIMATES: [&str; 3] = ["uniq", "quantile", "median"];
/// These compute with floats, whatever the type of their argument.
const STATISTICS: [&str; 8] = ["var", "stddev", "covar", "corr", "skew", "kurt", "entropy", "simplelinear"];
/// These give some of their arguments, so they round nothing.
const CHOICES: [&str; 7] =
    ["any", "argmin", "argmax", "first_value", "last_value", "grouparray", "groupuniq"];
/// The results of these depend on the order of their rows.
const BY_ORDER: [&str; 6] = ["any", "first_value", "last_value", "array_agg", "grouparray", "groupconcat"];
/// These give an array in no particular order.
const SETS: [&str; 3] = ["groupuniqarray", "grouparrayintersect", "topk"];

/// `counts_rows` says that each source row gives its own rows of a plain table, however the inserts were split.
pub(super) fn values(
    mapping: &Mapping,
    views: &[Method],
    key: &[Value],
    counts_rows: bool,
    left_out: &BTreeSet<String>,
) -> Vec<Measure> {
    let Mapping { old, new, .. } = mapping;
    let (mut values, mut uncombined) = (Vec::new(), Vec::new());
    for column in new.stored_columns().into_iter().filter(|column| !left_out.contains(&column.name)) {
        let origin = mapping.origin(column).or(old.column(&column.name).filter(|own| own.is_stored()));
        let is_key = key.iter().any(|element| bare(&element.new).as_ref() == Some(&column.name));
        let Some(origin) = origin.filter(|_| !is_key) else { continue };
        let columns = Both { old: origin, new: column };
        let function = match splits_of(views, column)[..] {
            _ if new.combines(column) => Some(named_by(column).unwrap_or_else(|| "sum".to_owned())),
            _ if new.merges_rows() || counts_rows => None,
            // Readers finish the aggregates of a plain table. Any of its rows may give them the result of `any`.
            [Split::Total(function)] if function != "any" => {
                Some(named_by(column).unwrap_or_else(|| function.clone()))
            }
            _ if is_state(column) => named_by(column),
            [Split::Changed] => {
                values.push(exact(columns.map(|own| format!("sum({})", hash(&[own])))));
                continue;
            }
            _ => None,
        };
        let Some(function) = function else {
            uncombined.push(columns);
            continue;
        };
        let value = Both { old: combined(old, origin, &function), new: combined(new, column, &function) };
        values.push(Measure { value, error: rounding(origin, column, &function) });
    }
    if !uncombined.is_empty() {
        let version = |name: Option<String>| name.unwrap_or_else(|| "0".to_owned());
        let (of_old, of_new): (Vec<_>, Vec<_>) = uncombined.iter().map(|both| (both.old, both.new)).unzip();
        let rows = Both {
            old: (hash(&of_old), version(new.version().map(|name| mapping.on_old(name)))),
            new: (hash(&of_new), version(new.version().cloned())),
        };
        values.push(exact(rows.map(|(row, version)| match new.family {
            Family::Plain if counts_rows => format!("sum({row})"),
            Family::Plain => format!("sumDistinct({row})"),
            Family::Replacing => format!("argMax({row}, ({version}, {MERGE_ORDER}))"),
            _ => format!("argMin({row}, {MERGE_ORDER})"),
        })));
    }
    values
}

/// An aggregate that is true if different rows have the highest version of a key in this ReplacingMergeTree.
pub(crate) fn tie(table: &Side, left_out: &BTreeSet<String>) -> String {
    let mut columns = table.stored_columns();
    columns.retain(|column| !left_out.contains(&column.name));
    let (row, version) = (hash(&columns), table.version().map_or("0", |name| name));
    format!("max(({version}, {row})).2 != bitNot(max(({version}, bitNot({row}))).2)")
}

fn exact(value: Value) -> Measure {
    Measure { value, error: 0 }
}

/// Hashes the text of these columns, which stays the same in a wider type.
fn hash(columns: &[&Column]) -> String {
    let each = columns.iter().map(|column| match identifier(&column.name) {
        name if is_state(column) => format!("finalizeAggregation({name})"),
        name => canonical(&name, &column.data_type),
    });
    format!("cityHash64(toString(tuple({})))", Vec::from_iter(each).join(", "))
}

/// Combines the column's values with `function`, unless its type names another.
fn combined(table: &Side, column: &Column, function: &str) -> String {
    let (name, function) =
        (identifier(&column.name), named_by(column).unwrap_or_else(|| function.to_owned()));
    let call = over_rows(column, &function);
    if function == "sum" && Type::parse(&column.data_type).name == "Array" {
        summed_map(table, column)
    } else if is_among(&SETS, &function) {
        format!("arraySort({call}({name}))")
    } else if is_among(&BY_ORDER, &function) {
        let rows = format!("arraySort(__our_row -> __our_row.1, groupArray(({MERGE_ORDER}, {name})))");
        format!("arrayReduce({}, arrayMap(__our_row -> __our_row.2, {rows}))", literal(&call))
    } else {
        format!("{call}({name})")
    }
}

/// One array of a Nested column that a SummingMergeTree adds up as a map. Merges drop the entries that are 0.
fn summed_map(table: &Side, column: &Column) -> String {
    let map = column.name.split_once('.').map_or("", |(map, _)| map);
    let first =
        table.columns.iter().find(|other| other.name.starts_with(&format!("{map}."))).unwrap_or(column);
    let is_number = matches!(
        Type::parse(&Type::parse(&column.data_type).item()).kind(),
        Kind::Integer | Kind::Float | Kind::Decimal
    );
    if column == first || !is_number || ["ID", "Key", "Type"].iter().any(|end| column.name.ends_with(end)) {
        // The sums show which keys there are.
        return "min(0)".to_owned();
    }
    let sums = format!("sumMap({}, {})", identifier(&first.name), identifier(&column.name));
    format!("arrayFilter(__our_entry -> __our_entry.2 != 0, arrayZip({sums}.1, {sums}.2))")
}

/// How far two results of this function over the same rows may differ, in parts per million.
pub(super) fn rounding(old: &Column, new: &Column, function: &str) -> u32 {
    let has = |text: &str| old.data_type.contains(text) || new.data_type.contains(text);
    match function {
        _ if is_among(&CHOICES, function) || is_among(&["uniqexact"], function) => 0,
        _ if is_among(&ESTIMATES, function) && !function.contains("Exact") => ESTIMATE_ERROR,
        _ if has("Float32") || has("BFloat16") => FLOAT32_ERROR,
        _ if has("Float64") || is_among(&STATISTICS, function) => FLOAT64_ERROR,
        _ => 0,
    }
}

fn is_among(beginnings: &[&str], function: &str) -> bool {
    beginnings.iter().any(|beginning| function.to_lowercase().starts_with(beginning))
}
