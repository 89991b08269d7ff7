//! Sends one statement of a publication: it makes the last check, writes the Keeper record, sends the statement and takes its
//! answer. Nothing is sent unless the write of the record is verified.

pub(super) mod delay;
mod delay_length;
pub(super) mod last_check;
pub(super) mod partitions;
pub(super) mod queue_check;
pub(super) mod record_write;
pub(super) mod refused;
pub(super) mod send;
