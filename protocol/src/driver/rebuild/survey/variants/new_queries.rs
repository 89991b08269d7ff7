//! Reads the new queries of a backfill's views, and finds what refuses them (Y-22).

use crate::driver::intent::invariant;
use crate::driver::rebuild::port::{Description, Queries, Rows, Tables, TextOf};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::request::Request;
use crate::driver::rebuild::survey::scene::Scene;
use crate::driver::rebuild::survey::writers::Writers;
use crate::observation::rebuild::TableSnapshot;
use crate::rebuild::method::Method;
use crate::rebuild::table::expression::selects;
use crate::rebuild::table::query;
use crate::rebuild::variants::backfill::{check_dimensions, check_text, refused};
use crate::rebuild::variants::new_query::{Need, completed, invalid, is_same, lacking, looked_up, route_of};
use crate::record::rebuild::{QueryChange, Route};
use crate::sql::parse::TableName;
use crate::sql::quoting::identifier;
use crate::sql::table::column::Column;
use crate::sql::table::view::{Security, tables_read};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use crate::types::server_error::{ACCESS_DENIED, QueryError};
use std::collections::BTreeSet;

const FIELD: &str = "backfill.views";

/// Has a server parse each query of the spec, and every server resolve its names. It leaves out the views that have theirs already.
pub(in crate::driver::rebuild::survey) async fn changes(
    port: &impl Rows,
    request: &Request,
    routes: &[Route],
    snapshot: &TableSnapshot,
) -> Result<Vec<QueryChange>, Finding> {
    let (mut changes, mut named) = (Vec::new(), BTreeSet::new());
    for wanted in &request.queries {
        let route @ Route { view, .. } = route_of(wanted, routes)?;
        if !named.insert(view) {
            return Err(invalid(view, "it is listed twice; give it one query"));
        }
        let copies = snapshot.among(std::slice::from_ref(view));
        let &(server, own) = copies.first().ok_or_else(|| refused(view, "no server shows it"))?;
        let reader = Reader { port, method: &Method::default(), server };
        let failed = |error: QueryError, what: &str| match reader.refused(error) {
            why if why.code == ErrorCode::CapabilityMissing => {
                invalid(view, format!("{what}: {error}; run it as a SELECT to see the server's message"))
            }
            why if error == QueryError::Code(ACCESS_DENIED) => {
                let message = format!(
                    "{FIELD}: the rebuildUser may not read all that the new query of {} reads",
                    view.table
                );
                Finding { message, ..why }
            }
            why => why,
        };
        let printed = reader.ask().text(TextOf::Formatted(wanted.query.clone())).await;
        let printed = printed.map_err(|error| failed(error, "ClickHouse cannot parse the new query"))?;
        let new = completed(route, &printed.unwrap_or_default())?;
        let old = query::text_of(&own.create_query).ok_or_else(invariant)?.to_owned();
        if is_same(&old, &new) {
            continue;
        }
        check_text(route, &new, &request.names.target_name())?;
        let mut further = tables_read(&new);
        further.extend(looked_up(&new).difference(&looked_up(&old)).map(|need| need.table.clone()));
        further.retain(|table| !table.database.is_empty() && !tables_read(&old).contains(table));
        further.iter().try_for_each(|table| request.check_access(FIELD, table))?;
        let hint = if looked_up(&new).is_empty() { "" } else { ", where each dictionary needs its database" };
        for (server, _) in copies {
            let what = format!("the new query fails on {}{hint}", server.label);
            port.output(&server.uuid, &new).await.map_err(|error| failed(error, &what))?;
        }
        changes.push(QueryChange { view: view.clone(), old, new });
    }
    Ok(changes)
}

/// Refuses results that do not fit the table, also those of a view that stays as it is, and a query that somebody who has to run it may not run.
pub(super) async fn check(
    scene: &Scene<'_, impl Tables + Rows>,
    writers: &Writers<'_>,
    (lookups, described): (&[TableName], &Description),
    method: &Method,
) -> Result<(), Finding> {
    let routes = scene.flow.origin.routes();
    for (own, feed) in method.feeds() {
        let keeps_dimensions =
            |earlier: &[Column]| match scene.request.accepted.contains(&Risk::Deduplication) {
                true => Ok(()),
                false => check_dimensions(&own.mapping, feed, &method.mapping.old, earlier),
            };
        let Some(change) = scene.change_of(&feed.view) else {
            keeps_dimensions(&own.mapping.old.columns)?;
            continue;
        };
        change.check_results(&own.mapping)?;
        if !scene.request.undoes_queries {
            let server = scene.pairs()?[0].server;
            let earlier = match scene.port.output(&server.uuid, &change.old).await {
                // A query may be replaced because it no longer runs.
                Err(QueryError::Code(_)) => Vec::new(),
                output => {
                    output.map_err(|error| Reader { port: scene.port, method, server }.refused(error))?
                }
            };
            change.check_kept(&own.mapping, &earlier)?;
            keeps_dimensions(&earlier)?;
        }
        // A description has the sources first, and the tables that the views look up last.
        let structures = routes.iter().map(|route| &route.source).zip(&described.others);
        let structures = structures.chain(lookups.iter().rev().zip(described.others.iter().rev()));
        let needs =
            |text: &str| {
                let (named, mut all) = (query::tables(text), looked_up(text));
                for (table, structure) in structures.clone().filter(|(table, _)| named.contains(table)) {
                    all.extend(selects(text, &structure.columns).iter().map(|column| Need {
                        column: Some(column.name.clone()),
                        ..Need::on("SELECT", table)
                    }));
                }
                all
            };
        let (old, new) = (needs(&change.old), needs(&change.new));
        let is_further = |table: &&TableName| {
            **table != own.mapping.old.name
                && old.iter().all(|need| need.table != **table)
                && !query::tables(&change.old).contains(table)
        };
        let named = query::tables(&change.new);
        let further =
            new.iter().map(|need| &need.table).chain(lookups.iter().filter(|table| named.contains(table)));
        let further = BTreeSet::from_iter(further.filter(is_further));
        let mut in_databases = further.iter().filter(|table| !table.database.is_empty());
        in_databases.try_for_each(|table| scene.request.check_access(FIELD, table))?;

        for (server, view) in scene.snapshot.among(std::slice::from_ref(&change.view)) {
            change.check_security(view, &further)?;
            let denied = |who: &str, statements: String| {
                let message = format!(
                    "{FIELD}: {who}; run on {} and on every other server: {statements}",
                    server.label
                );
                Rule::Y22.blocks(ErrorCode::AccessDenied, message)
            };
            // After the EXCHANGE, the pause lasts until this statement has succeeded. A verdict can need the old query again.
            let modify = Need::on("ALTER VIEW MODIFY QUERY", &change.view);
            let grants = scene.port.grants(&server.uuid, None).await?;
            if let Some(statements) = lacking(old.union(&new).chain([&modify]), &grants, "<user>") {
                let why =
                    denied(&format!("the operator's user may not change {}", change.view.table), statements);
                return Err(
                    why.remedied("`grants --backfill` prints these for all databases of the access entry.")
                );
            }
            let runners = match Security::of(&view.create_query) {
                Security::OfWriters => writers.users_of(&change.view, &scene.inlets),
                Security::OfDefiner(definer) => [definer].into(),
                Security::Unchecked => BTreeSet::new(),
            };
            for user in runners.iter().filter(|_| !new.is_subset(&old)) {
                let grants = scene.port.grants(&server.uuid, Some(user)).await?;
                // One that cannot run the old query either inserts elsewhere, or through a view with a definer.
                let runs_it = !grants.is_empty()
                    && lacking(old.iter().filter(|need| need.table == own.mapping.old.name), &grants, "")
                        .is_none();
                if let Some(statements) =
                    lacking(new.difference(&old), &grants, &identifier(user)).filter(|_| runs_it)
                {
                    let who = format!(
                        "{} runs with the rights of {user}, whose inserts would fail with the new query",
                        change.view.table
                    );
                    return Err(denied(&who, statements));
                }
            }
        }
    }
    Ok(())
}
