//! Builds the SQL that reads the servers' logs (G-7, Y-8, Y-9, Y-12).

use super::pieces::{among, policies};
use crate::clickhouse::sql::activity::{HEAD, called};
use crate::clickhouse::sql::{Inner, Sql, literal, literals, preflight};
use publication_protocol::admission::lost_inserts::LostInsertsAsk;
use publication_protocol::sql::marks::Mark;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::server_error::{
    QUERY_SLOT_ACQUISITION_TIMEOUT, SERVER_OVERLOADED, TABLE_UUID_MISMATCH, TOO_MANY_PARTS,
    TOO_MANY_SIMULTANEOUS_QUERIES,
};

pub(in crate::clickhouse) const IGNORES_VIEW_ERRORS: &str = "materialized_views_ignore_errors";

/// The name that the client of a logged query gives itself.
const CLIENT: &str = "toValidUTF8(substring(trimBoth(extract(if(interface = 1, client_name, http_user_agent), '^[^(]*')), 1, 200))";

/// A logged statement that changes one of those policies, or takes a role away while they exist. A role that applies only for a while, or
/// is missing for a while, needs such a statement (Y-12).
pub(in crate::clickhouse) fn changes_of_policies(all: &[TableName], since_ms: u64) -> Inner {
    const OF_A_POLICY: &str = r"(?i)^\s*(CREATE|ALTER|DROP)\s*(ROW\s*)?POLICY";
    const OF_A_ROLE: &str = r"(?i)^\s*(REVOKE|DROP\s*ROLE|SET\s*DEFAULT|ALTER\s*USER)|^\s*(GRANT|CREATE\s*(ROLE|USER)).*\bREPLACE\b";
    let names = Vec::from_iter(all.iter().map(|it| it.table.as_str()).chain(["*"]).map(mentions));
    Inner::new(format!(
        "SELECT query_kind FROM system.query_log WHERE {} AND query_kind NOT IN ('Select', 'Insert') \
         AND (match({HEAD}, {}) AND ({} OR 'Merge' IN (SELECT engine FROM system.tables WHERE {})) \
         OR match({HEAD}, {}) AND 1 IN (SELECT 1 FROM ({}))) LIMIT 1",
        since(since_ms),
        literal(OF_A_POLICY),
        names.join(" OR "),
        among("name", all),
        literal(OF_A_ROLE),
        policies(all).text(),
    ))
}

pub(in crate::clickhouse) fn has_query_log() -> Inner {
    Inner::new("SELECT name FROM system.tables WHERE database = 'system' AND name = 'query_log'".to_owned())
}

/// The table stays when the log is turned off. If it is on, it has at least the operator's own queries. A row policy may show
/// only those, and then the log counts as off too.
pub(in crate::clickhouse) fn logs_queries(since_ms: u64) -> Inner {
    let filtered = preflight::filtered("'query_log'").text();
    Inner::new(format!(
        "SELECT query_kind FROM system.query_log WHERE {} AND 'query_log' NOT IN ({filtered}) LIMIT 1",
        since(since_ms)
    ))
}

/// Whether this text of an error names the old table.
fn names_old_table(text: &str, ask: &LostInsertsAsk) -> String {
    format!("multiSearchAny({text}, [{}])", literals(ask.old_uuids.iter().map(String::as_str)))
}

/// G-7: one row with the server's uptime, and with the age of its last error 741 and the UUIDs that this names. A restart empties `system.errors`.
pub(in crate::clickhouse) fn uuid_mismatches() -> Inner {
    Inner::new(format!(
        "SELECT uptime(), groupArray((now() - last_error_time, extractAll(last_error_message, '[0-9a-f]{{8}}-[0-9a-f-]{{27}}'))) \
         FROM system.errors WHERE code = {TABLE_UUID_MISMATCH} AND NOT remote"
    ))
}

/// G-7: one row that says whether the log has such an error for the old table, and whether no client got it. Then the fields of each
/// `Client` that has not waited for an insert into the target, because a flush names none. An insert is seldom queued for an hour.
pub(in crate::clickhouse) fn lost_inserts(ask: &LostInsertsAsk) -> [Inner; 2] {
    let last = |seconds: u64| {
        format!("event_date >= toDate(now() - {seconds}) - 1 AND event_time >= now() - {seconds}")
    };
    let unwaited = off("wait_for_async_insert");
    [
        format!(
            "SELECT toBool(count() > 0), toBool(countIf(query_kind = 'AsyncInsertFlush' AND {unwaited}) > 0) FROM system.query_log \
             WHERE {} AND exception_code = {TABLE_UUID_MISMATCH} AND {}",
            last(ask.age_seconds),
            names_old_table("exception", ask),
        ),
        format!(
            "SELECT who, client FROM (SELECT DISTINCT toValidUTF8(user) AS who, {CLIENT} AS client FROM system.query_log \
             WHERE {} AND query_kind = 'Insert' AND {unwaited} AND arrayExists(name -> replaceAll(name, '`', '') = {}, tables) LIMIT 8)",
            last(ask.age_seconds + 3_600),
            literal(&format!("{}.{}", ask.target.database, ask.target.table)),
        ),
    ]
    .map(Inner::new)
}

/// Each further log would take a tenth of a second.
pub(in crate::clickhouse) fn flush(logs: &str) -> Sql {
    Sql(format!("SYSTEM FLUSH LOGS {logs}"))
}

pub(in crate::clickhouse) fn flush_all_logs() -> Sql {
    Sql("SYSTEM FLUSH LOGS".to_owned())
}

/// Whether a logged query may name this table. A name with a quote is escaped in the text.
pub(in crate::clickhouse) fn mentions(table: &str) -> String {
    format!("position(query, {}) > 0", literal(table.split(['`', '"', '\\']).next().unwrap_or_default()))
}

fn on(setting: &str) -> String {
    format!("Settings['{setting}'] IN ('1', 'true')")
}

fn off(setting: &str) -> String {
    format!("Settings['{setting}'] IN ('0', 'false')")
}

/// The rows of a log from this time on. Its primary key lets the server skip the others.
pub(in crate::clickhouse) fn since(ms: u64) -> String {
    let time = format!("toDateTime({})", ms / 1_000);
    format!(
        "event_date >= toDate({time}) - 1 AND event_time >= {time} AND toUnixTimestamp64Milli(event_time_microseconds) >= {ms}"
    )
}

/// A statement that has failed counts too, because it may only have timed out. The candidate's name begins with the target's (Y-8).
pub(in crate::clickhouse) fn hidden_changes(target: &str, since_ms: u64) -> Inner {
    const VERBS: &str = r"(?i)\b((?:DROP|DETACH|ATTACH)\s*PART(?:ITION)?|TO\s*TABLE|KILL\s*MUTATION|^\s*TRUNCATE|^\s*RESTORE|DEDUPLICATE|^\s*(?:CREATE|ALTER)\s*(?:ROW\s*)?POLICY|RESET SETTING enable_block_number_column)\b";
    Inner::new(format!(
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

/// The users of the logged reads that name this table and `clusterAllReplicas`. It leaves out the operator's, those of system tables,
/// and those that tell the servers apart, which are meant to show each replica's rows (Y-21).
pub(in crate::clickhouse) fn readers_of_all_replicas(database: &str, target: &str, since_ms: u64) -> Inner {
    let names = |name: &str| {
        let words = |text: &str| format!("extractAll({text}, '[0-9A-Za-z_]+')");
        format!("{} AND hasAll({}, {})", mentions(name), words("query"), words(&literal(name)))
    };
    Inner::new(format!(
        "SELECT who FROM (SELECT DISTINCT toValidUTF8(user) AS who FROM system.query_log WHERE {} AND is_initial_query AND query_kind = 'Select' \
         AND has(used_table_functions, 'clusterAllReplicas') AND NOT startsWith(query_id, 'chpub1-') AND NOT has(databases, 'system') \
         AND NOT match(query, '(?i)_shard_num|hostName|FQDN|serverUUID') AND {} AND (current_database = {} OR {}) LIMIT 8)",
        since(since_ms),
        names(target),
        literal(database),
        names(database),
    ))
}

/// The inserts of this time whose text has one of these names, without their values. The flush of an asynchronous insert has no user,
/// although newer servers log one. Nor has an insert that a Distributed table has sent, which is listed only if it was a repeat (Y-9).
pub(in crate::clickhouse) fn writers(
    tables: &[TableName],
    from_seconds: u64,
    until_seconds: Option<u64>,
) -> Inner {
    const IN_VIEWS: &str = "deduplicate_blocks_in_dependent_materialized_views";
    // The log has only the settings that differ from their default, and this default depends on the version.
    let in_views = format!(
        "{} OR (NOT {} AND '1' IN (SELECT default FROM system.settings WHERE name = '{IN_VIEWS}'))",
        on(IN_VIEWS),
        off(IN_VIEWS)
    );
    let asks = format!(
        "(Settings['insert_deduplication_token'] != '' AND NOT {}) OR ({} AND {})",
        off("insert_deduplicate"),
        on("async_insert"),
        on("async_insert_deduplicate")
    );
    // The whole column list is needed, but nothing of what follows it in ever new variants.
    let up_to_rows = format!(
        "replaceRegexpOne({HEAD}, {}, {})",
        literal(r"(?is)(\s(?:SELECT\s+[^\s,)]|VALUES\s*\(\s*\?)).*"),
        literal(r"\1")
    );
    let until = until_seconds.map(|it| format!(" AND event_time < toDateTime({it})"));
    let in_the_time = since(from_seconds * 1_000) + &until.unwrap_or_default();
    let names: Vec<String> = tables.iter().map(|name| mentions(&name.table)).collect();
    Inner::new(format!(
        "SELECT (('', who, place, head, called), toBool(unwaited), toBool(ignores), toBool(queues), toBool(is_strict), zone, workload, toBool(is_limited), toBool(breaks), \
         toBool(times_out), queries_max, client, toBool(is_driver), toBool(was_repeat), toBool(asks), toBool(in_views)), (first, last) \
         FROM (SELECT min(toUnixTimestamp64Milli(event_time_microseconds) AS at_ms) AS first, max(at_ms) AS last, if(query_kind = 'AsyncInsertFlush' OR NOT is_initial_query, '', toValidUTF8(user)) AS who, \
         toValidUTF8(current_database) AS place, toValidUTF8(substring({up_to_rows}, 1, 32768)) AS head, {} AS called, \
         toUInt8({} AND ({} OR query_kind = 'AsyncInsertFlush')) AS unwaited, toUInt8({}) AS ignores, \
         toUInt8({} AND NOT {} AND NOT {}) AS queues, toUInt8({}) AS is_strict, toValidUTF8(toString(Settings['workload'])) AS workload, \
         toUInt8(Settings['max_execution_time'] NOT IN ('', '0')) AS is_limited, \
         toUInt8(is_limited AND Settings['timeout_overflow_mode'] = 'break') AS breaks, \
         toUInt8(Settings['workload_admission_timeout_ms'] NOT IN ('', '0')) AS times_out, \
         arrayMin(arrayFilter(it -> it > 0, [toUInt64OrZero(Settings['max_concurrent_queries_for_user']), \
         toUInt64OrZero(Settings['max_concurrent_queries_for_all_users'])])) AS queries_max, \
         {CLIENT} AS client, \
         toUInt8(interface = 1 AND client_name != 'ClickHouse client') AS is_driver, \
         toUInt8(ProfileEvents['DuplicatedInsertedBlocks'] + ProfileEvents['DuplicatedAsyncInserts'] > 0) AS was_repeat, \
         toUInt8({asks}) AS asks, toUInt8({in_views}) AS in_views, \
         ifNull(nullIf(toString(Settings['session_timezone']), ''), serverTimezone()) AS zone FROM system.query_log WHERE {in_the_time} AND (is_initial_query OR was_repeat) \
         AND query_kind IN ('Insert', 'AsyncInsertFlush') AND ({} OR (breaks AND workload != '')) \
         GROUP BY who, place, head, called, unwaited, ignores, queues, is_strict, zone, workload, is_limited, breaks, times_out, queries_max, client, is_driver, was_repeat, asks, in_views \
         ORDER BY unwaited DESC, breaks DESC, ignores DESC, was_repeat DESC, asks DESC, queues, workload LIMIT 2000)",
        called(),
        off("wait_for_async_insert"),
        on("async_insert"),
        on(IGNORES_VIEW_ERRORS),
        off("prefer_localhost_replica"),
        on("distributed_foreground_insert"),
        on("insert_distributed_sync"),
        off("input_format_skip_unknown_fields"),
        names.join(" OR "),
    ))
}

/// Gives the fields of `RefusedInserts`. A client that waits for an asynchronous insert has its own row beside that of the flush. The
/// refresh of a view has no user. An insert that ignores the errors of views ends well, and only counts the refusal (Y-9).
pub(in crate::clickhouse) fn refused_inserts(since_ms: u64, workload: Option<&str>) -> Inner {
    let after_waiting = workload.map(|name| {
        format!(
            " OR (exception_code IN ({TOO_MANY_SIMULTANEOUS_QUERIES}, {SERVER_OVERLOADED}, {QUERY_SLOT_ACQUISITION_TIMEOUT}) AND Settings['workload'] = {})",
            literal(name)
        )
    });
    Inner::new(format!(
        "SELECT ('', toValidUTF8(user) AS who, toValidUTF8(current_database) AS place, toValidUTF8(substring({HEAD}, 1, 512)) AS head, \
         {} AS called), toBool(query_kind = 'AsyncInsertFlush' OR user = '' OR exception_code = 0) AS are_lost, count() FROM system.query_log \
         WHERE {} AND is_initial_query AND query_kind IN ('Insert', 'AsyncInsertFlush') \
         AND if(exception_code = 0, {} AND ProfileEvents['RejectedInserts'] > 0, (query_kind = 'Insert' OR {}) \
         AND (exception_code = {TABLE_UUID_MISMATCH} OR (exception_code = {TOO_MANY_PARTS} AND position(exception, '{}') > 0){})) \
         GROUP BY who, place, head, called, are_lost",
        called(),
        since(since_ms),
        on(IGNORES_VIEW_ERRORS),
        off("wait_for_async_insert"),
        Mark::Pause.setting(),
        after_waiting.unwrap_or_default(),
    ))
}
