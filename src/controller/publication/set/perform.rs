//! Connects to ClickHouse and runs the protocol's coordinator over it. Nothing is decided here.

use super::{SetInput, status};
use crate::clickhouse::{Authority, DistributedDdl, ReplicaCatalog};
use crate::cluster_access::credentials::connect;
use crate::controller::aftermath::withhold_success;
use crate::controller::publication::owners::is_gone;
use crate::controller::publication::perform::{account_for, hold, last_write, request, settle, start_checks};
use crate::controller::publication::resolve::{Operation, Resolved};
use crate::controller::publication::{Context, rollups};
use crate::environment::{System, kube_now, now};
use crate::kubernetes::writes::apply_status_over;
use crate::telemetry::metered::Metered;
use kube::ResourceExt;
use publication_protocol::driver::End;
use publication_protocol::driver::ports::{Environment, Owners};
use publication_protocol::driver::publisher::Ports;
use publication_protocol::driver::set::{SetConclusion, SetTracker, reconcile};
use publication_protocol::record::Owner;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::RootId;
use publication_protocol::types::phase::Phase;
use std::sync::Arc;

/// Runs one pass, and keeps what it leaves to the next one.
pub(super) async fn run(set: &SetInput, ctx: &Context, resolved: &[Resolved]) -> SetConclusion {
    let mut tracker = ctx.set_trackers.get(&set.whole.uid);
    if set.tables.iter().filter(|table| ctx.new_verdict.remove(&table.uid)).count() > 0 {
        tracker.note_verdict();
    }
    let conclusion = match attempt(set, ctx, resolved, &mut tracker).await {
        Ok(conclusion) => conclusion,
        Err(why) => {
            let states: Vec<_> = set.tables.iter().map(|table| &table.state).collect();
            tracker.not_connected(&states, why, now(), &System.random())
        }
    };
    ctx.set_trackers.set(&set.whole.uid, tracker);
    account_for(set, ctx, &conclusion.set, &conclusion.tables).await;
    conclusion
}

/// The operation of every table, or the gravest reason why one has none.
fn operations<'a>(set: &SetInput, resolved: &'a [Resolved]) -> Result<Vec<&'a Operation>, Finding> {
    crate::cluster_access::set::check(&set.object)?;
    let refused = || resolved.iter().map(|table| table.operation.as_ref().err());
    let each = set.object.spec.tables.iter().zip(refused()).filter_map(|(table, why)| Some((table, why?)));
    match each.min_by_key(|(_, why)| std::cmp::Reverse(why.severity)) {
        None => Ok(resolved.iter().flat_map(|table| &table.operation).collect()),
        // It is about the cluster.
        Some((_, why)) if resolved.len() > 1 && refused().all(|other| other == Some(why)) => Err(why.clone()),
        Some((table, why)) => {
            Err(Finding { message: format!("{}: {}", table.name(), why.message), ..why.clone() })
        }
    }
}

/// Fails with the reason why ClickHouse cannot be asked.
async fn attempt(
    set: &SetInput,
    ctx: &Context,
    resolved: &[Resolved],
    tracker: &mut SetTracker,
) -> Result<SetConclusion, Finding> {
    let operations = operations(set, resolved)?;
    // `operations` refuses a set without tables.
    let (first, metrics) = (operations[0], &ctx.shared.metrics);
    let connection = Arc::new(connect(&ctx.shared.client, &first.cluster).await?.for_a_pass());
    let queue = ctx.shared.queues.of(&first.cluster);
    let ddl = DistributedDdl::new(Arc::clone(&connection), Arc::new(now)).through(queue);
    let control = Metered::new(Authority::new(Arc::clone(&connection)), metrics);
    let ports = Ports {
        control: &control,
        catalog: &ReplicaCatalog::new(Arc::clone(&connection)),
        ddl: &Metered::new(ddl.clone(), metrics),
        owners: &SetOwners { set, ctx, first },
        environment: &System,
    };
    let tables = || set.tables.iter().zip(operations.iter().copied());
    let mut requests =
        Vec::from_iter(tables().map(|(table, operation)| request(table, operation, &ctx.delay_rounds)));
    rollups::inform(&set.whole, ctx, first, &mut requests[0].intent.terms.rollups);
    let written = |at: usize, phase: Phase| {
        let table = set.object.spec.tables.get(at).map(crate::api::SetTable::name);
        tracing::info!(
            table,
            phase = crate::api::phase_name(phase),
            "wrote a new phase to the Keeper record"
        );
    };
    let mut conclusion = reconcile(requests, tracker, &ports, || hold(&set.whole, ctx), written).await;

    metrics.scanned(ddl.scans());
    control.judge(|writes| last_write(&conclusion.set.report, writes == conclusion.writes));
    let mut all_stale = rollups::after_pass(&set.whole, ctx, &connection, &mut conclusion.set).await;
    let whole = &mut conclusion.set.report;
    let may_wait = !set.whole.object.is_deleted() && !matches!(whole.end, End::Failed | End::Gone);
    for ((table, operation), conclusion) in tables().zip(&mut conclusion.tables) {
        let stale = settle(table, ctx, &connection, conclusion, may_wait).await;
        all_stale.extend(stale.iter().cloned());
        withhold_success(&mut conclusion.report, stale, table.is_blocked());
        start_checks(table, ctx, operation, Arc::clone(&connection), conclusion);
    }
    if whole.end == End::Succeeded {
        withhold_success(whole, all_stale, set.whole.is_blocked());
    }
    Ok(conclusion)
}

/// What the protocol asks of Kubernetes in one pass over a set.
struct SetOwners<'a> {
    set: &'a SetInput,
    ctx: &'a Context,
    /// Of the first table in the spec, whose row shows the witness.
    first: &'a Operation,
}

impl Owners for SetOwners<'_> {
    async fn witness(&self, root: RootId, version: u64) -> bool {
        let (shared, object) = (&self.ctx.shared, self.set.object.as_ref());
        if !shared.claims.claim(&self.set.whole.uid, &self.first.cluster.uid().unwrap_or_default()) {
            tracing::warn!("the PublicationCluster was deleted; the set will not start");
            return false;
        }
        let shown =
            status::witness(object, (&self.first.intent.operation.to_string(), root, version), &kube_now());
        let written = apply_status_over(&shared.client, object, &shown, &self.set.version).await;
        if let Err(error) = &written {
            tracing::warn!(%error, "the operator could not write the Keeper record's version to the status; it sends no statement until it can");
        }
        written.is_ok()
    }

    async fn owner_gone(&self, owner: &Owner) -> Option<bool> {
        let shared = &self.ctx.shared;
        is_gone(owner, (&shared.client, &shared.scope), &self.ctx.pending_releases).await
    }
}
