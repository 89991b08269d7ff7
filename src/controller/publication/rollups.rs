//! The part of a reconcile that concerns the rollups which follow the publication. Section Z.

use super::Context;
use super::input::Input;
use super::perform::settle;
use super::resolve::{Operation, Resolved};
use super::rollup_runs::Requester;
use crate::api::ClusterPublication;
use crate::clickhouse::Connection;
use crate::clickhouse::rebuild::Servers;
use crate::cluster_access::credentials::connect;
use crate::cluster_access::rebuild::last_root;
use crate::cluster_access::rollups::shown;
use crate::environment::now;
use publication_protocol::admission::rollups::RollupTerms;
use publication_protocol::driver::rebuild::rollups::discard;
use publication_protocol::driver::{Conclusion, End, Requeue};
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::finding::Finding;
use std::sync::Arc;

/// For so long an object that has ended keeps its finalizer while its rollups' candidates cannot be dropped. `prune` finds them later.
const DISCARD_MS: u64 = 120_000;

/// Adds what the status and this process know to the terms of the first table.
pub(super) fn inform(whole: &Input, ctx: &Context, operation: &Operation, terms: &mut RollupTerms) {
    terms.shown = shown(&whole.object);
    let triggers = (whole.state.requested_at.clone(), operation.cluster.metadata.generation);
    ctx.rollup_runs.inform(&whole.uid, &triggers, terms);
}

/// Does for each rollup what follows a pass for a table. Gives what stands against a success: dictionaries with old rows (N-9).
pub(super) async fn after_pass(
    whole: &Input,
    ctx: &Context,
    connection: &Connection,
    conclusion: &mut Conclusion,
) -> Vec<Finding> {
    if let Some(ms) =
        ctx.rollup_runs.after_pass(&whole.uid, &conclusion.rollups).filter(|_| !conclusion.is_final())
    {
        conclusion.report.requeue = conclusion.report.requeue.min(Requeue::AfterMs(ms));
    }
    let may_wait = !whole.object.is_deleted() && !matches!(conclusion.report.end, End::Failed | End::Gone);
    let mut stale = Vec::new();
    for (name, own) in &mut conclusion.rollups.tables {
        let rollup = as_rollup(whole, ctx, name);
        stale.extend(settle(&rollup, ctx, connection, own, may_wait).await);
        super::retention::tell_upkeep(&rollup, ctx, own);
        if own.report.stored.is_some() && own.is_final() {
            ctx.shared.receipts.keep_of_report(&rollup.object, &own.report).await;
        }
    }
    stale
}

/// The object as if it published this rollup.
fn as_rollup(whole: &Input, ctx: &Context, TableName { database, table }: &TableName) -> Input {
    let mut object = ClusterPublication::clone(&whole.object);
    (object.spec.database, object.spec.target) = (database.clone(), table.clone());
    Input::new(Arc::new(object), &ctx.shared.caches.written, whole.begun_ms)
}

/// Starts the job that the pass has asked for. The status shows its candidates by now, and no longer those that the job drops (Z-7).
pub(super) fn start(whole: &Input, ctx: &Context, resolved: Option<&Resolved>, conclusion: &Conclusion) {
    let operation = resolved.and_then(|resolved| resolved.operation.as_ref().ok());
    let Some((job, operation)) = conclusion.rollups.job.as_deref().zip(operation) else { return };
    let requester = Requester {
        object: Arc::clone(&whole.object),
        requested_at: whole.state.requested_at.clone(),
        cluster: Arc::clone(&operation.cluster),
    };
    ctx.rollup_runs.start(job.clone(), requester, &ctx.shared);
}

/// Drops the candidates that an object which has ended has not used. Says whether it may go.
pub(super) async fn clean_up(whole: &Input, ctx: &Context) -> bool {
    let rollups = Vec::from_iter(shown(&whole.object).into_iter().map(|(name, _)| name));
    let Some(cluster) = ctx.shared.caches.clusters.get(&whole.cluster).filter(|_| !rollups.is_empty()) else {
        return true;
    };
    let discarded = async {
        let servers = Servers::new(Arc::new(connect(&ctx.shared.client, &cluster).await?.for_a_pass()));
        discard(&servers, (last_root(&cluster)?, &cluster.spec.cluster_name), &whole.uid, &rollups, None)
            .await
    };
    let Err(why) = discarded.await else { return true };
    tracing::warn!("the candidates of the rollups are not dropped yet: {}", why.message);
    let ended = whole.status.completion_time.as_ref().or(whole.object.metadata.deletion_timestamp.as_ref());
    ended.is_some_and(|ended| now().wall_ms > ended.0.as_millisecond().cast_unsigned() + DISCARD_MS)
}
