//! X-5, X-6: the reads that tell when tables were created and last written to.

use super::{Inner, SERVER, literal, literals};

/// Keeper keeps the creation of a replicated table's nodes through every ALTER, and `system.zookeeper` shows the default
/// ensemble only. Any other table is at least as old as its definition and its oldest part, and has the transaction 0.
pub(in crate::clickhouse) fn creations(database: &str, tables: &[&str]) -> Inner {
    let among = |column: &str| among(database, tables, column);
    let replicas = format!("FROM system.replicas WHERE {} AND zookeeper_name = 'default'", among("table"));
    Inner(format!(
        "SELECT {SERVER}, id, toInt64(if(max(zxid) > 0, maxIf(at, zxid > 0), min(at))) AS seconds, max(zxid) AS created_by \
         FROM (SELECT name AS owner, toInt64(metadata_modification_time) AS at, toInt64(0) AS zxid FROM system.tables WHERE {names} \
         UNION ALL SELECT table, toInt64(modification_time), toInt64(0) FROM system.parts WHERE {parts} AND active \
         UNION ALL SELECT table, toInt64(ctime), toInt64(czxid) FROM (SELECT path, ctime, czxid FROM system.zookeeper \
         WHERE path IN (SELECT zookeeper_path {replicas} UNION ALL SELECT '/') AND name = 'replicas') AS nodes \
         INNER JOIN (SELECT table, zookeeper_path {replicas}) AS paths ON path = zookeeper_path) AS times \
         INNER JOIN (SELECT name, toString(uuid) AS id FROM system.tables WHERE {names}) AS ids ON owner = name GROUP BY id",
        names = among("name"),
        parts = among("table"),
    ))
}

/// Whatever changes the rows of a partition first creates a child of its node in `block_numbers`, and Keeper remembers the last
/// such transaction. Merges and fetches create none. Inactive parts count, because they are older than what they were merged into.
///
/// ClickHouse Keeper does not note when that child is removed, which is the commit. The same transaction creates an entry in the
/// replication log, so the entries that add parts are read too.
pub(in crate::clickhouse) fn last_writes(database: &str, tables: &[&str]) -> Inner {
    let (names, own) = (among(database, tables, "name"), among(database, tables, "table"));
    let children = |node: &str, columns: &str| {
        let parents = format!(
            "concat(zookeeper_path, '/{node}') AS parent FROM system.replicas WHERE {own} AND zookeeper_name = 'default'"
        );
        format!(
            "(SELECT path, {columns} FROM system.zookeeper WHERE path IN (SELECT {parents} UNION ALL SELECT '/')) AS nodes \
             INNER JOIN (SELECT table, {parents}) AS paths ON path = parent"
        )
    };
    let adds_parts = literal(r"\n(?:get\n|attach\n|REPLACE_RANGE\ndrop_range_name: )([^_\n]+)_");
    Inner(format!(
        "SELECT {SERVER}, id, ifNull(any(zookeeper_path), '') AS keeper_path, partition_id, max(zxid) AS written_by, \
         max(logged) AS committed_by, max(number) AS block, argMax(at, (number, -at)) AS seconds \
         FROM (SELECT table AS owner, partition_id, greatest(max_block_number, toInt64(data_version)) AS number, \
         toInt64(modification_time) AS at, toInt64(0) AS zxid, toInt64(0) AS logged FROM system.parts WHERE {own} \
         UNION ALL SELECT table, name, toInt64(-1), toInt64(0), toInt64(pzxid), toInt64(0) FROM {numbers} \
         UNION ALL SELECT table, added_to, toInt64(-1), toInt64(0), toInt64(0), toInt64(czxid) FROM {entries} WHERE added_to != '') AS writes \
         INNER JOIN (SELECT name, toString(uuid) AS id FROM system.tables WHERE {names}) AS ids ON owner = name \
         LEFT JOIN (SELECT table, zookeeper_path FROM system.replicas WHERE {own}) AS replicas ON owner = table \
         GROUP BY id, partition_id HAVING written_by > 0 OR block >= 0",
        numbers = children("block_numbers", "name, pzxid"),
        entries = children("log", &format!("extract(value, {adds_parts}) AS added_to, czxid")),
    ))
}

fn among(database: &str, tables: &[&str], column: &str) -> String {
    format!("database = {} AND {column} IN ({})", literal(database), literals(tables.iter().copied()))
}
