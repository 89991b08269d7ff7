//! Compares tables whose merges change rows. One query merges some partitions of both tables, and compares the results.
//!
//! The query leaves out the keys that have a row which is not copied yet, so it also works under inserts. A small partition that has
//! changed is compared again before each pause, and in it. In a large one, the later rows rest on the proofs of their chunks, and
//! [`MergedPartitions::keep_what_holds`] has all reasons to compare it again.

use super::divisions::Divisions;
use super::scope::{Scope, Shown, ask, first_batch, unseen_rows};
use super::step::{Comparing, Coverage, Difference, Progress};
use crate::driver::rebuild::copy::Work;
use crate::driver::rebuild::port::{Process, Reading, Rows, Statements};
use crate::driver::rebuild::stop::{Step, waits};
use crate::rebuild::changes::Partitions;
use crate::record::rebuild::{Attempts, Compared, Stage};
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use futures_util::future::join_all;
use std::collections::{BTreeMap, BTreeSet};

/// What the pause would compare is compared before it too, unless that was done this recently.
const RECENT_MS: u64 = 60_000;
/// A merge or a mutation just before a query can make the tables look different, but not this often in a row.
const TRIES_MAX: u32 = 3;

#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct MergedPartitions {
    divisions: Divisions,
    equal: BTreeMap<Scope, Equal>,
    /// How long the queries have taken since the results last grew too old.
    spent_ms: u64,
    /// Without a query log, the results of changed scopes hold until this time of the monotonic clock.
    valid_until_ms: Option<u64>,
    /// How many queries in a row have found other parts than the snapshot before them.
    tries: u32,
    pub(super) coverage: Coverage,
}

/// The two tables were equal in this scope.
#[derive(Debug, Clone)]
struct Equal {
    shown: Shown,
    as_of_ms: u64,
    /// Those of the record at that time.
    attempts: Attempts,
    /// No hidden change has spoilt the result before this time.
    unspoilt_ms: u64,
    rows: u64,
    rows_left_out: u64,
    rows_expiring: u64,
}

impl MergedPartitions {
    /// Sends one query for each set of linked groups in which a scope is due.
    pub(super) async fn compare(
        &mut self,
        step: &mut Comparing<'_, '_, impl Statements + Rows>,
    ) -> Step<Progress> {
        self.divisions.update(step, &self.equal).await?;
        let all = self.divisions.scopes(step);
        self.keep_what_holds(step, &all);
        let mut due = self.due_in_the_pause(step, &all);
        due.retain(|it| step.is_paused() || !self.is_recent(step, it));
        let mut batches = Vec::new();
        for of_group in due.chunk_by(|one, next| one.scope.group == next.scope.group) {
            step.check_time(of_group.iter().map(|it| it.size.bytes).sum())?;
            batches.push(first_batch(step, of_group));
        }
        if batches.iter().any(|batch| !batch[0].scope.counts_rows(step.method)) {
            step.check_policies().await?;
        }
        let begun_ms = step.run.now_ms();
        let answers = join_all(Vec::from_iter(batches.iter().map(|batch| ask(step, batch)))).await;
        self.spent_ms += step.run.now_ms() - begun_ms;
        let (mut found, mut settled, mut doubt, mut failed) = (Vec::new(), 0, None, None);
        for (batch, answer) in batches.into_iter().zip(answers) {
            let group = batch[0].scope.group;
            let answer = match answer {
                Ok(answer) => answer,
                // The results of the other shards count all the same.
                Err(failure) => {
                    failed = Some((group, failure));
                    // A small scope that FINAL cannot read any more must be free to get another method.
                    batch
                        .iter()
                        .filter(|it| it.scope.keys.is_none())
                        .for_each(|it| _ = self.equal.remove(&it.scope));
                    continue;
                }
            };
            let unseen_rows = unseen_rows(step, batch, &answer)?;
            let differing = answer.iter().filter(|it| it.hash != 0).map(|it| it.partition.clone());
            let differing = Partitions::from_iter(differing);
            // The newest parts of a busy table merge too often for a query to find all that a snapshot has shown.
            let has_seen_enough = unseen_rows * 100 <= batch.iter().map(|it| it.size.rows).sum();
            let fits_the_pause = step.is_little(batch.iter().map(|it| it.size.bytes).sum());
            if !has_seen_enough && fits_the_pause && !step.is_paused() {
                // The pause compares every scope that has no result, and no insert disturbs it then.
                batch.iter().for_each(|shown| _ = self.equal.remove(&shown.scope));
                settled += batch.len();
            } else if !has_seen_enough || (unseen_rows > 0 && !differing.is_empty() && self.tries < TRIES_MAX)
            {
                doubt = Some(&step.copiers[group].server.label);
            } else if differing.is_empty() {
                batch.iter().for_each(|shown| self.accept(step, shown, &answer));
                settled += batch.len();
            } else {
                batch.iter().for_each(|shown| _ = self.equal.remove(&shown.scope));
                found.push(Difference::of_rows(step.run.record.linked(group), differing));
            }
        }
        self.coverage = Coverage {
            read: all.iter().filter(|it| self.equal.contains_key(&it.scope)).map(|it| it.own_rows).sum(),
            rows: all.iter().map(|it| it.own_rows).sum(),
        };
        match failed {
            Some((group, failure)) => return Err(step.failed(group, failure).into()),
            None if settled > 0 => step.copy.pace.succeeded(Work::Comparison),
            None => {}
        }
        self.tries = if doubt.is_some() { self.tries + 1 } else { 0 };
        if !found.is_empty() {
            return Ok(Progress::Different(found));
        }
        if let Some(server) = doubt.filter(|_| self.tries > 2 * TRIES_MAX) {
            let message = format!(
                "the comparison on {server} does not see the parts that system.parts lists; if that lasts, look for a row policy"
            );
            return Err(waits(Rule::Y15, message).into());
        }
        if settled < due.len() {
            return Ok(Progress::Unfinished);
        }
        let valid_ms = self.spent_ms.max(step.run.request.threshold(RECENT_MS));
        self.valid_until_ms.get_or_insert(step.run.now_ms() + valid_ms);
        Ok(Progress::Equal)
    }

    fn accept<P>(&mut self, step: &Comparing<'_, '_, P>, shown: &Shown, answer: &[Reading]) {
        let own = answer.iter().filter(|it| shown.scope.has(&it.partition));
        let equal = Equal {
            shown: shown.clone(),
            as_of_ms: step.as_of_ms,
            attempts: step.run.record.attempts,
            unspoilt_ms: step.as_of_ms,
            rows: own.clone().map(|it| it.rows).sum(),
            rows_left_out: own.clone().map(|it| it.left_out).sum(),
            rows_expiring: own.map(|it| it.expiring).sum(),
        };
        self.equal.insert(shown.scope.clone(), equal);
    }

    /// Forgets the results of the scopes that have changed in a way which the proofs of the chunks do not cover.
    fn keep_what_holds(&mut self, step: &mut Comparing<'_, '_, impl Statements>, all: &[Shown]) {
        let (doubts, mut earlier) = (step.copy.cleaner.doubts.take(), std::mem::take(&mut self.equal));
        // Only with this risk may a server lack the query log that would show a hidden change.
        let may_lack_the_log = step.run.request.accepted.contains(&Risk::LostInserts);
        let renews = may_lack_the_log && step.run.record.stage != Stage::Paused;
        let are_old =
            self.valid_until_ms.take_if(|until_ms| renews && *until_ms < step.run.now_ms()).is_some();
        if are_old {
            self.spent_ms = 0;
        }
        for now in all {
            let Some(mut equal) = earlier.remove(&now.scope) else { continue };
            if equal.shown.digest == now.digest {
                equal.unspoilt_ms = step.as_of_ms;
            } else if doubts.concern(now.scope.group, now.scope.only())
                // The versions of the parts can miss a lightweight UPDATE.
                || equal.shown.patches != now.patches
                || (renews && equal.attempts != step.run.record.attempts)
                || are_old
                // Such a merge can hide any change.
                || equal.shown.largest_part != now.largest_part
            {
                continue;
            }
            self.equal.insert(now.scope.clone(), equal);
        }
    }

    fn has_changed(&self, now: &Shown) -> bool {
        self.equal.get(&now.scope).is_none_or(|it| it.shown.digest != now.digest)
    }

    /// Whether it was compared for the coming pause.
    fn is_recent<P>(&self, step: &Comparing<'_, '_, P>, now: &Shown) -> bool {
        let equal = self.equal.get(&now.scope);
        equal.is_some_and(|it| {
            it.attempts == step.run.record.attempts && step.as_of_ms < it.as_of_ms + RECENT_MS
        })
    }

    /// These are the scopes without a result, and as many changed ones as take little time, the smallest first.
    fn due_in_the_pause<'a>(
        &self,
        step: &Comparing<'_, '_, impl Statements>,
        all: &'a [Shown],
    ) -> Vec<&'a Shown> {
        let mut changed = Vec::from_iter(all.iter().filter(|it| self.has_changed(it)));
        changed.sort_by_key(|it| (it.scope.group, it.size.bytes));
        let mut bytes_of_group: BTreeMap<usize, u64> = BTreeMap::new();
        changed.retain(|it| {
            let bytes = bytes_of_group.entry(it.scope.group).or_default();
            *bytes += it.size.bytes;
            step.is_little(*bytes) || !self.equal.contains_key(&it.scope)
        });
        changed
    }

    /// From when on the query logs must vouch for the scopes that have changed, and are not compared in the pause.
    pub(super) fn changed_since_ms(&self, step: &Comparing<'_, '_, impl Statements>) -> Option<u64> {
        let all = self.divisions.scopes(step);
        let coming = if step.is_paused() { Vec::new() } else { self.due_in_the_pause(step, &all) };
        let coming = BTreeSet::from_iter(coming.iter().map(|it| &it.scope));
        let left = all.iter().filter(|it| self.has_changed(it) && !coming.contains(&it.scope));
        left.filter_map(|it| Some(self.equal.get(&it.scope)?.unspoilt_ms)).min()
    }

    /// The query logs show no hidden change in this time.
    pub(super) fn vouch_for(&mut self, from_ms: u64, until_ms: u64) {
        for equal in self.equal.values_mut().filter(|it| it.unspoilt_ms >= from_ms) {
            equal.unspoilt_ms = equal.unspoilt_ms.max(until_ms);
        }
    }

    pub(super) fn count(&self, step: &Comparing<'_, '_, impl Process>, compared: &mut Compared) {
        for now in self.divisions.scopes(step) {
            let Some(equal) = self.equal.get(&now.scope) else { continue };
            let arrived = now.candidate_rows.saturating_sub(equal.shown.candidate_rows);
            compared.rows += equal.rows;
            compared.rows_left_out += equal.rows_left_out + arrived;
            compared.rows_expiring += equal.rows_expiring;
        }
    }
}
