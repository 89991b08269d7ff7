//! Y-2, Y-3: the parts of a table, as `system.parts` and `system.mutations` show them to a rebuild.

use crate::types::canonical::{Canonical, Digest};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::{Deref, Range};
use std::sync::Arc;

/// A block number for each partition.
pub type Ends = BTreeMap<String, u64>;

/// A lightweight update of the partition `<id>` is a part in the partition `patch-<hash>-<id>`. This gives that `<id>`.
pub fn patched_partition(partition: &str) -> Option<&str> {
    let (_hash, id) = partition.strip_prefix("patch-")?.split_once('-')?;
    Some(id)
}

/// The partition whose rows a new part of this one adds or changes.
pub(crate) fn written_partition(partition: &str) -> &str {
    patched_partition(partition).unwrap_or(partition)
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Parts {
    /// The active parts that have rows, ordered by partition and block.
    pub list: Vec<Part>,
    /// Each partition's highest block number plus one. Empty parts count.
    pub ends: Ends,
    /// The highest mutation or patch version in each partition that has one.
    pub mutations: BTreeMap<String, u64>,
    /// A mutation has not finished.
    pub mutating: bool,
    /// The first unfinished mutation whose last attempt has failed.
    pub failing_mutation: Option<FailingMutation>,
    /// This number rises with each mutation or patch that no rebuild has sent.
    pub foreign_mutation: u64,
    /// The same without patches. It also rises with a mutation that finds no part to change.
    pub last_mutation: u64,
    /// A lightweight UPDATE may have changed rows, but none of their files.
    pub has_patches: bool,
    /// The sum of the checksums of each partition's patches.
    pub patches: BTreeMap<String, u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct FailingMutation {
    /// Its `mutation_id`.
    pub id: String,
    /// The server's error code. Its message may have row values.
    pub code: u32,
}

/// A part on one server. A rebuild holds several snapshots of all replicas at once, so they share what is equal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(from = "PartFacts")]
pub struct Part {
    pub facts: Arc<PartFacts>,
}

impl Deref for Part {
    type Target = PartFacts;

    fn deref(&self) -> &PartFacts {
        &self.facts
    }
}

impl From<PartFacts> for Part {
    fn from(facts: PartFacts) -> Self {
        Self { facts: Arc::new(facts) }
    }
}

/// What the replicas of a part have in common. It is read from a list of its fields, in this order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
pub struct PartFacts {
    pub name: String,
    pub partition: String,
    pub min_block: u64,
    pub max_block: u64,
    pub rows: u64,
    /// Its size without compression.
    pub bytes: u64,
    /// A checksum of all its files.
    pub checksum: u64,
    /// When the TTL of its last row ends, or 0.
    pub expires_seconds: u64,
    /// A lightweight DELETE hides some of its rows.
    pub is_masked: bool,
    pub is_merged: bool,
    /// When the TTL of its first row ends, or 0. The server has computed that when it wrote the part, with the TTL of that time.
    pub first_expiry_seconds: u64,
}

/// While a part keeps these numbers, each of its rows keeps its offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct RowsId {
    pub(crate) min_block: u64,
    pub(crate) max_block: u64,
    pub(crate) rows: u64,
}

impl Part {
    /// The same part, with this text before the id of its partition.
    pub(crate) fn prefixed(&self, prefix: &str) -> Self {
        let mut part = self.clone();
        if !prefix.is_empty() {
            Arc::make_mut(&mut part.facts).partition.insert_str(0, prefix);
        }
        part
    }

    fn place(&self) -> (&str, u64) {
        (&self.partition, self.min_block)
    }

    pub(crate) fn rows_id(&self) -> RowsId {
        RowsId { min_block: self.min_block, max_block: self.max_block, rows: self.rows }
    }

    /// The block of its last mutation, which is the fifth field of its name, or else its first block.
    pub(crate) fn data_version(&self) -> u64 {
        self.name.split('_').nth(4).and_then(|it| it.parse().ok()).unwrap_or(self.min_block)
    }

    /// Whether it has blocks both below this one and from it on.
    pub(crate) fn spans(&self, block: u64) -> bool {
        self.min_block < block && block <= self.max_block
    }
}

/// The parts of one partition, added up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Partition {
    pub(crate) min_block: u64,
    /// One more than the highest block number.
    pub(crate) end: u64,
    /// How many block numbers the parts cover.
    blocks: u64,
    pub(crate) rows: u64,
    pub(crate) bytes: u64,
}

impl Parts {
    /// Takes in rows of `system.parts`, in any order, each with its `data_version`.
    pub fn add_all(&mut self, mut rows: Vec<(Part, u64)>) {
        rows.sort_by(|(one, _), (other, _)| one.place().cmp(&other.place()));
        self.list.reserve_exact(rows.len());
        for (part, data_version) in rows {
            self.add(part, data_version);
        }
        // A map that has grown key by key is half empty, and one that is built at once is full.
        for blocks in [&mut self.ends, &mut self.mutations] {
            *blocks = Ends::from_iter(std::mem::take(blocks));
        }
    }

    /// Takes in one such row. It moves all later parts of the list.
    pub fn add(&mut self, part: impl Into<Part>, data_version: u64) {
        let part: Part = part.into();
        let raise = |all: &mut Ends, id: &str, block: u64| match all.last_entry() {
            Some(mut last) if last.key() == id => *last.get_mut() = block.max(*last.get()),
            _ => {
                let highest = all.entry(id.to_owned()).or_default();
                *highest = block.max(*highest);
            }
        };
        if let Some(id) = patched_partition(&part.partition) {
            self.has_patches = true;
            let patches = self.patches.entry(id.to_owned()).or_default();
            *patches = patches.wrapping_add(part.checksum).wrapping_add(data_version);
            self.foreign_mutation = self.foreign_mutation.max(data_version + 1);
            return raise(&mut self.mutations, id, data_version);
        }
        if data_version != part.min_block {
            raise(&mut self.mutations, &part.partition, data_version);
        }
        raise(&mut self.ends, &part.partition, part.max_block + 1);
        // An empty part goes away at any time.
        if part.rows > 0 {
            let is_earlier = |it: &Part| it.place() <= part.place();
            let is_last = self.list.last().is_none_or(is_earlier);
            let at = if is_last { self.list.len() } else { self.list.partition_point(is_earlier) };
            self.list.insert(at, part);
        }
    }

    pub(crate) fn of(&self, id: &str) -> &[Part] {
        self.within(id, &(0..u64::MAX))
    }

    /// The parts of a partition that have any of these blocks.
    pub(crate) fn within(&self, id: &str, blocks: &Range<u64>) -> &[Part] {
        let first =
            self.list.partition_point(|it| (it.partition.as_str(), it.max_block) < (id, blocks.start));
        let end = self.list.partition_point(|it| (it.partition.as_str(), it.min_block) < (id, blocks.end));
        self.list.get(first..end).unwrap_or_default()
    }

    pub(crate) fn has_part_across(&self, id: &str, block: u64) -> bool {
        self.of(id).iter().any(|part| part.spans(block))
    }

    /// Whether a merge has joined blocks from both sides of one of these ends.
    pub(crate) fn has_part_across_any(&self, ends: &Ends) -> bool {
        ends.iter().any(|(id, end)| self.has_part_across(id, *end))
    }

    /// The blocks of each partition from these on.
    pub(crate) fn blocks_from(&self, starts: &Ends) -> BTreeMap<String, Range<u64>> {
        let ranges =
            self.ends.iter().map(|(id, end)| (id.clone(), starts.get(id).copied().unwrap_or(0)..*end));
        ranges.filter(|(_, range)| !range.is_empty()).collect()
    }

    /// The first block of a partition's newest parts, as far as they have at most so many bytes together.
    pub(crate) fn newest_within(&self, id: &str, mut bytes: u64) -> Option<u64> {
        let fitting = self.of(id).iter().rev().map_while(|part| {
            bytes = bytes.checked_sub(part.bytes)?;
            Some(part.min_block)
        });
        fitting.last()
    }

    /// Counts the rows of the parts that begin below this block.
    pub(crate) fn rows_below(&self, id: &str, end: u64) -> u64 {
        self.within(id, &(0..end)).iter().map(|part| part.rows).sum()
    }

    /// How many block numbers below this one are covered by a part.
    pub(crate) fn blocks_below(&self, id: &str, end: u64) -> u64 {
        self.within(id, &(0..end)).iter().map(|part| end.min(part.max_block + 1) - part.min_block).sum()
    }

    pub(crate) fn rows(&self) -> u64 {
        self.list.iter().map(|part| part.rows).sum()
    }

    pub(crate) fn partitions(&self) -> BTreeMap<&str, Partition> {
        let mut all = BTreeMap::new();
        for part in &self.list {
            let empty = Partition { min_block: part.min_block, end: 0, blocks: 0, rows: 0, bytes: 0 };
            let sum = all.entry(part.partition.as_str()).or_insert(empty);
            (sum.min_block, sum.end) = (sum.min_block.min(part.min_block), sum.end.max(part.max_block + 1));
            (sum.rows, sum.bytes) = (sum.rows + part.rows, sum.bytes + part.bytes);
            sum.blocks += (part.max_block + 1).saturating_sub(part.min_block);
        }
        all
    }

    /// For each partition, how many block numbers lie between its parts. A merge lowers that, and a dropped part raises it.
    pub(crate) fn gaps(&self) -> Vec<u64> {
        self.partitions().values().map(|it| it.end.saturating_sub(it.min_block + it.blocks)).collect()
    }

    /// This digest changes with the rows of the part. Unlike its name, it survives a mutation that does not touch them.
    pub(crate) fn digest_of(&self, part: &Part) -> Digest {
        let patches = self.patches.get(&part.partition).copied().unwrap_or(0);
        let start = Canonical::new("rebuild-part/v1").text(&part.partition);
        [part.min_block, part.max_block, part.checksum, patches]
            .into_iter()
            .fold(start, Canonical::number)
            .digest()
    }

    /// The same for all parts, or for those of one partition.
    pub(crate) fn digest(&self, only: Option<&str>) -> Digest {
        let parts = only.map_or(self.list.as_slice(), |id| self.of(id)).iter();
        parts
            .fold(Canonical::new("rebuild-contents/v1"), |all, part| all.bytes(self.digest_of(part).bytes()))
            .digest()
    }

    /// This digest changes with every insert, mutation and dropped partition, and with no merge. `counted` says that merges keep
    /// the row count.
    pub(crate) fn version(&self, counted: bool) -> Digest {
        let add = |all: Canonical, (id, it): (&str, Partition)| {
            let mutation = self.mutations.get(id).copied().unwrap_or(0);
            // Either shows a dropped first part. A merge with an empty part can lower the first block, and one after a DELETE the rows.
            let extent = if counted && mutation == 0 { it.rows } else { it.min_block };
            all.text(id).number(extent).number(it.end).number(mutation)
        };
        self.partitions().into_iter().fold(Canonical::new("rebuild-parts/v1"), add).digest()
    }
}
