//! Builds the result of one pass (one reconcile) of a publication: its report, what becomes of the Kubernetes object, and what
//! the next pass needs to know.

pub(super) mod conclusion;
pub(super) mod drop_retry;
pub(super) mod ending;
pub(super) mod object;
pub(crate) mod receipt;
pub(super) mod report;
pub(super) mod requeue;
pub(super) mod retries;
pub(crate) mod tracker;
