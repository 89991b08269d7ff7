//! Brings the views to their final state at the end of a pause, and says which servers must stay paused until then (Y-22, Y-23).

use super::drain::writers;
use super::failure::{result_of, retried};
use super::fate::Fate;
use super::port::{Statement, Statements};
use super::run::Run;
use super::settings;
use super::stop::Step;
use super::survey::Background;
use crate::admission::activity::{ActivityAnswer, Drain, Write};
use crate::authority::local::LocalOutcome;
use crate::driver::ports::Catalog;
use crate::observation::rebuild::{Server, SnapshotRequest, Table, TableSnapshot};
use crate::rebuild::table::query::text_of;
use crate::rebuild::variants::conversion::{Move, has_to, inner_name, moves, refused, spares};
use crate::rebuild::variants::new_query::is_same;
use crate::record::rebuild::{Conversion, Ending, Rebuild, Stage, table_names};
use crate::sql::parse::TableName;
use crate::types::identity::{FenceToken, ServerUuid};
use std::collections::{BTreeMap, BTreeSet};

/// What one process knows of the views during one pause.
#[derive(Debug, Clone, Default)]
pub(super) struct ViewSwitch {
    /// These servers have acknowledged this query for this view, so they show how servers print it.
    acknowledged: BTreeSet<(ServerUuid, TableName, String)>,
    /// An insert that has found the view before it changed may start as soon as the pause is lifted. So each server waits for those.
    drains: BTreeMap<ServerUuid, Drain>,
    drained: BTreeSet<ServerUuid>,
}

#[derive(Default)]
pub(super) struct Due<'s> {
    pub(super) statements: Vec<(&'s Server, Statement)>,
    /// These servers must not take inserts yet.
    pub(super) held: BTreeSet<ServerUuid>,
}

/// Adds the views and the inner tables to a request.
pub(super) fn with_views(record: &Rebuild, mut ask: SnapshotRequest) -> SnapshotRequest {
    ask.others.extend(record.query_changes().iter().map(|change| change.view.clone()));
    if let Some(conversion) = &record.conversion {
        ask.others.push(conversion.view.clone());
        ask.sources = record.feeding_levels().pop().unwrap_or_default();
        ask.parts_of = vec![record.names.target.clone()];
    }
    ask
}

impl ViewSwitch {
    pub(super) async fn due<'s>(
        &mut self,
        run: &mut Run<'_, impl Statements>,
        fate: Fate,
        snapshot: &'s TableSnapshot,
    ) -> Step<Due<'s>> {
        let record = &run.record;
        // The audit follows the last statement, and after it the view is the user's again.
        let is_over = record.stage == Stage::Ended || matches!(record.ending, Some(Ending::Switched { .. }));
        let Due { statements, held: mut unfinished } = match record.conversion.clone() {
            _ if is_over => return Ok(Due::default()),
            Some(Conversion { linked: None, .. }) => return Ok(without_spares(record, snapshot)),
            Some(conversion) => conversion_moves(run, &conversion, snapshot),
            None if fate == Fate::Unchanged || record.query_changes().is_empty() => return Ok(Due::default()),
            None => self.queries(record, fate, snapshot),
        };
        self.drained.retain(|server| !unfinished.contains(server));
        self.drains.retain(|server, _| !unfinished.contains(server));
        let is_draining =
            |server: &&Server| !unfinished.contains(&server.uuid) && !self.drained.contains(&server.uuid);
        let draining = Vec::from_iter(snapshot.servers.iter().filter(is_draining));
        unfinished.extend(self.still_draining(run, &draining).await?);
        // The log of a Replicated database would take one server's RESET to all others.
        if is_logged(snapshot) && !(unfinished.is_empty() && snapshot.failures.is_empty()) {
            unfinished.extend(snapshot.servers.iter().map(|server| server.uuid.clone()));
        }
        Ok(Due { statements, held: unfinished })
    }

    /// A server needs the new queries when it serves the new table. After a verdict, it needs the old ones with the old table.
    fn queries<'s>(&self, record: &Rebuild, fate: Fate, snapshot: &'s TableSnapshot) -> Due<'s> {
        let (mut due, target) = (Due::default(), SnapshotRequest::of(&record.names).target);
        let has_switched = |server: &Server| {
            server.named(&target).is_some_and(|table| record.uuids.new.contains(&table.uuid))
        };
        for change in record.query_changes() {
            let shown = |server: &'s Server| text_of(&server.named(&change.view)?.create_query);
            let has = |server: &'s Server, query: &String| {
                let has_taken_it = |other: &&Server| {
                    self.acknowledged.contains(&(other.uuid.clone(), change.view.clone(), query.clone()))
                };
                shown(server).is_none_or(|own| {
                    is_same(own, query)
                        || snapshot.servers.iter().filter(has_taken_it).any(|other| shown(other) == Some(own))
                })
            };
            for (at, (server, view)) in
                snapshot.among(std::slice::from_ref(&change.view)).into_iter().enumerate()
            {
                let query = if has_switched(server) { &change.new } else { &change.old };
                let awaits_exchange = fate == Fate::Dispatched && !has_switched(server);
                if !awaits_exchange && has(server, query) {
                    continue;
                }
                due.held.insert(server.uuid.clone());
                let is_passed_on = view.in_replicated_database
                    && (at > 0
                        || snapshot.servers.iter().any(|other| has_switched(other) != has_switched(server)));
                if !awaits_exchange && !is_passed_on {
                    let statement =
                        Statement::ModifyQuery { view: change.view.clone(), query: query.clone() };
                    due.statements.push((server, statement));
                }
            }
        }
        due
    }

    async fn still_draining(
        &mut self,
        run: &Run<'_, impl Statements>,
        servers: &[&Server],
    ) -> Step<Vec<ServerUuid>> {
        if servers.is_empty() {
            return Ok(Vec::new());
        }
        // A server that does not answer must not keep the others paused.
        let activity = ActivityAnswer { failures: Vec::new(), ..run.port.catalog().running_writes().await };
        let background = Background { has_buffer: true, consumers: table_names(&run.record.consumers) };
        let running = writers(run, &activity, &background)?;
        for Server { uuid, .. } in servers {
            let own = running
                .iter()
                .filter(|writer| writer.server == uuid && !matches!(writer.write, Write::Queued(_)));
            if activity.replicas.iter().any(|answer| answer.server_uuid == *uuid)
                && self.drains.entry(uuid.clone()).or_default().look(own.copied()).is_empty()
            {
                self.drained.insert(uuid.clone());
            }
        }
        Ok(servers
            .iter()
            .map(|server| server.uuid.clone())
            .filter(|uuid| !self.drained.contains(uuid))
            .collect())
    }

    pub(super) async fn send(
        &mut self,
        run: &mut Run<'_, impl Statements>,
        statements: Vec<(&Server, Statement)>,
    ) -> Step<()> {
        let orders =
            statements.iter().map(|(server, statement)| run.journal.order(&server.uuid, statement.clone()));
        let orders = orders.collect();
        let mut result = Ok(());
        for ((server, statement), outcome) in statements.into_iter().zip(settings::send(run, orders).await?) {
            let what = match statement {
                Statement::ModifyQuery { view, query } => {
                    let what = format!("ALTER TABLE {} MODIFY QUERY", view.table);
                    if outcome == LocalOutcome::Done {
                        self.acknowledged.insert((server.uuid.clone(), view, query));
                    }
                    what
                }
                _ => "an EXCHANGE, RENAME or DROP of a view".to_owned(),
            };
            result = result.and(result_of(outcome).map_err(|error| retried(&what, &server.label, error)));
        }
        Ok(result?)
    }
}

fn is_logged(snapshot: &TableSnapshot) -> bool {
    snapshot.servers.iter().flat_map(|server| &server.tables).any(|table| table.in_replicated_database)
}

/// The servers that get a statement about the view. In a Replicated database, the others follow the first.
pub(super) fn leaders<'s>(snapshot: &'s TableSnapshot, view: &TableName) -> Vec<(&'s Server, &'s Table)> {
    let mut all = snapshot.among(std::slice::from_ref(view));
    if all.iter().any(|(_, view)| view.in_replicated_database) {
        all.truncate(1);
    }
    all
}

/// The pause has ended before the link. No EXCHANGE has named the live view, so each spare is one of ours.
fn without_spares<'s>(record: &Rebuild, snapshot: &'s TableSnapshot) -> Due<'s> {
    let table = SnapshotRequest::of(&record.names).target;
    let mut due = Due::default();
    for (server, _) in leaders(snapshot, &record.written_table()) {
        let ours = spares(server, &table).into_iter().filter(|(_, spare)| has_to(spare));
        due.statements.extend(ours.map(|(_, spare)| (server, Statement::Drop(spare.name.clone()))));
    }
    due
}

fn conversion_moves<'s>(
    run: &mut Run<'_, impl Statements>,
    Conversion { view, linked, .. }: &Conversion,
    snapshot: &'s TableSnapshot,
) -> Due<'s> {
    let (table, mut due) = (SnapshotRequest::of(&run.record.names).target, Due::default());
    // A pause does not stop a DELETE or an ATTACH.
    let inner_tables = snapshot.among(&run.record.feeding_levels().pop().unwrap_or_default());
    let has_changed = |inner: &&Table| !linked.iter().flatten().any(|state| state.holds_for(&inner.parts));
    let changed = inner_tables.iter().map(|(_, inner)| *inner).filter(has_changed);
    let changed = BTreeSet::from_iter(changed.map(|inner| inner.name.clone()));
    let leaders = leaders(snapshot, view);
    for (server, live) in snapshot.among(std::slice::from_ref(view)) {
        let own = moves(server, live, &table, &changed);
        if !own.is_empty() {
            due.held.insert(server.uuid.clone());
        } else if let Some(why) = leftover(server, live, &table) {
            run.record.ending.get_or_insert(Ending::failed(&refused(view, why)));
        }
        let statement = |step: Move| match step {
            Move::Exchange(spare) => Statement::Exchange(view.clone(), spare),
            Move::Rename(from, role) => {
                let to = role.name(&table, &FenceToken::draw(&run.port.random()).to_string());
                Statement::Rename { from, to }
            }
            Move::Drop(name) => Statement::Drop(name),
        };
        if leaders.iter().any(|(leader, _)| leader.uuid == server.uuid) {
            due.statements.extend(own.into_iter().map(|step| (server, statement(step))));
        }
    }
    due
}

/// Says what a person has to finish on a server on which no statement is due.
fn leftover(server: &Server, live: &Table, table: &TableName) -> Option<String> {
    let (on, table_name) = (&server.label, &table.table);
    if !has_to(live) {
        return Some(format!(
            "still has no TO on {on}, because somebody has dropped the new view there; create it with TO {table_name}"
        ));
    }
    let (_, old) =
        spares(server, table).into_iter().find(|(_, spare)| server.named(&inner_name(spare)).is_some())?;
    Some(format!(
        "writes to {table_name} now, but its inner table was changed during the pause; the old view is kept as {} on {on}, so repeat the change on {table_name}, and drop that view",
        old.name.table
    ))
}
