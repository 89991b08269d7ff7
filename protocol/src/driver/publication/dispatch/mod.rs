//! From the last check to the answer of a statement. Only a verified write of the record permits one.

pub(super) mod last_check;
pub(super) mod partitions;
pub(super) mod queue_check;
pub(super) mod record_write;
pub(super) mod refused;
pub(super) mod send;
