//! Y-3, Y-9: what only the servers' query logs show.

use super::failure::done;
use super::site::{Logged, Site};
use crate::admission::activity::{Inlets, altered};
use crate::observation::rebuild::LookAsk;
use crate::rebuild::changes::Partitions;
use crate::record::rebuild::{Group, Rebuild};
use crate::types::finding::Finding;
use std::collections::BTreeMap;

/// A server keeps its last seconds of queries in memory.
pub(super) async fn flush(site: &impl Site) -> Result<(), Finding> {
    let outcomes = site.flush_logs().await;
    outcomes.into_iter().try_for_each(|(server, outcome)| done("SYSTEM FLUSH LOGS", &server, outcome))
}

/// How many inserts of each user the pauses have refused.
pub(super) async fn refused_inserts(
    site: &impl Site,
    record: &Rebuild,
) -> Result<BTreeMap<String, u64>, Finding> {
    flush(site).await?;
    let inlets = Inlets::of(LookAsk::of(&record.names).target, &site.activity().await.members);
    let mut by_user = BTreeMap::new();
    for (query, count) in site.refused_inserts(record.started_seconds).await? {
        if inlets.entered_by(&query).is_some() {
            *by_user.entry(query.user).or_default() += count;
        }
    }
    Ok(by_user)
}

/// The statements since the rebuild's start whose effect a merge or a later mutation can hide from `system.parts`.
#[derive(Debug, Default)]
pub(super) struct HiddenChanges {
    /// Their rows in the logs. It grows with each new one.
    pub(super) count: u64,
    /// Where the target has lost a part.
    partitions: Partitions,
    /// An attached part may have wrong block numbers, or a killed mutation may have changed some parts before a DELETE.
    doubts_inferred: bool,
    doubts_all: bool,
}

impl HiddenChanges {
    /// The logs must have been flushed.
    pub(super) async fn read(site: &impl Site, record: &Rebuild) -> Result<Self, Finding> {
        let names = &record.names;
        let mut all = Self::default();
        for Logged { query, verb, partitions, count } in
            site.hidden_changes(names, record.started_seconds).await?
        {
            let alters = |table: &String| {
                altered(&query).is_some_and(|it| it.database == names.database && it.table == *table)
            };
            match verb.as_str() {
                "KILL MUTATION" => all.doubts_inferred = true,
                // The row counts show the rest.
                _ if record.counted => continue,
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

    /// The partitions whose copy they may have made wrong.
    pub(super) fn doubted(&self, group: &Group) -> Partitions {
        let doubted = group.copied.iter().filter(|(id, done)| {
            self.doubts_all || self.partitions.contains(*id) || (self.doubts_inferred && done.is_inferred)
        });
        doubted.map(|(id, _)| id.clone()).collect()
    }
}
