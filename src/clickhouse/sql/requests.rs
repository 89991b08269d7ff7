//! W: the statements on a request table. Ids and specs can be any bytes, so they travel as hexadecimal digits.

use super::{Sql, table};
use clickhouse::Row;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::literal;
use serde::Deserialize;

/// The Keeper path of every request table begins with this.
pub(crate) const PATH_PREFIX: &str = "/publication_requests/";
pub(crate) const SPEC_BYTES_MAX: usize = 32 * 1024;
pub(crate) const ROWS_MAX: usize = 1_000;

pub(super) const OPEN: &str = "outcome NOT IN ('Succeeded', 'Failed')";
const SPEC_DIGEST: &str = "lower(hex(SHA224(spec)))";

/// One request, without its long texts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Row, Deserialize)]
pub(crate) struct RequestRow {
    pub(crate) table: String,
    /// The id as hexadecimal digits.
    pub(crate) key: String,
    pub(crate) version: i32,
    /// Short enough for a label.
    pub(crate) spec_digest: String,
    pub(crate) withdraw: bool,
    /// It has no final outcome.
    pub(crate) open: bool,
    pub(crate) object_name: String,
    pub(crate) reply_digest: String,
    /// Seconds since `answered`, by the server's clock.
    pub(crate) age: i64,
}

/// The columns that the operator writes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Reply {
    pub(crate) outcome: &'static str,
    pub(crate) code: String,
    pub(crate) message: String,
    pub(crate) object: String,
}

impl Reply {
    pub(in crate::clickhouse) fn columns(&self) -> [&str; 4] {
        [self.outcome, &self.code, &self.message, &self.object]
    }
}

/// ClickHouse checks constraints only on INSERT, so the third one does not hinder the operator's UPDATE.
pub(crate) fn create(name: &TableName, path: &str) -> Sql {
    Sql(format!(
        "CREATE TABLE IF NOT EXISTS {} (id String, spec String, withdraw Bool, outcome String, code String, \
         message String, object String, answered DateTime, \
         CONSTRAINT id_has_1_to_256_bytes CHECK length(id) BETWEEN 1 AND 256, \
         CONSTRAINT spec_has_at_most_{}_KiB CHECK length(spec) <= {SPEC_BYTES_MAX}, \
         CONSTRAINT only_the_operator_answers CHECK empty(concat(outcome, code, message, object)) AND toUInt32(answered) = 0) \
         ENGINE = KeeperMap({}, {ROWS_MAX}) PRIMARY KEY id",
        table(name),
        SPEC_BYTES_MAX / 1024,
        literal(path),
    ))
}

pub(in crate::clickhouse) fn definition(name: &TableName) -> Sql {
    Sql(format!(
        "SELECT hex(create_table_query) AS digits FROM system.tables WHERE database = {} AND name = {}",
        literal(&name.database),
        literal(&name.table)
    ))
}

/// The rows of all tables, without their long texts.
pub(in crate::clickhouse) fn rows(names: &[TableName], finished_too: bool) -> Sql {
    let of = |name: &TableName| {
        format!(
            "SELECT {} AS table, hex(id) AS key, _version AS version, {SPEC_DIGEST} AS spec_digest, withdraw, \
             toBool({OPEN}) AS open, toValidUTF8(left(object, 128)) AS object_name, \
             lower(hex(SHA256(concat(outcome, '\\n', code, '\\n', message, '\\n', object)))) AS reply_digest, \
             toInt64(now()) - toInt64(answered) AS age FROM {}{}",
            literal(&name.table),
            table(name),
            if finished_too { String::new() } else { format!(" WHERE {OPEN}") },
        )
    };
    Sql(names.iter().map(of).collect::<Vec<_>>().join(" UNION ALL "))
}

fn id(key: &str) -> String {
    format!("unhex({})", literal(key))
}

/// The spec of a row, unless an INSERT has replaced it since.
pub(in crate::clickhouse) fn spec(name: &TableName, row: &RequestRow) -> Sql {
    Sql(format!(
        "SELECT hex(spec) AS digits FROM {} WHERE id = {} AND {SPEC_DIGEST} = {}",
        table(name),
        id(&row.key),
        literal(&row.spec_digest)
    ))
}

/// Changes the row only if it is as it was read. A row that was deleted and inserted again starts at version 0, so the spec counts too.
pub(in crate::clickhouse) fn reply(name: &TableName, row: &RequestRow, reply: &Reply) -> Sql {
    let [outcome, code, message, object] = reply.columns().map(literal);
    Sql(format!(
        "ALTER TABLE {} UPDATE outcome = {outcome}, code = {code}, message = {message}, object = {object}, answered = now() \
         WHERE id = {} AND _version = {} AND {SPEC_DIGEST} = {} AND {OPEN}",
        table(name),
        id(&row.key),
        row.version,
        literal(&row.spec_digest),
    ))
}

fn among(rows: &[&RequestRow]) -> String {
    // No row has an empty id, and a list must not be empty.
    rows.iter().fold("id IN (''".to_owned(), |list, row| format!("{list}, {}", id(&row.key))) + ")"
}

pub(in crate::clickhouse) fn renew(name: &TableName, rows: &[&RequestRow]) -> Sql {
    Sql(format!(
        "ALTER TABLE {} UPDATE answered = now() WHERE {} AND {OPEN} AND message != ''",
        table(name),
        among(rows)
    ))
}

/// Leaves out a row that was inserted or answered again since it was read.
pub(in crate::clickhouse) fn expire(name: &TableName, rows: &[&RequestRow]) -> Sql {
    let age = rows.iter().map(|row| row.age).min().unwrap_or_default();
    Sql(format!(
        "ALTER TABLE {} DELETE WHERE {} AND NOT ({OPEN}) AND toInt64(now()) - toInt64(answered) >= {age}",
        table(name),
        among(rows)
    ))
}
