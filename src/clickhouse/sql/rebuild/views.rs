//! The SQL that gives a materialized view a new query, or a table of its own (Y-22, Y-23).

use super::pieces::among;
use crate::clickhouse::sql::{Inner, OWN_DATABASES, Sql, literal, literals, table};
use publication_protocol::sql::parse::TableName;

/// `query` is one SELECT, as a server has printed it.
pub(in crate::clickhouse) fn modify_query(view: &TableName, query: &str) -> Sql {
    Sql(format!("ALTER TABLE {} MODIFY QUERY {query}", table(view)))
}

pub(in crate::clickhouse) fn link(name: &TableName, from: Option<&TableName>, partitions: &[String]) -> Sql {
    let command = |id: &String| match from {
        Some(from) => format!("REPLACE PARTITION ID {} FROM {}", literal(id), table(from)),
        None => format!("DROP PARTITION ID {}", literal(id)),
    };
    Sql(format!("ALTER TABLE {} {}", table(name), Vec::from_iter(partitions.iter().map(command)).join(", ")))
}

pub(in crate::clickhouse) fn exchange(one: &TableName, other: &TableName) -> Sql {
    Sql(format!("EXCHANGE TABLES {} AND {}", table(one), table(other)))
}

pub(in crate::clickhouse) fn rename(from: &TableName, to: &TableName) -> Sql {
    Sql(format!("RENAME TABLE {} TO {}", table(from), table(to)))
}

/// Each row has a user or a role, and a role that applies to it by default.
pub(in crate::clickhouse) fn default_roles() -> Inner {
    Inner::new(
        "SELECT ifNull(user_name, ''), ifNull(role_name, ''), granted_role_name FROM system.role_grants WHERE granted_role_is_default"
            .to_owned(),
    )
}

/// The tables that a publication of partitions has retained begin with the name, and need no table to stay.
pub(in crate::clickhouse) fn mentions(tables: &[TableName]) -> Inner {
    let (names, these) = (literals(tables.iter().map(|name| name.table.as_str())), among("table", tables));
    Inner::new(format!(
        "SELECT toValidUTF8(what) FROM (SELECT concat(database, '.', name, ' (', engine, ')') AS what FROM system.tables \
         WHERE {OWN_DATABASES} AND NOT multiSearchAny(name, [{names}]) AND multiSearchAny(create_table_query, [{names}]) \
         UNION ALL SELECT concat('the row policy ', short_name) AS what FROM system.row_policies WHERE {these} \
         UNION ALL SELECT concat('a grant of ', ifNull(user_name, ifNull(role_name, ''))) AS what FROM system.grants WHERE {these}) LIMIT 16"
    ))
}
