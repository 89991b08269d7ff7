//! The survey of a materialized view that is to get a table of its own (Y-23).

use super::scene::Scene;
use super::variants::new_queries;
use super::writers::Writers;
use super::{Survey, Surveyor};
use crate::admission::activity::Inlets;
use crate::driver::ports::Catalog;
use crate::driver::rebuild::pair::table_on;
use crate::driver::rebuild::port::{Queries, ReadPorts, TextOf};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::request::Request;
use crate::driver::rebuild::view::View;
use crate::observation::rebuild::{Server, SnapshotRequest, Table, TableSnapshot};
use crate::observation::unread::read_failures;
use crate::rebuild::method::Method;
use crate::rebuild::table::query::text_of;
use crate::rebuild::variants::conversion::{inner_name, objection, refused};
use crate::rebuild::variants::new_query::{Need, lacking};
use crate::record::rebuild::{Flow, Route};
use crate::sql::engine::EngineName;
use crate::sql::parse::TableName;
use crate::sql::quoting::identifier;
use crate::sql::table::graph::destination;
use crate::sql::table::view::Security;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// Gives `None` if the view writes to the target on every server already.
pub(in crate::driver::rebuild) async fn survey_conversion(
    port: &impl ReadPorts,
    request: &Request,
    name: &TableName,
    surveyor: &mut Surveyor,
    view: &mut View,
) -> Result<Option<Survey>, Finding> {
    let (target, activity) = (request.names.target_name(), port.catalog().activity().await);
    read_failures(&activity.failures).map_or(Ok(()), Err)?;
    let inlets = Inlets::of(name.clone(), &activity.replicas);
    let inner = Vec::from_iter(inlets.graph.routes_from(name).cloned());
    let ask = SnapshotRequest {
        others: inlets.tables().cloned().collect(),
        sources: inner.clone(),
        with_detached: true,
        ..SnapshotRequest::of(&request.names)
    };
    let snapshot = port.snapshot(&ask).await.whole()?;
    let writes_to_it = |server: &Server| {
        server.named(name).and_then(|own| destination(&own.create_query)) == Some(target.clone())
    };
    if snapshot.servers.iter().all(writes_to_it) {
        return Ok(None);
    }
    let names = Names { target: name.table.clone(), candidate: name.table.clone(), ..request.names.clone() };
    let stored = as_stored_table(&names, &snapshot)?;
    let triggers = || activity.replicas.iter().flat_map(|replica| &replica.triggers);
    let readers = triggers()
        .filter(|(source, _)| source == name)
        .map(|(_, reader)| format!("the view {}", reader.table));
    let users = BTreeSet::from_iter(readers.chain(port.mentions(&inner).await?));
    if !users.is_empty() {
        let users = Vec::from_iter(users).join(", ");
        let why = format!(
            "or its inner table is used by {users}, which would not follow; remove that first, and create it again for {}",
            target.table
        );
        return Err(Finding { code: ErrorCode::DependentsPresent, ..refused(name, why) });
    }
    check_definer(port, name, &target, &snapshot).await?;
    let route = |(source, _): &(TableName, TableName)| Route {
        view: name.clone(),
        source: source.clone(),
        through: None,
    };
    let routes = Vec::from_iter(triggers().find(|(_, fired)| fired == name).map(route));
    new_queries::changes(port, request, &routes, &snapshot).await?;

    // The writers meet the inner table under the view's name.
    let of_view = Request { names, flow: Flow::PLAIN, ..request.clone() };
    let profiles = port.describe(&of_view.names, &[]).await?.profiles;
    let scene = Scene { port, request: &of_view, activity, inlets, snapshot: stored, flow: Flow::PLAIN };
    let writers = Writers::read(&scene, &mut surveyor.logs, &profiles, None).await?;
    view.writers = writers.texts();
    view.warnings = writers.warnings(request);
    view.warnings.push("while the old view is dropped in the pause, an insert can also fail with error 60, and must be repeated".to_owned());
    view.changes =
        vec![format!("the view {} gets the table {}, with the rows that it has", name.table, target.table)];
    let mut feeders = writers.inflow.feeders(&request.databases)?;
    feeders.push(inner.into_iter().map(|TableName { database, table }| (database, table)).collect());
    let unpausable = writers.check(&scene)?;
    Ok(Some(Survey { feeders, unpausable, snapshot, ..Survey::of(&scene, &writers) }))
}

/// Gives the snapshot with each server's inner table in the place of the view. It fails unless all servers have one such view.
fn as_stored_table(names: &Names, snapshot: &TableSnapshot) -> Result<TableSnapshot, Finding> {
    let (name, mut stored, mut designs) = (names.target_name(), snapshot.clone(), BTreeSet::new());
    for server in &mut stored.servers {
        let view = table_on(server, names, &names.target)?;
        objection(view).map_or(Ok(()), |why| Err(refused(&name, why)))?;
        let inner = server.named(&inner_name(view)).filter(|inner| inner.engine.is_merge_tree());
        let inner = inner.ok_or_else(|| {
            refused(&name, "does not store its rows in a MergeTree table; create it again with TO")
        })?;
        if inner.parts.has_patches {
            return Err(refused(
                &name,
                "has rows of a lightweight UPDATE; first run ALTER TABLE … APPLY PATCHES on its inner table",
            ));
        }
        designs.insert((inner.design(), text_of(&view.create_query).map(str::to_owned)));
        if designs.len() > 1 {
            return Err(refused(
                &name,
                format!("or its inner table differs on {}; run the same ALTER on every server", server.label),
            ));
        }
        let inner = Table { name: name.clone(), ..inner.clone() };
        server.tables.retain(|table| table.name != name);
        server.tables.push(inner);
    }
    Ok(stored)
}

/// A definer needs no grant on an inner table. Without one on the new table, every insert into the source would fail.
async fn check_definer(
    port: &impl ReadPorts,
    view: &TableName,
    target: &TableName,
    snapshot: &TableSnapshot,
) -> Result<(), Finding> {
    for (server, own) in snapshot.among(std::slice::from_ref(view)) {
        let security = Security::of(&own.create_query);
        if security == Security::OfWriters {
            continue;
        }
        let reader = Reader { port, method: &Method::default(), server };
        let creator = reader
            .ask()
            .text(TextOf::OwnUser)
            .await
            .map_err(|error| reader.refused(error))?
            .unwrap_or_default();
        let (right, on, mut missing) = match &security {
            Security::OfDefiner(definer) => {
                let needs = ["SELECT", "INSERT"].map(|right| Need::on(right, target));
                let grants = port.grants(&server.uuid, Some(definer)).await?;
                (
                    "SET DEFINER",
                    identifier(definer),
                    Vec::from_iter(lacking(&needs, &grants, &identifier(definer))),
                )
            }
            Security::OfWriters | Security::Unchecked => {
                ("ALLOW SQL SECURITY NONE", "*.*".to_owned(), Vec::new())
            }
        };
        // 24.8 does not list whom the right is on. The CREATE shows that.
        let gives_it = |access: &str| [right, "ACCESS MANAGEMENT", "ALL"].contains(&access);
        let grants = port.grants(&server.uuid, Some(&creator)).await?;
        if security != Security::OfDefiner(creator.clone())
            && !grants.iter().any(|grant| gives_it(&grant.access))
        {
            missing.push(format!("GRANT {right} ON {on} TO {}", identifier(&creator)));
        }
        if !missing.is_empty() {
            let message = format!(
                "toTable: {} has SQL SECURITY, which its new view must keep; run on {} and on every other server: {}",
                view.table,
                server.label,
                missing.join("; ")
            );
            return Err(Rule::Y23.blocks(ErrorCode::AccessDenied, message));
        }
    }
    Ok(())
}
