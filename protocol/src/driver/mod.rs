//! State machines without I/O. Each says which call to make next and takes its result.

pub mod bootstrap;
mod cas;
pub mod diagnose;
pub mod drift;
mod due;
pub(crate) mod examination;
pub mod intent;
pub mod loss;
mod moves;
pub mod placement;
pub(crate) mod ports;
pub(crate) mod prune;
mod publication;
pub mod publisher;
pub(crate) mod rebuild;
pub(crate) mod receipt;
pub(crate) mod recreated;
pub mod repair;
pub mod set;
pub mod upkeep;
pub mod verdict;

pub use examination::{
    Review, Standing, admission_ask, review, review_references, review_with, where_placed, where_retained,
};
pub use publication::*;
