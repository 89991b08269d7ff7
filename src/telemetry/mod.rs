//! Logs, metrics and health endpoints.

pub(crate) mod census;
mod checks;
mod freshness;
pub(crate) mod health;
pub(crate) mod logging;
pub(crate) mod metered;
pub(crate) mod metrics;
mod rebuild_progress;
mod rebuilds;
mod references;
mod repairs;
mod requests;
