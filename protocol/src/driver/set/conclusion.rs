//! What a pass over a set says of the set, and of each table.

use super::SetTracker;
use super::coordinator::{Outcome, Role};
use super::pass::{Pass, Table};
use crate::driver::standing::ended;
use crate::driver::{
    Conclusion, End, Following, Held, Memory, ObjectState, Report, Requeue, RetryStatus, SetConflicts, Tick,
    troubled,
};
use crate::record::{Ending, SetEnding};
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::limits::STALE_READ_MS_MAX;
use crate::types::phase::Phase;
use crate::types::rule::Rule;

/// The result of a pass for the set's object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetConclusion {
    /// The outcome. A table's findings begin with its name. The record is the set's first, or another that the set holds.
    pub set: Conclusion,
    /// In the order of the request. No table has failed or is gone unless the set is.
    pub tables: Vec<Conclusion>,
    /// what an approval must quote; none = none is needed, or not every table has passed its checks.
    pub approval_digest: Option<Digest>,
    /// Verified writes of records.
    pub writes: usize,
}

impl SetConclusion {
    /// Applies to the tables what only the set's object can tell.
    pub(super) fn of(objects: &[&ObjectState], report: Report, mut tables: Vec<Conclusion>) -> Self {
        let object = ObjectState {
            holds_record: objects.iter().any(|object| object.holds_record),
            blocked_by: None,
            retry: RetryStatus::default(),
            ..objects.first().map(|first| (*first).clone()).unwrap_or_default()
        };
        let set = Conclusion::of(&object, report);
        let is_over = matches!(set.report.end, End::Failed | End::Gone);
        for table in tables.iter_mut().filter(|table| table.report.end != End::Succeeded) {
            let report = &mut table.report;
            if is_over {
                if report.end != End::Failed || set.report.end == End::Gone {
                    report.findings.clone_from(&set.report.findings);
                }
                (report.end, report.requeue) = (set.report.end, set.report.requeue);
                table.release_pending = set.release_pending;
            } else if matches!(report.end, End::Failed | End::Gone) {
                report.end = End::Waiting;
            }
        }
        Self { set, tables, approval_digest: None, writes: 0 }
    }
}

/// A table's object without what only ends the set as a whole.
pub(super) fn of_table(object: &ObjectState, objects: &[&ObjectState]) -> ObjectState {
    let holds_record = objects.iter().any(|object| object.holds_record);
    ObjectState { deleted: false, deadline_passed: false, holds_record, ..object.clone() }
}

impl Pass {
    /// `asked` has the object and the digest of the inputs of each table that was asked for. With `alone`, the one table is
    /// a publication, whose findings need no name.
    pub(super) fn conclude(
        mut self,
        outcome: Outcome,
        asked: &[(&ObjectState, String)],
        (alone, held): (bool, Option<Held>),
        tick: &Tick,
    ) -> (SetConclusion, SetTracker) {
        let objects: Vec<&ObjectState> = asked.iter().map(|(object, _)| *object).collect();
        self.note_stale(outcome, tick);
        let mut all = Vec::new();
        for at in 0..self.tables.len() {
            let mut report = self.report_of(at, tick);
            if report.held == Some(Held::Stopping) {
                report.held = held.clone().or(Some(Held::Suspended));
            }
            all.push(self.tables[at].conclude(report, asked.get(at), &objects, tick));
        }
        let mut report = self.report(outcome, &all, alone, tick);
        if report.end == End::Failed {
            // Whichever table somebody has reverted, its status names the rows that the revert has hidden.
            let hidden =
                |table: &Table| table.known.as_ref()?.record.hidden_by_revert(table.intent.operation);
            for report in all.iter_mut().map(|table| &mut table.report).chain([&mut report]) {
                report.findings.splice(..0, self.tables.iter().filter_map(hidden));
            }
        }
        let shown = self.shown().and_then(|at| self.tables[at].known.clone());
        let moves: usize = all.iter().map(|table| table.move_writes).sum();
        let passed =
            self.tables.iter().filter_map(|table| table.driver.as_ref()).map(|d| d.pass.report.passed.len());
        let writes = self.writes + moves + passed.sum::<usize>();
        let mut conflicts = SetConflicts::default();
        conflicts.waited_for = all.iter().find_map(|table| table.conflicts.waited_for.clone());
        conflicts.reset = all.iter().map(|table| table.conflicts.reset).sum();
        conflicts.reference_resets = all.iter().map(|table| table.conflicts.reference_resets).sum();
        let is_held =
            |at: usize| all[at].report.findings.iter().any(|it| it.code == ErrorCode::AuthorityConflict);
        conflicts.guest_is_held = (0..all.len()).any(|at| self.role(at) == Role::Guest && is_held(at));

        let lost = |it: &Finding| it.code == ErrorCode::CasConflict && !it.is_about(Rule::C14);
        conflicts.yields = report.end == End::Waiting && report.findings.iter().any(lost);
        let has_rollups = self.rollups.have_joined && report.end == End::Waiting && report.held.is_none();
        let is_outdated =
            |finding: &&Finding| finding.is_about(Rule::Z5) && finding.severity == Severity::Wait;
        let rollups = Following {
            job: self.rollups.job.take().map(Box::new),
            has_result: self.has_result(),
            outdated: report.findings.iter().find(is_outdated).filter(|_| self.has_result()).cloned(),
            is_in_use: has_rollups || !self.coordinator.held().is_empty(),
            tables: self
                .rollups
                .positions
                .iter()
                .map(|at| (self.tables[*at].name.clone(), all[*at].clone()))
                .collect(),
        };
        all.truncate(asked.len());
        for table in &mut all {
            table.report.findings.extend(self.finding.clone());
            if let Some(audit) = table.audit.as_mut().filter(|_| self.approval_digest.is_some()) {
                audit.approval_digest = self.approval_digest;
                audit.findings.splice(..0, self.finding.clone());
            }
        }
        let extension = shown.as_ref().map(|stored| stored.record.extension.clone());
        let mut conclusion = SetConclusion::of(&objects, Report { stored: shown, ..report }, all);
        (conclusion.set.extension, conclusion.set.conflicts) = (extension.unwrap_or_default(), conflicts);
        conclusion.set.rollups = rollups;
        (conclusion.approval_digest, conclusion.writes) = (self.approval_digest, writes);
        self.tracker.tables = self.tables.into_iter().map(|table| (table.name, table.tracker)).collect();
        (conclusion, self.tracker)
    }

    /// The set's first record, or else one that it holds.
    fn shown(&self) -> Option<usize> {
        let held = self.coordinator.held();
        let is_first = |at: &usize| {
            let set = self.tables[*at].known.as_ref().and_then(|stored| stored.record.extension.set.as_ref());
            set.is_some_and(|set| set.id == self.set && set.first.is_none())
        };
        let has_ended = self.coordinator.ending().is_some();
        let first = (0..self.tables.len()).filter(|at| has_ended || held.contains(at)).find(is_first);
        first.or(held.first().copied())
    }

    /// C-13, S-5: records that contradict each other are read again, within bounds.
    fn note_stale(&mut self, outcome: Outcome, tick: &Tick) {
        let since = self.tracker.memory.stale_since.take().unwrap_or(tick.now.boot_ms);
        if outcome != Outcome::Stale {
            return;
        }
        self.tracker.memory.stale_since = Some(since);
        self.finding = Some(if tick.now.boot_ms.saturating_sub(since) > STALE_READ_MS_MAX {
            let message = "the Keeper records of the set keep contradicting each other, so Keeper or the control table may have been restored; see docs/operations/restores.md";
            Rule::S5.blocks(ErrorCode::AuthorityUnavailable, message)
        } else {
            Rule::S5.waits(
                ErrorCode::AuthorityUnavailable,
                "a Keeper record of the set was read too early; retrying",
            )
        });
    }

    /// The driver's report, with what the coordinator has found and written since.
    fn report_of(&mut self, at: usize, tick: &Tick) -> Report {
        let (is_rollup, undecided) =
            (self.rollups.positions.contains(&at), self.coordinator.ending().is_none());
        let is_held = self.coordinator.held().contains(&at);
        let table = &mut self.tables[at];
        let of_rollup =
            table.known.as_ref().filter(|_| is_rollup).and_then(|known| ended(known, table.intent.operation));
        let ended = self.coordinator.tables[at].ended.or(of_rollup);
        let idle =
            || Report { memory: table.tracker.memory.clone(), ..Report::of_nothing(End::Waiting, vec![]) };
        let mut report = table.report.take().unwrap_or_else(idle);
        let own = table
            .known
            .as_ref()
            .filter(|stored| is_held || stored.record.operation == table.intent.operation);
        report.stored = own.cloned();
        report.passed.extend(table.freed);
        report.converged |= is_held;
        let ruled = report.stored.as_ref().and_then(|stored| stored.record.ruled());
        let trouble =
            table.trouble.take().or((undecided && ruled == Some(Phase::Abandoned)).then(not_applied));
        match (ended, trouble) {
            (_, Some(finding)) if finding.code == ErrorCode::InternalInvariant => {
                (report.end, report.findings) = (End::Halted, vec![finding]);
            }
            (_, Some(finding)) => {
                report.findings.insert(0, finding);
                (report.end, report.requeue) =
                    troubled(&mut report.memory, &report.findings, tick.now, &tick.random);
            }
            (Some(Ending::Completed), None) if report.end != End::Succeeded => {
                (report.end, report.requeue, report.findings) = (End::Succeeded, Requeue::Never, vec![]);
            }
            (Some(Ending::Abandoned), None) if report.end != End::Failed => {
                (report.end, report.requeue, report.findings) =
                    (End::Failed, Requeue::Never, vec![reverted()]);
            }
            _ => {}
        }
        if let Some(known) = &table.known {
            report.fail_for_late_writes(&known.record, table.intent.operation);
        }
        if is_rollup {
            self.retell(at, &mut report, !is_held && ended.is_none());
        }
        report
    }

    fn report(&mut self, outcome: Outcome, tables: &[Conclusion], alone: bool, tick: &Tick) -> Report {
        let reports = || tables.iter().map(|table| &table.report);
        let any = |end: End| reports().any(|report| report.end == end);
        let asked =
            || reports().enumerate().filter(|(at, _)| self.role(*at) == Role::Published).map(|(_, r)| r);
        let holds = !self.coordinator.held().is_empty();
        let was_reverted = matches!(self.coordinator.ending(), Some(SetEnding::Revert(_)));
        let end = match outcome {
            _ if any(End::Halted)
                || self.finding.as_ref().is_some_and(|f| f.code == ErrorCode::InternalInvariant) =>
            {
                End::Halted
            }
            Outcome::Ended if any(End::Failed) || was_reverted => End::Failed,
            Outcome::Ended => End::Succeeded,
            Outcome::Unfinished if !holds && asked().all(|report| report.end == End::Gone) => End::Gone,
            Outcome::Unfinished
                if !holds
                    && self.coordinator.tables.iter().all(|t| t.ended.is_none())
                    && any(End::Failed) =>
            {
                End::Failed
            }
            _ if any(End::Stalled) => End::Stalled,
            _ => End::Waiting,
        };
        let named = |of: fn(&Report) -> &Vec<Finding>| {
            let mut all = Vec::new();
            // What has ended the set comes first, then what blocks it.
            let mut order: Vec<usize> = (0..tables.len()).collect();
            order.sort_by_key(|at| (tables[*at].report.end != end, tables[*at].report.end != End::Stalled));
            for at in order {
                let name = &self.tables[at].name;
                all.extend(of(&tables[at].report).iter().cloned().map(|mut finding| {
                    if !alone || at > 0 {
                        finding.message = format!("{}.{}: {}", name.database, name.table, finding.message);
                    }
                    finding
                }));
            }
            all
        };
        let mut report = Report {
            warnings: named(|report| &report.warnings),
            held: reports().find_map(|report| report.held.clone()),
            converged: asked().all(|report| report.converged),
            passed: reports().flat_map(|report| report.passed.iter().copied()).collect(),
            ..Report::of_nothing(end, named(|report| &report.findings))
        };
        if end == End::Failed && report.findings.is_empty() {
            report.findings.push(reverted());
        }
        if matches!(end, End::Waiting | End::Stalled) {
            let soonest = reports().map(|report| report.requeue).min().unwrap_or(Requeue::Never);
            (report.end, report.requeue) =
                pause(&mut self.tracker.memory, self.finding.as_ref(), (end, soonest), tick);
        }
        report.findings.splice(..0, self.finding.clone());
        report
    }
}

/// The set waits no longer than any table, and backs off by itself if no table has a reason.
fn pause(
    memory: &mut Memory,
    finding: Option<&Finding>,
    tables: (End, Requeue),
    tick: &Tick,
) -> (End, Requeue) {
    if finding.is_none() && tables.1 != Requeue::Never {
        memory.attempt = 0;
        return tables;
    }
    let (end, requeue) = troubled(memory, &Vec::from_iter(finding.cloned()), tick.now, &tick.random);
    (end.max(tables.0), requeue.min(tables.1))
}

impl Table {
    fn conclude(
        &mut self,
        report: Report,
        asked: Option<&(&ObjectState, String)>,
        objects: &[&ObjectState],
        tick: &Tick,
    ) -> Conclusion {
        let (object, inputs) =
            asked.map(|(object, inputs)| (of_table(object, objects), inputs.clone())).unwrap_or_default();
        let mut conclusion =
            self.tracker.after_pass(&object, self.intent.operation, inputs, report, tick.now);
        conclusion.extension =
            self.known.as_ref().map(|stored| stored.record.extension.clone()).unwrap_or_default();
        self.driver.iter().for_each(|driver| driver.pass.add_to(&mut conclusion));
        conclusion
    }
}

fn reverted() -> Finding {
    Rule::S4.blocks(
        ErrorCode::OutcomeUnknown,
        "a verdict reverted the set; publish again under new candidate names",
    )
}

fn not_applied() -> Finding {
    let message = "a NotApplied verdict has ended this table, so the set cannot be published; revert it with a Revert verdict";
    Rule::S4.blocks(ErrorCode::OutcomeUnknown, message)
}
