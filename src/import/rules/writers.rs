//! Finds the tables through which rows can reach the imported ones, and what among them still writes.

use super::object::Object;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::lexer::{Token, spanned};
use serde::Deserialize;
use std::collections::BTreeSet;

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
    pub(in crate::import) fn written(&self, database: &str, tables: &BTreeSet<&String>) -> Vec<String> {
        let words =
            BTreeSet::from_iter(spanned(&self.text).into_iter().filter_map(|(token, _)| match token {
                Token::Word(word) | Token::Quoted(word) => Some(word),
                _ => None,
            }));
        let is_merge = self.query_kind == "Optimize"
            && !words.iter().any(|word| CHANGING.iter().any(|it| it.eq_ignore_ascii_case(word)));
        if is_merge || (self.current_database != database && !words.contains(database)) {
            return Vec::new();
        }
        words.into_iter().filter(|word| tables.contains(word)).collect()
    }
}

/// Gives these tables, and all objects of the database that pass rows on to them.
pub(in crate::import) fn inlets<'a>(
    all: &'a [Object],
    database: &str,
    tables: &BTreeSet<String>,
) -> Vec<&'a Object> {
    let (mut inlets, mut others): (Vec<_>, Vec<_>) = all.iter().partition(|it| tables.contains(&it.name));
    loop {
        let is_inlet = |name: &String| inlets.iter().any(|it| it.name == *name);
        let passes_on =
            |object: &mut &Object| destination(object, database).iter().chain(&object.readers).any(is_inlet);
        let further = Vec::from_iter(others.extract_if(.., passes_on));
        if further.is_empty() {
            let views = inlets.iter().filter(|it| it.has_inner_table());
            inlets.extend(Vec::from_iter(views.map(|it| it.store(all))));
            return inlets;
        }
        inlets.extend(further);
    }
}

fn destination(object: &Object, database: &str) -> Option<String> {
    if object.engine.is_buffer() {
        let engine = object.parsed_engine();
        return engine.text(1).filter(|_| engine.text(0).as_deref() == Some(database));
    }
    object.leads_to().filter(|(name, _)| name.database == database).map(|(name, _)| name.table)
}

/// Says how to stop an inlet that writes by itself.
pub(in crate::import) fn how_to_stop(inlet: &Object) -> Option<String> {
    let name = &inlet.name;
    if inlet.engine.class().is_queue() {
        return Some(format!("{name} consumes a queue. Stop it with DETACH TABLE on every replica"));
    }
    inlet.is_refreshed().then(|| {
        format!("{name} is a refreshable view. Stop it with SYSTEM STOP VIEWS, which a restart undoes, on each server of the source")
    })
}

#[cfg(test)]
mod tests {
    use super::super::object::tests::object;
    use super::*;

    #[test]
    fn a_queue_is_an_inlet_only_while_a_view_leads_from_it_to_an_imported_table() {
        let queue = |name: &str, readers: &[&str]| Object {
            readers: readers.iter().map(|it| (*it).to_owned()).collect(),
            ..object(name, "Pulsar", "")
        };
        let all = [
            queue("attached", &["v"]),
            queue("idle", &[]),
            object(
                "v",
                "MaterializedView",
                "CREATE MATERIALIZED VIEW d.v TO d.buffer (`a` UInt8) AS SELECT 1",
            ),
            object("buffer", "Buffer('d', 't', 1)", ""),
            object("foreign", "Buffer('other', 't', 1)", ""),
            object("t", "MergeTree", ""),
        ];
        let inlets = inlets(&all, "d", &BTreeSet::from(["t".to_owned()]));
        assert_eq!(Vec::from_iter(inlets.iter().map(|it| &it.name)), ["t", "buffer", "v", "attached"]);
        assert!(how_to_stop(inlets[3]).is_some());
    }
}
