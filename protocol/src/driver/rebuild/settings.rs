//! Sets the marks, and gives the tables and the writers' workload their own settings back (Y-2, Y-4, Y-7).

use super::failure::done;
use super::port::{Order, Statement, Statements};
use super::run::Run;
use super::stop::{POLL_MS, Step};
use crate::authority::local::LocalOutcome;
use crate::driver::intent::invariant;
use crate::observation::rebuild::{Server, SnapshotRequest, Table, TableSnapshot};
use crate::rebuild::writers::workload::Workload;
use crate::record::rebuild::Rate;
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::types::limits::DISPATCH_PERMIT_MS_MAX;

/// How long an ALTER without an answer is expected to arrive.
pub(super) const LATE_MS: u64 = DISPATCH_PERMIT_MS_MAX + 2_000;

/// The value that one setting of a table on one server is to get.
pub(super) struct Change<'a> {
    pub(super) server: &'a Server,
    pub(super) table: &'a Table,
    pub(super) mark: Mark,
    /// Without a value, the setting is reset.
    pub(super) value: Option<String>,
}

/// Gives each of these tables the mark, or else its own value of that setting. It is true if any of them had to be altered.
pub(super) async fn set(
    run: &mut Run<'_, impl Statements>,
    mark: Mark,
    is_wanted: bool,
    tables: Vec<(&Server, &Table)>,
) -> Step<bool> {
    let mut changes = Vec::new();
    for (server, table) in tables.into_iter().filter(|(_, table)| table.has(mark) != is_wanted) {
        run.record.remember(server, table, mark);
        let own = run.record.remembered(server, table, mark);
        let value = if is_wanted { Some(mark.value().to_owned()) } else { own };
        changes.push(Change { server, table, mark, value });
    }
    if changes.is_empty() {
        return Ok(false);
    }
    if run.is_unsaved() || !run.journal.is_fresh() {
        run.save().await?;
    }
    alter(run, changes).await.map(|()| true)
}

/// Sends the changes side by side, and resets the settings of one table together. In a `Replicated` database only the first server's
/// statement for each name is sent, and the log does the rest.
pub(super) async fn alter(run: &mut Run<'_, impl Statements>, changes: Vec<Change<'_>>) -> Step<()> {
    let mut alters: Vec<(&Server, &Table, Statement)> = Vec::new();
    let mut seen: Vec<(&TableName, Mark)> = Vec::new();
    for Change { server, table, mark, value } in changes {
        if table.in_replicated_database && seen.contains(&(&table.name, mark)) {
            continue;
        }
        seen.push((&table.name, mark));
        let resets = alters.iter_mut().find_map(|(its, of, statement)| match statement {
            Statement::Reset { marks, .. } if its.uuid == server.uuid && of.name == table.name => Some(marks),
            _ => None,
        });
        let name = table.name.clone();
        match (value, resets) {
            (Some(value), _) => alters.push((server, table, Statement::Set { table: name, mark, value })),
            (None, Some(marks)) => marks.push(mark),
            (None, None) => alters.push((server, table, Statement::Reset { table: name, marks: vec![mark] })),
        }
    }
    let orders =
        alters.iter().map(|(server, _, statement)| run.journal.order(&server.uuid, statement.clone()));
    let orders = orders.collect();
    let outcomes = send(run, orders).await?;
    for ((server, table, _), outcome) in alters.iter().zip(outcomes) {
        done(&format!("ALTER TABLE {} MODIFY SETTING", table.name.table), &server.label, outcome)?;
    }
    Ok(())
}

/// Gives the workload on each of these servers this rate (Y-17).
pub(super) async fn set_rates(
    run: &mut Run<'_, impl Statements>,
    changes: Vec<(&Server, Workload, Rate)>,
) -> Step<()> {
    let mut orders = Vec::new();
    for (server, workload, rate) in &changes {
        let definition = workload.with_rate(rate).ok_or_else(invariant)?;
        orders.push(run.journal.order(&server.uuid, Statement::Workload(definition)));
    }
    let outcomes = send(run, orders).await?;
    for ((server, workload, _), outcome) in changes.iter().zip(outcomes) {
        done(&format!("CREATE OR REPLACE WORKLOAD {}", workload.name), &server.label, outcome)?;
    }
    Ok(())
}

pub(super) async fn send(run: &mut Run<'_, impl Statements>, orders: Vec<Order>) -> Step<Vec<LocalOutcome>> {
    // If this future is dropped, the statements count as unanswered.
    let before = std::mem::replace(run.late_until_ms, run.now_ms() + LATE_MS);
    let outcomes = run.journal.send(orders).await?;
    if !outcomes.contains(&LocalOutcome::Unknown) {
        *run.late_until_ms = before;
    }
    Ok(outcomes)
}

/// Returns when these tables are paused on every replica.
pub(super) async fn pause_tables(
    run: &mut Run<'_, impl Statements>,
    before: &TableSnapshot,
    level: &[TableName],
) -> Step<()> {
    if !run.journal.is_fresh() {
        run.save().await?;
    }
    let (tables, mark) = (before.among(level), Mark::Pause);
    // In a `Replicated` database the other replicas follow the log.
    let mut is_pending = tables.iter().any(|(_, table)| table.in_replicated_database);
    let paused = |(server, table)| Change { server, table, mark, value: Some(mark.value().to_owned()) };
    alter(run, tables.into_iter().map(paused).collect()).await?;
    let ask = SnapshotRequest::without_parts(&run.record.names, level.to_vec());
    while is_pending {
        run.port.sleep(POLL_MS).await;
        let snapshot = run.port.snapshot(&ask).await.whole()?;
        is_pending = snapshot.among(level).iter().any(|(_, table)| !table.has(mark));
    }
    Ok(())
}
