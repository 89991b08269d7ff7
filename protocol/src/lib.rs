//! The publication protocol: what may be done, when, and what proves it. Pure and total: no I/O, no clock, no
//! randomness, no SQL client; effects are asked for as values and performed by a thin shell over small ports.
//!
//! Rule ids (`A-1` … `M`) are those of the protocol's contract; a test names the rule it proves.
#![warn(unreachable_pub)]

// Each folder imports only from those above it; tests/layers.rs of the operator checks that.
pub mod types;

pub mod sql;

pub mod observation;

pub mod record;

pub mod authority;

pub mod admission;

pub mod strategy;

pub mod placement;

pub mod rebuild;

pub mod verdict;

pub mod receipt;

pub mod driver;

#[cfg(any(test, fuzzing))]
pub mod fuzzing;
#[cfg(test)]
mod model;
