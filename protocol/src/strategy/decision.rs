//! What the driver gives to a strategy, and what it gets back.

use crate::observation::queue::QueueView;
use crate::record::Record;
use crate::strategy::exchange::classify::Classification;
use crate::strategy::exchange::replica::{Drift, ReplicaState};
use crate::types::identity::ServerUuid;
use crate::types::limits::Deadlines;
use std::collections::BTreeMap;

/// Everything that was observed of one record version.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Evidence {
    /// By bound replica.
    pub states: BTreeMap<ServerUuid, ReplicaState>,
    /// Inventory drift, if any.
    pub drift: Option<Drift>,
    /// By epoch of each dispatch without a stored receipt.
    pub queues: BTreeMap<u64, QueueView>,
    /// G-1: the published table is healthy on every replica (none: not looked at, or not readable).
    pub healthy: Option<bool>,
}

/// What time and surroundings allow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Allowance {
    /// D-5: this version was first read longer ago than the visibility wait.
    pub visibility_over: bool,
    /// G-4: object, cluster or a verdict changed since a drop failed.
    pub retry_failed_drop: bool,
    /// The platform suspended dispatching or withdrew access, or the process is stopping.
    pub suspended: bool,
    /// D-5: what a statement that is dispatched now is sent under.
    pub deadlines: Deadlines,
}

/// What to do next.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Decision {
    /// Nothing, but look again.
    Wait,
    /// Nothing until a person, or evidence that changes by itself, resolves it.
    FailClosed,
    /// CAS, no effect beside it.
    Store(Box<Record>),
    /// CAS into a dispatching phase; its permit sends the last dispatch of this record.
    Dispatch(Box<Record>),
    /// A final record: report it.
    Done,
}

/// A decision with its reason.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Step {
    pub class: Classification,
    /// What to do.
    pub decision: Decision,
}
