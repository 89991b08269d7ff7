//! What every controller needs from Kubernetes: watches, writes, conditions and leader election.

pub(crate) mod audit;
pub(crate) mod conditions;
pub(crate) mod crds;
pub(crate) mod events;
pub(crate) mod finalizer;
pub(crate) mod findings;
pub(crate) mod leader;
pub(crate) mod listed;
mod merged;
pub(crate) mod refused;
pub(crate) mod result;
pub(crate) mod room;
pub(crate) mod scope;
pub(crate) mod undecodable;
pub(crate) mod watch;
mod watch_backoff;
pub(crate) mod witness;
pub(crate) mod writes;
pub(crate) mod written;
