//! V-1: what a record says about the replicas that hold its target.
//!
//! A placement changes only in a *transition*. Like a move, that is an operation which takes the record in phase COMMITTED,
//! publishes nothing and ends in COMPLETED. Its statements go to single servers, so it has no dispatches.

use super::{Record, RecordError};
use crate::observation::inventory::{Inventory, Replica};
use crate::types::canonical::Digest;
use crate::types::identity::ServerUuid;
use crate::types::phase::Phase;
use serde::{Deserialize, Serialize};

/// Which replicas hold a table. Every later operation inherits it unchanged. A table without one is on every replica.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Placement {
    /// The replicas that must have the table, as they were when the placement was finalized.
    pub holders: Vec<Replica>,
    /// Other replicas that still have the table. They keep serving it until they are reclaimed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub surplus: Vec<Replica>,
    /// V-3: the holders were named, so `Rebound` must not remove one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pinned: bool,
}

/// What a transition works towards. Its servers are those of the record's inventory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Transition {
    /// V-4: the candidate that it brings to the target's replicas. None if it moves the target itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub candidate: Option<String>,
    /// The replicas that are to hold the table.
    pub wanted: Vec<ServerUuid>,
    /// They were named, not counted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pinned: bool,
    /// Every replica that has had a copy or was sent a statement. The transition stays open while one does not answer.
    pub involved: Vec<ServerUuid>,
    /// V-2: those that a `PlacementFinalized` verdict gave up.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost: Vec<Lost>,
    /// How many writes have permitted statements. The name of a table that one of them creates is derived from this number.
    pub round: u64,
    /// C-3: drawn for each write. Two passes could otherwise write the same row, and both would get its permits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nonce: Option<Digest>,
}

/// A former holder that is gone for good.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Lost {
    pub server: ServerUuid,
    /// The inactive replicas that Keeper listed for its shard, and that no other replica had.
    pub replicas: Vec<String>,
}

impl Placement {
    /// A placement on these replicas.
    pub fn new(holders: Vec<Replica>, surplus: Vec<Replica>, pinned: bool) -> Self {
        Self { holders, surplus, pinned }
    }

    /// The holders among today's replicas. A server that was rebuilt under a holder's host and port counts as that holder.
    pub(crate) fn holders_in<'a>(&self, inventory: &'a Inventory) -> Vec<&'a Replica> {
        let holds =
            |replica: &&Replica| self.holders.iter().any(|old| inventory.successor(old) == Some(replica));
        inventory.replicas.iter().filter(holds).collect()
    }

    /// The replicas that should have the live table now: the holders, and the surplus that is not reclaimed yet.
    pub(crate) fn serving_in<'a>(&self, inventory: &'a Inventory) -> Vec<&'a Replica> {
        let holders = self.holders_in(inventory);
        let is_surplus =
            |replica: &Replica| self.surplus.iter().any(|old| old.server_uuid == replica.server_uuid);
        inventory.replicas.iter().filter(|replica| holders.contains(replica) || is_surplus(replica)).collect()
    }
}

impl Inventory {
    /// The replica that is this former one: the same server, or else the one at its host and port.
    pub(crate) fn successor(&self, old: &Replica) -> Option<&Replica> {
        self.by_uuid(&old.server_uuid).or_else(|| self.by_endpoint(&old.host, old.port))
    }
}

impl Record {
    /// Whether the operation is a transition. Every other move has an old table.
    pub(crate) fn is_transition(&self) -> bool {
        self.is_move() && self.payload.predecessor.is_none()
    }

    /// The transition that holds this record, if one does.
    pub fn open_transition(&self) -> Option<&Transition> {
        self.extension.transition.as_deref().filter(|_| !self.phase.is_final())
    }

    /// C-9: a transition is never also something else, and its statements only name the target's own tables.
    pub(super) fn check_transition(&self) -> Result<(), RecordError> {
        let Some(transition) = &self.extension.transition else { return Ok(()) };
        let names = &self.payload.names;
        let is_candidate = |name: &String| super::retention::is_candidate_name(names, name);
        let valid = matches!(self.phase, Phase::Committed | Phase::Completed)
            && self.payload.dispatches.is_empty()
            && self.is_transition()
            && self.extension.retention.is_default()
            && transition.candidate.as_ref().is_none_or(is_candidate);
        if valid { Ok(()) } else { Err(RecordError::Malformed("transition")) }
    }
}
