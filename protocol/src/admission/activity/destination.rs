//! Which table a statement writes to. No system table has that as a column.

use super::RunningQuery;
use crate::sql::lexer::lex;
use crate::sql::parse::{TableName, Token};
use crate::sql::table::graph::table_of_call;
use crate::sql::walk::{name_or_text, split_parenthesised};

/// The tables that a running statement adds rows to, or changes rows of.
pub(super) fn of_query(query: &RunningQuery) -> Vec<TableName> {
    let tokens = lex(&query.head);
    let table = |rest: &[Token]| table(rest, &query.database);
    let is = |verb: &str| tokens.first().is_some_and(|token| token.is_word(verb));
    let found = if is("CREATE") || is("REPLACE") {
        // The table is visible, and grows, while CREATE … AS SELECT runs.
        let rest = after(&tokens, &["TABLE"]);
        vec![rest.and_then(|rest| table(strip(rest, &["IF", "NOT", "EXISTS"]).unwrap_or(rest)))]
    } else if is("ALTER") {
        // With `alter_update_mode`, an ALTER … UPDATE is a lightweight update and no mutation.
        let commands: [&[&str]; 4] =
            [&["ATTACH", "PART"], &["ATTACH", "PARTITION"], &["REPLACE", "PARTITION"], &["UPDATE"]];
        let writes = commands.iter().any(|command| after(&tokens, command).is_some());
        let altered = after(&tokens, &["TABLE"]).filter(|_| writes);
        vec![altered.and_then(table), after(&tokens, &["TO", "TABLE"]).and_then(table)]
    } else if let Some(rest) = strip(&tokens, &["UPDATE"]).or(strip(&tokens, &["DELETE", "FROM"])) {
        vec![table(rest)]
    } else {
        let Some(rest) = after(&tokens, &["INSERT", "INTO"]) else { return Vec::new() };
        let rest = strip(rest, &["TABLE"]).unwrap_or(rest);
        vec![if strip(rest, &["FUNCTION"]).is_some() {
            table_of_call(&lex(&query.function))
        } else {
            table(rest)
        }]
    };
    found.into_iter().flatten().collect()
}

/// Whether the statement is an UPDATE, a DELETE or an ALTER of this table's rows.
pub(super) fn changes_rows_of(query: &RunningQuery, table: &TableName) -> bool {
    let is_change = |verb: &Token| ["UPDATE", "DELETE", "ALTER"].iter().any(|word| verb.is_word(word));
    lex(&query.head).first().is_some_and(is_change) && of_query(query).contains(table)
}

/// What follows the table, or the table function, of an INSERT.
pub(crate) fn after_destination(query: &RunningQuery) -> Vec<Token> {
    let tokens = lex(&query.head);
    let rest = after(&tokens, &["INSERT", "INTO"]).unwrap_or_default();
    let rest = match strip(rest, &["TABLE"]).unwrap_or(rest) {
        [keyword, _, call @ ..] if keyword.is_word("FUNCTION") => {
            split_parenthesised(call).map_or(call, |(_, rest)| rest)
        }
        [_, Token::Symbol('.'), _, rest @ ..] | [_, rest @ ..] => rest,
        [] => &[],
    };
    rest.to_vec()
}

/// The table of an ALTER or a TRUNCATE.
pub(crate) fn altered(query: &RunningQuery) -> Option<TableName> {
    let tokens = lex(&query.head);
    let rest = after(&tokens, &["TABLE"]).or(strip(&tokens, &["TRUNCATE"]))?;
    table(strip(rest, &["IF", "EXISTS"]).unwrap_or(rest), &query.database)
}

fn table(tokens: &[Token], current_database: &str) -> Option<TableName> {
    let (database, table) = match tokens {
        [database, Token::Symbol('.'), table, ..] => (name_or_text(database)?, table),
        _ => (current_database, tokens.first()?),
    };
    Some(TableName { database: database.to_owned(), table: name_or_text(table)?.to_owned() })
}

/// What follows these leading keywords.
fn strip<'a>(tokens: &'a [Token], words: &[&str]) -> Option<&'a [Token]> {
    let (start, rest) = tokens.split_at_checked(words.len())?;
    start.iter().zip(words).all(|(token, word)| token.is_word(word)).then_some(rest)
}

/// What follows the first occurrence of these keywords.
fn after<'a>(tokens: &'a [Token], words: &[&str]) -> Option<&'a [Token]> {
    (0..tokens.len()).find_map(|at| strip(&tokens[at..], words))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn query(head: &str) -> RunningQuery {
        RunningQuery { head: head.into(), database: "current".into(), ..RunningQuery::default() }
    }

    #[test]
    fn the_rest_of_an_insert_begins_after_its_table_or_table_function() {
        for (head, rest) in [
            ("INSERT INTO t (a, b) VALUES", "(a, b) VALUES"),
            ("INSERT INTO db.t SELECT a FROM u", "SELECT a FROM u"),
            ("INSERT INTO TABLE db.t FORMAT CSV", "FORMAT CSV"),
            ("INSERT INTO FUNCTION remote(h, db, t) (a) VALUES", "(a) VALUES"),
            ("INSERT INTO TABLE FUNCTION cluster(c, currentDatabase(), t) FORMAT CSV", "FORMAT CSV"),
            ("SELECT a FROM t", ""),
        ] {
            assert_eq!(after_destination(&query(head)), lex(rest), "{head}");
        }
    }

    #[test]
    fn an_alter_or_a_truncate_names_its_table_with_or_without_a_database() {
        for (head, table) in [
            ("ALTER TABLE db.t DROP PARTITION p", Some("db.t")),
            ("ALTER TABLE t MOVE PARTITION p TO TABLE db.u", Some("current.t")),
            ("TRUNCATE TABLE IF EXISTS db.t", Some("db.t")),
            ("TRUNCATE t", Some("current.t")),
            ("ALTER USER u DEFAULT ROLE r", None),
        ] {
            let found = altered(&query(head)).map(|it| format!("{}.{}", it.database, it.table));
            assert_eq!(found.as_deref(), table, "{head}");
        }
    }
}
