//! What the caches know of an object: its cluster, its turn. No ClickHouse here.

use super::scheduling::turns;
use super::status::stages;
use crate::api::{ClusterPublication, Outcome, PublicationCluster};
use crate::cluster_access::{self, no_cluster};
use crate::controller::context::Context;
use kube::runtime::reflector::ObjectRef;
use kube::{Api, ResourceExt};
use publication_protocol::finding::Finding;
use publication_protocol::identity::RootId;
use publication_protocol::intent::Intent;
use std::sync::Arc;

pub(crate) use cluster_access::{release_pending, root};

/// The cluster that an object names.
pub(crate) async fn cluster(
    ctx: &Context,
    object: &ClusterPublication,
) -> Result<Arc<PublicationCluster>, Finding> {
    let own = object.namespace().unwrap_or_default();
    let reference = &object.spec.cluster_ref;
    let namespace = reference.namespace_or(&own).to_owned();
    ctx.scope.covers(&namespace, &reference.name)?;
    let cached = ctx.clusters.get(&ObjectRef::new(&reference.name).within(&namespace));
    match cached {
        Some(found) => Ok(found),
        None => newer(ctx, &namespace, &reference.name).await,
    }
}

/// Two watches have no common order: of what was applied together, the cluster may be what the cache does not know yet.
async fn newer(ctx: &Context, namespace: &str, name: &str) -> Result<Arc<PublicationCluster>, Finding> {
    let api: Api<PublicationCluster> = Api::namespaced(ctx.client.clone(), namespace);
    // What cannot be asked for is what the watch says it is: not there.
    let found = api.get_opt(name).await.unwrap_or_default();
    // A name that is none, as `a?`, stands in the address of the request and gives the object `a`.
    let found = found.filter(|cluster| cluster.name_any() == name);
    found.map(Arc::new).ok_or_else(|| no_cluster(namespace, name))
}

/// the operation that an object asks for, in its turn.
pub(crate) fn intent(
    ctx: &Context,
    object: &ClusterPublication,
    cluster: &PublicationCluster,
    root: RootId,
    now_ms: u64,
) -> Result<Intent, Finding> {
    let intent = cluster_access::intent(&ctx.kube_uid, object, cluster, root, now_ms)?;
    Ok(Intent { behind: turns::behind(ctx, object), ..intent })
}

/// J: the root that the status shows, ready or not: a verdict may be what makes it ready again (J-4).
pub(crate) fn shown_root(cluster: &PublicationCluster) -> Result<RootId, Finding> {
    let shown = cluster.status.as_ref().and_then(|s| s.facade_root.clone());
    // Without one the reason is the cluster's own.
    shown.and_then(|shown| RootId::try_from(shown).ok()).map_or_else(|| root(cluster), Ok)
}

/// Whether an object names this cluster.
pub(crate) fn is_of(object: &ClusterPublication, cluster: &PublicationCluster) -> bool {
    let own = object.namespace().unwrap_or_default();
    let reference = &object.spec.cluster_ref;
    reference.name == cluster.name_any()
        && reference.namespace_or(&own) == cluster.namespace().unwrap_or_default()
}

/// C-14: the root under which an object has shown a version; none = nothing of it was ever dispatched.
pub(crate) fn shown(object: &ClusterPublication) -> Option<RootId> {
    let status = object.status.as_ref()?;
    status.authority_version?;
    RootId::try_from(status.facade_root.clone()?).ok()
}

/// Whether two objects are about one target.
pub(crate) fn same_target(a: &ClusterPublication, b: &ClusterPublication) -> bool {
    cluster_ref(a) == cluster_ref(b) && a.spec.database == b.spec.database && a.spec.target == b.spec.target
}

/// C-14: the object shows a witness, and no release after it: its operation was dispatched, or may be about to.
pub(crate) fn holds(object: &ClusterPublication) -> bool {
    object.status.as_ref().is_some_and(stages::holds)
}

/// Which PublicationCluster it names.
pub(crate) fn cluster_ref(object: &ClusterPublication) -> ObjectRef<PublicationCluster> {
    let reference = &object.spec.cluster_ref;
    ObjectRef::new(&reference.name).within(reference.namespace_or(&object.namespace().unwrap_or_default()))
}

/// Whether an object's story is over: nothing is read or written for it any more.
pub(crate) fn is_finished(object: &ClusterPublication) -> bool {
    let outcome = object.status.as_ref().and_then(|s| s.outcome);
    matches!(outcome, Some(Outcome::Succeeded | Outcome::Failed)) && !release_pending(object)
}
