//! Y: one pass over a rebuild. [`advance`] lists the steps.
//!
//! The rebuild fills the candidate and pauses the writers. The switch is an ordinary publication, which waits until the
//! rebuild's record says `Sealed`.
#![allow(missing_docs)]

mod audit;
mod copy;
mod journal;
mod lift;
mod pause;
mod query_log;
mod settings;
pub(crate) mod site;
mod survey;

pub use journal::turn_key;

use crate::admission::preflight::rights::DatabaseScope;
use crate::observation::rebuild::{Look, LookAsk, Table};
use crate::rebuild::Risk;
use crate::rebuild::ledger::share;
use crate::rebuild::method::Method;
use crate::record::rebuild::{Ending, Group, Rebuild, Stage, rebuild_key};
use crate::record::{Owner, Record};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{Names, RootId, target_key};
use crate::types::rule::Rule;
use copy::{Copier, Round};
use journal::Journal;
use pause::waits;
use site::Site;
use std::collections::BTreeSet;
use std::time::Duration;
use survey::{Pair, first_survey, survey};

/// Pauses under one generation of the object.
const ATTEMPTS_MAX: u32 = 6;
/// The disks and the writers are checked this often during the copy.
const SURVEY_EVERY_MS: u64 = 60_000;
/// Each round leaves parts in the candidate, so a rebuild that waits for a person takes its time.
const IDLE_MS: u64 = 5_000;
const RETRY_MS: u64 = 500;
/// Small copies are all overhead, and say nothing about the speed of a large one.
const BYTES_PER_MS_MIN: u64 = 20_000;

/// What a TableRebuild and its surroundings ask for.
#[derive(Debug, Clone)]
pub struct Request {
    pub root: RootId,
    pub names: Names,
    pub owner: Owner,
    pub generation: i64,
    pub wish: Wish,
    /// The name of the rebuild's ClusterPublication, and what its status says.
    pub publication: (String, Readiness),
    /// Where the owner's namespace may publish.
    pub databases: Vec<DatabaseScope>,
    pub dropped_columns: Vec<String>,
    pub accepted: BTreeSet<Risk>,
    pub max_pause_ms: u64,
    pub bytes_per_second: Option<u64>,
    /// `cutover: Manual`.
    pub manual: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wish {
    Run,
    /// Takes the record and surveys the tables, but sends nothing new.
    Suspend,
    /// Only ends a pause.
    Lift,
    /// Restores the settings and ends the rebuild, unless it has been switched.
    Cancel,
}

/// How far the publication's admission has come. The publication checks everything itself, so this only avoids useless work.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Readiness {
    /// It has not passed the stages that need no rows.
    Objects(Finding),
    /// It waits for the copy.
    Admissible,
    /// It waits for the pause.
    Ready,
    Failed(Finding),
}

impl Readiness {
    /// From the error in the status of a publication that has not failed.
    pub fn of(error: Option<Finding>) -> Self {
        match error {
            Some(hold) if hold.is_about(Rule::Y2) => Self::Admissible,
            Some(hold) if hold.is_about(Rule::Y4) => Self::Ready,
            other => Self::Objects(other.unwrap_or_else(|| waits("waiting for the publication's admission"))),
        }
    }
}

/// What people see of a rebuild. Bytes are uncompressed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// None before the record is taken.
    pub record: Option<Rebuild>,
    pub bytes: u64,
    pub rows_copied: u64,
    pub rows_left: u64,
    pub bytes_left: u64,
    pub bytes_per_second: Option<u64>,
    pub is_proving: bool,
    /// Nothing refuses the rebuild, and it waits to be resumed.
    pub is_suspended: bool,
    /// When the last round that caught up began, by the wall clock.
    pub caught_up_ms: Option<u64>,
    /// The writers, each with what it will notice.
    pub writers: Vec<String>,
}

impl View {
    /// Counts in what the open statements have written in this time.
    pub fn add_running(&mut self, look: &Look, elapsed: Duration) {
        let open =
            self.record.iter().flat_map(|record| &record.groups).filter_map(|group| group.open.as_ref());
        let written =
            open.flat_map(|open| look.servers.iter().filter_map(|server| server.running.get(&open.query_id)));
        let rows = written.sum::<u64>().min(self.rows_left);
        let bytes = share(self.bytes_left, rows, self.rows_left);
        (self.rows_copied, self.rows_left) = (self.rows_copied + rows, self.rows_left - rows);
        self.bytes_left -= bytes;
        self.bytes_per_second = self.bytes_per_second.or(bytes.checked_div(elapsed.as_secs()));
    }
}

/// What one pass leaves to the next. A new process starts with the default.
#[derive(Debug, Clone, Default)]
pub struct Memory {
    pub view: View,
    /// The version of the record that the rest belongs to.
    version: Option<u64>,
    copier: Copier,
    /// With the time and the generation of its survey.
    method: Option<(Method, u64, i64)>,
    /// Until then an earlier ALTER may arrive, so the record stays in [`Stage::Lifting`]. By the monotonic clock.
    late_until_ms: u64,
    /// No pause begins before this time, because the last one ended without a switch.
    backoff: Option<(u64, Finding)>,
    inserts_at_switch: Option<pause::Inserts>,
}

/// How a pass has ended. The rebuild is over if the record in [`Memory::view`] is in [`Stage::Ended`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Report {
    /// Run the next pass after this many milliseconds. The finding says what the rebuild waits for.
    Again(u64, Option<Finding>),
    /// Nothing of this rebuild is left on the servers.
    Over,
    /// Another rebuild of the target has not ended.
    Taken(Box<Rebuild>),
    /// C-4.
    Halted,
}

enum Stop {
    Wait(Finding),
    /// The rebuild cannot succeed.
    Fail(Finding),
    Halt,
}

impl From<Finding> for Stop {
    fn from(finding: Finding) -> Self {
        Self::Wait(finding)
    }
}

type Step<T> = Result<T, Stop>;

/// A pass that has the record.
struct Run<'a, S> {
    site: &'a S,
    request: &'a Request,
    journal: Journal<'a, S>,
    record: Rebuild,
    view: &'a mut View,
    version: &'a mut Option<u64>,
    late_until_ms: &'a mut u64,
}

impl<S: Site> Run<'_, S> {
    async fn save(&mut self) -> Step<()> {
        self.journal.write(&self.record).await?;
        (*self.version, self.view.record) = (self.journal.version(), Some(self.record.clone()));
        self.announce();
        Ok(())
    }

    fn announce(&mut self) {
        self.view.rows_copied =
            self.record.groups.iter().flat_map(|it| it.copied.values()).map(|it| it.1).sum();
        self.site.announce(self.view);
    }

    fn throttle(&self) -> Option<u64> {
        self.request.bytes_per_second.filter(|_| self.record.stage != Stage::Paused)
    }
}

/// What a rebuild would refuse, without its record or its publication. It changes nothing.
///
/// # Errors
/// The first objection.
pub async fn plan(site: &impl Site, request: &Request, view: &mut View) -> Result<(), Finding> {
    first_survey(site, request, view).await.map(drop)
}

/// Runs one pass. Dropping the future is as safe as a crash.
pub async fn pass(site: &impl Site, request: &Request, memory: &mut Memory) -> Report {
    (memory.view.is_suspended, memory.view.is_proving) = (false, false);
    match with_record(site, request, memory).await {
        Ok(report) => report,
        Err(Stop::Halt) => Report::Halted,
        Err(Stop::Wait(why) | Stop::Fail(why)) => {
            let is_paused = memory.view.record.as_ref().is_some_and(|record| record.stage.may_pause());
            let pause_ms = if why.severity == Severity::Block && !is_paused { IDLE_MS } else { RETRY_MS };
            Report::Again(pause_ms, Some(why))
        }
    }
}

async fn with_record<S: Site>(site: &S, request: &Request, memory: &mut Memory) -> Step<Report> {
    let look =
        site.look(&LookAsk { parts_of: Vec::new(), hurried: true, ..LookAsk::of(&request.names) }).await;
    let journal = Journal::open(site, &look, rebuild_key(request.root, &request.names)).await?;
    let (record, is_new) = match journal.stored()? {
        Some(own) if own.owner.uid == request.owner.uid => (own, false),
        _ if request.wish == Wish::Cancel
            || memory.view.record.take().is_some_and(|it| it.stage == Stage::Ended) =>
        {
            return Ok(Report::Over);
        }
        _ if request.wish == Wish::Lift => return Ok(Report::Again(IDLE_MS, None)),
        Some(other) if other.stage != Stage::Ended => return Ok(Report::Taken(Box::new(other))),
        _ => (start(site, request, &journal, &mut memory.view).await?, true),
    };
    if !is_new && record.stage != Stage::Ended && memory.version != journal.version() {
        // Another process has written it, and its last statements may be under way.
        memory.copier.forget_proofs();
        memory.late_until_ms = site.now().boot_ms + settings::LATE_MS;
    }
    let Memory { view, version, late_until_ms, copier, method, backoff, inserts_at_switch } = memory;
    (*version, view.record) = (journal.version(), (!is_new).then(|| record.clone()));
    let mut run = Run { site, request, journal, record, view, version, late_until_ms };
    if is_new {
        run.save().await?;
    }
    let mut report = Ok(Report::Again(0, None));
    if request.wish == Wish::Cancel {
        run.record.ending.get_or_insert(Ending::Cancelled);
    } else if request.wish == Wish::Lift {
        report = Ok(Report::Again(IDLE_MS, None));
    } else if run.record.ending.is_none() && !run.record.stage.may_pause() {
        report = advance(&mut run, copier, method, backoff).await;
    }
    if let Err(Stop::Fail(why)) = &report {
        run.record.ending = Some(Ending::failed(why));
    }
    if run.record.stage.may_pause() || run.record.ending.is_some() {
        lift::lift(&mut run, inserts_at_switch).await?;
    } else if run.view.record.as_ref() != Some(&run.record) {
        run.save().await?;
    }
    match (report, backoff) {
        _ if run.record.stage == Stage::Ended => Ok(Report::Over),
        (Ok(Report::Again(ms, None)), Some((_, last))) => Ok(Report::Again(ms, Some(retrying(last)))),
        (report, _) => report,
    }
}

/// The first record of a rebuild that nothing refuses.
async fn start<S: Site>(
    site: &S,
    request: &Request,
    journal: &Journal<'_, S>,
    view: &mut View,
) -> Step<Rebuild> {
    let names = &request.names;
    let key = target_key(request.root, &names.cluster, &names.database, &names.target);
    let found = journal.read(&key.to_string()).await?;
    if let Some((record, extension)) = found.and_then(|found| Record::decode_extended(&found.row).ok()) {
        if extension.placement.is_some() || extension.transition.is_some() {
            let message = "target: it has a TablePlacement, and a rebuild needs the table on every replica";
            return Err(Rule::Y1.blocks(ErrorCode::UnsupportedTopology, message).into());
        }
        if !record.phase.is_final() {
            let message = format!(
                "waiting for {}/{}, which is changing the target",
                record.payload.owner.namespace, record.payload.owner.name
            );
            return Err(Rule::C8.waits(ErrorCode::AuthorityConflict, message).into());
        }
    }
    let survey = first_survey(site, request, view).await?;
    let pairs = Pair::all(names, &survey.look)?;
    let group = |pair: &Pair<'_>| Group { tables: pair.group(), copied: [].into(), open: None, sealed: None };
    Ok(Rebuild {
        owner: request.owner.clone(),
        names: names.clone(),
        publication: request.publication.0.clone(),
        stage: Stage::Pending,
        definitions: pairs[0].tables.map(Table::definition),
        unequal_options: pairs.iter().flat_map(|it| it.tables[0].unequal_options(it.tables[1])).collect(),
        designs: BTreeSet::new(),
        uuids: [0, 1].map(|side| pairs.iter().map(|pair| pair.tables[side].uuid.clone()).collect()),
        counted: survey.method.is_counted(),
        groups: Pair::copiers(&pairs).iter().map(group).collect(),
        corrections: 0,
        started_seconds: pairs.iter().map(|pair| pair.server.now_seconds).min().unwrap_or(0),
        dropped_parts: 0,
        replaced: Vec::new(),
        feeders: Vec::new(),
        paused_ms: None,
        pauses_ms: Vec::new(),
        attempts: (request.generation, 0),
        ending: None,
    })
}

/// One round of the copy, and the switch if it is due. The caller lifts the pause.
async fn advance<S: Site>(
    run: &mut Run<'_, S>,
    copier: &mut Copier,
    surveyed: &mut Option<(Method, u64, i64)>,
    backoff: &mut Option<(u64, Finding)>,
) -> Step<Report> {
    let (site, request) = (run.site, run.request);
    if run.record.attempts.0 != request.generation {
        (run.record.attempts, *backoff) = ((request.generation, 0), None);
    }
    match &request.publication.1 {
        Readiness::Failed(why) => return Err(Stop::Fail(why.clone())),
        Readiness::Objects(why) if run.record.stage == Stage::Pending => return Err(why.clone().into()),
        _ => {}
    }
    let is_current = |(_, at_ms, generation): &&(Method, u64, i64)| {
        site.now().boot_ms < at_ms + SURVEY_EVERY_MS && *generation == request.generation
    };
    let method = match surveyed.as_ref().filter(is_current) {
        Some((method, ..)) => method.clone(),
        None => {
            // A table that was replaced or altered ends the rebuild, whatever else the survey would say of it.
            copy::copiers(&run.record, &site.look(&LookAsk::of(&request.names)).await)?;
            let method = survey(site, request, run.view).await?.method;
            surveyed.insert((method, site.now().boot_ms, request.generation)).0.clone()
        }
    };
    if request.wish == Wish::Suspend {
        run.view.is_suspended = true;
        return Ok(Report::Again(IDLE_MS, None));
    }
    if run.record.stage == Stage::Pending {
        run.record.stage = Stage::Copying;
    }
    if let Some(behind) = catch_up(run, copier, &method).await? {
        return Ok(behind);
    }
    run.record.stage = Stage::Proved;
    match &request.publication.1 {
        Readiness::Objects(why) => return Ok(Report::Again(IDLE_MS, Some(why.clone()))),
        Readiness::Ready if request.manual => return Ok(Report::Again(IDLE_MS, None)),
        Readiness::Ready => {}
        _ => return Ok(Report::Again(RETRY_MS, None)),
    }
    if let Some(why) = not_now(run, copier, backoff.as_ref()) {
        return Ok(Report::Again(
            if why.severity == Severity::Block { IDLE_MS } else { RETRY_MS * 2 },
            Some(why),
        ));
    }

    let survey = survey(site, request, run.view).await?;
    survey.unpausable.clone().map_or(Ok(()), Err)?;
    Pair::all(&request.names, &survey.look)?.iter().try_for_each(|pair| pair.keeps_options(&run.record))?;
    if site.has_backlog().await? {
        return Err(waits("the DDL queue has an unfinished entry, which the switch would wait for").into());
    }
    // A long insert would use up the pause, so it is waited for before.
    let drained = pause::within(site, request.max_pause_ms, pause::drain(site, &request.names, false)).await;
    drained.ok_or_else(|| waits("waiting for a long insert into the target"))??;
    let dropped_parts = query_log::dropped_parts(site, &run.record).await?;
    if dropped_parts != run.record.dropped_parts {
        // The part may have been dropped on another replica than the one that compares.
        copy::sync(site, &copy::copiers(&run.record, &survey.look)?, &[0, 1]).await?;
        copier.forget_proofs();
        run.record.dropped_parts = dropped_parts;
        return Ok(Report::Again(0, Some(waits("a part was dropped, so all rows are compared again"))));
    }
    let behind = catch_up(run, copier, &method).await?;
    if let Some(report) = behind.or(site.is_interrupted().then_some(Report::Again(0, None))) {
        return Ok(report);
    }
    pause::begin(run, &survey).await?;
    let mut doing = "";
    let switched =
        pause::within(site, request.max_pause_ms, pause::switch(run, copier, &survey, &mut doing)).await;
    let why = match switched {
        Some(Ok(())) => waits("the statement was not sent"),
        Some(Err(Stop::Wait(why))) => why,
        Some(Err(stop)) => return Err(stop),
        None => waits(format!("maxPauseSeconds ran out while {doing}")),
    };
    *backoff = Some((site.now().boot_ms + (1_000 << run.record.attempts.1), why));
    Ok(Report::Again(0, None))
}

/// One round. None if it has caught up, and was short enough for a pause to hold another.
async fn catch_up<S: Site>(
    run: &mut Run<'_, S>,
    copier: &mut Copier,
    method: &Method,
) -> Step<Option<Report>> {
    let begun = run.site.now();
    if copier.round(run, method).await? == Round::Behind {
        return Ok(Some(Report::Again(0, None)));
    }
    run.view.caught_up_ms = Some(begun.wall_ms);
    let is_slow = run.site.now().boot_ms - begun.boot_ms > run.request.max_pause_ms / 2;
    let slow = "copying the newest rows took more than half of maxPauseSeconds; if that lasts, raise it or maxBytesPerSecond";
    Ok(is_slow.then(|| Report::Again(0, Some(waits(slow)))))
}

fn retrying(last: &Finding) -> Finding {
    let why = last.message.trim_end_matches("; retrying");
    let message = format!("the last pause ended without a switch, because {why}; retrying");
    Rule::Y7.waits(ErrorCode::CandidateNotConverged, message)
}

/// Why no pause begins, although the rebuild has caught up.
fn not_now<S: Site>(run: &Run<'_, S>, copier: &Copier, backoff: Option<&(u64, Finding)>) -> Option<Finding> {
    let last = backoff.map_or("the operator restarted", |(_, why)| &why.message);
    let blocks = |message: String| Some(Rule::Y7.blocks(ErrorCode::CandidateNotConverged, message));
    // The rows are copied once and read twice.
    let hot_ms = 2 * copier.hot_bytes / copier.bytes_per_ms.max(BYTES_PER_MS_MIN);
    if run.record.attempts.1 >= ATTEMPTS_MAX {
        blocks(format!(
            "{ATTEMPTS_MAX} pauses ended without a switch, the last because {last}; change maxPauseSeconds to try again"
        ))
    } else if hot_ms > run.request.max_pause_ms / 2 {
        blocks(format!(
            "this engine's partitions are copied whole, and those that get inserts need a pause of about {} s; raise maxPauseSeconds, or stop their writers",
            (hot_ms * 2).div_ceil(1_000)
        ))
    } else {
        backoff.filter(|(until_ms, _)| run.site.now().boot_ms < *until_ms).map(|(_, last)| retrying(last))
    }
}
