//! T: the parts of the target, the source and the twin, and the target's replication log.

use super::{SERVER, Sql, literal, literals};
use publication_protocol::admission::partitions::{PARTITIONS_MAX, PartitionAsk};

/// Only the listed partitions of the target are summed, and no Keeper request is made.
pub(in crate::clickhouse) fn parts(ask: &PartitionAsk) -> Sql {
    let (database, target, source) = (literal(&ask.database), literal(&ask.target), literal(&ask.source));
    let tables = literals([&ask.target, &ask.source].into_iter().chain(&ask.twin).map(String::as_str));
    let listed = literals(ask.partitions.iter().map(String::as_str));
    let running = match &ask.running {
        Some(comment) => format!(
            "ifNull((SELECT count() FROM system.processes WHERE startsWith(Settings['log_comment'], {})), 0)",
            literal(comment)
        ),
        None => "toUInt64(0)".to_owned(),
    };
    let links = match ask.links {
        true => format!(
            "(SELECT groupArray((partition_id, min_block_number, rows)) FROM system.parts \
             WHERE database = {database} AND table = {target} AND partition_id IN ({listed}) AND hash_of_all_files IN \
             (SELECT hash_of_all_files FROM system.parts WHERE database = {database} AND table = {source}))"
        ),
        false => "CAST([], 'Array(Tuple(String, Int64, UInt64))')".to_owned(),
    };
    // A source may have any number of partitions. The listed ones come first, and a few others are enough to refuse it.
    let most = 4 * PARTITIONS_MAX;
    Sql(format!(
        "SELECT {SERVER}, \
         (SELECT groupArray((name, engine, engine_full, storage_policy, partition_key, sorting_key, primary_key, \
         (create_table_query, sampling_key))) \
         FROM system.tables WHERE database = {database} AND name IN ({tables})) AS found_tables, \
         (SELECT groupArray((table, name, type)) FROM system.columns \
         WHERE database = {database} AND table IN ({target}, {source})) AS found_columns, \
         (SELECT groupArray((table, partition_id, all_rows, all_bytes, lowest, highest)) FROM \
         (SELECT table, partition_id, sum(rows) AS all_rows, sum(bytes_on_disk) AS all_bytes, min(min_block_number) AS lowest, \
         greatest(max(max_block_number), toInt64(max(data_version))) AS highest FROM system.parts \
         WHERE database = {database} AND table IN ({tables}) AND active AND rows > 0 \
         AND (table = {source} OR partition_id IN ({listed})) GROUP BY table, partition_id \
         ORDER BY partition_id NOT IN ({listed}), partition_id LIMIT {most})) AS found_parts, \
         ifNull((SELECT countIf(is_readonly OR is_session_expired) FROM system.replicas \
         WHERE database = {database} AND table = {target}), 0) AS unwritable, \
         ifNull((SELECT count() FROM system.replication_queue \
         WHERE database = {database} AND table = {target} AND type = 'REPLACE_RANGE'), 0) AS queued_ranges, \
         ifNull(coalesce((SELECT toUInt64OrNull(any(value)) FROM system.settings WHERE name = 'max_partition_size_to_drop' AND changed), \
         (SELECT toUInt64OrNull(any(value)) FROM system.server_settings WHERE name = 'max_partition_size_to_drop')), 0) AS drop_bytes_max, \
         {running} AS running, {links} AS links"
    ))
}

/// T-4. An entry escapes the name of its source as a string literal does, without the quotes.
pub(in crate::clickhouse) fn log(keeper_path: &str, ask: &PartitionAsk) -> Sql {
    let line = |name: &String| format!("\nfrom_table: {}\n", name.replace('\\', "\\\\").replace('\'', "\\'"));
    let lines: Vec<String> = ask.former_source.iter().chain([&ask.source]).map(line).collect();
    let (path, lines) = (literal(&format!("{keeper_path}/log")), literals(lines.iter().map(String::as_str)));
    Sql(format!(
        "SELECT {SERVER}, groupArray(entry) AS entries, groupArrayIf((entry, id, own), id != '') AS replacements FROM \
         (SELECT toUInt64(substring(name, 5)) AS entry, extract(value, 'drop_range_name: ([^_]+)_') AS id, \
         toUInt8(multiSearchAny(value, [{lines}])) AS own FROM system.zookeeper WHERE path = {path})"
    ))
}
