//! T: the parts of the target, the source and the twin, and the target's replication log.

use super::{Inner, SERVER, Sql, literal, literals, table};
use publication_protocol::admission::partitions::PARTITIONS_MAX;
use publication_protocol::observation::partitions::PartitionAsk;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::identifier;
use publication_protocol::sql::table::ttl::Ttl;
use publication_protocol::types::server_error::TOO_MANY_PARTS;

/// Of `system.columns`: the column can be read, and its type names no time zone.
const ZONELESS: &str = r"default_kind != 'EPHEMERAL' AND match(type, '^((Nullable|LowCardinality)\\()*DateTime(64\\(\\d+\\))?\\)*$')";
/// The settings that let CREATE … AS accept whatever an existing table has.
const PERMISSIONS: &str = "^(allow_(suspicious_.*|reserved_column_names|deprecated_(syntax|snowflake).*|experimental_.*(type|types|index|codecs|statistics|functions))\
    |enable_.*_(type|codec|index)|database_replicated_allow_replicated_engine_arguments)$";

/// Only the listed partitions of the target are summed, and no Keeper request is made. A patch part counts for the
/// partition that it changes, and is applied once no part there has a lower data version.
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
    // The table lists the parts that are being deleted only if a query reads `_state`.
    let outdated = match ask.outdated {
        true => format!(
            "(SELECT groupArray((partition_id, block)) FROM (SELECT partition_id, min(min_block_number) AS block FROM system.parts \
             WHERE database = {database} AND table = {target} AND partition_id IN ({listed}) AND rows > 0 \
             AND _state IN ('Outdated', 'Deleting') GROUP BY partition_id))"
        ),
        false => "CAST([], 'Array(Tuple(String, Int64))')".to_owned(),
    };
    // The rest of a command may have row values.
    let mutations = match ask.mutations {
        true => format!(
            "(SELECT groupArray((id, number, extract(command, '[A-Z]+(?: (?:COLUMN|INDEX|PROJECTION|TTL|PATCHES))?'))) \
             FROM system.mutations ARRAY JOIN block_numbers.partition_id AS id, block_numbers.number AS number \
             WHERE database = {database} AND table = {target} AND id IN ('', {listed}))"
        ),
        false => "CAST([], 'Array(Tuple(String, Int64, String))')".to_owned(),
    };
    // A source may have any number of partitions. The listed ones come first, and a few others are enough to refuse it.
    let most = 4 * PARTITIONS_MAX;
    Sql(format!(
        "SELECT {SERVER}, \
         (SELECT groupArray((name, engine, engine_full, storage_policy, partition_key, sorting_key, primary_key, \
         (create_table_query, sampling_key))) \
         FROM system.tables WHERE database = {database} AND name IN ({tables})) AS found_tables, \
         (SELECT groupArray((table, name, type, toUInt8({ZONELESS}), \
         toUInt8(is_in_partition_key OR is_in_sorting_key), toUInt8(default_kind != ''))) FROM system.columns \
         WHERE database = {database} AND table IN ({target}, {source})) AS found_columns, \
         (SELECT groupArray((table, id, all_rows, all_bytes, lowest, (highest, highest_block), patched)) FROM \
         (WITH NOT startsWith(partition_id, 'patch-') AS plain \
         SELECT table, replaceRegexpOne(partition_id, '^patch-[0-9a-f]+-', '') AS id, sumIf(rows, plain) AS all_rows, \
         sumIf(bytes_on_disk, plain) AS all_bytes, minIf(min_block_number, plain) AS lowest, \
         maxIf(max_block_number, plain) AS highest_block, greatest(highest_block, toInt64(max(data_version))) AS highest, \
         toUInt8(maxIf(data_version, NOT plain) > minIf(data_version, plain)) AS patched FROM system.parts \
         WHERE database = {database} AND table IN ({tables}) AND active AND rows > 0 \
         AND (table = {source} OR id IN ({listed})) GROUP BY table, id HAVING all_rows > 0 \
         ORDER BY id NOT IN ({listed}), id LIMIT {most})) AS found_parts, \
         (SELECT groupUniqArray((table, splitByChar('_', part)[1])) FROM system.mutations ARRAY JOIN parts_to_do_names AS part \
         WHERE database = {database} AND table IN ({target}, {source}) AND NOT is_done \
         AND splitByChar('_', part)[1] IN ({listed})) AS mutating, \
         ifNull((SELECT count() FROM system.merge_tree_settings \
         WHERE name = 'index_granularity_bytes' AND value = '0'), 0) AS fixed_granules, \
         ifNull((SELECT countIf(is_readonly OR is_session_expired) FROM system.replicas \
         WHERE database = {database} AND table = {target}), 0) AS unwritable, \
         ifNull((SELECT count() FROM system.replication_queue \
         WHERE database = {database} AND table = {target} AND type = 'REPLACE_RANGE'), 0) AS queued_ranges, \
         ifNull(coalesce((SELECT toUInt64OrNull(any(value)) FROM system.settings WHERE name = 'max_partition_size_to_drop' AND changed), \
         (SELECT toUInt64OrNull(any(value)) FROM system.server_settings WHERE name = 'max_partition_size_to_drop')), 0) AS drop_bytes_max, \
         ifNull((SELECT count() FROM system.parts WHERE database = {database} AND table = {target} AND active), 0) AS target_parts, \
         {running} AS running, {links} AS links, {outdated} AS outdated, {mutations} AS mutations"
    ))
}

/// T-2: when the rows of each part expire under these TTLs, and then what the parts store. An empty column stands for the rows.
/// Inactive parts are listed too, because a merge may have replaced one since the scan.
pub(in crate::clickhouse) fn deadlines(name: &TableName, ttls: &[&Ttl]) -> Sql {
    let due = |ttl: &&Ttl| {
        let (column, at) = (literal(ttl.column.as_deref().unwrap_or_default()), &ttl.sql);
        format!(
            "(_part, {column}, position(toTypeName(max({at})), 'DateTime') = 0, \
             toInt64(toDateTime64(minIf({at}, toUInt32({at}) != 0), 0)), toInt64(toDateTime64(max({at}), 0)))"
        )
    };
    let own = format!("database = {} AND table = {}", literal(&name.database), literal(&name.table));
    let columns = literals(ttls.iter().map(|ttl| ttl.column.as_deref().unwrap_or_default()));
    Sql(format!(
        "SELECT CAST((SELECT groupArrayArray(__publication_due) FROM (SELECT [{}] AS __publication_due FROM {} GROUP BY _part)), \
         'Array(Tuple(String, String, UInt8, Int64, Int64))') AS __publication_scanned, \
         (SELECT groupArray((name, column, ifNull(toInt64(column_ttl_min), 0), ifNull(toInt64(column_ttl_max), 0))) \
         FROM system.parts_columns WHERE {own} AND column IN ({columns})) AS __publication_of_columns, \
         (SELECT groupArray((name, toInt64(delete_ttl_info_min), toInt64(delete_ttl_info_max))) \
         FROM system.parts WHERE {own}) AS __publication_of_rows",
        ttls.iter().map(due).collect::<Vec<_>>().join(", "),
        table(name)
    ))
}

/// T-6: whether the server has refused any insert for too many parts in the last seconds. A restart empties `system.errors`.
pub(in crate::clickhouse) fn may_have_refused(seconds: u64) -> Inner {
    Inner::new(format!(
        "SELECT toBool(count() > 0 OR uptime() <= {seconds}) FROM system.errors \
         WHERE code = {TOO_MANY_PARTS} AND last_error_time >= now() - {seconds}"
    ))
}

/// T-6: whether this table has refused a flush that no client waited for. A log that is off lacks even the operator's own queries.
pub(in crate::clickhouse) fn lost_in_a_pause(name: &TableName, seconds: u64) -> Inner {
    Inner::new(format!(
        "SELECT toBool(count() = 0 OR countIf(exception_code = {TOO_MANY_PARTS} AND query_kind = 'AsyncInsertFlush' \
         AND Settings['wait_for_async_insert'] IN ('0', 'false') AND position(exception, own_uuid) > 0) > 0) FROM system.query_log \
         CROSS JOIN (SELECT toString(any(uuid)) AS own_uuid FROM system.tables WHERE database = {} AND name = {}) AS own \
         WHERE event_date >= toDate(now() - {seconds}) - 1 AND event_time >= now() - {seconds}",
        literal(&name.database),
        literal(&name.table)
    ))
}

/// The name of this table setting, if the server has it.
pub(in crate::clickhouse) fn table_setting(name: &str) -> Sql {
    Sql(format!(
        "SELECT {SERVER}, (SELECT groupArray(name) FROM system.merge_tree_settings WHERE name = {}) AS names",
        literal(name)
    ))
}

/// The time zone that each of these columns has in the server's memory. No catalog shows it, and no row is read.
pub(in crate::clickhouse) fn zones(name: &TableName, columns: &[String]) -> Sql {
    let each: Vec<String> =
        columns.iter().map(|it| format!("ifNull(timezoneOf(any({})), '')", identifier(it))).collect();
    Sql(format!("SELECT {SERVER}, (SELECT [{}] FROM {} WHERE 0) AS names", each.join(", "), table(name)))
}

/// One column of the table whose type names no time zone, if it has any.
pub(in crate::clickhouse) fn zoneless_column(name: &TableName) -> Sql {
    Sql(format!(
        "SELECT {SERVER}, groupArray(1)(name) AS names FROM system.columns WHERE database = {} AND table = {} AND {ZONELESS}",
        literal(&name.database),
        literal(&name.table)
    ))
}

/// The settings that the server has and the user may change: those of `wanted`, and with `permissions` those for a CREATE.
pub(in crate::clickhouse) fn changeable(wanted: &[&str], permissions: bool) -> Sql {
    let more = if permissions { format!(" OR match(name, '{PERMISSIONS}')") } else { String::new() };
    Sql(format!(
        "SELECT {SERVER}, groupArray(name) AS names FROM system.settings WHERE NOT readonly AND NOT is_obsolete AND (name IN ({}){more})",
        literals(wanted.iter().copied())
    ))
}

/// T-4. An entry escapes the name of its source as a string literal does, without the quotes.
pub(in crate::clickhouse) fn log(keeper_path: &str, ask: &PartitionAsk) -> Sql {
    let line = |name: &String| format!("\nfrom_table: {}\n", name.replace('\\', "\\\\").replace('\'', "\\'"));
    let lines: Vec<String> = ask.former_source.iter().chain([&ask.source]).map(line).collect();
    let (path, lines) = (literal(&format!("{keeper_path}/log")), literals(lines.iter().map(String::as_str)));
    let adds_a_part = literal(r"\n(?:get|attach)\n([^_\n]+)_");
    Sql(format!(
        "SELECT {SERVER}, groupArray(entry) AS entries, groupArrayIf((entry, id, own), id != '') AS replacements, \
         groupArrayIf((entry, added_to), added_to != '') AS additions FROM \
         (SELECT toUInt64(substring(name, 5)) AS entry, extract(value, 'drop_range_name: ([^_]+)_') AS id, extract(value, {adds_a_part}) AS added_to, \
         toUInt8(multiSearchAny(value, [{lines}])) AS own FROM system.zookeeper WHERE path = {path})"
    ))
}
