//! The order of the steps for each kind of object. A driver reaches ClickHouse and Kubernetes only through the traits in
//! `ports.rs`. Start with `publisher.rs`, which has the loop of a publication.

pub mod bootstrap;
mod cas;
pub mod diagnose;
pub mod drift;
mod due;
pub mod examination;
pub mod intent;
pub mod loss;
mod memory;
mod moves;
pub mod one_pass;
pub mod placement;
pub mod ports;
pub mod prune;
mod publication;
pub mod publisher;
pub mod rebuild;
mod record_read;
pub mod recreated;
pub mod repair;
pub mod set;
pub(crate) mod standing;
pub mod upkeep;
pub mod verdict;

pub use examination::{Review, Standing, admission_ask, review};
pub use memory::{Memory, Requeue};
pub use publication::*;
