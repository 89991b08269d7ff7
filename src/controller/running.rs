//! What every controller is run with.

use super::shared::Shared;
use futures::FutureExt;
use kube::ResourceExt;
use kube::runtime::controller::{self, Action};
use std::error::Error;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

/// Objects of one kind reconciled at once; publications of all clusters together, each of which has its own bound.
pub(super) const CONCURRENCY: u16 = 8;
pub(super) const PUBLICATIONS: u16 = 256;

/// A defect that one object brings to light must not end the process, and with it every team's publications. What the pass
/// wrote is in the record, which decides.
pub(super) async fn caught(pass: impl Future<Output = kube::Result<Action>>) -> kube::Result<Action> {
    AssertUnwindSafe(pass).catch_unwind().await.unwrap_or_else(|_| {
        tracing::error!("a reconcile panicked; report this as a bug, with the log lines above");
        Ok(Action::requeue(Duration::from_secs(60)))
    })
}

/// An API write failed: the pass is repeated; whatever it did is in the record. The pass itself has told it.
pub(super) fn retry(object: &impl ResourceExt, error: &kube::Error, shared: &Shared) -> Action {
    Action::requeue(shared.refused.again_after(object, error))
}

/// What is wrong has been told: by the pass, with the operation that it was about, or by the watch. That an object which is
/// to be looked at again has gone is nothing wrong.
pub(super) async fn told<T, E>(_: Result<T, controller::Error<kube::Error, E>>)
where
    E: Error + 'static,
{
}
