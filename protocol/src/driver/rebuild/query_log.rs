//! Y-3, Y-9: what only the servers' query logs show.

use super::failure::done;
use super::port::{Logged, RebuildPort};
use super::stop::waits;
use crate::admission::activity::{Inlets, altered};
use crate::driver::ports::Catalog;
use crate::observation::rebuild::SnapshotRequest;
use crate::rebuild::changes::Partitions;
use crate::record::rebuild::{Rebuild, Variant};
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::collections::BTreeMap;
use std::ops::Range;

/// A server keeps its last seconds of queries in memory.
pub(super) async fn flush(port: &impl RebuildPort) -> Result<(), Finding> {
    let outcomes = port.flush_logs().await;
    outcomes.into_iter().try_for_each(|(server, outcome)| done("SYSTEM FLUSH LOGS", &server, outcome))
}

/// How many inserts of each user the pauses have refused.
pub(super) async fn refused_inserts(
    port: &impl RebuildPort,
    record: &Rebuild,
) -> Result<BTreeMap<String, u64>, Finding> {
    flush(port).await?;
    let inlets =
        Inlets::of(SnapshotRequest::of(&record.names).target, &port.catalog().activity().await.members);
    let mut by_user = BTreeMap::new();
    for (query, count) in port.refused_inserts(record.started_seconds).await? {
        if inlets.entered_by(&query).is_some() {
            *by_user.entry(query.user).or_default() += count;
        }
    }
    Ok(by_user)
}

/// Y-12: it fails if the copy has not followed all that the logs show. The audit cannot do this for a backfill, whose
/// sources may change again once they have been read.
pub(super) async fn check_sources(port: &impl RebuildPort, record: &Rebuild) -> Result<(), Finding> {
    let Some(backfill) = record.variant.backfill() else { return Ok(()) };
    flush(port).await?;
    let hidden = HiddenChanges::read(port, record).await?;
    if hidden.of_sources != backfill.hidden_changes || hidden.count != record.hidden_changes {
        return Err(waits(Rule::Y4, "a part was attached or dropped, or a mutation killed, after the proof"));
    }
    Ok(())
}

/// The statements since the rebuild's start whose effect a merge or a later mutation can hide from `system.parts`.
#[derive(Debug, Default)]
pub(super) struct HiddenChanges {
    /// Their rows in the logs. It grows with each new one.
    pub(super) count: u64,
    /// The same for the sources of a backfill.
    of_sources: u64,
    /// Where the target has lost a part.
    partitions: Partitions,
    /// An attached part may have wrong block numbers, or a killed mutation may have changed some parts before a DELETE.
    doubts_inferred: bool,
    doubts_all: bool,
}

impl HiddenChanges {
    /// The logs must have been flushed.
    pub(super) async fn read(port: &impl RebuildPort, record: &Rebuild) -> Result<Self, Finding> {
        let names = &record.names;
        let mut all = Self::default();
        let sources = Vec::from_iter(record.variant.routes().iter().map(|it| it.source.clone()));
        for Logged { query, verb, partitions, count } in
            port.hidden_changes(names, &sources, record.started_seconds).await?
        {
            let alters_a_source = altered(&query).is_some_and(|it| sources.contains(&it));
            let alters = |table: &String| {
                altered(&query).is_some_and(|it| it.database == names.database && it.table == *table)
            };
            match verb.as_str() {
                "KILL MUTATION" => all.doubts_inferred = true,
                _ if alters_a_source => {
                    all.of_sources += count;
                    continue;
                }
                "RESET SETTING ENABLE_BLOCK_NUMBER_COLUMN" if alters(&names.target) => all.doubts_all = true,
                _ if alters(&names.candidate) => all.doubts_all = true,
                "DROP PART" | "DETACH PART" if alters(&names.target) => {
                    all.doubts_all |= partitions.is_empty();
                    all.partitions.extend(partitions);
                }
                "ATTACH PART" | "ATTACH PARTITION" if alters(&names.target) => all.doubts_inferred = true,
                "TO TABLE" | "RESTORE" => all.doubts_inferred = true,
                _ => continue,
            }
            all.count += count;
        }
        Ok(all)
    }

    /// The partitions of these groups whose copy they may have made wrong, unless the record has followed them.
    pub(super) fn doubted(&self, record: &Rebuild, groups: Range<usize>) -> Partitions {
        let has_other_sources =
            record.variant.backfill().is_some_and(|it| it.hidden_changes != self.of_sources);
        let doubted = record.groups[groups].iter().flat_map(|group| &group.copied).filter(|(id, done)| {
            let is_hit = self.doubts_all
                || self.partitions.contains(*id)
                || (self.doubts_inferred && done.is_inferred);
            has_other_sources || (self.count != record.hidden_changes && is_hit)
        });
        doubted.map(|(id, _)| id.clone()).collect()
    }

    /// Y-8. Where the rows were counted, a change can only hide behind a dropped part.
    pub(super) fn fail_the_audit(&self, record: &Rebuild) -> bool {
        let may_have_dropped = self.doubts_all || !self.partitions.is_empty();
        self.count != record.hidden_changes && (may_have_dropped || !record.counted)
    }

    pub(super) fn mark_as_followed(&self, record: &mut Rebuild) {
        record.hidden_changes = self.count;
        if let Variant::Backfill(backfill) = &mut record.variant {
            backfill.hidden_changes = self.of_sources;
        }
    }
}
