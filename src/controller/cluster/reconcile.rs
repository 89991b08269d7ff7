//! One reconcile of a PublicationCluster: resolve, observe, decide and perform, report.

use super::follow::{self, Following};
use super::resolve::Resolved;
use super::status::{Examined, project};
use super::{Context, deletion, observe, perform, requeue};
use crate::api::{PublicationCluster, PublicationClusterStatus};
use crate::controller::log;
use crate::kubernetes::refused::refusal;
use crate::kubernetes::writes::apply_status_over;
use futures::TryFutureExt;
use kube::runtime::controller::Action;
use publication_protocol::types::finding::Finding;
use std::sync::Arc;
use tracing::Instrument;

/// Runs when the object changes, when a publication asks for it, and with backoff until the cluster is ready.
pub(crate) async fn reconcile(object: Arc<PublicationCluster>, ctx: Arc<Context>) -> kube::Result<Action> {
    steps(&object, &ctx).inspect_err(log::failed).instrument(log::cluster(&object)).await
}

async fn steps(object: &PublicationCluster, ctx: &Context) -> kube::Result<Action> {
    let Some(cluster) = Resolved::of(object, &ctx.shared.caches) else {
        return Ok(ctx.shared.caches.retry());
    };
    if let Some(action) = deletion::handle(&cluster, ctx).await? {
        return Ok(action);
    }

    let (mut observed, replicas) = observe::replicas(&cluster, ctx).await;

    // The state machine in `publication_protocol::driver::bootstrap` decides. `perform` makes its calls.
    let (progress, Following { finding, warning }) = match replicas {
        Ok(replicas) => {
            let (progress, finding) = perform::bootstrap(&cluster, &observed, &replicas, ctx).await;
            let following = follow::after_bootstrap(&cluster, &replicas, (&progress, finding), ctx).await;
            (progress, following)
        }
        Err(finding) => (Default::default(), Following { finding: Some(finding), warning: None }),
    };

    let is_unsettled = finding.is_some() || warning.is_some() || progress.loss_is_pending();
    let warning = warning.or(ctx.shared.agenda.request_trouble.get(&cluster.uid));
    observed.warning = warning.or(ctx.shared.receipts.refusal(&cluster.uid)).or(observed.warning);
    let upkeep = ctx.shared.agenda.told.get(&cluster.uid);
    let examined = Examined { observed, progress, in_use: cluster.in_use.clone(), upkeep };
    let failures = ctx.count_failures(&cluster.uid, is_unsettled);
    let status = report(&cluster, &examined, finding.as_ref(), ctx).await?;
    Ok(requeue::after(
        &cluster,
        &status,
        finding.as_ref(),
        failures,
        ctx.shared.has_new_server.get(&cluster.uid),
    ))
}

async fn report(
    cluster: &Resolved<'_>,
    examined: &Examined,
    finding: Option<&Finding>,
    ctx: &Context,
) -> kube::Result<PublicationClusterStatus> {
    // The finalizer goes on before the status invites publications. A cluster that was never ready or used needs none.
    let needs_finalizer = finding.is_none() || !cluster.in_use.is_free();
    let added = if needs_finalizer { deletion::add_finalizer(cluster, ctx).await } else { Ok(()) };
    let refused = match added {
        Ok(()) => None,
        Err(error) => match refusal("the finalizer", &error) {
            Some(why) => Some((why, error)),
            None => return Err(error),
        },
    };
    let finding = finding.or(refused.as_ref().map(|(why, _)| why));
    let status = project(cluster.object, examined, finding);
    if Some(&status) != cluster.object.status.as_ref() {
        log::settled(finding, "ready for publications");
        apply_status_over(&ctx.shared.client, cluster.object, &status, &cluster.version).await?;
    }
    ctx.remember_examination(&cluster.uid, &cluster.in_use);
    refused.map_or(Ok(status), |(_, error)| Err(error))
}
