//! Three servers that replicate one table, for the tests and the simulation of section V.
#![allow(dead_code, missing_debug_implementations, clippy::panic, clippy::unwrap_used)]

pub mod ports;
pub mod run;
pub mod servers;
