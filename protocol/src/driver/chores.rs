//! what the operator has to do for a target although no publication asks for it, and when.

use crate::record::{Destination, Extension, Record, Retained};
use crate::types::limits::{RETAINED_MAX, SET_STANDSTILL_MS, STAGED_GRACE_MS};

/// What the operator knows of a target beside its record.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Upkeep {
    /// The candidate names of the target's unfinished rollbacks.
    pub wanted: Vec<String>,
    /// How long a generation may keep a candidate name that nobody is known to want. Another operator may be using it.
    pub(crate) grace_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Chore {
    /// Finish the move that holds the slot.
    Resume,
    Move(Retained, Destination),
}

impl Upkeep {
    /// `wanted` are the candidate names of the target's unfinished rollbacks.
    pub fn new(wanted: Vec<String>) -> Self {
        Self { wanted, grace_ms: STAGED_GRACE_MS }
    }

    /// When the next thing is due, by the wall clock. None if the target retains nothing.
    pub fn due_ms(&self, record: &Record, extension: &Extension) -> Option<u64> {
        if record.is_held_by_set(extension) {
            return Some(record.payload.updated_ms.saturating_add(SET_STANDSTILL_MS));
        }
        self.next_chore(record, extension, &[]).map(|(due_ms, _)| due_ms)
    }

    pub(crate) fn next_chore(
        &self,
        record: &Record,
        extension: &Extension,
        except: &[Chore],
    ) -> Option<(u64, Chore)> {
        if record.is_move() && !record.phase.is_final() {
            return Some((0, Chore::Resume));
        }
        let generations = record.generations(extension);
        let expiry = |due_ms, kept: &Retained| (due_ms, Chore::Move(kept.clone(), Destination::Dropped));
        let is_open = |(_, chore): &(u64, Chore)| !except.contains(chore);
        if generations.len() > RETAINED_MAX {
            return generations.first().map(|oldest| expiry(0, oldest)).filter(is_open);
        }
        let given_up_ms = record.payload.updated_ms.saturating_add(self.grace_ms);
        let given_up = (generations.iter())
            .filter(|kept| kept.is_staged(&record.payload.names.target) && !self.wanted.contains(&kept.name))
            .map(|kept| (given_up_ms, Chore::Move(kept.clone(), Destination::Retired)));
        let expiries = generations.iter().map(|kept| expiry(kept.until_ms, kept));
        expiries.chain(given_up).filter(is_open).min_by_key(|(due_ms, _)| *due_ms)
    }
}
