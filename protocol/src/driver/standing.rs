//! Decides what the first record of a set means for another of its records, and which writes follow from that (S-2, S-5).

use crate::authority::Now;
use crate::record::{Commit, Ending, Membership, Record, SetEnding, StoredRecord};
use crate::types::canonical::Digest;
use crate::types::phase::Phase;

/// What the decisions need to know of one version of a record.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct View {
    pub(crate) version: u64,
    /// [`crate::record::Record::fence_digest`].
    pub(crate) fence: Digest,
    pub(crate) phase: Phase,
    pub(crate) set: Option<Membership>,
    /// [`crate::record::Record::ruled`].
    pub(crate) ruled: Option<Phase>,
}

impl View {
    pub(crate) fn of(stored: &StoredRecord) -> Self {
        Self {
            version: stored.version,
            fence: stored.record.fence_digest(),
            phase: stored.record.phase,
            set: stored.record.extension.set.as_deref().cloned(),
            ruled: stored.record.ruled(),
        }
    }
}

/// How an operation has ended for good, as far as this record tells.
pub(super) fn ended(stored: &StoredRecord, operation: Digest) -> Option<Ending> {
    let history = stored.record.recent_with_self(stored.version);
    let last = history.iter().rev().find(|recent| recent.operation == operation);
    last.map(|recent| recent.ending).filter(|ending| *ending != Ending::Released)
}

/// Where the attempt stands that took a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing<'a> {
    /// One of the two reads is out of date.
    Stale,
    Undecided,
    /// It will never commit, or it is over. Anybody may release the record.
    Aborted,
    Committed(&'a Commit),
}

/// `first` is a read of the set's first record, which may be `table` itself.
pub(crate) fn standing<'a>(table: &View, first: Option<&'a View>) -> Standing<'a> {
    let (Some(first), Some(membership)) = (first, &table.set) else { return Standing::Stale };
    let (version, fence) =
        membership.first.as_ref().map_or((table.version, table.fence), |taken| (taken.version, taken.fence));
    if first.version < version || (first.version == version && first.fence != fence) {
        return Standing::Stale;
    }
    // A committed set frees its first record last, so this one was left by an abort (S-5).
    if first.fence != fence {
        return Standing::Aborted;
    }
    match first.set.as_ref().and_then(|set| set.commit.as_ref()) {
        Some(commit) if commit.records.iter().any(|stored| stored.fence == table.fence) => {
            Standing::Committed(commit)
        }
        None if !first.phase.is_final() => Standing::Undecided,
        _ => Standing::Aborted,
    }
}

/// Whether the set's first record is older than the attempt that took `table`. Unless that read is stale, the control table was
/// restored, and no decision can free the record (C-15).
pub(crate) fn is_set_back(table: &View, first: Option<&View>) -> bool {
    let taken = table
        .set
        .as_ref()
        .and_then(|set| set.first.as_ref().or_else(|| set.commit.as_ref()?.records.first()));
    taken.is_some_and(|taken| first.is_none_or(|first| first.version < taken.version))
}

/// What somebody who wants a set's record may do about the set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Clearing {
    /// Release this record (S-5).
    Release,
    /// Release the first record (S-3).
    Abort,
}

/// None = wait. `stood_still`: the attempt has been watched for long enough.
pub(crate) fn clearing(table: &View, first: Option<&View>, stood_still: bool) -> Option<Clearing> {
    match standing(table, first) {
        Standing::Aborted if table.phase == Phase::Prepared => Some(Clearing::Release),
        Standing::Undecided if stood_still => Some(Clearing::Abort),
        _ => None,
    }
}

/// A write that sends nothing, and that no table's driver makes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Change {
    /// Frees a record of an attempt that did not commit. On an undecided first record this is the abort (S-2).
    Release,
    Commit(Commit),
    Decide(SetEnding),
    /// After the second decision, frees a record for which no statement is left to send.
    Free(SetEnding),
}

impl Change {
    /// The record's phase and membership afterwards.
    pub(crate) fn of(&self, view: &View) -> (Phase, Option<Membership>) {
        let mut set = view.set.clone();
        let phase = match (self, &mut set) {
            (Self::Release, _) => Phase::Released,
            (Self::Free(_), _) => view.ruled.unwrap_or(Phase::Released),
            (Self::Commit(commit), Some(set)) => {
                set.commit = Some(commit.clone());
                view.phase
            }
            (Self::Decide(ending), Some(Membership { commit: Some(commit), .. })) => {
                commit.ending = Some(ending.clone());
                view.phase
            }
            (Self::Commit(_) | Self::Decide(_), _) => view.phase,
        };
        (phase, set)
    }

    /// The next version of the record.
    pub(crate) fn apply(&self, stored: &StoredRecord, now: Now) -> Record {
        let (phase, set) = self.of(&View::of(stored));
        let mut record = stored.record.clone();
        record.phase = phase;
        record.extension.set = set.map(Box::new);
        record.payload.updated_ms = now.wall_ms;
        if phase.is_final() {
            record.payload.error = None;
        }
        if let Self::Free(SetEnding::Revert(verdict)) = self
            && !record.is_guest()
        {
            record.note_once(verdict, now.wall_ms);
        }
        record
    }
}
