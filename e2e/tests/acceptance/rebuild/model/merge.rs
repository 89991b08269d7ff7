//! What each engine makes of rows, as the ClickHouse manual describes it.

use super::definition::{Definition, Engine, Row, number};
use std::collections::{BTreeMap, BTreeSet};

/// The items by key, each group in its first order.
pub fn groups<T, K: Ord>(items: &[T], key: impl Fn(&T) -> K) -> Vec<Vec<&T>> {
    let mut groups = BTreeMap::<K, Vec<&T>>::new();
    for item in items {
        groups.entry(key(item)).or_default().push(item);
    }
    groups.into_values().collect()
}

/// What is left of these rows, oldest first, after every possible merge. That includes tombstones.
pub fn merged(table: &Definition, rows: &[Row]) -> Vec<Row> {
    if table.engine == Engine::Plain {
        return rows.to_vec();
    }
    groups(rows, |row| table.identity(row)).iter().filter_map(|rows| merge(table.engine, rows)).collect()
}

/// What a reader sees of these rows.
pub fn visible(table: &Definition, rows: &[Row]) -> Vec<Row> {
    merged(table, rows).into_iter().filter(|row| !is_tombstone(table.engine, row)).collect()
}

pub fn is_tombstone(engine: Engine, row: &Row) -> bool {
    engine == Engine::ReplacingWithTombstones && row["gone"] == "1"
}

/// Without a version column, all rows are tied.
pub fn version(engine: Engine, row: &Row) -> i64 {
    if engine == Engine::Replacing { 0 } else { number(row, "revision") }
}

fn merge(engine: Engine, rows: &[&Row]) -> Option<Row> {
    let sum = |column| rows.iter().map(|row| number(row, column)).sum::<i64>();
    if engine.replaces() {
        // Among tied rows, this gives the last.
        return rows.iter().copied().max_by_key(|row| version(engine, row)).cloned();
    }
    if engine.collapses() {
        return rows.iter().copied().rfind(|row| row["sign"] == "1").filter(|_| sum("sign") > 0).cloned();
    }
    let mut total = rows[0].clone();
    total.insert("amount", sum("amount").to_string());
    if engine == Engine::Summing {
        return (sum("amount") != 0).then_some(total);
    }
    let users: BTreeSet<u32> =
        rows.iter().flat_map(|row| row["users"].split(',')).map(|user| user.parse().unwrap()).collect();
    total.insert("users", Vec::from_iter(users.iter().map(u32::to_string)).join(","));
    Some(total)
}
