//! Reads the query of a materialized view, as the server prints it: with keywords in upper case, and each table with its database
//! (Y-12).

use crate::sql::lexer::spanned;
use crate::sql::parse::{TableName, Token, begins_with_table, tokenize};
use crate::sql::quoting::identifier;
use crate::sql::walk::{find, inside, name};
use std::collections::BTreeSet;

/// The table functions that a view's query may use. Any other could reach beyond the databases that the `rebuildUser` may read.
const TABLE_FUNCTIONS: [&str; 3] = ["numbers", "values", "dictionary"];

/// A view's query, cut at each place where it reads its source table, so that a subquery can be put there. In a materialized view, each
/// such read sees only the inserted rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Query(Vec<String>);

impl Query {
    pub(crate) fn around(text: &str, source: &TableName) -> Self {
        let (tokens, spans): (Vec<_>, Vec<_>) = spanned(text).into_iter().unzip();
        let mut pieces = Vec::new();
        let mut written = String::new();
        let mut copied_to = 0;
        for at in (0..tokens.len()).filter(|at| begins_with_table(&tokens[*at..], source)) {
            written += &text[copied_to..spans[at].start];
            // Shorten `db.table.column` to `table.column`, because the subquery that replaces the table has no database.
            if tokens.get(at + 3) == Some(&Token::Symbol('.')) {
                copied_to = spans[at + 2].start;
                continue;
            }
            pieces.push(std::mem::take(&mut written));
            if !tokens.get(at + 3).is_some_and(|it| it.is_word("AS")) {
                written = format!(" AS {}", identifier(&source.table));
            }
            copied_to = spans[at + 2].end;
        }
        pieces.push(written + &text[copied_to..]);
        Self(pieces)
    }

    /// Gives the query with the subquery `rows` in place of its source table.
    pub fn over(&self, rows: &str) -> String {
        self.0.join(&format!("({rows})"))
    }

    /// The same query with the subquery `rows` in place of a table that it joins.
    #[must_use]
    pub fn joining(&self, table: &TableName, rows: &str) -> Self {
        Self(self.0.iter().map(|piece| Self::around(piece, table).over(rows)).collect())
    }
}

/// The SELECT in the CREATE of a view.
pub(crate) fn text_of(create_query: &str) -> Option<&str> {
    let (tokens, spans): (Vec<_>, Vec<_>) = spanned(create_query).into_iter().unzip();
    let first = find(&tokens, "AS")? + 1;
    let end = first + find(&tokens[first..], "COMMENT").unwrap_or(tokens.len() - first);
    let brackets = usize::from(inside(&tokens[first..end]).is_some());
    create_query.get(spans.get(first + brackets)?.start..spans.get(end - 1 - brackets)?.end)
}

/// Says why a backfill must not run this view's query, or gives `None` if it may.
pub(crate) fn objection(tokens: &[Token], target: &TableName) -> Option<String> {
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

/// Gives everything in the text that could name a table: `database.table`, or two adjacent strings among an engine's arguments.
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

pub(crate) fn is_query(tokens: &[Token]) -> bool {
    tokens.first().is_some_and(|it| it.is_word("SELECT") || it.is_word("WITH"))
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: Y-12
    #[test]
    fn only_the_source_is_replaced() {
        let source = TableName { database: "d".into(), table: "t".into() };
        for (view, wanted) in [
            ("AS SELECT 1e-7, 'd.t' FROM d.t", "SELECT 1e-7, 'd.t' FROM (…) AS `t`"),
            ("AS (SELECT d.t.v FROM d.t WHERE d.t.a) COMMENT 'AS'", "SELECT t.v FROM (…) AS `t` WHERE t.a"),
            ("AS SELECT a.v FROM d.t AS a, d.t AS b", "SELECT a.v FROM (…) AS a, (…) AS b"),
            ("COMMENT 'c' AS SELECT e.v FROM d.`t` AS e, d.t2", "SELECT e.v FROM (…) AS e, d.t2"),
        ] {
            let create = format!("CREATE MATERIALIZED VIEW d.v TO d.r (`v` UInt8) {view}");
            assert_eq!(Query::around(text_of(&create).unwrap(), &source).over("…"), wanted);
        }
    }
}
