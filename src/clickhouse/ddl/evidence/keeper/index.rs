//! Which entries of the queue have which token, so that a read need not fetch them all.
//!
//! Keeper numbers entries in the order of their creation, and servers never change one. An index therefore stays true of the
//! entries up to its newest, for as long as that entry exists. A restored or emptied Keeper may reuse the number, but not with
//! the same transaction and time.

use super::nodes::{Entry, Nodes};
use std::collections::{BTreeMap, BTreeSet};

/// How far a read goes beyond the newest entry of the index.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    NextEntry,
    /// So many decades, which are numbers divided by ten.
    Decades(u64),
}

/// Only a new listing forgets the entries that servers have deleted.
const TOKENS_MAX: usize = 4096;

#[derive(Clone, Copy, PartialEq, Eq)]
struct Mark {
    number: u64,
    created: i64,
    created_s: u32,
}

impl Mark {
    fn of(entry: &Entry) -> Option<Self> {
        Some(Self { number: entry.number()?, created: entry.created, created_s: entry.created_s })
    }
}

#[derive(Clone)]
pub(super) struct Index {
    newest: Mark,
    /// [`Nodes::changed`] at a time when no entry was newer than `newest`.
    changed: i64,
    /// [`Nodes::changes`] at that time.
    changes: i64,
    /// The operator's entries up to `newest`, by number.
    tokens: BTreeMap<u64, String>,
    added: usize,
}

impl Index {
    /// From a listing of the whole queue. `None` if it is empty or has a node that is no entry.
    pub(super) fn of(listing: &Nodes) -> Option<Self> {
        let marks: Vec<Mark> = listing.entries.iter().map(Mark::of).collect::<Option<_>>()?;
        let ours = marks.iter().zip(&listing.entries).filter(|(_, entry)| !entry.token.is_empty());
        Some(Self {
            newest: *marks.iter().max_by_key(|mark| mark.number)?,
            changed: listing.changed,
            changes: listing.changes,
            tokens: ours.map(|(mark, entry)| (mark.number, entry.token.clone())).collect(),
            added: 0,
        })
    }

    /// The number that the next entry gets.
    fn next_number(&self) -> u64 {
        self.newest.number + 1
    }

    /// What to read for these tokens, as numbers or as decades: their known entries, the newest entry and what follows it.
    pub(super) fn to_read(&self, tokens: &[&str], reach: Reach) -> Vec<u64> {
        let (step, steps) = match reach {
            Reach::NextEntry => (1, 1),
            Reach::Decades(count) => (10, count),
        };
        let known = self.tokens.iter().filter(|(_, token)| tokens.contains(&token.as_str()));
        let newest = (0..=steps).map(|ahead| self.newest.number + ahead * step);
        let numbers = known.map(|(number, _)| *number).chain(newest);
        numbers.map(|number| number / step).collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// The index after a read of [`Self::to_read`]. `None` unless that read proves that it missed no entry.
    pub(super) fn after(&self, window: &Nodes, reach: Reach) -> Option<Self> {
        let found = |number: u64| window.entries.iter().find(|entry| entry.number() == Some(number));
        if Mark::of(found(self.newest.number)?)? != self.newest || window.changed < self.changed {
            return None;
        }
        let mut next = Self { changed: window.changed, changes: window.changes, ..self.clone() };
        while let Some(entry) = found(next.newest.number + 1) {
            next.newest = Mark::of(entry)?;
            if !entry.token.is_empty() {
                next.tokens.insert(next.newest.number, entry.token.clone());
                next.added += 1;
            }
        }
        // The queue's last change is the creation of an entry that was read, or there has been none.
        let whole = (self.newest.created..=next.newest.created).contains(&window.changed)
            || (window.changed == self.changed && window.changed >= self.newest.created);
        // One transaction can create several entries, so the read must also show that the next number has none.
        let ends = match reach {
            Reach::NextEntry => {
                u64::try_from(window.changes - self.changes) == Ok(next.newest.number - self.newest.number)
            }
            Reach::Decades(count) => next.next_number() / 10 <= self.newest.number / 10 + count,
        };
        (whole && ends && next.added <= TOKENS_MAX).then_some(next)
    }
}
