//! The model checker. It explores every reachable state of small simulated clusters, whose workers run the real driver, step,
//! authority, queue and record code. See `docs/internals/verification.md`.

mod absence;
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
mod writes;
