//! Y: what a rebuild reads of the system tables, and its statements that touch no row.
//!
//! A row or a tuple that is read into a struct of the protocol has the fields of that struct, in their order.

mod blocks;
mod hashes;
mod history;
mod keys;
pub(in crate::clickhouse) mod merged;
pub(in crate::clickhouse) mod past;
pub(in crate::clickhouse) mod rows;
mod shards;
pub(in crate::clickhouse) mod sums;

pub(crate) use blocks::late_rows;
pub(in crate::clickhouse) use keys::listing;

use super::activity::{HEAD, called};
use super::aftermath::drop_limit;
use super::{Inner, OWN_DATABASES, Sql, literal, literals, table};
use publication_protocol::identity::Names;
use publication_protocol::sqltext::TableName;
use publication_protocol::unstable::rebuild::{Background, Mark, NewTable, QUERY_PREFIX, SnapshotRequest};
use publication_protocol::unstable::server_error::{TABLE_UUID_MISMATCH, TOO_MANY_PARTS};

/// The fields of a `Part`.
const PART: &str = "name, partition_id, min_block_number, max_block_number, rows, data_uncompressed_bytes, cityHash64(hash_of_all_files), \
    toUInt64(delete_ttl_info_max), toBool(has_lightweight_delete), toBool(level), toUInt64(modification_time)";

/// The clock, the tables, their databases' engines, their Keeper paths and the running statements. With `parts_of`, also parts and
/// mutations, and on request the parts that a user has detached.
pub(in crate::clickhouse) fn snapshot(ask: &SnapshotRequest) -> Vec<Inner> {
    let (database, target) = (literal(&ask.target.database), &ask.target.table);
    let all = || ask.others.iter().chain(&ask.sources).chain([&ask.target]);
    let databases = literals(all().map(|name| name.database.as_str()));
    let is_derived = format!("startsWith(name, {})", literal(&format!("{target}__")));
    let or_sources =
        if ask.sources.is_empty() { String::new() } else { format!(" OR {}", among("table", &ask.sources)) };
    let mut reads = vec![
        "SELECT toUInt64(toUnixTimestamp64Milli(now64()))".to_owned(),
        format!(
            "SELECT initial_query_id, written_rows FROM system.processes WHERE startsWith(initial_query_id, '{QUERY_PREFIX}')"
        ),
        // Without a condition on the name alone, the server would print the definition of every table in these databases.
        format!(
            "SELECT database, name, toString(uuid), engine, engine_full, create_table_query FROM system.tables \
             WHERE database IN ({databases}) AND (name IN ({}) OR {is_derived}) \
             AND ((database, name) IN ({}) OR (database = {database} AND {is_derived}))",
            literals(all().map(|name| name.table.as_str())),
            pairs(all()),
        ),
        format!("SELECT name FROM system.databases WHERE name IN ({databases}) AND engine = 'Replicated'"),
        format!(
            "SELECT database, table, if(zookeeper_name = 'default', '', concat(zookeeper_name, ':')) || zookeeper_path \
             FROM system.replicas WHERE database = {database} AND startsWith(table, {}){or_sources}",
            literal(target)
        ),
    ];
    if !ask.parts_of.is_empty() {
        let own = ask.parts_of.iter().map(|it| TableName { table: it.clone(), ..ask.target.clone() });
        let these = among("table", &Vec::from_iter(own.chain(ask.sources.clone())));
        reads.push(format!(
            "SELECT database, table, data_version, ({PART}) FROM system.parts WHERE {these} AND active"
        ));
        reads.push(format!(
            "SELECT database, table, min(is_done), maxIf(toUInt64OrZero(extract(mutation_id, '[0-9]+')) + 1, position(command, '{QUERY_PREFIX}') = 0) \
             FROM system.mutations WHERE {these} GROUP BY database, table"
        ));
        if ask.with_detached {
            reads.push(format!(
                "SELECT database, table, ifNull(partition_id, '') FROM system.detached_parts WHERE {these} AND reason = '' LIMIT 1 BY database, table"
            ));
        }
    }
    reads.into_iter().map(Inner).collect()
}

/// Y-12: a part stays listed for some minutes after a merge has replaced it.
pub(in crate::clickhouse) fn parts(table: &TableName, names: &[&str]) -> Inner {
    Inner(format!(
        "SELECT {PART} FROM system.parts WHERE {} AND name IN ({})",
        among("table", std::slice::from_ref(table)),
        literals(names.iter().copied().chain([""]))
    ))
}

/// Y-3.
pub(in crate::clickhouse) fn finished_mutations(name: &TableName) -> Inner {
    // A command that is not text cannot be repeated.
    Inner(format!(
        "SELECT if(isValidUTF8(command), command, ''), mapFromArrays(block_numbers.partition_id, block_numbers.number) FROM system.mutations \
         WHERE database = {} AND table = {} AND is_done",
        literal(&name.database),
        literal(&name.table)
    ))
}

/// Columns and keys of all these tables, the bytes of both on each disk, the disks, the candidate's volumes, the limit on a DROP, what the
/// default profile says of errors in views, which of these settings the server has, the aggregate functions, and the row policies that could apply.
pub(in crate::clickhouse) fn describe(names: &Names, all: &[TableName], settings: &[&str]) -> [Inner; 10] {
    let (database, candidate) = (literal(&names.database), literal(&names.candidate));
    let both = literals([names.target.as_str(), names.candidate.as_str()]);
    [
        format!("SELECT database, table, position, (name, type, default_kind, default_expression) FROM system.columns WHERE {}", among("table", all)),
        format!("SELECT database, name, sorting_key, partition_key FROM system.tables WHERE {}", among("name", all)),
        format!(
            "SELECT table, disk_name, sum(bytes_on_disk) FROM system.parts \
             WHERE database = {database} AND table IN ({both}) AND active GROUP BY table, disk_name"
        ),
        "SELECT name, unreserved_space, toString(metadata_type) FROM system.disks".to_owned(),
        format!(
            "SELECT volume_priority, volume_name, disks FROM system.storage_policies \
             WHERE policy_name IN (SELECT storage_policy FROM system.tables WHERE database = {database} AND name = {candidate})"
        ),
        format!("SELECT bytes FROM (SELECT {} AS bytes)", drop_limit("max_table_size_to_drop")),
        "SELECT toUInt8(getSetting('materialized_views_ignore_errors'))".to_owned(),
        format!("SELECT name FROM system.settings WHERE name IN ({})", literals(settings.iter().copied())),
        // The list is slow to read, and only a backfill needs it.
        if all.len() > 2 { "SELECT lower(name) FROM system.functions WHERE is_aggregate" } else { "SELECT ''" }.to_owned(),
        policies(all).0,
    ]
    .map(Inner)
}

/// The row policies that may apply to these tables. A Merge table has those of the tables that it reads, which may be in any database.
pub(in crate::clickhouse) fn policies(all: &[TableName]) -> Inner {
    Inner(format!(
        "SELECT database, table FROM (SELECT database, table FROM system.row_policies WHERE database IN ({}) UNION ALL \
         SELECT database, name FROM system.tables WHERE {} AND engine = 'Merge' AND 1 IN (SELECT 1 FROM system.row_policies))",
        literals(all.iter().map(|it| it.database.as_str())),
        among("name", all)
    ))
}

/// Y-12: a logged statement that changes one of those policies, or takes a role away while they exist. A role that applies
/// only for a while, or is missing for a while, needs such a statement.
pub(in crate::clickhouse) fn changes_of_policies(all: &[TableName], since_ms: u64) -> Inner {
    const OF_A_POLICY: &str = r"(?i)^\s*(CREATE|ALTER|DROP)\s*(ROW\s*)?POLICY";
    const OF_A_ROLE: &str = r"(?i)^\s*(REVOKE|DROP\s*ROLE|SET\s*DEFAULT|ALTER\s*USER)|^\s*(GRANT|CREATE\s*(ROLE|USER)).*\bREPLACE\b";
    let names = Vec::from_iter(all.iter().map(|it| it.table.as_str()).chain(["*"]).map(mentions));
    Inner(format!(
        "SELECT query_kind FROM system.query_log WHERE {} AND query_kind NOT IN ('Select', 'Insert') \
         AND (match({HEAD}, {}) AND ({} OR 'Merge' IN (SELECT engine FROM system.tables WHERE {})) \
         OR match({HEAD}, {}) AND 1 IN (SELECT 1 FROM ({}))) LIMIT 1",
        since(since_ms),
        literal(OF_A_POLICY),
        names.join(" OR "),
        among("name", all),
        literal(OF_A_ROLE),
        policies(all).0,
    ))
}

/// As the user that copies: a row if it sees fewer rows than the parts have. A merge during the query can cause one too, and so does
/// a table that does not state its rows. A Distributed table has those of its local tables, which are asked too.
pub(in crate::clickhouse) fn hidden_rows(target: &TableName) -> Sql {
    Sql(format!(
        "SELECT {} FROM system.tables WHERE database = {} AND name = {} AND engine != 'Distributed' \
         AND ifNull(total_rows > (SELECT count() FROM {}), 1)",
        rows::FOUND,
        literal(&target.database),
        literal(&target.table),
        table(target)
    ))
}

pub(in crate::clickhouse) fn has_query_log() -> Inner {
    Inner("SELECT name FROM system.tables WHERE database = 'system' AND name = 'query_log'".to_owned())
}

/// The table stays when the log is turned off. If it is on, it has at least the operator's own queries. A row policy may show
/// only those, and then the log counts as off too.
pub(in crate::clickhouse) fn logs_queries(since_ms: u64) -> Inner {
    let Inner(filtered) = super::preflight::filtered("'query_log'");
    Inner(format!(
        "SELECT query_kind FROM system.query_log WHERE {} AND 'query_log' NOT IN ({filtered}) LIMIT 1",
        since(since_ms)
    ))
}

/// Each further log would take a tenth of a second.
pub(in crate::clickhouse) fn flush_query_log() -> Sql {
    Sql("SYSTEM FLUSH LOGS query_log".to_owned())
}

pub(in crate::clickhouse) fn flush_all_logs() -> Sql {
    Sql("SYSTEM FLUSH LOGS".to_owned())
}

pub(in crate::clickhouse) fn paused_tables() -> Inner {
    Inner(format!(
        "SELECT toValidUTF8(database), toValidUTF8(name) FROM system.tables \
         WHERE {OWN_DATABASES} AND endsWith(engine, 'MergeTree') AND position(engine_full, {}) > 0",
        literal(&Mark::Pause.text())
    ))
}

/// Whether a logged query may name this table. A name with a quote is escaped in the text.
fn mentions(table: &str) -> String {
    format!("position(query, {}) > 0", literal(table.split(['`', '"', '\\']).next().unwrap_or_default()))
}

/// The rows of the query log from this time on. Its primary key lets the server skip the others.
fn since(ms: u64) -> String {
    let time = format!("toDateTime({})", ms / 1_000);
    format!(
        "event_date >= toDate({time}) - 1 AND event_time >= {time} AND toUnixTimestamp64Milli(event_time_microseconds) >= {ms}"
    )
}

/// Y-8. A statement that has failed counts too, because it may only have timed out. The candidate's name begins with the target's.
pub(in crate::clickhouse) fn hidden_changes(target: &str, since_ms: u64) -> Inner {
    const VERBS: &str = r"(?i)\b((?:DROP|DETACH|ATTACH)\s*PART(?:ITION)?|TO\s*TABLE|KILL\s*MUTATION|^\s*TRUNCATE|^\s*RESTORE|DEDUPLICATE|^\s*(?:CREATE|ALTER)\s*(?:ROW\s*)?POLICY|RESET SETTING enable_block_number_column)\b";
    Inner(format!(
        "SELECT place, head, verb, ids FROM (SELECT DISTINCT toValidUTF8(current_database) AS place, toValidUTF8(substring({HEAD}, 1, 1024)) AS head, \
         replaceRegexpOne(upper(arrayJoin(extractAll({HEAD}, {}))), {}, {}) AS verb, extractAll(query, {}) AS ids FROM system.query_log WHERE {} \
         AND (query_kind = 'KillQuery' OR (query_kind IN ('Alter', 'Drop', 'Restore', 'Optimize', 'Create') AND {})))",
        literal(VERBS),
        literal(r"\s*(PART|TABLE|MUTATION)|.*(POLICY)"),
        literal(r" \1\2"),
        literal(r"'([0-9a-z-]+)_[0-9]+_[0-9]+_[0-9_]+'"),
        since(since_ms),
        mentions(target),
    ))
}

/// Y-9: the inserts of this time whose text has one of these names, without their values. The flush of an asynchronous insert
/// has no user, although newer servers log one.
pub(in crate::clickhouse) fn writers(
    tables: &[TableName],
    from_seconds: u64,
    until_seconds: Option<u64>,
) -> Inner {
    let on = |setting: &str| format!("Settings['{setting}'] IN ('1', 'true')");
    let off = |setting: &str| format!("Settings['{setting}'] IN ('0', 'false')");
    // The whole column list is needed, but nothing of what follows it in ever new variants.
    let up_to_rows = format!(
        "replaceRegexpOne({HEAD}, {}, {})",
        literal(r"(?is)(\s(?:SELECT\s+[^\s,)]|VALUES\s*\(\s*\?)).*"),
        literal(r"\1")
    );
    let until = until_seconds.map(|it| format!(" AND event_time < toDateTime({it})"));
    let in_the_time = since(from_seconds * 1_000) + &until.unwrap_or_default();
    let names: Vec<String> = tables.iter().map(|name| mentions(&name.table)).collect();
    Inner(format!(
        "SELECT (('', who, place, head, called), toBool(unwaited), toBool(ignores), toBool(queues), toBool(is_strict), zone, workload, toBool(is_limited), toBool(breaks)), last \
         FROM (SELECT toUInt64(max(event_time)) AS last, if(query_kind = 'AsyncInsertFlush', '', toValidUTF8(user)) AS who, \
         toValidUTF8(current_database) AS place, toValidUTF8(substring({up_to_rows}, 1, 32768)) AS head, {} AS called, \
         toUInt8({} AND ({} OR query_kind = 'AsyncInsertFlush')) AS unwaited, toUInt8({}) AS ignores, \
         toUInt8({} AND NOT {} AND NOT {}) AS queues, toUInt8({}) AS is_strict, toValidUTF8(toString(Settings['workload'])) AS workload, \
         toUInt8(Settings['max_execution_time'] NOT IN ('', '0')) AS is_limited, \
         toUInt8(is_limited AND Settings['timeout_overflow_mode'] = 'break') AS breaks, \
         ifNull(nullIf(toString(Settings['session_timezone']), ''), serverTimezone()) AS zone FROM system.query_log WHERE {in_the_time} AND is_initial_query \
         AND query_kind IN ('Insert', 'AsyncInsertFlush') AND ({} OR (breaks AND workload != '')) \
         GROUP BY who, place, head, called, unwaited, ignores, queues, is_strict, zone, workload, is_limited, breaks \
         ORDER BY unwaited DESC, breaks DESC, ignores DESC, queues, workload LIMIT 2000)",
        called(),
        off("wait_for_async_insert"),
        on("async_insert"),
        on("materialized_views_ignore_errors"),
        off("prefer_localhost_replica"),
        on("distributed_foreground_insert"),
        on("insert_distributed_sync"),
        off("input_format_skip_unknown_fields"),
        names.join(" OR "),
    ))
}

/// Y-9. A client that waits for an asynchronous insert has its own row beside that of the flush.
pub(in crate::clickhouse) fn refused_inserts(since_ms: u64) -> Inner {
    Inner(format!(
        "SELECT ('', toValidUTF8(user) AS who, toValidUTF8(current_database) AS place, toValidUTF8(substring({HEAD}, 1, 512)) AS head, \
         {} AS called), count() FROM system.query_log \
         WHERE {} AND is_initial_query \
         AND (query_kind = 'Insert' OR Settings['wait_for_async_insert'] IN ('0', 'false')) \
         AND (exception_code = {TABLE_UUID_MISMATCH} OR (exception_code = {TOO_MANY_PARTS} AND position(exception, '{}') > 0)) GROUP BY who, place, head, called",
        called(),
        since(since_ms),
        Mark::Pause.setting(),
    ))
}

/// Y-4: each read gives texts that stay the same while a write lasts.
///
/// A Kafka cycle takes its consumers only after it has passed the pause, so besides each used consumer the table counts too, until
/// one of its cycles has returned a consumer or has failed.
pub(in crate::clickhouse) fn background_writes(of: &Background) -> Vec<Inner> {
    let flush = "SELECT metric FROM system.metrics WHERE metric = 'BackgroundBufferFlushSchedulePoolTask' AND value > 0";
    let cycles = format!(
        "SELECT concat(database, '.', table, arrayJoin(arrayPushBack(used, ended))) AS cycle FROM (SELECT database, table, \
         groupArrayIf(toString(last_used), is_currently_used) AS used, toString((max(last_used), min(exceptions.time))) AS ended \
         FROM system.kafka_consumers WHERE (database, table) IN ({}) GROUP BY database, table)",
        pairs(&of.consumers)
    );
    let merging = among("table", &of.merging);
    let merges = format!(
        "SELECT merge FROM (SELECT concat(table, '/', result_part_name) AS merge FROM system.merges WHERE {merging} AND NOT is_mutation \
         UNION ALL SELECT concat(table, '/', new_part_name) AS merge FROM system.replication_queue WHERE {merging} AND type = 'MERGE_PARTS')"
    );
    let reads = [
        of.has_buffer.then(|| flush.to_owned()),
        (!of.consumers.is_empty()).then_some(cycles),
        (!of.merging.is_empty()).then_some(merges),
    ];
    reads.into_iter().flatten().map(Inner).collect()
}

/// System tables skip other tables only by a condition on one column. So this can select more than the tables, across databases.
fn among(column: &str, tables: &[TableName]) -> String {
    let databases = literals(tables.iter().map(|it| it.database.as_str()));
    format!(
        "database IN ({databases}) AND {column} IN ({})",
        literals(tables.iter().map(|it| it.table.as_str()))
    )
}

/// Y-12.
pub(in crate::clickhouse) fn output(query: &str) -> Sql {
    Sql(format!("DESCRIBE ({query})"))
}

/// Y-14.
pub(in crate::clickhouse) fn flush(distributed: &TableName) -> Sql {
    Sql(format!("SYSTEM FLUSH DISTRIBUTED {}", table(distributed)))
}

/// Y-16.
pub(in crate::clickhouse) fn create(new: &NewTable) -> Sql {
    let uuid = new.uuid.as_ref().map(|uuid| format!(" UUID {}", literal(uuid))).unwrap_or_default();
    Sql(format!("CREATE TABLE IF NOT EXISTS {}{uuid} {}", table(&new.name), new.definition))
}

pub(in crate::clickhouse) fn drop_candidate(name: &TableName) -> Sql {
    Sql(format!("DROP TABLE IF EXISTS {} SETTINGS max_table_size_to_drop = 0", table(name)))
}

fn pairs<'a>(names: impl IntoIterator<Item = &'a TableName>) -> String {
    let each =
        names.into_iter().map(|name| format!("({}, {})", literal(&name.database), literal(&name.table)));
    Vec::from_iter(each).join(", ")
}

/// Y-2: an insert holds an ephemeral node for its block until it commits. This gives the lowest block of each partition, and
/// a node that is not understood holds back its whole partition.
pub(in crate::clickhouse) fn uncommitted(keeper_path: &str) -> Inner {
    let blocks = literal(&format!("{}/block_numbers", keeper_path.trim_end_matches('/')));
    Inner(format!(
        "SELECT splitByChar('/', path)[-1] AS id, min(toUInt64OrZero(replaceOne(name, 'block-', ''))) FROM system.zookeeper WHERE path IN \
         (SELECT concat(path, '/', name) FROM system.zookeeper WHERE path = {blocks} AND numChildren > 0) GROUP BY id"
    ))
}

/// `value` is SQL. Without one, the setting is reset.
pub(in crate::clickhouse) fn set(name: &TableName, mark: Mark, value: Option<&str>) -> Sql {
    let (name, setting) = (table(name), mark.setting());
    Sql(match value {
        Some(value) => format!("ALTER TABLE {name} MODIFY SETTING {setting} = {value}"),
        None => format!("ALTER TABLE {name} RESET SETTING {setting}"),
    })
}
