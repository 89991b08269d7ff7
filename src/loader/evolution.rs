//! `--evolve`: the target's definition with new columns and wider types. No column is dropped, moved or narrowed.
//!
//! Only the candidate gets this definition, so the target changes when its rows do.

use super::distributed;
use super::target::Column;
use super::{Field, Target};
use crate::author::{Error, Result, Session};
use publication_protocol::sql::data_type::{Kind, Type, named};
use publication_protocol::sql::quoting::identifier;

/// Makes the target's columns hold these, and gives the difference in words. Creates nothing yet.
pub(crate) async fn evolve(session: &Session, target: &mut Target, fields: &[Field]) -> Result<Vec<String>> {
    let tables = distributed::over(session, target).await?;
    let (mut difference, mut elements) = (Vec::new(), target.definition.elements());
    for field in fields {
        let quoted = identifier(&field.name);
        let Some(at) = target.columns.iter().position(|column| column.name == field.name) else {
            let column = Column::new(field);
            difference.push(format!("add {}", column.declaration()));
            // Indexes, projections and constraints follow the columns.
            elements.insert(target.columns.len().min(elements.len()), column.declaration());
            target.columns.push(column);
            continue;
        };
        let column = &mut target.columns[at];
        // The hash of a value depends on its type, so rows would move while readers still look for them on the old shard.
        let is_routed_by = tables.iter().any(|table| table.routes_by(&field.name));
        let is_in_key = column.is_in_partition_key != 0 || column.is_in_sorting_key != 0;
        let new = wider(&column.data_type, &field.r#type, !is_in_key).filter(|_| !is_routed_by);
        let (Some(new), Some(element)) = (new, elements.get_mut(at)) else { continue };
        difference.push(format!("widen {quoted} from {} to {new}", column.data_type));
        *element = format!("{quoted} {}", named(element).1.replacen(&column.data_type, &new, 1));
        (column.listed.data_type, column.is_changed) = (new, true);
    }
    if difference.is_empty() {
        return Ok(difference);
    }
    let obstacle = match (target.definition.has_secret(), target.others.is_empty()) {
        (true, _) => "has a secret in its definition, which ClickHouse hides",
        (_, false) => "is on only some replicas",
        _ => {
            let clauses = target.definition.clauses_of_a_copy().unwrap_or_default();
            target.new_definition = Some(format!("({}){clauses}", elements.join(", ")));
            return Ok(difference);
        }
    };
    Err(Error::Refused(format!(
        "--evolve cannot {}, because {} {obstacle}. Change it with ALTER TABLE",
        difference.join(", "),
        target.shown()
    )))
}

/// The type that holds every value of `old` and more of `new`, if there is one. It keeps `old`'s LowCardinality.
pub(super) fn wider(old: &str, new: &str, may_add_null: bool) -> Option<String> {
    let (from, mut to) = (Type::parse(old), Type::parse(new));
    if from.kind() == Kind::DateTime && to.name == "DateTime64" {
        // The column keeps its time zone.
        let zone = from.zone().map(|zone| format!(", {zone}")).unwrap_or_default();
        to.text = format!("DateTime64({}{zone})", to.scale()?);
        to.arguments = Type::parse(&to.text).arguments;
    }
    let values = match (from.name.as_str(), to.name.as_str()) {
        _ if from.aggregate.is_some() => return None,
        ("Array", "Array") => {
            return Some(format!("Array({})", wider(&from.item(), &to.item(), may_add_null)?));
        }
        _ if to.extends(&from) && !from.extends(&to) => &to.text,
        _ => &from.text,
    };
    let takes_null = !matches!(from.kind(), Kind::List | Kind::Tuple)
        && !["Dynamic", "Variant", "AggregateFunction"].contains(&from.name.as_str());
    let adds_null = to.nullable && may_add_null && takes_null;
    let text = if from.nullable || adds_null { format!("Nullable({values})") } else { values.clone() };
    Some(if from.low_cardinality { format!("LowCardinality({text})") } else { text }).filter(|it| it != old)
}

#[cfg(test)]
mod tests {
    use super::wider;

    #[test]
    fn a_type_only_ever_gains_values() {
        for (old, new, expected) in [
            ("UInt8", "Int16", Some("Int16")),
            ("Nullable(UInt32)", "UInt64", Some("Nullable(UInt64)")),
            ("UInt64", "Nullable(UInt8)", Some("Nullable(UInt64)")),
            ("LowCardinality(String)", "Nullable(String)", Some("LowCardinality(Nullable(String))")),
            ("Array(Float32)", "Array(Float64)", Some("Array(Float64)")),
            ("Decimal(9, 2)", "Decimal(18, 4)", Some("Decimal(18, 4)")),
            ("Date", "Date32", Some("Date32")),
            ("DateTime('UTC')", "DateTime64(3, 'UTC')", Some("DateTime64(3, 'UTC')")),
            ("Enum8('a' = 1)", "Enum8('a' = 1, 'b' = 2)", Some("Enum8('a' = 1, 'b' = 2)")),
            ("UInt64", "UInt8", None),
            ("Int8", "UInt64", None),
            ("UInt32", "Int32", None),
            ("Bool", "UInt8", None),
            ("Int64", "Float64", None),
            ("UInt8", "String", None),
            ("String", "LowCardinality(String)", None),
            ("Decimal(9, 2)", "Decimal(9, 4)", None),
            ("DateTime64(6)", "DateTime64(3)", None),
            ("DateTime", "DateTime64(3, 'Asia/Tokyo')", Some("DateTime64(3)")),
            ("DateTime('UTC')", "DateTime64(3)", Some("DateTime64(3, 'UTC')")),
            ("Enum8('a' = 1)", "Enum8('b' = 1, 'a' = 2)", None),
            ("Array(UInt8)", "Nullable(String)", None),
            ("SimpleAggregateFunction(max, UInt8)", "UInt64", None),
        ] {
            assert_eq!(wider(old, new, true).as_deref(), expected, "{old} and {new}");
        }
        assert_eq!(wider("UInt8", "Nullable(UInt16)", false).as_deref(), Some("UInt16"));
    }
}
