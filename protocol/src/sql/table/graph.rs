//! Where each table and view sends the rows that are inserted into it. No system table has that as a column.

use super::class::EngineClass;
use super::view::Clauses;
use crate::sql::lexer::{Token, lex};
use crate::sql::parse::TableName;
use crate::sql::walk::{called, find, name_or_text, split_list};
use std::collections::BTreeSet;

/// The table to which a materialized view, or a table of a [forwarding](EngineClass::FORWARDING) engine, passes its rows.
///
/// Takes a CREATE, which for a view may end before the columns, or only a table's engine clause or table function. An empty database
/// stands for any, because it depends on the connection. A view without TO has no destination.
pub fn destination(definition: &str) -> Option<TableName> {
    let tokens = lex(definition);
    if let Some(view) = Clauses::of(&tokens) {
        return view.to();
    }
    let call = match &tokens[..] {
        [create, table, _, Token::Symbol('.'), _, rest @ ..]
            if create.is_word("CREATE") && table.is_word("TABLE") =>
        {
            rest.get(find(rest, "ENGINE").map(|at| at + 2).or_else(|| Some(find(rest, "AS")? + 1))?..)?
        }
        call => call,
    };
    table_of_call(call).filter(|_| called(call).is_some_and(forwards))
}

/// Whether an engine or a table function of this name takes the table behind it as arguments.
pub(crate) fn forwards(name: &str) -> bool {
    ["remote", "cluster"].iter().any(|start| name.starts_with(start))
        || EngineClass::FORWARDING.contains(&EngineClass::of(name))
}

/// `Buffer(db, t, …)` and `Alias(db, t)`; `Distributed`, `remote` and `cluster` take one argument before those.
pub(crate) fn table_of_call(tokens: &[Token]) -> Option<TableName> {
    let (class, arguments) = (EngineClass::of(called(tokens)?), split_list(tokens.get(2..)?));
    // A named collection with overrides: `remote(collection, database = 'db', table = 't')`.
    let keyed = |key: &str| {
        arguments.iter().find_map(|argument| match argument {
            [word, Token::Symbol('='), value] if word.is_word(key) => name_or_text(value),
            _ => None,
        })
    };
    if let Some(table) = keyed("table") {
        let database = keyed("database").or_else(|| keyed("db")).unwrap_or_default();
        return Some(TableName { database: database.to_owned(), table: table.to_owned() });
    }
    let local = matches!(class, EngineClass::Buffer | EngineClass::Alias);
    let (first, others) = arguments.get(usize::from(!local)..)?.split_first()?;
    let second = others.first().and_then(|argument| name_or_text(argument.first()?));
    let takes_dotted = second.is_none() || !(local || class == EngineClass::Distributed);
    let (database, table) = match (*first, second) {
        ([database, Token::Symbol('.'), table], _) => (name_or_text(database)?, name_or_text(table)?),
        ([Token::Text(both)], _) if takes_dotted && both.contains('.') => both.split_once('.')?,
        ([database], Some(table)) => (name_or_text(database)?, table),
        ([table], None) => ("", name_or_text(table)?),
        // An expression such as currentDatabase().
        (_, table) => ("", table?),
    };
    Some(TableName { database: database.to_owned(), table: table.to_owned() })
}

/// The ways that inserted rows take between tables and views.
#[derive(Debug, Clone, Default)]
pub struct Graph {
    /// Rows inserted into the first table reach the second.
    routes: BTreeSet<(TableName, TableName)>,
}

impl Graph {
    /// Adds the [`destination`] of this table or view, if it has one.
    pub fn add_definition(&mut self, name: &TableName, definition: &str) {
        self.routes.extend(destination(definition).map(|to| (name.clone(), to)));
    }

    /// Adds a view from the `dependencies_table` of its source. The server does not list it for the tables that it only joins.
    pub fn add_trigger(&mut self, source: TableName, view: TableName) {
        self.routes.insert((source, view));
    }

    /// These tables, and all whose inserts end up in one of them.
    pub fn inlets(&self, ends: impl IntoIterator<Item = TableName>) -> BTreeSet<TableName> {
        reachable(ends, |table| {
            self.routes.iter().filter(|(_, to)| may_be(to, table)).map(|(from, _)| from.clone()).collect()
        })
    }

    /// The views that an insert into the table triggers, and its destination.
    pub(crate) fn routes_from<'a>(&'a self, table: &'a TableName) -> impl Iterator<Item = &'a TableName> {
        self.routes.iter().filter(move |(from, _)| from == table).map(|(_, to)| to)
    }

    /// The same, where a destination without a database is looked for in that of the table.
    pub(crate) fn next_after<'a>(&'a self, table: &'a TableName) -> impl Iterator<Item = TableName> + 'a {
        self.routes_from(table).map(|to| {
            let database = if to.database.is_empty() { &table.database } else { &to.database };
            TableName { database: database.clone(), table: to.table.clone() }
        })
    }

    /// Any table or view, with all that its rows reach.
    pub(crate) fn filled_by(&self, start: &TableName) -> BTreeSet<TableName> {
        reachable([start.clone()], |table| self.next_after(table).collect())
    }
}

/// Whether a destination, whose database may be empty, can mean this table.
pub(crate) fn may_be(destination: &TableName, table: &TableName) -> bool {
    destination.table == table.table
        && (destination.database.is_empty() || destination.database == table.database)
}

/// The starts, and all that repeated steps lead to. It ends in a cycle too.
pub fn reachable<T: Ord>(starts: impl IntoIterator<Item = T>, step: impl Fn(&T) -> Vec<T>) -> BTreeSet<T> {
    let (mut found, mut open) = (BTreeSet::new(), Vec::from_iter(starts));
    while let Some(next) = open.pop() {
        if !found.contains(&next) {
            open.extend(step(&next));
            found.insert(next);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_view_with_to_and_a_forwarding_table_have_a_destination() {
        for (definition, wanted) in [
            ("CREATE MATERIALIZED VIEW d.v TO e.`t u` (`a` UInt8) AS SELECT a FROM d.s", Some("e.t u")),
            ("CREATE MATERIALIZED VIEW to.to TO d.t", Some("d.t")),
            ("CREATE MATERIALIZED VIEW d.v REFRESH EVERY 1 DAY DEPENDS ON to.x APPEND TO d.t", Some("d.t")),
            ("CREATE MATERIALIZED VIEW d.v UUID '1' TO INNER UUID '2' (`a` UInt8)", None),
            (
                "CREATE MATERIALIZED VIEW d.v (`a` Date) ENGINE = MergeTree TTL a TO DISK 'cold' AS SELECT 1",
                None,
            ),
            ("CREATE TABLE d.b (`a` UInt8) ENGINE = Buffer('e', 't', 1)", Some("e.t")),
            (
                "CREATE TABLE ENGINE.b (`a` UInt8) ENGINE = Distributed('c', 'e', 't.u', rand())",
                Some("e.t.u"),
            ),
            ("CREATE TABLE d.a ENGINE = Alias('t')", Some(".t")),
            ("CREATE TABLE d.r (`a` UInt8) AS remote('h', 'e.t')", Some("e.t")),
            ("CREATE TABLE d.k (`a` UInt8) ENGINE = Kafka('broker', 'topic', 'group', 'CSV')", None),
            ("CREATE TABLE d.m (`a` UInt8) ENGINE = MergeTree(day, id, 8192)", None),
            ("CREATE VIEW d.v (`a` UInt8) AS SELECT a FROM remote('h', d.t)", None),
            ("", None),
        ] {
            let found = destination(definition).map(|to| format!("{}.{}", to.database, to.table));
            assert_eq!(found.as_deref(), wanted, "{definition}");
        }
    }
}
