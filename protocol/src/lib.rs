//! The publication protocol: what may be done, when, and what proves it. Pure and total: no I/O, no clock, no
//! randomness, no SQL client; effects are asked for as values and performed by a thin shell over small ports.
//!
//! Rule ids (`A-1` … `M`) are those of the protocol's contract; a test names the rule it proves.
#![warn(missing_docs, unreachable_pub)]

// Each folder imports only from those above it; tests/layers.rs of the operator checks that.
mod types;

mod sql;

mod observation;

pub mod record;

pub mod authority;

pub mod admission;

mod strategy;

pub mod placement;

mod rebuild;

pub mod verdict;

pub mod receipt;

pub mod driver;

#[cfg(test)]
mod model;
mod released;
#[doc(hidden)]
pub mod unstable;

pub use driver::repair;
pub use observation::database;
pub use released::*;
pub use strategy::planned_statements;
pub use types::rule;
