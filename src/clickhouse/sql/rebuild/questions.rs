//! The queries that give a checksum, a yes or no, a text or a count. No value leaves the server (Y-1, Y-5).

use super::blocks::within;
use super::filter::matches;
use super::hashes::{by_column, key_values, old_hash};
use super::pieces::{FOUND, among};
use super::rows::deleted;
use super::shards::{everywhere, landed_hash};
use super::source::{chunk_of, counts_of_parts, stored_chunk};
use super::sums::for_the_ledger;
use super::{keys, lookup};
use crate::clickhouse::sql::{Sql, identifier, literal, literals, table};
use publication_protocol::driver::rebuild::port::{ChecksumOf, CountOf, Sought, TextOf};
use publication_protocol::rebuild::chunks::chunk::{Chunk, Ranges};
use publication_protocol::rebuild::method::Method;
use publication_protocol::types::identity::ServerUuid;

/// A row of the answer has its kind, a part, an hour, a number of rows and a hash.
pub(in crate::clickhouse) fn checksum(method: &Method, server: &ServerUuid, of: &ChecksumOf) -> Sql {
    let total = |hash: &str, rows: &str| {
        format!("SELECT {TOTAL}, count() AS __our_rows, sum({hash}) AS __our_hash FROM {rows}")
    };
    let source = |chunk: &Chunk| total(&old_hash(method), &chunk_of(method, chunk, ""));
    let landed = |ranges: &Ranges| total(&landed_hash(method, server), &landed_rows(method, ranges));
    Sql(match of {
        ChecksumOf::Source(chunk) => source(chunk),
        ChecksumOf::Landed(ranges) => landed(ranges),
        // One statement reads both, so that no row policy or DELETE comes between them.
        ChecksumOf::Fed { chunk, started_seconds } => {
            let input = if method.has_uncompared_source() {
                counts_of_parts(method, chunk)
            } else {
                for_the_ledger(method, server, false, *started_seconds, |end| {
                    stored_chunk(method, chunk, end)
                })
            };
            format!("{input} UNION ALL {}", source(chunk))
        }
        ChecksumOf::Results { ranges, started_seconds } => {
            let hours = for_the_ledger(method, server, true, *started_seconds, |end| {
                landed_rows(method, ranges) + end
            });
            format!("{hours} UNION ALL {}", landed(ranges))
        }
        // The text of a time depends on the zone, and its bytes do not.
        ChecksumOf::InZone { chunk, .. } => {
            let values = method.mapping.stored_values(method.feed().map_or(&[], |it| &it.stamped));
            total(
                &format!("cityHash64(formatRow('RowBinary', {}))", values.join(", ")),
                &chunk_of(method, chunk, ""),
            )
        }
        // The list of its columns counts too, because that has the values for missing keys.
        ChecksumOf::Dictionary(name) => format!(
            "SELECT {TOTAL}, count() AS __our_rows, sum(cityHash64(formatRow('RowBinary', *))) + ifNull((SELECT \
             sum(cityHash64(extract(create_table_query, '[(].*? PRIMARY KEY'))) FROM system.tables WHERE {}), 0) AS __our_hash FROM {}",
            among("name", std::slice::from_ref(name)),
            table(name)
        ),
        ChecksumOf::Values { expression, chunk } => {
            total(&format!("byteSize(tuple({expression}))"), &chunk_of(method, chunk, ""))
        }
        ChecksumOf::Shards => total("toUInt64(0)", &everywhere(method, &method.mapping.new.name)),
    })
}

pub(in crate::clickhouse) fn source_by_column(method: &Method, chunk: &Chunk) -> Sql {
    Sql(by_column(method, false, &chunk_of(method, chunk, "")))
}

pub(in crate::clickhouse) fn landed_by_column(method: &Method, ranges: &Ranges) -> Sql {
    Sql(by_column(method, true, &landed_rows(method, ranges)))
}

fn landed_rows(method: &Method, ranges: &Ranges) -> String {
    format!("{} WHERE {}", table(&method.mapping.new.name), within(ranges))
}

/// The answer has a row if there is any.
pub(in crate::clickhouse) fn finds(method: &Method, sought: &Sought) -> Sql {
    Sql(match sought {
        Sought::Undeleted(deletion) => {
            format!(
                "SELECT {FOUND} FROM {} WHERE {} LIMIT 1",
                table(&method.mapping.new.name),
                deleted(method, deletion)
            )
        }
        Sought::Scan { scan, ranges, ends, keys } => keys::scan(method, scan, ranges, ends, keys),
        Sought::Lookup { lookup, ranges, copied } => lookup::lookup(method, lookup, ranges, copied),
        Sought::Wrapping(ranges) => keys::wrapping(method, ranges),
        Sought::Repeating(chunk) => {
            let key = key_values(method, &method.criteria.identity.old);
            let rows = stored_chunk(method, chunk, "");
            format!(
                "SELECT {FOUND} FROM (SELECT count() - uniqExact(cityHash64({key})) AS __our_repeats FROM {rows}) WHERE __our_repeats > 0"
            )
        }
        Sought::Matching(chunk) => format!("SELECT {FOUND} FROM {}", stored_chunk(method, chunk, " LIMIT 1")),
        // A server without the column calls no function deterministic.
        Sought::Unsteady(names) => format!(
            "SELECT {FOUND} FROM system.functions WHERE lower(name) IN ({}) AND NOT is_aggregate \
             AND NOT has([0, COLUMNS('^deterministic$')], 1) LIMIT 1",
            literals(names.iter().map(String::as_str).chain([""]))
        ),
        // WHERE takes no aggregate or window function.
        Sought::Trial(expression) => {
            // For a view, this is the sharding key of its results.
            let side = if method.reads_the_target() { &method.mapping.old } else { &method.mapping.new };
            format!(
                "SELECT {FOUND} FROM {} WHERE _partition_id = '' AND NOT ignore({expression})",
                table(&side.name)
            )
        }
        // The query cache judges a function by its name, and the server never resolves an unused alias.
        Sought::Call(function) => format!("WITH {}() AS __our_unused SELECT {FOUND}", identifier(function)),
    })
}

pub(in crate::clickhouse) fn text(of: &TextOf) -> Sql {
    Sql(match of {
        TextOf::Formatted(query) => format!("SELECT formatQuerySingleLine({}) AS __our_text", literal(query)),
        TextOf::StoragePolicy(name) => {
            format!(
                "SELECT storage_policy FROM system.tables WHERE {}",
                among("name", std::slice::from_ref(name))
            )
        }
        TextOf::OwnZone => "SELECT timezone()".to_owned(),
        TextOf::OwnUser => "SELECT currentUser()".to_owned(),
        TextOf::Today => "SELECT toString(today())".to_owned(),
    })
}

pub(in crate::clickhouse) fn count(method: &Method, of: &CountOf) -> Sql {
    let query = match of {
        // No index takes part in `countIf`.
        CountOf::LeftBehind => {
            let matches = matches(method).unwrap_or_else(|| "1".to_owned());
            format!("SELECT countIf(NOT {matches}) FROM {}", table(&method.mapping.old.name))
        }
        CountOf::Rewritten(deletion) => format!(
            "SELECT sum(__our_all - __our_gone) FROM (SELECT count() AS __our_all, countIf({}) AS __our_gone FROM {} GROUP BY _part HAVING __our_gone > 0)",
            deleted(method, deletion),
            table(&method.mapping.new.name)
        ),
    };
    Sql(format!("SELECT toUInt64(ifNull(({query}), 0)) AS __our_rows"))
}

/// The first columns of the row that has a checksum's total. An alias would hide a user's column of that name.
const TOTAL: &str = "'total', '', toUInt64(0)";
