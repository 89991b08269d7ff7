//! How the candidate's columns differ from the target's.

use crate::sql::table::column::Column;

fn is_like(before: &Column, after: &Column) -> bool {
    (&before.name, &before.data_type, before.kind.readable())
        == (&after.name, &after.data_type, after.kind.readable())
}

fn shown_type(column: &Column) -> String {
    if column.is_ordinary() {
        column.data_type.clone()
    } else {
        format!("{} {}", column.data_type, column.kind)
    }
}

/// What the publication would change, for the person who approves it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Change {
    /// Rows of the candidate.
    pub rows: u64,
    /// Rows of the target; none = it does not exist.
    pub previous_rows: Option<u64>,
    /// `name Type` of each column that only the candidate has.
    pub added: Vec<String>,
    /// `name Type` of each column that only the target has.
    pub removed: Vec<String>,
    /// `name Old -> New`.
    pub changed: Vec<String>,
}

impl Change {
    pub(super) fn of(new: (u64, &[Column]), old: Option<(u64, &[Column])>) -> Self {
        let (rows, new) = new;
        let Some((previous, old)) = old else { return Self { rows, ..Self::default() } };
        let only_in = |these: &[Column], others: &[Column]| {
            let only = these.iter().filter(|column| named(others, &column.name).is_none());
            only.map(|column| format!("{} {}", column.name, shown_type(column))).collect()
        };
        let changed = old.iter().filter_map(|before| {
            let after = named(new, &before.name).filter(|after| !is_like(after, before))?;
            Some(format!("{} {} -> {}", before.name, shown_type(before), shown_type(after)))
        });
        Self {
            rows,
            previous_rows: Some(previous),
            added: only_in(new, old),
            removed: only_in(old, new),
            changed: changed.collect(),
        }
    }
}

pub(super) fn named<'a>(columns: &'a [Column], name: &str) -> Option<&'a Column> {
    columns.iter().find(|column| column.name == name)
}

/// How many of the target's columns a query would no longer find as they were.
pub(super) fn incompatible(old: &[Column], new: &[Column]) -> usize {
    let kept = |before: &Column| {
        named(new, &before.name).is_some_and(|after| {
            after.data_type == before.data_type && after.kind.readable() >= before.kind.readable()
        })
    };
    old.iter().filter(|before| !before.is_ephemeral() && !kept(before)).count()
}

/// At how many positions the two lists differ.
pub(super) fn different(old: &[Column], new: &[Column]) -> usize {
    old.len().max(new.len()) - old.iter().zip(new).filter(|(before, after)| is_like(before, after)).count()
}
