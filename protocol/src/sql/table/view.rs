//! Reads the CREATE of a view, as the server prints it: with keywords in upper case, and each table with its database.

use crate::sql::lexer::{Token, lex};
use crate::sql::parse::TableName;
use crate::sql::walk::{find, name, name_or_text, outer, parenthesised};

/// The clauses of a materialized view between its name and its columns or its query.
pub(crate) struct Clauses<'a>(pub(crate) &'a [Token]);

impl<'a> Clauses<'a> {
    /// Gives `None` unless the tokens create a materialized view. They may end before the columns.
    pub(crate) fn of(create: &'a [Token]) -> Option<Self> {
        // The first six tokens are `CREATE MATERIALIZED VIEW db.name`.
        let (start, rest) = create.split_at_checked(6).filter(|(start, _)| start[0].is_word("CREATE"))?;
        let clauses = rest.split(|token| *token == Token::Symbol('(') || token.is_word("AS")).next()?;
        start[1].is_word("MATERIALIZED").then_some(Self(clauses))
    }

    /// What follows a keyword. A word beside a dot is the name of a database or a table.
    pub(crate) fn after(&self, keyword: &str) -> Option<&'a [Token]> {
        let is_dot = |at: Option<usize>| at.and_then(|at| self.0.get(at)) == Some(&Token::Symbol('.'));
        let is_keyword =
            |at: &usize| self.0[*at].is_word(keyword) && !is_dot(at.checked_sub(1)) && !is_dot(Some(at + 1));
        (0..self.0.len()).find(is_keyword).map(|at| &self.0[at + 1..])
    }

    /// There is none if the view has an inner table.
    pub(crate) fn to(&self) -> Option<TableName> {
        qualified(self.after("TO")?)
    }
}

/// The names that the inner table of a materialized view without TO can have.
pub fn inner_names(view: &str, uuid: &str) -> [String; 2] {
    [format!(".inner_id.{uuid}"), format!(".inner.{view}")]
}

/// The table whose inserts trigger a materialized view. That is the leftmost one of its query, which only looks rows up in the others.
/// Gives `None` if the text leaves a doubt.
pub(crate) fn source(create: &str) -> Option<TableName> {
    let tokens = lex(create);
    let mut query = &tokens[find(&tokens, "AS")? + 1..];
    loop {
        let is_subquery = query.first() == Some(&Token::Symbol('('));
        let from = if is_subquery {
            query
        } else {
            &query[outer(query).find(|at| is_before_table(query, *at))? + 1..]
        };
        let has_second_select = outer(query).filter(|at| query[*at].is_word("SELECT")).count() > 1;
        if has_second_select
            || find(query, "UNION").or(find(query, "INTERSECT")).or(find(from, "EXCEPT")).is_some()
        {
            return None;
        }
        let Some(subquery) = parenthesised(from) else {
            // A server may print a database before the name of a subquery of the WITH clause.
            return qualified(from).filter(|found| !declares(&tokens, &found.table));
        };
        query = subquery;
    }
}

/// Whether a WITH clause has a subquery of this name.
pub(crate) fn declares(tokens: &[Token], table: &str) -> bool {
    tokens.windows(3).any(|three| {
        name(&three[0]) == Some(table) && three[1].is_word("AS") && three[2] == Token::Symbol('(')
    })
}

/// Whose rights a materialized view runs with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Security {
    /// It has no `SQL SECURITY`.
    OfWriters,
    OfDefiner(String),
    /// It has `SQL SECURITY NONE`.
    Unchecked,
}

impl Security {
    pub(crate) fn of(create: &str) -> Self {
        let tokens = lex(create);
        let clauses = &tokens[..find(&tokens, "AS").unwrap_or(tokens.len())];
        let after = |keyword: &str, distance: usize| clauses.get(find(clauses, keyword)? + distance);
        match (after("SECURITY", 1), after("DEFINER", 2).and_then(name_or_text)) {
            (Some(kind), _) if kind.is_word("NONE") => Self::Unchecked,
            (_, Some(definer)) => Self::OfDefiner(definer.to_owned()),
            _ => Self::OfWriters,
        }
    }
}

/// The tables that stand after FROM or JOIN in a query.
pub fn tables_read(query: &str) -> Vec<TableName> {
    let tokens = lex(query);
    (0..tokens.len())
        .filter(|at| is_before_table(&tokens, *at))
        .filter_map(|at| qualified(&tokens[at + 1..]))
        .collect()
}

/// A column follows ARRAY JOIN, IS DISTINCT FROM and WITH FILL FROM.
pub(crate) fn is_before_table(tokens: &[Token], at: usize) -> bool {
    let is =
        |token: &Token, words: &[&str]| matches!(token, Token::Word(word) if words.contains(&word.as_str()));
    is(&tokens[at], &["FROM", "JOIN"])
        && !tokens[..at].last().is_some_and(|before| is(before, &["ARRAY", "DISTINCT", "FILL"]))
}

/// The `database.table` with which the tokens begin.
pub(crate) fn qualified(tokens: &[Token]) -> Option<TableName> {
    let [database, Token::Symbol('.'), table, ..] = tokens else { return None };
    Some(TableName { database: name(database)?.to_owned(), table: name(table)?.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: N-10
    #[test]
    fn the_source_is_the_leftmost_table_or_unknown() {
        for (query, wanted) in [
            ("SELECT a FROM d.t AS t LEFT JOIN d.u USING (a)", Some("t")),
            ("SELECT a IS DISTINCT FROM u.a, (SELECT 1 FROM d.u) FROM d.t WHERE a IN (d.u)", Some("t")),
            ("SELECT * EXCEPT b FROM (SELECT * FROM d.t) AS s, d.u", Some("t")),
            ("(SELECT a FROM d.t INNER JOIN d.u USING (a)) COMMENT 'x'", Some("t")),
            ("WITH s AS (SELECT a FROM d.u) SELECT a FROM d.t, s", Some("t")),
            ("WITH s AS (SELECT a FROM d.u) SELECT a FROM s, d.t", None),
            ("WITH s AS (SELECT a FROM d.u) SELECT a FROM d.s", None),
            ("SELECT a FROM d.t UNION ALL SELECT a FROM d.u", None),
            ("SELECT a FROM ((SELECT a FROM d.t) EXCEPT (SELECT a FROM d.u))", None),
            ("SELECT a FROM merge('d', '^t')", None),
        ] {
            let found = source(&format!("CREATE MATERIALIZED VIEW d.v TO d.sums (`a` UInt8) AS {query}"));
            assert_eq!(found.map(|name| name.table).as_deref(), wanted, "{query}");
        }
    }

    #[test]
    fn a_column_is_not_taken_for_a_table() {
        let query =
            "SELECT a IS DISTINCT FROM d.a FROM d.t AS d ARRAY JOIN d.b INNER JOIN other.`u v` USING (a)";
        assert_eq!(Vec::from_iter(tables_read(query).into_iter().map(|name| name.table)), ["t", "u v"]);
    }
}
