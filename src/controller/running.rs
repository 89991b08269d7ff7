//! What every controller is run with.

use super::shared::Shared;
use crate::kubernetes::events::{event, record};
use crate::kubernetes::refused::refusal;
use crate::kubernetes::undecodable::Undecodable;
use crate::kubernetes::watch::{Watched, changes};
use futures::{FutureExt, StreamExt};
use kube::runtime::controller::{Action, Config};
use kube::runtime::events::{EventType, Recorder, Reporter};
use kube::runtime::{Controller, predicates, reflector};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

/// Objects of one kind reconciled at once; publications of all clusters together, each of which has its own bound.
pub(super) const CONCURRENCY: u16 = 8;
pub(super) const PUBLICATIONS: u16 = 256;

/// It is ready once the process should stop.
pub(super) type Stop = futures::future::Shared<futures::future::BoxFuture<'static, ()>>;

/// A defect that one object brings to light must not end the process, and with it every team's publications. What the pass
/// wrote is in the record, which decides.
pub(super) async fn caught(pass: impl Future<Output = kube::Result<Action>>) -> kube::Result<Action> {
    AssertUnwindSafe(pass).catch_unwind().await.unwrap_or_else(|_| {
        tracing::error!("a reconcile panicked; report this as a bug, with the log lines above");
        Ok(Action::requeue(Duration::from_secs(60)))
    })
}

/// After a failed API write the pass is repeated, because whatever it did is in the record. The pass or the watch has
/// already logged each error.
pub(super) async fn run_controller<K: Watched, C, F>(
    controller: Controller<K>,
    reconcile: fn(Arc<K>, Arc<C>) -> F,
    ctx: Arc<C>,
    shared: &Shared,
) where
    F: Future<Output = kube::Result<Action>> + Send + 'static,
{
    let recorder = Recorder::new(shared.client.clone(), Reporter::from("publication-operator"));
    let retry = |object: Arc<K>, error: &kube::Error, _| {
        // The status may be the very thing that cannot be written (O-3).
        if let Some(why) = refusal("a write for this object", error) {
            let (recorder, about) = (recorder.clone(), object.object_ref(&()));
            let event = event(EventType::Warning, "WriteRefused", "Write", &why.message);
            tokio::spawn(async move { record(&recorder, &about, event).await });
        }
        Action::requeue(shared.refused.again_after(object.as_ref(), error))
    };
    controller.run(|object, ctx| caught(reconcile(object, ctx)), retry, ctx).count().await;
}

/// The controller of a kind whose objects are questions. It has its own watch, and waits for no answer after `stop`.
pub(super) async fn answer_each<K: Watched, F>(
    shared: &Arc<Shared>,
    reconcile: fn(Arc<K>, Arc<Shared>) -> F,
    concurrency: u16,
    stop: impl Future<Output = ()>,
) where
    F: Future<Output = kube::Result<Action>> + Send + 'static,
{
    let (objects, writer) = reflector::store();
    let undecodable = Undecodable::new(&shared.client);
    let stream =
        changes((&shared.client, &shared.scope), writer, undecodable, || {}, predicates::generation::<K>);
    let controller =
        Controller::for_stream(stream, objects).with_config(Config::default().concurrency(concurrency));
    tokio::select! {
        () = run_controller(controller, reconcile, Arc::clone(shared), shared) => {}
        () = stop => {}
    }
}
