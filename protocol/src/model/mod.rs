//! Explicit-state model checking of the real protocol: every reachable state of small worlds, with the real driver,
//! step, authority, queue and record code in each worker. See `docs/internals/verification.md`.

mod configs;
mod database;
mod effects;
mod engine;
mod explore;
mod input;
mod intern;
mod judge;
mod membership;
mod next;
mod person;
pub(crate) mod real;
mod repair;
mod repair_configs;
mod retention;
mod sets;
mod state;
mod tests;
mod worker;
