//! One pass over a ClusterPublication: what it names is resolved, its servers are connected to, the protocol is run.

use super::Context;
use super::context::Remembered;
use super::inputs::{considered, inputs};
use super::log;
use super::owners::ObjectOwners;
use super::resolve;
use super::scheduling::turns::{still_waits, waited};
use super::status::phase_time;
use crate::api::{ClusterPublication, ConditionType, PublicationCluster};
use crate::clickhouse::{Authority, DistributedDdl, MemberCatalog};
use crate::cluster_access::credentials::connect;
use crate::cluster_access::{admitted, not_going};
use crate::environment::kube_now;
use crate::environment::{System, now};
use crate::kubernetes::conditions::is_true;
use crate::kubernetes::writes::Version;
use crate::telemetry::metered::{Cas, Metered};
use kube::ResourceExt;
use publication_protocol::code::ErrorCode;
use publication_protocol::driver::{Held, Report, troubled};
use publication_protocol::finding::{Finding, Severity};
use publication_protocol::identity::RootId;
use publication_protocol::intent::Intent;
use publication_protocol::ports::Environment;
use publication_protocol::publisher::{Ports, resume};
use publication_protocol::receipt::{history, merged};
use std::sync::Arc;

/// What a pass was about, as far as it could be resolved.
#[derive(Default)]
pub(crate) struct Resolved {
    pub(crate) operation: Option<String>,
    pub(crate) root: Option<RootId>,
    pub(crate) version: Version,
    /// Nobody has examined the cluster as it is now.
    pub(crate) unexamined: bool,
}

impl Resolved {
    pub(crate) fn of(object: &ClusterPublication, ctx: &Context) -> Self {
        Self { version: Version::of(object, &ctx.shared.caches.written), ..Self::default() }
    }
}

/// Resolves, connects, and runs one pass of the protocol.
pub(crate) async fn observe(object: &Arc<ClusterPublication>, ctx: &Arc<Context>) -> (Resolved, Report) {
    let mut resolved = Resolved::of(object, ctx);
    match prepare(object, ctx, &mut resolved).await {
        Ok((cluster, intent)) => {
            let waited =
                waited(ctx.remembered.get(&object.uid().unwrap_or_default()).behind_ms, now().boot_ms);
            let report = match still_waits(object, &intent, waited) {
                Some(report) => report,
                None => run(object, ctx, &cluster, intent, &resolved.version).await,
            };
            (resolved, report)
        }
        Err(finding) => (resolved, refused(object, ctx, finding)),
    }
}

pub(crate) async fn prepare(
    object: &Arc<ClusterPublication>,
    ctx: &Arc<Context>,
    resolved: &mut Resolved,
) -> Result<(Arc<PublicationCluster>, Intent), Finding> {
    let cluster = resolve::cluster(ctx, object).await?;
    let denied = match admitted(&ctx.shared.client, object, &cluster).await {
        Ok(()) => None,
        // Not where it cannot be told (labels that cannot be read).
        Err(finding) if finding.severity == Severity::Block && is_prepared(object) => Some(finding),
        Err(finding) => return Err(finding),
    };
    let examined = cluster.status.as_ref().and_then(|status| status.observed_generation);
    resolved.unexamined = examined != cluster.metadata.generation;
    not_going(object, &cluster)?;
    let root = resolve::root(&cluster)?;
    let intent = Intent { denied, ..resolve::intent(ctx, object, &cluster, root, now().wall_ms)? };
    let operation = intent.operation.to_string();
    log::identify(object, &operation);
    resolved.operation = Some(operation);
    resolved.root = Some(root);
    Ok((cluster, intent))
}

/// C-10: a slot that was only prepared is released without access too; others would wait for it.
fn is_prepared(object: &ClusterPublication) -> bool {
    object.status.as_ref().and_then(|status| status.phase.as_deref()) == Some("Prepared")
}

pub(crate) async fn run(
    object: &Arc<ClusterPublication>,
    ctx: &Arc<Context>,
    cluster: &PublicationCluster,
    mut intent: Intent,
    version: &Version,
) -> Report {
    let connection = match connect(&ctx.shared.client, cluster).await {
        Ok(connection) => Arc::new(connection),
        Err(finding) => return refused(object, ctx, finding),
    };
    let uid = object.uid().unwrap_or_default();
    let remembered = ctx.remembered.get(&uid);
    let inputs = inputs(object, cluster);
    let by_verdict = ctx.new_verdict.remove(&uid);
    let shown = || object.status.as_ref()?.inputs_digest.as_ref();
    intent.changed =
        by_verdict || remembered.inputs.as_ref().or_else(shown).is_some_and(|old| *old != inputs);
    let ddl = DistributedDdl::new(Arc::clone(&connection), Arc::new(now));
    let control = Metered::new(Authority::new(Arc::clone(&connection)), &ctx.shared.metrics);
    let owners = ObjectOwners {
        client: ctx.shared.client.clone(),
        scope: ctx.shared.scope.clone(),
        object: Arc::clone(object),
        cluster: cluster.uid().unwrap_or_default(),
        claims: Arc::clone(&ctx.shared.claims),
        pending_releases: Arc::clone(&ctx.pending_releases),
        operation: intent.operation.to_string(),
        version: version.clone(),
        now: kube_now,
    };
    let ports = Ports {
        control: &control,
        catalog: &MemberCatalog::new(connection),
        ddl: &Metered::new(ddl.clone(), &ctx.shared.metrics),
        owners: &owners,
        environment: &System,
    };
    let operation = intent.operation;
    // The platform may suspend while the pass is under way.
    let suspended = || ctx.shared.caches.clusters.get(&object.cluster_ref()).is_some_and(|c| c.spec.suspend);
    let stopping = || ctx.shared.stop.is_set() || suspended();
    let mut retries = remembered.retries;
    let mut report = resume(intent, remembered.memory, &mut retries, &ports, stopping, log::phase).await;
    if report.held == Some(Held::Stopping) && !ctx.shared.stop.is_set() {
        report.held = Some(Held::Suspended);
    }
    ctx.shared.metrics.scanned(ddl.scans());
    control.judge(|writes| last_write(&report, writes));
    let (left, entered) = phase_time::left(remembered.entered, &report);
    left.into_iter().for_each(|(phase, ms)| ctx.shared.metrics.phase_left(phase, ms));
    // Another operation of the same object, under another root, has a history of its own.
    let (of, before) = remembered.history;
    let before = if of == Some(operation) { before } else { Vec::new() };
    report.history = merged(&before, &history(&report, now().wall_ms));
    let seen = (Some(operation), report.history.clone());
    let inputs = if considered(&report) {
        Some(inputs)
    } else {
        if by_verdict {
            ctx.new_verdict.set(&uid, true);
        }
        remembered.inputs
    };
    let memory = report.memory.clone();
    let behind_ms = matches!(report.held, Some(Held::Behind(_))).then(|| now().boot_ms);
    ctx.remembered.set(&uid, Remembered { memory, retries, inputs, history: seen, entered, behind_ms });
    report
}

/// C-5: what a pass made of the last of its writes that the server acknowledged; it ends with the first that failed.
fn last_write(report: &Report, writes: usize) -> Cas {
    let conflict = || report.findings.iter().any(|f| f.code == ErrorCode::CasConflict);
    match report.passed.len() == writes {
        true => Cas::Verified,
        false if conflict() => Cas::Conflict,
        false => Cas::Unknown,
    }
}

/// A report for what is refused before ClickHouse is asked.
fn refused(object: &ClusterPublication, ctx: &Context, finding: Finding) -> Report {
    let uid = object.uid().unwrap_or_default();
    let mut remembered = ctx.remembered.get(&uid);
    let findings = vec![finding];
    let (end, requeue) = troubled(&mut remembered.memory, &findings, now(), &System.random());
    ctx.remembered.set(&uid, remembered);
    // Trouble that passes does not cost an object its place among those that wait for one target.
    let shown = object.status.as_ref().map(|s| s.conditions.as_slice()).unwrap_or_default();
    let passing = findings.iter().all(|f| f.severity == Severity::Wait);
    let converged = passing && is_true(shown, ConditionType::CandidateConverged);
    Report { requeue, converged, ..Report::of_nothing(end, findings) }
}
