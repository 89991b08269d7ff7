//! Y-5, Y-15: the hash of a row, which is the same in both tables.

use super::shards::belongs_to;
use crate::clickhouse::sql::{hashable, identifier};
use publication_protocol::identity::ServerUuid;
use publication_protocol::unstable::data_type::Type;
use publication_protocol::unstable::rebuild::{Column, Inserted, Method, Sharding, Source};

/// Of a row of the target, as the candidate would store it. Defaults are left out, because they may differ each time.
pub(super) fn old_hash(method: &Method) -> String {
    hash(proved(method).map(|it| (&it.column, it.value())))
}

pub(super) fn new_hash(method: &Method) -> String {
    of_columns(proved(method).map(|it| &it.column))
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
        let value = hashable(&with_sorted_maps(&value, &data_type), &data_type.text);
        if data_type.nullable { format!("ifNull(cityHash64({value}), 1)") } else { value }
    });
    format!("CAST(cityHash64({}), 'UInt64')", Vec::from_iter(each).join(", "))
}

/// A server may store the entries of a map in buckets, and then returns them in another order.
fn with_sorted_maps(value: &str, data_type: &Type) -> String {
    // Each level of lambdas needs its own name, and an inner type has a shorter text.
    let item = format!("__item{}", data_type.text.len());
    let sorted_item = || with_sorted_maps(&item, &Type::parse(&data_type.item()));
    match data_type.name.as_str() {
        _ if !data_type.text.contains("Map(") => value.to_owned(),
        "Map" => format!(
            "arraySort(arrayMap({item} -> toString({}), arrayZip(mapKeys({value}), mapValues({value}))))",
            sorted_item()
        ),
        "Array" | "Nested" => format!("arrayMap({item} -> {}, {value})", sorted_item()),
        "Tuple" => {
            let each = (1..).zip(data_type.elements()).map(|(at, (_, element)): (usize, _)| {
                with_sorted_maps(&format!("tupleElement({value}, {at})"), &Type::parse(element))
            });
            format!("tuple({})", Vec::from_iter(each).join(", "))
        }
        _ => value.to_owned(),
    }
}
