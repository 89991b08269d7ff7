//! Lists the tables that one SELECT names, and those behind a table that stores no rows itself.

use super::Target;
use super::sources::explain;
use crate::author::{Error, Result, Session};
use publication_protocol::sql::engine::{Engine, EngineName};
use publication_protocol::sql::lexer::{Token, has_name, spanned};
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::table::class::EngineClass;
use publication_protocol::sql::table::listed::ListedTable;
use publication_protocol::sql::table::view::inner_names;
use std::collections::BTreeSet;

/// The table functions that read tables which the server does not list for the query.
const FUNCTIONS: [&str; 5] = ["merge", "cluster", "clusterAllReplicas", "remote", "remoteSecure"];

/// The rows of `system.tables` that the user sees and that meet the condition, ordered by name.
pub(super) async fn listed(session: &Session, condition: &str) -> Result<Vec<ListedTable>> {
    let fields = ListedTable::FIELDS;
    session
        .rows(&format!("SELECT {fields} FROM system.tables WHERE {condition} ORDER BY database, name"), &[])
        .await
}

/// The tables whose rows a Merge table, a Buffer table or a materialized view shows, as far as the user sees them.
pub(super) async fn behind(session: &Session, table: &ListedTable) -> Result<Vec<ListedTable>> {
    if table.engine.class() == EngineClass::Merge {
        return merged(session, &Engine::parse(&table.engine_full), &table.database).await;
    }
    let inner =
        inner_names(&table.name, &table.uuid).map(|inner| TableName { table: inner, ..table.full_name() });
    named(session, table.destination().map_or(inner.into(), |to| vec![to])).await
}

async fn named(session: &Session, names: Vec<TableName>) -> Result<Vec<ListedTable>> {
    let condition = |TableName { database, table }: &TableName| {
        format!("(database = {} AND name = {})", literal(database), literal(table))
    };
    let conditions: BTreeSet<String> = names.iter().map(condition).collect();
    match conditions.is_empty() {
        true => Ok(Vec::new()),
        false => listed(session, &Vec::from_iter(conditions).join(" OR ")).await,
    }
}

/// The tables that one SELECT names, as the server resolves them, and its calls of [`FUNCTIONS`].
pub(super) async fn read_by(
    session: &Session,
    target: &Target,
    select: &str,
) -> Result<(Vec<ListedTable>, Vec<Engine>)> {
    let tree =
        explain(session, target, &format!("QUERY TREE {select}"), &[("allow_experimental_analyzer", "1")])
            .await;
    let tree = match tree {
        // A view with parameters has no tree, nor has a query that only the old analyzer accepts.
        Err(Error::Refused(_)) => return Ok((mentioned(session, target, select).await?, calls(select))),
        tree => tree?,
    };
    let values = |node: &'static str, field: &'static str| {
        let values = tree.iter().filter_map(move |line| Some(line.strip_prefix(node)?.split_once(field)?.1));
        values.map(|value| value.split_once(", final: ").map_or(value, |(value, _)| value))
    };
    // Names are not quoted, so any dot may end that of the database.
    let splits = values("TABLE id: ", ", table_name: ").flat_map(|name| {
        name.match_indices('.')
            .map(|(at, _)| TableName { database: name[..at].to_owned(), table: name[at + 1..].to_owned() })
    });
    let mut calls = calls(select);
    calls.retain(|call| values("TABLE_FUNCTION id: ", ", table_function_name: ").any(|it| it == call.name));
    Ok((named(session, splits.collect()).await?, calls))
}

/// Every table whose name is a word of the text.
async fn mentioned(session: &Session, target: &Target, select: &str) -> Result<Vec<ListedTable>> {
    let mut databases = session.names("SELECT name FROM system.databases").await?;
    databases.retain(|database| has_name(select, database));
    let list = Vec::from_iter(databases.iter().chain([&target.database]).map(|it| literal(it))).join(", ");
    let mut tables = listed(session, &format!("database IN ({list})")).await?;
    tables.retain(|table| has_name(select, &table.name));
    Ok(tables)
}

/// A table function has the form of an engine.
fn calls(select: &str) -> Vec<Engine> {
    let call = |pair: &[(Token, std::ops::Range<usize>)]| match pair {
        [(Token::Word(name), _), (Token::Symbol('('), bracket)] if FUNCTIONS.contains(&name.as_str()) => {
            Some(Engine::parse(&format!("{name}{}", &select[bracket.start..])))
        }
        _ => None,
    };
    spanned(select).windows(2).filter_map(call).collect()
}

/// The tables that a Merge table or `merge()` reads. An argument that is not a constant may mean any name.
pub(super) async fn merged(
    session: &Session,
    merge: &Engine,
    own_database: &str,
) -> Result<Vec<ListedTable>> {
    let matches = |column: &str, pattern: Option<String>| {
        format!("match({column}, {})", literal(&pattern.unwrap_or_default()))
    };
    let is = |database: &str| format!("database = {}", literal(database));
    let databases = match (merge.arguments.as_slice(), merge.text(0)) {
        ([first, _], None) if !first.starts_with("currentDatabase") => {
            matches("database", Engine::parse(first).text(0))
        }
        ([_, _], Some(database)) if !database.is_empty() => is(&database),
        _ => is(own_database),
    };
    let names = matches("name", merge.text(merge.arguments.len().saturating_sub(1)));
    listed(session, &format!("{databases} AND {names}")).await
}

/// The cluster and the local table of a Distributed table or of `cluster()`, unless they are not constants.
pub(super) fn distributed(engine: &Engine) -> Option<(String, TableName)> {
    let has_cluster = engine.name.is_distributed() || engine.name.starts_with("cluster");
    let local = engine.destination().filter(|local| has_cluster && !local.database.is_empty())?;
    Some((engine.text(0)?, local))
}
