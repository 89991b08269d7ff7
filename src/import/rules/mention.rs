//! Finds where a definition names objects of its database, and writes another database there.

use super::object::Object;
use publication_protocol::sql::lexer::{Token, spanned};
use publication_protocol::sql::quoting::{identifier, literal};
use std::ops::Range;

/// A place in a definition that may name an object of its database.
pub(super) struct Mention {
    pub name: String,
    pub database: Written,
}

/// Where the database's name stands in a mention.
pub(super) enum Written {
    /// It is the first part of `shop.events`.
    Name(Range<usize>),
    /// It is part of the text `'shop.events'`.
    InText(Range<usize>),
    /// It is the whole text `'shop'`, and the mention has no name.
    Alone(Range<usize>),
    /// It is somewhere in the query of a dictionary.
    Query(Range<usize>, String),
    Elsewhere,
}

/// What a text in quotes stands for.
enum Role {
    Database,
    Object,
    Query,
    Value,
}

impl Role {
    /// Only the keyword or the call before a text tells a name from a value that looks like one.
    fn after(before: &[(Token, Range<usize>)]) -> Self {
        let is_argument = |token: &Token| matches!(token, Token::Text(_) | Token::Symbol(','));
        let passed = before.iter().rev().take_while(|it| is_argument(&it.0)).count();
        let (word, position) = match &before[..before.len() - passed] {
            [.., (Token::Word(call), _), (Token::Symbol('('), _)] => (call, Some(passed / 2)),
            [.., (Token::Word(keyword), _)] if passed == 0 => (keyword, None),
            _ => return Self::Value,
        };
        match (word.to_ascii_lowercase().as_str(), position) {
            ("db", None) | ("merge" | "buffer", Some(0)) | ("distributed", Some(1)) => Self::Database,
            ("table", None) | ("buffer", Some(1)) | ("distributed", Some(2)) => Self::Object,
            (call, Some(0)) if call.starts_with("dict") || call.starts_with("joinget") => Self::Object,
            ("query" | "invalidate_query", None) => Self::Query,
            _ => Self::Value,
        }
    }
}

pub(super) fn mentions(text: &str, database: &str) -> Vec<Mention> {
    let (tokens, mut found) = (spanned(text), Vec::new());
    for (index, (token, at)) in tokens.iter().enumerate() {
        let mut add = |name: &str, database| found.push(Mention { name: name.to_owned(), database });
        match (token, &tokens[index + 1..]) {
            (
                Token::Word(own) | Token::Quoted(own),
                [(Token::Symbol('.'), _), (Token::Word(name) | Token::Quoted(name), _), ..],
            ) if own == database => add(name, Written::Name(at.clone())),
            (Token::Text(text), _) => match Role::after(&tokens[..index]) {
                Role::Database if text == database => add("", Written::Alone(at.clone())),
                Role::Object => match text.strip_prefix(database).and_then(|it| it.strip_prefix('.')) {
                    Some(name) => add(name, Written::InText(at.clone())),
                    None => add(text, Written::Elsewhere),
                },
                Role::Query => {
                    mentions(text, database).iter().for_each(|it| add(&it.name, Written::Elsewhere));
                    add("", Written::Query(at.clone(), text.clone()));
                }
                Role::Database | Role::Value => {}
            },
            _ => {}
        }
    }
    found
}

/// Gives a part of a definition with the new database in place of the old one, which has `all`.
pub(super) fn moved(text: &str, old: &str, new: &str, all: &[Object]) -> String {
    let mut text = text.to_owned();
    for Mention { name, database } in mentions(&text, old).into_iter().rev().filter(|_| old != new) {
        let is_known = all.iter().any(|it| it.name == name);
        match database {
            Written::Name(at) if is_known => text.replace_range(at, &identifier(new)),
            Written::InText(at) if is_known => text.replace_range(at, &literal(&format!("{new}.{name}"))),
            Written::Query(at, query) => text.replace_range(at, &literal(&moved(&query, old, new, all))),
            Written::Alone(at) => text.replace_range(at, &literal(new)),
            _ => {}
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::super::object::tests::object;
    use super::*;

    #[test]
    fn another_database_replaces_the_old_one_only_where_it_names_an_object() {
        let all = [object("t", "MergeTree", ""), object("v", "View", "")];
        for (text, expected) in [
            (
                "CREATE VIEW d.v AS SELECT d.a, 'd', dictGet('d.t', 'd.t') FROM d.t AS d WHERE topic = 'd.t'",
                "CREATE VIEW `new`.v AS SELECT d.a, 'd', dictGet('new.t', 'd.t') FROM `new`.t AS d WHERE topic = 'd.t'",
            ),
            ("SELECT 'd' FROM merge('d', 'd')", "SELECT 'd' FROM merge('new', 'd')"),
            (
                "(a String DEFAULT 'd') ENGINE = Buffer('d', 'd', 1)",
                "(a String DEFAULT 'd') ENGINE = Buffer('new', 'd', 1)",
            ),
            ("Distributed('d', 'd', 't')", "Distributed('d', 'new', 't')"),
            ("CLICKHOUSE(DB 'd' TABLE 'd' USER 'd')", "CLICKHOUSE(DB 'new' TABLE 'd' USER 'd')"),
            (
                r"CLICKHOUSE(QUERY 'SELECT * FROM d.t WHERE a = \'d\'')",
                r"CLICKHOUSE(QUERY 'SELECT * FROM `new`.t WHERE a = \'d\'')",
            ),
        ] {
            assert_eq!(moved(text, "d", "new", &all), expected);
        }
    }
}
