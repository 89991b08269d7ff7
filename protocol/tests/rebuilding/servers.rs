//! What the statements of a rebuild do on the servers. The world knows which table has which name.

use super::clients::{Clients, running_replica};
use super::table::{Tables, covers, hash};
use super::task::{Task, shard_of_server};
use super::workload::Admission;
use crate::support::build::OLD;
use crate::support::world::Inner;
use publication_protocol::authority::local::LocalOutcome;
use publication_protocol::driver::rebuild::port::{Change, Order, Statement};
use publication_protocol::rebuild::chunks::chunk::Chunk;
use publication_protocol::rebuild::method::Method;
use publication_protocol::sql::marks::Mark;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::server_error::{
    ALL_CONNECTION_TRIES_FAILED, TIMEOUT_EXCEEDED, TOO_MANY_PARTS, UNKNOWN_TABLE,
};
use std::collections::{BTreeMap, BTreeSet};

/// An INSERT … SELECT that has read its rows, and commits one part at a time.
#[derive(Debug)]
pub struct Copy {
    at: usize,
    parts: BTreeMap<Place, Vec<u64>>,
    /// It has ended on one server, and the others still store what they have got.
    pub has_failed: bool,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    partition: usize,
    at: usize,
    table: u64,
}

impl Copy {
    pub fn runs_on(&self, at: usize) -> bool {
        (self.at == at && !self.has_failed) || self.parts.keys().any(|place| place.at == at)
    }

    /// It is false if nothing of the copy is left.
    fn end_on(&mut self, at: usize) -> bool {
        self.has_failed |= self.runs_on(at);
        self.parts.retain(|place, _| place.at != at);
        !(self.has_failed && self.parts.is_empty())
    }
}

#[derive(Debug, Default)]
pub struct Servers {
    pub tables: Tables,
    pub clients: Clients,
    pub workloads: Vec<Admission>,
    /// By query id.
    pub copies: BTreeMap<String, Copy>,
    /// With the time at which each arrives, and where.
    pub late: Vec<(u64, usize, Order)>,
    /// A DELETE for the candidate has arrived after its deadline and the EXCHANGE, and left the old table an empty mutation.
    pub has_stray_mutation: bool,
    /// The UUID of the table that a conversion has created.
    pub created_uuid: Option<String>,
    pub violation: Option<String>,
    pub reached: BTreeSet<&'static str>,
    task: Task,
}

impl Servers {
    pub fn new(task: Task) -> Self {
        let workloads = vec![Admission::new(); task.servers()];
        Self { task, workloads, tables: Tables::new(task), clients: Clients::new(task), ..Self::default() }
    }

    pub fn crash(&mut self, at: usize) {
        self.copies.retain(|_, copy| copy.end_on(at));
        self.clients.crash(&mut self.tables, at);
    }

    /// A statement finds its tables by name when it arrives. A copy goes on in [`Self::copy_on`].
    pub fn execute(&mut self, world: &mut Inner, at: usize, order: &Order) -> LocalOutcome {
        self.try_to_execute(world, at, order).map_or_else(LocalOutcome::Failed, |()| LocalOutcome::Done)
    }

    fn try_to_execute(&mut self, world: &mut Inner, at: usize, order: &Order) -> Result<(), u32> {
        let in_time = |until_seconds: &u64| world.now.wall_ms / 1_000 <= *until_seconds;
        match &order.statement {
            Statement::Set { table, mark, value } => {
                let settings = &mut self.tables.replica_mut(number_of(world, at, table)?, at).settings;
                settings.insert(*mark, value.clone());
            }
            Statement::Reset { table, marks } => {
                let settings = &mut self.tables.replica_mut(number_of(world, at, table)?, at).settings;
                settings.retain(|mark, _| !marks.contains(mark));
            }
            Statement::Rows { change: Change::Copy { .. }, until_seconds, .. } if !in_time(until_seconds) => {
                return Err(TIMEOUT_EXCEEDED);
            }
            Statement::Rows { method, change: Change::Copy { chunk, .. }, .. } => {
                let copy = self.begin_copy(world, at, method, &in_its_source(method, chunk))?;
                self.copies.insert(order.query_id.clone(), copy);
            }
            Statement::Rows {
                method,
                change: Change::Delete(deletion) | Change::Mask(deletion),
                until_seconds,
            } => {
                let number = number_of(world, at, &method.mapping.new.name)?;
                self.has_stray_mutation |= number == OLD && !in_time(until_seconds);
                let table = self.tables.on(number, at);
                let ids = table.committed.deleted_by(deletion).into_iter().filter(|_| in_time(until_seconds));
                table.delete("0", ids.collect());
                self.reached.insert(if deletion.condition.is_some() {
                    "repeated delete"
                } else {
                    "copied again"
                });
            }
            Statement::Flush(_) => {
                self.reached.extend(self.clients.queued.iter().any(|it| it.at == at).then_some("flushed"));
                self.clients.send_queued(world, &mut self.tables, at, u64::MAX)?;
            }
            Statement::Workload(definition) => self.workloads[at].define(definition),
            Statement::ModifyQuery { query, .. } => drop(self.clients.queries.insert(at, query.clone())),
            Statement::Create(_)
            | Statement::Drop(_)
            | Statement::Link { .. }
            | Statement::Exchange(..)
            | Statement::Rename { .. } => {
                assert_eq!(self.task, Task::Conversion, "the author owns the candidate, and the view has TO");
                self.convert(world, at, &order.statement)?;
            }
            Statement::Fill { .. } => panic!("a rebuild computes no rollup"),
            Statement::Move { .. } => panic!("the servers have one disk"),
            Statement::Merge(_) => panic!("no table has enough parts for a rest"),
            Statement::Kill(query_id) => self.copies.retain(|id, copy| id != query_id || copy.end_on(at)),
        }
        Ok(())
    }

    fn begin_copy(&mut self, world: &Inner, at: usize, method: &Method, chunk: &Chunk) -> Result<Copy, u32> {
        self.reached.extend(chunk.slice.as_ref().map(|_| "sliced"));
        let (from, ranges) = (number_of(world, at, &method.mapping.old.name)?, &chunk.ranges);
        let candidate_on = |to: usize| {
            let table = number_of(world, to, &method.mapping.new.name)?;
            if self.tables.replica(table, to).has(Mark::Pause) { Err(TOO_MANY_PARTS) } else { Ok(table) }
        };
        candidate_on(at)?;
        let ids = self.tables.replica(from, at).ids_of(chunk);
        let mut parts: BTreeMap<Place, Vec<u64>> = BTreeMap::new();
        for &id in ids.iter().filter(|id| self.task.keeps(**id)) {
            let to = match self.task.shard_of_row(id) {
                shard if shard == shard_of_server(at) || method.destination.sharding().is_none() => at,
                shard => running_replica(world, shard, hash(&ids)).ok_or(ALL_CONNECTION_TRIES_FAILED)?,
            };
            let table = candidate_on(to)?;
            parts
                .entry(Place { partition: self.task.partition_of(table, id), at: to, table })
                .or_default()
                .push(id);
        }
        if self
            .tables
            .on(from, at)
            .uncommitted
            .iter()
            .any(|(partition, block)| covers(ranges, *partition, *block))
        {
            self.violation = Some(format!("{ranges:?} has an uncommitted block"));
        }
        Ok(Copy { at, parts, has_failed: false })
    }

    /// Commits one more part. False once the copy has ended.
    pub fn copy_on(&mut self, query_id: &str) -> bool {
        let Some(copy) = self.copies.get_mut(query_id) else { return false };
        let Some((Place { partition, at, table }, ids)) = copy.parts.pop_first() else {
            return self.copies.remove(query_id).is_none();
        };
        let table = self.tables.on(table, at);
        if let Some(id) = table.committed.ids(None).iter().find(|id| ids.contains(id)) {
            self.violation = Some(format!("row {id} was copied twice"));
        }
        let block = table.allocate(partition);
        table.commit(at, (partition, block), &ids, false);
        true
    }
}

pub fn number_of(world: &Inner, at: usize, name: &TableName) -> Result<u64, u32> {
    world.replicas[at].tables.get(&name.table).copied().ok_or(UNKNOWN_TABLE)
}

/// A backfill puts the number of the view before the id of each partition.
pub fn in_its_source(method: &Method, chunk: &Chunk) -> Chunk {
    let prefix = method.feed().map_or("", |feed| &feed.prefix);
    let own =
        chunk.ranges.iter().filter_map(|(id, it)| Some((id.strip_prefix(prefix)?.to_owned(), it.clone())));
    Chunk { ranges: own.collect(), ..chunk.clone() }
}
