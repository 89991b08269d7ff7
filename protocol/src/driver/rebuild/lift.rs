//! Y-6 to Y-8: ends a pause, audits the old table, and restores the settings. Each step follows from what the servers show.

use super::audit::audit;
use super::deadline::POLL_MS;
use super::drain::writes;
use super::fate::{Fate, fence};
use super::port::{Background, RebuildPort, Statement, Writes};
use super::run::Run;
use super::settings::{Change, alter};
use super::stop::{Step, waits};
use crate::observation::rebuild::{Server, SnapshotRequest, Table, TableSnapshot};
use crate::observation::unread::read_failures;
use crate::record::rebuild::{Ending, Rebuild, Stage, table_names};
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::rule::Rule;

/// One pass watches a switch for this long.
const WATCH_MS: u64 = 3_000;
const LATE_POLL_MS: u64 = 250;
const PAUSES_KEPT: usize = 16;
/// The status has room for few warnings.
const COPIES_NAMED: usize = 5;

/// Returns when no table is paused, and when all settings are restored if the rebuild has an ending.
/// `earlier` keeps the inserts that were running at the end of the switch.
pub(super) async fn lift(run: &mut Run<'_, impl RebuildPort>, earlier: &mut Option<Writes>) -> Step<()> {
    if !matches!(run.record.stage, Stage::Lifting | Stage::Ended) {
        run.record.begin_lifting();
        run.save().await?;
        stop_copies(run).await?;
    }
    let until_ms = run.now_ms() + WATCH_MS;
    let mut is_renewed = false;
    loop {
        let begun_ms = run.now_ms();
        let why = match turn(run, earlier, std::mem::take(&mut is_renewed)).await? {
            // The next pass would have to write again, so on slow servers none would ever send.
            Turn::Renewed => {
                is_renewed = true;
                continue;
            }
            Turn::Done if begun_ms >= *run.late_until_ms => break,
            // The pass waits itself, because a new process would begin this wait again.
            Turn::Done => {
                run.port.sleep(LATE_POLL_MS).await;
                continue;
            }
            Turn::Waits(why) => why,
        };
        if run.now_ms() > until_ms {
            return Err(waits(Rule::Y6, why).into());
        }
        run.port.sleep(POLL_MS).await;
    }
    if run.record.stage == Stage::Ended {
        return Ok(());
    }
    warn_of_copied_pauses(run).await?;
    run.record.finish_lifting();
    run.save().await
}

/// `CREATE TABLE … AS` a paused table copies its settings. The rebuild may have no rights on that table, so it only names it.
async fn warn_of_copied_pauses(run: &mut Run<'_, impl RebuildPort>) -> Step<()> {
    if run.record.pauses_ms.is_empty() || run.record.ending.is_none() {
        return Ok(());
    }
    let paused = run.port.paused_tables().await?;
    // Otherwise the paused tables may be those of the other rebuild, which names the rest when it ends.
    if run.journal.turn().await?.1.is_none() {
        let resets = Mark::ALL.map(Mark::setting).join(", ");
        run.view.warnings.extend(paused.iter().take(COPIES_NAMED).map(|TableName { database, table }| {
            format!("{database}.{table} was created from a paused table, and refuses inserts until you run on every replica: ALTER TABLE … RESET SETTING {resets}")
        }));
    }
    Ok(())
}

async fn stop_copies(run: &Run<'_, impl RebuildPort>) -> Step<()> {
    let open = run
        .record
        .groups
        .iter()
        .filter_map(|group| group.open.as_ref())
        .filter(|_| run.record.ending.is_some());
    let kills =
        open.map(|it| (it.server.clone(), run.journal.query_id(), Statement::Kill(it.query_id.clone())));
    run.journal.send(kills.collect()).await.map(drop)
}

enum Turn {
    Done,
    /// It has written the record, so that the next turn may send statements.
    Renewed,
    Waits(&'static str),
}

async fn turn(
    run: &mut Run<'_, impl RebuildPort>,
    earlier: &mut Option<Writes>,
    is_renewed: bool,
) -> Step<Turn> {
    let begun_ms = run.port.now().wall_ms;
    let fate = fence(run).await?;
    let sources = run.record.routes().iter().map(|it| it.source.clone());
    let ask = SnapshotRequest::hurried(
        &run.record.names,
        run.record.feeding_levels().into_iter().flatten().chain(sources).collect(),
    );
    let snapshot = run.port.snapshot(&ask).await;
    if fate == Fate::Abandoned && run.record.ending.is_none() {
        let message = "a verdict ended the rebuild's publication; rows that reached the new table meanwhile are still in it";
        run.record.ending = Some(Ending::failed(&Rule::J2.blocks(ErrorCode::OutcomeUnknown, message)));
    }
    let restoring = Restoring { record: &run.record, fate, snapshot: &snapshot };
    let mut steps = restoring.steps();
    if restoring.have_all_switched()
        && let Some(rebalance) = &mut run.record.rebalance
    {
        rebalance.switched_ms.get_or_insert(run.port.now().wall_ms);
    }
    let lifts = |change: &Change<'_>| change.2 == Mark::Pause;
    if steps.iter().flatten().any(lifts) && run.journal.turn().await?.1.is_some() {
        steps.iter_mut().for_each(|step| step.retain(|change| !lifts(change)));
    }
    if steps.iter().any(|step| !step.is_empty()) {
        if !(is_renewed || run.journal.is_fresh()) {
            // Only a write shows that nobody has gone on with the rebuild. All that was read before it is read again.
            return run.save().await.map(|()| Turn::Renewed);
        }
        let mut result = Ok(());
        for step in steps.into_iter().filter(|step| !step.is_empty()) {
            // One server that fails must not keep the feeding tables of the others paused.
            result = result.and(alter(run, step).await);
        }
        return result.map(|()| Turn::Waits("restoring the tables' settings"));
    }
    let is_paused =
        |server: &Server| server.tables.iter().any(|it| it.name == ask.target && it.has(Mark::Pause));
    if !(snapshot.servers.is_empty() || snapshot.servers.iter().any(is_paused))
        && let Some(since_ms) = run.record.paused_ms.take()
    {
        run.record.pauses_ms.push(begun_ms.saturating_sub(since_ms));
        run.record.pauses_ms.drain(..run.record.pauses_ms.len().saturating_sub(PAUSES_KEPT));
        run.save().await?;
    }
    read_failures(&snapshot.failures).map_or(Ok(()), Err)?;
    match fate {
        Fate::Dispatched => Ok(Turn::Waits("waiting for the publication to switch every replica")),
        Fate::Switched if !matches!(run.record.ending, Some(Ending::Switched { .. })) => {
            // An insert that found the old table by name may start on it as soon as that is no longer paused.
            let background =
                Background { consumers: table_names(&run.record.consumers), ..Background::default() };
            let running = writes(run.port, &run.record.names, &background).await?;
            *earlier = Some(earlier.as_ref().map_or_else(|| running.clone(), |before| before & &running));
            if earlier.as_ref().is_some_and(Writes::is_empty) {
                audit(run, &snapshot).await?;
                run.save().await?;
            } else {
                run.port.sleep(LATE_POLL_MS).await;
            }
            Ok(Turn::Waits("auditing the old table, once its running inserts have ended"))
        }
        _ => Ok(Turn::Done),
    }
}

/// Which settings may be restored now.
struct Restoring<'r, 'l> {
    record: &'r Rebuild,
    fate: Fate,
    snapshot: &'l TableSnapshot,
}

impl<'l> Restoring<'_, 'l> {
    /// The target first, then each level of feeding tables from the nearest, and last the block numbers.
    fn steps(&self) -> Vec<Vec<Change<'l>>> {
        let Self { record, fate, .. } = *self;
        let is_feeder = |level: &[(String, String)], table: &Table| {
            level.iter().any(|(database, name)| (database, name) == (&table.name.database, &table.name.table))
        };
        let is_old = |table: &Table| record.uuids.old.contains(&table.uuid);
        let audit = match &record.ending {
            Some(Ending::Switched { late_rows, .. }) => Some(late_rows.is_none()),
            _ => None,
        };
        let own = |table: &Table| match fate {
            _ if is_feeder(&record.feeders.concat(), table) => false,
            Fate::Dispatched => self.is_new_target(table),
            Fate::Switched => !is_old(table) || audit.is_some(),
            Fate::Unchanged | Fate::Abandoned => true,
        };
        let mut steps = vec![self.changes(Mark::Pause, own)];
        // A live table must merge, however long the other replicas take.
        steps[0].extend(self.changes(Mark::Hold, |table| self.is_new_target(table)));
        steps.extend(
            record
                .feeders
                .iter()
                .rev()
                .map(|level| self.changes(Mark::Pause, |table| is_feeder(level, table))),
        );
        if record.ending.is_some() && fate != Fate::Dispatched && (fate != Fate::Switched || audit.is_some())
        {
            let is_own = |table: &Table| is_old(table) || record.uuids.new.contains(&table.uuid);
            steps.push(self.changes(Mark::Hold, |table| is_own(table) && !self.is_new_target(table)));
            steps.push(self.changes(Mark::Numbering, |table| {
                (is_own(table) || self.is_marked_source(table)) && !(is_old(table) && audit == Some(false))
            }));
        }
        steps
    }

    /// After the end, the mark could be that of a later rebuild.
    fn is_marked_source(&self, table: &Table) -> bool {
        self.record.stage != Stage::Ended
            && self.record.backfill.as_ref().is_some_and(|it| it.marked.contains(&table.uuid))
    }

    fn have_all_switched(&self) -> bool {
        let has_switched = |server: &Server| server.tables.iter().any(|table| self.is_new_target(table));
        self.snapshot.failures.is_empty() && self.snapshot.servers.iter().all(has_switched)
    }

    fn is_new_target(&self, table: &Table) -> bool {
        table.name.table == self.record.names.target && self.record.uuids.new.contains(&table.uuid)
    }

    fn changes(&self, mark: Mark, wanted: impl Fn(&Table) -> bool) -> Vec<Change<'l>> {
        let is_dispatched = self.fate == Fate::Dispatched;
        let is_clear =
            |server: &&Server| !is_dispatched || server.tables.iter().any(|table| self.is_new_target(table));
        let mut changes = Vec::new();
        for server in self.snapshot.servers.iter().filter(is_clear) {
            for table in server.tables.iter().filter(|table| wanted(table)) {
                // The publication knows the new table without these settings, so its own value has to wait.
                let own = self
                    .record
                    .remembered(server, table, mark)
                    .filter(|_| !(is_dispatched && self.is_new_target(table)));
                let is_missing = own.is_some()
                    && mark.value_in(&table.engine_full).is_none()
                    && self.record.stage != Stage::Ended;
                if table.has(mark) || is_missing {
                    changes.push((server, table, mark, own));
                }
            }
        }
        changes
    }
}
