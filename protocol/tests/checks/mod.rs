//! The author's checks, approvals, and references between tables.

pub mod gate;
pub mod references;
mod results;
