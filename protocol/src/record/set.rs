//! S: what a record says about the set that holds it.
//!
//! Each attempt of a set takes its records anew. The first record holds both decisions, and the others point to it.

use super::{Approval, Record, RecordError, VerdictNote};
use crate::sql::parse::TableName;
use crate::types::canonical::{Canonical, Digest};
use crate::types::limits::{SET_RECORDS_MAX, VERDICTS_MAX};
use crate::types::phase::Phase;
use serde::{Deserialize, Serialize};

/// The decision of a verdict that reverts a set, as a [`VerdictNote`] has it.
pub(crate) const REVERT: &str = "Revert";

/// A record's part in one attempt of a set.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Membership {
    /// The set: a digest of its tables' operations, the same in every attempt.
    pub id: Digest,
    /// U-3: the set only holds this record, and sends no statement for the table.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub guest: bool,
    /// S-1: the first record, as this attempt took it; none = this is the first record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first: Option<TakenRecord>,
    /// S-2: only in the first record. An attempt whose first record is released without it has aborted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<Commit>,
}

/// A record as an attempt took it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct TakenRecord {
    pub target: TableName,
    /// Digest of its fence token. Audit receipts show this field, and never a token.
    pub fence: Digest,
    pub version: u64,
    /// As [`Membership::guest`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub guest: bool,
}

/// S-2: the first decision. From here on the set goes forward.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Commit {
    /// Every record of the attempt, beginning with the first.
    #[serde(rename = "slots")]
    pub records: Vec<TakenRecord>,
    /// the approval of the whole set, if one was needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval: Option<Approval>,
    /// S-4: the second decision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ending: Option<SetEnding>,
}

/// S-4: how a committed set ends. It is never changed.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum SetEnding {
    /// Every table is published, so the old ones may go.
    Cleanup,
    /// By this verdict, every table goes back to what it was.
    Revert(VerdictNote),
}

impl Membership {
    /// The id of the set that has these operations, in any order.
    pub(crate) fn id_of(operations: impl IntoIterator<Item = Digest>) -> Digest {
        let mut all = Vec::from_iter(operations);
        all.sort();
        all.iter().fold(Canonical::new("set/v1"), |set, operation| set.bytes(operation.bytes())).digest()
    }

    /// The second decision, if this is the first record and it has been made.
    pub fn ending(&self) -> Option<&SetEnding> {
        self.commit.as_ref()?.ending.as_ref()
    }

    /// C-9: the most that the first record can come to hold, in a set of these tables.
    pub(crate) fn at_most(&self, tables: &[TableName]) -> Self {
        let stored = |target: &TableName| TakenRecord {
            target: target.clone(),
            fence: self.id,
            version: u64::MAX,
            guest: true,
        };
        let uid = "0".repeat(36);
        let note =
            VerdictNote { uid: uid.clone(), decision: REVERT.into(), evidence: self.id, at_ms: u64::MAX };
        let commit = Commit {
            records: tables.iter().map(stored).collect(),
            approval: Some(Approval::new("a".repeat(253), uid, self.id)),
            ending: Some(SetEnding::Revert(note)),
        };
        Self { commit: self.first.is_none().then_some(commit), ..self.clone() }
    }
}

impl Record {
    /// The target, with its database.
    pub(crate) fn target(&self) -> TableName {
        let names = &self.payload.names;
        TableName { database: names.database.clone(), table: names.target.clone() }
    }

    /// As [`TakenRecord::fence`].
    pub(crate) fn fence_digest(&self) -> Digest {
        Canonical::new("fence/v1").text(&self.fence.to_string()).digest()
    }

    /// U-3: a guest's record binds the live table as both the old and the new one.
    pub(crate) fn is_guest(&self) -> bool {
        matches!(self.phase, Phase::Prepared | Phase::Released)
            && self.payload.predecessor.as_ref() == Some(&self.payload.desired)
    }

    /// S-4: the set was reverted before this table's statement was sent.
    pub(crate) fn is_reverted_unsent(&self) -> bool {
        self.phase == Phase::Released && self.payload.verdicts.iter().any(|note| note.decision == REVERT)
    }

    /// S-2: the phase in which a verdict would have ended this record, had no set held it.
    pub(crate) fn ruled(&self) -> Option<Phase> {
        let phase = |note: &VerdictNote| match note.decision.as_str() {
            "Committed" => Some(Phase::Completed),
            "NotApplied" => Some(Phase::Abandoned),
            _ => None,
        };
        self.payload.verdicts.iter().rev().find_map(phase).filter(|_| !self.phase.is_final())
    }

    /// Adds a verdict on the set to one of its records.
    pub(crate) fn note_once(&mut self, verdict: &VerdictNote, at_ms: u64) {
        let verdicts = &mut self.payload.verdicts;
        if !verdicts.iter().any(|note| note.uid == verdict.uid) {
            verdicts.push(VerdictNote { at_ms, ..verdict.clone() });
            verdicts.drain(..verdicts.len().saturating_sub(VERDICTS_MAX));
        }
    }

    /// Whether a set holds this record. Only the set's decisions free it.
    pub(crate) fn is_held_by_set(&self) -> bool {
        self.extension.set.is_some() && !self.phase.is_final()
    }

    /// C-9: the membership must fit the record.
    pub(super) fn check_set(&self) -> Result<(), RecordError> {
        let Some(set) = &self.extension.set else { return Ok(()) };
        let is_own =
            |stored: &TakenRecord| stored.target == self.target() && stored.fence == self.fence_digest();
        let placed = match (&set.first, &set.commit) {
            (Some(first), None) => first.target != self.target(),
            (None, Some(commit)) => {
                commit.records.len() <= SET_RECORDS_MAX && commit.records.first().is_some_and(is_own)
            }
            (None, None) => self.payload.dispatches.is_empty(),
            (Some(_), Some(_)) => false,
        };
        let valid = placed && !self.is_move() && set.guest == self.is_guest();
        if valid { Ok(()) } else { Err(RecordError::Malformed("set")) }
    }
}
