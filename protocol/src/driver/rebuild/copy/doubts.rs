//! Y-15: the reasons to compare rows again that were equal before. The comparison takes them when it next runs.

use crate::rebuild::changes::Partitions;
use std::collections::BTreeMap;

/// A doubt concerns only the partitions that have changed since they were compared.
#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct Doubts {
    /// The partitions of the target in each group. `None` stands for all of them.
    groups: BTreeMap<usize, Option<Partitions>>,
    is_about_all: bool,
    /// The last reason that the status does not show otherwise.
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

    /// Whether one of them is about this partition of a group, or without one about any.
    pub(in crate::driver::rebuild) fn concern(&self, group: usize, partition: Option<&str>) -> bool {
        let has_it = |own: &Partitions| partition.is_none_or(|id| own.contains(id));
        self.is_about_all || self.groups.get(&group).is_some_and(|own| own.as_ref().is_none_or(has_it))
    }

    /// Leaves only the cause.
    pub(in crate::driver::rebuild) fn take(&mut self) -> Self {
        let cause = self.cause.clone();
        std::mem::replace(self, Self { cause, ..Self::default() })
    }
}
