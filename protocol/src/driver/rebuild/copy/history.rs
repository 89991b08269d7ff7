//! Checks that a backfill neither loses nor changes what the target has stored, unless the user has accepted that (Y-13).
//!
//! The target keeps getting rows that the candidate does not have yet. So a key is checked only once all parts that contain it
//! are older than the copy. While inserts are paused, only the keys of the newest parts are left to check.

use super::new_rollup::NewRollup;
use super::pace::{Pace, Work};
use super::search::{new_keys, rows_max};
use crate::driver::rebuild::copier::{Copier, replicas};
use crate::driver::rebuild::drain::send_queued_inserts;
use crate::driver::rebuild::drain::time_the_drain;
use crate::driver::rebuild::pair::{Pair, sync_all};
use crate::driver::rebuild::port::{DifferingKeys, Queries, QueryLog, Rows, Statements};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::stop::{Step, waits};
use crate::driver::rebuild::survey::Survey;
use crate::observation::parts::Ends;
use crate::rebuild::chunks::chunk::{Across, Ranges, Size, uncopied};
use crate::rebuild::chunks::unit::Unit;
use crate::rebuild::comparison::division::{Grouping, common_elements};
use crate::rebuild::method::Method;
use crate::rebuild::method::history::Difference;
use crate::record::rebuild::Stage;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use crate::types::server_error::{ACCESS_DENIED, AUTHENTICATION_FAILED};
use crate::types::text::amount;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct Comparison {
    /// The value of `record.corrections` when this check began. If that has grown, rows were copied again, and the other fields
    /// are stale.
    corrections: u64,
    /// The differences that this check has looked for. If the spec accepts other risks now, the other fields are stale too.
    pub(super) refused: BTreeSet<Difference>,
    /// For each replica group and partition of the target, the block number below which the parts have been checked.
    pub(super) judged: Vec<Ends>,
    /// When the comparison with the old views began, by the servers' clocks.
    pub(super) judged_ms: u64,
    pub(super) found: Vec<DifferingKeys>,
    /// That comparison could not tell.
    pub(super) doubt: Option<Finding>,
    new_rollup: NewRollup,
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
    pub(super) fn of<P>(run: &Run<'_, P>) -> Self {
        let refused = Difference::refused(&run.request.accepted);
        Self { corrections: run.record.corrections, refused, ..Self::default() }
    }

    /// Forgets a comparison with the old views if a client has inserted into the target itself since. Nothing else would find its rows.
    pub(in crate::driver::rebuild) fn outdate(&mut self, last_direct_insert_ms: u64) {
        if (1..=last_direct_insert_ms).contains(&self.judged_ms) {
            *self = Self::default();
        }
    }

    /// Returns true if the check has found no difference, and false if it has yet to run on the current copy. Fails if it found one.
    pub(in crate::driver::rebuild) fn verdict<P>(&self, run: &Run<'_, P>) -> Result<bool, Finding> {
        let is_current = self.corrections == run.record.corrections
            && self.refused == Difference::refused(&run.request.accepted)
            && !self.judged.is_empty();
        match &self.doubt {
            _ if !is_current => Ok(false),
            Some(doubt) => Err(doubt.clone()),
            None if self.found.is_empty() => Ok(true),
            None => Err(self.refusal()),
        }
    }

    fn refusal(&self) -> Finding {
        let risks = BTreeSet::from_iter(self.found.iter().map(|keys| keys.difference.risk()));
        let clause = |risk: &Risk| {
            let (mut counts, mut partitions) = (BTreeMap::<Difference, u64>::new(), BTreeSet::new());
            for keys in self.found.iter().filter(|keys| keys.difference.risk() == *risk) {
                *counts.entry(keys.difference).or_default() += keys.count;
                partitions.insert(keys.partition.as_str());
            }
            let each =
                counts.iter().map(|(difference, count)| format!("{difference} ({})", amount(*count, "key")));
            format!(
                "{} in these partitions of the target: {}",
                Vec::from_iter(each).join(" and "),
                Vec::from_iter(partitions).join(",")
            )
        };
        let message = format!("backfill: {}", Vec::from_iter(risks.iter().map(clause)).join("; "));
        let remedy = match (risks.contains(&Risk::LostHistory), risks.contains(&Risk::RecomputedValues)) {
            (true, false) if self.reach == Reach::Denied => {
                "If the source was rebalanced, run what `grants --rebalance` prints and start again, so that moved keys are found. Otherwise list these partitions in spec.backfill.keepPartitions (--keep-partitions), or add LostHistory to spec.accept."
            }
            (true, true) if self.reach == Reach::Denied => {
                "If the source was rebalanced, run what `grants --rebalance` prints and start again. Otherwise list these partitions in spec.backfill.keepPartitions (--keep-partitions), or add LostHistory and RecomputedValues to spec.accept."
            }
            (true, false) => {
                "To keep their present rows, list them in spec.backfill.keepPartitions (--keep-partitions). If the views are right, add LostHistory to spec.accept."
            }
            (true, true) => {
                "To keep their present rows, list them in spec.backfill.keepPartitions (--keep-partitions). If the views are right, add LostHistory and RecomputedValues to spec.accept."
            }
            (false, _) => {
                "To keep their present rows, list them in spec.backfill.keepPartitions (--keep-partitions). If the views are right, add RecomputedValues to spec.accept. That also undoes corrections that were made by hand."
            }
        };
        let refusal = Rule::Y13.blocks(ErrorCode::RowCountMismatch, message).remedied(remedy);
        risks.into_iter().fold(refusal, Finding::unless_accepted)
    }

    /// Discards a result that found differences, so that the check runs again. The user may have corrected the tables meanwhile.
    pub(super) fn forget_differences(&mut self) {
        if !self.found.is_empty() || self.doubt.is_some() {
            *self = Self::default();
        }
    }

    /// Compares the target with the candidate, and fails on a difference whose risk the user has not accepted. The caller must first
    /// copy every source row from which the target's parts in `copiers` were computed, except the newest parts that are left for
    /// the pause.
    pub(in crate::driver::rebuild) async fn compare(
        &mut self,
        run: &mut Run<'_, impl Statements + Rows + QueryLog>,
        survey: &Survey,
        copiers: &[Copier<'_>],
        pace: &mut Pace,
    ) -> Step<()> {
        if run.request.guards_old_views() && !self.verdict(run)? {
            return Err(waits(Rule::Y22, "the target has to be compared with its present views again").into());
        }
        if !run.request.guards_history() {
            return Ok(());
        }
        if !self.verdict(run)? {
            *self = Self::of(run);
        }
        if run.record.flow.links_groups() {
            self.reach = Reach::AllShards;
        }
        let mut found = self.unexplained(run, survey, copiers, pace).await?;
        if run.record.stage != Stage::Paused && found.iter().any(is_changed) {
            // The copy may have the rows of an insert whose results have yet to reach the target. Once they have, their keys are in
            // later parts.
            time_the_drain(run, &survey.background(|_| true)).await?;
            send_queued_inserts(run, survey).await?;
            sync_all(run.port, &run.record, &Pair::all(&run.record.names, &survey.snapshot)?).await?;
            found = self.unexplained(run, survey, copiers, pace).await?;
        }
        if !found.is_empty() && self.reach == Reach::OwnShard && copiers.len() > 1 {
            self.reach = Reach::AllShards;
            found = self.unexplained(run, survey, copiers, pace).await?;
        }
        let is_final = found.is_empty() || !lacks_tails(run, &survey.method).await?;
        self.judged = copiers.iter().map(|it| it.tables.old.parts.ends.clone()).collect();
        for keys in found {
            if is_final || keys.difference == Difference::Expiring {
                self.found.push(keys);
            } else {
                // The missing rows may come from source parts that are not copied yet,
                // so check this partition again in the pause.
                self.judged.iter_mut().for_each(|ends| _ = ends.remove(&keys.partition));
            }
        }
        Ok(self.verdict(run).map(drop)?)
    }

    /// Searches for differences, and leaves out the values that change only because a new rollup gets its history.
    async fn unexplained(
        &mut self,
        run: &Run<'_, impl Statements + Rows + QueryLog>,
        survey: &Survey,
        copiers: &[Copier<'_>],
        pace: &mut Pace,
    ) -> Step<Vec<DifferingKeys>> {
        let mut found = self.search(run, &survey.method, copiers, pace).await?;
        if found.iter().any(is_changed) && self.new_rollup.holds(run.port, survey).await? {
            found.retain(|keys| !is_changed(keys));
        }
        Ok(found)
    }

    /// Searches the target's parts that are not checked yet for keys that differ in the candidate.
    pub(super) async fn search(
        &mut self,
        run: &Run<'_, impl Statements + Rows>,
        method: &Method,
        copiers: &[Copier<'_>],
        pace: &mut Pace,
    ) -> Step<Vec<DifferingKeys>> {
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
                    reader.timed(reader.with(effort).differing_keys(
                        ranges.clone(),
                        keys,
                        now_seconds,
                        across,
                    ))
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

fn is_changed(keys: &DifferingKeys) -> bool {
    keys.difference == Difference::Changed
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
