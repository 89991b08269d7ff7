//! Checks that a backfill loses no history: data that the target has, but that its views can no longer compute from their
//! sources (Y-13).
//!
//! The target keeps getting rows that the candidate does not have yet. So a key is checked only once all parts that contain it
//! are older than the copy. While inserts are paused, only the keys of the newest parts are left to check.

use super::pace::{Pace, Work};
use super::search::{new_keys, rows_max};
use crate::driver::rebuild::copier::{Copier, replicas};
use crate::driver::rebuild::pair::{Pair, sync_all};
use crate::driver::rebuild::port::{LostHistory, Queries, Rows, Statements};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::stop::Step;
use crate::observation::parts::Ends;
use crate::rebuild::changes::Partitions;
use crate::rebuild::chunks::chunk::{Across, Ranges, Size, uncopied};
use crate::rebuild::chunks::unit::Unit;
use crate::rebuild::comparison::division::{Grouping, common_elements};
use crate::rebuild::method::Method;
use crate::rebuild::method::history::Loss;
use crate::record::rebuild::Stage;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use crate::types::server_error::{ACCESS_DENIED, AUTHENTICATION_FAILED};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct Comparison {
    /// The value of `record.corrections` when this check began. If that has grown, rows were copied again, and the other fields
    /// are stale.
    corrections: u64,
    /// For each replica group and partition of the target, the block number below which the parts have been checked.
    judged: Vec<Ends>,
    lost: Partitions,
    causes: BTreeSet<String>,
    reach: Reach,
}

/// Which shards the check reads to find the rows of a key. It starts with each shard alone, because a query across shards needs
/// the REMOTE grant.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Reach {
    #[default]
    OwnShard,
    /// The check reads all shards, because a key may have moved to another one.
    AllShards,
    /// A key may have moved to another shard, but the `rebuildUser` is not allowed to query across shards.
    Denied,
}

impl Comparison {
    /// Returns true if the check has found no lost history, and false if it has yet to run on the current copy. Fails if it found
    /// a loss.
    pub(in crate::driver::rebuild) fn verdict<P>(&self, run: &Run<'_, P>) -> Result<bool, Finding> {
        let is_current = self.corrections == run.record.corrections && !self.judged.is_empty();
        if !is_current || self.lost.is_empty() {
            return Ok(is_current);
        }
        let message = format!(
            "backfill: {} in these partitions of the target: {}",
            Vec::from_iter(self.causes.iter().map(String::as_str)).join(" and "),
            Vec::from_iter(self.lost.iter().map(String::as_str)).join(",")
        );
        Err(Rule::Y13.blocks(ErrorCode::RowCountMismatch, message).unless_accepted(Risk::LostHistory).remedied(if self.reach == Reach::Denied {
            "If the source was rebalanced, run what `grants --rebalance` prints and start again, so that moved keys are found. Otherwise list these partitions in spec.backfill.keepPartitions, or add LostHistory to spec.accept."
        } else {
            "To keep their present rows, list them in spec.backfill.keepPartitions. If the views are right, add LostHistory to spec.accept."
        }))
    }

    /// Discards a result that found losses, so that the check runs again. The user may have corrected the tables meanwhile.
    pub(super) fn forget_losses(&mut self) {
        if !self.lost.is_empty() {
            *self = Self::default();
        }
    }

    /// Compares the target with the candidate, and fails if history would be lost, unless the user has accepted `LostHistory`.
    /// The caller must first copy every source row from which the target's parts in `copiers` were computed, except the newest
    /// parts that are left for the pause.
    pub(in crate::driver::rebuild) async fn compare(
        &mut self,
        run: &Run<'_, impl Statements + Rows>,
        method: &Method,
        copiers: &[Copier<'_>],
        pace: &mut Pace,
    ) -> Step<()> {
        if !run.request.guards_history() {
            return Ok(());
        }
        if !self.verdict(run)? {
            *self = Self { corrections: run.record.corrections, ..Self::default() };
        }
        if run.record.flow.links_groups() {
            self.reach = Reach::AllShards;
        }
        let mut found = self.search(run, method, copiers, pace).await?;
        if !found.is_empty() && self.reach == Reach::OwnShard && copiers.len() > 1 {
            self.reach = Reach::AllShards;
            found = self.search(run, method, copiers, pace).await?;
        }
        let is_final = found.is_empty() || !lacks_tails(run, method).await?;
        self.judged = copiers.iter().map(|it| it.tables.old.parts.ends.clone()).collect();
        for LostHistory { partition, cause } in found {
            if is_final || cause == Loss::Expiring {
                self.causes.insert(cause.to_string());
                self.lost.insert(partition);
            } else {
                // The missing rows may come from source parts that are not copied yet,
                // so check this partition again in the pause.
                self.judged.iter_mut().for_each(|ends| _ = ends.remove(&partition));
            }
        }
        Ok(self.verdict(run).map(drop)?)
    }

    /// Searches the target's parts that are not checked yet for keys whose data the candidate lacks.
    async fn search(
        &mut self,
        run: &Run<'_, impl Statements + Rows>,
        method: &Method,
        copiers: &[Copier<'_>],
        pace: &mut Pace,
    ) -> Step<Vec<LostHistory>> {
        let all_shards = if self.reach == Reach::AllShards { across(run, copiers).await? } else { None };
        let mut found = Vec::new();
        for (at, copier) in copiers.iter().enumerate() {
            let (old, judged) = (&copier.tables.old.parts, self.judged.get(at));
            let start = |id: &String| judged.and_then(|it| it.get(id)).copied().unwrap_or(0);
            let ranges = Ranges::from_iter(old.ends.iter().map(|(id, end)| (id.clone(), start(id)..*end)));
            let new_rows = Size::of(ranges.iter().flat_map(|(id, range)| old.within(id, range))).rows;
            let effort = pace.effort(Work::Scan, run.throttle().filter(|_| judged.is_none()));
            // Skip a shard without new rows, except in the first check across shards: that also reads this shard's source tables,
            // whose results may be stored on other shards.
            if new_rows == 0 && (judged.is_some() || all_shards.is_none()) {
                continue;
            }
            let read = if all_shards.is_none() { &copiers[at..=at] } else { copiers };
            let all_rows =
                read.iter().map(|it| it.tables.old.parts.rows() + it.tables.new.parts.rows()).sum();
            let (reader, now_seconds) =
                (Reader { port: run.port, method, server: copier.server }, copier.server.now_seconds());
            let grouping = Grouping {
                elements: dividing_elements(method),
                rows: all_rows,
                rows_max: rows_max(run.request, effort),
            };
            let each = match judged.and_then(|_| new_keys(run.request, new_rows, effort)) {
                Some(keys) => Ok(vec![keys]),
                None => reader.divide(&grouping, None, effort).await,
            };
            let what = "the comparison with the target";
            for keys in each.map_err(|it| pace.failed(Work::Scan, what, copier.server, it))? {
                let ask = |across| {
                    let keys = keys.clone();
                    reader.timed(reader.with(effort).lost_history(ranges.clone(), keys, now_seconds, across))
                };
                let mut answer = ask(all_shards.clone()).await;
                if all_shards.is_some()
                    && answer
                        .as_ref()
                        .is_err_and(|it| it.error.is_among(&[ACCESS_DENIED, AUTHENTICATION_FAILED]))
                {
                    self.reach = Reach::Denied;
                    answer = ask(None).await;
                }
                found.extend(answer.map_err(|it| pace.failed(Work::Scan, what, copier.server, it))?);
                pace.succeeded(Work::Scan);
            }
        }
        Ok(found)
    }
}

/// Returns the elements of the sorting key by which the check can be split into smaller queries. Empty if a source has a TTL:
/// each query then reads that whole source, so splitting would only repeat the work.
fn dividing_elements(method: &Method) -> Vec<String> {
    let views = method.recomputation().filter(|_| method.feeds().all(|(_, it)| it.expiry.is_empty()));
    let Some(views) = views else { return Vec::new() };
    common_elements(&method.mapping, &Vec::from_iter(views.history.key.iter().map(|it| it.old.clone())))
}

/// Syncs all replicas, and returns what a query across all shards needs. Returns `None` unless each
/// shard is exactly one replica group.
async fn across(run: &Run<'_, impl Statements>, copiers: &[Copier<'_>]) -> Step<Option<Across>> {
    let names = &run.record.names;
    let replicas = replicas(run.port, names).await?.replicas;
    let shards = BTreeMap::from_iter(replicas.iter().map(|it| (&it.server_uuid, u64::from(it.shard))));
    let own = Vec::from_iter(copiers.iter().filter_map(|it| shards.get(&it.server.uuid).copied()));
    if BTreeSet::from_iter(&own) != BTreeSet::from_iter(shards.values())
        || BTreeSet::from_iter(&own).len() != copiers.len()
    {
        return Ok(None);
    }
    // A query across shards may read any replica, so all of them must be up to date.
    sync_all(run.port, &run.record, &Pair::all(names, &run.snapshot().await)?).await?;
    let ends = own.iter().zip(copiers).map(|(shard, it)| (*shard, it.tables.old.parts.ends.clone()));
    Ok(Some(Across { cluster: names.cluster.clone(), ends: ends.collect() }))
}

/// Whether the source of a view still has uncopied rows that may be waiting for the pause of inserts.
async fn lacks_tails(run: &Run<'_, impl Statements + Rows>, method: &Method) -> Step<bool> {
    if run.record.stage == Stage::Paused {
        return Ok(false);
    }
    let snapshot = run.snapshot().await;
    let is_of_parts = |id: &&str| !method.has_partition(id) && method.of_partition(id).unit != Unit::Block;
    let mut each = run.record.groups.iter().zip(Copier::all(&run.record, &snapshot)?);
    Ok(each.any(|(group, copier)| uncopied(group, &copier.source).keys().any(is_of_parts)))
}
