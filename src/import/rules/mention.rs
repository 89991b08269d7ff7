//! Finds where a definition names objects of its database or a cluster, and writes the new names there.

use super::object::Object;
use publication_protocol::sql::lexer::{Token, spanned};
use publication_protocol::sql::quoting::{identifier, literal};
use std::collections::BTreeSet;
use std::ops::Range;

/// The first argument of each is a cluster.
pub(super) const CLUSTER_FUNCTIONS: [&str; 2] = ["cluster", "clusterAllReplicas"];
/// No name that matters has more tokens between itself and its call.
const LOOK_BACK: usize = 8;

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
    /// It is the whole of `'shop'` or `shop`, and the mention has no name.
    Alone(Range<usize>),
    /// It is somewhere in the query or the condition of a dictionary.
    Query(Range<usize>, String),
    Elsewhere,
}

/// What a text in quotes, or a bare word, stands for.
#[derive(PartialEq, Eq)]
enum Role {
    Cluster,
    Database,
    Object,
    Query,
    Value,
}

type Spanned = (Token, Range<usize>);

impl Role {
    /// Only the keyword or the call before a token tells a name from a value that looks like one.
    fn of(tokens: &[Spanned], index: usize) -> Self {
        let is_dot =
            |at: Option<usize>| at.and_then(|at| tokens.get(at)).is_some_and(|it| it.0 == Token::Symbol('.'));
        let is_call = tokens.get(index + 1).is_some_and(|it| it.0 == Token::Symbol('('));
        if is_dot(index.checked_sub(1)) || is_dot(Some(index + 1)) || is_call {
            return Self::Value;
        }
        let before = &tokens[index.saturating_sub(LOOK_BACK)..index];
        let (word, position) = match (before, before.iter().rposition(|it| it.0 == Token::Symbol('('))) {
            ([.., (Token::Word(keyword), _)], _) => (keyword, None),
            (_, Some(bracket @ 1..)) => match (&before[bracket - 1].0, &before[bracket..]) {
                (Token::Word(call), passed) if passed.iter().all(|it| it.0 != Token::Symbol(')')) => {
                    (call, Some(passed.iter().filter(|it| it.0 == Token::Symbol(',')).count()))
                }
                _ => return Self::Value,
            },
            _ => return Self::Value,
        };
        let is_dictionary = matches!(tokens.get(1), Some((Token::Word(kind), _)) if kind == "DICTIONARY");
        let is_last = tokens.get(index + 1).is_some_and(|it| it.0 == Token::Symbol(')'));
        match (word.to_ascii_lowercase().as_str(), position) {
            ("distributed" | "cluster" | "clusterallreplicas", Some(0)) => Self::Cluster,
            ("cluster" | "clusterallreplicas", Some(1)) if is_last => Self::Object,
            ("db", None) | ("merge" | "buffer", Some(0)) => Self::Database,
            ("distributed" | "cluster" | "clusterallreplicas", Some(1)) => Self::Database,
            ("table", None) | ("buffer", Some(1)) => Self::Object,
            ("distributed" | "cluster" | "clusterallreplicas", Some(2)) => Self::Object,
            (call, Some(0)) if call.starts_with("dict") || call.starts_with("joinget") => Self::Object,
            ("query" | "invalidate_query" | "where", None) if is_dictionary => Self::Query,
            _ => Self::Value,
        }
    }
}

fn word_or_text(token: &Token) -> Option<&String> {
    match token {
        Token::Word(text) | Token::Quoted(text) | Token::Text(text) => Some(text),
        _ => None,
    }
}

pub(super) fn mentions(text: &str, database: &str) -> Vec<Mention> {
    let (tokens, mut found) = (spanned(text), Vec::new());
    for (index, (token, at)) in tokens.iter().enumerate() {
        let mut add = |name: &str, database| found.push(Mention { name: name.to_owned(), database });
        let Some(text) = word_or_text(token) else { continue };
        let is_text = matches!(token, Token::Text(_));
        match (Role::of(&tokens, index), &tokens[index + 1..]) {
            (_, [(Token::Symbol('.'), _), (Token::Word(name) | Token::Quoted(name), _), ..])
                if text == database && !is_text =>
            {
                add(name, Written::Name(at.clone()));
            }
            (Role::Database, _) if text == database => add("", Written::Alone(at.clone())),
            (Role::Object, _) => match text.strip_prefix(database).and_then(|it| it.strip_prefix('.')) {
                Some(name) => add(name, Written::InText(at.clone())),
                None => add(text, Written::Elsewhere),
            },
            (Role::Query, _) if is_text => {
                mentions(text, database).iter().for_each(|it| add(&it.name, Written::Elsewhere));
                add("", Written::Query(at.clone(), text.clone()));
            }
            _ => {}
        }
    }
    found
}

/// Whether the definition of an object of another database names one of these objects of this one.
pub(in crate::import) fn names_any_of(text: &str, database: &str, names: &BTreeSet<&str>) -> bool {
    let found = mentions(text, database);
    let has_database = found.iter().any(|it| matches!(it.database, Written::Alone(_) | Written::Query(..)));
    found.iter().any(|it| {
        names.contains(it.name.as_str()) && (has_database || !matches!(it.database, Written::Elsewhere))
    })
}

/// Gives each cluster that a Distributed table or a table function names, as it is written, with its place.
pub(in crate::import) fn clusters(text: &str) -> Vec<(String, Range<usize>)> {
    let tokens = spanned(text);
    let named = tokens.iter().enumerate().filter(|(index, _)| Role::of(&tokens, *index) == Role::Cluster);
    named.filter_map(|(_, (token, at))| Some((word_or_text(token)?.clone(), at.clone()))).collect()
}

/// Gives a definition with the cluster `new` in place of each of the `old` ones.
pub(super) fn on_cluster(text: &str, old: &BTreeSet<String>, new: &str) -> String {
    let mut text = text.to_owned();
    for (_, at) in clusters(&text).into_iter().rev().filter(|(name, _)| old.contains(name)) {
        text.replace_range(at, &literal(new));
    }
    text
}

/// Gives a part of a definition with the new database in place of the old one, which has `all`.
pub(super) fn moved(text: &str, old: &str, new: &str, all: &[Object]) -> String {
    let mut text = text.to_owned();
    if old == new {
        return text;
    }
    for Mention { name, database } in mentions(&text, old).into_iter().rev() {
        let is_known = || all.iter().any(|it| it.name == name);
        match database {
            Written::Name(at) if is_known() => text.replace_range(at, &identifier(new)),
            Written::InText(at) if is_known() => text.replace_range(at, &literal(&format!("{new}.{name}"))),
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
                r"CREATE DICTIONARY x CLICKHOUSE(QUERY 'SELECT * FROM d.t WHERE a = \'d\'')",
                r"CREATE DICTIONARY x CLICKHOUSE(QUERY 'SELECT * FROM `new`.t WHERE a = \'d\'')",
            ),
            (
                "CREATE DICTIONARY x CLICKHOUSE(DB d TABLE t WHERE 'a IN d.v')",
                "CREATE DICTIONARY x CLICKHOUSE(DB 'new' TABLE t WHERE 'a IN `new`.v')",
            ),
            (
                "SELECT f(d, d) FROM merge(d, 'd'), cluster(d, d, t), cluster(c, 'd.t') WHERE 'd.t' = a",
                "SELECT f(d, d) FROM merge('new', 'd'), cluster(d, 'new', t), cluster(c, 'new.t') WHERE 'd.t' = a",
            ),
        ] {
            assert_eq!(moved(text, "d", "new", &all), expected);
        }
    }
}
