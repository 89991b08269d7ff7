//! SQL of section V: one server's copies of a table, with their parts.

use super::{Inner, cluster_rows, database_engine, identifier, joined, literal};
use publication_protocol::placement::CopiesAsk;

/// One statement. The live name and the single-use names come from one read of `system.tables`.
pub(in crate::clickhouse) fn copies(ask: &CopiesAsk) -> Inner {
    let of = |columns: &str, table: &str, name: &str, more: &str| {
        let prefixed =
            ask.prefixes.iter().map(|prefix| format!(" OR startsWith({name}, {})", literal(prefix)));
        let (database, live) = (literal(&ask.database), literal(&ask.table));
        let names = format!("{name} = {live}{}", prefixed.collect::<String>());
        Inner::new(format!(
            "SELECT {columns} FROM system.{table} WHERE database = {database} AND ({names}){more}"
        ))
    };
    let detached = of("table", "detached_tables", "table", "").text();
    let dropped = of("table", "dropped_tables", "table", "").text();
    let table = "name, toString(uuid) AS id, engine, engine_full, create_table_query, \
         [sorting_key, primary_key, partition_key, sampling_key] AS keys";
    let replica = "table, zookeeper_name, zookeeper_path, replica_name, \
         toUInt8(NOT (is_readonly OR is_session_expired) AND zookeeper_exception = '') AS writable, \
         mapKeys(replica_is_active) AS names, mapValues(replica_is_active) AS active";
    let part = "table, partition_id, min_block_number, max_block_number, bytes_on_disk";
    joined([
        ("views", cluster_rows(&ask.cluster)),
        ("databases", database_engine(&ask.database)),
        ("macros", Inner::new("SELECT macro, substitution FROM system.macros".to_owned())),
        ("tables", of(table, "tables", "name", "")),
        ("replicas", of(replica, "replicas", "table", "")),
        ("parts", of(part, "parts", "table", " AND active AND rows > 0")),
        ("detached", of("table, name", "detached_parts", "table", " AND reason = ''")),
        ("hidden", Inner::new(format!("{detached} UNION ALL {dropped}"))),
        ("running", running(ask)),
    ])
}

/// The operator's own statements have each name in backticks.
fn running(ask: &CopiesAsk) -> Inner {
    let written = |prefix: &String| {
        let name = format!("{}.{}", identifier(&ask.database), identifier(prefix));
        format!("position(query, {}) > 0", literal(&name[..name.len() - 1]))
    };
    Inner::new(format!(
        "SELECT toValidUTF8(query_id) AS id FROM system.processes \
         WHERE query_kind IN ('Create', 'Rename', 'Drop') AND ({})",
        ask.prefixes.iter().map(written).collect::<Vec<_>>().join(" OR ")
    ))
}
