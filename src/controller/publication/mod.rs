//! The controller of `ClusterPublication`. Start reading at `reconcile`. `set` takes the tables of a `PublicationSet` through
//! the same steps.

mod check_runs;
mod context;
pub(super) mod controller;
mod delay_rounds;
mod events;
mod excuses;
pub(crate) mod expiry;
mod gate;
mod input;
mod log;
mod owners;
mod perform;
pub(crate) mod reconcile;
mod report;
mod reprobe;
mod resolve;
mod retention;
mod rollup_runs;
mod rollups;
mod scheduling;
pub(crate) mod set;
pub(super) mod standalone;
pub(crate) mod status;

pub(crate) use context::Context;
