//! Rewrites the result columns of a view as expressions over its source alone. No JOIN and no filter has a say in those (Z-3).

use super::select::Select;
use super::values::calls_a_lookup;
use crate::rebuild::table::side::Side;
use crate::sql::parse::{Token, render};
use crate::sql::table::column::Column;
use crate::sql::walk::{called, find, name};
use std::collections::BTreeMap;

/// Each use of an alias can double an expression.
const ALIASES_DEEP: usize = 8;
/// The words of an expression that name nothing.
const OPERATORS: [&str; 10] = ["AND", "OR", "NOT", "IS", "NULL", "LIKE", "ILIKE", "IN", "true", "false"];
/// With one of these, a result column may have values that its expression gives for no row of the source.
const OTHER_VALUES: [&str; 8] = ["APPLY", "REPLACE", "RIGHT", "FULL", "ROLLUP", "CUBE", "GROUPING", "FILL"];

/// Leaves out each column of which the text does not show that only the source decides it.
pub(super) fn origins(select: &Select<'_>, source: &Side, output: &[Column]) -> BTreeMap<String, String> {
    let has = |word: &&str| {
        select.expressions.iter().chain([&select.clauses]).any(|part| find(part, word).is_some())
    };
    if !select.inner.is_empty() || OTHER_VALUES.iter().any(has) {
        return BTreeMap::new();
    }
    let joined = find(select.clauses, "ARRAY").map_or(&[][..], |at| &select.clauses[at..]);
    let end = ["WHERE", "GROUP"].iter().filter_map(|word| find(joined, word)).min().unwrap_or(joined.len());
    let qualifier = match select.clauses {
        [keyword, alias, ..] if keyword.is_word("AS") => name(alias).unwrap_or_default(),
        _ => &source.name.table,
    };
    let scope = Scope { select, source, qualifier, array_join: &joined[..end] };
    let origin = |column: &Column| {
        let expression = render(&scope.expanded(&[Token::Quoted(column.name.clone())], &[])?);
        (!calls_a_lookup(&expression, source)).then(|| (column.name.clone(), expression))
    };
    output.iter().filter_map(origin).collect()
}

/// What the names in a view's SELECT can mean.
struct Scope<'a> {
    select: &'a Select<'a>,
    source: &'a Side,
    /// What stands before the dot in `table.column`, if that means the source.
    qualifier: &'a str,
    array_join: &'a [Token],
}

impl Scope<'_> {
    /// Inside an alias, its own name is a column of the source.
    fn expanded(&self, mut tokens: &[Token], within: &[&str]) -> Option<Vec<Token>> {
        let mut all = Vec::new();
        while let [first, rest @ ..] = tokens {
            let is_kept = called(tokens).is_some() || OPERATORS.iter().any(|word| first.is_word(word));
            tokens = rest;
            match (name(first), rest) {
                (Some(function), _) if is_kept && self.select.aliased(function).is_some() => return None,
                (Some(own), [Token::Symbol('.'), column, rest @ ..]) if own == self.qualifier => {
                    all.push(self.column(name(column)?)?);
                    tokens = rest;
                }
                (Some(own), _)
                    if !is_kept && self.select.aliased(own).is_some() && !within.contains(&own) =>
                {
                    let value = self.select.aliases.get(own).filter(|_| within.len() < ALIASES_DEEP)?;
                    let value = self.expanded(value, &[within, &[own]].concat())?;
                    all.extend([vec![Token::Symbol('(')], value, vec![Token::Symbol(')')]].concat());
                }
                (Some(own), _) if !is_kept => all.push(self.column(own)?),
                _ => all.push(first.clone()),
            }
        }
        Some(all)
    }

    /// A name after ARRAY JOIN means an item of the array.
    fn column(&self, own: &str) -> Option<Token> {
        let is_joined = |token: &Token| {
            name(token).is_some_and(|joined| own == joined || own.starts_with(&format!("{joined}.")))
        };
        self.source.column(own).filter(|_| !self.array_join.iter().any(is_joined))?;
        Some(Token::Quoted(own.to_owned()))
    }
}
