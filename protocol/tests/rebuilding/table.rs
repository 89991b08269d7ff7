//! ReplicatedMergeTree tables: block numbers in Keeper, and replicas that follow a log at their own pace.
//! A plain MergeTree table is one of which a single replica is used.

use super::task::{SOURCE, Task, shard_of_server};
use crate::support::build::{NEW, OLD};
use publication_protocol::driver::rebuild::port::Deletion;
use publication_protocol::observation::mutation::Mutation;
use publication_protocol::rebuild::chunks::chunk::{Chunk, Ranges};
use publication_protocol::sql::marks::Mark;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};

/// A shard has at most so many. Servers are counted from 0, shard by shard.
pub const REPLICAS: usize = 2;
pub const PARTITIONS: usize = 2;
/// These rows keep another table's block number, as those of an attached part do.
pub const ATTACHED: [u64; 4] = [14, 17, 20, 23];
/// So does a row that replaces another. Its id is higher by this much.
pub const CORRECTED: u64 = 1_000_000;

/// The target has another partition key than the other tables.
pub fn partition_of(table: u64, id: u64) -> usize {
    (if table == OLD { id } else { id / 2 }) as usize % PARTITIONS
}

pub fn hash(value: &impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

#[derive(Debug, Clone)]
pub struct Part {
    pub partition: usize,
    pub blocks: (u64, u64),
    pub mutation: u64,
    /// The id and the block number of each row.
    pub rows: Vec<(u64, u64)>,
}

impl Part {
    pub fn name(&self) -> String {
        format!("{}_{}_{}_{}", self.partition, self.blocks.0, self.blocks.1, self.mutation)
    }
}

#[derive(Debug, Clone)]
enum Entry {
    Get(Part),
    Drop(Part),
    /// Without `numbered`, all rows get the first block's number.
    Merge {
        partition: usize,
        blocks: (u64, u64),
        numbered: bool,
    },
    Delete {
        listed: Mutation,
        versions: [u64; PARTITIONS],
        ids: BTreeSet<u64>,
    },
}

#[derive(Debug, Clone, Default)]
pub struct Replica {
    pub parts: Vec<Part>,
    pub settings: BTreeMap<Mark, String>,
    pub finished: Vec<Mutation>,
    queue: Vec<Entry>,
}

impl Replica {
    pub fn has(&self, mark: Mark) -> bool {
        self.settings.get(&mark).is_some_and(|value| value == mark.value())
    }

    pub fn is_mutating(&self) -> bool {
        self.queue.iter().any(|entry| matches!(entry, Entry::Delete { .. }))
    }

    /// The names of the parts that its queued merges will write.
    pub fn merges(&self) -> impl Iterator<Item = String> {
        self.queue.iter().filter_map(|entry| match entry {
            Entry::Merge { partition, blocks: (first, last), .. } => {
                Some(format!("{partition}_{first}_{last}"))
            }
            _ => None,
        })
    }

    /// Sorted. All rows if there are no ranges.
    pub fn ids(&self, ranges: Option<&Ranges>) -> Vec<u64> {
        let mut ids = Vec::new();
        for part in &self.parts {
            let rows = part
                .rows
                .iter()
                .filter(|row| ranges.is_none_or(|it| covers(it, part.partition, row.1.max(part.blocks.0))));
            ids.extend(rows.map(|row| row.0));
        }
        ids.sort_unstable();
        ids
    }

    pub fn ids_of(&self, chunk: &Chunk) -> Vec<u64> {
        let mut parts = self.parts.clone();
        if let Some(slice) = &chunk.slice {
            parts.retain(|part| part.blocks == (slice.part.min_block, slice.part.max_block));
            for part in &mut parts {
                part.rows =
                    slice.offsets.clone().filter_map(|at| part.rows.get(at as usize).copied()).collect();
            }
        }
        Self { parts, ..Self::default() }.ids(Some(&chunk.ranges))
    }

    /// A condition is like `(id = 1) OR (id = 2)`.
    pub fn deleted_by(&self, deletion: &Deletion) -> Vec<u64> {
        let mut ids = self.ids(None);
        ids.retain(|id| {
            deletion.partitions.contains(&partition_of(OLD, *id).to_string())
                || deletion.condition.as_ref().is_some_and(|it| it.contains(&format!("(id = {id})")))
        });
        [ids, self.ids(Some(&deletion.blocks))].concat()
    }

    /// False if its queue is empty.
    pub fn work(&mut self) -> bool {
        let next = (!self.queue.is_empty()).then(|| self.queue.remove(0));
        next.map(|entry| self.apply(entry)).is_some()
    }

    /// SYSTEM SYNC REPLICA … LIGHTWEIGHT does not wait for merges and mutations.
    pub fn sync(&mut self) {
        let fetches: Vec<Entry> =
            self.queue.extract_if(.., |entry| matches!(entry, Entry::Get(_) | Entry::Drop(_))).collect();
        fetches.into_iter().for_each(|entry| self.apply(entry));
    }

    fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Get(part) => self.parts.push(part),
            Entry::Drop(Part { partition, blocks, .. }) => {
                self.parts
                    .retain(|it| it.partition != partition || !(blocks.0..=blocks.1).contains(&it.blocks.0));
            }
            Entry::Merge { partition, blocks, numbered } => {
                let mut merged = Part { partition, blocks, mutation: 0, rows: Vec::new() };
                let is_source =
                    |it: &mut Part| it.partition == partition && (blocks.0..=blocks.1).contains(&it.blocks.0);
                for source in self.parts.extract_if(.., is_source) {
                    merged.mutation = merged.mutation.max(source.mutation);
                    merged.rows.extend(
                        source.rows.iter().map(|row| (row.0, if numbered { row.1 } else { blocks.0 })),
                    );
                }
                // Another order than that of the sources, so that offsets change.
                merged.rows.reverse();
                self.parts.push(merged);
            }
            Entry::Delete { listed, versions, ids } => {
                self.finished.push(listed);
                for part in self.parts.iter_mut().filter(|it| it.blocks.1 < versions[it.partition]) {
                    part.mutation = versions[part.partition];
                    part.rows.retain(|row| !ids.contains(&row.0));
                }
            }
        }
        self.parts.retain(|part| !part.rows.is_empty());
    }
}

pub fn covers(ranges: &Ranges, partition: usize, block: u64) -> bool {
    ranges.get(&partition.to_string()).is_some_and(|blocks| blocks.contains(&block))
}

#[derive(Debug, Clone, Default)]
pub struct Table {
    pub replicas: [Replica; REPLICAS],
    /// A replica that is never behind.
    pub committed: Replica,
    /// Partition and block.
    pub uncommitted: BTreeSet<(usize, u64)>,
    /// The end of its CREATE statement.
    pub comment: &'static str,
    /// What follows its columns.
    pub index: &'static str,
    /// All its partitions draw their block numbers from one counter, and an insert draws only as it commits.
    pub is_plain: bool,
    pub merges_are_stopped: bool,
    next_block: [u64; PARTITIONS],
}

impl Table {
    fn log(&mut self, entry: &Entry) {
        self.committed.apply(entry.clone());
        self.replicas.iter_mut().for_each(|replica| replica.queue.push(entry.clone()));
    }

    fn draw(&mut self, partition: usize) -> u64 {
        if self.is_plain {
            self.next_block[0] += 1;
            return self.next_block[0];
        }
        self.next_block[partition] += 1;
        self.next_block[partition] - 1
    }

    pub fn allocate(&mut self, partition: usize) -> u64 {
        let block = self.draw(partition);
        self.uncommitted.insert((partition, block));
        block
    }

    /// The replica that has written the part shows it at once. Only a client attaches parts.
    pub fn commit(&mut self, at: usize, (partition, block): (usize, u64), ids: &[u64], by_client: bool) {
        let is_attached = |id: &u64| by_client && (ATTACHED.contains(id) || *id >= CORRECTED);
        let rows = ids.iter().map(|id| (*id, if is_attached(id) { 0 } else { block })).collect();
        let part = Part { partition, blocks: (block, block), mutation: 0, rows };
        self.uncommitted.remove(&(partition, block));
        self.log(&Entry::Get(part.clone()));
        self.replicas[at % REPLICAS].queue.pop();
        self.replicas[at % REPLICAS].parts.push(part);
    }

    /// Merges the last two parts, unless an insert holds a block between them.
    pub fn merge(&mut self, at: usize, partition: usize) {
        let own = self.committed.parts.iter().filter(|part| part.partition == partition);
        let all: BTreeSet<(u64, u64)> = own.map(|part| part.blocks).collect();
        let Some((first, last)) = all.iter().nth_back(1).zip(all.last()) else { return };
        if !self.merges_are_stopped
            && !self.replicas[at % REPLICAS].has(Mark::Hold)
            && self.uncommitted.range((partition, first.0)..(partition, last.1)).next().is_none()
        {
            let numbered = self.replicas[at % REPLICAS].has(Mark::Numbering);
            self.log(&Entry::Merge { partition, blocks: (first.0, last.1), numbered });
        }
    }

    /// Gives a partition those of these parts that belong in it, in place of its own. The statement waits for its own replica.
    pub fn replace(&mut self, at: usize, partition: usize, parts: &[Part]) {
        let blocks = (0, self.draw(partition));
        self.log(&Entry::Drop(Part { partition, blocks, mutation: 0, rows: Vec::new() }));
        let mut parts = Vec::from_iter(parts.iter().filter(|part| part.partition == partition));
        parts.sort_by_key(|part| part.blocks);
        for part in parts {
            let block = self.draw(partition);
            self.log(&Entry::Get(Part { blocks: (block, block), mutation: 0, ..part.clone() }));
        }
        while self.replicas[at % REPLICAS].work() {}
    }

    /// Drops the part that has this row, and gives the ids of all its rows.
    pub fn drop_part(&mut self, id: u64) -> Vec<u64> {
        let part =
            self.committed.parts.iter().find(|it| it.rows.iter().any(|row| row.0 == id)).unwrap().clone();
        self.log(&Entry::Drop(part.clone()));
        if self.is_plain {
            // It has no queue in which the statement could wait.
            self.replicas.iter_mut().for_each(|replica| while replica.work() {});
        }
        part.rows.iter().map(|row| row.0).collect()
    }

    pub fn delete(&mut self, condition: &str, ids: BTreeSet<u64>) {
        let (versions, blocks) = if self.is_plain {
            let version = self.draw(0);
            ([version; PARTITIONS], [(String::new(), version)].into())
        } else {
            let versions = std::array::from_fn(|partition| self.draw(partition));
            (versions, (0..PARTITIONS).map(|at| (at.to_string(), versions[at])).collect())
        };
        let listed = Mutation { command: format!("DELETE WHERE {condition}"), blocks, ..Mutation::default() };
        self.log(&Entry::Delete { listed, versions, ids });
    }
}

#[derive(Debug, Default)]
pub struct Tables {
    task: Task,
    /// By the number in the world and the shard, or the server if the table is plain.
    all: BTreeMap<(u64, usize), Table>,
}

impl Tables {
    pub const NUMBERS: [u64; 3] = [OLD, NEW, SOURCE];

    pub fn new(task: Task) -> Self {
        let table = |number: u64| Table { is_plain: task.is_plain(number), ..Table::default() };
        let on = |at: usize| Self::NUMBERS.map(|number| (Self::key(task, number, at), table(number)));
        Self { task, all: (0..task.servers()).flat_map(on).collect() }
    }

    fn key(task: Task, number: u64, at: usize) -> (u64, usize) {
        (number, if task.is_plain(number) { at } else { shard_of_server(at) })
    }

    /// The table of which this server has a replica.
    pub fn on(&mut self, number: u64, at: usize) -> &mut Table {
        self.all.get_mut(&Self::key(self.task, number, at)).unwrap()
    }

    pub fn get(&self, number: u64, at: usize) -> &Table {
        &self.all[&Self::key(self.task, number, at)]
    }

    pub fn replica(&self, number: u64, at: usize) -> &Replica {
        &self.get(number, at).replicas[at % REPLICAS]
    }

    pub fn replica_mut(&mut self, number: u64, at: usize) -> &mut Replica {
        &mut self.on(number, at).replicas[at % REPLICAS]
    }

    pub fn replicas(&mut self) -> impl Iterator<Item = &mut Replica> {
        self.all.values_mut().flat_map(|table| &mut table.replicas)
    }

    /// The committed rows of all shards.
    pub fn ids(&self, number: u64) -> BTreeSet<u64> {
        self.all
            .range((number, 0)..(number + 1, 0))
            .flat_map(|(_, table)| table.committed.ids(None))
            .collect()
    }
}
