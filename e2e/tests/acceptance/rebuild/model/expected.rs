//! The endings that are right for a change and a history.
//!
//! A merge or a DELETE can remove a conflict before the operator sees it. So a conflict among all rows ever inserted allows a
//! failure, and one among the rows that remain demands it. Without any conflict the rebuild must succeed.

use super::change::Change;
use super::definition::{Engine, Row};
use super::history::History;
use super::merge::{groups, is_tombstone, merged, version, visible};
use std::collections::BTreeSet;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Conflict {
    UnsupportedEngines,
    /// Rows would merge or be hidden, and the spec does not accept that.
    Deduplication,
    TiedRows,
    JoinedCollapsingRows,
    /// Rows that replace or cancel each other differ in this column of the new identity.
    Split {
        column: &'static str,
    },
}

pub struct Expected {
    /// What a reader sees of the new table. `None` if the rebuild must not succeed.
    pub rows: Option<Vec<Row>>,
    /// The reasons for which it may stop.
    pub conflicts: BTreeSet<Conflict>,
    /// Sums of several old identities combine, and their other columns have the values of any one.
    pub joins_sums: bool,
}

impl Expected {
    pub fn of(change: &Change, history: &History) -> Self {
        let conflicts = conflicts(change, &history.inserted);
        let rows = if conflicts.contains(&Conflict::UnsupportedEngines) {
            None
        } else {
            new_rows(change, &history.kept)
        };
        let joins_sums = change.new.engine.sums() && !joined(change, &history.inserted).is_empty();
        Self { rows, conflicts, joins_sums }
    }
}

pub fn conflicts(change: &Change, inserted: &[Row]) -> BTreeSet<Conflict> {
    if !is_supported(change.old.engine, change.new.engine) {
        return [Conflict::UnsupportedEngines].into();
    }
    let engine = change.new.engine;
    let joined = joined(change, inserted);
    let is_hidden = |row| is_tombstone(engine, row) && !is_tombstone(change.old.engine, row);
    let mut conflicts = splits(change, inserted);
    if !change.accepts_deduplication() && (!joined.is_empty() || inserted.iter().any(is_hidden)) {
        conflicts.insert(Conflict::Deduplication);
    }
    if engine.collapses() && !joined.is_empty() {
        conflicts.insert(Conflict::JoinedCollapsingRows);
    }
    if engine.replaces() && joined.iter().any(|rows| rows.iter().any(|row| is_tied(engine, row, rows))) {
        conflicts.insert(Conflict::TiedRows);
    }
    conflicts
}

fn is_supported(old: Engine, new: Engine) -> bool {
    old == new
        || new == Engine::Plain
        || new.replaces() && (old == Engine::Plain || old.replaces())
        || old == Engine::Collapsing && new == Engine::VersionedCollapsing
}

fn new_rows(change: &Change, kept: &[Row]) -> Option<Vec<Row>> {
    let Change { old, new, .. } = change;
    let before = visible(old, kept);
    // A tombstone competes by its version with the rows that it joins.
    let carried = if new.engine.replaces() { merged(old, kept) } else { before.clone() };
    let after = visible(new, &Vec::from_iter(carried.iter().map(|row| new.convert(row))));
    let may_lose_rows = change.accepts_deduplication() && !new.engine.collapses();
    if after.len() < before.len() && !may_lose_rows {
        return None;
    }
    let has_no_winner = |rows: &Vec<Row>| {
        let highest = rows.iter().map(|row| version(new.engine, row)).max();
        let mut winners = rows.iter().filter(|row| Some(version(new.engine, row)) == highest);
        winners.any(|row| !is_tombstone(new.engine, row) && is_tied(new.engine, row, rows))
    };
    if new.engine.replaces() && joined(change, &carried).iter().any(has_no_winner) {
        return None;
    }
    Some(after)
}

fn is_tied(engine: Engine, row: &Row, rivals: &[Row]) -> bool {
    rivals.iter().any(|rival| rival != row && version(engine, rival) == version(engine, row))
}

/// The converted rows of each new identity that has several old ones.
pub fn joined(Change { old, new, .. }: &Change, rows: &[Row]) -> Vec<Vec<Row>> {
    if new.engine == Engine::Plain {
        return Vec::new();
    }
    let were_apart = |one, other| old.engine == Engine::Plain || old.identity(one) != old.identity(other);
    groups(rows, |row| new.identity(&new.convert(row)))
        .into_iter()
        .filter(|group| group[1..].iter().any(|row| were_apart(group[0], *row)))
        .map(|group| group.iter().map(|row| new.convert(row)).collect())
        .collect()
}

fn splits(Change { old, new, .. }: &Change, rows: &[Row]) -> BTreeSet<Conflict> {
    let mut conflicts = BTreeSet::new();
    if old.engine == Engine::Plain || new.engine == Engine::Plain {
        return conflicts;
    }
    for group in groups(rows, |row| old.identity(row)) {
        for (earlier, later) in group.iter().zip(&group[1..]) {
            let first = new.identity(&new.convert(earlier));
            for (column, value) in new.identity(&new.convert(later)) {
                // A new state has a new version. Only a cancelling row must repeat one.
                let is_new_state = column == "revision" && later["sign"] == "1";
                if first[column] != value && !is_new_state {
                    conflicts.insert(Conflict::Split { column });
                }
            }
        }
    }
    conflicts
}
