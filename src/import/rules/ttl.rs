//! The TTLs of a table that delete rows or the values of a column, and the SQL that tells whether its parts know of them.

use super::fit::Column;
use super::object::Object;
use crate::diff::{Expiry, deleting, split};
use publication_protocol::sql::lexer::{from_first_bracket, outer_parts, split_arguments, unquoted};
use publication_protocol::sql::quoting::{identifier, literal};
use std::fmt;

pub(in crate::import) struct Ttl {
    /// It is none if the TTL deletes rows.
    pub column: Option<String>,
    expiry: Expiry,
}

impl Ttl {
    pub(in crate::import) fn all(table: &Object) -> Vec<Self> {
        let within = |text: &str, column: Option<String>| {
            let before_settings = split(text, |word| word == "SETTINGS")[0];
            let rules =
                deleting(split(before_settings, |word| word == "TTL").get(1).copied().unwrap_or_default());
            Vec::from_iter(rules.into_iter().map(|expiry| Self { column: column.clone(), expiry }))
        };
        let (elements, _) =
            from_first_bracket(&table.create_table_query).and_then(split_arguments).unwrap_or_default();
        let of_columns = elements.iter().filter(|it| it.starts_with('`')).flat_map(|element| {
            within(element, outer_parts(element).first().map(|name| unquoted(&element[name.clone()])))
        });
        of_columns.chain(within(&table.engine_full, None)).collect()
    }

    /// Gives a row's deadline in seconds.
    pub(in crate::import) fn deadline(&self) -> String {
        format!("toInt64(toDateTime64({}, 0))", self.expiry.at)
    }

    /// Gives the condition for the rows that are past their deadline, and still have something to lose. A deadline of 0 means never.
    pub(in crate::import) fn is_due(&self, columns: &[Column]) -> String {
        let column = columns.iter().find(|it| Some(&it.name) == self.column.as_ref());
        let has_value = column.map(|Column { name, data_type, default_expression, .. }| {
            let data_type = literal(data_type);
            let default = match default_expression.as_str() {
                "" => format!("defaultValueOfTypeName({data_type})"),
                expression => format!("CAST({expression}, {data_type})"),
            };
            format!("toJSONString([{}]) != toJSONString([{default}])", identifier(name))
        });
        let condition = has_value.as_deref().or(self.expiry.condition.as_deref()).unwrap_or("1");
        let (deadline, at) = (self.deadline(), &self.expiry.at);
        format!("ifNull({deadline} <= toInt64(now()) AND toInt64({at}) != 0 AND ({condition}), 0)")
    }

    /// Gives an aggregate for the first deadline of the rows that this TTL will delete.
    pub(in crate::import) fn first_deadline(&self) -> String {
        let (condition, at) = (self.expiry.condition.as_deref().unwrap_or("1"), &self.expiry.at);
        format!("min(if(ifNull(toInt64({at}) != 0 AND ({condition}), 0), {}, {}))", self.deadline(), u32::MAX)
    }

    /// Gives a query for the first deadline that each part has stored for this TTL, or 0. `table` is a condition of a system table.
    pub(in crate::import) fn stored_deadlines(&self, table: &str) -> String {
        let (first, parts) = match (&self.column, &self.expiry.condition) {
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
}

impl fmt::Display for Ttl {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let column = self.column.as_ref().map(|it| identifier(it) + " ").unwrap_or_default();
        let condition = self.expiry.condition.as_ref().map(|it| format!(" WHERE {it}")).unwrap_or_default();
        write!(out, "{column}TTL {}{condition}", self.expiry.at)
    }
}
