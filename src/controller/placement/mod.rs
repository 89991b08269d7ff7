//! The controller of `TablePlacement`. It has its own watch, so a role that may not list the kind stops nothing else.

mod reconcile;
pub(super) mod status;

use super::per_object::PerObject;
use super::running::run_controller;
use super::shared::Shared;
use crate::api::{PublicationCluster, TablePlacement};
use crate::kubernetes::undecodable::Undecodable;
use crate::kubernetes::watch::{changes, spec_hash};
use futures::{Stream, StreamExt};
use kube::runtime::Controller;
use kube::runtime::controller::Config;
use kube::runtime::reflector::{self, ObjectRef, Store};
use publication_protocol::driver::placement::Remembered;
use std::sync::Arc;

/// Objects that are reconciled at once. Most of a reconcile is waiting for a replica to sync.
const CONCURRENCY: u16 = 32;

/// Runs until `stop`. `woken` names clusters whose placements are to be looked at now.
pub(super) async fn run(
    shared: Arc<Shared>,
    woken: impl Stream<Item = ObjectRef<PublicationCluster>> + Send + 'static,
    stop: impl Future<Output = ()> + Send + Sync + 'static,
) {
    let (placements, writer) = reflector::store();
    let hash = |object: &TablePlacement| spec_hash(object, None);
    let stream =
        changes((&shared.client, &shared.scope), writer, Undecodable::new(&shared.client), || {}, hash);
    let remembered = PerObject::default();
    let ctx = Arc::new(Context { shared: Arc::clone(&shared), placements: placements.clone(), remembered });
    let finder = Arc::clone(&ctx);
    let controller = Controller::for_stream(stream, placements)
        .with_config(Config::default().concurrency(CONCURRENCY))
        .reconcile_on(woken.flat_map(move |cluster| futures::stream::iter(finder.of(&cluster))))
        .graceful_shutdown_on(stop);
    run_controller(controller, reconcile::reconcile, ctx, &shared).await;
}

/// What every reconcile of a TablePlacement gets.
struct Context {
    shared: Arc<Shared>,
    placements: Store<TablePlacement>,
    remembered: PerObject<Remembered>,
}

impl Context {
    /// The placements that name this cluster.
    fn of(&self, cluster: &ObjectRef<PublicationCluster>) -> Vec<ObjectRef<TablePlacement>> {
        let all = self.placements.state();
        all.iter()
            .filter(|it| cluster_of(it) == *cluster)
            .map(|it| ObjectRef::from_obj(it.as_ref()))
            .collect()
    }
}

fn cluster_of(object: &TablePlacement) -> ObjectRef<PublicationCluster> {
    ObjectRef::new(&object.spec.cluster_ref.name)
        .within(object.metadata.namespace.as_deref().unwrap_or_default())
}
