//! Decides when each publication is reconciled, and how many are reconciled at once.

pub(crate) mod concurrency;
pub(crate) mod pending_releases;
pub(crate) mod turns;
