//! The way of a rebuild from its record to its pause. [`Steps::advance`] lists the steps.

use super::closing::Closing;
use super::compare::Comparer;
use super::conversion;
use super::copier::{Copier, VIEW_CHANGED, changed, ends_of_views};
use super::copy::{CopyState, RoundEnd, correct, follow_accepted_risks, give_up_merged_tails};
use super::drain::{send_queued_inserts, time_the_drain};
use super::pair::{Pair, check_kept};
use super::pause;
use super::pause::Switch;
use super::port::{ChecksumOf, Logged, Queries, ReadPorts, RebuildPorts, Rows, Statements, Tables};
use super::query_log::{Doubt, Refused, hidden_changes, void_after};
use super::reader::Reader;
use super::rehearsal::{Rehearsal, SLOW_SCAN, time_the_seal};
use super::request::{Readiness, Request, Wish};
use super::run::Run;
use super::stop::{IDLE_MS, RETRY_MS, Step, Stop, waits, within};
use super::survey::{Survey, Surveyor, survey, survey_conversion};
use super::views::ViewSwitch;
use crate::rebuild::changes::bulk::undo_all_tails;
use crate::rebuild::changes::void_all;
use crate::rebuild::chunks::chunk::Chunk;
use crate::rebuild::method::Method;
use crate::rebuild::writers::refresh;
use crate::record::rebuild::{Attempts, Conversion, Destination, Origin, Rebuild, Setbacks, Stage};
use crate::sql::parse::TableName;
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::risk::Risk;
use crate::types::rule::Rule;

/// After so many pauses without a switch, the rebuild is blocked until its spec changes.
const ATTEMPTS_MAX: u32 = 6;
const REHEARSAL_ROUNDS_MAX: u32 = 8;
/// A pass that begins this soon after the first comparison leaves the next round to the rehearsal.
const JUST_COMPARED_MS: u64 = 2_000;
/// A rebuild that has caught up says why it does not switch, once that has lasted so long.
const SILENT_MS_MAX: u64 = 10_000;

/// What the steps keep between passes.
#[derive(Debug, Clone, Default)]
pub(super) struct Steps {
    pub(super) copy: CopyState,
    pub(super) comparer: Comparer,
    pub(super) surveyor: Surveyor,
    /// What the pauses before the last one have refused.
    pub(super) refused: Refused,
    pub(super) views: ViewSwitch,
    backoff: Option<Backoff>,
    /// When the first comparison ended, by the monotonic clock.
    compared_ms: Option<u64>,
    /// Since when the rebuild has been caught up without waiting for a person, by the same clock.
    due_ms: Option<u64>,
}

/// The last pause has ended without a switch.
#[derive(Debug, Clone)]
struct Backoff {
    why: Finding,
    until_ms: u64,
}

impl Steps {
    /// Runs one round of the copy, and the switch if it is due. The caller lifts the pause.
    pub(super) async fn advance(&mut self, run: &mut Run<'_, impl RebuildPorts>) -> Step<()> {
        self.follow_the_spec(run);
        let is_due = run.record.stage == Stage::Proved && !run.request.manual;
        self.due_ms = is_due.then(|| self.due_ms.unwrap_or(run.now_ms()));
        wait_for_admission(run)?;
        let method = self.method(run).await?;
        self.copy.room.surveyed = self.surveyor.disks.take();
        wait_while_suspended(run)?;
        follow_kept_partitions(run, &method).await?;
        follow_accepted_risks(run, &method)?;
        self.comparer.repair(run, &method)?;
        if !run.record.has_copied() {
            self.compare_with_the_old_views(run).await?;
        }
        let has_just_compared = self.has_just_compared(run);
        if !has_just_compared {
            self.catch_up(run, &method).await?;
            self.compare_the_bulk(run, &method).await?;
        }
        if run.request.guards_history() && !self.copy.history.verdict(run)? {
            let survey = self.survey(run).await?;
            self.drain_and_catch_up(run, &survey).await?;
        }
        self.compare_with_the_old_views(run).await?;
        wait_for_checks_and_cutover(run)?;
        self.wait_until_a_pause_can_succeed(run)?;
        if !has_just_compared {
            // This may take many passes, which would outdate the survey.
            self.comparer.before_the_pause(run, &method, &mut self.copy).await?;
        }
        let survey = self.survey_for_the_pause(run).await?;
        self.copy.history.outdate(survey.last_direct_insert_ms);
        self.follow_the_log(run, &survey).await?;
        send_queued_inserts(run, &survey).await?;
        wait_for_long_queries(run, &survey).await?;
        self.rehearse(run, &survey).await?;
        wait_for_refreshes(run, &survey).await?;
        self.pause_and_switch(run, &survey).await
    }

    /// Gives a view without `TO` its table, if a pause can succeed now. The caller finishes that, and lifts the pause (Y-23).
    pub(super) async fn convert(
        &mut self,
        run: &mut Run<'_, impl RebuildPorts>,
        conversion: &Conversion,
    ) -> Step<()> {
        self.follow_the_spec(run);
        let survey =
            survey_conversion(run.port, run.request, &conversion.view, &mut self.surveyor, run.view).await?;
        let survey =
            survey.ok_or_else(|| changed(Rule::Y23, "somebody else has given the view that table"))?;
        wait_while_suspended(run)?;
        if run.request.manual {
            let message = "toTable: the view gets its table in a pause of its own, and cutover: Manual allows none; do that in a rebuild without further changes first";
            return Err(Rule::Y23.blocks(ErrorCode::SpecInvalid, message).into());
        }
        conversion::create_table(run, conversion, &survey.snapshot).await?;
        self.wait_until_a_pause_can_succeed(run)?;
        let begun_ms = run.now_ms();
        if begun_ms < *run.late_until_ms {
            return Err(Stop::Later(RETRY_MS, None));
        }
        conversion::link(run, conversion, &survey.snapshot).await?;
        let round_ms = run.now_ms() - begun_ms;
        let drain_ms = time_the_drain(run, &survey.background(|_| true)).await?;
        Rehearsal { drain_ms, round_ms, ..Rehearsal::default() }.fits(run.request.max_pause_ms)?;
        wait_for_long_queries(run, &survey).await?;
        wait_for_refreshes(run, &survey).await?;
        self.pause_and_switch(run, &survey).await
    }

    /// Does so once, and again after rows were copied again (Y-22).
    async fn compare_with_the_old_views(&mut self, run: &mut Run<'_, impl RebuildPorts>) -> Step<()> {
        if !run.request.guards_old_views() || self.copy.history.verdict(run)? {
            return Ok(());
        }
        let survey = self.survey(run).await?;
        run.view.is_proving = true;
        run.announce();
        self.copy.history.compare_with_the_old_views(run, &survey, &mut self.copy.pace).await?;
        run.view.is_proving = false;
        Ok(())
    }

    /// What the status says between two pauses.
    pub(super) fn retrying(&self) -> Option<Finding> {
        let last = &self.backoff.as_ref()?.why;
        let message = format!("retrying: the last pause ended without a switch, because {}", last.message);
        Some(waits(Rule::Y7, message).retelling(last))
    }

    /// What the status says if nothing else explains why no pause begins.
    pub(super) fn delay(&self, request: &Request, now_ms: u64) -> Option<Finding> {
        self.due_ms.filter(|since_ms| now_ms > since_ms + SILENT_MS_MAX)?;
        let what = if request.readiness != Readiness::Ready {
            "the checks of its publication"
        } else if self.comparer.is_running {
            "the comparison of the parts that have changed; if DELETEs keep changing them, stop those until the switch"
        } else {
            "the copy, which follows new rows and DELETEs; if that lasts, raise maxBytesPerSecond, or stop the DELETEs until the switch"
        };
        Some(waits(Rule::Y4, format!("the switch waits for {what}")))
    }

    fn follow_the_spec<P>(&mut self, run: &mut Run<'_, P>) {
        let generation = run.request.generation;
        if run.record.attempts.generation != generation {
            run.record.attempts = Attempts { generation, pauses: 0 };
            self.backoff = None;
            self.copy.start_afresh();
        }
    }

    /// Gives the method of a survey that is at most a minute old.
    async fn method(&mut self, run: &mut Run<'_, impl RebuildPorts>) -> Step<Method> {
        if let Some(method) = self.surveyor.recent_method(run.request, run.now_ms()) {
            return Ok(method.clone());
        }
        // A table that was replaced or altered ends the rebuild, whatever else the survey would say of it.
        Copier::all(&run.record, &run.snapshot().await)?;
        let method = self.survey(run).await?.method;
        self.surveyor.keep(&method, run.request, run.now_ms());
        Ok(method)
    }

    fn has_just_compared(&self, run: &Run<'_, impl Statements>) -> bool {
        run.record.stage == Stage::Proved
            && self.compared_ms.is_some_and(|at_ms| run.now_ms() < at_ms + JUST_COMPARED_MS)
            && self.copy.cleaner.doubts.is_empty()
    }

    async fn rehearse(&mut self, run: &mut Run<'_, impl RebuildPorts>, survey: &Survey) -> Step<()> {
        let mut rehearsal = self.drain_and_catch_up(run, survey).await?;
        rehearsal.seal_ms = time_the_seal(run, &mut self.comparer, &mut self.copy, survey).await?;
        Ok(rehearsal.fits(run.request.max_pause_ms)?)
    }

    /// Rehearses the first half of a pause. In a backfill it also compares what the target had before with the candidate.
    async fn drain_and_catch_up(
        &mut self,
        run: &mut Run<'_, impl RebuildPorts>,
        survey: &Survey,
    ) -> Step<Rehearsal> {
        let copiers = Copier::all(&run.record, &survey.snapshot)?;
        let drain_ms = time_the_drain(run, &survey.background(|_| true)).await?;
        // The source rows behind the target's parts in the survey are all below these blocks.
        let needed = if run.request.guards_history() {
            ends_of_views(run, &survey.method, &copiers).await?
        } else {
            Vec::new()
        };
        // More than a chunk may have arrived since the last round, and would again after the next survey.
        let mut round = self.catch_up(run, &survey.method).await;
        for _ in 1..REHEARSAL_ROUNDS_MAX {
            if matches!(round, Err(Stop::Later(0, None))) && run.record.stage == Stage::Proved {
                round = self.catch_up(run, &survey.method).await;
            }
        }
        let round_ms = round?;
        let is_copied = |(group, ends)| Chunk::all(group, ends).ranges.is_empty();
        if !run.record.groups.iter().zip(&needed).all(is_copied) {
            return Err(Stop::Later(0, None));
        }
        let begun_ms = run.now_ms();
        self.copy.history.compare(run, survey, &copiers, &mut self.copy.pace).await?;
        let round_ms = round_ms + run.now_ms() - begun_ms;
        Ok(Rehearsal { drain_ms, round_ms, scan_ms: self.copy.scanner.skippable_ms, ..Rehearsal::default() })
    }

    /// Runs one round, and gives its duration. The pass ends here unless the round has caught up, and was short enough for a pause.
    async fn catch_up(&mut self, run: &mut Run<'_, impl RebuildPorts>, method: &Method) -> Step<u64> {
        match self.copy.pace.wait_ms(run.throttle(), run.now_ms()) {
            0 => {}
            ms if ms <= IDLE_MS => run.port.sleep(ms).await,
            ms => return Err(Stop::Later(IDLE_MS.min(ms - IDLE_MS), None)),
        }
        run.record.begin_copy();
        run.view.is_proving = self.comparer.is_running;
        let begun = run.port.now();
        let end =
            if run.port.is_interrupted() { Ok(RoundEnd::Behind) } else { self.copy.round(run, method).await };
        if matches!(&end, Err(Stop::Wait(why)) if why.is_about(Rule::Y21)) {
            self.surveyor.outdate();
        }
        if end? == RoundEnd::Behind {
            self.comparer.is_running = false;
            run.view.progress.is_comparing = false;
            return Err(Stop::Later(0, None));
        }
        run.view.caught_up_ms = Some(begun.wall_ms);
        let round_ms = run.now_ms() - begun.boot_ms;
        let alone = Rehearsal { round_ms, scan_ms: self.copy.scanner.skippable_ms, ..Rehearsal::default() };
        // If the round was slow because it has copied rows again, the status names that setback and not maxPauseSeconds.
        let setback = run.view.copies_again();
        run.view.setback = None;
        alone.fits(run.request.max_pause_ms).map_err(|why| Stop::Later(0, setback.or(Some(why))))?;
        Ok(round_ms)
    }

    fn wait_until_a_pause_can_succeed(&self, run: &Run<'_, impl Statements>) -> Step<()> {
        let blocks = |message: String| {
            let why = Rule::Y7.blocks(ErrorCode::CandidateNotConverged, message);
            Err(why.because(FindingCause::PauseTooShort).into())
        };
        if run.record.attempts.pauses >= ATTEMPTS_MAX {
            let last = self.backoff.as_ref().map_or("the operator restarted", |it| &it.why.message);
            return blocks(format!(
                "{ATTEMPTS_MAX} pauses ended without a switch, the last because {last}; change maxPauseSeconds (--max-pause) to try again"
            ));
        }
        let needed_ms = 2 * self.copy.pace.estimate_ms(self.copy.tail_bytes);
        if needed_ms > run.request.max_pause_ms {
            return blocks(format!(
                "the rows that merge with new inserts are copied during the pause, which needs about {} s; raise maxPauseSeconds (--max-pause), or stop their writers",
                needed_ms.div_ceil(1_000)
            ));
        }
        if self.backoff.as_ref().is_some_and(|it| run.now_ms() < it.until_ms) {
            return Err(Stop::Later(RETRY_MS * 2, None));
        }
        Ok(())
    }

    /// Checks and the approval wait for the first comparison, so that they seldom have to be repeated.
    async fn compare_the_bulk(&mut self, run: &mut Run<'_, impl RebuildPorts>, method: &Method) -> Step<()> {
        if run.record.stage == Stage::Copying {
            self.comparer.before_the_pause(run, method, &mut self.copy).await?;
            run.record.catch_up();
            self.compared_ms = Some(run.now_ms());
        }
        Ok(())
    }

    /// The audit asks the query logs about all that the pause does not compare. What would fail it can still be repaired here (Y-8).
    async fn follow_the_log(&mut self, run: &mut Run<'_, impl RebuildPorts>, survey: &Survey) -> Step<()> {
        let Survey { method, snapshot, .. } = survey;
        if !method.needs_the_log() {
            return self.comparer.follow_the_log(run, method, &mut self.copy, snapshot).await;
        }
        let groups = 0..Copier::all(&run.record, snapshot)?.len();
        let hidden =
            hidden_changes(run.port, &run.record, snapshot, run.record.unchecked_since_ms(), Doubt::Copy)
                .await?;
        run.record.compared_ms = Some(snapshot.taken_ms());
        let Some(Logged { verb, .. }) = hidden.first() else { return Ok(()) };
        correct(run, groups, &format!("a statement with {verb}"), |groups| {
            for change in &hidden {
                void_after(change, groups, method);
            }
        })
    }

    /// It fails the rebuild if the rows would now come from elsewhere, or go elsewhere.
    async fn survey(&mut self, run: &mut Run<'_, impl ReadPorts>) -> Step<Survey> {
        let survey = survey(run.port, run.request, &mut self.surveyor, run.view).await;
        if survey.as_ref().is_err_and(|why| why.severity == Severity::Block) {
            // The cause, such as a row policy, may have spoilt the last chunks.
            self.copy.cleaner.doubts.add_all();
        }
        if let Some(warning) =
            self.copy.cleaner.cannot_mask.as_ref().filter(|it| !run.view.warnings.contains(it))
        {
            run.view.warnings.push(warning.clone());
        }
        with_the_same_design(survey?, &run.record)
    }

    async fn survey_for_the_pause(&mut self, run: &mut Run<'_, impl ReadPorts>) -> Step<Survey> {
        let survey = self.survey(run).await?;
        survey.unpausable.clone().map_or(Ok(()), Err)?;
        let pairs = Pair::all(&run.record.names, &survey.snapshot)?;
        pairs.iter().try_for_each(|pair| pair.keeps_options(&run.record))?;
        if run.port.has_backlog().await? {
            let message = "the DDL queue has an unfinished entry, which the switch would wait for";
            return Err(waits(Rule::Y4, message).into());
        }
        Ok(survey)
    }

    async fn pause_and_switch(&mut self, run: &mut Run<'_, impl RebuildPorts>, survey: &Survey) -> Step<()> {
        if run.port.is_interrupted() || (run.record.has_begun() && run.record.stage != Stage::Proved) {
            return Ok(());
        }
        pause::begin(run, survey).await?;
        (self.due_ms, self.views) = (None, ViewSwitch::default());
        if run.view.refused_inserts.is_some() || run.record.pauses_ms.is_empty() {
            let by_user = run.view.refused_inserts.clone().unwrap_or_default();
            self.refused = Refused { by_user, until_ms: survey.snapshot.taken_ms() };
        }
        let why = match self.switch(run, survey).await {
            Ok(()) if run.record.converted_view().is_some() => {
                self.backoff = None;
                return Ok(());
            }
            Ok(()) => waits(Rule::Y4, "the statement was not sent"),
            Err(Stop::Wait(why)) => why,
            Err(stop) => return Err(stop),
        };
        self.backoff = Some(Backoff { why, until_ms: run.now_ms() + (1_000 << run.record.attempts.pauses) });
        Ok(())
    }

    /// `maxPauseSeconds` counts from when the first writer waits or is refused.
    async fn switch(&mut self, run: &mut Run<'_, impl RebuildPorts>, survey: &Survey) -> Step<()> {
        let (port, mut left_ms) = (run.port, run.request.max_pause_ms);
        if let Some(workload) = &survey.workload {
            let waited_ms = Closing::new(port, workload, &survey.snapshot.servers).close(run).await?;
            left_ms = left_ms.saturating_sub(waited_ms);
        }
        let mut switch =
            Switch { run, copy: &mut self.copy, comparer: &mut self.comparer, survey, doing: "" };
        let why = match within(port, left_ms, Box::pin(switch.until_no_way_back())).await {
            Some(result) => return result,
            None if port.is_interrupted() => {
                waits(Rule::Y4, "the operator is stopping, or the object has changed")
            }
            None => {
                let doing = if switch.copy.scanner.is_in_skippable_scan { SLOW_SCAN } else { switch.doing };
                waits(Rule::Y4, format!("maxPauseSeconds ran out while {doing}"))
                    .because(FindingCause::PauseTooShort)
                    .unless_accepted(switch.copy.scanner.is_in_skippable_scan.then_some(Risk::UncheckedKeys))
            }
        };
        Err(why.into())
    }
}

/// A query that outlasts a pause would keep the closed workload from draining (Y-17).
async fn wait_for_long_queries(run: &Run<'_, impl RebuildPorts>, survey: &Survey) -> Step<()> {
    let Some(workload) = &survey.workload else { return Ok(()) };
    let mut closing = Closing::new(run.port, workload, &survey.snapshot.servers);
    closing.outlast_running_queries(run.request.max_pause_ms).await.map(drop)
}

/// A refreshable view does not repeat a refresh that the pause has refused (Y-9).
async fn wait_for_refreshes(run: &Run<'_, impl Tables>, survey: &Survey) -> Step<()> {
    if survey.refreshing.is_empty() {
        return Ok(());
    }
    let states = run.port.refreshes(&survey.refreshing).await?;
    let Some(TableName { database, table }) =
        refresh::due(&survey.refreshing, &states, run.request.max_pause_ms)
    else {
        return Ok(());
    };
    let message = format!(
        "waiting for a refresh of {database}.{table}, which is running or due; SYSTEM STOP VIEW until the switch ends this wait"
    );
    Err(Stop::Later(IDLE_MS, Some(waits(Rule::Y9, message))))
}

fn wait_for_admission<P>(run: &Run<'_, P>) -> Step<()> {
    match &run.request.readiness {
        Readiness::Failed(why) => Err(Stop::Fail(why.clone())),
        Readiness::Objects(why) if run.record.stage == Stage::Pending => Err(why.clone().into()),
        _ => Ok(()),
    }
}

fn wait_while_suspended<P>(run: &mut Run<'_, P>) -> Step<()> {
    run.view.is_suspended = run.request.wish == Wish::Suspend;
    if run.view.is_suspended { Err(Stop::Later(IDLE_MS, None)) } else { Ok(()) }
}

/// A partition that is kept from now on loses its recomputed rows. For one that no longer is, every source is read again (Y-13).
async fn follow_kept_partitions(run: &mut Run<'_, impl Statements + Rows>, method: &Method) -> Step<()> {
    let both = run.record.flow.origin.views().map(|it| &it.kept).zip(run.request.flow.origin.views());
    let Some((kept, wanted)) = both.filter(|(kept, wanted)| kept != wanted) else { return Ok(()) };
    let (added, snapshot) = (wanted - kept, run.snapshot().await);
    check_kept(&added, &Pair::all(&run.record.names, &snapshot)?)?;
    let (keeps_all, copiers) = (kept.is_subset(wanted), Copier::all(&run.record, &snapshot)?);
    give_up_merged_tails(&mut run.record, method, &copiers);
    let mut groups = run.record.groups.clone();
    // The ledger of the bulk has the rows that are about to be deleted, so the copy could not return to it later.
    undo_all_tails(&mut groups);
    if !keeps_all {
        void_all(&mut groups);
    }
    for (group, Copier { server, .. }) in groups.iter_mut().zip(copiers) {
        let proved = group.proved.get_or_insert_default();
        proved.void.extend(added.clone());
        let Some((ledger, (method, _))) = group.ledger.as_mut().zip(method.feeds().next()) else { continue };
        let ranges = added.iter().filter_map(|id| Some((id.clone(), 0..*proved.ends.get(id)?))).collect();
        let reader = Reader { port: run.port, method, server };
        let results = ChecksumOf::Results { ranges, started_seconds: run.record.started_seconds };
        let lost = reader.ask().checksum(results).await.map_err(|error| reader.refused(error))?;
        ledger.results.add(lost.hours.iter().map(|it| (it.hour, it.sum.hash.wrapping_neg())));
    }
    run.record.groups = groups;
    if let Some(views) = run.record.flow.origin.views_mut() {
        views.kept.clone_from(wanted);
    }
    run.record.set_back();
    Ok(())
}

fn wait_for_checks_and_cutover<P>(run: &mut Run<'_, P>) -> Step<()> {
    let needs_approval =
        matches!(&run.request.readiness, Readiness::Objects(why) if why.code == ErrorCode::ApprovalRequired);
    if run.request.manual || needs_approval {
        // A person may take weeks, in which the copy catches up after any number of setbacks.
        run.record.setbacks = Setbacks::default();
    }
    match &run.request.readiness {
        Readiness::Objects(why) => Err(Stop::Later(IDLE_MS, Some(why.clone()))),
        Readiness::Ready if run.request.manual => Err(Stop::Later(IDLE_MS, None)),
        Readiness::Ready => Ok(()),
        _ => Err(Stop::Later(RETRY_MS, None)),
    }
}

fn with_the_same_design(survey: Survey, record: &Rebuild) -> Step<Survey> {
    let has_other_views = match &record.flow.origin {
        Origin::Views(first) => survey.flow.origin.views().is_some_and(|now| !now.has_the_views_of(first)),
        Origin::Target | Origin::Copies => false,
    };
    if has_other_views {
        return Err(changed(Rule::Y12, VIEW_CHANGED));
    }
    match &record.flow.destination {
        Destination::ByKey(first)
            if survey.flow.destination.sharding().is_some_and(|now| now.design != first.design) =>
        {
            Err(changed(
                Rule::Y14,
                "the sharding key, the weights or the shards changed during the rebalance",
            ))
        }
        Destination::ByKey(_) | Destination::SameShard => Ok(survey),
    }
}
