//! Y-1, Y-5: how two tables are copied and compared, or why that cannot be exact.

use super::Risk;
use crate::observation::rebuild::Table;
use crate::sql::parse::{TableName, Token, parenthesised, render, split_list, table_elements, tokenize};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

const FOLDING: [&str; 4] = ["Summing", "Aggregating", "Collapsing", "VersionedCollapsing"];

/// What the catalog says of a table beyond its CREATE.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Structure {
    pub columns: Vec<Column>,
    pub sorting_key: String,
    pub partition_key: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Column {
    pub name: String,
    pub data_type: String,
    /// `system.columns.default_kind`.
    pub kind: String,
    pub in_partition_key: bool,
}

impl Column {
    fn is_stored(&self) -> bool {
        !matches!(self.kind.as_str(), "ALIAS" | "EPHEMERAL")
    }
}

/// What merges do to the rows, which decides the unit of the copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rows {
    /// Nothing. Ranges of blocks are copied, and both tables must have the same rows.
    Kept,
    /// They keep one row for each key. Ranges are copied in order, and both tables must agree with FINAL.
    Replaced,
    /// They combine rows of different blocks. Partitions are copied whole, and both tables must agree with FINAL.
    Folded,
}

/// One of the two tables. Expressions are SQL, as the server prints them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Side {
    pub name: TableName,
    /// The engine without `Replicated` and `MergeTree`, so empty for a plain table.
    pub family: String,
    /// The engine's own arguments.
    pub arguments: Vec<String>,
    pub sorting_key: String,
    /// The elements of the partition key.
    pub partition_key: Vec<String>,
    /// When a row expires, and under which condition.
    pub expiry: Vec<(String, String)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Method {
    pub old: Side,
    pub new: Side,
    pub rows: Rows,
    /// The columns that are copied: name, old type and new type.
    pub columns: Vec<(String, String, String)>,
    /// A row of the candidate shows which partition of the target it came from, so one partition can be copied again.
    pub located: bool,
    /// [`Risk::Deduplication`] applies.
    pub deduplicates: bool,
}

impl Method {
    pub(crate) fn of(
        [old, new]: [(&Table, &Structure); 2],
        dropped: &[String],
        accepted: &BTreeSet<Risk>,
    ) -> Result<Self, Finding> {
        let columns = columns(old.1, new.1, dropped)?;
        let is_kept = |key: &Column| columns.iter().any(|(name, from, to)| *name == key.name && from == to);
        let keeps_key = old.1.columns.iter().filter(|it| it.in_partition_key).all(is_kept);
        let old = side(old, ErrorCode::TargetInvalid)?;
        let new = side(new, ErrorCode::CandidateInvalid)?;
        let rows = match (old.family.as_str(), new.family.as_str()) {
            ("", "") => Rows::Kept,
            ("" | "Replacing", "Replacing") => Rows::Replaced,
            ("Replacing", "") => Rows::Folded,
            (from, to) if FOLDING.contains(&from) && (to == from || to.is_empty()) => Rows::Folded,
            (from, to) => {
                let message = format!(
                    "candidate: a rebuild cannot prove that a {to}MergeTree has the rows of a {from}MergeTree; stop the writers and use publish"
                );
                return Err(Rule::Y5.blocks(ErrorCode::CandidateInvalid, message));
            }
        };
        // Under another partition key, a merge can combine rows that came from different partitions.
        let located = keeps_key && (rows == Rows::Kept || old.partition_key == new.partition_key);
        let deduplicates =
            rows == Rows::Replaced && old.family.is_empty() && accepted.contains(&Risk::Deduplication);
        Ok(Self { old, new, rows, columns, located, deduplicates })
    }

    /// Whether the row counts of the two tables must be equal.
    pub(crate) fn is_counted(&self) -> bool {
        self.rows == Rows::Kept && self.old.expiry.is_empty() && self.new.expiry.is_empty()
    }

    /// What a user can do if the same rows, copied twice, did not give the same table.
    pub(crate) fn why_different(&self) -> &'static str {
        match self.rows {
            Rows::Kept => {
                "if the target has an added column with a default such as now(), run MATERIALIZE COLUMN first; otherwise look for a lossy codec, or a writer to the candidate"
            }
            Rows::Replaced if self.deduplicates => {
                "different rows have the same key and version; add a version column"
            }
            Rows::Replaced if self.old.family.is_empty() => {
                "some rows have the same sorting key; start a new rebuild, and change the key or add Deduplication to spec.accept"
            }
            _ => {
                "with FINAL, the new keys merge other rows than the old ones; keep every column of the old sorting key"
            }
        }
    }
}

fn columns(
    old: &Structure,
    new: &Structure,
    dropped: &[String],
) -> Result<Vec<(String, String, String)>, Finding> {
    let in_new = |column: &Column| new.columns.iter().find(|it| it.name == column.name);
    let is_lost = |column: &&Column| in_new(column).is_none_or(|it| column.is_stored() && !it.is_stored());
    let lost: Vec<&String> = old.columns.iter().filter(is_lost).map(|column| &column.name).collect();
    if let Some(name) = lost.iter().find(|name| !dropped.contains(name)) {
        let message =
            format!("candidate: it does not store column {name}; add the column, or list it in dropColumns");
        return Err(Rule::Y1.blocks(ErrorCode::CandidateInvalid, message));
    }
    if let Some(name) = dropped.iter().find(|name| !lost.contains(name)) {
        let message = format!(
            "dropColumns: the target lacks {name}, or the candidate has it too; take it off the list"
        );
        return Err(Rule::Y1.blocks(ErrorCode::SpecInvalid, message));
    }
    let copied = old.columns.iter().filter(|it| it.kind != "EPHEMERAL").filter_map(|column| {
        let new = in_new(column).filter(|it| it.is_stored())?;
        Some((column.name.clone(), column.data_type.clone(), new.data_type.clone()))
    });
    match copied.collect::<Vec<_>>() {
        none if none.is_empty() => Err(Rule::Y1
            .blocks(ErrorCode::CandidateInvalid, "candidate: it has no column of the target; use publish")),
        copied => Ok(copied),
    }
}

fn side((table, structure): (&Table, &Structure), code: ErrorCode) -> Result<Side, Finding> {
    let refused = |why: &str| Rule::Y5.blocks(code, format!("{}: {why}", table.name.table));
    let family = table.engine.trim_start_matches("Replicated").strip_suffix("MergeTree");
    let family = family.ok_or_else(|| refused("it is not a MergeTree table; name the local table"))?;
    if table.keeper_path.as_ref().is_some_and(|path| !path.starts_with('/')) {
        return Err(refused("it uses an auxiliary Keeper, whose uncommitted blocks cannot be read"));
    }
    let changes =
        "changes values over time, so no two tables can be compared; remove that TTL for the rebuild";
    if table_elements(&table.create_query).unwrap_or_default().contains(&Token::Word("TTL".into())) {
        return Err(refused(&format!("a column's TTL {changes}")));
    }
    let engine = tokenize(&table.engine_full).unwrap_or_default();
    let rules = engine.iter().position(|it| *it == Token::Word("TTL".into())).map(|at| &engine[at + 1..]);
    let rules = rules.and_then(|rest| rest.split(|it| it.is_word("SETTINGS")).next()).unwrap_or_default();
    let has = |rule: &[Token], word: &str| rule.contains(&Token::Word(word.into()));
    if has(rules, "GROUP") {
        return Err(refused(&format!("TTL … GROUP BY {changes}")));
    }
    let deletes = |rule: &&[Token]| !rule.is_empty() && !has(rule, "TO") && !has(rule, "RECOMPRESS");
    let expiry = split_list(rules).into_iter().filter(deletes).map(|rule| {
        let mut both = rule.splitn(2, |it| it.is_word("WHERE")).map(render);
        (both.next().unwrap_or_default(), both.next().unwrap_or_else(|| "1".to_owned()))
    });
    let arguments = list(engine.get(1..).and_then(parenthesised).unwrap_or_default());
    let key = tokenize(&structure.partition_key).unwrap_or_default();
    let tuple = key.strip_prefix(&[Token::Word("tuple".into())]).unwrap_or(&key);
    Ok(Side {
        name: table.name.clone(),
        family: family.to_owned(),
        arguments: arguments.into_iter().skip(if table.keeper_path.is_some() { 2 } else { 0 }).collect(),
        sorting_key: structure.sorting_key.clone(),
        partition_key: list(
            parenthesised(tuple).filter(|inner| inner.len() + 2 == tuple.len()).unwrap_or(&key),
        ),
        expiry: expiry.collect(),
    })
}

fn list(tokens: &[Token]) -> Vec<String> {
    split_list(tokens).into_iter().filter(|item| !item.is_empty()).map(render).collect()
}
