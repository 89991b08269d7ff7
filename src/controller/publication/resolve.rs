//! What the caches know of an object: its cluster, its turn. No ClickHouse here.

use super::Context;
use super::scheduling::turns;
use crate::api::{ClusterPublication, PublicationCluster};
use crate::cluster_access::{self, no_cluster};
use kube::runtime::reflector::ObjectRef;
use kube::{Api, ResourceExt};
use publication_protocol::finding::Finding;
use publication_protocol::identity::RootId;
use publication_protocol::intent::Intent;
use std::sync::Arc;

pub(crate) use cluster_access::root;

/// The cluster that an object names.
pub(crate) async fn cluster(
    ctx: &Context,
    object: &ClusterPublication,
) -> Result<Arc<PublicationCluster>, Finding> {
    let own = object.namespace().unwrap_or_default();
    let reference = &object.spec.cluster_ref;
    let namespace = reference.namespace_or(&own).to_owned();
    ctx.shared.scope.covers(&namespace, &reference.name)?;
    let cached = ctx.shared.caches.clusters.get(&ObjectRef::new(&reference.name).within(&namespace));
    match cached {
        Some(found) => Ok(found),
        None => newer(ctx, &namespace, &reference.name).await,
    }
}

/// Two watches have no common order: of what was applied together, the cluster may be what the cache does not know yet.
async fn newer(ctx: &Context, namespace: &str, name: &str) -> Result<Arc<PublicationCluster>, Finding> {
    let api: Api<PublicationCluster> = Api::namespaced(ctx.shared.client.clone(), namespace);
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
    let intent = cluster_access::intent(&ctx.shared.kube_uid, object, cluster, root, now_ms)?;
    Ok(Intent { behind: turns::behind(ctx, object), ..intent })
}
