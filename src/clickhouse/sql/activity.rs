//! SQL of N-2 and N-3: the writes in flight on one server, and the tables that pass rows on.
//!
//! These reads cover every user's work, so each text is made valid UTF-8: a stranger's query id must not fail an admission.

use super::{Inner, NAMES, OWN_DATABASES, has_engine, literal};
use publication_protocol::admission::activity::DDL_SETTINGS;
use publication_protocol::sql::table::class::EngineClass::{self, Kafka, LiveView, WindowView};

/// A call of `remote`, `cluster` or one of their variants, up to its closing bracket.
const REMOTE_CALL: &str = r"((?:remote|cluster)\w*\s*\((?:[^()]|\([^()]*\))*)";
/// A CREATE up to the first bracket that is not part of a name.
const BEFORE_COLUMNS: &str = r#"^(?:`(?:[^`\\]|\\.)*`|"(?:[^"\\]|\\.)*"|[^`"(])*"#;

/// How long a finished insert counts as a writer of a table that has materialized views.
const QUIET_SECONDS: u32 = 10;

/// A query's text. The server's own lexer removes comments and literals, so row values stay on the server. A leading WITH may be
/// of any length, and is skipped.
pub(super) const HEAD: &str = r"replaceRegexpOne(toValidUTF8(normalizeQueryKeepNames(query)), '(?is)^\\s*WITH\\b.*?\\bINSERT\\s+INTO', 'INSERT INTO')";

/// The fields of a `QueryProgress`.
const PROGRESS: &str = "(toUInt32(least(elapsed, 1e6) * 1000), toBool(query_kind = 'AsyncInsertFlush'), toBool(ProfileEvents['AsyncInsertQuery'] > 0), \
    ProfileEvents['DelayedInsertsMilliseconds'], toBool(mapContains(Settings, 'parts_to_delay_insert')))";

/// The table function that a query inserts into.
pub(super) fn called() -> String {
    format!("extract(toValidUTF8(query), {})", literal(&format!(r"(?i)\bFUNCTION\s+{REMOTE_CALL}")))
}

/// One row, with the values of [`DDL_SETTINGS`], the milliseconds that this read has run, and the running queries that may write.
/// `system.settings` would list all the other settings first.
pub(in crate::clickhouse) fn permissions_and_queries() -> Inner {
    const MAY_WRITE: &str =
        "query_kind IN ('Insert', 'AsyncInsertFlush', 'Create', 'Alter', 'Update', 'Delete')";
    let values = DDL_SETTINGS.map(|(name, _)| format!("toUInt64(getSetting({}))", literal(name)));
    Inner::new(format!(
        "SELECT [{}], toUInt32(maxIf(elapsed, query_id = queryID()) * 1000), \
         groupArrayIf((toValidUTF8(query_id), toValidUTF8(user), toValidUTF8(current_database), \
         toValidUTF8(substring({HEAD}, 1, 2048)), {}, {PROGRESS}), {MAY_WRITE}) \
         FROM system.processes WHERE {MAY_WRITE} OR query_id = queryID()",
        values.join(", "),
        called(),
    ))
}

pub(in crate::clickhouse) fn queued() -> Inner {
    Inner::new(
        "SELECT toValidUTF8(database), toValidUTF8(table), toValidUTF8(entries.query_id[1]) AS id \
         FROM system.asynchronous_inserts"
            .to_owned(),
    )
}

/// For both engines `total_bytes` is what waits to be passed on. A Buffer's `total_rows` includes its destination's.
pub(in crate::clickhouse) fn holding() -> Inner {
    Inner::new(format!(
        "SELECT toValidUTF8(database), toValidUTF8(name) FROM system.tables \
         WHERE {OWN_DATABASES} AND engine IN ('Buffer', 'Distributed') AND total_bytes > 0"
    ))
}

/// And the Kafka tables, and the other engines that an insert can trigger. The last columns say whether the definition is hidden, and give the UUID.
pub(in crate::clickhouse) fn forwarders() -> Inner {
    Inner::new(format!(
        "SELECT toValidUTF8(database), toValidUTF8(name), engine, \
         multiIf(engine = 'Kafka', '', engine = 'MaterializedView', extract(toValidUTF8(create_table_query), {}), \
         engine_full = '', extract(toValidUTF8(create_table_query), {}), toValidUTF8(engine_full)) AS clause, \
         toUInt8(create_table_query = ''), toString(uuid) FROM system.tables WHERE {OWN_DATABASES} AND {}",
        literal(BEFORE_COLUMNS),
        literal(&format!(r"\) AS {REMOTE_CALL}")),
        has_engine(&[&EngineClass::FORWARDING[..], &[Kafka, LiveView, WindowView]].concat()),
    ))
}

/// It has a row while any Buffer table of the server is flushed in the background.
pub(in crate::clickhouse) fn buffer_flush() -> Inner {
    Inner::new("SELECT metric FROM system.metrics WHERE metric = 'BackgroundBufferFlushSchedulePoolTask' AND value > 0".to_owned())
}

/// Texts that stay the same while a cycle of a Kafka table lasts.
///
/// A cycle takes its consumers only after it has opened its destination. So besides each used consumer the table counts too, until
/// one of its cycles has returned a consumer or has failed.
pub(in crate::clickhouse) fn kafka_cycles() -> Inner {
    Inner::new(
        "SELECT toValidUTF8(database), toValidUTF8(table), arrayJoin(arrayPushBack(used, ended)) AS cycle FROM (SELECT database, table, \
         groupArrayIf(toString(last_used), is_currently_used) AS used, toString((max(last_used), min(exceptions.time))) AS ended \
         FROM system.kafka_consumers GROUP BY database, table)"
            .to_owned(),
    )
}

pub(in crate::clickhouse) fn triggers() -> Inner {
    Inner::new(format!(
        "SELECT toValidUTF8(database), toValidUTF8(name), \
         arrayMap((d, t) -> (toValidUTF8(d), toValidUTF8(t)), dependencies_database, dependencies_table) AS views \
         FROM system.tables WHERE {OWN_DATABASES} AND notEmpty(dependencies_table)"
    ))
}

/// Those of these tables of one database that have just got an insert, or else of all tables that have views.
///
/// An insert leaves a part of level 0, which stays listed for a while after it is merged. A mutation's has a data version.
pub(in crate::clickhouse) fn just_written(among: Option<(&str, &[&str])>) -> Inner {
    let of = |tables: String| {
        Inner::new(format!(
            "SELECT toValidUTF8(database), toValidUTF8(table) FROM system.parts WHERE {tables} \
             AND level = 0 AND data_version = min_block_number AND modification_time > now() - {QUIET_SECONDS} \
             GROUP BY database, table"
        ))
    };
    match among {
        Some((database, names)) => {
            of(format!("database = {} AND table IN ({NAMES})", literal(database))).about("table", names)
        }
        None => of(format!(
            "(database, table) IN (SELECT database, name FROM system.tables WHERE {OWN_DATABASES} AND notEmpty(dependencies_table))"
        )),
    }
}
