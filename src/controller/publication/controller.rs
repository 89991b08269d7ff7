//! Watches ClusterPublications and their PublicationClusters, and starts a reconcile whenever one is due.

use super::{Context, expiry, reconcile};
use crate::api::{ClusterPublication, PublicationCluster};
use crate::controller::running::{PUBLICATIONS, Stop, run_controller};
use crate::kubernetes::undecodable::Undecodable;
use crate::kubernetes::watch::{changes, spec_hash};
use futures::StreamExt;
use futures::channel::mpsc::{UnboundedReceiver, UnboundedSender};
use kube::ResourceExt;
use kube::runtime::Controller;
use kube::runtime::controller::Config;
use kube::runtime::reflector::ObjectRef;
use kube::runtime::reflector::store::Writer;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;

/// A cluster that has changed, and whether that concerns its finished objects too.
pub(crate) type ChangedCluster = (ObjectRef<PublicationCluster>, bool);

/// The caches that this controller fills, and its channels to the others.
pub(crate) struct Wiring {
    pub(crate) publications: Writer<ClusterPublication>,
    /// This is a second watch of the few clusters, so that a publication reads the very status that has woken it.
    pub(crate) clusters: Writer<PublicationCluster>,
    pub(crate) woken: UnboundedReceiver<ObjectRef<ClusterPublication>>,
    pub(crate) after_verdict: UnboundedReceiver<ObjectRef<ClusterPublication>>,
    pub(crate) cluster_changed: UnboundedSender<ChangedCluster>,
}

/// `on_change` sees each version of a publication, and gives a hash of what must start a reconcile.
pub(crate) async fn run(
    ctx: Arc<Context>,
    wiring: Wiring,
    on_change: impl Fn(&ClusterPublication) -> Option<u64> + Send + 'static,
    stop: Stop,
) {
    let shared = Arc::clone(&ctx.shared);
    let (at, caches) = ((&shared.client, &shared.scope), &shared.caches);
    let publications =
        changes(at, wiring.publications, caches.undecodable.clone(), caches.ready.caches(), on_change);
    let clusters =
        changes(at, wiring.clusters, Undecodable::new(&shared.client), caches.ready.caches(), cluster_hash);
    let users = {
        let (shared, ttls) = (Arc::clone(&shared), Mutex::new(HashMap::new()));
        move |cluster: PublicationCluster| {
            let name = ObjectRef::from_obj(&cluster);
            shared.agenda.wake.notify_one();
            shared.wake.placements(name.clone());
            // Finished publications are concerned only by a new TTL, or by a new cluster of that name.
            let ttl = (cluster.uid(), expiry::ttl(&cluster));
            let is_new = ttls.lock().insert(name.clone(), ttl.clone()) != Some(ttl);
            let _ = wiring.cluster_changed.unbounded_send((name, is_new));
            let mut users = shared.caches.publications.state();
            users.retain(|it| it.is_of(&cluster) && (is_new || !it.is_finished()));
            Vec::from_iter(users.iter().map(|it| ObjectRef::from_obj(it.as_ref())))
        }
    };
    let after_verdict = wiring.after_verdict.inspect({
        let ctx = Arc::clone(&ctx);
        move |object| ctx.verdict_took_effect(object)
    });
    let controller = Controller::for_stream(publications, caches.publications.clone())
        .with_config(Config::default().concurrency(PUBLICATIONS))
        .watches_stream(clusters, users)
        .reconcile_on(wiring.woken)
        .reconcile_on(after_verdict)
        .graceful_shutdown_on(stop);
    run_controller(controller, reconcile::reconcile, ctx, &shared).await;
}

/// Publications wait for these parts of their cluster's status.
fn cluster_hash(cluster: &PublicationCluster) -> Option<u64> {
    let status = cluster.status.as_ref();
    let awaited =
        status.map(|it| format!("{:?}{:?}{:?}", it.control_table_root, it.inventory_digest, it.conditions));
    spec_hash(cluster, awaited.as_deref())
}
