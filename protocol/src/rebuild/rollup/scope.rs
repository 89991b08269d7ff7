//! The rows of a rollup that a query is about, and the sources as they will be (Z-3).

use super::Rollup;
use crate::sql::data_type::{Kind, Type};
use crate::sql::parse::TableName;
use std::collections::BTreeSet;

/// An element with a longer value than this many hexadecimal digits is unbounded.
const DIGITS_MAX: usize = 400;
/// Each slice reads the sources once.
const SLICES_MAX: u64 = 1_024;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scope {
    pub rollup: Rollup,
    /// The tables that a publication replaces, and the rollups that have been computed for it so far.
    pub changes: Vec<Change>,
    /// The *box*: only the rows within all of these count. Without any, all rows do.
    pub bounds: Vec<Bound>,
    /// The query reads one replica of each shard of this cluster, and otherwise only its own server.
    pub cluster: Option<String>,
    pub now_seconds: u64,
    pub slice: Slice,
}

/// One of `count` parts of a rollup's keys, by a hash of its steady elements. A query has to keep only those keys in memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Slice {
    pub index: u64,
    pub count: u64,
}

impl Slice {
    pub const WHOLE: Self = Self { index: 0, count: 1 };
}

impl Scope {
    pub fn slices(&self, count: u64) -> Vec<Self> {
        (0..count).map(|index| Self { slice: Slice { index, count }, ..self.clone() }).collect()
    }

    /// How many slices to try after a query has lacked memory with so many.
    pub fn more_slices(&self, count: u64) -> Option<u64> {
        Some(count * 4).filter(|more| *more <= SLICES_MAX && !self.rollup.steady_elements.is_empty())
    }
}

/// A table whose rows are about to be replaced by those of another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub table: TableName,
    pub replacement: TableName,
    /// It is empty for the whole table.
    pub partitions: Vec<String>,
    /// The two tables differ only within these.
    pub bounds: Vec<Bound>,
}

/// The range of one element of a key. Its values are rows' values, so they stay in memory and in the text of queries.
#[derive(Clone, PartialEq, Eq)]
pub struct Bound {
    pub element: String,
    /// The type that the text of a value is cast to. A time is in UTC, where each has a text of its own.
    pub data_type: String,
    /// The lowest and the highest value of each shard, as the hexadecimal digits of their text.
    pub lowest: BTreeSet<String>,
    pub highest: BTreeSet<String>,
}

impl std::fmt::Debug for Bound {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Bound").field("element", &self.element).finish_non_exhaustive()
    }
}

impl Bound {
    /// There is none unless each value of the type is either inside a range or outside of it. NULL and NaN are neither.
    pub(crate) fn of(element: &str, data_type: &str) -> Option<Self> {
        let parsed = Type::parse(data_type);
        let data_type = match (parsed.kind(), parsed.name.as_str()) {
            _ if parsed.nullable => return None,
            (_, "DateTime64") => format!("DateTime64({}, 'UTC')", parsed.arguments.first()?),
            (Kind::DateTime, _) => "DateTime('UTC')".to_owned(),
            (Kind::Integer | Kind::Decimal | Kind::Date | Kind::Enum | Kind::IPv4, _)
            | (_, "String" | "FixedString" | "UUID") => parsed.text,
            _ => return None,
        };
        Some(Self { element: element.to_owned(), data_type, lowest: [].into(), highest: [].into() })
    }

    /// Widens the ranges by one answer for each shard that has rows: the lowest and the highest value of each element, with commas between.
    pub(crate) fn widened(mut bounds: Vec<Self>, answers: &[String]) -> Vec<Self> {
        for answer in answers {
            let mut values = answer.split(',').map(str::to_owned);
            for bound in &mut bounds {
                bound.lowest.extend(values.next());
                bound.highest.extend(values.next());
            }
        }
        bounds
            .retain(|bound| bound.lowest.iter().chain(&bound.highest).all(|value| value.len() <= DIGITS_MAX));
        bounds
    }
}
