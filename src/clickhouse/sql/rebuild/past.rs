//! Y-13: the reads that show whether the source of a view has lost rows, and whether the target existed by then.

use crate::clickhouse::sql::{Inner, literal};
use publication_protocol::observation::rebuild::Table;
use publication_protocol::sql::parse::TableName;

/// The times of the view's and the source's definitions, and the source's mutations. For replicated tables, also the creation of their
/// nodes in Keeper, and the source's partitions there. A partition with an uncommitted block is left out, because its first part may be missing.
pub(in crate::clickhouse) fn reads(view: &TableName, source: &Table, target: &Table) -> [Inner; 6] {
    let is = |column: &str, name: &TableName| {
        format!("database = {} AND {column} = {}", literal(&name.database), literal(&name.table))
    };
    let nodes = |table: &Table, below: &str, columns: &str, condition: &str| match &table.keeper_path {
        Some(path) => {
            let path = literal(&format!("{}{below}", path.trim_end_matches('/')));
            format!("SELECT {columns} FROM system.zookeeper WHERE path = {path} AND {condition}")
        }
        None => "SELECT dummy FROM system.one WHERE 0".to_owned(),
    };
    let defined = |name| {
        format!("SELECT toUInt64(metadata_modification_time) FROM system.tables WHERE {}", is("name", name))
    };
    [
        defined(view),
        defined(&source.name),
        nodes(source, "", "toUInt64(ctime)", "name = 'replicas'"),
        format!(
            "SELECT toUInt64(create_time), toBool(match(command, {})), block_numbers.number FROM system.mutations WHERE {}",
            literal(r"(^|[ (])(DELETE (WHERE|IN) |UPDATE _row_exists |MATERIALIZE TTL)"),
            is("table", &source.name)
        ),
        nodes(target, "", "toUInt64(ctime), czxid", "name = 'replicas'"),
        nodes(source, "/block_numbers", "name, pzxid", "numChildren = 0 AND NOT startsWith(name, 'patch-')"),
    ]
    .map(Inner)
}

/// When a table was created, if that was in the last week. Only the log shows this of a table that is not replicated.
/// A statement with IF NOT EXISTS may have found the table, so it counts only if it has synced a file to disk.
pub(in crate::clickhouse) fn logged_creation(TableName { database, table }: &TableName) -> Inner {
    let created = format!(
        "replaceRegexpAll(extract(query, {}), '[`\"]', '')",
        literal(r"(?i)^(?:\s|/\*[^*]*\*/|--[^\n]*\n)*CREATE\s+TABLE\s+(?:IF\s+NOT\s+EXISTS\s+)?([^\s(]+)")
    );
    Inner(format!(
        "SELECT toUInt64(max(query_start_time)) FROM system.query_log \
         WHERE event_date >= today() - 7 AND query_kind = 'Create' AND type = 'QueryFinish' \
         AND (ProfileEvents['FileSync'] > 0 OR NOT match(query, '(?i)NOT[[:space:]]+EXISTS')) \
         AND has([{created}, concat(current_database, '.', {created})], {})",
        literal(&format!("{database}.{table}"))
    ))
}
