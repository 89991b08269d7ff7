//! The publication protocol: what may be done, when, and what proves it. Pure and total: no I/O, no clock, no
//! randomness, no SQL client; effects are asked for as values and performed by a thin shell over small ports.
//!
//! Rule ids (`A-1` … `M`) are those of the protocol's contract; a test names the rule it proves.
#![warn(missing_docs)]

pub mod activity;
pub mod adjudicate;
pub mod admission;
pub mod authority;
pub mod canonical;
pub mod classify;
mod cleanup_health;
pub mod code;
pub mod diagnose;
pub mod driver;
pub mod evidence;
pub mod facade;
pub mod finding;
pub mod generation;
pub mod identity;
pub mod intent;
pub mod inventory;
pub mod limits;
pub mod loss;
#[cfg(test)]
mod model;
pub mod phase;
pub mod ports;
pub mod preflight;
pub mod publisher;
pub mod queue;
pub mod quoting;
pub mod receipt;
pub mod record;
mod record_codec;
pub mod refusal;
pub mod remedies;
pub mod replica;
pub mod revalidation;
pub mod sqltext;
pub mod step;
mod unread;
pub mod verdict;
