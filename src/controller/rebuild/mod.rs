//! The controller of `TableRebuild`. It has its own watch, so a missing RBAC permission stops no other controller.
//! Section Y of the protocol.

mod dictionaries;
mod ended;
mod events;
mod leftovers;
mod orphan;
mod progress;
mod ready;
mod reconcile;
mod report;
mod rival;
pub(super) mod standalone;
pub(super) mod status;

pub(crate) use orphan::last_paused;
pub(super) use reconcile::wake_if_awaited;

use super::per_object::PerObject;
use super::running::run_controller;
use super::shared::Shared;
use crate::api::{ExtendedCluster, TableRebuild, TableRebuildStatus};
use crate::kubernetes::undecodable::Undecodable;
use crate::kubernetes::watch::{changes, intent_hash};
use futures::{Stream, StreamExt};
use kube::runtime::controller::Config;
use kube::runtime::events::{Recorder, Reporter};
use kube::runtime::reflector::{ObjectRef, Store};
use kube::runtime::{Controller, reflector};
use publication_protocol::driver::rebuild::Memory;
use std::sync::Arc;

/// A reconcile lasts as long as its statement, and a pause must not wait for a free place.
const CONCURRENCY: u16 = 256;

struct Context {
    shared: Arc<Shared>,
    recorder: Recorder,
    rebuilds: Store<TableRebuild>,
    memory: PerObject<Memory>,
    /// The status that this process has written last. The cache may be older.
    shown: PerObject<Option<TableRebuildStatus>>,
    announced: PerObject<events::Announced>,
    /// A pass has found the rebuild over, and only its publication has yet to end.
    is_over: PerObject<bool>,
    rivals: PerObject<rival::Rival>,
}

/// Runs until `stop`, and until no pass has writers paused. `paused` gives the clusters whose control table has seen a pause.
pub(super) async fn run(
    shared: Arc<Shared>,
    woken: impl Stream<Item = ObjectRef<TableRebuild>> + Send + 'static,
    paused: impl Stream<Item = ObjectRef<ExtendedCluster>>,
    stop: impl Future<Output = ()> + Send + Sync + 'static,
) {
    let (rebuilds, writer) = reflector::store();
    let (at, undecodable) = ((&shared.client, &shared.scope), Undecodable::new(&shared.client));
    let stream = changes(at, writer, undecodable, || {}, |object: &TableRebuild| intent_hash(object, None));
    let ctx = Arc::new(Context {
        recorder: Recorder::new(shared.client.clone(), Reporter::from("publication-operator")),
        shared,
        rebuilds: rebuilds.clone(),
        memory: PerObject::default(),
        shown: PerObject::default(),
        announced: PerObject::default(),
        is_over: PerObject::default(),
        rivals: PerObject::default(),
    });
    let controller = Controller::for_stream(stream, rebuilds)
        .with_config(Config::default().concurrency(CONCURRENCY))
        .reconcile_on(woken)
        .graceful_shutdown_on(stop);
    let reconciling = run_controller(controller, reconcile::reconcile, Arc::clone(&ctx), &ctx.shared);
    let adopting = paused.for_each_concurrent(None, |cluster| orphan::adopt(&ctx.shared, cluster));
    tokio::select! {
        () = reconciling => {}
        () = adopting => {}
    }
}
