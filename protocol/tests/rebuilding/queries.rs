//! What one server answers to the queries of a rebuild. An error is the server's code.

use super::clients::running_replica;
use super::copies::{Sample, samples};
use super::servers::{in_its_source, number_of};
use super::table::{Part, Replica, Tables, covers, hash, partition_of};
use super::task::{TWO_SHARDS, Task, shard_of_server};
use crate::support::build::OLD;
use crate::support::world::Inner;
use publication_protocol::driver::rebuild::port::{Comparison, Question, Reading, Tally};
use publication_protocol::rebuild::chunks::chunk::{Across, Chunk, Ranges};
use publication_protocol::rebuild::comparison::criteria::LAST_HOUR;
use publication_protocol::rebuild::comparison::division::Keys;
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::method::history::Loss;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::server_error::{
    ALL_CONNECTION_TRIES_FAILED, QUERY_CACHE_USED_WITH_NONDETERMINISTIC_FUNCTIONS,
};

pub struct Queries<'a> {
    pub world: &'a Inner,
    pub tables: &'a Tables,
    pub task: Task,
    pub method: &'a Method,
    pub at: usize,
}

impl Queries<'_> {
    /// Each row has a reading of its own.
    pub fn sums(&self, query: &Comparison) -> Result<Vec<Reading>, u32> {
        let Comparison::Parts { of_candidate, names, offsets, .. } = query else {
            panic!("two plain tables need no {query:?}")
        };
        let Method { mapping, old_partition, .. } = self.method;
        let table = if *of_candidate { &mapping.new } else { &mapping.old };
        let mut all = Vec::new();
        for part in self.replica(self.at, &table.name)?.parts.iter().filter(|it| names.contains(&it.name())) {
            let rows =
                offsets.as_ref().map_or(&part.rows[..], |it| &part.rows[it.start as usize..it.end as usize]);
            all.push(Reading { part: part.name(), stored: rows.len() as u64, ..Reading::default() });
            all.extend(rows.iter().map(|(id, _)| Reading {
                part: part.name(),
                partition: old_partition.iter().map(|_| partition_of(OLD, *id).to_string()).collect(),
                hour: LAST_HOUR,
                rows: 1,
                hash: if *of_candidate { self.landed_hash(*id) } else { hash(id) },
                ..Reading::default()
            }));
        }
        Ok(all)
    }

    pub fn answer(&self, question: &Question) -> Result<Vec<Tally>, u32> {
        let mapping = &self.method.mapping;
        let (old, new) =
            (self.replica(self.at, &mapping.old.name)?, self.replica(self.at, &mapping.new.name)?);
        let stored = |chunk: &Chunk| old.ids_of(&in_its_source(self.method, chunk));
        let given =
            |chunk: &Chunk| checksum(stored(chunk).iter().filter(|id| self.task.keeps(**id)).map(hash));
        let landed = |ranges: &Ranges| checksum(new.ids(Some(ranges)).iter().map(|id| self.landed_hash(*id)));
        let for_the_ledger = |sum: Tally| Tally { partition: LAST_HOUR.to_string(), ..sum };
        Ok(match question {
            Question::Source(chunk) => vec![given(chunk)],
            Question::Landed(ranges) => vec![landed(ranges)],
            Question::Fed { chunk, .. } => {
                vec![for_the_ledger(checksum(stored(chunk).iter().map(hash))), given(chunk)]
            }
            Question::Results { ranges, .. } => vec![for_the_ledger(landed(ranges)), landed(ranges)],
            Question::Lost { ranges, keys, across, .. } => self.lost(ranges, keys, across.as_ref())?,
            Question::Undeleted(deletion) => vec![Tally::default(); new.deleted_by(deletion).len().min(1)],
            Question::Call(function) if function == "now" => {
                return Err(QUERY_CACHE_USED_WITH_NONDETERMINISTIC_FUNCTIONS);
            }
            Question::Shards => self.one_of_each_shard().map(|_| Vec::new())?,
            Question::Shared(_) => {
                let kinds = |it: Sample| {
                    let tally = |kind: &str, rows| Tally { partition: kind.into(), rows, hash: it.shard_num };
                    [tally("mirrored", it.mirrored), tally("own", it.own)]
                };
                samples(self)?.into_iter().flat_map(kinds).collect()
            }
            Question::OwnZone => vec![Tally { partition: "UTC".into(), ..Tally::default() }],
            Question::Trial(_)
            | Question::Call(_)
            | Question::Expired { .. }
            | Question::Losses { .. }
            | Question::Partitions { .. } => Vec::new(),
            _ => panic!("two plain tables need no {question:?}"),
        })
    }

    /// Each row is a key of its own.
    fn lost(&self, ranges: &Ranges, keys: &Keys, across: Option<&Across>) -> Result<Vec<Tally>, u32> {
        let mapping = &self.method.mapping;
        let (mut settled, mut recomputed) = (Vec::new(), Vec::new());
        for at in if across.is_some() { self.one_of_each_shard()? } else { vec![self.at] } {
            let end = |id: &String| match across {
                Some(across) => across.ends[&(shard_of_server(at) as u64 + 1)].get(id).copied(),
                None => ranges.get(id).map(|it| it.end),
            };
            let is_asked = |part: &&Part| {
                let is_new = at == self.at && covers(ranges, part.partition, part.blocks.1);
                Some(part.blocks.1) < end(&part.partition.to_string()) && (is_new || keys.is_share())
            };
            settled.extend(self.replica(at, &mapping.old.name)?.parts.iter().filter(is_asked));
            recomputed.extend(self.replica(at, &mapping.new.name)?.ids(None));
        }
        settled.retain(|part| part.rows.iter().any(|(id, _)| !recomputed.contains(id)));
        let cause = Loss::ALL.iter().position(|it| *it == Loss::Missing).unwrap() as u64;
        Ok(settled
            .iter()
            .map(|it| Tally { partition: it.partition.to_string(), rows: 1, hash: cause })
            .collect())
    }

    fn replica(&self, at: usize, name: &TableName) -> Result<&Replica, u32> {
        Ok(self.tables.replica(number_of(self.world, at, name)?, at))
    }

    fn one_of_each_shard(&self) -> Result<Vec<usize>, u32> {
        let server = |shard: usize| {
            let own = (shard == shard_of_server(self.at)).then_some(self.at);
            own.or(running_replica(self.world, shard, self.world.now.boot_ms))
                .ok_or(ALL_CONNECTION_TRIES_FAILED)
        };
        (0..TWO_SHARDS.len()).map(server).collect()
    }

    fn landed_hash(&self, id: u64) -> u64 {
        let is_misplaced = self.task.shard_of_row(id) != shard_of_server(self.at);
        if is_misplaced && self.method.destination.crosses_shards() { 0 } else { hash(&id) }
    }
}

fn checksum(hashes: impl Iterator<Item = u64>) -> Tally {
    hashes.fold(Tally::default(), |sum, it| Tally {
        rows: sum.rows + 1,
        hash: sum.hash.wrapping_add(it),
        ..sum
    })
}
