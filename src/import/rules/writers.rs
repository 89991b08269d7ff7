//! Finds the tables through which rows can reach the imported ones, and what among them still writes.

use super::object::Object;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::lexer::{Token, spanned};
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::table::class::EngineClass;
use publication_protocol::sql::table::graph::Graph;
use publication_protocol::sql::table::view::inner_names;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// Any other OPTIMIZE is only a merge.
const CHANGING: [&str; 2] = ["DEDUPLICATE", "CLEANUP"];

/// A statement that may change rows, from `system.processes`. Its text is never shown, because it may have values.
#[derive(Deserialize)]
pub(in crate::import) struct Statement {
    pub query_id: String,
    query_kind: String,
    current_database: String,
    text: String,
}

impl Statement {
    pub(in crate::import) const SELECT: &str = "SELECT query_id, query_kind, current_database, toValidUTF8(substring(query, 1, 4096)) AS text \
        FROM system.processes WHERE query_kind IN ('Insert', 'AsyncInsertFlush', 'Alter', 'Delete', 'Update', 'Drop', 'Rename', 'Restore', 'Create', 'Optimize')";

    /// Gives those of these tables that it may write to.
    pub(in crate::import) fn written<'a>(&self, tables: &[&'a Object]) -> Vec<&'a Object> {
        let words =
            BTreeSet::from_iter(spanned(&self.text).into_iter().filter_map(|(token, _)| match token {
                Token::Word(word) | Token::Quoted(word) => Some(word),
                _ => None,
            }));
        let is_merge = self.query_kind == "Optimize"
            && !words.iter().any(|word| CHANGING.iter().any(|it| it.eq_ignore_ascii_case(word)));
        let is_named = |table: &&Object| {
            words.contains(&table.name)
                && (self.current_database == table.database || words.contains(&table.database))
        };
        tables.iter().copied().filter(|_| !is_merge).filter(is_named).collect()
    }
}

/// Some tables of a database, and all objects that pass rows on to them. An object is listed once for each server that has it.
pub(in crate::import) struct Inlets<'a> {
    database: &'a str,
    pub objects: Vec<&'a Object>,
}

impl<'a> Inlets<'a> {
    /// `all` are the objects of all servers together, because a Distributed table can feed a view that only another server has.
    pub(in crate::import) fn of(
        all: impl IntoIterator<Item = &'a Object>,
        database: &'a str,
        tables: &BTreeSet<String>,
    ) -> Self {
        let (mut objects, mut graph) = (Vec::from_iter(all), Graph::default());
        for object in &objects {
            // Reading a definition takes time, and the writers may be waiting.
            if EngineClass::FORWARDING.contains(&object.engine.class()) {
                graph.add_definition(&object.full_name(), &object.create_table_query);
            }
            for (database, table) in object.all_readers.iter().cloned() {
                graph.add_trigger(object.full_name(), TableName { database, table });
            }
        }
        let mut names = graph.inlets(
            tables.iter().map(|table| TableName { database: database.to_owned(), table: table.clone() }),
        );
        for view in objects.iter().filter(|object| object.is_materialized_view()) {
            if names.contains(&view.full_name()) {
                names.extend(
                    inner_names(&view.name, &view.uuid).map(|table| TableName { table, ..view.full_name() }),
                );
            }
        }
        objects.retain(|object| names.contains(&object.full_name()));
        Self { database, objects }
    }

    /// Names an inlet in a message, with its database if that is another one.
    pub(in crate::import) fn shown(&self, inlet: &Object) -> String {
        match inlet.database == self.database {
            true => inlet.name.clone(),
            false => format!("{}.{}", inlet.database, inlet.name),
        }
    }

    /// Gives a query for the [shown](Self::shown) names of the inlets that have such a row in a system table. `column` has their names there.
    pub(in crate::import) fn select(&self, system_table: &str, column: &str, condition: &str) -> String {
        let mut databases = BTreeMap::from([(self.database, BTreeSet::new())]);
        for object in &self.objects {
            databases.entry(&object.database).or_default().insert(format!(", {}", literal(&object.name)));
        }
        // No table has an empty name, and the server refuses an empty list.
        let among = databases.into_iter().map(|(database, names)| {
            format!("database = {} AND {column} IN (''{})", literal(database), String::from_iter(names))
        });
        format!(
            "SELECT DISTINCT if(database = {}, {column}, concat(database, '.', {column})) AS name FROM system.{system_table} \
             WHERE {condition} AND ({})",
            literal(self.database),
            Vec::from_iter(among).join(" OR ")
        )
    }

    /// Says how to stop an inlet that writes by itself.
    pub(in crate::import) fn how_to_stop(&self, inlet: &Object) -> Option<String> {
        let name = self.shown(inlet);
        if inlet.engine.class().is_queue() {
            return Some(format!("{name} consumes a queue. Stop it with DETACH TABLE on every replica"));
        }
        inlet.is_refreshed().then(|| {
            format!("{name} is a refreshable view. Stop it with SYSTEM STOP VIEWS, which a restart undoes, on each server of the source")
        })
    }
}

/// Says of each view and forwarding table whose definition the server hides that it may be a further inlet.
pub(in crate::import) fn hidden(all: &[Object]) -> impl Iterator<Item = String> {
    let is_hidden = |object: &&Object| {
        object.create_table_query.is_empty() && EngineClass::FORWARDING.contains(&object.engine.class())
    };
    all.iter().filter(is_hidden).map(|object| {
        format!(
            "{}.{} may pass rows on, but the server hides its definition. Grant your login there SHOW COLUMNS ON *.*",
            object.database, object.name
        )
    })
}

#[cfg(test)]
mod tests {
    use super::super::object::tests::object;
    use super::*;

    #[test]
    fn a_queue_of_any_database_is_an_inlet_only_while_a_view_leads_from_it_to_an_imported_table() {
        let table = |database: &str, name: &str, engine: &str, views: &[&str]| {
            let mut table = object(
                name,
                engine,
                &format!("CREATE TABLE {database}.{name} (`a` UInt8) ENGINE = {engine}"),
            );
            table.listed.database = database.to_owned();
            table.all_readers = views.iter().map(|view| ("d".to_owned(), (*view).to_owned())).collect();
            table
        };
        let mut view = table("d", "v", "MaterializedView", &[]);
        view.listed.create_table_query =
            "CREATE MATERIALIZED VIEW d.v TO e.buffer (`a` UInt8) AS SELECT 1".into();
        let all = [
            table("e", "attached", "Pulsar", &["v"]),
            table("d", "idle", "Pulsar", &[]),
            view,
            table("e", "buffer", "Buffer('d', 't', 1)", &[]),
            table("d", "foreign", "Buffer('e', 't', 1)", &[]),
            table("d", "t", "MergeTree", &[]),
            table("e", "t", "MergeTree", &[]),
        ];
        let inlets = Inlets::of(&all, "d", &BTreeSet::from(["t".to_owned()]));
        assert_eq!(
            Vec::from_iter(inlets.objects.iter().map(|inlet| inlets.shown(inlet))),
            ["e.attached", "v", "e.buffer", "t"]
        );
        assert!(inlets.how_to_stop(&all[0]).is_some());
    }

    #[test]
    fn only_a_hidden_definition_that_can_forward_is_reported() {
        assert_eq!(hidden(&[object("b", "Buffer", ""), object("t", "MergeTree", "")]).count(), 1);
    }
}
