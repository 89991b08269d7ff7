//! The decisions of a table rebuild that need no server: how rows are copied into the new table, how the two tables are compared,
//! and what the switch does to clients that insert. `crate::driver::rebuild` runs the steps, and explains the project's words.
//! The *target* is the old, live table, and the *candidate* is the new one. Comments cite the rules Y-1 to Y-23 of `docs/protocol/`.
//!
//! Start reading at `method`, which is the whole plan for one copy. Each folder imports only from those above it, which
//! `tests/layers.rs` checks.

pub mod table;

pub mod candidate;

pub mod writers;

pub mod chunks;

pub mod comparison;

pub mod method;

pub(crate) mod changes;

pub mod space;

pub mod variants;

pub mod rollup;
