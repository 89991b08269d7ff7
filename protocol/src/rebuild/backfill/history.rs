//! Y-13: what shows that the target knows more than the sources of its views still do.

use super::grouping::plain;
use crate::observation::rebuild::Both;
use crate::rebuild::changes::Partitions;
use crate::rebuild::expression::bare;
use crate::rebuild::identity::Value;
use crate::rebuild::mapping::Mapping;
use crate::rebuild::side::{Column, Expiry, Family};
use crate::sql::data_type::{Kind, Type};
use crate::sql::quoting::identifier;

/// In parts per million.
const FLOAT32_ERROR: u32 = 1_000;
const FLOAT64_ERROR: u32 = 1;
const ESTIMATE_ERROR: u32 = 20_000;

/// Why a key loses history. An answer has its place in `ALL` instead of a hash.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
pub enum Loss {
    #[strum(serialize = "the source has begun to expire")]
    Expiring,
    #[strum(serialize = "keys would vanish")]
    Missing,
    #[strum(serialize = "totals would shrink")]
    Shrunk,
}

impl Loss {
    pub const ALL: [Self; 3] = [Self::Expiring, Self::Missing, Self::Shrunk];
}

/// How the target is compared with the candidate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History {
    /// The target's keys, as far as the candidate keeps them apart.
    pub key: Vec<Value>,
    pub totals: Vec<Total>,
    /// A merge removes a row whose sums are all 0.
    pub drops_zeros: bool,
    /// The TTLs of both tables, over the target's columns.
    pub expiry: Vec<Expiry>,
    pub kept: Partitions,
    /// The columns that merges combine, and for which no total shows a loss.
    pub(crate) uncompared: Vec<String>,
    /// One of the totals is a sum or a count, which every lost row lowers.
    pub(crate) has_sum: bool,
}

/// A number over the rows of one key that further rows do not lower.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Total {
    pub value: Value,
    /// How far two computations over the same rows may differ, in parts per million.
    pub error: u32,
}

impl History {
    pub(super) fn of(mapping: &Mapping, kept: &Partitions) -> Self {
        let Mapping { old, new, .. } = mapping;
        let in_both = |old: String| Some(Value { new: mapping.on_new(&old)?, old });
        let survives_merges = |it: &Value| !new.merges_rows() || new.follows_from(&it.new, &new.identity());
        let mut totals = Vec::from_iter(new.columns.iter().filter_map(|it| total(mapping, it)));
        if !new.merges_rows() {
            totals
                .push(Total { value: Both { old: "count()", new: "count()" }.map(str::to_owned), error: 0 });
        }
        let on_old =
            |it: &Expiry| Expiry { at: mapping.on_old(&it.at), condition: mapping.on_old(&it.condition) };
        let combined =
            Vec::from_iter(new.columns.iter().filter(|it| new.combines(it) && mapping.origin(it).is_some()));
        let (compared, uncompared): (Vec<&Column>, Vec<_>) =
            combined.into_iter().partition(|it| total(mapping, it).is_some());
        Self {
            uncompared: uncompared.iter().map(|it| it.name.clone()).collect(),
            has_sum: compared.into_iter().any(adds_up),
            key: old.identity().into_iter().filter_map(in_both).filter(survives_merges).collect(),
            drops_zeros: new.family == Family::Summing && !totals.is_empty(),
            totals,
            expiry: new.expiry.iter().map(on_old).chain(old.expiry.clone()).collect(),
            kept: kept.clone(),
        }
    }
}

fn adds_up(column: &Column) -> bool {
    let data_type = Type::parse(&column.data_type);
    let of_state = data_type.arguments.first().filter(|_| data_type.name == "AggregateFunction");
    of_state.or(data_type.aggregate.as_ref()).is_none_or(|it| ["sum", "count"].contains(&plain(it).as_str()))
}

fn total(mapping: &Mapping, column: &Column) -> Option<Total> {
    let (new, origin) = (&mapping.new, mapping.origin(column)?);
    let is_version = new.version().and_then(|it| bare(it)).as_ref() == Some(&column.name);
    if !is_version && !new.combines(column) {
        return None;
    }
    let function = Type::parse(&column.data_type).aggregate;
    let merged =
        |it: &Column| merged(it, function.as_deref().unwrap_or(if is_version { "max" } else { "sum" }));
    let value = Value { old: merged(origin)?, new: merged(column)? };
    let has = |text: &str| column.data_type.contains(text) || origin.data_type.contains(text);
    let errors =
        [("(uniqExact", 0), ("(uniq", ESTIMATE_ERROR), ("Float64", FLOAT64_ERROR), ("Float", FLOAT32_ERROR)];
    Some(Total { value, error: errors.iter().find(|(text, _)| has(text)).map_or(0, |(_, error)| *error) })
}

/// The column over several rows. `function` merges it unless its type names another.
fn merged(column: &Column, function: &str) -> Option<String> {
    let (name, data_type) = (identifier(&column.name), Type::parse(&column.data_type));
    let is_state = data_type.name == "AggregateFunction";
    let function = data_type
        .arguments
        .first()
        .filter(|_| is_state)
        .or(data_type.aggregate.as_ref())
        .map_or(function, |it| it);
    let kind =
        data_type.arguments.get(1).filter(|_| is_state).map_or(data_type.kind(), |it| Type::parse(it).kind());
    let is_number = matches!(kind, Kind::Integer | Kind::Float | Kind::Decimal | Kind::Date | Kind::DateTime);
    let value = format!("toFloat64({function}{}({name}))", if is_state { "Merge" } else { "" });
    match plain(function).as_str() {
        "count" | "uniq" | "uniqexact" | "uniqcombined" | "uniqcombined64" | "uniqhll12" => Some(value),
        "sum" | "max" if is_number => Some(value),
        "min" if is_number => Some(format!("-{value}")),
        _ => None,
    }
}
