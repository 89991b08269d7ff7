//! The controller of `ClusterPublication`. Start reading at `reconcile`.

mod deadline;
mod events;
pub(crate) mod expiry;
mod inputs;
mod owners;
mod pass;
pub(crate) mod reconcile;
pub(crate) mod reprobe;
pub(crate) mod resolve;
pub(crate) mod scheduling;
pub(crate) mod status;
