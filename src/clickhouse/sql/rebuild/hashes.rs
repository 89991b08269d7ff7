//! Builds the hash of a row, which is the same in both tables (Y-5, Y-15).

use crate::clickhouse::sql::{hashable, identifier, literal};
use crate::clickhouse::value_types::{has_nested_types, inner_types};
use publication_protocol::observation::rebuild::Both;
use publication_protocol::rebuild::candidate::mapping::{Inserted, Source};
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::method::sharding::Sharding;
use publication_protocol::sql::data_type::Type;
use publication_protocol::sql::table::column::Column;
use publication_protocol::sql::values::canonical;

/// Of a row of the target, as the candidate would store it. Defaults are left out, because they may differ each time.
pub(super) fn old_hash(method: &Method) -> String {
    of_row(method, proved(method), false)
}

pub(super) fn new_hash(method: &Method) -> String {
    of_row(method, proved(method), true)
}

/// The types inside a value of the target are read before its conversion, so that the hash does not share a fault of the copy.
fn of_row<'a>(method: &Method, columns: impl Iterator<Item = &'a Inserted>, of_candidate: bool) -> String {
    let mut arguments = Vec::new();
    for inserted in columns.filter(|it| it.column.has_stable_value()) {
        let (name, data_type) = (identifier(&inserted.column.name), &inserted.column.data_type);
        let value = if of_candidate { name.clone() } else { inserted.value() };
        arguments.push(match method.criteria.json_version.is_some() && inserted.is_unchanged_json() {
            true => json_values(&value),
            false => argument(&value, data_type, method.criteria.hashes_items),
        });
        if method.criteria.hashes_types
            && let Source::Namesake { data_type: old } = &inserted.source
            && let Some(types) = inner_types(Both { old: &name, new: &name }, Both { old, new: data_type })
        {
            arguments.push(if of_candidate { types.new } else { types.old });
        }
    }
    hash(&arguments)
}

/// The state of `uniqExact` is a hash of the sorted paths with their types and values, and costs a fraction of the text. Objects
/// inside an array are not sorted in it, so a value that has any is printed.
fn json_values(json: &str) -> String {
    format!(
        "if({}, toString({json}), toString(initializeAggregation('uniqExactState', {json})))",
        has_nested_types(json)
    )
}

/// Hashes only the columns in which two rows must agree to count as the same. The proof of a chunk covers the others too.
pub(super) fn compared_hash(method: &Method, of_candidate: bool) -> String {
    let compared = proved(method).filter(|it| !method.criteria.stamped.contains(&it.column.name));
    of_row(method, compared, of_candidate)
}

/// Selects the name and the checksum of each proved column of these rows.
pub(super) fn by_column(method: &Method, of_candidate: bool, rows: &str) -> String {
    let each = proved(method).filter(|it| it.column.has_stable_value()).map(|it| {
        let hash = of_row(method, [it].into_iter(), of_candidate);
        format!("({}, sum({hash}))", literal(&it.column.name))
    });
    format!(
        "SELECT __our_sum.1 AS __our_column, __our_sum.2 AS __our_hash FROM (SELECT [{}] AS __our_sums FROM {rows}) ARRAY JOIN __our_sums AS __our_sum",
        Vec::from_iter(each).join(", ")
    )
}

pub(super) fn sharding_key(method: &Method, sharding: &Sharding) -> String {
    match &sharding.key {
        Some(key) => key.clone(),
        // A merge changes the other values.
        None if method.mapping.new.merges_rows() => {
            format!("CAST(cityHash64({}), 'UInt64')", key_values(method, &method.criteria.identity.new))
        }
        None => of_columns(proved(method).map(|it| &it.column)),
    }
}

/// The formula of release 0.1.5. A rebalance places rows by it, and a backfill's ledger stores its sums.
pub(super) fn of_columns<'a>(columns: impl IntoIterator<Item = &'a Column>) -> String {
    let stable = columns.into_iter().filter(|it| it.has_stable_value());
    hash(&Vec::from_iter(stable.map(|it| argument(&identifier(&it.name), &it.data_type, false))))
}

/// Hashes these elements of a key and these columns into 128 bits, which do not collide among billions of rows.
pub(super) fn wide_hash(method: &Method, key: &[String], columns: &[Column]) -> String {
    format!("sipHash128({})", row_values(method, key, columns))
}

/// The arguments with which a function hashes these elements of a key and these columns.
pub(super) fn row_values(method: &Method, key: &[String], columns: &[Column]) -> String {
    let values =
        columns.iter().map(|it| format!(", {}", argument(&identifier(&it.name), &it.data_type, false)));
    key_values(method, key) + &String::from_iter(values)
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

fn hash(arguments: &[String]) -> String {
    format!("CAST(cityHash64({}), 'UInt64')", arguments.join(", "))
}

/// What the hash function gets for a value. It is never NULL. A sum of a map's entries does not depend on their order.
fn argument(value: &str, data_type: &str, hashes_items: bool) -> String {
    let data_type = Type::parse(data_type);
    if data_type.text.contains("AggregateFunction(") {
        return hashable(&format!("finalizeAggregation({value})"), "");
    }
    // Each level of lambdas needs its own names, and an inner type has a shorter text.
    let [key, item] = ["__our_key", "__our_item"].map(|name| format!("{name}{}", data_type.text.len()));
    let value = match (data_type.name.as_str(), data_type.arguments.as_slice()) {
        ("Map", [keys, items]) if hashes_items => format!(
            "arraySum(arrayMap(({key}, {item}) -> cityHash64({}, {}), mapKeys({value}), mapValues({value})))",
            argument(&key, keys, true),
            argument(&item, items, true)
        ),
        ("Array", [items]) if hashes_items => {
            format!("arrayMap({item} -> cityHash64({}), {value})", argument(&item, items, true))
        }
        ("JSON", _) if hashes_items => format!("toString({value})"),
        _ => hashable(&canonical(value, &data_type.text), &data_type.text),
    };
    if data_type.nullable { format!("ifNull(cityHash64({value}), 1)") } else { value }
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: Y-15
    #[test]
    fn the_formula_of_stored_sums_is_that_of_release_0_1_5() {
        let columns = ["Map(String, UInt8)", "Array(UInt8)", "JSON", "Nullable(UInt8)"].map(|it| Column {
            name: "c".into(),
            data_type: it.into(),
            ..Column::default()
        });
        assert_eq!(
            of_columns(&columns),
            "CAST(cityHash64(toString(tuple(arraySort(arrayMap(__our_item18 -> toString(__our_item18), \
             arrayZip(mapKeys(`c`), mapValues(`c`)))))), toString(tuple(`c`)), \
             toString(tuple(`c`)), ifNull(cityHash64(`c`), 1)), 'UInt64')"
        );
    }
}
