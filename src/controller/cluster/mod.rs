//! The controller of `PublicationCluster`. Start reading at `reconcile`.

pub(crate) mod attempts;
mod bootstrap;
mod context;
mod creation;
pub(crate) mod guard;
mod loss;
pub(crate) mod reconcile;

pub(crate) use context::Context;
