//! What runs on the servers: inserts of clients, and the statements of a rebuild. The world knows which table has which name.

use super::table::{PARTITIONS, Replica, Table, covers};
use crate::support::build::{NEW, OLD, TARGET};
use crate::support::world::Inner;
use publication_protocol::authority::local::LocalOutcome;
use publication_protocol::unstable::rebuild::{
    Change, Comparison, Deletion, LAST_HOUR, Mark, Method, Order, Question, Reading, Statement, Tally,
};
use publication_protocol::unstable::server_error::QueryError;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};

/// A materialized view passes its rows to the target.
pub const FEEDER: (&str, u64) = ("feed", 3);

/// The two tables have other partition keys.
pub fn partition_of(table: u64, id: u64) -> usize {
    (if table == OLD { id } else { id / 2 }) as usize % PARTITIONS
}

/// It finds its table, checks the pause, takes a block number and commits. Anything may happen in between.
#[derive(Debug)]
pub struct Insert {
    pub id: u64,
    pub at: usize,
    pub into: &'static str,
    table: u64,
    is_checked: bool,
    block: Option<u64>,
    /// It does not go on before this time.
    due_ms: u64,
}

/// An INSERT … SELECT that has read its rows, and commits one partition at a time.
#[derive(Debug)]
pub struct Copy {
    pub at: usize,
    table: u64,
    parts: BTreeMap<usize, Vec<u64>>,
}

#[derive(Debug, Default)]
pub struct Servers {
    pub tables: BTreeMap<u64, Table>,
    pub inserts: Vec<Insert>,
    /// By query id.
    pub copies: BTreeMap<String, Copy>,
    /// With the time at which each arrives, and where.
    pub late: Vec<(u64, usize, Order)>,
    pub acknowledged: BTreeSet<u64>,
    pub violation: Option<String>,
    pub reached: BTreeSet<&'static str>,
    ids: u64,
}

impl Servers {
    pub fn new() -> Self {
        Self {
            tables: [OLD, NEW, FEEDER.1].map(|number| (number, Table::default())).into(),
            ..Self::default()
        }
    }

    pub fn table(&mut self, number: u64) -> &mut Table {
        self.tables.get_mut(&number).unwrap()
    }

    pub fn replica(&self, world: &Inner, at: usize, name: &str) -> Option<&Replica> {
        Some(&self.tables[world.members[at].tables.get(name)?].replicas[at])
    }

    pub fn begin_insert(&mut self, world: &Inner, at: usize, into: &'static str) {
        self.ids += 1;
        if into == TARGET || self.replica(world, at, into).is_some_and(|it| !it.has(Mark::Pause)) {
            let table = world.members[at].tables[TARGET];
            self.inserts.push(Insert {
                id: self.ids,
                at,
                into,
                table,
                is_checked: false,
                block: None,
                due_ms: 0,
            });
        }
    }

    /// One step of an insert, which then takes `ms` until its next.
    pub fn go_on(&mut self, index: usize, now_ms: u64, ms: u64) {
        if self.inserts[index].due_ms > now_ms {
            return;
        }
        let mut insert = self.inserts.remove(index);
        let (partition, table) = (partition_of(insert.table, insert.id), self.table(insert.table));
        match insert.block {
            _ if !insert.is_checked && table.replicas[insert.at].has(Mark::Pause) => {
                self.reached.insert("refused insert");
                return;
            }
            _ if !insert.is_checked => insert.is_checked = true,
            None => insert.block = Some(table.allocate(partition)),
            Some(block) => {
                table.commit(insert.at, (partition, block), &[insert.id], true);
                self.acknowledged.insert(insert.id);
                return;
            }
        }
        self.inserts.push(Insert { due_ms: now_ms + ms, ..insert });
    }

    pub fn crash(&mut self, at: usize) {
        self.copies.retain(|_, copy| copy.at != at);
        for insert in self.inserts.extract_if(.., |insert| insert.at == at) {
            let (table, partition) =
                (self.tables.get_mut(&insert.table).unwrap(), partition_of(insert.table, insert.id));
            table.uncommitted.retain(|held| Some(*held) != insert.block.map(|block| (partition, block)));
        }
    }

    /// A statement finds its tables by name when it arrives. A copy goes on in [`Self::copy_on`].
    pub fn execute(&mut self, world: &Inner, at: usize, order: &Order) -> LocalOutcome {
        let number = |name: &str| world.members[at].tables.get(name).copied();
        let in_time = |until_seconds: &u64| world.now.wall_ms / 1_000 <= *until_seconds;
        match &order.statement {
            Statement::Set { table, mark, value } => {
                let Some(number) = number(&table.table) else { return LocalOutcome::Failed(60) };
                let settings = &mut self.table(number).replicas[at].settings;
                settings.remove(mark);
                settings.extend(value.clone().map(|value| (*mark, value)));
            }
            Statement::Rows { change: Change::Copy { .. }, until_seconds, .. } if !in_time(until_seconds) => {
                return LocalOutcome::Failed(159);
            }
            Statement::Rows { method, change: Change::Copy { chunk, .. }, .. } => {
                let ranges = &chunk.ranges;
                self.reached.extend(chunk.slice.as_ref().map(|_| "sliced"));
                let (Some(from), Some(table)) = (number(TARGET), number(&method.mapping.new.name.table))
                else {
                    return LocalOutcome::Failed(60);
                };
                if self.tables[&table].replicas[at].has(Mark::Pause) {
                    return LocalOutcome::Failed(252);
                }
                if self.tables[&from]
                    .uncommitted
                    .iter()
                    .any(|(partition, block)| covers(ranges, *partition, *block))
                {
                    self.violation = Some(format!("{ranges:?} has an uncommitted block"));
                }
                let mut parts: BTreeMap<usize, Vec<u64>> = BTreeMap::new();
                for id in self.tables[&from].replicas[at].ids_of(chunk) {
                    parts.entry(partition_of(table, id)).or_default().push(id);
                }
                self.copies.insert(order.query_id.clone(), Copy { at, table, parts });
            }
            Statement::Rows { method, change: Change::Delete(deletion), until_seconds } => {
                let Some(number) = number(&method.mapping.new.name.table) else {
                    return LocalOutcome::Failed(60);
                };
                let table = self.table(number);
                let ids = deleted(&table.committed, deletion).into_iter().filter(|_| in_time(until_seconds));
                table.delete("0".to_owned(), ids.collect());
                self.reached.insert(if deletion.condition.is_some() {
                    "repeated delete"
                } else {
                    "copied again"
                });
            }
            Statement::Flush(table) => panic!("only a rebalance flushes {table:?}"),
            Statement::Create(_) | Statement::Drop(_) => panic!("the author owns the candidate"),
            Statement::Kill(query_id) => drop(self.copies.remove(query_id)),
        }
        LocalOutcome::Done
    }

    /// Commits one more part. False once the copy has ended.
    pub fn copy_on(&mut self, query_id: &str) -> bool {
        let Some(copy) = self.copies.get_mut(query_id) else { return false };
        let Some((partition, ids)) = copy.parts.pop_first() else {
            return self.copies.remove(query_id).is_none();
        };
        let table = self.tables.get_mut(&copy.table).unwrap();
        if let Some(id) = table.committed.ids(None).iter().find(|id| ids.contains(id)) {
            self.violation = Some(format!("row {id} was copied twice"));
        }
        let block = table.allocate(partition);
        table.commit(copy.at, (partition, block), &ids, false);
        true
    }

    /// Each row has a reading of its own.
    pub fn sums(
        &self,
        world: &Inner,
        at: usize,
        method: &Method,
        query: &Comparison,
    ) -> Result<Vec<Reading>, QueryError> {
        let Comparison::Parts { of_candidate, names, offsets, .. } = query else {
            panic!("two plain tables need no {query:?}")
        };
        let table = if *of_candidate { &method.mapping.new } else { &method.mapping.old };
        let replica = self.replica(world, at, &table.name.table).ok_or(QueryError::Code(60))?;
        let mut all = Vec::new();
        for part in replica.parts.iter().filter(|it| names.contains(&it.name())) {
            let rows =
                offsets.as_ref().map_or(&part.rows[..], |it| &part.rows[it.start as usize..it.end as usize]);
            all.push(Reading { part: part.name(), stored: rows.len() as u64, ..Reading::default() });
            all.extend(rows.iter().map(|(id, _)| Reading {
                part: part.name(),
                partition: method.old_partition.iter().map(|_| partition_of(OLD, *id).to_string()).collect(),
                hour: LAST_HOUR,
                rows: 1,
                hash: hash(id),
                ..Reading::default()
            }));
        }
        Ok(all)
    }

    pub fn answer(
        &self,
        world: &Inner,
        at: usize,
        method: &Method,
        question: &Question,
    ) -> Result<Vec<Tally>, QueryError> {
        let side = |name: &str| self.replica(world, at, name).ok_or(QueryError::Code(60));
        let (old, new) = (side(TARGET)?, side(&method.mapping.new.name.table)?);
        let checksum = |ids: Vec<u64>| {
            vec![Tally { partition: String::new(), rows: ids.len() as u64, hash: hash(&ids) }]
        };
        Ok(match question {
            Question::Source(chunk) => checksum(old.ids_of(chunk)),
            Question::Landed(ranges) => checksum(new.ids(Some(ranges))),
            Question::Undeleted(deletion) => vec![Tally::default(); deleted(new, deletion).len().min(1)],
            Question::Trial(_) => Vec::new(),
            Question::Call(function) if function == "now" => return Err(QueryError::Code(704)),
            _ => {
                panic!("two plain tables need no {question:?}")
            }
        })
    }
}

pub fn hash(value: &impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// A condition is like `(id = 1) OR (id = 2)`.
fn deleted(candidate: &Replica, deletion: &Deletion) -> Vec<u64> {
    let mut ids = candidate.ids(None);
    ids.retain(|id| {
        deletion.partitions.contains(&partition_of(OLD, *id).to_string())
            || deletion.condition.as_ref().is_some_and(|it| it.contains(&format!("(id = {id})")))
    });
    [ids, candidate.ids(Some(&deletion.blocks))].concat()
}
