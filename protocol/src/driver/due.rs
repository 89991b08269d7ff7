//! what the operator has to do for a target although no publication asks for it, and when.

use crate::admission::preflight::RetainedSizes;
use crate::record::{Destination, Record, Retained};
use crate::types::limits::{RETAINED_MAX, SET_STANDSTILL_MS, STAGED_GRACE_MS};

/// What the operator knows of a target beside its record.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Upkeep {
    /// The candidate names of the target's unfinished rollbacks.
    pub wanted: Vec<String>,
    /// `recovery: Automatic`.
    pub automatic_repair: bool,
    /// How long a generation may keep a candidate name that nobody is known to want. Another operator may be using it.
    pub(crate) grace_ms: u64,
    /// G-3: read at the start of a pass.
    pub(crate) sizes: RetainedSizes,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Task {
    /// Finish the move that holds the record.
    Resume,
    Move(Box<Retained>, Destination),
}

impl Upkeep {
    /// `wanted` are the candidate names of the target's unfinished rollbacks.
    pub fn new(wanted: Vec<String>) -> Self {
        Self { wanted, automatic_repair: false, grace_ms: STAGED_GRACE_MS, sizes: RetainedSizes::default() }
    }

    /// When the next thing is due, by the wall clock. None if there is nothing to do.
    pub fn due_ms(&self, record: &Record) -> Option<u64> {
        if record.is_held_by_set() {
            return Some(record.payload.updated_ms.saturating_add(SET_STANDSTILL_MS));
        }
        if self.carries_on(record) || has_fences(record) {
            return Some(0);
        }
        self.next_task(record, &[]).map(|(due_ms, _)| due_ms)
    }

    /// whether this is a publication that goes on without its object.
    pub(crate) fn carries_on(&self, record: &Record) -> bool {
        let is_open = record.phase.keeps_evidence() && record.epoch > 0 && !record.is_move();
        is_open
            && (self.automatic_repair
                || record.extension.partial.as_ref().is_some_and(|partial| partial.is_delayed())
                || record.extension.repair.is_some()
                || record.extension.rebuild.is_some())
    }

    pub(crate) fn next_task(&self, record: &Record, except: &[Task]) -> Option<(u64, Task)> {
        if record.is_move() && !record.phase.is_final() && record.extension.transition.is_none() {
            return Some((0, Task::Resume));
        }
        let generations = record.generations();
        let expiry =
            |due_ms, kept: &Retained| (due_ms, Task::Move(Box::new(kept.clone()), Destination::Dropped));
        let is_open = |(_, task): &(u64, Task)| !except.contains(task);
        if generations.len() > RETAINED_MAX {
            // A twin that nobody asked to keep must not push out a table that somebody did, and nothing pushes out late writes.
            // A table that cannot be dropped must not stop publications while another can go in its place.
            let open = || generations.iter().filter(|kept| is_open(&expiry(0, kept)));
            let droppable =
                || open().filter(|kept| self.sizes.against(kept).is_none() && !kept.keeping.has_late_writes);
            let is_earlier = |kept: &&Retained| Some(*kept) != generations.last();
            let due = droppable().find(|kept| kept.until_ms <= record.payload.updated_ms);
            let gone = open().filter(is_earlier).find(|kept| self.sizes.lacks(kept));
            let unasked = droppable().filter(is_earlier).find(|kept| kept.keeping.by_default);
            let oldest = droppable().find(is_earlier);
            return due.or(gone).or(unasked).or(oldest).or(open().next()).map(|kept| expiry(0, kept));
        }
        let given_up_ms = record.payload.updated_ms.saturating_add(self.grace_ms);
        let given_up = (generations.iter())
            .filter(|kept| kept.is_staged(&record.payload.names.target) && !self.wanted.contains(&kept.name))
            .map(|kept| (given_up_ms, Task::Move(Box::new(kept.clone()), Destination::Retired)));
        let expiries = generations.iter().map(|kept| expiry(kept.until_ms, kept));
        expiries.chain(given_up).filter(is_open).min_by_key(|(due_ms, _)| *due_ms)
    }
}

/// whether the record has fenced names that can be cleared in time.
pub(crate) fn has_fences(record: &Record) -> bool {
    record.phase.is_final() && !record.fences().is_empty()
}
