//! T-4: whether a REPLACE that got no answer has replaced one partition in one replica group.

use crate::observation::partitions::{Answering, ReplicaPartitions, TableLog};
use crate::record::Mark;

/// One partition of one group, and what the record holds from before the statement.
pub(super) struct Question<'a> {
    pub(super) partition: &'a str,
    pub(super) mark: Mark,
    pub(super) log_index: u64,
    pub(super) replicas: &'a [Answering<'a>],
}

impl Question<'_> {
    /// Proof that holds at any time. A source name is used by one statement for each partition, so the log entry is that statement's.
    pub(super) fn is_proved(&self) -> bool {
        let names_source =
            |log: &TableLog| log.replacements.iter().any(|(_, id, own)| *own && id == self.partition);
        self.replicas.iter().any(|(_, its)| its.log.as_ref().is_some_and(names_source))
            || self.all(|its| !self.has_old_parts(its) && self.has_new_parts(its))
    }

    /// Only after the source was renamed, the statement has ended and the replicas have caught up. None: nobody can tell.
    pub(super) fn was_replaced(&self) -> Option<bool> {
        if self.is_proved() {
            Some(true)
        } else if self.all(|its| self.has_old_parts(its)) || self.all(|its| self.log_rules_out(its)) {
            Some(false)
        } else if self.all(|its| its.source.rows(self.partition) == 0 && !self.has_old_parts(its)) {
            // The partition was to be emptied, and has only rows that came later.
            Some(true)
        } else if self.all(|its| its.target.rows(self.partition) == 0) {
            // There is nothing that another REPLACE could erase.
            Some(false)
        } else {
            None
        }
    }

    /// A replacement removes every block that existed before it, and merges keep the lowest block number.
    pub(super) fn has_old_parts(&self, its: &ReplicaPartitions) -> bool {
        let parts = its.target.partitions.get(self.partition);
        parts.zip(self.mark.block).is_some_and(|(parts, block)| parts.lowest <= block)
    }

    /// The partition was made of the source's own files. Outdated parts count for as long as the server keeps them.
    fn has_new_parts(&self, its: &ReplicaPartitions) -> bool {
        let Some(parts) = its.target.partitions.get(self.partition) else { return false };
        let linked = its.links.iter().filter(|(id, block, _)| id == self.partition && *block >= parts.lowest);
        let wanted = its.source.rows(self.partition);
        wanted > 0 && linked.map(|(_, _, rows)| rows).sum::<u64>() >= wanted
    }

    /// The log has every entry since the mark, and none of them replaces the partition.
    fn log_rules_out(&self, its: &ReplicaPartitions) -> bool {
        its.log.as_ref().is_some_and(|log| {
            let since: Vec<u64> =
                log.entries.iter().copied().filter(|entry| *entry >= self.log_index).collect();
            let whole = match since.iter().max() {
                Some(newest) => since.len() as u64 == newest - self.log_index + 1,
                None => self.log_index == 0,
            };
            whole
                && !log
                    .replacements
                    .iter()
                    .any(|(entry, id, _)| *entry > self.log_index && id == self.partition)
        })
    }

    fn all(&self, holds: impl Fn(&ReplicaPartitions) -> bool) -> bool {
        self.replicas.iter().all(|(_, its)| holds(its))
    }
}
