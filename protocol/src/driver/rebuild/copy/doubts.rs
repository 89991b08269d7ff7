//! Collects the partitions in which the two tables were found equal, but have to be compared again, for example after a DELETE.
//! The next comparison takes this list (Y-15).

use crate::rebuild::changes::Partitions;
use std::collections::BTreeMap;

/// The partitions whose last comparison is in doubt. Only those that have changed since then are compared again.
#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct Doubts {
    /// For each replica group, the target's partitions that are in doubt. `None` stands for all of them.
    groups: BTreeMap<usize, Option<Partitions>>,
    is_about_all: bool,
    /// The latest reason to compare again, as text for the status. It is set only if nothing else in
    /// the status gives that reason.
    pub(in crate::driver::rebuild) cause: Option<String>,
}

impl Doubts {
    pub(super) fn add(&mut self, group: usize, partitions: &Partitions) {
        if !partitions.is_empty()
            && let Some(earlier) = self.groups.entry(group).or_insert(Some(Partitions::new()))
        {
            earlier.extend(partitions.iter().cloned());
        }
    }

    pub(super) fn add_group(&mut self, group: usize) {
        self.groups.insert(group, None);
    }

    pub(in crate::driver::rebuild) fn add_all(&mut self) {
        self.is_about_all = true;
    }

    pub(in crate::driver::rebuild) fn is_empty(&self) -> bool {
        !self.is_about_all && self.groups.is_empty()
    }

    /// Whether this partition of the group is in doubt. With `None`, whether any partition of the group is.
    pub(in crate::driver::rebuild) fn concern(&self, group: usize, partition: Option<&str>) -> bool {
        let has_it = |own: &Partitions| partition.is_none_or(|id| own.contains(id));
        self.is_about_all || self.groups.get(&group).is_some_and(|own| own.as_ref().is_none_or(has_it))
    }

    /// Returns the collected doubts and clears them. Only `cause` is kept.
    pub(in crate::driver::rebuild) fn take(&mut self) -> Self {
        let cause = self.cause.clone();
        std::mem::replace(self, Self { cause, ..Self::default() })
    }
}
