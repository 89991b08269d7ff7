//! Observe, decide, perform: connects to ClickHouse and runs the protocol's driver over it. Nothing is decided here.

use super::delay_rounds::DelayRounds;
use super::input::Input;
use super::owners::ObjectOwners;
use super::reconcile::Subject;
use super::resolve::{Operation, Resolved};
use super::status::phase_time;
use super::{Context, log, rollups};
use crate::api;
use crate::clickhouse::{Authority, Connection, DistributedDdl, ReplicaCatalog};
use crate::cluster_access::checks::Runner;
use crate::cluster_access::credentials::{Asker, connect};
use crate::controller::{aftermath, repairs};
use crate::environment::{System, kube_now, now};
use crate::telemetry::metered::{Cas, Metered};
use kube::{Resource, ResourceExt};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::ports::{ControlTable, Environment};
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::{Conclusion, End, Held, Report, Tracker};
use publication_protocol::record::rebuild::rebuild_key;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::phase::Phase;
use std::sync::Arc;

/// Runs one pass of the driver, and keeps what it leaves to the next one.
pub(super) async fn run(input: &Input, ctx: &Context, resolved: &Resolved) -> Conclusion {
    let mut tracker = ctx.trackers.get(&input.uid);
    if ctx.new_verdict.remove(&input.uid) {
        tracker.note_verdict();
    }
    let conclusion = match attempt(input, ctx, resolved, &mut tracker).await {
        Ok(conclusion) => conclusion,
        Err(why) => tracker.not_connected(&input.state, why, now(), &System.random()),
    };
    ctx.trackers.set(&input.uid, tracker);
    account_for(input, ctx, &conclusion, &[]).await;
    conclusion
}

/// Tells the upkeep, the metrics and the events what a pass did. `of_tables` is empty for a single publication.
pub(super) async fn account_for(
    subject: &impl Subject,
    ctx: &Context,
    whole: &Conclusion,
    of_tables: &[Conclusion],
) {
    let each = if of_tables.is_empty() { std::slice::from_ref(whole) } else { of_tables };
    for (table, conclusion) in subject.tables().iter().zip(each) {
        super::retention::tell_upkeep(table, ctx, conclusion);
        if let Some(took_ms) = conclusion.report.delay_round_ms {
            ctx.delay_rounds.note(&table.cluster, took_ms, now().boot_ms);
        }
        if let Some(stored) = &conclusion.report.stored {
            ctx.shared.served_waits.note(&table.cluster, &stored.record);
        }
    }
    ctx.shared.metrics.record(&whole.report);
    ctx.shared.metrics.references.record(whole, of_tables);
    if whole.report.end == End::Halted {
        ctx.shared.halt();
    }
    let about = subject.stored().0.object_ref(&());
    for (table, conclusion) in subject.tables().iter().zip(each) {
        let target = (table.object.spec.database.as_str(), table.object.spec.target.as_str());
        repairs::announce((&ctx.shared, &ctx.recorder), &about, target, &conclusion.repair).await;
    }
}

/// Fails with the reason why ClickHouse cannot be asked.
async fn attempt(
    input: &Input,
    ctx: &Context,
    resolved: &Resolved,
    tracker: &mut Tracker,
) -> Result<Conclusion, Finding> {
    let operation = resolved.operation.as_ref().map_err(Finding::clone)?;
    if let Some(queued) = tracker.still_queued(&input.state, &operation.intent, now()) {
        return Ok(queued);
    }
    let connection = Arc::new(connect(&ctx.shared.client, &operation.cluster).await?.for_a_pass());
    let mut request = request(input, operation, &ctx.delay_rounds);
    rollups::inform(input, ctx, operation, &mut request.intent.terms.rollups);
    if input.object.spec.rebuild.is_some() {
        let Intent { root, owner, names, .. } = &operation.intent;
        let read = Authority::new(Arc::clone(&connection)).read_all(&rebuild_key(*root, names)).await;
        request.intent.terms.read_rebuild(owner, names, &read)?;
    }
    let mut conclusion = run_driver(input, ctx, (operation, request), Arc::clone(&connection), tracker).await;
    // The record's history is short, and an object can wait for a dictionary for longer than that lists it.
    let is_forgotten = conclusion.report.stored.is_none() && conclusion.listed.is_none();
    if is_forgotten && input.status.is_in(api::Phase::Completed) && conclusion.report.end != End::Halted {
        conclusion.report = Report::of_nothing(End::Succeeded, Vec::new());
    }
    let mut stale = settle(input, ctx, &connection, &mut conclusion, !input.object.is_deleted()).await;
    stale.extend(rollups::after_pass(input, ctx, &connection, &mut conclusion).await);
    aftermath::withhold_success(&mut conclusion.report, stale, input.is_blocked());
    start_checks(input, ctx, operation, connection, &conclusion);
    Ok(conclusion)
}

/// N-9. Returns the findings that stand against a success. For an object that may not wait, they are warnings like the rest.
pub(super) async fn settle(
    input: &Input,
    ctx: &Context,
    connection: &Connection,
    conclusion: &mut Conclusion,
    may_wait: bool,
) -> Vec<Finding> {
    let Conclusion { report, listed, .. } = conclusion;
    if !aftermath::is_due(report, input.is_blocked()) {
        return Vec::new();
    }
    let target = (input.object.spec.database.as_str(), input.object.spec.target.as_str());
    let record = report.stored.as_ref().map(|stored| &stored.record).or(listed.as_ref().map(|it| &it.record));
    let left = aftermath::settle(connection, target, report, record).await;
    let waits = may_wait && report.end == End::Succeeded;
    let (stale, rest) = left.into_iter().partition(|finding| waits && finding.severity > Severity::Warn);
    // They come first, because a status cuts long lists.
    report.warnings.splice(..0, aftermath::warn(&ctx.recorder, &input.object.stored_ref(), rest).await);
    stale
}

/// starts the queries that the pass asked for.
pub(super) fn start_checks(
    input: &Input,
    ctx: &Context,
    operation: &Operation,
    connection: Arc<Connection>,
    conclusion: &Conclusion,
) {
    if let Some(audit) = conclusion.audit.as_ref().filter(|audit| !audit.is_passed()) {
        let runner = Runner {
            client: ctx.shared.client.clone(),
            cluster: Arc::clone(&operation.cluster),
            connection,
            sql_user: operation.intent.terms.checks.sql_user.clone(),
            asker: Asker::Operator,
        };
        ctx.check_runs.start((&input.object, input.state.requested_at.clone()), audit, runner, &ctx.shared);
    }
}

pub(super) fn request<'a>(input: &'a Input, operation: &Operation, rounds: &DelayRounds) -> Request<'a> {
    let delay_round_ms = rounds.of(&input.cluster, now().boot_ms);
    Request {
        object: &input.state,
        intent: Intent { delay_round_ms, ..operation.intent.clone() },
        inputs_digest: input.digest(&operation.cluster),
    }
}

async fn run_driver(
    input: &Input,
    ctx: &Context,
    (operation, request): (&Operation, Request<'_>),
    connection: Arc<Connection>,
    tracker: &mut Tracker,
) -> Conclusion {
    let metrics = &ctx.shared.metrics;
    let queue = ctx.shared.queues.of(&operation.cluster);
    let ddl = DistributedDdl::new(Arc::clone(&connection), Arc::new(now)).through(queue);
    let control = Metered::new(Authority::new(Arc::clone(&connection)), metrics);
    let ports = Ports {
        control: &control,
        catalog: &ReplicaCatalog::new(connection),
        ddl: &Metered::new(ddl.clone(), metrics),
        owners: &owners(input, ctx, operation),
        environment: &System,
    };
    let written = |phase: Phase| {
        log::phase(phase);
        if input.object.spec.rebuild.is_some() && !phase.is_cleanup() {
            ctx.shared.wake.switching.send_replace(());
        }
    };
    let conclusion = reconcile(request, tracker, &ports, || hold(input, ctx), written).await;

    metrics.scanned(ddl.scans());
    control.judge(|writes| {
        last_write(&conclusion.report, conclusion.report.passed.len() == writes - conclusion.move_writes)
    });
    let (left, entered) = phase_time::left(ctx.entered.get(&input.uid), &conclusion.report);
    left.into_iter().for_each(|(phase, ms)| metrics.phase_left(phase, ms));
    ctx.entered.set(&input.uid, entered);
    conclusion
}

/// Why nothing new may be dispatched now. The platform may suspend the cluster while the pass runs.
pub(super) fn hold(input: &Input, ctx: &Context) -> Option<Held> {
    if ctx.shared.stop.is_set() {
        return Some(Held::Stopping);
    }
    ctx.shared.caches.clusters.get(&input.cluster)?.spec.suspend.then_some(Held::Suspended)
}

fn owners(input: &Input, ctx: &Context, operation: &Operation) -> ObjectOwners {
    ObjectOwners {
        client: ctx.shared.client.clone(),
        scope: ctx.shared.scope.clone(),
        object: Arc::clone(&input.object),
        cluster: operation.cluster.uid().unwrap_or_default(),
        claims: Arc::clone(&ctx.shared.claims),
        pending_releases: Arc::clone(&ctx.pending_releases),
        operation: operation.intent.operation.to_string(),
        version: input.version.clone(),
        now: kube_now,
    }
}

/// C-5: the result of the last write that the server acknowledged. A pass ends at the first write that fails.
pub(super) fn last_write(report: &Report, all_verified: bool) -> Cas {
    let conflict = || report.findings.iter().any(|f| f.code == ErrorCode::CasConflict);
    match all_verified {
        true => Cas::Verified,
        false if conflict() => Cas::Conflict,
        false => Cas::Unknown,
    }
}
