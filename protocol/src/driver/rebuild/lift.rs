//! Ends a pause, audits the old table, and restores the settings. Each step follows from what the servers show (Y-6 to Y-8).

use super::audit::audit;
use super::compare::Comparer;
use super::creation;
use super::drain::writers;
use super::fate::{Fate, fence};
use super::opening::Opening;
use super::port::{RebuildPorts, Statement};
use super::query_log::{Refusals, Refused};
use super::request::Wish;
use super::restoring::Restoring;
use super::run::Run;
use super::settings::{Change, alter, set_rates};
use super::stop::{POLL_MS, Step, Stop, waits};
use super::survey::Background;
use super::views::{Due, ViewSwitch, with_views};
use crate::admission::activity::Drain;
use crate::driver::ports::Catalog;
use crate::observation::rebuild::{Server, SnapshotRequest, TableSnapshot};
use crate::record::rebuild::{Ending, Stage, table_names};
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Severity;
use crate::types::identity::RETIRED_INFIX;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// One pass watches a switch for this long.
const WATCH_MS: u64 = 3_000;
const LATE_POLL_MS: u64 = 250;
const SWITCHING: &str = "waiting for the publication to switch every replica";
const PAUSES_KEPT: usize = 16;
/// The status has room for few warnings.
const COPIES_NAMED: usize = 5;
const CLIENTS_NAMED: usize = 8;

/// The end of a pause, or of the whole rebuild.
pub(super) struct Lifting<'a, 'r, P> {
    pub(super) run: &'a mut Run<'r, P>,
    pub(super) comparer: &'a mut Comparer,
    /// What the pauses before the last one have refused.
    pub(super) refused: &'a Refused,
    pub(super) views: &'a mut ViewSwitch,
    /// An ALTER that pauses a table may arrive until this time of the monotonic clock.
    pub(super) pauses_until_ms: u64,
    /// The inserts that were running or queued at the end of the switch, and have not ended yet.
    pub(super) inserts_at_switch: &'a mut Drain,
}

enum Progress {
    Done,
    /// The record was written, so that the next call may send statements.
    Saved,
    /// The workload stays closed, because an ALTER may still pause a table.
    Late,
    /// Every replica takes inserts again, and the publication has yet to retire the old table.
    Retiring,
    Waits(&'static str),
}

impl<P: RebuildPorts> Lifting<'_, '_, P> {
    /// Returns when no table is paused, and when all settings are restored if the rebuild has an ending.
    pub(super) async fn finish(mut self) -> Step<()> {
        if !matches!(self.run.record.stage, Stage::Lifting | Stage::Ended) {
            self.run.record.begin_lifting();
            self.run.save().await?;
            self.stop_copies().await?;
        }
        let until_ms = self.run.now_ms() + WATCH_MS;
        let mut was_saved = false;
        loop {
            let begun_ms = self.run.now_ms();
            match self.advance(std::mem::take(&mut was_saved)).await? {
                // The next pass would have to write again, so on slow servers none would ever send.
                Progress::Saved => was_saved = true,
                Progress::Done if begun_ms >= *self.run.late_until_ms => break,
                // The pass waits itself, because a new process would begin this wait again.
                Progress::Done | Progress::Late => self.run.port.sleep(LATE_POLL_MS).await,
                Progress::Waits(why) if self.run.now_ms() > until_ms => {
                    return Err(waits(Rule::Y6, why).into());
                }
                Progress::Retiring if self.run.now_ms() > until_ms => {
                    return Err(waits(Rule::Y6, SWITCHING).into());
                }
                Progress::Retiring => self.run.port.wait_for_the_publication().await,
                Progress::Waits(_) => self.run.port.sleep(POLL_MS).await,
            }
        }
        self.note_refused_inserts().await?;
        if self.run.record.stage == Stage::Ended {
            return Ok(());
        }
        self.warn_of_copied_pauses().await?;
        self.run.record.finish_lifting();
        self.run.save().await
    }

    /// A client that no survey has seen may have lost inserts in the pause. The record names it before the rebuild ends (Y-9).
    async fn note_refused_inserts(&mut self) -> Step<()> {
        let Run { port, request, record, view, .. } = &mut *self.run;
        if record.pauses_ms.is_empty() {
            return Ok(());
        }
        let is_final = record.stage == Stage::Ended;
        let is_accepted = request.accepted.contains(&Risk::LostInserts);
        let is_switched =
            matches!(record.ending, Some(Ending::Switched { .. })) || record.converted_view().is_some();
        let refusals = match self.refused.until_now(*port, record).await {
            Ok(refusals) => Some(refusals),
            // Only a success has to wait for the log. After a pause without a switch, the next read covers this time too.
            Err(why) if is_switched && !(is_final || is_accepted || request.wish == Wish::Cancel) => {
                return Err(why.into());
            }
            Err(_) => None,
        };
        let (by_user, lost) = refusals.map(|Refusals { by_user, lost }| (by_user, lost)).unzip();
        view.refused_inserts = by_user;
        if !is_final {
            let all = std::mem::take(&mut record.lost_inserts).into_iter().chain(lost.unwrap_or_default());
            record.lost_inserts = all.filter(|_| !is_accepted).take(CLIENTS_NAMED).collect();
        }
        Ok(())
    }

    async fn stop_copies(&self) -> Step<()> {
        let Run { record, journal, .. } = &*self.run;
        let open = record.groups.iter().filter_map(|it| it.open.as_ref()).filter(|_| record.ending.is_some());
        let kills = open.map(|it| journal.order(&it.server, Statement::Kill(it.query_id.clone())));
        journal.send(kills.collect()).await.map(drop)
    }

    /// Reads the publication's record and the tables, and does the one thing that is due.
    async fn advance(&mut self, was_saved: bool) -> Step<Progress> {
        let begun = self.run.port.now();
        let fate = fence(self.run).await?;
        let record = &self.run.record;
        let sources = record.flow.origin.sources();
        let others = record.feeding_levels().into_iter().flatten().chain(sources).collect();
        let snapshot = self
            .run
            .port
            .snapshot(&with_views(record, SnapshotRequest::hurried(&record.names, others)))
            .await;
        self.note_the_outcome(fate, &snapshot);
        let Due { statements, held } = self.views.due(self.run, fate, &snapshot).await?;
        let steps = self
            .due_changes(Restoring { record: &self.run.record, fate, snapshot: &snapshot, held: &held })
            .await?;
        let mut opening = Opening::read(self.run, &snapshot).await?;
        // An ALTER that pauses a table late would refuse the writers. After a dispatch, all of them have been answered.
        let stays_closed =
            fate == Fate::Unchanged && begun.boot_ms < self.pauses_until_ms && !opening.due.is_empty();
        if stays_closed {
            opening.due.clear();
        }
        if !(statements.is_empty() && steps.is_empty() && opening.due.is_empty()) {
            return self.restore(statements, opening, steps, was_saved).await;
        }
        if !held.is_empty() {
            snapshot.whole()?;
            return Ok(Progress::Waits(
                "waiting until every replica has switched the view, and its running inserts have ended",
            ));
        }
        if stays_closed {
            return Ok(Progress::Late);
        }
        opening.unread.map_or(Ok(()), Err)?;
        self.note_the_end_of_the_pause(&snapshot, begun.wall_ms).await?;
        let snapshot = snapshot.whole()?;
        match fate {
            Fate::Dispatched if self.run.record.paused_ms.is_none() => Ok(Progress::Retiring),
            Fate::Dispatched => Ok(Progress::Waits(SWITCHING)),
            Fate::Switched if !matches!(self.run.record.ending, Some(Ending::Switched { .. })) => {
                self.audit_once_idle(&snapshot).await?;
                Ok(Progress::Waits("auditing the old table, once its running inserts have ended"))
            }
            Fate::Unchanged if self.run.record.ending.is_some() => {
                self.drop_candidate(&snapshot, was_saved).await
            }
            _ => Ok(Progress::Done),
        }
    }

    fn note_the_outcome(&mut self, fate: Fate, snapshot: &TableSnapshot) {
        let record = &mut self.run.record;
        if fate == Fate::Abandoned && record.ending.is_none() {
            let message = "a verdict ended the rebuild's publication; rows that reached the new table meanwhile are still in it";
            record.ending = Some(Ending::failed(&Rule::J2.blocks(ErrorCode::OutcomeUnknown, message)));
        }
        let have_all_switched =
            Restoring { record, fate, snapshot, held: &BTreeSet::new() }.have_all_switched();
        if have_all_switched && let Some(sharding) = record.flow.destination.sharding_mut() {
            sharding.switched_ms.get_or_insert(self.run.port.now().wall_ms);
        }
    }

    /// Leaves out the pauses while another rebuild has paused tables, because the two can share a feeding table.
    async fn due_changes<'s>(&self, restoring: Restoring<'_, 's>) -> Step<Vec<Vec<Change<'s>>>> {
        let mut steps = restoring.steps();
        let lifts_a_pause = steps.iter().flatten().any(|it| it.mark == Mark::Pause);
        if lifts_a_pause && self.run.journal.turn().await?.1.is_some() {
            steps.iter_mut().for_each(|step| step.retain(|it| it.mark != Mark::Pause));
        }
        steps.retain(|step| !step.is_empty());
        Ok(steps)
    }

    async fn restore(
        &mut self,
        of_views: Vec<(&Server, Statement)>,
        opening: Opening<'_>,
        steps: Vec<Vec<Change<'_>>>,
        was_saved: bool,
    ) -> Step<Progress> {
        if !(was_saved || self.run.journal.is_fresh()) {
            // Only a write shows that nobody has gone on with the rebuild. All that was read before it is read again.
            return self.run.save().await.map(|()| Progress::Saved);
        }
        let mut result = if opening.due.is_empty() { Ok(()) } else { set_rates(self.run, opening.due).await };
        if !of_views.is_empty() {
            result = result.and(self.views.send(self.run, of_views).await);
        }
        for step in steps {
            // One server that fails must not keep the feeding tables of the others paused.
            result = result.and(alter(self.run, step).await);
        }
        result.map(|()| Progress::Waits("restoring the tables' settings"))
    }

    /// A DROP that the server refuses for good must not keep the rebuild from ending (Y-16).
    async fn drop_candidate(&mut self, snapshot: &TableSnapshot, was_saved: bool) -> Step<Progress> {
        let holders = creation::holders(&self.run.record, snapshot);
        if holders.is_empty() {
            return Ok(Progress::Done);
        }
        if !(was_saved || self.run.journal.is_fresh()) {
            return self.run.save().await.map(|()| Progress::Saved);
        }
        match creation::drop_on(self.run, &holders).await {
            Err(Stop::Wait(why)) if why.severity == Severity::Block => {
                self.run.view.warnings = vec![format!("{}; drop it yourself", why.message)];
                Ok(Progress::Done)
            }
            dropped => {
                self.run.view.has_dropped_candidate = dropped.is_ok();
                dropped.map(|()| Progress::Waits("dropping the candidate"))
            }
        }
    }

    async fn note_the_end_of_the_pause(&mut self, snapshot: &TableSnapshot, at_ms: u64) -> Step<()> {
        let record = &mut self.run.record;
        let targets = snapshot.among(&[SnapshotRequest::of(&record.names).target]);
        let is_over = !snapshot.servers.is_empty() && targets.iter().all(|(_, it)| !it.has(Mark::Pause));
        let Some(since_ms) = record.paused_ms.take_if(|_| is_over) else { return Ok(()) };
        record.pauses_ms.push(at_ms.saturating_sub(since_ms));
        record.pauses_ms.drain(..record.pauses_ms.len().saturating_sub(PAUSES_KEPT));
        self.run.save().await
    }

    /// An insert that has found the old table by name may start on it as soon as that is no longer paused. So the audit waits for it.
    /// It also waits for the asynchronous inserts that are queued for the old table, whose flush fails.
    async fn audit_once_idle(&mut self, snapshot: &TableSnapshot) -> Step<()> {
        let consumers = table_names(&self.run.record.consumers);
        let activity = self.run.port.catalog().running_writes().await;
        let running = writers(self.run, &activity, &Background { consumers, ..Background::default() })?;
        if !self.inserts_at_switch.look(running).is_empty() {
            self.run.port.sleep(LATE_POLL_MS).await;
            return Ok(());
        }
        audit(self.run, self.comparer, snapshot).await?;
        self.run.save().await
    }

    /// `CREATE TABLE … AS` a paused table copies its settings. The rebuild may have no rights on that table, so it only names it.
    async fn warn_of_copied_pauses(&mut self) -> Step<()> {
        if self.run.record.pauses_ms.is_empty() || self.run.record.ending.is_none() {
            return Ok(());
        }
        let mut paused = self.run.port.paused_tables().await?;
        // An old table may keep its pause after a failed audit.
        paused.retain(|it| !it.table.contains(RETIRED_INFIX));
        // If another rebuild has the turn to pause, these tables may be its own. That rebuild then warns when it ends.
        if !paused.is_empty() && self.run.journal.turn().await?.1.is_none() {
            let resets = [Mark::Pause, Mark::Numbering, Mark::Hold].map(Mark::setting).join(", ");
            self.run.view.warnings.extend(paused.iter().take(COPIES_NAMED).map(|TableName { database, table }| {
                format!("{database}.{table} was created from a paused table, and refuses inserts until you run on every replica: ALTER TABLE … RESET SETTING {resets}")
            }));
        }
        Ok(())
    }
}
