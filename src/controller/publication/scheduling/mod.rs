//! Which publication is reconciled when.

pub(crate) mod concurrency;
pub(crate) mod pending_releases;
pub(crate) mod turns;
