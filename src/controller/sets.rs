//! Runs the controller of `PublicationSet`, whose reconcile is in `publication/set/`.

use super::publication::controller::ChangedCluster;
use super::publication::{Context, set};
use super::running::{PUBLICATIONS, Stop, run_controller};
use super::set_cache::until_forbidden;
use super::shared::WokenSet;
use crate::api::PublicationSet;
use crate::kubernetes::watch::changes;
use futures::channel::mpsc::UnboundedReceiver;
use futures::{StreamExt, stream};
use kube::runtime::Controller;
use kube::runtime::controller::Config;
use kube::runtime::reflector::ObjectRef;
use kube::runtime::reflector::store::Writer;
use std::sync::Arc;
use tokio::sync::Notify;

/// Runs until `stop` comes to pass and what is under way has ended.
pub(super) async fn run(
    ctx: Arc<Context>,
    writer: Writer<PublicationSet>,
    (woken, clusters): (UnboundedReceiver<WokenSet>, UnboundedReceiver<ChangedCluster>),
    stop: Stop,
) {
    let shared = Arc::clone(&ctx.shared);
    let cache = &shared.caches.sets;
    let (is_listed, known) = (Arc::new(Notify::new()), Arc::new(shared.caches.ready.caches()));
    let listed = {
        let (is_listed, known) = (Arc::clone(&is_listed), Arc::clone(&known));
        move || {
            known();
            is_listed.notify_one();
        }
    };
    let at = (&shared.client, &shared.scope);
    let sets = changes(
        at,
        writer,
        cache.undecodable.clone(),
        listed,
        super::requests::watching::<PublicationSet>(&shared),
    );
    let woken = woken.map({
        let ctx = Arc::clone(&ctx);
        move |WokenSet { set, verdict_on }| {
            verdict_on.iter().for_each(|table| ctx.verdict_concerns(table));
            set
        }
    });
    let store = cache.store.clone();
    let users = clusters.flat_map(move |(cluster, finished)| {
        let mut users = store.state();
        users.retain(|set| (finished || !set.is_finished()) && set.as_whole().cluster_ref() == cluster);
        stream::iter(users).map(|set| ObjectRef::from_obj(set.as_ref()))
    });
    let controller = Controller::for_stream(sets, cache.store.clone())
        .with_config(Config::default().concurrency(PUBLICATIONS))
        .reconcile_on(woken)
        .reconcile_on(users)
        .graceful_shutdown_on(stop.clone());
    let controller = run_controller(controller, set::reconcile, ctx, &shared);
    let without_sets = async {
        tokio::select! {
            () = until_forbidden(&shared.client, &shared.scope) => known(),
            () = is_listed.notified() => {}
            () = stop => {}
        }
    };
    futures::join!(controller, without_sets);
}
