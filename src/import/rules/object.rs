//! A table, view or dictionary of a database: what an import does with it, and which others it needs.

use super::mention::{CLUSTER_FUNCTIONS, clusters, mentions};
use publication_protocol::sql::engine::{Engine, EngineName};
use publication_protocol::sql::lexer::{Token, outer_parts, spanned};
use publication_protocol::sql::outer::{has_outer, split};
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::table::class::EngineClass;
use publication_protocol::sql::table::listed::ListedTable;
use publication_protocol::sql::table::ttl::Ttl;
use publication_protocol::sql::table::view::{inner_names, tables_read};
use publication_protocol::sql::walk::parenthesised;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::ops::Deref;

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
#[serde(default)]
pub(in crate::import) struct Object {
    #[serde(flatten)]
    pub listed: ListedTable,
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
    type Target = ListedTable;

    fn deref(&self) -> &ListedTable {
        &self.listed
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::import) enum Kind {
    /// Its rows, or those of its inner table, are copied.
    Copied,
    /// It stores rows, or may, and they are not copied.
    Stored,
    /// It is created empty.
    Passive,
    /// It is never created, for this reason.
    Active(&'static str),
}

/// What decides whether a definition stays inside its cluster.
#[derive(Debug, Default)]
pub(in crate::import) struct Surroundings {
    pub table_functions: BTreeSet<String>,
    /// These names, as definitions write them, stand for the cluster that has the database.
    pub own_clusters: BTreeSet<String>,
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
        let listed =
            ListedTable { name, engine: engine.to_owned(), create_table_query, ..ListedTable::default() };
        Self { listed, is_detached: true, ..Self::default() }
    }

    /// `all` is its database.
    pub(in crate::import) fn kind(&self, all: &[Self], surroundings: &Surroundings) -> Kind {
        let store = self.store(all);
        let is_replaced = self.refreshable().is_some_and(|it| !it.appends);
        let lacks_inner_table = self.has_inner_table() && store.name == self.name;
        match store.engine.class() {
            class if class.is_queue() => Kind::Active("it would start to consume its queue"),
            EngineClass::MergeTree | EngineClass::Log if !is_replaced => Kind::Copied,
            class if !is_replaced && (class.may_store_rows() || lacks_inner_table) => Kind::Stored,
            _ => self.obstacle(surroundings).map_or(Kind::Passive, Kind::Active),
        }
    }

    /// Says why this view, dictionary or table without rows is never created.
    pub(super) fn obstacle(&self, surroundings: &Surroundings) -> Option<&'static str> {
        use EngineClass::{Buffer, Dictionary, Distributed, MaterializedView, Merge, Null, View};
        let stays_inside = matches!(
            self.engine.class(),
            View | MaterializedView | Null | Merge | Buffer | Dictionary | Distributed
        );
        let tokens = self.tokens();
        let is_outside = |call: &[Token]| match call {
            [Token::Word(name), Token::Symbol('('), first] if CLUSTER_FUNCTIONS.contains(&name.as_str()) => {
                !matches!(first, Token::Word(it) | Token::Quoted(it) | Token::Text(it) if surroundings.own_clusters.contains(it))
            }
            [Token::Word(name), Token::Symbol('('), _] => {
                surroundings.table_functions.contains(name) && !LOCAL_FUNCTIONS.contains(&name.as_str())
            }
            _ => false,
        };
        let spans_other_cluster = self.engine.is_distributed()
            && !clusters(&self.engine_full)
                .first()
                .is_some_and(|(name, _)| surroundings.own_clusters.contains(name));
        let has_pattern = |pair: &[Token]| pair == [Token::Symbol('('), Token::Word("REGEXP".to_owned())];
        if self.has_secret() {
            Some("its definition has a secret, which the source hides")
        } else if self.is_detached {
            Some("it is detached on the source")
        } else if !stays_inside
            || spans_other_cluster
            || tokens.windows(3).any(is_outside)
            || self.reads_outside(&tokens)
        {
            Some("it points outside of its cluster")
        } else {
            tokens.windows(2).any(has_pattern).then_some("it finds its databases by a pattern")
        }
    }

    pub(in crate::import) fn has_inner_table(&self) -> bool {
        self.is_materialized_view() && self.destination().is_none()
    }

    /// Gives the inner table of a view without TO, and any other object itself. `all` is its database on the same server.
    pub(in crate::import) fn store<'a>(&'a self, all: &'a [Self]) -> &'a Self {
        if !self.is_materialized_view() {
            return self;
        }
        let names = inner_names(&self.name, &self.uuid);
        all.iter().find(|it| names.contains(&it.name)).unwrap_or(self)
    }

    /// Whether `diff` compares it with the rest of its database, which is `all`.
    pub(in crate::import) fn is_compared(&self, all: &[Self]) -> bool {
        !self.is_internal() && !self.is_detached && self.store(all).engine.class().may_store_rows()
    }

    /// A refresh fills a temporary inner table.
    pub(in crate::import) fn is_internal(&self) -> bool {
        self.is_ours
            || self.name.starts_with(".inner")
            || self.name.starts_with(".tmp")
            || self.is_beside_target
    }

    /// A TinyLog table does not count its rows.
    pub(in crate::import) fn has_rows(&self) -> bool {
        self.stored_rows > 0 || (self.is_log() && self.stored_bytes > 0)
    }

    pub(in crate::import) fn is_log(&self) -> bool {
        self.engine.class() == EngineClass::Log
    }

    /// Gives the tables that a view reads or writes, in any database.
    pub(in crate::import) fn tables_used(&self) -> Vec<TableName> {
        let written = self.destination().filter(|_| self.is_materialized_view());
        tables_read(&self.as_select).into_iter().chain(written).collect()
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

    /// Gives its definition without the settings, of which one may be changed to stop inserts.
    pub(in crate::import) fn without_settings(&self) -> &str {
        split(&self.create_table_query, |word| word == "SETTINGS")[0].trim_end()
    }

    pub(in crate::import) fn is_merge_tree(&self) -> bool {
        self.engine.is_merge_tree()
    }

    pub(in crate::import) fn parsed_engine(&self) -> Engine {
        Engine::parse(&self.engine_full)
    }

    pub(in crate::import) fn has_secret(&self) -> bool {
        self.create_table_query.contains(HIDDEN)
    }

    pub(in crate::import) fn is_refreshed(&self) -> bool {
        self.refreshable().is_some()
    }

    /// Whether it is a refreshable view that adds to its table.
    pub(in crate::import) fn appends(&self) -> bool {
        self.refreshable().is_some_and(|it| it.appends)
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
        Ttl::all_in(&self.create_table_query).iter().any(Ttl::groups)
    }

    /// Whether it has its keys as arguments of the engine, as in `MergeTree(day, id, 8192)`.
    pub(in crate::import) fn has_deprecated_syntax(&self) -> bool {
        self.is_merge_tree() && !has_outer(&self.engine_full, &["ORDER", "PRIMARY"])
    }

    /// Gives the other objects of its database that its definition names.
    pub(in crate::import) fn needs<'a>(&self, database: &str, all: &'a [Self]) -> Vec<&'a Self> {
        self.named_in(&self.create_table_query, database, all)
    }

    /// Gives all that it needs, also through other objects.
    pub(in crate::import) fn needs_in_the_end<'a>(&self, database: &str, all: &'a [Self]) -> Vec<&'a Self> {
        let (mut waiting, mut found) = (self.needs(database, all), Vec::<&Self>::new());
        while let Some(object) = waiting.pop() {
            if found.iter().all(|it| it.name != object.name) {
                found.push(object);
                waiting.extend(object.needs(database, all));
            }
        }
        found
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
        let listed = ListedTable {
            name: name.to_owned(),
            engine: Engine::parse(engine_full).name,
            engine_full: engine_full.to_owned(),
            create_table_query: create.to_owned(),
            ..ListedTable::default()
        };
        Object { listed, ..Object::default() }
    }

    #[test]
    fn an_unknown_engine_may_store_rows() {
        let kind = |engine| object("t", engine, "").kind(&[], &Surroundings::default());
        assert_eq!(["TimeSeries", "IcebergLocal", "OfTheFuture"].map(kind), [Kind::Stored; 3]);
        assert!(matches!(kind("IcebergS3"), Kind::Active(_)));
    }

    #[test]
    fn nothing_that_points_outside_is_passive() {
        let surroundings = Surroundings {
            table_functions: BTreeSet::from(["url", "numbers", "cluster"].map(str::to_owned)),
            own_clusters: BTreeSet::from(["{cluster}".to_owned()]),
        };
        let dictionary = |source: &str| {
            format!("CREATE DICTIONARY d.v (`source` UInt8) PRIMARY KEY id SOURCE({source}) LAYOUT(FLAT())")
        };
        for (engine, create, is_passive) in [
            ("View", "CREATE VIEW d.v (`url` String) AS SELECT url FROM numbers(1)".to_owned(), true),
            ("View", "CREATE VIEW d.v (`a` String) AS SELECT a FROM d.t, url('http://x')".to_owned(), false),
            (
                "View",
                "CREATE VIEW d.v (`a` String) AS SELECT a FROM cluster('{cluster}', d.t)".to_owned(),
                true,
            ),
            ("View", "CREATE VIEW d.v (`a` String) AS SELECT a FROM cluster(other, d.t)".to_owned(), false),
            ("Distributed('{cluster}', 'd', 't')", String::new(), true),
            ("Dictionary", dictionary("CLICKHOUSE(TABLE 'host' DB 'd')"), true),
            ("Dictionary", dictionary("CLICKHOUSE(HOST 'old' TABLE 't')"), false),
            ("Dictionary", dictionary("CLICKHOUSE(TABLE 't' USER 'u' PASSWORD '[HIDDEN]')"), false),
            ("Dictionary", dictionary("CLICKHOUSE(DB currentDatabase() HOST 'old' TABLE 't')"), false),
            ("Dictionary", dictionary("HTTP(URL 'http://x')"), false),
            ("Merge", "CREATE TABLE d.v (`a` UInt8) ENGINE = Merge(REGEXP('^d$'), '^t$')".to_owned(), false),
            ("Distributed('old', 'd', 't')", String::new(), false),
        ] {
            assert_eq!(
                object("v", engine, &create).kind(&[], &surroundings) == Kind::Passive,
                is_passive,
                "{create}"
            );
        }
    }
}
