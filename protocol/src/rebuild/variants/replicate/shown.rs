//! Follows the target's rows into everything that shows them under another name, or stores a result of them (Y-21).

use super::mirror::Mirror;
use super::separate::is_local;
use crate::admission::activity::Inlets;
use crate::admission::preflight::Definition;
use crate::admission::preflight::aftermath::{readers_of, reads};
use crate::observation::rebuild::{Server, Table};
use crate::sql::engine::EngineName;
use crate::sql::lexer::{Token, lex};
use crate::sql::parse::TableName;
use crate::sql::refreshable::Refreshable;
use crate::sql::table::class::EngineClass;
use crate::sql::table::graph::destination;
use std::collections::BTreeSet;

/// The names under which one server shows the target's rows, or what several replicas compute from them.
#[derive(Default)]
pub(super) struct Shown {
    pub(super) names: BTreeSet<TableName>,
    /// A result that the replicas of a shard would all append to one table.
    pub(super) repeated: Option<Repeated>,
}

pub(super) struct Repeated {
    pub(super) view: TableName,
    /// The replicas share this table.
    pub(super) into: TableName,
}

impl Shown {
    /// `peers` are the other replicas of the server's shard.
    pub(super) fn on(
        server: &Server,
        peers: &[&Server],
        definitions: &[Definition],
        mirrors: &[Mirror],
        target: &TableName,
        inlets: &Inlets,
    ) -> Self {
        // A SELECT from a materialized view reads the table that the view fills.
        let fills_it = |it: &&Definition| {
            it.engine.is_materialized_view() && inlets.after(&it.name).any(|to| to == target)
        };
        let mut open = Vec::from_iter(definitions.iter().filter(fills_it).map(|it| it.name.clone()));
        open.push(target.clone());
        let mut shown = Self::default();
        while let Some(name) = open.pop() {
            if !shown.names.insert(name.clone()) {
                continue;
            }
            open.extend(readers_of(&name, definitions, &[]));
            open.extend(definitions.iter().filter(|it| is_alias_of(it, &name)).map(|it| it.name.clone()));
            let mirrors = mirrors.iter().filter(|it| it.may_show(&name.database));
            open.extend(mirrors.map(|it| TableName { database: it.name.clone(), table: name.table.clone() }));
            for own in refreshes_from(server, &name) {
                let mut of_peers = peers.iter().flat_map(|peer| refreshes_from(peer, &name));
                if !of_peers.any(|its| its.into == own.into) {
                    continue;
                }
                if !own.appends {
                    open.extend([own.view.clone(), own.into]);
                    continue;
                }
                let filled = inlets.graph.filled_by(own.view);
                if let Some(into) = filled.iter().find(|it| server.named(it).is_some_and(is_shared)) {
                    shown.repeated = Some(Repeated { view: own.view.clone(), into: into.clone() });
                }
                open.extend(filled);
            }
        }
        shown
    }
}

/// A refreshable view that its server runs whatever the other replicas do.
struct OwnRefresh<'a> {
    view: &'a TableName,
    appends: bool,
    /// A view without TO stands for its inner table.
    into: TableName,
}

fn refreshes_from<'a>(server: &'a Server, source: &'a TableName) -> impl Iterator<Item = OwnRefresh<'a>> {
    server.tables.iter().filter_map(move |view| {
        let clauses = Refreshable::of(&view.create_query)
            .filter(|it| it.runs_on_each_replica(view.in_replicated_database))?;
        let definition = Definition {
            name: view.name.clone(),
            engine: view.engine.clone(),
            create_query: view.create_query.clone(),
        };
        let into = clauses.to.unwrap_or_else(|| view.name.clone());
        reads(&definition, source).then_some(OwnRefresh { view: &view.name, appends: clauses.appends, into })
    })
}

/// Whether the rows that one server inserts into this table can reach another server. A table that only passes them on to
/// another table of its own server is judged by that one.
fn is_shared(table: &Table) -> bool {
    let tokens = lex(&table.create_query);
    let inner_engine = tokens.windows(3).find_map(|three| match three {
        [Token::Word(keyword), Token::Symbol('='), Token::Word(engine)] if keyword == "ENGINE" => {
            Some(engine)
        }
        _ => None,
    });
    let engine = if table.engine.is_materialized_view() { inner_engine } else { Some(&table.engine) };
    engine.is_some_and(|engine| {
        !is_local(engine)
            && !matches!(engine.class(), EngineClass::Null | EngineClass::Buffer | EngineClass::Alias)
    })
}

/// An Alias table that names no database means its own.
fn is_alias_of(alias: &Definition, table: &TableName) -> bool {
    alias.engine.class() == EngineClass::Alias
        && destination(&alias.create_query).is_some_and(|named| {
            let database = if named.database.is_empty() { &alias.name.database } else { &named.database };
            named.table == table.table && *database == table.database
        })
}
