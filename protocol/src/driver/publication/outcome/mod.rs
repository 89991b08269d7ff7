//! How a pass ends: its report, what becomes of the object, and what the next pass is told.

pub(super) mod conclusion;
pub(super) mod drop_retry;
pub(super) mod ending;
pub(super) mod object;
pub(super) mod report;
pub(super) mod requeue;
pub(super) mod retries;
pub(super) mod tracker;
