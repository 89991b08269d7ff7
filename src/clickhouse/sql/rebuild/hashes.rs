//! Y-5, Y-15: the hash of a row, which is the same in both tables.

use super::shards::belongs_to;
use crate::clickhouse::sql::{hashable, identifier, literal};
use publication_protocol::rebuild::column::Column;
use publication_protocol::rebuild::mapping::{Inserted, Source};
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::sharding::Sharding;
use publication_protocol::sql::data_type::Type;
use publication_protocol::sql::values::canonical;
use publication_protocol::types::identity::ServerUuid;

/// Of a row of the target, as the candidate would store it. Defaults are left out, because they may differ each time.
pub(super) fn old_hash(method: &Method) -> String {
    hash(proved(method).map(|it| (&it.column, it.value())))
}

pub(super) fn new_hash(method: &Method) -> String {
    of_columns(proved(method).map(|it| &it.column))
}

/// Selects the name and the checksum of each proved column of these rows.
pub(super) fn by_column(method: &Method, value: fn(&Inserted) -> String, rows: &str) -> String {
    let each = proved(method).filter(|it| it.column.has_stable_value()).map(|it| {
        format!("({}, sum({}))", literal(&it.column.name), hash([(&it.column, value(it))].into_iter()))
    });
    format!(
        "SELECT __sum.1 AS __partition, toUInt64(0) AS __rows, __sum.2 AS __hash FROM (SELECT [{}] AS __sums FROM {rows}) ARRAY JOIN __sums AS __sum",
        Vec::from_iter(each).join(", ")
    )
}

/// Of a row of the candidate, or 0 if that belongs to another shard.
pub(super) fn landed_hash(method: &Method, server: &ServerUuid) -> String {
    if !method.variant.crosses_shards() {
        return new_hash(method);
    }
    format!("CAST(if({}, {}, 0), 'UInt64')", belongs_to(method, method.shard_of(server)), new_hash(method))
}

pub(super) fn sharding_key(method: &Method, sharding: &Sharding) -> String {
    match &sharding.key {
        Some(key) => key.clone(),
        // A merge changes the other values.
        None if method.mapping.new.merges_rows() => {
            format!("CAST(cityHash64({}), 'UInt64')", key_values(method, &method.criteria.identity.new))
        }
        None => new_hash(method),
    }
}

pub(super) fn of_columns<'a>(columns: impl IntoIterator<Item = &'a Column>) -> String {
    hash(columns.into_iter().map(|it| (it, identifier(&it.name))))
}

/// The arguments with which a function hashes these elements of a key.
pub(super) fn key_values(method: &Method, elements: &[String]) -> String {
    let all = if elements.is_empty() { "materialize(0)".to_owned() } else { elements.join(", ") };
    if method.has_nullable_key() { hashable(&all, "") } else { all }
}

/// The lowest 64 bits of an integer or a decimal. They add up as the numbers do.
pub(super) fn bits(number: &str) -> String {
    format!("ifNull(reinterpretAsUInt64({number}), 0)")
}

fn proved(method: &Method) -> impl Iterator<Item = &Inserted> {
    let inserted = method.mapping.inserted.iter();
    inserted.filter(|it| it.column.is_stored() && it.source != Source::Output { is_repeatable: false })
}

fn hash<'a>(values: impl Iterator<Item = (&'a Column, String)>) -> String {
    let each = values.filter(|(column, _)| column.has_stable_value()).map(|(column, value)| {
        let data_type = Type::parse(&column.data_type);
        if data_type.text.contains("AggregateFunction(") {
            return hashable(&format!("finalizeAggregation({value})"), "");
        }
        let value = hashable(&canonical(&value, &data_type.text), &data_type.text);
        if data_type.nullable { format!("ifNull(cityHash64({value}), 1)") } else { value }
    });
    format!("CAST(cityHash64({}), 'UInt64')", Vec::from_iter(each).join(", "))
}
