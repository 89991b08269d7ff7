//! Y-2, Y-3, Y-5: what is left to copy and to prove in one replica group.
//!
//! Proofs are kept in memory only. They count while the operator watches the parts, so a new process proves everything again.

use super::method::{Method, Rows};
use crate::observation::rebuild::{Partition, Table};
use crate::record::rebuild::Copied;
use std::collections::{BTreeMap, BTreeSet};

/// A partition that is copied whole counts as written to for this long after its last insert.
const HOT_MS: u64 = 60_000;

/// For each partition, its first block and the block after its last.
pub type Ranges = BTreeMap<String, (u64, u64)>;
type Ends = BTreeMap<String, u64>;

/// What to compare.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// These ranges of the target, which begin at 0, with the candidate's rows of the same partitions, or else with all its rows.
    Bulk { old: Ranges, only_these: bool },
    /// These ranges of the target with the blocks that the candidate has got meanwhile.
    Remainder { old: Ranges, new: Ranges },
    /// Only the number of all rows.
    Count,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Ledger {
    /// The target and the candidate at the last look.
    seen: Option<[Table; 2]>,
    /// A copy was sent since, which explains new blocks in the candidate.
    has_sent: bool,
    /// The blocks of both tables that agreed.
    proved: Option<[Ends; 2]>,
    /// Partitions of the target whose proof no longer counts.
    doubted: BTreeSet<String>,
    /// Partitions that differed, and that nothing has changed since.
    differed: BTreeSet<String>,
    /// Partitions that are left for the pause, with their end and when it last moved.
    hot: BTreeMap<String, (u64, u64)>,
}

/// The next ranges to copy.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub(crate) to: BTreeMap<String, Copied>,
    pub(crate) bytes: u64,
    /// A limit has left some out.
    pub(crate) is_cut: bool,
}

/// How much one statement copies.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limit {
    pub(crate) bytes: u64,
    pub(crate) partitions: usize,
    /// Writers are paused, so the partitions that they write to can be copied whole.
    pub(crate) is_paused: bool,
}

impl Ledger {
    /// Y-3: voids the proofs of whatever has changed in a way that block numbers do not show.
    pub(crate) fn notice(&mut self, [old, new]: [&Table; 2], now_ms: u64) {
        if let Some([old_before, new_before]) = self.seen.replace([old.clone(), new.clone()]) {
            let before = ends(&new_before);
            let has_grown = ends(new).iter().any(|(id, end)| before.get(id).is_none_or(|known| known < end));
            if !disturbed(&new_before, new).is_empty() || (has_grown && !self.has_sent) {
                self.proved = None;
            }
            for id in disturbed(&old_before, old) {
                self.differed.retain(|other| !other.is_empty() && *other != id);
                self.doubted.insert(id);
            }
        }
        self.has_sent = false;
        let now = ends(old);
        self.hot.retain(|id, (end, since_ms)| {
            if let Some(moved) = now.get(id).filter(|moved| *moved != end) {
                (*end, *since_ms) = (*moved, now_ms);
            }
            now_ms < *since_ms + HOT_MS
        });
    }

    pub(crate) fn forget_proofs(&mut self) {
        (self.proved, self.differed) = (None, BTreeSet::new());
    }

    /// The partitions that were copied whole and have got rows since. They are left for the pause from now on.
    pub(crate) fn outdated(
        &mut self,
        method: &Method,
        old: &Table,
        copied: &BTreeMap<String, Copied>,
        now_ms: u64,
    ) -> BTreeSet<String> {
        let now = ends(old);
        let has_grown = |id: &&String| now.get(*id).is_some_and(|end| copied[*id].0 < *end);
        let outdated: BTreeSet<String> =
            copied.keys().filter(|_| method.rows == Rows::Folded).filter(has_grown).cloned().collect();
        let hot = now
            .into_iter()
            .filter(|(id, _)| outdated.contains(id) || !(method.located || outdated.is_empty()));
        self.hot.extend(hot.map(|(id, end)| (id, (end, now_ms))));
        outdated
    }

    /// The bytes that only the pause can copy.
    pub(crate) fn hot_bytes(&self, old: &Table) -> u64 {
        old.parts.iter().filter(|part| self.hot.contains_key(&part.partition)).map(|part| part.bytes).sum()
    }

    /// Y-2: a range ends at the end of a part, and below the partition's first `uncommitted` block.
    pub(crate) fn batch(
        &self,
        (method, old): (&Method, &Table),
        copied: &BTreeMap<String, Copied>,
        uncommitted: &BTreeMap<String, u64>,
        limit: Limit,
    ) -> Batch {
        let mut parts = Vec::from_iter(&old.parts);
        parts.sort_by_key(|part| (&part.partition, part.min_block));
        let mut batch = Batch::default();
        for parts in parts.chunk_by(|one, next| one.partition == next.partition) {
            let id = &parts[0].partition;
            if self.hot.contains_key(id) && !limit.is_paused {
                continue;
            }
            let (done, mut rows) = (copied.get(id).copied().unwrap_or_default(), 0);
            for part in parts
                .iter()
                .take_while(|part| uncommitted.get(id).is_none_or(|first| part.max_block < *first))
            {
                rows += part.rows;
                if part.max_block < done.0 {
                    continue;
                }
                let is_begun = batch.to.contains_key(id);
                let is_full = batch.bytes >= limit.bytes || (!is_begun && batch.to.len() >= limit.partitions);
                if is_full && !(is_begun && method.rows == Rows::Folded) {
                    batch.is_cut = true;
                    break;
                }
                // A merged part may be mostly copied already.
                let new_rows = if part.min_block < done.0 { rows.saturating_sub(done.1) } else { part.rows };
                batch.bytes += share(part.bytes, new_rows, part.rows);
                batch.to.insert(id.clone(), Copied(part.max_block + 1, rows));
            }
        }
        batch
    }

    pub(crate) fn sends(&mut self, method: &Method, batch: &Batch) {
        self.has_sent = true;
        if method.rows == Rows::Folded {
            self.doubted.extend(batch.to.keys().cloned());
        }
    }

    /// Y-5: the next comparison. None if everything that is copied is proved.
    pub(crate) fn unproved(
        &self,
        method: &Method,
        copied: &BTreeMap<String, Copied>,
        new: &Table,
    ) -> Option<Scope> {
        let all = || copied.iter().map(|(id, to)| (id.clone(), to.0)).collect::<Ends>();
        let whole = || Scope::Bulk { old: beyond(&Ends::new(), &all()), only_these: false };
        let Some([old_ends, new_ends]) = &self.proved else { return Some(whole()) };
        let (old, new) = (beyond(old_ends, &all()), beyond(new_ends, &ends(new)));
        if method.rows != Rows::Folded && !(old.is_empty() && new.is_empty()) {
            return Some(Scope::Remainder { old, new });
        }
        let doubted = self.doubted.iter().filter_map(|id| Some((id.clone(), (0, copied.get(id)?.0))));
        match doubted.collect::<Ranges>() {
            none if none.is_empty() => None,
            old if method.located => Some(Scope::Bulk { old, only_these: true }),
            _ => Some(whole()),
        }
    }

    /// The comparison has found no difference. `new` is the candidate as it was before.
    pub(crate) fn agreed(&mut self, scope: &Scope, copied: &BTreeMap<String, Copied>, new: &Table) {
        self.proved = Some([copied.iter().map(|(id, to)| (id.clone(), to.0)).collect(), ends(new)]);
        if matches!(scope, Scope::Bulk { .. }) {
            (self.doubted, self.differed) = Default::default();
        }
    }

    /// Notes the partitions in which the bulk differs. True if copying one of them again has not helped.
    pub(crate) fn differs(&mut self, partitions: &BTreeSet<String>) -> bool {
        let is_again = !self.differed.is_disjoint(partitions);
        (self.proved, self.differed) = (None, partitions.clone());
        is_again
    }
}

/// The rows and bytes of a table that are not copied yet. It is an estimate where merges remove rows.
pub(crate) fn left(old: &Table, copied: &BTreeMap<String, Copied>) -> (u64, u64) {
    let one = |(id, now): (&str, Partition)| {
        let Copied(end, rows) = copied.get(id).copied().unwrap_or_default();
        let rows = if now.end > end { now.rows.saturating_sub(rows).max(1) } else { 0 };
        (rows, share(now.bytes, rows, now.rows))
    };
    old.partitions().into_iter().map(one).fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1))
}

pub(crate) fn share(bytes: u64, rows: u64, of_rows: u64) -> u64 {
    u64::try_from(u128::from(bytes) * u128::from(rows.min(of_rows)) / u128::from(of_rows.max(1)))
        .unwrap_or(bytes)
}

fn ends(table: &Table) -> Ends {
    table.partitions().into_iter().map(|(id, it)| (id.to_owned(), it.end)).collect()
}

fn beyond(from: &Ends, to: &Ends) -> Ranges {
    let range = |(id, end): (&String, &u64)| (id.clone(), (from.get(id).copied().unwrap_or(0), *end));
    to.iter().map(range).filter(|(_, (from, to))| from < to).collect()
}

/// The partitions that were mutated, or have lost a part that no merge has replaced.
fn disturbed(before: &Table, now: &Table) -> BTreeSet<String> {
    let present: BTreeMap<(&str, u64), u64> =
        now.parts.iter().map(|part| ((part.partition.as_str(), part.min_block), part.max_block)).collect();
    let lost = before.parts.iter().filter(|part| {
        let covering =
            present.range((part.partition.as_str(), 0)..=(part.partition.as_str(), part.min_block));
        covering.last().is_none_or(|(_, max_block)| *max_block < part.max_block)
    });
    let mutated = now.mutations.iter().filter(|(id, version)| before.mutations.get(*id) < Some(version));
    lost.map(|part| &part.partition).chain(mutated.map(|(id, _)| id)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::rebuild::Part;
    use crate::sql::parse::TableName;

    #[test]
    fn a_partition_is_left_for_the_pause_until_it_has_been_quiet_for_a_minute() {
        let mut ledger = Ledger { hot: [("all".into(), (1, 100_000))].into(), ..Ledger::default() };
        for (now_ms, max_block, hot_bytes) in
            [(150_000, 0, 7), (170_000, 1, 7), (229_999, 1, 7), (230_000, 1, 0)]
        {
            let table = Table {
                name: TableName { database: "db".into(), table: "events".into() },
                uuid: String::new(),
                engine: String::new(),
                engine_full: String::new(),
                create_query: String::new(),
                keeper_path: None,
                in_replicated_database: false,
                mutating: false,
                parts: vec![Part { partition: "all".into(), min_block: 0, max_block, rows: 1, bytes: 7 }],
                mutations: BTreeMap::new(),
            };
            ledger.notice([&table; 2], now_ms);
            assert_eq!(ledger.hot_bytes(&table), hot_bytes, "at {now_ms} ms");
        }
    }
}
