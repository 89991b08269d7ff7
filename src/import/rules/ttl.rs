//! The SQL that tells whether the rows of a table are past a TTL, and whether its parts know of that TTL.

use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::sql::table::column::Column;
use publication_protocol::sql::table::ttl::Ttl;

/// Gives a row's deadline in seconds.
pub(in crate::import) fn deadline(ttl: &Ttl) -> String {
    format!("toInt64(toDateTime64({}, 0))", ttl.at())
}

/// Gives the condition for the rows that are past their deadline, and still have something to lose. A deadline of 0 means never.
pub(in crate::import) fn is_due(ttl: &Ttl, columns: &[Column]) -> String {
    let column = columns.iter().find(|it| Some(&it.name) == ttl.column.as_ref());
    let has_value = column.map(|Column { name, data_type, default, .. }| {
        let data_type = literal(data_type);
        let default = match default.as_str() {
            "" => format!("defaultValueOfTypeName({data_type})"),
            expression => format!("CAST({expression}, {data_type})"),
        };
        format!("toJSONString([{}]) != toJSONString([{default}])", identifier(name))
    });
    let condition = has_value.as_deref().or(ttl.condition()).unwrap_or("1");
    let (deadline, at) = (deadline(ttl), ttl.at());
    format!("ifNull({deadline} <= toInt64(now()) AND toInt64({at}) != 0 AND ({condition}), 0)")
}

/// Gives an aggregate for the first deadline of the rows that this TTL will delete.
pub(in crate::import) fn first_deadline(ttl: &Ttl) -> String {
    let (condition, at) = (ttl.condition().unwrap_or("1"), ttl.at());
    format!("min(if(ifNull(toInt64({at}) != 0 AND ({condition}), 0), {}, {}))", deadline(ttl), u32::MAX)
}

/// Gives a query for the first deadline that each part has stored for this TTL, or 0. `table` is a condition of a system table.
pub(in crate::import) fn stored_deadlines(ttl: &Ttl, table: &str) -> String {
    let (first, parts) = match (&ttl.column, ttl.condition()) {
        (Some(column), _) => (
            "ifNull(column_ttl_min, toDateTime(0))",
            format!("parts_columns WHERE column = {} AND", literal(column)),
        ),
        (None, None) => ("delete_ttl_info_min", "parts WHERE".to_owned()),
        (None, Some(_)) => (
            "arrayMin(arrayFilter(it -> toUInt32(it) > 0, `rows_where_ttl_info.min`))",
            "parts WHERE".to_owned(),
        ),
    };
    format!("SELECT name AS part, toUInt32({first}) AS seconds FROM system.{parts} {table}")
}

pub(in crate::import) fn shown(ttl: &Ttl) -> String {
    let column = ttl.column.as_ref().map(|name| identifier(name) + " ").unwrap_or_default();
    format!("{column}TTL {}", ttl.sql)
}
