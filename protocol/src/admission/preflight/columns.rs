//! What the preflight asks about the types of columns.

use crate::observation::rebuild::Both;
use crate::sql::data_type::Type;
use crate::sql::table::column::Column;

/// The time zone of a column of times, which is empty for the server's.
pub(super) fn zone_of(column: &Column) -> Option<String> {
    let values = column.values();
    let named = values.arguments.iter().find(|argument| argument.contains('\''));
    values.name.starts_with("DateTime").then(|| named.cloned().unwrap_or_default())
}

/// Whether every value of `narrow` is one of `wide` too.
pub(super) fn holds(wide: &Column, narrow: &Column) -> bool {
    wide.values().holds(&narrow.values())
}

/// Whether a plain column has only become a SimpleAggregateFunction of its type, which takes the same inserts.
pub(super) fn gains_aggregate(old: &Column, new: &Column) -> bool {
    let (old, new) = (old.values(), new.values());
    old.aggregate.is_none() && new.aggregate.is_some() && old.text == new.text && old.nullable == new.nullable
}

/// Gives the columns that change from text to UUID, and that a Distributed table has as String, from the three CREATE statements (Y-9).
pub(crate) fn uuids_as_text(distributed: &str, tables: Both<&str>) -> Vec<String> {
    let of_types = |create: &str, types: &[&str]| -> Vec<String> {
        let is_listed =
            |it: &Column| types.iter().map(|text| Type::parse(text)).any(|listed| listed.holds(&it.values()));
        Column::all_of(create).into_iter().flatten().filter(is_listed).map(|it| it.name).collect()
    };
    let texts = of_types(tables.old, &["String", "FixedString(32)", "FixedString(36)"]);
    let uuids = of_types(tables.new, &["UUID"]);
    let mut declared = of_types(distributed, &["String"]);
    declared.retain(|name| texts.contains(name) && uuids.contains(name));
    declared
}
