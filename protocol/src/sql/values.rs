//! SQL for a value that must be the same on every version of the server, and however a part stores it.

use super::data_type::{Kind, Type};
use super::quoting::literal;

/// Converts a value to exactly this type. From 26.5, CAST alone keeps the value's time zone if the type names none.
pub fn cast(value: &str, data_type: &str) -> String {
    let to = literal(data_type);
    if data_type.contains("DateTime") {
        format!("_CAST(CAST({value}, {to}), {to})")
    } else {
        format!("CAST({value}, {to})")
    }
}

pub(crate) fn has_floats(data_type: &str) -> bool {
    data_type.contains("Float") || data_type.contains("Point")
}

/// Gives equal values one form. A sparse part stores -0 as 0, and a map in buckets returns its entries in another order.
pub fn canonical(value: &str, data_type: &str) -> String {
    let data_type = Type::parse(data_type);
    // Each level of lambdas needs its own name, and an inner type has a shorter text.
    let item = format!("__our_item{}", data_type.text.len());
    let canonical_item = || canonical(&item, &data_type.item());
    match data_type.name.as_str() {
        _ if data_type.kind() == Kind::Float => format!("if({value} = 0, 0, {value})"),
        _ if !data_type.text.contains("Map(") && !has_floats(&data_type.text) => value.to_owned(),
        "Point" => canonical(value, "Tuple(Float64, Float64)"),
        "Map" => format!(
            "arraySort(arrayMap({item} -> toString({}), arrayZip(mapKeys({value}), mapValues({value}))))",
            canonical_item()
        ),
        "Array" | "Nested" => format!("arrayMap({item} -> {}, {value})", canonical_item()),
        "Tuple" => {
            let each = (1..).zip(data_type.elements()).map(|(at, (_, element)): (usize, _)| {
                canonical(&format!("tupleElement({value}, {at})"), element)
            });
            format!("tuple({})", Vec::from_iter(each).join(", "))
        }
        _ => value.to_owned(),
    }
}
