//! the reads that find leftover candidates, and the requests from SQL that name one.

use super::requests::OPEN;
use super::{Inner, OWN_DATABASES, SERVER, Sql, literal, table};
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::identity::{CANDIDATE_INFIX, PARTITION_INFIX, RETIRED_INFIX};

/// The MergeTree tables whose names may be those of candidates. A time that the server does not know counts as now.
pub(in crate::clickhouse) fn tables(database: &str) -> Inner {
    let among = |column: &str| {
        let [database, whole, partial] = [database, CANDIDATE_INFIX, PARTITION_INFIX].map(literal);
        format!(
            "database = {database} AND (position({column}, {whole}) > 0 OR position({column}, {partial}) > 0)"
        )
    };
    Inner::new(format!(
        "SELECT {SERVER}, name, id, size, \
         toUInt64(if(defined = 0, 0, greatest(0, toInt64(now()) - defined))) AS age, \
         toUInt64(least(toInt64(age), greatest(0, toInt64(now()) - ifNull(written, 0)))) AS idle \
         FROM (SELECT name, toString(uuid) AS id, toUInt64(ifNull(total_bytes, 0)) AS size, \
         toInt64(metadata_modification_time) AS defined FROM system.tables \
         WHERE {} AND isValidUTF8(name) AND engine LIKE '%MergeTree') AS listed \
         LEFT JOIN (SELECT table AS owner, toInt64(max(modification_time)) AS written FROM system.parts \
         WHERE {} AND active GROUP BY table) AS parts ON name = owner",
        among("name"),
        among("table"),
    ))
}

/// the tables with a retired name.
pub(in crate::clickhouse) fn retired() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, database, name, toString(uuid) AS id FROM system.tables \
         WHERE {OWN_DATABASES} AND position(name, {}) > 0 AND isValidUTF8(concat(database, name))",
        literal(RETIRED_INFIX)
    ))
}

/// The candidates in the rows of a request table that have no final outcome, in whichever database.
pub(in crate::clickhouse) fn requested(requests: &TableName) -> Sql {
    Sql(format!(
        "SELECT DISTINCT {SERVER}, toValidUTF8(left(JSONExtractString(arrayJoin(\
         arrayPushBack(JSONExtractArrayRaw(spec, 'tables'), spec)), 'candidate'), 256)) AS name FROM {} WHERE {OPEN}",
        table(requests)
    ))
}
