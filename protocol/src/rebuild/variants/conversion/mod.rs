//! Decides how a materialized view without `TO` is replaced by one that writes to a table of its own (Y-23).
//!
//! A *spare* is a view beside the live one, under a name that is used only once. There are two of them, both with `TO`. One takes the
//! live view's name. The other keeps refusing inserts meanwhile, because a server runs neither view while it exchanges two.

use crate::observation::parts::Parts;
use crate::observation::rebuild::{Server, Table};
use crate::rebuild::table::query;
use crate::sql::engine::{Engine, EngineName};
use crate::sql::lexer::{from_first_bracket, lex, outer_parts};
use crate::sql::parse::{TableName, Token};
use crate::sql::quoting::{identifier, literal};
use crate::sql::refreshable::Refreshable;
use crate::sql::shape::column_name;
use crate::sql::table::graph::destination;
use crate::sql::table::view::inner_names;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const SPARES: usize = 2;
/// A spare's name ends in so many hexadecimal digits.
const DIGITS: usize = 16;

pub(crate) fn refused(view: &TableName, why: impl std::fmt::Display) -> Finding {
    Rule::Y23.blocks(ErrorCode::TargetInvalid, format!("toTable: {}.{} {why}", view.database, view.table))
}

/// Says why this cannot get a table of its own. The text continues its name.
pub(crate) fn objection(view: &Table) -> Option<String> {
    let create = &view.create_query;
    Some(if !view.engine.is_materialized_view() {
        "is no materialized view; leave out toTable (--to-table)".to_owned()
    } else if Refreshable::of(create).is_some() {
        "is a refreshable view; create it again with TO, and refresh it".to_owned()
    } else if let Some(TableName { database, table }) = destination(create) {
        format!("writes to {database}.{table} already; name that table, and leave out toTable (--to-table)")
    } else if view.uuid.bytes().all(|digit| b"0-".contains(&digit)) {
        "is in an Ordinary database, which cannot exchange names; convert the database to Atomic".to_owned()
    } else if lex(create).contains(&Token::Text("[HIDDEN]".to_owned())) {
        "has a secret, which ClickHouse hides; move that into a dictionary or a named collection".to_owned()
    } else {
        return None;
    })
}

pub(crate) fn inner_name(view: &Table) -> TableName {
    let [table, _] = inner_names(&view.name.table, &view.uuid);
    TableName { database: view.name.database.clone(), table }
}

/// What follows the name in the CREATE of a view that has this one's columns, security, query and comment, and writes to `table`.
pub(crate) fn definition(view: &Table, table: &TableName) -> Option<String> {
    let rest = from_first_bracket(&view.create_query)?;
    let mut columns = Engine::parse(rest).arguments;
    columns.retain(|element| column_name(element).is_some());
    let parts = outer_parts(rest);
    let start_of = |words: &[&str]| {
        parts.iter().find(|part| words.contains(&&rest[(*part).clone()])).map(|part| part.start)
    };
    let security = rest.get(start_of(&["DEFINER", "SQL", "AS"])?..start_of(&["AS"])?)?;
    // Newer servers print the comment before the security, and the inner table's own is inside the engine's clauses.
    let comment = parts.windows(2).rfind(|pair| &rest[pair[0].clone()] == "COMMENT");
    let comment = match comment.map(|pair| lex(&rest[pair[1].clone()])).as_deref() {
        Some([Token::Text(text)]) => format!(" COMMENT {}", literal(text)),
        _ => String::new(),
    };
    let security = security.split(" COMMENT '").next()?.trim_end();
    Some(format!(
        "TO {}.{} ({}) {security} AS ({}){comment}",
        identifier(&table.database),
        identifier(&table.table),
        columns.join(", "),
        query::text_of(&view.create_query)?
    ))
}

/// The partitions in which the table does not have exactly the parts of the inner table.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Unlinked {
    pub(crate) to_replace: Vec<String>,
    /// The inner table does not have these.
    pub(crate) to_drop: Vec<String>,
}

impl Unlinked {
    /// The order of the parts counts, because it decides which row a merge keeps.
    pub(crate) fn of(inner: &Parts, table: &Parts) -> Self {
        let contents = |parts: &Parts| {
            let mut all = BTreeMap::<String, Vec<(u64, u64)>>::new();
            for part in &parts.list {
                all.entry(part.partition.clone()).or_default().push((part.rows, part.checksum));
            }
            all
        };
        let (wanted, found) = (contents(inner), contents(table));
        let differing = wanted.iter().filter(|(id, parts)| found.get(*id) != Some(parts));
        Self {
            to_replace: differing.map(|(id, _)| id.clone()).collect(),
            to_drop: found.into_keys().filter(|id| !wanted.contains_key(id)).collect(),
        }
    }
}

/// What the name of a spare says may be done with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// An EXCHANGE may name it, also one that arrives late. So nobody knows which view a DROP would find.
    Exchangeable,
    /// No EXCHANGE ever names it.
    Droppable,
}

impl Role {
    fn prefix(self, table: &TableName) -> String {
        format!("{}__{}_", table.table, if self == Self::Exchangeable { "view" } else { "drop" })
    }

    /// `token` is random hexadecimal digits.
    pub(crate) fn name(self, table: &TableName, token: &str) -> TableName {
        TableName {
            database: table.database.clone(),
            table: format!("{}{token:.DIGITS$}", self.prefix(table)),
        }
    }

    pub(crate) fn of(spare: &Table, table: &TableName) -> Option<Self> {
        let has_name = |role: &Self| {
            let digits = spare.name.table.strip_prefix(&role.prefix(table)).unwrap_or_default();
            digits.len() == DIGITS && digits.bytes().all(|digit| digit.is_ascii_hexdigit())
        };
        let is_view = spare.engine.is_materialized_view() && spare.name.database == table.database;
        [Self::Exchangeable, Self::Droppable].into_iter().find(has_name).filter(|_| is_view)
    }
}

pub(crate) fn spares<'a>(server: &'a Server, table: &TableName) -> Vec<(Role, &'a Table)> {
    server.tables.iter().filter_map(|spare| Some((Role::of(spare, table)?, spare))).collect()
}

pub(crate) fn has_to(view: &Table) -> bool {
    destination(&view.create_query).is_some()
}

/// One statement on the way to a live view with `TO` and no spare.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Move {
    /// Exchanges this spare with the live view.
    Exchange(TableName),
    /// Gives this spare a fresh name.
    Rename(TableName, Role),
    Drop(TableName),
}

/// What one server needs next, once the table has the inner table's parts. Any of these may arrive late, twice, or not at all.
/// The old view stays if its inner table is among `changed`.
pub(crate) fn moves(
    server: &Server,
    live: &Table,
    table: &TableName,
    changed: &BTreeSet<TableName>,
) -> Vec<Move> {
    let spares = spares(server, table);
    let with_role = |role: Role| spares.iter().filter(move |(own, _)| *own == role).map(|(_, spare)| *spare);
    if !has_to(live) {
        let exchange = with_role(Role::Exchangeable).next().map(|spare| Move::Exchange(spare.name.clone()));
        let rename = with_role(Role::Droppable)
            .next()
            .map(|spare| Move::Rename(spare.name.clone(), Role::Exchangeable));
        return Vec::from_iter(exchange.or(rename));
    }
    let renames =
        with_role(Role::Exchangeable).map(|spare| Move::Rename(spare.name.clone(), Role::Droppable));
    let renames = Vec::from_iter(renames);
    if !renames.is_empty() {
        return renames;
    }
    // The DROP of a view ignores `max_table_size_to_drop = 0` for its inner table, so that goes first.
    let drop = |spare: &Table| match server.named(&inner_name(spare)) {
        Some(inner) => (!changed.contains(&inner.name)).then(|| Move::Drop(inner.name.clone())),
        None => Some(Move::Drop(spare.name.clone())),
    };
    with_role(Role::Droppable).filter_map(drop).collect()
}

#[cfg(test)]
mod tests;
