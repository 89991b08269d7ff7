//! Defines what a record holds about a publication that replaces some partitions (T-3 to T-5).
//!
//! Until COMMITTED the record binds the target as its old table and the source as its new one. From then on it binds them the
//! other way round: the target stays, and the source is what the cleanup of section G drops.

use super::retention::{is_candidate_name, is_retired_name};
use super::{Payload, Record, RecordError, ReplicaTables, Retained};
use crate::observation::generation::GenerationIdentity;
use crate::types::canonical::Digest;
use crate::types::identity::{Action, TableUuid};
use crate::types::limits::RECENT_OPERATIONS_MAX;
use crate::types::phase::Phase;
use serde::{Deserialize, Serialize};

/// A mark as JSON, with both numbers at their widest.
const MARK_BYTES_MAX: usize = 80;
/// The nonce, the error, and the name in the stage without the target's.
const STEP_BYTES_MAX: usize = 200;
/// The twin's identity on one replica, without its Keeper path.
const TWIN_BYTES_MAX: usize = 400;
/// One replica's own values of the delay's settings.
const GUARD_BYTES_MAX: usize = 280;

/// The partitions of an operation, and how far it is.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Partial {
    /// Their ids.
    pub partitions: Vec<String>,
    /// How long the twin is kept. Without it there is no twin (T-5).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retain_seconds: Option<u64>,
    /// The table that holds the old partitions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub twin: Option<Twin>,
    /// The partitions go back to the twin's rows, and the twin is the source (S-4).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reverts: bool,
    /// In a revert, a second twin. It gets the partitions that the revert replaces, if they may have been written to (T-6).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) second_twin: Option<Twin>,
    /// What may be on its way to the servers.
    pub(crate) stage: PartialStep,
    /// One for each replica group. Empty from COMMITTED on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) groups: Vec<Group>,
    /// How often statements were sent again.
    pub(crate) repeats: u32,
    /// The last error code that a server gave.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<u32>,
    /// None if the platform allows writes to be dropped (T-6).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) guard: Option<super::Guard>,
    /// Of the last write, so that no other pass takes that write for its own (C-6).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) nonce: Option<Digest>,
}

/// Each stage but `Idle` and the two that follow a rename is stored by the CAS that permits its statements.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum PartialStep {
    /// No REPLACE can still run.
    Idle,
    CreatingTwin,
    FillingTwin,
    /// The twin gets this name, so that no late statement can change it.
    RenamingTwin(String),
    CheckingTwin,
    Replacing,
    /// The source gets this name, so that a late REPLACE fails (T-4).
    Fencing(String),
    /// The source had this name when the statement was sent.
    Judging(String),
    /// The twin is dropped, because of this error, a write to the target, or else a changed source. No REPLACE follows (T-4).
    Withdrawing(Option<u32>),
}

/// One replica group.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Group {
    /// Of its first replica.
    pub(crate) shard: u32,
    /// The content version of the source when it was admitted (T-3).
    pub(crate) source: Digest,
    /// The newest entry of the target's log before the last REPLACE was sent.
    pub(crate) log_index: u64,
    /// In the order of [`Partial::partitions`].
    pub(crate) marks: Vec<Mark>,
}

/// What the target held in one partition before a statement was sent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Mark {
    /// Its highest block number; none = it had no rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) block: Option<i64>,
    pub(crate) rows: u64,
    /// The partition was replaced, and is never replaced again.
    pub(crate) replaced: bool,
}

/// A table with hard links to the old partitions (T-5).
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Twin {
    /// A retired name.
    pub name: String,
    /// The UUID that it is created with in an `Atomic` database.
    pub(crate) uuid: TableUuid,
    /// In the order of the inventory. Empty until the twin is verified.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub identities: Vec<Option<GenerationIdentity>>,
}

/// The lowest and the highest partition id that an earlier operation replaced, compared as text.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Span {
    pub(crate) operation: Digest,
    pub(crate) first: String,
    pub(crate) last: String,
}

impl Partial {
    /// The twin, once it is known to hold the old partitions on every replica.
    pub fn verified_twin(&self) -> Option<&Twin> {
        self.twin.as_ref().filter(|twin| !twin.identities.is_empty())
    }

    /// The twin that keeps what the next REPLACE removes. In a revert the first twin is the source.
    pub(crate) fn keeping_twin(&self) -> Option<&Twin> {
        if self.reverts { self.second_twin.as_ref() } else { self.twin.as_ref() }
    }

    pub(crate) fn with_keeping_twin(mut self, twin: Twin) -> Self {
        *(if self.reverts { &mut self.second_twin } else { &mut self.twin }) = Some(twin);
        self
    }

    /// Whether the target may still have the settings that delay its inserts (T-6).
    pub(crate) fn is_delayed(&self) -> bool {
        self.guard.as_ref().is_some_and(|guard| guard.delayed)
    }

    /// How many partitions are known to be replaced in every replica group, until the record is COMMITTED.
    pub fn replaced(&self) -> usize {
        let is_done =
            |at: &usize| self.groups.iter().all(|it| it.marks.get(*at).is_some_and(|mark| mark.replaced));
        (0..self.partitions.len()).filter(is_done).count()
    }

    /// By how much the record can grow. The list is counted once more, as that of the retained twin (C-9).
    pub(super) fn room(&self, payload: &Payload) -> usize {
        let marks = self.groups.len() * self.partitions.len() * MARK_BYTES_MAX;
        let twin = TWIN_BYTES_MAX + payload.desired.zookeeper_path.len();
        let list: usize = self.partitions.iter().map(|id| id.len() + 3).sum();
        let step = STEP_BYTES_MAX + payload.names.target.len();
        let guard =
            self.guard.as_ref().map_or(0, |_| GUARD_BYTES_MAX * (payload.inventory.replicas.len() + 1));
        // A revert may add a second twin.
        let twins = if self.guard.is_some() { 2 } else { 1 };
        step + marks
            + guard
            + self.retain_seconds.map_or(0, |_| list + twins * twin * (payload.inventory.replicas.len() + 2))
    }
}

impl Record {
    /// Whether the operation replaces partitions instead of the whole table.
    pub fn is_partial(&self) -> bool {
        !self.is_move() && self.payload.names.is_partial()
    }

    /// The candidate name of the manifest. T-4 may have given the table another one since.
    pub(crate) fn first_candidate(&self) -> &str {
        let publish = self.payload.dispatches.first().filter(|first| first.action == Action::Publish);
        publish.map_or(&self.payload.names.candidate, |publish| &publish.from)
    }
}

impl Record {
    /// Binds the target as the table that stays, and the source as the table to drop.
    pub(crate) fn turn(&mut self) {
        let turned = self.tables().into_iter().map(|own| match own.predecessor {
            Some(target) => ReplicaTables { predecessor: Some(own.desired), desired: target },
            None => own,
        });
        self.bind(turned.collect());
    }

    /// The twin as a retained generation, however the operation has ended (T-5).
    pub(super) fn retained_twin(&self) -> Option<Retained> {
        let partial = self.extension.partial.as_deref().filter(|_| self.phase.is_final())?;
        let twin = partial.verified_twin()?;
        Some(Retained {
            operation: self.operation,
            name: twin.name.clone(),
            until_ms: self.payload.updated_ms.saturating_add(partial.retain_seconds?.saturating_mul(1_000)),
            identities: twin.identities.clone(),
            partitions: partial.partitions.clone(),
            placed: false,
            rebuilt: false,
            rows_moved: false,
            keeping: self.keeping(),
        })
    }

    /// The spans that the next operation inherits: those of the operations that the history still lists.
    pub(crate) fn spans(&self) -> Vec<Span> {
        let mut spans = self.extension.spans.clone();
        spans.retain(|span| self.payload.recent.iter().any(|recent| recent.operation == span.operation));
        let own = self.extension.partial.as_deref().filter(|_| self.phase == Phase::Completed);
        let ids = own.map(|partial| partial.partitions.as_slice()).unwrap_or_default();
        if let (Some(first), Some(last)) = (ids.iter().min(), ids.iter().max()) {
            spans.push(Span { operation: self.operation, first: first.clone(), last: last.clone() });
        }
        spans.drain(..spans.len().saturating_sub(RECENT_OPERATIONS_MAX));
        spans
    }

    /// The record must never give a statement another table's name (C-9).
    pub(super) fn check_partial(&self) -> Result<(), RecordError> {
        let Some(partial) = self.extension.partial.as_deref() else { return Ok(()) };
        let names = &self.payload.names;
        let is_twin = |name: &String| is_retired_name(&names.target, name);
        let next_name = match &partial.stage {
            PartialStep::RenamingTwin(name) => is_twin(name),
            PartialStep::Fencing(name) if partial.reverts => is_twin(name),
            PartialStep::Fencing(name) => is_candidate_name(names, name) && names.is_source(name),
            _ => true,
        };
        let valid = self.is_partial()
            && next_name
            && self.payload.predecessor.is_some()
            && self.extension.retention.seconds.is_none()
            && !partial.partitions.is_empty()
            && partial.twin.iter().chain(&partial.second_twin).all(|twin| is_twin(&twin.name))
            && partial.groups.iter().all(|group| group.marks.len() == partial.partitions.len());
        if valid { Ok(()) } else { Err(RecordError::Malformed("partial")) }
    }
}
