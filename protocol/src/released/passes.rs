//! The entry points of release 0.1.0 that run one pass. The operator itself calls `reconcile` in `driver/reconcile.rs`.

pub use crate::driver::reconcile::reconcile;

use crate::driver::intent::Intent;
use crate::driver::ports::{Catalog, ControlTable, Ddl, Environment, Owners};
use crate::driver::publisher::{Ports, drive};
use crate::driver::{Driver, Memory, Report, Retries};
use crate::types::phase::Phase;

/// Runs one pass to its report. `stopping` is asked at each step: once true, nothing new is dispatched.
///
/// Dropping the future is as safe as a crash: a permit that was not used dies with it, and the record tells.
pub async fn pass<C: ControlTable, K: Catalog, D: Ddl, O: Owners, E: Environment>(
    intent: Intent,
    memory: Memory,
    ports: &Ports<'_, C, K, D, O, E>,
    stopping: impl Fn() -> bool,
) -> Report {
    resume(intent, memory, &mut Retries::default(), ports, stopping, |_| {}).await
}

/// Like [`pass`], for a caller that keeps [`Retries`] between passes. `written` is called with each phase as soon as its
/// write is verified, before the statement that follows it is sent.
pub async fn resume<C: ControlTable, K: Catalog, D: Ddl, O: Owners, E: Environment>(
    intent: Intent,
    memory: Memory,
    retries: &mut Retries,
    ports: &Ports<'_, C, K, D, O, E>,
    stopping: impl Fn() -> bool,
    written: impl Fn(Phase),
) -> Report {
    let mut driver = Driver::new(intent, memory).with_retries(std::mem::take(retries));
    let report = drive(&mut driver, ports, stopping, written).await;
    retries.clone_from(&driver.pass.retries);
    report
}
