//! The statements that write the candidate: the INSERT of a chunk, and the DELETE of rows that are not proved (Y-1, Y-2, Y-3).

use super::blocks::{FIRST_BLOCK, within};
use super::filter::matches;
use super::hashes::sharding_key;
use super::source::chunk_of;
use crate::clickhouse::conversion::Conversion;
use crate::clickhouse::sql::{Sql, identifier, literal, literals, table};
use publication_protocol::driver::rebuild::port::{Deletion, QUERY_PREFIX};
use publication_protocol::rebuild::candidate::dictionaries::failing_on_a_missing_key;
use publication_protocol::rebuild::candidate::mapping::{Inserted, Source};
use publication_protocol::rebuild::chunks::chunk::Chunk;
use publication_protocol::rebuild::method::Method;
use publication_protocol::record::rebuild::Destination;
use publication_protocol::sql::values::{canonical, cast};
use publication_protocol::types::identity::ServerUuid;
use publication_protocol::types::server_error::{MISFIT, TIMEOUT_EXCEEDED};
use std::collections::BTreeSet;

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
        if let Source::Expression(expression) = &column.source
            && let Some(failing) = failing_on_a_missing_key(expression, code)
        {
            guards.push(format!("NOT {}", if_copied(&format!("ignore({failing})"))));
        }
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
    let Conversion { mut changes, rounds, .. } = Conversion::of(&old, from, to);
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

pub(super) fn deleted(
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
