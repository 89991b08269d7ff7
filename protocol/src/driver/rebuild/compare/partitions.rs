//! Compares tables whose merges change rows. One query merges some partitions of both tables, and compares the results.
//!
//! The query leaves out the keys that have a row which is not copied yet, so it also works under inserts. A partition that has
//! changed is compared again before each pause, and in the pause if it is small.

use super::scope::{Scope, Shown, ask, first_batch, unseen_rows};
use super::step::{Comparing, Difference, Progress};
use crate::driver::rebuild::port::{Keys, Reading, RebuildPort};
use crate::driver::rebuild::stop::{Step, waits};
use crate::rebuild::changes::Partitions;
use crate::record::rebuild::{Compared, Rebuild};
use crate::types::rule::Rule;
use futures_util::future::join_all;
use std::collections::BTreeMap;

/// The results serve for a pause that begins this soon, or within the time that they took.
const VALID_MS_MIN: u64 = 60_000;
/// A merge or a mutation just before a query can make the tables look different, but not this often in a row.
const TRIES_MAX: u32 = 3;

#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct MergedPartitions {
    equal: BTreeMap<Scope, Equal>,
    /// The time that the queries for the present results have taken.
    spent_ms: u64,
    /// Once every scope has its result: until when a pause may begin with them, by the monotonic clock.
    valid_until_ms: Option<u64>,
    /// How many queries in a row have found other parts than the snapshot before them.
    tries: u32,
}

/// The two tables were equal in this scope.
#[derive(Debug, Clone)]
struct Equal {
    shown: Shown,
    as_of_ms: u64,
    /// It was compared for the coming pause.
    is_recent: bool,
    rows: u64,
    rows_left_out: u64,
    rows_expiring: u64,
}

impl MergedPartitions {
    /// Sends one query for each set of linked groups in which a scope is due.
    pub(super) async fn compare(&mut self, step: &mut Comparing<'_, '_, impl RebuildPort>) -> Step<Progress> {
        let all = Shown::all(step);
        let mut earlier = std::mem::take(&mut self.equal);
        self.equal = all.iter().filter_map(|it| earlier.remove_entry(&it.scope)).collect();
        let due = if step.is_paused() { self.due_in_the_pause(step, &all) } else { self.due_before(&all) };
        let mut batches = Vec::new();
        for of_group in due.chunk_by(|one, next| one.scope.group == next.scope.group) {
            step.check_time(of_group.iter().map(|it| it.size.bytes).sum())?;
            batches.push(first_batch(of_group, step.copy.pace.effort(None).halvings));
        }
        let begun_ms = step.run.now_ms();
        let answers = join_all(Vec::from_iter(batches.iter().map(|batch| ask(step, batch)))).await;
        self.spent_ms += step.run.now_ms() - begun_ms;
        let (mut found, mut settled, mut doubt) = (Vec::new(), 0, None);
        for (batch, answer) in batches.into_iter().zip(answers) {
            let group = batch[0].scope.group;
            let answer = answer.map_err(|failure| step.failed(group, failure))?;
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
                batch.iter().for_each(|shown| self.accept(shown, &answer, step.as_of_ms));
                settled += batch.len();
            } else {
                batch.iter().for_each(|shown| _ = self.equal.remove(&shown.scope));
                found.push(Difference::of_rows(step.run.record.linked(group), differing));
            }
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
        self.valid_until_ms.get_or_insert(step.run.now_ms() + self.spent_ms.max(VALID_MS_MIN));
        Ok(Progress::Equal)
    }

    fn accept(&mut self, shown: &Shown, answer: &[Reading], as_of_ms: u64) {
        let own = answer.iter().filter(|it| shown.scope.has(&it.partition));
        let equal = Equal {
            shown: shown.clone(),
            as_of_ms,
            is_recent: true,
            rows: own.clone().map(|it| it.rows).sum(),
            rows_left_out: own.clone().map(|it| it.left_out).sum(),
            rows_expiring: own.map(|it| it.expiring).sum(),
        };
        self.equal.insert(shown.scope.clone(), equal);
    }

    /// The last result of a scope. It does not count after a lightweight UPDATE, which the versions can miss, or after a merge
    /// of the largest part, which can hide any change.
    fn result(&self, now: &Shown) -> Option<&Equal> {
        self.equal
            .get(&now.scope)
            .filter(|it| it.shown.patches == now.patches && it.shown.largest_part == now.largest_part)
    }

    fn has_changed(&self, now: &Shown) -> bool {
        self.result(now).is_none_or(|it| it.shown.digest != now.digest)
    }

    fn due_before<'a>(&self, all: &'a [Shown]) -> Vec<&'a Shown> {
        all.iter()
            .filter(|it| self.has_changed(it) && self.result(it).is_none_or(|it| !it.is_recent))
            .collect()
    }

    /// These are the scopes without a result, and as many changed ones as take little time, the smallest first.
    fn due_in_the_pause<'a>(
        &self,
        step: &Comparing<'_, '_, impl RebuildPort>,
        all: &'a [Shown],
    ) -> Vec<&'a Shown> {
        let mut changed = Vec::from_iter(all.iter().filter(|it| self.has_changed(it)));
        changed.sort_by_key(|it| (it.scope.group, it.size.bytes));
        let mut bytes_of_group: BTreeMap<usize, u64> = BTreeMap::new();
        changed.retain(|it| {
            let bytes = bytes_of_group.entry(it.scope.group).or_default();
            *bytes += it.size.bytes;
            step.is_little(*bytes) || self.result(it).is_none()
        });
        changed
    }

    /// The time of the oldest result whose scope has changed since, and is not compared in the pause.
    pub(super) fn changed_since_ms(&self, step: &Comparing<'_, '_, impl RebuildPort>) -> Option<u64> {
        let all = Shown::all(step);
        let coming = if step.is_paused() { Vec::new() } else { self.due_in_the_pause(step, &all) };
        let left =
            all.iter().filter(|it| self.has_changed(it) && coming.iter().all(|due| due.scope != it.scope));
        left.filter_map(|it| Some(self.result(it)?.as_of_ms)).min()
    }

    pub(super) fn count(&self, step: &Comparing<'_, '_, impl RebuildPort>, compared: &mut Compared) {
        for now in Shown::all(step) {
            let Some(equal) = self.result(&now) else { continue };
            let shares = if let Some(Keys::Share { shares, .. }) = now.scope.keys { shares } else { 1 };
            let arrived = now.candidate_rows.saturating_sub(equal.shown.candidate_rows).div_ceil(shares);
            compared.rows += equal.rows;
            compared.rows_left_out += equal.rows_left_out + arrived;
            compared.rows_expiring += equal.rows_expiring;
        }
    }

    /// Forgets the results of partitions that are being copied again.
    pub(in crate::driver::rebuild) fn forget_voided(&mut self, record: &Rebuild) {
        self.equal.retain(|scope, equal| {
            let mut each = record.groups[scope.group..].iter().zip(&equal.shown.copied);
            each.all(|(group, ends)| ends.iter().all(|(id, end)| group.watermark(id).end >= *end))
        });
    }

    /// The next pause needs new results for all that has changed.
    pub(in crate::driver::rebuild) fn outdate(&mut self) {
        self.valid_until_ms = (!self.equal.is_empty()).then_some(0);
    }

    pub(in crate::driver::rebuild) fn is_outdated(&self, now_ms: u64) -> bool {
        !self.equal.is_empty() && self.valid_until_ms.is_some_and(|until_ms| until_ms <= now_ms)
    }

    pub(in crate::driver::rebuild) fn begin_again(&mut self) {
        self.equal.values_mut().for_each(|it| it.is_recent = false);
        self.valid_until_ms = None;
        self.spent_ms = 0;
    }
}
