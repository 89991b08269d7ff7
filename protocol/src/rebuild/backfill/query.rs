//! Y-12: the query of a materialized view, as its server prints it. Keywords are in upper case there, and tables have their database.

use crate::sql::lexer::spanned;
use crate::sql::parse::{TableName, Token, parenthesised, split_list, tokenize};
use crate::sql::quoting::identifier;
use std::collections::{BTreeMap, BTreeSet};

/// With these, what becomes of a row depends on the other rows of its block.
const CLAUSES: [&str; 15] = [
    "HAVING",
    "QUALIFY",
    "LIMIT",
    "OFFSET",
    "FETCH",
    "UNION",
    "INTERSECT",
    "EXCEPT",
    "RIGHT",
    "FULL",
    "PASTE",
    "FILL",
    "TOTALS",
    "SAMPLE",
    "WINDOW",
];
/// Any other table function reaches beyond the databases of the `rebuildUser`.
const TABLE_FUNCTIONS: [&str; 3] = ["numbers", "values", "dictionary"];

/// The text of a query around its source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Query {
    before: String,
    after: String,
}

impl Query {
    pub(super) fn around(text: &str, source: &TableName) -> Result<Self, &'static str> {
        let (tokens, spans): (Vec<_>, Vec<_>) = spanned(text).into_iter().unzip();
        let mut before = None;
        let mut written = String::new();
        let mut copied_to = 0;
        for at in (0..tokens.len()).filter(|at| begins_with_table(&tokens[*at..], source)) {
            written += &text[copied_to..spans[at].start];
            // A subquery takes the table's place, so a column can no longer name the database.
            if tokens.get(at + 3) == Some(&Token::Symbol('.')) {
                copied_to = spans[at + 2].start;
                continue;
            }
            if before.replace(std::mem::take(&mut written)).is_some() {
                return Err(READS_TWICE);
            }
            if !tokens.get(at + 3).is_some_and(|it| it.is_word("AS")) {
                written = format!(" AS {}", identifier(&source.table));
            }
            copied_to = spans[at + 2].end;
        }
        Ok(Self { before: before.ok_or(NOT_FIRST)?, after: written + &text[copied_to..] })
    }

    /// With this subquery in place of the source.
    pub fn over(&self, rows: &str) -> String {
        format!("{}({rows}){}", self.before, self.after)
    }
}

const READS_TWICE: &str = "it reads its source twice; read it once, or use two views";
const NOT_FIRST: &str = "it is not one SELECT whose first table is its source; use one view for each SELECT";

/// The SELECT in the CREATE of a view.
pub(crate) fn text_of(create_query: &str) -> Option<&str> {
    let (tokens, spans): (Vec<_>, Vec<_>) = spanned(create_query).into_iter().unzip();
    let first = find(&tokens, "AS")? + 1;
    let end = first + find(&tokens[first..], "COMMENT").unwrap_or(tokens.len() - first);
    let brackets = usize::from(inside(&tokens[first..end]).is_some());
    create_query.get(spans.get(first + brackets)?.start..spans.get(end - 1 - brackets)?.end)
}

/// Why the `rebuildUser` must not run the query.
pub(super) fn objection(tokens: &[Token], target: &TableName) -> Option<String> {
    (0..tokens.len()).find_map(|at| match &tokens[at..] {
        rest if begins_with_table(rest, target) => {
            Some("it reads the target, so its result depends on the time; leave that out".to_owned())
        }
        [Token::Text(text), ..] if text == "[HIDDEN]" => {
            Some("it has a secret, which ClickHouse hides; move that into a dictionary".to_owned())
        }
        [before, Token::Word(function), Token::Symbol('('), ..] => {
            let is_array = at > 0 && tokens[at - 1].is_word("ARRAY");
            let is_table = !is_array && (before.is_word("FROM") || before.is_word("JOIN"));
            let is_remote = ["remote", "cluster"].iter().any(|it| function.starts_with(it));
            (is_remote || (is_table && !TABLE_FUNCTIONS.contains(&function.as_str())))
                .then(|| format!("it uses the table function {function}; read a table instead"))
        }
        _ => None,
    })
}

/// The words before an opening bracket. Some are keywords.
pub(crate) fn functions(text: &str) -> BTreeSet<String> {
    let tokens = tokenize(text).unwrap_or_default();
    (0..tokens.len()).filter_map(|at| called(&tokens[at..])).map(str::to_owned).collect()
}

/// All that could be the name of a table: `database.table`, or the two as arguments of an engine.
pub(crate) fn tables(text: &str) -> BTreeSet<TableName> {
    let tokens = tokenize(text).unwrap_or_default();
    let engine_at = find(&tokens, "ENGINE").unwrap_or(tokens.len());
    let names = tokens.windows(3).enumerate().filter_map(|(at, three)| match three {
        [database, Token::Symbol('.'), table] => name(database).zip(name(table)),
        [Token::Text(database), Token::Symbol(','), Token::Text(table)] if at > engine_at => {
            Some((database, table))
        }
        _ => None,
    });
    names.map(|(database, table)| TableName { database: database.into(), table: table.into() }).collect()
}

/// One SELECT that the source's rows pass through.
#[derive(Debug)]
pub(super) struct Select<'a> {
    /// Those of WITH and of SELECT, without subqueries.
    pub(super) expressions: Vec<&'a [Token]>,
    pub(super) aliases: BTreeMap<&'a str, &'a [Token]>,
    pub(super) is_distinct: bool,
    pub(super) has_group_by: bool,
}

impl<'a> Select<'a> {
    /// From the outermost to the one that reads the source.
    pub(super) fn chain(all: &'a [Token], source: &TableName) -> Result<Vec<Self>, String> {
        let mut chain = Vec::new();
        let mut subqueries = BTreeMap::new();
        let mut tokens = all;
        loop {
            let (select, from) = Self::parse(tokens, &mut subqueries).ok_or(NOT_FIRST)?;
            if let Some(clause) = select.clause_over_blocks(from) {
                return Err(format!(
                    "it has {clause}, so its result depends on how rows are split into inserts; apply that when you read the target"
                ));
            }
            chain.push(select);
            if begins_with_table(from, source) {
                return Ok(chain);
            }
            let Some(named) = from.first().and_then(name) else {
                tokens = parenthesised(from).ok_or(NOT_FIRST)?;
                continue;
            };
            tokens = subqueries.remove(named).ok_or(NOT_FIRST)?;
            let is_table =
                |at: &usize| name(&all[*at]) == Some(named) && all.get(at + 1) != Some(&Token::Symbol('.'));
            // Once where it is defined, and once here.
            if (1..all.len()).filter(|at| all[at - 1] != Token::Symbol('.')).filter(is_table).count() > 2 {
                return Err(READS_TWICE.to_owned());
            }
        }
    }

    /// With what follows its FROM.
    fn parse(
        tokens: &'a [Token],
        subqueries: &mut BTreeMap<&'a str, &'a [Token]>,
    ) -> Option<(Self, &'a [Token])> {
        let (head, from) = tokens.split_at(find(tokens, "FROM").filter(|_| is_query(tokens))?);
        let (with, listed) = head.split_at(find(head, "SELECT")?);
        let is_distinct = find(listed, "DISTINCT") == Some(1);
        let has_group_by = find(from, "GROUP").is_some();
        let mut select =
            Self { expressions: Vec::new(), aliases: BTreeMap::new(), is_distinct, has_group_by };
        let lists = [with.get(1..).unwrap_or_default(), &listed[1 + usize::from(is_distinct)..]];
        for item in lists.into_iter().flat_map(split_list) {
            match item {
                [expression @ .., keyword, alias] if keyword.is_word("AS") => {
                    select.aliases.insert(name(alias)?, expression);
                    select.expressions.push(expression);
                }
                [named, keyword, query @ ..] if keyword.is_word("AS") => {
                    subqueries.insert(name(named)?, inside(query)?);
                }
                _ => select.expressions.push(item),
            }
        }
        Some((select, &from[1..]))
    }

    fn clause_over_blocks(&self, from: &[Token]) -> Option<&'static str> {
        let has_window = self.expressions.iter().any(|it| it.contains(&Token::Word("OVER".into())));
        // It keeps one row of each key from the left table too.
        let is_any_inner =
            outer(from).any(|at| from[at].is_word("INNER") && at > 0 && from[at - 1].is_word("ANY"));
        let clause = CLAUSES.into_iter().find(|it| find(from, it).is_some());
        clause.or(has_window.then_some("a window function")).or(is_any_inner.then_some("ANY INNER JOIN"))
    }
}

/// The places that are outside of all brackets.
pub(super) fn outer(tokens: &[Token]) -> impl Iterator<Item = usize> {
    let mut depth = 0;
    (0..tokens.len()).filter(move |at| {
        match tokens[*at] {
            Token::Symbol('(' | '[') => depth += 1,
            Token::Symbol(')' | ']') => depth -= 1,
            _ => {}
        }
        depth == 0
    })
}

/// A column may have the same name in lower case.
fn find(tokens: &[Token], keyword: &str) -> Option<usize> {
    outer(tokens).find(|at| matches!(&tokens[*at], Token::Word(word) if word == keyword))
}

/// What one pair of brackets encloses, if there is nothing else.
pub(super) fn inside(tokens: &[Token]) -> Option<&[Token]> {
    parenthesised(tokens).filter(|inner| inner.len() + 2 == tokens.len())
}

pub(super) fn is_query(tokens: &[Token]) -> bool {
    tokens.first().is_some_and(|it| it.is_word("SELECT") || it.is_word("WITH"))
}

pub(super) fn name(token: &Token) -> Option<&str> {
    match token {
        Token::Word(name) | Token::Quoted(name) => Some(name),
        _ => None,
    }
}

/// The function whose call begins the tokens.
pub(super) fn called(tokens: &[Token]) -> Option<&str> {
    name(tokens.first()?).filter(|_| tokens.get(1) == Some(&Token::Symbol('(')))
}

fn begins_with_table(tokens: &[Token], wanted: &TableName) -> bool {
    matches!(tokens, [database, Token::Symbol('.'), table, ..]
        if name(database) == Some(&wanted.database) && name(table) == Some(&wanted.table))
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: Y-12
    #[test]
    fn a_named_subquery_over_the_source_is_read_once() {
        let source = TableName { database: "d".into(), table: "t".into() };
        let depth = |rest: &str| {
            let tokens =
                crate::sql::parse::tokenize(&format!("WITH e AS (SELECT v FROM d.t) {rest}")).unwrap();
            Select::chain(&tokens, &source).map(|chain| chain.len())
        };
        assert_eq!(depth("SELECT e.v, u.e FROM e INNER JOIN d.u ON e.v = u.e"), Ok(2));
        assert_eq!(depth("SELECT v FROM e WHERE v IN (SELECT v + 1 FROM e)"), Err(READS_TWICE.to_owned()));
    }

    // proves: Y-12
    #[test]
    fn only_the_source_is_replaced() {
        let source = TableName { database: "d".into(), table: "t".into() };
        for (view, wanted) in [
            ("AS SELECT 1e-7, 'd.t' FROM d.t", "SELECT 1e-7, 'd.t' FROM (…) AS `t`"),
            ("AS (SELECT d.t.v FROM d.t WHERE d.t.a) COMMENT 'AS'", "SELECT t.v FROM (…) AS `t` WHERE t.a"),
            ("COMMENT 'c' AS SELECT e.v FROM d.`t` AS e, d.t2", "SELECT e.v FROM (…) AS e, d.t2"),
        ] {
            let create = format!("CREATE MATERIALIZED VIEW d.v TO d.r (`v` UInt8) {view}");
            assert_eq!(Query::around(text_of(&create).unwrap(), &source).unwrap().over("…"), wanted);
        }
    }
}
