//! A MergeTree table's definition in parts, each as the server prints it.

use super::statement::bracketed;
use crate::clickhouse::engine::Engine;
use publication_protocol::unstable::{from_first_bracket, outer_parts};

const CLAUSES: [&str; 8] =
    ["ENGINE =", "PARTITION BY", "PRIMARY KEY", "ORDER BY", "SAMPLE BY", "TTL", "SETTINGS", "COMMENT"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Shape {
    /// Columns, indexes, projections and constraints.
    pub elements: Vec<String>,
    /// In the order of [`CLAUSES`], and empty if absent. The engine is without its replication.
    clauses: [String; 8],
}

impl Shape {
    /// From a CREATE on one line. None if it has no columns or engine, or takes rows from a query.
    pub(super) fn parse(create: &str) -> Option<Self> {
        let text = publication_protocol::unstable::rebuild::Mark::strip(from_first_bracket(create)?);
        let parts = outer_parts(&text);
        if parts.iter().any(|part| ["AS", "SELECT"].contains(&&text[part.clone()])) {
            return None;
        }
        let (mut clauses, mut end) = (<[String; 8]>::default(), text.len());
        for (clause, word) in clauses.iter_mut().zip(CLAUSES).rev() {
            let begins = |at: &usize| *at < end && text[*at..].starts_with(&format!("{word} "));
            if let Some(at) = parts.iter().map(|part| part.start).find(begins) {
                (*clause, end) = (text.get(at + word.len()..end)?.trim().to_owned(), at);
            }
        }
        let mut shape = Self { elements: Engine::parse(&text).arguments, clauses };
        let engine = Engine::parse(shape.get("ENGINE ="));
        shape.set("ENGINE =", engine.without_replication());
        engine.name.ends_with("MergeTree").then_some(shape)
    }

    pub(super) fn get(&self, clause: &str) -> &str {
        CLAUSES.iter().position(|it| *it == clause).map_or("", |at| &self.clauses[at])
    }

    pub(super) fn set(&mut self, clause: &str, text: String) {
        if let Some(at) = CLAUSES.iter().position(|it| *it == clause) {
            self.clauses[at] = text;
        }
    }

    /// Leaves a value that the table has already.
    pub(super) fn add_setting(&mut self, name: &str, value: &str) {
        let present = self.get("SETTINGS");
        if !present.contains(&format!("{name} = ")) {
            let comma = if present.is_empty() { "" } else { ", " };
            self.set("SETTINGS", format!("{present}{comma}{name} = {value}"));
        }
    }

    /// The expressions of a key.
    pub(super) fn key(&self, clause: &str) -> Vec<String> {
        let text = self.get(clause);
        let list = inside(text.strip_prefix("tuple").unwrap_or(text)).unwrap_or(text);
        Engine::parse(&format!("({list})")).arguments
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let clauses = CLAUSES.iter().zip(&self.clauses).filter(|(_, text)| !text.is_empty());
        self.elements.iter().cloned().chain(clauses.map(|(word, text)| format!("{word} {text}"))).collect()
    }

    /// What follows the name in CREATE TABLE.
    pub(super) fn sql(&self) -> String {
        format!("({}) {}", self.elements.join(", "), self.lines()[self.elements.len()..].join(" "))
    }
}

/// The content, if the text is one pair of parentheses.
pub(super) fn inside(text: &str) -> Option<&str> {
    text.trim().strip_prefix('(')?.strip_suffix(')').filter(|content| bracketed(content).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clauses_are_found_outside_of_names_and_texts() {
        let columns = "(`a) TTL b` UInt8 COMMENT 'x', `ttl` Date, INDEX i ttl TYPE minmax GRANULARITY 1)";
        let rest = "ORDER BY (ttl, f(1, 2)) TTL ttl + toIntervalDay(1) SETTINGS index_granularity = 8 COMMENT ' ORDER BY '";
        let engine = "ReplicatedReplacingMergeTree('/t', '{replica}', ttl)";
        let shape = Shape::parse(&format!("CREATE TABLE d.`t(` {columns} ENGINE = {engine} {rest}")).unwrap();
        assert_eq!(shape.sql(), format!("{columns} ENGINE = ReplacingMergeTree(ttl) {rest}"));
        assert_eq!(shape.key("ORDER BY"), ["ttl", "f(1, 2)"]);
        assert_eq!(shape.key("PRIMARY KEY"), [""; 0]);
        for other in ["ENGINE = Memory", "ENGINE = MergeTree ORDER BY a AS SELECT 1", "ORDER BY a"] {
            assert_eq!(Shape::parse(&format!("CREATE TABLE t (`a` UInt8) {other}")), None);
        }
    }
}
