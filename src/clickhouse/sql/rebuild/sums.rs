//! Builds the SQL that adds up the rows of whole parts, and what both queries of the comparison have in common (Y-15).

use super::blocks::{WITH_DELETED_ROWS, has_offsets};
use super::expiry::applies;
use super::filter::{is_compared, prewhere};
use super::hashes::{bits, key_values, of_columns, old_hash};
use super::shards::landed_hash;
use crate::clickhouse::sql::{Sql, hashable, identifier, literals, table};
use publication_protocol::rebuild::comparison::criteria::{Aggregate, Content, LAST_HOUR, hours};
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::method::feed::Merged;
use publication_protocol::types::identity::ServerUuid;
use std::ops::Range;

/// The fields of a `Reading`.
const FIELDS: [(&str, &str); 10] = [
    ("table", "String"),
    ("shard", "UInt64"),
    ("part", "String"),
    ("stored", "UInt64"),
    ("partition", "String"),
    ("hour", "UInt64"),
    ("rows", "UInt64"),
    ("left_out", "UInt64"),
    ("expiring", "UInt64"),
    ("hash", "UInt64"),
];

/// A branch of the answer that has these fields, and defaults in the others.
pub(super) fn readings(values: &[(&str, &str)], from: &str) -> String {
    let each = FIELDS.map(|(field, data_type)| {
        let default = if data_type == "String" { "''" } else { "0" };
        let value = values.iter().find(|(name, _)| *name == field).map_or(default, |(_, value)| value);
        format!("CAST({value}, '{data_type}') AS __our_{field}")
    });
    format!("SELECT {} FROM {from}", each.join(", "))
}

/// Counts the stored rows of each part. It is the last branch of its query, so a part that it finds was there for the others too.
pub(super) fn stored_rows(name: &str, shard: &str, rows: &str) -> String {
    readings(
        &[("table", name), ("shard", "__our_on"), ("part", "_part"), ("stored", "__our_count")],
        &format!(
            "(SELECT {shard} AS __our_on, _part, count() AS __our_count FROM {rows} GROUP BY __our_on, _part{WITH_DELETED_ROWS})"
        ),
    )
}

/// How a query finds the partition that a row has in the target. It groups rows by the key first, because computing an id is slow.
pub(super) struct OldPartition {
    /// Selects the key as `__our_in0`, `__our_in1` and so on.
    pub(super) selected: String,
    pub(super) names: String,
    /// The partition's id, from those names.
    pub(super) id: String,
}

impl OldPartition {
    pub(super) fn of(method: &Method, of_candidate: bool) -> Self {
        let key = &method.criteria.old_partition_key;
        let key = if of_candidate { &key.new } else { &key.old };
        let direct = match &method.old_partition {
            // The comparison of a backfill skips the candidate's kept partitions.
            _ if !method.reads_the_target() || method.keeps_partitions() => Some("_partition_id"),
            None => Some("''"),
            Some(id) => key.is_empty().then_some(id.as_str()),
        };
        let elements = direct.map_or_else(|| key.clone(), |id| vec![id.to_owned()]);
        let names = Vec::from_iter((0..elements.len()).map(|at| format!("__our_in{at}")));
        let selected =
            Vec::from_iter(elements.iter().zip(&names).map(|(it, name)| format!("{it} AS {name}")));
        let names = names.join(", ");
        let id = if direct.is_some() { names.clone() } else { format!("ifNull(partitionId({names}), '')") };
        Self { selected: selected.join(", "), names, id }
    }
}

/// The rows of each part that a query adds up.
#[derive(Clone, Copy)]
pub(in crate::clickhouse) enum Rows<'a> {
    /// Those that a reader sees, at these offsets or at all.
    Visible(Option<&'a Range<u64>>),
    Masked,
}

/// The answer to `Comparison::Parts` or `Comparison::Masked`.
pub(in crate::clickhouse) fn of_parts(
    method: &Method,
    server: &ServerUuid,
    of_candidate: bool,
    names: &[String],
    rows: Rows<'_>,
    started_seconds: u64,
) -> Sql {
    let name = table(if of_candidate { &method.mapping.new.name } else { &method.mapping.old.name });
    let mut selection =
        format!("WHERE _part IN ({})", literals(names.iter().map(String::as_str).chain([""])));
    if let Rows::Visible(Some(offsets)) = rows {
        selection += &format!(" AND {}", has_offsets(offsets));
    }
    let mut counted = selection.clone();
    let filter = is_compared(method).filter(|_| !of_candidate);
    if filter.is_some() {
        let first = if let Rows::Visible(Some(offsets)) = rows { offsets.start } else { 0 };
        counted += &format!(" AND _part_offset = {first}");
    }
    let (mask, settings) = match rows {
        Rows::Masked => (Some("NOT _row_exists"), WITH_DELETED_ROWS),
        Rows::Visible(Some(_)) if method.skips_deleted_rows => (Some("_row_exists"), WITH_DELETED_ROWS),
        Rows::Visible(_) => (None, ""),
    };
    let prewhere = prewhere([mask.map(str::to_owned), filter]);
    let OldPartition { selected, names, id } = OldPartition::of(method, of_candidate);
    // A server groups by one key faster than by two, and leaves out those that follow from another.
    let selected = selected.replace("_partition_id AS", "extract(_part, '^[^_]+') AS");
    let sums = format!(
        "(SELECT _part, {selected}, {} AS __our_expiry, count() AS __our_count, sum({}) AS __our_sum FROM {name}{prewhere} {selection} \
         GROUP BY _part, {names}, __our_expiry{settings})",
        hour(method, of_candidate, started_seconds),
        addend(method, server, of_candidate),
    );
    let fields = [
        ("part", "_part"),
        ("partition", &id),
        ("hour", "__our_expiry"),
        ("rows", "__our_count"),
        ("hash", "__our_sum"),
    ];
    Sql(format!(
        "{} UNION ALL {}",
        readings(&fields, &sums),
        stored_rows("''", "0", &format!("{name} {counted}"))
    ))
}

/// The sums of these rows for a backfill's ledger, with the columns of a checksum. `rows` puts a clause after its condition.
pub(super) fn for_the_ledger(
    method: &Method,
    server: &ServerUuid,
    of_candidate: bool,
    started_seconds: u64,
    rows: impl Fn(&str) -> String,
) -> String {
    let part = if of_candidate { "''" } else { "_part" };
    format!(
        "SELECT 'hour' AS __our_kind, CAST(__our_of, 'String') AS __our_part, CAST(__our_expiry, 'UInt64') AS __our_hour, __our_rows, __our_hash FROM \
         (SELECT {part} AS __our_of, {} AS __our_expiry, count() AS __our_rows, sum({}) AS __our_hash FROM {})",
        hour(method, of_candidate, started_seconds),
        addend(method, server, of_candidate),
        rows(" GROUP BY __our_of, __our_expiry"),
    )
}

/// What a row adds to the sum of its part. No merge changes the sum over all parts.
fn addend(method: &Method, server: &ServerUuid, of_candidate: bool) -> String {
    match (method.feed(), &method.criteria.content) {
        (None, Content::Aggregates(sums)) => {
            let identity = &method.criteria.identity;
            weighted(&key_values(method, if of_candidate { &identity.new } else { &identity.old }), sums)
        }
        (None, _) if of_candidate => landed_hash(method, server),
        (None, _) => old_hash(method),
        // The sums of all views are added up, and one must not make up for another.
        (Some(feed), _) if !of_candidate => match &feed.merged {
            Merged::Never => format!("cityHash64({}, '{}')", of_columns(&feed.inputs), feed.prefix),
            Merged::Summed(sums) => {
                let key = [method.criteria.identity.old.clone(), vec![format!("'{}'", feed.prefix)]].concat();
                weighted(&hashable(&key.join(", "), ""), sums)
            }
            _ => "toUInt64(0)".to_owned(),
        },
        (Some(_), Content::Aggregates(sums)) => {
            weighted(&key_values(method, &method.criteria.identity.new), sums)
        }
        (Some(_), _) => of_columns(method.mapping.new.stored_columns()),
    }
}

/// Each sum of a row, times a hash of its key. A narrow number moves to the highest bits, so that it overflows as in a merge.
fn weighted(key: &str, sums: &[Aggregate]) -> String {
    let each = sums.iter().enumerate().map(|(at, sum)| {
        let number = finalized(sum, &identifier(&sum.column.name));
        let shift = format!("toUInt8(64 - 8 * least(8, byteSize(assumeNotNull({number}))))");
        format!("bitOr(cityHash64({key}, {at}), 1) * bitShiftLeft({}, {shift})", bits(&number))
    });
    // Each `+` is one level of the syntax tree, and a server refuses a deep one.
    let groups =
        String::from_iter(Vec::from_iter(each).chunks(32).map(|it| format!(" + ({})", it.join(" + "))));
    format!("CAST(0{groups}, 'UInt64')")
}

pub(super) fn finalized(aggregate: &Aggregate, value: &str) -> String {
    if aggregate.is_state { format!("finalizeAggregation({value})") } else { value.to_owned() }
}

/// The hour of the rebuild in which a row expires.
fn hour(method: &Method, of_candidate: bool, started_seconds: u64) -> String {
    let expiry = &method.criteria.expiry;
    let each = (if of_candidate { &expiry.new } else { &expiry.old }).iter().map(|rule| {
        let hour = format!("intDiv(toInt64(toDateTime({})) - {started_seconds}, 3600)", rule.at);
        format!(", ifNull(if({}, {hour}, {LAST_HOUR}), {LAST_HOUR})", applies(rule))
    });
    let hours = Vec::from_iter(hours().map(|it| it.to_string())).join(", ");
    format!("roundDown(least(toInt64({LAST_HOUR}){}), [{hours}])", String::from_iter(each))
}
