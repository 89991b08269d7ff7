//! Y-1, Y-2, Y-5: the SQL that copies, deletes and proves a rebuild's rows. No value leaves the server, but for the
//! borders of ranges of the sorting key.

use super::blocks::{FIRST_BLOCK, chunk_of, counts_of_parts, stored_chunk, within};
use super::filter::matches;
use super::hashes::{by_column, key_values, landed_hash, old_hash, sharding_key};
use super::shards::{everywhere, waiting};
use super::sums::for_the_ledger;
use super::{expiry, history, keys, lookup, ranges, storage};
use crate::clickhouse::conversion::Conversion;
use crate::clickhouse::sql::{Sql, identifier, literal, literals, table};
use publication_protocol::driver::rebuild::port::{Deletion, QUERY_PREFIX, Question};
use publication_protocol::rebuild::candidate::mapping::{Inserted, Source};
use publication_protocol::rebuild::chunks::chunk::Chunk;
use publication_protocol::rebuild::method::Method;
use publication_protocol::record::rebuild::Destination;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::values::{canonical, cast};
use publication_protocol::types::identity::ServerUuid;
use publication_protocol::types::server_error::{MISFIT, TIMEOUT_EXCEEDED};
use std::collections::BTreeSet;

/// The columns of an answer that only says whether there is a row.
pub(super) const FOUND: &str = "'' AS __partition, toUInt64(1) AS __rows, toUInt64(0) AS __hash";

fn in_time(until_seconds: u64) -> String {
    format!("toUnixTimestamp(now()) <= {until_seconds}")
}

pub(in crate::clickhouse) fn copy(method: &Method, chunk: &Chunk, until_seconds: u64) -> Sql {
    let inserted = &method.mapping.inserted;
    let names = Vec::from_iter(inserted.iter().map(|it| identifier(&it.column.name))).join(", ");
    let mut guards =
        vec![format!("NOT throwIf(NOT {}, 'too late', toInt32({TIMEOUT_EXCEEDED}))", in_time(until_seconds))];
    // The server may test conditions in any order, and a row that is not copied need not fit.
    let if_copied = |misfit: &String| match matches(method) {
        Some(matches) => format!("if({matches}, {misfit}, 0)"),
        None => misfit.clone(),
    };
    for (code, column) in (MISFIT..).zip(inserted) {
        guards.extend(
            changes(column)
                .iter()
                .map(if_copied)
                .map(|it| format!("NOT throwIf({it}, 'does not fit', toInt32({code}))")),
        );
    }
    guards.extend(method.feed().into_iter().flat_map(|it| it.guards.clone()));
    // An INSERT that has to sort its block can swap two rows of one key, so it gets them sorted.
    let order = [method.new_sorting_key(), vec![format!("{FIRST_BLOCK}, _part_offset")]].concat().join(", ");
    let order = if method.is_ordered() && method.reads_the_target() && !chunk.skips_sort {
        format!(" ORDER BY {order}")
    } else {
        String::new()
    };
    Sql(format!(
        "INSERT INTO {} ({names}) SELECT {} FROM {}",
        destination(method),
        Vec::from_iter(inserted.iter().map(Inserted::value)).join(", "),
        chunk_of(method, chunk, &format!(" AND {}{order}", guards.join(" AND "))),
    ))
}

fn destination(method: &Method) -> String {
    let name = &method.mapping.new.name;
    match &method.destination {
        Destination::SameShard => table(name),
        Destination::ByKey(sharding) => format!(
            "FUNCTION cluster({}, {})",
            literals([sharding.cluster.as_str(), &name.database, &name.table]),
            sharding_key(method, sharding)
        ),
    }
}

/// Conditions that hold for a value which its new type would change.
fn changes(inserted: &Inserted) -> Vec<String> {
    let (old, to) = (identifier(&inserted.column.name), &inserted.column.data_type);
    let from = match &inserted.source {
        Source::Namesake { data_type } if data_type != to => data_type,
        _ => return Vec::new(),
    };
    let Conversion { mut changes, rounds } = Conversion::of(&old, from, to);
    let text = |value: &str, data_type: &str| format!("toString(tuple({}))", canonical(value, data_type));
    let differs = |(value, data_type): (String, &String)| {
        format!("{} != {}", text(&value, data_type), text(&old, from))
    };
    // The old value will be gone, so '007' must not become 7, nor a long decimal the nearest float. A JSON path
    // that loses its type is parsed again, which can clamp a date.
    if rounds || ["String", "Decimal", "JSON("].iter().any(|name| from.contains(name)) {
        changes
            .push([(inserted.value(), to), (cast(&inserted.value(), from), from)].map(differs).join(" AND "));
    }
    // Float32 prints 0.1 too, but stores another number.
    let wide = to.replace("BFloat16", "Float64").replace("Float32", "Float64");
    if rounds && wide != *to {
        let exact = |value: String| format!("toString(tuple(CAST({value}, {})))", literal(&wide));
        changes.push([inserted.value(), old].map(exact).join(" != "));
    }
    changes
}

/// What follows WHERE in a DELETE. In a `Replicated` database every shard runs the statement, each with the UUID of one of its own
/// servers. The prefix tells the mutation from those of other people.
fn guarded(method: &Method, deletion: &Deletion, server: &ServerUuid, until_seconds: u64) -> String {
    format!(
        "toString(serverUUID()) IN ('{server}', '{QUERY_PREFIX}') AND {} AND ({})",
        in_time(until_seconds),
        deleted(method, deletion),
    )
}

pub(in crate::clickhouse) fn delete(
    method: &Method,
    deletion: &Deletion,
    server: &ServerUuid,
    until_seconds: u64,
) -> Sql {
    let rows = guarded(method, deletion, server, until_seconds);
    Sql(format!("ALTER TABLE {} DELETE WHERE {rows}", table(&method.mapping.new.name)))
}

pub(in crate::clickhouse) fn mask(
    method: &Method,
    deletion: &Deletion,
    server: &ServerUuid,
    until_seconds: u64,
) -> Sql {
    let rows = guarded(method, deletion, server, until_seconds);
    Sql(format!("DELETE FROM {} WHERE {rows}", table(&method.mapping.new.name)))
}

fn deleted(
    method: &Method,
    Deletion { blocks, partitions, tails, tail_blocks, condition }: &Deletion,
) -> String {
    let came_from = |ids: &BTreeSet<String>| {
        let old_partition = method.old_partition.as_ref().filter(|_| !ids.is_empty())?;
        Some(format!("{old_partition} IN ({})", literals(ids.iter().map(String::as_str))))
    };
    let each = [
        (!blocks.is_empty()).then(|| within(blocks)),
        came_from(partitions),
        came_from(tails).map(|it| format!("{} AND {it}", within(tail_blocks))),
        condition.clone(),
    ];
    Vec::from_iter(each.into_iter().flatten().map(|it| format!("({it})"))).join(" OR ")
}

fn text(value: &str) -> String {
    format!("SELECT {value} AS __partition, toUInt64(1) AS __rows, toUInt64(0) AS __hash")
}

fn number(value: &str) -> String {
    format!("SELECT '' AS __partition, toUInt64(ifNull({value}, 0)) AS __rows, toUInt64(0) AS __hash")
}

/// No index takes part in `countIf`.
fn left_behind(method: &Method) -> String {
    let matches = matches(method).unwrap_or_else(|| "1".to_owned());
    number(&format!("(SELECT countIf(NOT {matches}) FROM {})", table(&method.mapping.old.name)))
}

/// The list of its columns counts too, because that has the values for missing keys.
fn contents_of_dictionary(name: &TableName) -> String {
    format!(
        "SELECT '' AS __partition, count() AS __rows, sum(cityHash64(formatRow('RowBinary', *))) + ifNull((SELECT \
         sum(cityHash64(extract(create_table_query, '[(].*? PRIMARY KEY'))) FROM system.tables WHERE {}), 0) AS __hash FROM {}",
        super::among("name", std::slice::from_ref(name)),
        table(name)
    )
}

/// Each row of the answer has a partition, a number of rows and a hash.
pub(in crate::clickhouse) fn ask(method: &Method, server: &ServerUuid, question: &Question) -> Sql {
    let candidate = table(&method.mapping.new.name);
    let checksum = |hash: &str, rows: &str| {
        format!("SELECT '' AS __partition, count() AS __rows, sum({hash}) AS __hash FROM {rows}")
    };
    Sql(match question {
        Question::Source(chunk) => checksum(&old_hash(method), &chunk_of(method, chunk, "")),
        Question::Landed(ranges) => {
            checksum(&landed_hash(method, server), &format!("{candidate} WHERE {}", within(ranges)))
        }
        Question::SourceByColumn(chunk) => by_column(method, false, &chunk_of(method, chunk, "")),
        Question::LandedByColumn(ranges) => {
            by_column(method, true, &format!("{candidate} WHERE {}", within(ranges)))
        }
        Question::Expired { by_seconds } => expiry::expired(method, *by_seconds),
        Question::Outlived { now_seconds } => expiry::outlived(method, *now_seconds),
        Question::StoragePolicy(name) => format!(
            "SELECT storage_policy AS __partition, toUInt64(1) AS __rows, toUInt64(0) AS __hash FROM system.tables WHERE {}",
            super::among("name", std::slice::from_ref(name))
        ),
        Question::Undeleted(deletion) => {
            format!("SELECT {FOUND} FROM {candidate} WHERE {} LIMIT 1", deleted(method, deletion))
        }
        // One statement reads both, so that no row policy or DELETE comes between them.
        Question::Fed { chunk, started_seconds } => {
            let input = if method.has_uncompared_source() {
                counts_of_parts(method, chunk)
            } else {
                for_the_ledger(method, server, false, *started_seconds, |end| {
                    stored_chunk(method, chunk, end)
                })
            };
            format!("{input} UNION ALL {}", ask(method, server, &Question::Source(chunk.clone())).0)
        }
        Question::Results { ranges, started_seconds } => format!(
            "{} UNION ALL {}",
            for_the_ledger(method, server, true, *started_seconds, |end| format!(
                "{candidate} WHERE {}{end}",
                within(ranges)
            )),
            ask(method, server, &Question::Landed(ranges.clone())).0,
        ),
        Question::Scan { scan, ranges, ends, keys } => keys::scan(method, scan, ranges, ends, keys),
        Question::Lookup { lookup, ranges, copied } => lookup::lookup(method, lookup, ranges, copied),
        Question::Borders { elements, partitions, step } => {
            ranges::sample(method, elements, partitions.as_ref(), *step)
        }
        Question::Wrapping(ranges) => keys::wrapping(method, ranges),
        Question::Waiting { moved } => waiting(method, method.shard_of(server), moved),
        Question::Values { expression, chunk } => {
            checksum(&format!("byteSize(tuple({expression}))"), &chunk_of(method, chunk, ""))
        }
        // The query cache judges a function by its name, and the server never resolves an unused alias.
        Question::Call(function) => format!("WITH {}() AS __unused SELECT {FOUND}", identifier(function)),
        Question::Lost { ranges, keys, now_seconds, across } => String::from_iter(
            method
                .recomputation()
                .map(|it| history::lost(method, &it.history, ranges, keys, *now_seconds, across.as_ref())),
        ),
        // A server without the column calls no function deterministic.
        Question::Unsteady(names) => format!(
            "SELECT {FOUND} FROM system.functions WHERE lower(name) IN ({}) AND NOT is_aggregate \
             AND NOT has([0, COLUMNS('^deterministic$')], 1) LIMIT 1",
            literals(names.iter().map(String::as_str).chain([""]))
        ),
        Question::Formatted(query) => text(&format!("formatQuerySingleLine({})", literal(query))),
        Question::OwnZone => text("timezone()"),
        // The text of a time depends on the zone, and its bytes do not.
        Question::InZone { chunk, .. } => {
            let values = method.mapping.stored_values(method.feed().map_or(&[], |it| &it.stamped));
            checksum(
                &format!("cityHash64(formatRow('RowBinary', {}))", values.join(", ")),
                &chunk_of(method, chunk, ""),
            )
        }
        Question::Repeating(chunk) => {
            let key = key_values(method, &method.criteria.identity.old);
            let rows = stored_chunk(method, chunk, "");
            format!(
                "SELECT {FOUND} FROM (SELECT count() - uniqExact(cityHash64({key})) AS __repeats FROM {rows}) WHERE __repeats > 0"
            )
        }
        Question::Dictionary(name) => contents_of_dictionary(name),
        Question::Matching(chunk) => {
            format!("SELECT {FOUND} FROM {}", stored_chunk(method, chunk, " LIMIT 1"))
        }
        Question::LeftBehind => left_behind(method),
        Question::Today => text("toString(today())"),
        Question::Partitions { step } => storage::new_partitions(method, *step),
        Question::Losses { step, now_seconds } => storage::losses(method, *step, *now_seconds),
        Question::Successors { of, step } => storage::successors(method, of, *step),
        Question::Rewritten(deletion) => number(&format!(
            "(SELECT sum(__all - __gone) FROM (SELECT count() AS __all, countIf({}) AS __gone FROM {candidate} GROUP BY _part HAVING __gone > 0))",
            deleted(method, deletion)
        )),
        Question::Shared(probe) => super::copies::shared(method, probe),
        Question::Shards => checksum("toUInt64(0)", &everywhere(method, &method.mapping.new.name)),
        // WHERE takes no aggregate or window function.
        Question::Trial(expression) => {
            // For a view, this is the sharding key of its results.
            let side = if !method.reads_the_target() { &method.mapping.new } else { &method.mapping.old };
            format!(
                "SELECT {FOUND} FROM {} WHERE _partition_id = '' AND NOT ignore({expression})",
                table(&side.name)
            )
        }
    })
}
