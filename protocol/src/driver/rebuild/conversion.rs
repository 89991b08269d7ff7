//! Gives a materialized view without `TO` a table of its own, up to the point from which `views.rs` only goes forward (Y-23).

use super::creation::{like, new_table};
use super::drain::drain;
use super::failure::{refused as failed, result_of};
use super::pair::sync;
use super::port::{NewTable, Order, QUERY_PREFIX, Statement, Statements, Tables};
use super::run::Run;
use super::settings::{self, pause_tables};
use super::stop::{POLL_MS, Step, Stop, waits};
use super::survey::Survey;
use super::views::{leaders, with_views};
use crate::driver::intent::invariant;
use crate::observation::rebuild::{Both, Server, SnapshotRequest, Table, TableSnapshot};
use crate::rebuild::candidate::redesign::shape_of;
use crate::rebuild::table::query::text_of;
use crate::rebuild::variants::conversion::{Role, SPARES, Unlinked, definition, inner_name, refused, spares};
use crate::record::rebuild::{Conversion, Linked};
use crate::sql::parse::TableName;
use crate::sql::table::view::Security;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{FenceToken, Names};
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// One ALTER has so many commands.
const PARTITIONS_AT_ONCE: usize = 32;
const GRANT_IT: &str = "The rebuildUser needs what `grants --rebuild-creates` prints, and SET DEFINER on the definer of the view if that has one.";

/// Gives each server with its inner table.
fn inner_tables<'a>(
    view: &TableName,
    snapshot: &'a TableSnapshot,
) -> Result<Vec<(&'a Server, &'a Table)>, Finding> {
    let on = |server: &'a Server| {
        let inner = server.named(view).and_then(|view| server.named(&inner_name(view)));
        inner
            .map(|inner| (server, inner))
            .ok_or_else(|| refused(view, format!("was replaced on {}; start again", server.label)))
    };
    snapshot.servers.iter().map(on).collect()
}

/// Decides what to create. It only reads.
pub(super) async fn prepare(
    port: &impl Tables,
    names: &Names,
    view: &TableName,
    snapshot: &TableSnapshot,
) -> Result<Conversion, Finding> {
    if let Some((server, _)) = snapshot.among(&[names.target_name()]).first() {
        let message =
            format!("toTable: {} exists on {}; choose a name that is free", names.target, server.label);
        return Err(Rule::Y23.blocks(ErrorCode::SpecInvalid, message));
    }
    let inner = inner_tables(view, snapshot)?;
    let shape = shape_of(&inner.first().ok_or_else(invariant)?.1.create_query)?;
    Ok(Conversion {
        view: view.clone(),
        table: like(port, &shape, shape.clone(), &inner).await,
        linked: None,
    })
}

/// Sends the CREATE to each server that lacks the table. It returns once all have it.
pub(super) async fn create_table(
    run: &mut Run<'_, impl Statements>,
    conversion: &Conversion,
    snapshot: &TableSnapshot,
) -> Step<()> {
    let name = run.record.names.target_name();
    let mut lacking = inner_tables(&conversion.view, snapshot)?;
    lacking.retain(|(server, _)| server.named(&name).is_none());
    let Some(&(server, inner)) = lacking.first() else { return Ok(()) };
    if inner.in_replicated_database {
        if lacking.len() < snapshot.servers.len() {
            return Err(
                waits(Rule::Y23, format!("waiting for {} to create {}", server.label, name.table)).into()
            );
        }
        lacking.truncate(1);
    }
    let mut statements = Vec::new();
    for (server, inner) in lacking {
        statements.push((server, Statement::Create(new_table(&name, &conversion.table, inner)?)));
    }
    send(run, "the CREATE of the view's table", statements).await?;
    Err(Stop::Later(0, None))
}

/// Gives the inner table and the new one on the first server of each replica group. It fails if either is not the recorded one.
fn pairs<'a>(
    names: &Names,
    Conversion { view, table: creation, .. }: &Conversion,
    snapshot: &'a TableSnapshot,
) -> Step<Vec<(&'a Server, Both<&'a Table>)>> {
    let fail = |why: &str| Stop::Fail(refused(view, why));
    let (mut firsts, mut groups) = (Vec::new(), BTreeSet::new());
    for (server, old) in inner_tables(view, snapshot)? {
        let is_own = |table: &&Table| table.in_replicated_database || table.uuid == creation.uuid;
        let new = server.named(&names.target_name()).filter(is_own);
        let new = new.ok_or_else(|| {
            fail("cannot get that table, because another has taken its name; choose a name that is free")
        })?;
        if !creation.target_designs.contains(&old.design()) {
            return Err(fail("has got an ALTER of its inner table meanwhile; start again"));
        }
        if old.parts.mutating {
            return Err(waits(
                Rule::Y23,
                format!("waiting for a mutation of the inner table on {}", server.label),
            )
            .into());
        }
        if groups.insert((server.group_of(old), server.group_of(new))) {
            firsts.push((server, Both { old, new }));
        }
    }
    let (of_inner, of_table): (BTreeSet<_>, BTreeSet<_>) = groups.iter().cloned().unzip();
    if of_inner.len() != groups.len() || of_table.len() != groups.len() {
        return Err(fail(
            "has inner tables that do not replicate with each other, because it was created separately on each server; create it again ON CLUSTER, with TO",
        ));
    }
    Ok(firsts)
}

/// Gives the table the inner table's parts in each partition in which they differ. It is true if none did.
pub(super) async fn link(
    run: &mut Run<'_, impl Statements>,
    conversion: &Conversion,
    snapshot: &TableSnapshot,
) -> Step<bool> {
    // A REPLACE without an answer must not end after the pause, or it would drop the newest rows.
    if let Some(server) =
        snapshot.servers.iter().find(|server| server.running.keys().any(|id| id.starts_with(&prefix())))
    {
        return Err(waits(Rule::Y23, format!("waiting for an earlier statement on {}", server.label)).into());
    }
    let mut each = Vec::new();
    for (server, Both { old, new }) in pairs(&run.record.names, conversion, snapshot)? {
        let Unlinked { to_replace, to_drop } = Unlinked::of(&old.parts, &new.parts);
        let batches = [(to_replace, Some(&old.name)), (to_drop, None)].into_iter().flat_map(|(ids, from)| {
            let statement = |ids: &[String]| Statement::Link {
                table: new.name.clone(),
                from: from.cloned(),
                partitions: ids.to_vec(),
            };
            Vec::from_iter(ids.chunks(PARTITIONS_AT_ONCE).map(statement))
        });
        each.push((server, Vec::from_iter(batches)));
    }
    let is_linked = each.iter().all(|(_, batches)| batches.is_empty());
    loop {
        let next =
            Vec::from_iter(each.iter_mut().filter_map(|(server, batches)| Some((*server, batches.pop()?))));
        if next.is_empty() {
            return Ok(is_linked);
        }
        send(run, "REPLACE PARTITION", next).await?;
    }
}

/// The part of the pause that `maxPauseSeconds` limits. `doing` names the present step.
pub(super) async fn until_linked(
    run: &mut Run<'_, impl Statements>,
    conversion: &Conversion,
    survey: &Survey,
    doing: &mut &'static str,
) -> Step<()> {
    let (port, table, levels) = (run.port, run.record.names.target_name(), run.record.feeding_levels());
    for (at, level) in levels.iter().enumerate() {
        *doing = "pausing the tables";
        pause_tables(run, &survey.snapshot, level).await?;
        *doing = "waiting for running inserts";
        drain(run, &survey.background(|table| level.contains(table) || at + 1 == levels.len())).await?;
    }
    *doing = "creating the new view";
    pause_tables(run, &survey.snapshot, std::slice::from_ref(&table)).await?;
    create_spares(run, &conversion.view).await.map_err(|stop| match stop {
        // Further pauses would only end the same way.
        Stop::Wait(why) if why.severity == Severity::Block => Stop::Fail(why),
        other => other,
    })?;
    *doing = "linking the partitions";
    let ask = with_views(&run.record, SnapshotRequest::of(&run.record.names));
    loop {
        sync(port, inner_tables(&conversion.view, &survey.snapshot)?).await?;
        let snapshot = port.snapshot(&ask).await.whole()?;
        if !link(run, conversion, &snapshot).await? {
            continue;
        }
        *doing = "waiting for the replicas";
        let firsts = pairs(&run.record.names, conversion, &snapshot)?;
        // Another replica may show a DROP PART that the first has yet to run.
        let agrees = |(server, inner): &(&Server, &Table)| {
            let mut own =
                firsts.iter().filter(|(first, tables)| first.group_of(tables.old) == server.group_of(inner));
            own.all(|(_, tables)| Linked::of(&tables.old.parts).holds_for(&inner.parts))
        };
        if inner_tables(&conversion.view, &snapshot)?.iter().all(agrees) {
            sync(port, snapshot.among(&[table])).await?;
            let linked = firsts.iter().map(|(_, tables)| Linked::of(&tables.old.parts)).collect();
            run.record.conversion = Some(Conversion { linked: Some(linked), ..conversion.clone() });
            return Ok(());
        }
        port.sleep(POLL_MS).await;
    }
}

/// Returns when every server has the spares, with the live view's query and security, and has shown that it can exchange two views.
async fn create_spares(run: &mut Run<'_, impl Statements>, view: &TableName) -> Step<()> {
    let (port, table) = (run.port, run.record.names.target_name());
    let names =
        [(); SPARES].map(|()| Role::Exchangeable.name(&table, &FenceToken::draw(&port.random()).to_string()));
    let ask = SnapshotRequest::without_parts(&run.record.names, vec![view.clone()]);
    let before = port.snapshot(&ask).await.whole()?;
    if let Some((_, old)) = before.servers.iter().flat_map(|server| spares(server, &table)).next() {
        return Err(waits(Rule::Y23, format!("an earlier pause has left the view {}", old.name.table)).into());
    }
    let mut statements = Vec::new();
    for (server, live) in leaders(&before, view) {
        let definition = definition(live, &table).ok_or_else(invariant)?;
        let spare = |name: &TableName| NewTable {
            name: name.clone(),
            is_view: true,
            definition: definition.clone(),
            target: table.clone(),
            uuid: (!live.in_replicated_database).then(|| super::creation::random_uuid(port)),
            ..NewTable::default()
        };
        statements.extend(names.iter().map(|name| (server, Statement::Create(spare(name)))));
    }
    send(run, "the CREATE of the new view", statements).await?;
    let mut snapshot = port.snapshot(&ask).await.whole()?;
    while snapshot.among(&names).len() < SPARES * snapshot.servers.len() {
        port.sleep(POLL_MS).await;
        snapshot = port.snapshot(&ask).await.whole()?;
    }
    let meaning =
        |view: &Table| (Security::of(&view.create_query), text_of(&view.create_query).map(str::to_owned));
    let differs =
        |(server, spare): &(&Server, &Table)| server.named(view).map(meaning) != Some(meaning(spare));
    if let Some((server, _)) = snapshot.among(&names).into_iter().find(differs) {
        let why = format!(
            "would get another query or SQL SECURITY on {}, whose defaults have changed; state its SQL SECURITY with ALTER TABLE … MODIFY SQL SECURITY",
            server.label
        );
        return Err(refused(view, why).into());
    }
    let [one, other] = &names;
    let trial = |(server, _)| (server, Statement::Exchange(one.clone(), other.clone()));
    send(run, "an EXCHANGE of two views", leaders(&snapshot, view).into_iter().map(trial).collect()).await
}

/// How the query ids of these statements begin.
fn prefix() -> String {
    format!("{QUERY_PREFIX}link-")
}

async fn send(
    run: &mut Run<'_, impl Statements>,
    what: &str,
    statements: Vec<(&Server, Statement)>,
) -> Step<()> {
    if !run.journal.is_fresh() {
        run.save().await?;
    }
    let order = |(server, statement): &(&Server, Statement)| {
        let order = run.journal.order(&server.uuid, statement.clone());
        Order { query_id: order.query_id.replacen(QUERY_PREFIX, &prefix(), 1), ..order }
    };
    let orders = statements.iter().map(order).collect();
    for ((server, _), outcome) in statements.iter().zip(settings::send(run, orders).await?) {
        result_of(outcome).map_err(|error| match failed(what, &server.label, error) {
            why if why.code == ErrorCode::AccessDenied => why.remedied(GRANT_IT),
            why => why,
        })?;
    }
    Ok(())
}
