//! X-5, X-6: the reads that tell when tables were created and last written to.

use super::{Inner, NAMES, literal};
use publication_protocol::types::identity::RETIRED_INFIX;

/// The highest block number or mutation version of a part.
const BLOCK: &str = "greatest(max_block_number, toInt64(data_version))";
const MODIFIED: &str = "toInt64(modification_time)";

/// The tables, the siblings of their target, and their Keeper paths. The first read shares its branch with [`super::tables`].
pub(in crate::clickhouse) fn of_tables(database: &str, tables: &[&str]) -> [Inner; 3] {
    const DEFINED: &str = "name, uuid, toInt64(metadata_modification_time), toInt64(now() - uptime())";
    let targets =
        tables.iter().map(|name| name.split_once(RETIRED_INFIX).map_or(*name, |(target, _)| target));
    let target = targets.filter(|name| !name.is_empty()).min_by_key(|name| name.len()).unwrap_or_default();
    let siblings = format!(
        "SELECT {DEFINED} FROM system.tables WHERE database = {} AND multiSearchAny(name, [{NAMES}]) AND isValidUTF8(name)",
        literal(database)
    );
    let is_sibling = "startsWith(name, wanted) AND NOT startsWith(name, wanted || 'retired_')";
    [
        super::tables(database, tables).with_columns(DEFINED),
        Inner::new(siblings).about_each(is_sibling, &[format!("{target}__")]),
        super::replication(database, tables)
            .with_columns("table, zookeeper_path, zookeeper_name, replica_name, replica_path"),
    ]
}

/// Their partitions and their mutations. Inactive parts count as writes, because they are older than what they were merged into.
pub(in crate::clickhouse) fn of_parts(database: &str, tables: &[&str]) -> [Inner; 2] {
    let own = format!("database = {} AND table IN ({NAMES})", literal(database));
    [
        format!(
            "SELECT table, partition_id, max({BLOCK}), argMax({MODIFIED}, ({BLOCK}, -{MODIFIED})), minIfOrNull({MODIFIED}, active), \
             max(max_block_number), sumIf(rows, active), sumIf(rows, NOT active) \
             FROM system.parts WHERE {own} GROUP BY table, partition_id"
        ),
        format!(
            "SELECT table, partition_id, maxIf(number, NOT is_done), toInt64(maxIf(create_time, NOT is_done)), \
             maxIf(mutation_id, is_done) FROM system.mutations \
             ARRAY JOIN block_numbers.partition_id AS partition_id, block_numbers.number AS number \
             WHERE {own} GROUP BY table, partition_id"
        ),
    ]
    .map(|text| Inner::new(text).about("table", tables))
}

/// The children of these nodes in Keeper. An entry of the replication log stands for the partition to which it adds parts, or which it drops.
///
/// An entry has the time by the clock of the replica that wrote it, and its node has the time by Keeper's. Their difference is read for
/// each such replica. Only that replica may use it, because the entry's time is in its time zone.
pub(in crate::clickhouse) fn of_nodes(paths: &[String]) -> Inner {
    let adds_parts = literal(r"\n(?:get\n|attach\n|REPLACE_RANGE\ndrop_range_name: )([^_\n]+)_");
    // Only the drop of a whole partition has this level. The server drops single parts by itself.
    let drops_all = literal(r"\n(?:drop|detach)\n([^_\n]+)_\d+_\d+_999999999");
    // This also finds the server's own drop of an empty part, so it only raises a doubt.
    let removes_rows =
        literal(r"\n(?:drop|detach|into)\n([^_\n]+)_\d+_\d+_\d{1,8}(?:_\d+)?\n(?:deduplicate: 1|$)");
    let [writer, written] =
        ["source replica", "create_time"].map(|it| literal(&format!(r"\n{it}: ([^\n]+)")));
    Inner::new(format!(
        "SELECT path, if((endsWith(path, '/log') AS is_log) AND startsWith(name, 'log-'), extract(value, {adds_parts}) || extract(value, {drops_all}), name) AS child, \
         if(is_log, extract(value, {removes_rows}), '') AS cut, toInt64(max(ctime)), max(czxid), min(czxid), \
         max(pzxid), max(mzxid), toBool(max(cversion > numChildren)), maxMap(map(if(is_log, extract(value, {writer}), ''), \
         toInt64(ctime) - toInt64(toDateTimeOrZero(extract(value, {written}), serverTimezone())))) \
         FROM system.zookeeper WHERE path IN ({NAMES}) GROUP BY path, child, cut"
    ))
    .about("path", paths)
}
