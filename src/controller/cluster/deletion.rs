//! The finalizer: a PublicationCluster is not deleted while unfinished publications use it.

use super::Context;
use super::context::Examination;
use super::guard::InUse;
use super::requeue::WHILE_DELETION_IS_BLOCKED;
use super::resolve::Resolved;
use crate::api::{ConditionType, PublicationCluster, is_true};
use crate::environment::now;
use crate::kubernetes::finalizer::{Finalizer, has_finalizer, set_finalizer};
use kube::ResourceExt;
use kube::runtime::controller::Action;
use publication_protocol::types::limits::STALLED_REOBSERVE_MS;

/// Somebody replaced a ready object and dropped its finalizer, so the object needs a reconcile.
pub(crate) fn lost_its_finalizer(object: &PublicationCluster) -> bool {
    object.metadata.deletion_timestamp.is_none()
        && !has_finalizer(object)
        && shows(object, ConditionType::Ready)
}

pub(super) async fn add_finalizer(cluster: &Resolved<'_>, ctx: &Context) -> kube::Result<()> {
    if !cluster.deleted && !cluster.has_finalizer {
        set_finalizer(&ctx.shared.client, cluster.object, Finalizer::Add, &cluster.version).await?;
    }
    Ok(())
}

/// Lets a deleted cluster go, or keeps it waiting. `None` means that the reconcile must examine the cluster.
pub(super) async fn handle(cluster: &Resolved<'_>, ctx: &Context) -> kube::Result<Option<Action>> {
    let wait = Action::requeue(WHILE_DELETION_IS_BLOCKED);
    if !cluster.deleted {
        return Ok(None);
    }
    if cluster.has_finalizer {
        if cluster.in_use.blocks_deletion() {
            return Ok(status_is_current(cluster, ctx).then_some(wait));
        }
        if !release_claims(cluster, ctx) {
            return Ok(Some(wait));
        }
        set_finalizer(&ctx.shared.client, cluster.object, Finalizer::Remove, &cluster.version).await?;
    }
    ctx.remembered.remove(&cluster.uid);
    ctx.shared.has_new_server.remove(&cluster.uid);
    Ok(Some(Action::await_change()))
}

/// False if a publication may have started on the cluster and the cache does not show that yet.
fn release_claims(cluster: &Resolved<'_>, ctx: &Context) -> bool {
    let shared = &ctx.shared;
    // A witness that the cache shows is counted in `in_use`, or the platform gave it up.
    for publication in cluster.publications.iter().filter(|p| p.holds_record()) {
        shared.claims.give_back(&publication.uid().unwrap_or_default());
    }
    shared.claims.keep(|| shared.caches.tables().iter().filter_map(|p| p.uid()).collect());
    shared.claims.let_go(&cluster.uid)
}

/// While its deletion is blocked, a ready cluster is examined only now and then.
fn status_is_current(cluster: &Resolved<'_>, ctx: &Context) -> bool {
    let object = cluster.object;
    let last = ctx.remembered.get(&cluster.uid).examination;
    object.status.as_ref().is_some_and(|status| status.observed_generation == object.metadata.generation)
        && shows(object, ConditionType::Ready)
        && shows(object, ConditionType::DeletionBlocked)
        && still_holds(last.as_ref(), &cluster.in_use, now().boot_ms)
}

/// The publications that block the deletion need the control table, and only an examination puts a missing one back.
fn still_holds(last: Option<&Examination>, in_use: &InUse, now_ms: u64) -> bool {
    last.is_some_and(|last| {
        last.in_use == *in_use && now_ms.saturating_sub(last.at_ms) < STALLED_REOBSERVE_MS
    })
}

fn shows(object: &PublicationCluster, kind: ConditionType) -> bool {
    object.status.as_ref().is_some_and(|status| is_true(&status.conditions, kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: B-6
    #[test]
    fn a_cluster_whose_deletion_is_blocked_is_examined_by_each_process_and_again() {
        let in_use = InUse::default();
        let last = Examination { at_ms: 5, in_use: in_use.clone() };
        assert!(!still_holds(None, &in_use, 5));
        assert!(still_holds(Some(&last), &in_use, 4 + STALLED_REOBSERVE_MS));
        assert!(!still_holds(Some(&last), &in_use, 5 + STALLED_REOBSERVE_MS));
    }
}
