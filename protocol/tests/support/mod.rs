//! Builders and an in-memory world for the protocol's tests.
#![allow(dead_code, missing_debug_implementations, clippy::panic)]

pub mod build;
pub mod contents;
pub mod ddl_queue;
pub mod facts;
pub mod fake_catalog;
pub mod keys;
pub mod many_runs;
pub mod ports;
pub mod repair;
pub mod repairing;
pub mod run;
pub mod shards;
pub mod stepper;
pub mod verdicts;
pub mod world;
