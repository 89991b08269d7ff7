//! Looks for signs that a view's source table has lost rows which the view's target may have counted (Y-13).
//!
//! For sums and counts, comparing the old table's totals with the new one's shows such a loss. For other aggregates, these signs are
//! the only evidence.

use crate::admission::age::NODES_LATE_SECONDS_MAX;
use crate::observation::parts::Part;
use crate::observation::rebuild::Table;
use crate::rebuild::table::side::Expiry;
use crate::sql::engine::EngineName;
use std::collections::BTreeMap;

/// A source's TTL is assumed to keep rows for at least this long. The comparison of totals checks rows that expire sooner by itself.
const SHORTEST_LIFE_SECONDS: u64 = 86_400;

/// What one server's system tables and Keeper still show of the history of a materialized view, its source table and its target.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Past {
    /// When the view was created or last changed.
    pub view_seconds: u64,
    /// When the target was created, or 0 if that is unknown.
    pub target_seconds: u64,
    /// The Keeper transaction that created the target, or 0.
    pub target_zxid: u64,
    /// When the source was created or last changed.
    pub source_seconds: u64,
    /// When the nodes of a replicated source were created in Keeper, or 0.
    pub source_nodes_seconds: u64,
    pub mutations: Vec<PastMutation>,
    /// The partitions that a replicated source has ever had, each with the Keeper transaction that last wrote to it.
    pub partitions: BTreeMap<String, u64>,
}

/// A mutation of the source.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize)]
pub struct PastMutation {
    pub seconds: u64,
    /// The mutation is a DELETE, or applies a TTL.
    pub deletes: bool,
    /// The block numbers that the mutation has taken. They explain gaps between the block numbers of the parts.
    pub blocks: Vec<u64>,
}

/// How a source has lost rows.
#[derive(Debug, Clone, PartialEq, Eq, strum::Display)]
pub(crate) enum Sign {
    #[strum(to_string = "a DELETE or a new TTL")]
    Mutation,
    #[strum(to_string = "its TTL")]
    Ttl,
    #[strum(to_string = "the removal of partition {0}")]
    Partition(String),
    #[strum(to_string = "the removal of a partition or a part")]
    Blocks,
    /// The source's mutations, partitions and block numbers were forgotten, so no other sign would show.
    #[strum(to_string = "the loss of its Keeper nodes, for all that the operator can tell")]
    NewNodes,
}

impl Past {
    /// Gives the first sign that the source has lost rows since the view or its target was created. `replicas` has the source table on
    /// every replica of one shard, and must have been read after `self`.
    pub(crate) fn sign(&self, replicas: &[&Table], expiry: &[Expiry], now_seconds: u64) -> Option<Sign> {
        let since = self.target_seconds.min(self.view_seconds);
        let parts = Vec::from_iter(replicas.iter().flat_map(|it| &it.parts.list));
        let mut recent = parts.iter().filter(|part| part.written_seconds >= since);
        if self.mutations.iter().any(|it| it.deletes && it.seconds >= since)
            // The server forgets old mutations, and a lightweight DELETE still shows in its parts.
            || (self.mutations.iter().all(|it| !it.deletes) && recent.clone().any(|part| part.is_masked))
        {
            return Some(Sign::Mutation);
        }
        let longest_life = parts.iter().map(|part| part.expires_seconds.saturating_sub(now_seconds)).max();
        let has_outlived_rows =
            now_seconds.saturating_sub(since) > longest_life.unwrap_or(0).max(SHORTEST_LIFE_SECONDS);
        // Only a TTL merge rewrites a single part on its own. If the engine merges rows, a fresh insert can already have level 1, so
        // that level does not count.
        let is_plain = replicas.iter().all(|it| !it.engine.merges_rows());
        let was_rewritten = recent.any(|part| {
            part.is_merged
                && part.min_block == part.max_block
                && (is_plain || part.name.split('_').nth(3) != Some("1"))
        });
        if !expiry.is_empty() && (has_outlived_rows || was_rewritten) {
            return Some(Sign::Ttl);
        }
        let defined = self.source_seconds.saturating_add_signed(NODES_LATE_SECONDS_MAX);
        if self.source_nodes_seconds > defined && self.source_nodes_seconds >= since {
            return Some(Sign::NewNodes);
        }
        match replicas {
            [source] if source.keeper_path.is_none() => self.has_gap(source, since).then_some(Sign::Blocks),
            _ => self.lost_partition(&parts).map(Sign::Partition),
        }
    }

    /// Finds a partition of a replicated source that has lost its first block. Keeper numbers the blocks of each partition from 0, and
    /// keeps the partition's node after the parts are gone.
    fn lost_partition(&self, parts: &[&Part]) -> Option<String> {
        // A target that is younger than its view has taken the place of an earlier table, and may have got its rows.
        let since_zxid = if self.target_seconds <= self.view_seconds { self.target_zxid } else { 0 };
        let is_whole = |id: &String| parts.iter().any(|part| part.partition == *id && part.min_block == 0);
        let lost = self.partitions.iter().find(|(id, zxid)| **zxid > since_zxid && !is_whole(id));
        lost.map(|(id, _)| id.clone())
    }

    /// Whether the source's block numbers have a gap, which shows a removed part. A table that is not replicated numbers all its
    /// inserts and mutations in one sequence from 1.
    fn has_gap(&self, source: &Table, since: u64) -> bool {
        let earlier = source.parts.list.iter().filter(|part| part.written_seconds < since);
        let mut next = earlier.map(|part| part.max_block + 1).max().unwrap_or(1);
        let mut used = Vec::from_iter(source.parts.list.iter().map(|part| (part.min_block, part.max_block)));
        used.extend(self.mutations.iter().flat_map(|it| &it.blocks).map(|block| (*block, *block)));
        used.sort_unstable();
        for (first, last) in used {
            if first > next {
                return true;
            }
            next = next.max(last + 1);
        }
        // The newest blocks can be missing too. That shows while the empty parts of a dropped partition still exist.
        source.parts.ends.values().any(|end| *end > next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::parts::PartFacts;

    const DAY: u64 = 86_400;
    const CREATED: u64 = 1_000 * DAY;

    /// Builds a source table from parts, each given as its partition, its first and last block, and the time when it was written.
    fn source(is_replicated: bool, parts: &[(&str, u64, u64, u64)]) -> Table {
        let mut table = Table { keeper_path: is_replicated.then(|| "/events".into()), ..Table::default() };
        for (partition, min_block, max_block, written_seconds) in parts.iter().copied() {
            let part = PartFacts {
                partition: partition.into(),
                min_block,
                max_block,
                rows: 1,
                ..PartFacts::default()
            };
            table.parts.add(
                (written_seconds, PartFacts { expires_seconds: written_seconds + 30 * DAY, ..part }),
                min_block,
            );
        }
        table
    }

    fn past() -> Past {
        Past { view_seconds: CREATED + 1, target_seconds: CREATED, target_zxid: 50, ..Past::default() }
    }

    // proves: Y-13
    #[test]
    fn a_loss_counts_only_if_the_target_may_have_had_the_rows() {
        let replicated = source(true, &[("202602", 0, 3, CREATED + 5)]);
        let dropped =
            |zxid| Past { partitions: [("202601".into(), zxid), ("202602".into(), 70)].into(), ..past() };
        let january = Some(Sign::Partition("202601".into()));
        assert_eq!(dropped(60).sign(&[&replicated], &[], CREATED + 9), january);
        assert_eq!(dropped(40).sign(&[&replicated], &[], CREATED + 9), None);
        let rebuilt = Past { view_seconds: CREATED - DAY, ..dropped(40) };
        assert_eq!(rebuilt.sign(&[&replicated], &[], CREATED + 9), january);

        for (written, sign) in [(CREATED + 5, Some(Sign::Blocks)), (CREATED - 5, None)] {
            let plain = source(false, &[("202602", 3, 4, written), ("202603", 5, 5, CREATED + 6)]);
            assert_eq!(past().sign(&[&plain], &[], CREATED + 9), sign);
        }
        for (seconds, deletes, sign) in
            [(CREATED + 2, true, Some(Sign::Mutation)), (CREATED - 2, true, None), (CREATED + 2, false, None)]
        {
            let plain = source(false, &[("202601", 1, 1, CREATED + 1), ("202602", 3, 3, CREATED + 3)]);
            let past = Past { mutations: vec![PastMutation { seconds, deletes, blocks: vec![2] }], ..past() };
            assert_eq!(past.sign(&[&plain], &[], CREATED + 9), sign);
        }
    }

    // proves: Y-13, C-15
    #[test]
    fn a_source_that_got_new_nodes_after_its_view_cannot_show_its_losses() {
        let whole = source(true, &[("202602", 0, 3, CREATED + 5)]);
        for (source_seconds, source_nodes_seconds, sign) in [
            (CREATED - DAY, CREATED + 5, Some(Sign::NewNodes)),
            (CREATED - DAY, CREATED - 5, None),
            (CREATED + 5, CREATED + 5, None),
        ] {
            let past = Past { source_seconds, source_nodes_seconds, ..past() };
            assert_eq!(past.sign(&[&whole], &[], CREATED + 9), sign);
        }
    }

    // proves: Y-13
    #[test]
    fn a_ttl_counts_once_the_target_is_older_than_a_row_can_get() {
        let ttl = [Expiry { at: "at + toIntervalDay(30)".into(), condition: "1".into() }];
        for (days, sign) in [(29, None), (31, Some(Sign::Ttl))] {
            let now = CREATED + days * DAY;
            assert_eq!(past().sign(&[&source(true, &[("all", 0, 9, now)])], &ttl, now), sign);
        }
    }
}
