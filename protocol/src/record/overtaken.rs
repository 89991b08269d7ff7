//! which candidates a swap has overtaken. Their loads may have read the table that it replaced.
//!
//! No clock orders a swap and a CREATE of the same second. So the record notes the tables that already exist beside the new one.

use crate::observation::generation::GenerationIdentity;
use crate::types::canonical::Canonical;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Each note is a short digest of a table that went live, and of a table that existed by then. Later operations inherit the notes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Overtaken(BTreeSet<String>);

/// What has made a table live.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Swap {
    /// A rollback is one too.
    Publication,
    Rebuild,
}

impl Overtaken {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Notes that these UUIDs exist before `new` has gone live everywhere. `new` has the table of each replica.
    pub(crate) fn note(&mut self, swap: Swap, new: &[GenerationIdentity], existing: &BTreeSet<String>) {
        let others = existing.iter().filter(|uuid| new.iter().all(|table| table.uuid.as_str() != *uuid));
        self.0.extend(others.filter_map(|uuid| digest(swap, new, uuid)));
    }

    /// The swap that made `live` the target after the table with this UUID was created.
    pub(crate) fn by(&self, live: &[GenerationIdentity], uuid: &str) -> Option<Swap> {
        [Swap::Rebuild, Swap::Publication]
            .into_iter()
            .find(|swap| digest(*swap, live, uuid).is_some_and(|note| self.0.contains(&note)))
    }

    /// The notes that still matter while `live` is the target.
    pub(crate) fn of(&self, live: &[GenerationIdentity], existing: &BTreeSet<String>) -> Self {
        Self(existing.iter().filter_map(|uuid| digest(self.by(live, uuid)?, live, uuid)).collect())
    }
}

fn digest(swap: Swap, live: &[GenerationIdentity], uuid: &str) -> Option<String> {
    let live = live.iter().map(|table| table.uuid.as_str()).min()?;
    let kind = if swap == Swap::Rebuild { "rebuild" } else { "publication" };
    Some(Canonical::new("overtaken/v1").text(kind).text(live).text(uuid).digest().short())
}
