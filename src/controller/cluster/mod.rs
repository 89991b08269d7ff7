//! The controller of `PublicationCluster`. Start reading at `reconcile`.

mod context;
mod deletion;
mod follow;
mod guard;
mod observe;
mod perform;
pub(crate) mod reconcile;
mod requeue;
mod resolve;
pub(crate) mod status;

pub(crate) use context::Context;
pub(crate) use deletion::lost_its_finalizer;
