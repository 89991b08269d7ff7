//! What a pass gives back: facts for status, and what must be remembered until the next pass.

use crate::driver::diagnose::Stuck;
use crate::driver::{Memory, Requeue};
use crate::observation::generation::GenerationIdentity;
use crate::observation::queue::QueueView;
use crate::receipt::Look;
use crate::record::{Record, StoredRecord};
use crate::strategy::exchange::classify::Classification;
use crate::strategy::exchange::replica::ReplicaState;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::phase::Phase;
use std::collections::BTreeMap;

/// How a pass ended.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr, strum::VariantArray,
)]
#[strum(serialize_all = "snake_case")]
pub enum End {
    /// COMPLETED.
    Succeeded,
    /// ABANDONED, refused for good, or COMPLETED with late writes.
    Failed,
    /// Nothing held, nothing dispatched: the object may go.
    Gone,
    /// Look again.
    Waiting,
    /// Fail-closed, or blocked until somebody changes something.
    Stalled,
    /// C-4 was broken: stop all dispatching, alarm.
    Halted,
}

/// Why an admissible operation is not begun.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Held {
    /// The platform suspended dispatching.
    Suspended,
    /// The process is shutting down, or halted.
    Stopping,
    /// An older, converged object of the same target goes first.
    Behind(String),
}

/// The result of a pass.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Report {
    /// How it ended.
    pub end: End,
    /// The record as last verified or read, when this operation holds it.
    pub stored: Option<StoredRecord>,
    /// Says what the evidence shows (F).
    pub class: Option<Classification>,
    /// Reasons, worst first.
    pub findings: Vec<Finding>,
    /// What an admission of this pass found and does not hold against the operation.
    pub warnings: Vec<Finding>,
    /// By bound replica.
    pub states: BTreeMap<ServerUuid, ReplicaState>,
    /// By epoch, what the queue showed of open dispatches.
    pub queues: BTreeMap<u64, QueueView>,
    /// The statement in progress takes longer than it should: who is waited for, and why. It decides nothing.
    pub stuck: Option<Stuck>,
    /// Digest of the evidence of this observation (J-1).
    pub evidence: Option<Digest>,
    /// Why nothing was begun, although nothing is wrong.
    pub held: Option<Held>,
    /// B-8 held in this pass, or earlier.
    pub converged: bool,
    /// Phases written in this pass, in order.
    pub passed: Vec<Phase>,
    /// Versions written in this pass, for the receipt.
    pub history: Vec<Look>,
    /// `_version` of the record that `class` and `states` are about.
    pub looked_at: Option<u64>,
    /// What the first replica that answered has as target, seen before the record was taken.
    pub target: Option<GenerationIdentity>,
    /// The same of the candidate.
    pub candidate: Option<GenerationIdentity>,
    /// By replica that answered.
    pub server_versions: BTreeMap<ServerUuid, String>,
    /// T-6: how long it took to set a delay of the inserts and to read the tables under it.
    pub delay_round_ms: Option<u64>,
    /// When to look again.
    pub requeue: Requeue,
    /// For the next pass.
    pub memory: Memory,
}

impl Report {
    /// Turns a success into a failure if the record says that the operation has met late writes (G-7, T-6).
    pub(crate) fn fail_for_late_writes(&mut self, record: &Record, operation: Digest) {
        let late = if self.end == End::Succeeded { record.late_writes_of(operation) } else { Vec::new() };
        if !late.is_empty() {
            self.end = End::Failed;
            self.findings.splice(..0, late);
        }
    }

    /// Whether the new rows have gone live on every replica.
    pub fn has_published(&self) -> bool {
        let is_late = self.findings.first().is_some_and(|it| it.code == ErrorCode::LateWrites);
        self.end == End::Succeeded || (self.end == End::Failed && is_late)
    }

    /// Of a pass that read nothing.
    pub fn of_nothing(end: End, findings: Vec<Finding>) -> Self {
        Self {
            end,
            stored: None,
            class: None,
            findings,
            warnings: Vec::new(),
            states: BTreeMap::new(),
            queues: BTreeMap::new(),
            stuck: None,
            evidence: None,
            held: None,
            converged: false,
            passed: Vec::new(),
            history: Vec::new(),
            looked_at: None,
            target: None,
            candidate: None,
            server_versions: BTreeMap::new(),
            delay_round_ms: None,
            requeue: Requeue::Never,
            memory: Memory::default(),
        }
    }
}
