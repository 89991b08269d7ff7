//! What must hold before a publication takes the Keeper record.

mod at_once;
mod bad_input;
mod last_check;
mod plan;
pub mod stale_candidate;
mod superseded;
pub mod tables;
mod target_writes;
mod writers;
