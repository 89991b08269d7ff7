//! X-5, X-6: the reads that tell when tables were created and last written to.

use super::{Inner, literal, literals};
use publication_protocol::types::identity::RETIRED_INFIX;

/// The highest block number or mutation version of a part.
const BLOCK: &str = "greatest(max_block_number, toInt64(data_version))";
/// X-5 refuses most older ones anyway, and each takes room in the record.
const SIBLINGS_MAX: usize = 100;
const MODIFIED: &str = "toInt64(modification_time)";

/// The tables with the siblings of their target, their Keeper paths, their partitions, their mutations, and their nodes in Keeper. Only the last three change with a write.
/// Joins would cost the server more than these reads.
///
/// Inactive parts count as writes, because they are older than what they were merged into. An entry of the replication log stands for
/// the partition to which it adds parts, or which it drops. `system.zookeeper` shows the default ensemble only.
///
/// An entry has the time by the clock of the replica that wrote it, and its node has the time by Keeper's. Their difference is read for
/// each such replica. Only that replica may use it, because the entry's time is in its time zone.
pub(in crate::clickhouse) fn reads(database: &str, tables: &[&str]) -> [Inner; 5] {
    let (database, names) = (literal(database), literals(tables.iter().copied()));
    let own = format!("database = {database} AND table IN ({names})");
    let adds_parts = literal(r"\n(?:get\n|attach\n|REPLACE_RANGE\ndrop_range_name: )([^_\n]+)_");
    // Only the drop of a whole partition has this level. The server drops single parts by itself.
    let drops_all = literal(r"\n(?:drop|detach)\n([^_\n]+)_\d+_\d+_999999999");
    // This also finds the server's own drop of an empty part, so it only raises a doubt.
    let removes_rows =
        literal(r"\n(?:drop|detach|into)\n([^_\n]+)_\d+_\d+_\d{1,8}(?:_\d+)?\n(?:deduplicate: 1|$)");
    let targets =
        tables.iter().map(|name| name.split_once(RETIRED_INFIX).map_or(*name, |(target, _)| target));
    let target = targets.filter(|name| !name.is_empty()).min_by_key(|name| name.len()).unwrap_or_default();
    let [sibling, retired] = ["__", RETIRED_INFIX].map(|infix| literal(&format!("{target}{infix}")));
    let [writer, written] =
        ["source replica", "create_time"].map(|it| literal(&format!(r"\n{it}: ([^\n]+)")));
    [
        format!(
            "SELECT name, toString(uuid), toInt64(metadata_modification_time) AS defined, toInt64(now() - uptime()), \
             toBool(name IN ({names})) AS is_asked FROM system.tables WHERE database = {database} \
             AND (name IN ({names}) OR startsWith(name, {sibling}) AND NOT startsWith(name, {retired})) \
             ORDER BY is_asked DESC, defined DESC LIMIT {}",
            tables.len() + SIBLINGS_MAX
        ),
        format!("SELECT table, zookeeper_path, zookeeper_name, replica_name FROM system.replicas WHERE {own}"),
        format!(
            "SELECT table, partition_id, max({BLOCK}), argMax({MODIFIED}, ({BLOCK}, -{MODIFIED})), minIfOrNull({MODIFIED}, active), \
             max(max_block_number), toBool(countIf(active AND rows > 0) > 0), \
             toBool(countIf(NOT active AND rows > 0 AND NOT startsWith(partition_id, 'patch-')) > 0) \
             FROM system.parts WHERE {own} GROUP BY table, partition_id"
        ),
        format!(
            "SELECT table, partition_id, maxIf(number, NOT is_done), toInt64(maxIf(create_time, NOT is_done)), \
             maxIf(mutation_id, is_done) FROM system.mutations \
             ARRAY JOIN block_numbers.partition_id AS partition_id, block_numbers.number AS number \
             WHERE {own} GROUP BY table, partition_id"
        ),
        // A server refuses an empty list of paths, so the root is always in it.
        format!(
            "SELECT path, if(endsWith(path, '/log') AND startsWith(name, 'log-'), extract(value, {adds_parts}) || extract(value, {drops_all}), name) AS child, \
             if(endsWith(path, '/log'), extract(value, {removes_rows}), '') AS cut, toInt64(max(ctime)), max(czxid), min(czxid), \
             max(pzxid), max(mzxid), toBool(max(cversion > numChildren)), maxMap(map(if(endsWith(path, '/log'), extract(value, {writer}), ''), \
             toInt64(ctime) - toInt64(toDateTimeOrZero(extract(value, {written}), serverTimezone())))) \
             FROM system.zookeeper WHERE path IN (SELECT arrayJoin(arrayPushBack(groupArrayArray(\
             [zookeeper_path, zookeeper_path || '/block_numbers', zookeeper_path || '/log', replica_path]), '/')) \
             FROM system.replicas WHERE {own} AND zookeeper_name = 'default') GROUP BY path, child, cut"
        ),
    ]
    .map(Inner)
}
