//! The rows of a rollup that a query is about, and the sources as they will be (Z-3).

use super::Rollup;
use crate::sql::data_type::{Kind, Type};
use crate::sql::parse::TableName;
use std::collections::BTreeSet;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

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
    /// All rows of the rollup, over its sources as they are.
    pub fn whole(rollup: Rollup, now_ms: u64) -> Self {
        Self {
            rollup,
            changes: Vec::new(),
            bounds: Vec::new(),
            cluster: None,
            now_seconds: now_ms / 1_000,
            slice: Slice::WHOLE,
        }
    }
}

/// Into how many slices the queries about one rollup are divided. If one lacks memory, it and all later ones get smaller slices.
#[derive(Debug)]
pub struct Slices(AtomicU64);

impl Default for Slices {
    fn default() -> Self {
        Self(AtomicU64::new(1))
    }
}

impl Slices {
    pub(crate) fn of(&self, scope: &Scope) -> Vec<Scope> {
        let count = self.0.load(Relaxed);
        (0..count).map(|index| Scope { slice: Slice { index, count }, ..scope.clone() }).collect()
    }

    /// Runs a query for one slice after the other, and gives the rows of all.
    pub async fn read<T, E, F: Future<Output = Result<Vec<T>, E>>>(
        &self,
        scope: &Scope,
        lacks_memory: impl Fn(&E) -> bool,
        read: impl Fn(Scope) -> F,
    ) -> Result<Vec<T>, E> {
        'again: loop {
            let (more, mut all) = (self.0.load(Relaxed) * 4, Vec::new());
            let can_divide = more <= SLICES_MAX && !scope.rollup.steady_elements.is_empty();
            for slice in self.of(scope) {
                match read(slice).await {
                    Err(error) if can_divide && lacks_memory(&error) => {
                        self.0.store(more, Relaxed);
                        continue 'again;
                    }
                    answer => all.extend(answer?),
                }
            }
            return Ok(all);
        }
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
