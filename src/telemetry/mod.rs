//! Logs, metrics and health endpoints.

pub(crate) mod census;
pub(crate) mod health;
pub mod logging;
pub(crate) mod metered;
pub(crate) mod metrics;
