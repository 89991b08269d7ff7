//! What one server answers to the queries of a rebuild. An error is the server's code.

use super::clients::running_replica;
use super::copies::{overlaps, share_a_row};
use super::port::Ports;
use super::servers::{in_its_source, number_of};
use super::table::{Part, Replica, Tables, covers, hash, partition_of};
use super::task::{TWO_SHARDS, Task, shard_of_server};
use crate::support::build::OLD;
use crate::support::world::Inner;
use publication_protocol::driver::rebuild::port::{
    Checksum, ChecksumOf, Comparison, CountOf, DifferingKeys, ExpiredRows, HourlySum, Losses, Outlook,
    Queries, Reading, Sought, Successor, TextOf,
};
use publication_protocol::observation::parts::Ends;
use publication_protocol::observation::rebuild::Both;
use publication_protocol::rebuild::chunks::chunk::{Across, ByShard, Chunk, Ranges};
use publication_protocol::rebuild::comparison::criteria::LAST_HOUR;
use publication_protocol::rebuild::comparison::division::{Border, Keys};
use publication_protocol::rebuild::comparison::identity::Scan;
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::method::copies::Copies;
use publication_protocol::rebuild::method::history::Difference;
use publication_protocol::rebuild::variants::replicate::shared::{Overlap, Probe};
use publication_protocol::record::rebuild::Sum;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::identity::ServerUuid;
use publication_protocol::types::server_error::{
    ALL_CONNECTION_TRIES_FAILED, QUERY_CACHE_USED_WITH_NONDETERMINISTIC_FUNCTIONS, QueryError,
};
use std::collections::{BTreeMap, BTreeSet};

pub struct Answering<'a> {
    pub world: &'a Inner,
    pub tables: &'a Tables,
    pub task: Task,
    pub method: &'a Method,
    pub at: usize,
}

impl Answering<'_> {
    /// Each row has a reading of its own.
    fn sums(&self, query: &Comparison) -> Result<Vec<Reading>, u32> {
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

    fn checksum(&self, of: &ChecksumOf) -> Result<Checksum, u32> {
        let Both { old, new } = self.both()?;
        let stored = |chunk: &Chunk| old.ids_of(&in_its_source(self.method, chunk));
        let given = |chunk: &Chunk| sum(stored(chunk).iter().filter(|id| self.task.keeps(**id)).map(hash));
        let landed = |ranges: &Ranges| sum(new.ids(Some(ranges)).iter().map(|id| self.landed_hash(*id)));
        let (total, for_the_ledger) = match of {
            ChecksumOf::Source(chunk) => (given(chunk), None),
            ChecksumOf::Landed(ranges) => (landed(ranges), None),
            ChecksumOf::Fed { chunk, .. } => (given(chunk), Some(sum(stored(chunk).iter().map(hash)))),
            ChecksumOf::Results { ranges, .. } => (landed(ranges), Some(landed(ranges))),
            ChecksumOf::Shards => self.one_of_each_shard().map(|_| (Sum::default(), None))?,
            _ => panic!("two plain tables need no {of:?}"),
        };
        let hours = for_the_ledger.map(|sum| HourlySum { part: String::new(), hour: LAST_HOUR, sum });
        Ok(Checksum { total, hours: Vec::from_iter(hours), ..Checksum::default() })
    }

    fn finds(&self, sought: &Sought) -> Result<bool, u32> {
        match sought {
            Sought::Undeleted(deletion) => Ok(!self.both()?.new.deleted_by(deletion).is_empty()),
            Sought::Call(function) if function == "now" => {
                Err(QUERY_CACHE_USED_WITH_NONDETERMINISTIC_FUNCTIONS)
            }
            Sought::Scan { scan: Scan::Shared { .. }, ranges, keys, .. } => {
                share_a_row(self, &self.both()?.old.ids(Some(ranges)), keys)
            }
            Sought::Trial(_) | Sought::Call(_) => Ok(false),
            _ => panic!("two plain tables need no {sought:?}"),
        }
    }

    fn both(&self) -> Result<Both<&Replica>, u32> {
        let mapping = &self.method.mapping;
        Ok(Both {
            old: self.replica(self.at, &mapping.old.name)?,
            new: self.replica(self.at, &mapping.new.name)?,
        })
    }

    /// Each row is a key of its own.
    fn lost(&self, ranges: &Ranges, keys: &Keys, across: Option<&Across>) -> Result<Vec<DifferingKeys>, u32> {
        if self
            .method
            .recomputation()
            .is_some_and(|views| !views.history.refused.contains(&Difference::Missing))
        {
            return Ok(Vec::new());
        }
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
        Ok(settled
            .iter()
            .map(|it| DifferingKeys {
                partition: it.partition.to_string(),
                difference: Difference::Missing,
                count: 1,
            })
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

fn sum(hashes: impl Iterator<Item = u64>) -> Sum {
    hashes.fold(Sum::default(), |sum, it| Sum { rows: sum.rows + 1, hash: sum.hash.wrapping_add(it) })
}

#[derive(Clone, Copy)]
pub struct Query<'a> {
    pub ports: &'a Ports,
    pub method: &'a Method,
    pub server: &'a ServerUuid,
}

type Answer<T> = Result<T, QueryError>;

impl Query<'_> {
    async fn run<T>(self, ask: impl FnOnce(Answering<'_>) -> Result<T, u32> + Send) -> Answer<T> {
        let (task, method) = (self.ports.task, self.method);
        let answer = self.ports.on(self.server, |world, servers, at| {
            ask(Answering { world, tables: &servers.tables, task, method, at })
        });
        answer.await.ok_or(QueryError::NoAnswer)?.map_err(QueryError::Code)
    }

    /// The query fails unless the server has both tables.
    async fn of_both<T>(self, ask: impl FnOnce(Answering<'_>) -> Result<T, u32> + Send) -> Answer<T> {
        self.run(|it| it.both().map(drop).and_then(|()| ask(it))).await
    }
}

impl Queries for Query<'_> {
    async fn checksum(self, of: ChecksumOf) -> Answer<Checksum> {
        self.run(|it| it.checksum(&of)).await
    }

    async fn compare(self, query: Comparison) -> Answer<Vec<Reading>> {
        self.run(|it| it.sums(&query)).await
    }

    async fn finds(self, sought: Sought) -> Answer<bool> {
        self.of_both(|it| it.finds(&sought)).await
    }

    async fn text(self, of: TextOf) -> Answer<Option<String>> {
        if let TextOf::Formatted(query) = of {
            return Ok(Some(query));
        }
        assert_eq!(of, TextOf::OwnZone);
        self.of_both(|_| Ok(Some("UTC".into()))).await
    }

    async fn expired(self, _: u64) -> Answer<Vec<ExpiredRows>> {
        self.of_both(|_| Ok(Vec::new())).await
    }

    async fn differing_keys(
        self,
        ranges: Ranges,
        keys: Keys,
        _: u64,
        across: Option<Across>,
    ) -> Answer<Vec<DifferingKeys>> {
        self.of_both(|it| it.lost(&ranges, &keys, across.as_ref())).await
    }

    async fn outlook(self, _: u64) -> Answer<Outlook> {
        let partitions =
            |table: &Replica| BTreeSet::from_iter(table.parts.iter().map(|it| it.partition)).len() as u64;
        self.run(|it| {
            Ok(Outlook { partitions: partitions(it.both()?.old), id_bytes: 1, kept_per_mille: 1_000 })
        })
        .await
    }

    async fn losses(self, _: u64, _: u64) -> Answer<Losses> {
        self.of_both(|_| Ok(Losses::default())).await
    }

    async fn newest_rows(self, _: &Copies) -> Answer<BTreeMap<u64, Sum>> {
        panic!("the rows of these copies do not replace each other")
    }

    async fn overlaps(self, _: &Probe) -> Answer<BTreeMap<u64, Overlap>> {
        self.of_both(|it| overlaps(&it)).await
    }

    async fn source_by_column(self, chunk: Chunk) -> Answer<BTreeMap<String, u64>> {
        panic!("{chunk:?} has been copied wrongly")
    }

    async fn landed_by_column(self, ranges: Ranges) -> Answer<BTreeMap<String, u64>> {
        panic!("{ranges:?} have been copied wrongly")
    }

    async fn count(self, of: CountOf) -> Answer<u64> {
        panic!("two plain tables need no {of:?}")
    }

    async fn outlived(self, _: u64) -> Answer<BTreeSet<String>> {
        panic!("no row is old enough for the TTL")
    }

    async fn borders(self, elements: &[String], _: Option<BTreeSet<String>>, _: u64) -> Answer<Vec<Border>> {
        panic!("no table is so large that {elements:?} must be divided")
    }

    async fn waiting(self, _: ByShard) -> Answer<Ends> {
        panic!("the rows of two plain tables move in any order")
    }

    async fn successors(self, of: &BTreeSet<String>, _: u64) -> Answer<Vec<Successor>> {
        panic!("{of:?} are not on a cold volume")
    }
}
