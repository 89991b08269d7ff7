//! Runs one pass for a publication: by itself, or as a set if it has guests or rollups.

use super::ports::{Catalog, ControlTable, Ddl, Environment, Owners};
use super::publisher::{Ports, Request, drive};
use super::{Conclusion, Driver, Held, Tracker, set};
use crate::types::phase::Phase;

/// Runs one pass for an object, as the operator does. `hold` is asked at each step: once it gives a reason, nothing new is
/// dispatched. `written` is called with each phase as soon as its write is verified.
pub async fn reconcile<C: ControlTable, K: Catalog, D: Ddl, O: Owners, E: Environment>(
    request: Request<'_>,
    tracker: &mut Tracker,
    ports: &Ports<'_, C, K, D, O, E>,
    hold: impl Fn() -> Option<Held>,
    written: impl Fn(Phase),
) -> Conclusion {
    if tracker.set.is_some() || !request.intent.terms.rollups.shown.is_empty() {
        return Box::pin(set::reconcile_alone(request, tracker, ports, hold, written)).await;
    }
    let Request { object, mut intent, inputs_digest } = request.clone();
    let operation = intent.operation;
    tracker.before_pass(object, &mut intent, &inputs_digest);
    let retries = std::mem::take(&mut tracker.retries);
    let mut driver = Driver::new(intent, tracker.memory.clone()).with_retries(retries);
    let mut report = drive(&mut driver, ports, || hold().is_some(), &written).await;
    tracker.retries.clone_from(&driver.pass.retries);
    if driver.pass.set.needs_set {
        let mut conclusion = Box::pin(set::reconcile_alone(request, tracker, ports, hold, written)).await;
        conclusion.conflicts.reset += driver.pass.conflicts.reset;
        conclusion.conflicts.reference_resets += driver.pass.conflicts.reference_resets;
        return conclusion;
    }
    if report.held == Some(Held::Stopping) {
        // The driver knows only that it was held. A stopping process stays so, but a suspension may be over by now.
        report.held = hold().or(Some(Held::Suspended));
    }
    let mut conclusion =
        tracker.after_pass(object, operation, inputs_digest, report, ports.environment.now());
    conclusion.extension.clone_from(&driver.pass.extension);
    driver.pass.add_to(&mut conclusion);
    conclusion
}
