//! State machines without I/O. Each says which call to make next and takes its result.

pub mod bootstrap;
pub mod diagnose;
pub mod intent;
pub mod loss;
pub(crate) mod ports;
mod publication;
pub mod publisher;
pub(crate) mod receipt;
pub mod verdict;

pub use publication::*;
