//! A MergeTree table's definition in parts, each as the server prints it.

use super::engine::{Engine, EngineName};
use super::lexer::{Token, from_first_bracket, outer_parts, tokenize};
use super::marks::{Mark, settings};
use super::table::{key, ttl};
use std::collections::BTreeMap;

pub(crate) const CLAUSES: [&str; 9] = [
    "ENGINE =",
    "PARTITION BY",
    "PRIMARY KEY",
    "ORDER BY",
    "UNIQUE KEY",
    "SAMPLE BY",
    "TTL",
    "SETTINGS",
    "COMMENT",
];
const COLUMN_CLAUSES: [&str; 9] =
    ["DEFAULT", "MATERIALIZED", "ALIAS", "EPHEMERAL", "COMMENT", "CODEC", "STATISTICS", "TTL", "SETTINGS"];
/// With one of these words, the statement does more than create an empty table. `PARALLEL WITH` adds any other statement.
const FOREIGN: [&str; 4] = ["AS", "SELECT", "WITH", "OUTFILE"];
/// The clauses that an option replaces. An unknown clause that follows one of them would be replaced with it.
const REPLACEABLE: [&str; 3] = ["PARTITION BY", "PRIMARY KEY", "ORDER BY"];
/// The words that the server prints between or after the operands of a key.
const OPERATORS: [&str; 13] =
    ["AND", "ASC", "DESC", "DISTINCT", "FROM", "GLOBAL", "ILIKE", "IN", "IS", "LIKE", "NOT", "NULL", "OR"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shape {
    /// Columns, indexes, projections and constraints.
    pub(crate) elements: Vec<String>,
    /// In the order of [`CLAUSES`], and empty if absent. The engine is without its replication.
    clauses: [String; CLAUSES.len()],
    pub is_replicated: bool,
    pub(crate) keeper_path: Option<String>,
}

impl Shape {
    /// From a CREATE on one line. None if it has no columns or engine, takes rows from a query, or has an unknown clause
    /// that a change could lose.
    pub fn parse(create: &str) -> Option<Self> {
        let text = Mark::strip(from_first_bracket(create)?);
        let parts = outer_parts(&text);
        if parts.iter().any(|part| FOREIGN.contains(&&text[part.clone()])) {
            return None;
        }
        let (mut clauses, mut end) = (<[String; CLAUSES.len()]>::default(), text.len());
        for (clause, word) in clauses.iter_mut().zip(CLAUSES).rev() {
            let begins = |at: &usize| *at < end && text[*at..].starts_with(&format!("{word} "));
            if let Some(at) = parts.iter().map(|part| part.start).find(begins) {
                (*clause, end) = (text.get(at + word.len()..end)?.trim().to_owned(), at);
            }
        }
        let mut shape = Self {
            elements: Engine::parse(&text).arguments,
            clauses,
            is_replicated: false,
            keeper_path: None,
        };
        let is_known = ["ENGINE ="].iter().chain(&REPLACEABLE).all(|it| is_one_expression(shape.get(it)));
        let engine = Engine::parse(shape.get("ENGINE ="));
        shape.set("ENGINE =", engine.without_replication());
        shape.is_replicated = engine.is_replicated();
        shape.keeper_path = engine.keeper_path();
        (is_known && engine.name.is_merge_tree()).then_some(shape)
    }

    /// The TTL of the table, and those of its columns.
    pub fn ttls(&self) -> impl Iterator<Item = &str> {
        let of_columns = self.elements.iter().filter_map(|element| ttl::clause(element));
        of_columns.chain([self.get("TTL")]).filter(|ttl| !ttl.is_empty())
    }

    pub(crate) fn get(&self, clause: &str) -> &str {
        CLAUSES.iter().position(|it| *it == clause).map_or("", |at| &self.clauses[at])
    }

    pub(crate) fn set(&mut self, clause: &str, text: String) {
        if let Some(at) = CLAUSES.iter().position(|it| *it == clause) {
            self.clauses[at] = text;
        }
    }

    /// Leaves a value that the table has already.
    pub fn add_setting(&mut self, name: &str, value: &str) {
        let present = self.get("SETTINGS");
        if !self.settings().contains_key(name) {
            let comma = if present.is_empty() { "" } else { ", " };
            self.set("SETTINGS", format!("{present}{comma}{name} = {value}"));
        }
    }

    pub fn remove_setting(&mut self, name: &str) {
        let mut settings = self.key("SETTINGS");
        settings.retain(|it| !it.starts_with(&format!("{name} = ")));
        self.set("SETTINGS", settings.join(", "));
    }

    /// The expressions of a key.
    pub(crate) fn key(&self, clause: &str) -> Vec<String> {
        key::elements(self.get(clause))
    }

    /// Each value is SQL.
    pub fn settings(&self) -> BTreeMap<String, String> {
        settings(&format!("SETTINGS {}", self.get("SETTINGS")))
    }

    /// The name and the declaration of each column.
    pub(crate) fn columns(&self) -> impl Iterator<Item = (String, &str)> {
        self.elements.iter().filter_map(|it| Some((column_name(it)?, it.as_str())))
    }

    pub(crate) fn column(&self, name: &str) -> Option<&str> {
        self.columns().find(|(own, _)| own == name).map(|(_, declaration)| declaration)
    }

    /// The clause with its keyword, if the table has it.
    pub(crate) fn line(&self, clause: &str) -> Option<String> {
        Some(self.get(clause)).filter(|it| !it.is_empty()).map(|text| format!("{clause} {text}"))
    }

    /// What follows the name in CREATE TABLE, without any replication.
    pub fn sql(&self) -> String {
        let clauses = Vec::from_iter(CLAUSES.iter().filter_map(|it| self.line(it)));
        format!("({}) {}", self.elements.join(", "), clauses.join(" "))
    }

    /// The same for a candidate, which replicates between the same servers as a target with this engine.
    pub fn sql_beside(&self, target: &Engine, in_replicated_database: bool) -> String {
        let engine = Engine::parse(self.get("ENGINE ="));
        let engine = if self.is_replicated && !target.is_replicated() {
            engine.replicated(in_replicated_database)
        } else {
            engine.replicated_like(target)
        };
        let mut shape = self.clone();
        shape.set("ENGINE =", engine.with_fresh_path());
        shape.sql()
    }
}

/// Whether an operator stands between any two operands. If none does, another clause begins there.
fn is_one_expression(text: &str) -> bool {
    let is_operand = |part: &str| {
        !OPERATORS.contains(&part) && part.starts_with(|c: char| c.is_alphanumeric() || "_`'([".contains(c))
    };
    outer_parts(text)
        .windows(2)
        .all(|pair| pair[0].end == pair[1].start || !pair.iter().all(|part| is_operand(&text[part.clone()])))
}

/// The name of the column that this element declares. The server prints it in backticks, unlike the word INDEX.
pub(crate) fn column_name(element: &str) -> Option<String> {
    match tokenize(element)?.into_iter().next()? {
        Token::Quoted(name) => Some(name),
        _ => None,
    }
}

/// Splits the declaration of a column before its default, its comment, its codec and so on.
pub(crate) fn column_clauses(element: &str) -> Vec<&str> {
    let begins = outer_parts(element).into_iter().filter(|it| COLUMN_CLAUSES.contains(&&element[it.clone()]));
    let cuts = Vec::from_iter([0].into_iter().chain(begins.map(|it| it.start)).chain([element.len()]));
    cuts.windows(2).map(|it| element[it[0]..it[1]].trim()).collect()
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
        for other in [
            "ENGINE = Memory",
            "ENGINE = MergeTree ORDER BY a AS SELECT 1",
            "ENGINE = MergeTree ORDER BY a TTL b PARALLEL WITH DROP TABLE u",
            "ORDER BY a",
        ] {
            assert_eq!(Shape::parse(&format!("CREATE TABLE t (`a` UInt8) {other}")), None);
        }
    }

    /// ClickHouse 26.11 prints this definition.
    #[test]
    fn another_sorting_key_leaves_the_unique_key() {
        let definition = "(`id` UInt64, `a` UInt64) ENGINE = MergeTree PRIMARY KEY id ORDER BY (id, a) UNIQUE KEY (id) SAMPLE BY id SETTINGS index_granularity = 8";
        let mut shape = Shape::parse(&format!("CREATE TABLE d.t {definition}")).unwrap();
        shape.set("ORDER BY", "id".to_owned());
        assert_eq!(shape.sql(), definition.replace("(id, a)", "id"));
    }

    #[test]
    fn an_unknown_clause_is_kept_or_refused() {
        let parse =
            |rest: &str| Shape::parse(&format!("CREATE TABLE t (`a` UInt8) ENGINE = MergeTree {rest}"));
        for refused in
            ["CLUSTER BY a ORDER BY a", "PARTITION BY f(a) BUCKETS 4 ORDER BY a", "ORDER BY (a, b) FINAL"]
        {
            assert_eq!(parse(refused), None, "{refused}");
        }
        for kept in [
            "ORDER BY a TTL a + 1 CLUSTER BY a",
            "PARTITION BY (a % 2) NOT IN (1, 2) ORDER BY A DESC",
            "PARTITION BY a IS NOT NULL PRIMARY KEY -t.1 ORDER BY `a b`[1] * 1.5",
        ] {
            assert!(parse(kept).unwrap().sql().ends_with(kept), "{kept}");
        }
    }
}
