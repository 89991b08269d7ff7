//! Small pieces of SQL that several queries of a rebuild share.

use crate::clickhouse::sql::{Inner, literal, literals};
use publication_protocol::observation::rebuild::Both;
use publication_protocol::rebuild::comparison::identity::Value;
use publication_protocol::sql::parse::TableName;

/// The column of an answer that only says whether there is a row.
pub(super) const FOUND: &str = "toUInt64(1)";

/// System tables skip other tables only by a condition on one column. So this can select more than the tables, across databases.
pub(super) fn among(column: &str, tables: &[TableName]) -> String {
    let databases = literals(tables.iter().map(|it| it.database.as_str()));
    format!(
        "database IN ({databases}) AND {column} IN ({})",
        literals(tables.iter().map(|it| it.table.as_str()))
    )
}

pub(super) fn pairs<'a>(names: impl IntoIterator<Item = &'a TableName>) -> String {
    let each =
        names.into_iter().map(|name| format!("({}, {})", literal(&name.database), literal(&name.table)));
    Vec::from_iter(each).join(", ")
}

/// The row policies that may apply to these tables. A Merge table has those of the tables that it reads, which may be in any database.
pub(in crate::clickhouse) fn policies(all: &[TableName]) -> Inner {
    Inner::new(format!(
        "SELECT database, table FROM (SELECT database, table FROM system.row_policies WHERE database IN ({}) UNION ALL \
         SELECT database, name FROM system.tables WHERE {} AND engine = 'Merge' AND 1 IN (SELECT 1 FROM system.row_policies))",
        literals(all.iter().map(|it| it.database.as_str())),
        among("name", all)
    ))
}

/// A column may be in the sorting key and in the partition key, and a key may be empty.
pub(super) fn list<'a>(expressions: impl Iterator<Item = &'a String>) -> String {
    let mut all: Vec<&str> = Vec::new();
    for expression in expressions {
        if !all.contains(&expression.as_str()) {
            all.push(expression);
        }
    }
    if all.is_empty() { "materialize(0)".to_owned() } else { all.join(", ") }
}

pub(super) fn lists(values: &[Value]) -> Both<String> {
    Both { old: list(values.iter().map(|it| &it.old)), new: list(values.iter().map(|it| &it.new)) }
}
