//! Y-13: the reads of the query log that show whether a rollup is new, and has only what its views gave it.

use super::logged::{mentions, since};
use crate::clickhouse::sql::activity::HEAD;
use crate::clickhouse::sql::{Inner, literal};
use publication_protocol::sql::parse::TableName;

/// When a table was created without rows, in milliseconds, if that was in the last week. A statement with IF NOT EXISTS may have
/// found the table, so it counts only if it has synced a file to disk.
pub(in crate::clickhouse) fn creation(table: &TableName) -> Inner {
    Inner::new(format!(
        "SELECT toUInt64(toUnixTimestamp64Milli(query_start_time_microseconds)) FROM system.query_log \
         WHERE event_date >= today() - 7 AND query_kind = 'Create' AND type = 'QueryFinish' AND {} AND {} AND NOT match({HEAD}, {}) \
         AND (ProfileEvents['FileSync'] > 0 OR NOT match(query, '(?i)NOT[[:space:]]+EXISTS')) \
         ORDER BY query_start_time_microseconds DESC LIMIT 1",
        mentions(&table.table),
        stands_after(r"^\s*CREATE\s+TABLE(?:\s+IF\s+NOT\s+EXISTS)?", table),
        literal(r"(?i)\b(SELECT|CLONE)\b"),
    ))
}

/// A statement that may have changed the target, a source or a view, or that has created another view into the target. One that has
/// failed counts too, because it may only have timed out.
pub(in crate::clickhouse) fn alterations(
    target: &TableName,
    sources: &[TableName],
    views: &[TableName],
    since_ms: u64,
) -> Inner {
    const CHANGES: &str = r"(?i)\b(DELETE|UPDATE|DROP|DETACH|ATTACH|REPLACE|MOVE|TRUNCATE|EXCHANGE|RENAME|RESTORE|DEDUPLICATE|CLEANUP|CLEAR|MATERIALIZE\s+(COLUMN|TTL)|MODIFY\s+(QUERY|COLUMN|TTL))\b";
    const REPLACES: &str = r"^\s*(?:ATTACH|REPLACE|CREATE\s+OR\s+REPLACE)\s+(?:TABLE|MATERIALIZED\s+VIEW)(?:\s+IF\s+NOT\s+EXISTS)?";
    let all = [std::slice::from_ref(target), sources, views].concat();
    let any = |tables: &[TableName]| Vec::from_iter(tables.iter().map(names)).join(" OR ");
    Inner::new(format!(
        "SELECT query_kind FROM system.query_log WHERE {} \
         AND query_kind IN ('Alter', 'Delete', 'Update', 'Drop', 'Rename', 'Restore', 'Optimize', 'Create') AND ({}) \
         AND if(query_kind = 'Create', {} OR ({} AND NOT ({})), match({HEAD}, {})) LIMIT 1",
        since(since_ms),
        any(&all),
        Vec::from_iter(all.iter().map(|table| stands_after(REPLACES, table))).join(" OR "),
        stands_after(r"(?s)^\s*CREATE\s+MATERIALIZED\s+VIEW\s.*?\bTO", target),
        any(views),
        literal(CHANGES),
    ))
}

/// Whether the statement has the words of this name outside of its literals.
fn names(TableName { database, table }: &TableName) -> String {
    let words = |text: &str| format!("extractAll({text}, '[0-9A-Za-z_]+')");
    let has =
        |name: &str| format!("{} AND hasAll({}, {})", mentions(name), words(HEAD), words(&literal(name)));
    format!("({} AND (current_database = {} OR {}))", has(table), literal(database), has(database))
}

/// Whether this table's name follows the pattern in the statement.
fn stands_after(pattern: &str, TableName { database, table }: &TableName) -> String {
    let name = format!(
        "replaceRegexpAll(extract({HEAD}, {}), '[`\"]', '')",
        literal(&format!(r"(?i){pattern}\s+([^\s(]+)"))
    );
    format!(
        "has([{name}, concat(current_database, '.', {name})], {})",
        literal(&format!("{database}.{table}"))
    )
}
