//! Publishes the tables of a PublicationSet together, or not at all. Section S of the protocol.
//!
//! Each table has its own record, operation and [`Driver`](super::Driver). `coordinator.rs` decides how far each driver may
//! go, and makes the set's two decisions. `pass.rs` keeps the drivers of one pass, and `shell.rs` runs them over the ports.

mod approval;
mod conclusion;
pub(crate) mod coordinator;
mod intents;
mod pass;
mod rollups;
mod shell;

pub use super::publication::outcome::tracker::SetTracker;
pub use approval::approval_digest;
pub use conclusion::SetConclusion;
pub use rollups::job as rollup_job;

use crate::admission::references::introduce;
use crate::authority::Now;
use crate::driver::intent::Intent;
use crate::driver::ports::{Catalog, ControlTable, Ddl, Environment, Owners};
use crate::driver::publisher::{AllPorts, Ports, Request};
use crate::driver::{Conclusion, End, Held, ObjectState, Report, Tick, Tracker, troubled};
use crate::record::Membership;
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, Random};
use crate::types::limits::SET_TABLES_MAX;
use crate::types::phase::Phase;
use crate::types::rule::Rule;
use approval::Demand;
use pass::Pass;

impl SetTracker {
    /// A verdict that concerns the set took effect (G-4).
    pub fn note_verdict(&mut self) {
        self.tables.values_mut().for_each(Tracker::note_verdict);
    }

    /// Concludes a pass that did not get as far as ClickHouse. `objects` has one entry for each table.
    pub fn not_connected(
        &mut self,
        objects: &[&ObjectState],
        why: Finding,
        now: Now,
        random: &Random,
    ) -> SetConclusion {
        let findings = vec![why];
        let (end, requeue) = troubled(&mut self.memory, &findings, now, random);
        let mut report = Report { requeue, ..Report::of_nothing(end, findings) };
        let of_table =
            |object: &&ObjectState| Conclusion::of(&conclusion::of_table(object, objects), report.clone());
        let tables: Vec<Conclusion> = objects.iter().map(of_table).collect();
        if tables.iter().any(|table| table.report.end == End::Stalled) {
            report.end = End::Stalled;
        }
        SetConclusion::of(objects, report, tables)
    }
}

/// Whether these tables can be one set (S-1).
pub fn check(tables: &[&Names]) -> Result<(), Finding> {
    let refuse = |message: String| Err(Rule::S1.blocks(ErrorCode::SpecInvalid, message));
    if !(1..=SET_TABLES_MAX).contains(&tables.len()) {
        return refuse(format!("tables: a set has 1 to {SET_TABLES_MAX} tables, not {}", tables.len()));
    }
    for (at, Names { database, target, .. }) in tables.iter().enumerate() {
        if tables[..at].iter().any(|other| other.database == *database && other.target == *target) {
            return refuse(format!(
                "tables[{at}]: {database}.{target} is listed twice; list each target once"
            ));
        }
    }
    Ok(())
}

/// Runs one pass for a set, like [`super::one_pass::reconcile`] for a publication. The tables are of one cluster and root.
///
/// [`Owners::witness`] is called for the first of `tables` only, and approvals are taken from its terms. `written` gets the
/// position of the table too.
pub async fn reconcile<C: ControlTable, K: Catalog, D: Ddl, O: Owners, E: Environment>(
    mut tables: Vec<Request<'_>>,
    tracker: &mut SetTracker,
    ports: &Ports<'_, C, K, D, O, E>,
    hold: impl Fn() -> Option<Held>,
    written: impl Fn(usize, Phase),
) -> SetConclusion {
    if let Err(finding) = check(&tables.iter().map(|table| &table.intent.names).collect::<Vec<_>>()) {
        let objects: Vec<&ObjectState> = tables.iter().map(|table| table.object).collect();
        return tracker.not_connected(
            &objects,
            finding,
            ports.environment.now(),
            &ports.environment.random(),
        );
    }
    // A set takes several records, so it has no place in the queue of any one target.
    tables.iter_mut().for_each(|table| table.intent.behind = None);
    introduce(&mut tables.iter_mut().map(|it| (&it.intent.names, &mut it.intent.terms)).collect::<Vec<_>>());
    let demand = Demand::take(tables.iter_mut().map(|table| &mut table.intent.terms.checks).collect());
    publish(tables, Some(demand), tracker, ports, hold, written).await
}

/// Runs one pass for a publication that has guests (U-3) or rollups (Z-2). It keeps its own approval.
pub(super) async fn reconcile_alone(
    mut request: Request<'_>,
    tracker: &mut Tracker,
    ports: &impl AllPorts,
    hold: impl Fn() -> Option<Held>,
    written: impl Fn(Phase),
) -> Conclusion {
    request.intent.terms.checks.bound = request.intent.terms.checks.apply();
    let names = &request.intent.names;
    let name = TableName { database: names.database.clone(), table: names.target.clone() };
    let mut set = tracker.set.take().unwrap_or_default();
    set.tables.insert(name.clone(), std::mem::take(tracker));
    let SetConclusion { set: whole, tables, writes, .. } =
        publish(vec![request], None, &mut set, ports, hold, |_, phase| written(phase)).await;
    *tracker = set.tables.remove(&name).unwrap_or_default();
    tracker.set = Some(set);
    let Some(mut own) = tables.into_iter().next() else { return whole };
    let Report { end, findings, requeue, held, .. } = whole.report;
    own.move_writes = writes.saturating_sub(own.report.passed.len());
    own.report = Report { end, findings, requeue, held, ..own.report };
    Conclusion {
        release_pending: whole.release_pending,
        waited_for: whole.waited_for,
        conflicts: whole.conflicts,
        rollups: whole.rollups,
        ..own
    }
}

/// `tables` is not empty.
async fn publish(
    tables: Vec<Request<'_>>,
    demand: Option<Demand>,
    tracker: &mut SetTracker,
    ports: &impl AllPorts,
    hold: impl Fn() -> Option<Held>,
    written: impl Fn(usize, Phase),
) -> SetConclusion {
    let set = Membership::id_of(tables.iter().map(|table| table.intent.operation));
    let mut pass = Pass::new(set, tables[0].intent.clone(), std::mem::take(tracker));
    let alone = demand.is_none();
    pass.demand = demand.unwrap_or_default();
    let mut asked = Vec::new();
    for Request { object, intent, inputs_digest } in tables {
        let table = pass.ask(intent);
        table.tracker.before_pass(object, &mut table.intent, &inputs_digest);
        asked.push((object, inputs_digest));
    }
    let count = asked.len();
    pass.asked = count;
    pass.recall_rollups();
    let written = |at: usize, phase: Phase| {
        if at < count {
            written(at, phase);
        }
    };
    let outcome = shell::run(&mut pass, ports, &|| hold().is_some(), &written).await;
    let (conclusion, kept) = pass.conclude(outcome, &asked, (alone, hold()), &tick(ports.each().environment));
    *tracker = kept;
    conclusion
}

/// Takes a committed set forward from the records alone (S-4). `like` names one of its targets.
pub(super) async fn carry(
    (set, like): (Digest, Intent),
    tracker: &mut SetTracker,
    ports: &impl AllPorts,
    stopping: impl Fn() -> bool,
) -> SetConclusion {
    let name = TableName { database: like.names.database.clone(), table: like.names.target.clone() };
    let mut pass = Pass::new(set, like, std::mem::take(tracker));
    pass.table(&name);
    let outcome = shell::run(&mut pass, ports, &stopping, &|_, _| {}).await;
    let (conclusion, kept) = pass.conclude(outcome, &[], (false, None), &tick(ports.each().environment));
    *tracker = kept;
    conclusion
}

fn tick(environment: &impl Environment) -> Tick {
    Tick { now: environment.now(), random: environment.random(), stopping: false }
}
