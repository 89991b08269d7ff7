//! The operator as a library: the binary, the tests and the demo share it.
#![warn(unreachable_pub)]
// The future of a reconcile nests more types than the default allows.
#![recursion_limit = "256"]

pub mod api;
mod author;
#[cfg(test)]
#[allow(dead_code, unreachable_pub)]
#[path = "../protocol/tests/support/build.rs"]
mod build;
mod certify;
pub mod cli;
pub mod clickhouse;
mod cluster_access;
pub mod controller;
mod diff;
mod environment;
mod import;
mod kubernetes;
mod loader;
pub mod planner;
pub mod presentation;
pub mod receipts;
mod telemetry;
mod wait;
