//! The author's checks, approvals, and references between tables.

pub mod gate;
mod recheck;
pub mod references;
mod results;
