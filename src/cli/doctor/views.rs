//! the views, dictionaries and tables outside the MergeTree family that some servers have and others lack.

use super::fix::is_placed;
use super::judge::plain;
use crate::api::PublicationCluster;
use crate::clickhouse::catalog::survey::Surveyor;
use crate::clickhouse::{Connection, records};
use crate::presentation::note::{Level, Note};
use publication_protocol::admission::preflight::Definition;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::unread::read_failure;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::parse::{TableName, Token, tokenize};
use publication_protocol::sql::refreshable::Refreshable;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::is_derived;
use publication_protocol::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

const NAMED_MAX: usize = 10;
const CREATE: &str = "Run what `doctor --print-fix` prints.";
const CREATE_AND_BACKFILL: &str = "Run what `doctor --print-fix` prints. If that server has had inserts already, run `backfill` on the tables of the views.";

/// A server that cannot be read has its own check.
pub(super) async fn checks(connection: &Connection, cluster: &PublicationCluster) -> Vec<Note> {
    let mut notes = Vec::new();
    for Lacking { server, objects, .. } in lacking(connection, cluster).await.unwrap_or_default() {
        let (fired, others): (Vec<_>, Vec<_>) = objects.iter().partition(|object| {
            object.engine.is_materialized_view() && Refreshable::of(&object.create_query).is_none()
        });
        for (objects, level, what, remedy) in [
            (fired, Level::Wait, "materialized views, so their tables miss its inserts", CREATE_AND_BACKFILL),
            (others, Level::Warn, "views, tables or dictionaries", CREATE),
        ] {
            if !objects.is_empty() {
                let message = format!("{server} lacks these {what}: {}", listed(&objects));
                notes.push(plain(level, "tables", Rule::X3.id(), message, Some(remedy)));
            }
        }
    }
    notes
}

pub(super) fn listed(objects: &[&Definition]) -> String {
    let names = Vec::from_iter(objects.iter().take(NAMED_MAX).map(|object| shown(&object.name))).join(", ");
    match objects.len().saturating_sub(NAMED_MAX) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}

/// What one server lacks in the published `Atomic` databases.
pub(super) struct Lacking<'a> {
    pub(super) server: &'a str,
    /// They can be created in this order, after the MergeTree tables.
    pub(super) objects: Vec<Definition>,
    /// The tables that read a queue, and the objects that use such a table or a placed one. The server may not be meant to have them.
    pub(super) left_out: Vec<Definition>,
}

pub(super) async fn lacking<'a>(
    connection: &'a Connection,
    cluster: &PublicationCluster,
) -> Result<Vec<Lacking<'a>>, Finding> {
    let (mut servers, mut all) = (Vec::new(), BTreeMap::new());
    for endpoint in connection.endpoints() {
        let objects = match (Surveyor { connection, endpoint }).objects().await {
            // A server without the operator's user counts as empty.
            Err(ReadFailure::Credentials) => Vec::new(),
            read => read.map_err(|failure| read_failure(endpoint.label(), failure))?,
        };
        servers
            .push((endpoint.label(), BTreeSet::from_iter(objects.iter().map(|object| object.name.clone()))));
        all.extend(objects.into_iter().map(|object| (object.name.clone(), object)));
    }
    let is_wanted = |object: &&Definition| {
        let mut published = cluster.spec.access.iter().flat_map(|rule| &rule.databases);
        !object.engine.is_merge_tree()
            && !is_derived(&object.name.table)
            && !object.name.table.starts_with('.')
            && published.any(|pattern| pattern.matches(&object.name.database))
            && servers.iter().any(|(_, own)| !own.contains(&object.name))
    };
    let wanted = Vec::from_iter(all.values().filter(is_wanted).map(|object| (object, uses(object, &all))));
    let placed = if wanted.is_empty() { Vec::new() } else { records::placed(connection).await? };
    let is_everywhere =
        |table: &&Definition| table.engine.is_merge_tree() && !is_placed(&placed, &table.name);
    let mut found = Vec::new();
    for (server, mut own) in servers {
        own.extend(all.values().filter(is_everywhere).map(|table| table.name.clone()));
        let mut objects = Vec::new();
        while let Some((next, _)) = wanted.iter().find(|(object, used)| {
            !own.contains(&object.name) && !object.create_query.is_empty() && used.is_subset(&own)
        }) {
            own.insert(next.name.clone());
            objects.push((*next).clone());
        }
        let left_out = wanted.iter().map(|(object, _)| *object).filter(|object| !own.contains(&object.name));
        found.push(Lacking { server, objects, left_out: left_out.cloned().collect() });
    }
    Ok(found)
}

/// The other objects that a definition names, also in a string as `dictGet` does.
fn uses(object: &Definition, all: &BTreeMap<TableName, Definition>) -> BTreeSet<TableName> {
    let tokens = tokenize(&object.create_query).unwrap_or_default();
    let named = (0..tokens.len()).filter_map(|at| match &tokens[at..] {
        [
            Token::Word(database) | Token::Quoted(database),
            Token::Symbol('.'),
            Token::Word(table) | Token::Quoted(table),
            ..,
        ] => Some((database.as_str(), table.as_str())),
        [Token::Text(text), ..] => text.split_once('.'),
        _ => None,
    });
    let names =
        named.map(|(database, table)| TableName { database: database.to_owned(), table: table.to_owned() });
    names.filter(|name| *name != object.name && all.contains_key(name)).collect()
}

/// Why this CREATE must not be run on another server as it is.
pub(super) fn objection(Definition { engine, create_query, .. }: &Definition) -> Option<&'static str> {
    if create_query.contains("'[HIDDEN]'") {
        Some("ClickHouse hides a secret in its definition, so create it yourself")
    } else if Refreshable::of(create_query).is_some() {
        Some("it would be refreshed there too, so create it yourself if that is what you want")
    } else if engine.is_materialized_view()
        && create_query.contains("ENGINE = Replicated")
        && !["{shard}", "{replica}"].iter().all(|name| create_query.contains(name))
    {
        Some("the engine of its inner table lacks the macros {shard} and {replica}, so create it yourself")
    } else {
        None
    }
}

fn shown(name: &TableName) -> String {
    format!("{}.{}", name.database, name.table)
}
