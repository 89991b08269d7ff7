//! State machines without I/O. Each says which call to make next and takes its result.

pub mod bootstrap;
mod cas;
mod chores;
pub mod diagnose;
pub mod drift;
pub mod intent;
pub mod loss;
mod moves;
pub mod placement;
pub(crate) mod ports;
mod publication;
pub mod publisher;
pub(crate) mod receipt;
pub mod repair;
pub mod set;
pub mod upkeep;
pub mod verdict;

pub use publication::*;
