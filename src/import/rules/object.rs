//! A table, view or dictionary of a database: what an import does with it, and which others it needs.

use super::mention::mentions;
use crate::diff::{Listed, Storage, has_outer, split};
use publication_protocol::sql::engine::Engine;
use publication_protocol::sql::lexer::{Token, has_name, outer_parts, spanned};
use publication_protocol::sql::walk::parenthesised;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::ops::Deref;

/// These engines store nothing, and reach only tables of their own server.
const PASSIVE: [&str; 6] = ["View", "MaterializedView", "Null", "Merge", "Buffer", "Dictionary"];
/// These table functions reach nothing outside of the server.
const LOCAL_FUNCTIONS: [&str; 14] = [
    "numbers",
    "numbers_mt",
    "zeros",
    "zeros_mt",
    "values",
    "view",
    "viewIfPermitted",
    "merge",
    "dictionary",
    "null",
    "format",
    "generateRandom",
    "generateSeries",
    "generate_series",
];
const HIDDEN: &str = "'[HIDDEN]'";

/// A row of `system.tables`.
#[derive(Debug, Clone, Default, Deserialize)]
pub(in crate::import) struct Object {
    #[serde(flatten)]
    pub listed: Listed,
    pub primary_key: String,
    pub sampling_key: String,
    pub storage_policy: String,
    pub stored_rows: u64,
    pub stored_bytes: u64,
    /// These materialized views of the same database read it.
    pub readers: Vec<String>,
    /// These are the databases and names of all materialized views that read it.
    pub all_readers: Vec<(String, String)>,
    /// It is the operator's control table, or a table of requests.
    pub is_ours: bool,
    /// It is a candidate or an old table.
    #[serde(skip)]
    pub is_beside_target: bool,
    /// `system.tables` does not list it, so only its name, its engine and its definition are known.
    #[serde(skip)]
    pub is_detached: bool,
}

impl Deref for Object {
    type Target = Listed;

    fn deref(&self) -> &Listed {
        &self.listed
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::import) enum Kind {
    MergeTree,
    /// It stores rows, or may, and they are not copied.
    Stored,
    /// It is created empty, and does nothing by itself.
    Passive,
    /// It is never created, for this reason.
    Active(&'static str),
}

impl Object {
    pub(in crate::import) const FIELDS: &str = "primary_key, sampling_key, storage_policy, ifNull(total_rows, 0) AS stored_rows, \
        ifNull(total_bytes, 0) AS stored_bytes, arrayFilter((reader, its) -> its = database, dependencies_table, dependencies_database) AS readers, \
        arrayZip(dependencies_database, dependencies_table) AS all_readers, \
        toBool(match(engine_full, '^KeeperMap\\\\(\\'/publication(_requests|_selftest)?/')) AS is_ours";

    pub(in crate::import) fn detached(name: String, create_table_query: String) -> Self {
        let create = &create_table_query;
        let words = Vec::from_iter(outer_parts(create).into_iter().map(|it| &create[it]));
        let engine = match words.get(1).copied() {
            Some("MATERIALIZED") => "MaterializedView",
            Some("VIEW") => "View",
            Some("DICTIONARY") => "Dictionary",
            _ => words.windows(3).find(|it| it[..2] == ["ENGINE", "="]).map_or("", |it| it[2]),
        };
        let listed = Listed { name, engine: engine.to_owned(), create_table_query, ..Listed::default() };
        Self { listed, is_detached: true, ..Self::default() }
    }

    /// `all` is its database, and `table_functions` are those that its server has.
    pub(in crate::import) fn kind(&self, all: &[Self], table_functions: &BTreeSet<String>) -> Kind {
        let tokens = self.tokens();
        let is_outside = |pair: &[Token]| {
            matches!(pair, [Token::Word(name), Token::Symbol('(')]
                if table_functions.contains(name) && !LOCAL_FUNCTIONS.contains(&name.as_str()))
        };
        let has_inner_table = self.is_materialized_view() && self.leads_to().is_none();
        let feeds = |it: &Self| {
            it.readers.contains(&self.name) || (it.is_detached && has_name(&self.as_select, &it.name))
        };
        match Storage::of(&self.engine) {
            Storage::MergeTree => Kind::MergeTree,
            Storage::OtherEngine | Storage::Keeper => Kind::Stored,
            Storage::Queue => Kind::Active("it would start to consume its queue"),
            _ if has_inner_table && (!self.is_refreshed() || self.header_has("APPEND")) => Kind::Stored,
            _ if self.is_refreshed() => Kind::Active("it would start to refresh"),
            _ if self.has_secret() => Kind::Active("its definition has a secret, which the source hides"),
            _ if !PASSIVE.contains(&self.engine.as_str())
                || tokens.windows(2).any(is_outside)
                || self.reads_outside(&tokens) =>
            {
                Kind::Active("it points outside of its server")
            }
            _ if tokens
                .windows(2)
                .any(|it| it[0] == Token::Symbol('(') && it[1] == Token::Word("REGEXP".to_owned())) =>
            {
                Kind::Active("it finds its databases by a pattern")
            }
            _ if self.is_detached => Kind::Active("it is detached on the source"),
            _ if self.is_materialized_view() && !all.iter().any(feeds) => {
                Kind::Active("the table that feeds it is not in this database")
            }
            _ => Kind::Passive,
        }
    }

    /// Gives the tokens of its definition, and after them those of a dictionary's query.
    fn tokens(&self) -> Vec<Token> {
        let of = |text: &str| Vec::from_iter(spanned(text).into_iter().map(|(token, _)| token));
        [of(&self.create_table_query), of(&self.dictionary_query().unwrap_or_default())].concat()
    }

    pub(in crate::import) fn dictionary_query(&self) -> Option<String> {
        spanned(&self.create_table_query).windows(2).find_map(|pair| match pair {
            [(Token::Word(word), _), (Token::Text(query), _)] if word == "QUERY" => Some(query.clone()),
            _ => None,
        })
    }

    /// Whether both are one object with one definition. A setting, such as the one that stops inserts, is no difference.
    pub(in crate::import) fn is_like(&self, other: &Self) -> bool {
        let [own, other] = [self, other]
            .map(|it| (&it.uuid, split(&it.create_table_query, |word| word == "SETTINGS")[0].trim_end()));
        own == other
    }

    pub(in crate::import) fn is_merge_tree(&self) -> bool {
        Storage::of(&self.engine) == Storage::MergeTree
    }

    pub(in crate::import) fn parsed_engine(&self) -> Engine {
        Engine::parse(&self.engine_full)
    }

    pub(in crate::import) fn has_secret(&self) -> bool {
        self.create_table_query.contains(HIDDEN)
    }

    pub(in crate::import) fn is_refreshed(&self) -> bool {
        self.is_materialized_view() && self.header_has("REFRESH")
    }

    /// Whether the keyword stands between a view's name and its columns.
    fn header_has(&self, keyword: &str) -> bool {
        let create = &self.create_table_query;
        let tokens = spanned(create).into_iter().take_while(|(token, _)| *token != Token::Symbol('('));
        let tokens = Vec::from_iter(tokens.map(|(_, at)| &create[at]));
        tokens.windows(3).any(|it| it[1] == keyword && it[0] != "." && it[2] != ".")
    }

    /// Whether it is a dictionary whose source is anything but a table of its own server.
    fn reads_outside(&self, tokens: &[Token]) -> bool {
        let is = |token: &Token, words: &[&str]| matches!(token, Token::Word(it) if words.iter().any(|word| word.eq_ignore_ascii_case(it)));
        let source = tokens.windows(2).position(|it| is(&it[0], &["SOURCE"]) && it[1] == Token::Symbol('('));
        let Some(source) = source.filter(|_| self.create_table_query.starts_with("CREATE DICTIONARY")) else {
            return false;
        };
        let mut source = parenthesised(&tokens[source + 1..]).unwrap_or_default().iter();
        !source.next().is_some_and(|it| is(it, &["CLICKHOUSE", "NULL"]))
            || source.any(|it| is(it, &["HOST", "PORT", "NAME"]))
    }

    /// Whether its TTL aggregates rows, so that two copies differ until both have merged.
    pub(in crate::import) fn has_grouping_ttl(&self) -> bool {
        has_outer(&self.engine_full, &["GROUP"])
    }

    /// Whether it has its keys as arguments of the engine, as in `MergeTree(day, id, 8192)`.
    pub(in crate::import) fn has_deprecated_syntax(&self) -> bool {
        !has_outer(&self.engine_full, &["ORDER", "PRIMARY"])
    }

    /// Gives the other objects of its database that its definition names.
    pub(in crate::import) fn needs<'a>(&self, database: &str, all: &'a [Self]) -> Vec<&'a Self> {
        self.named_in(&self.create_table_query, database, all)
    }

    /// Gives the other objects of its database that a part of its definition names.
    pub(in crate::import) fn named_in<'a>(
        &self,
        text: &str,
        database: &str,
        all: &'a [Self],
    ) -> Vec<&'a Self> {
        let named = BTreeSet::from_iter(mentions(text, database).into_iter().map(|it| it.name));
        all.iter().filter(|it| it.name != self.name && named.contains(&it.name)).collect()
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in crate::import::rules) fn object(name: &str, engine_full: &str, create: &str) -> Object {
        let listed = Listed {
            name: name.to_owned(),
            engine: Engine::parse(engine_full).name,
            engine_full: engine_full.to_owned(),
            create_table_query: create.to_owned(),
            ..Listed::default()
        };
        Object { listed, ..Object::default() }
    }

    #[test]
    fn an_unknown_engine_may_store_rows() {
        let kind = |engine| object("t", engine, "").kind(&[], &BTreeSet::new());
        assert_eq!(["TimeSeries", "IcebergLocal", "OfTheFuture"].map(kind), [Kind::Stored; 3]);
        assert!(matches!(kind("IcebergS3"), Kind::Active(_)));
    }

    #[test]
    fn nothing_that_works_by_itself_or_points_outside_is_passive() {
        let all = [Object { readers: vec!["v".to_owned()], ..Object::default() }];
        let functions = BTreeSet::from(["url", "numbers"].map(str::to_owned));
        let dictionary = |source: &str| {
            format!("CREATE DICTIONARY d.v (`source` UInt8) PRIMARY KEY id SOURCE({source}) LAYOUT(FLAT())")
        };
        for (engine, create, is_passive) in [
            ("View", "CREATE VIEW d.v (`url` String) AS SELECT url FROM numbers(1)".to_owned(), true),
            ("View", "CREATE VIEW d.v (`a` String) AS SELECT a FROM d.t, url('http://x')".to_owned(), false),
            (
                "MaterializedView",
                "CREATE MATERIALIZED VIEW d.v TO d.REFRESH (`a` String) AS SELECT 1".to_owned(),
                true,
            ),
            (
                "MaterializedView",
                "CREATE MATERIALIZED VIEW d.v REFRESH EVERY 1 DAY TO d.t (`a` String) AS SELECT 1".to_owned(),
                false,
            ),
            ("Dictionary", dictionary("CLICKHOUSE(TABLE 'host' DB 'd')"), true),
            ("Dictionary", dictionary("CLICKHOUSE(HOST 'old' TABLE 't')"), false),
            ("Dictionary", dictionary("CLICKHOUSE(TABLE 't' USER 'u' PASSWORD '[HIDDEN]')"), false),
            ("Dictionary", dictionary("CLICKHOUSE(DB currentDatabase() HOST 'old' TABLE 't')"), false),
            ("Dictionary", dictionary("HTTP(URL 'http://x')"), false),
            ("Merge", "CREATE TABLE d.v (`a` UInt8) ENGINE = Merge(REGEXP('^d$'), '^t$')".to_owned(), false),
            ("Distributed('old', 'd', 't')", String::new(), false),
        ] {
            assert_eq!(
                object("v", engine, &create).kind(&all, &functions) == Kind::Passive,
                is_passive,
                "{create}"
            );
        }
    }
}
