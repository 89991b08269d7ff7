//! What runs on the servers: inserts of clients, and the statements of a rebuild. The world knows which table has which name.

use super::table::{PARTITIONS, Replica, Table, covers};
use crate::support::build::{NEW, OLD, TARGET};
use crate::support::world::Inner;
use publication_protocol::authority::local::LocalOutcome;
use publication_protocol::unstable::rebuild::{
    Comparison, Difference, Mark, Method, Order, Scope, Statement,
};
use std::collections::{BTreeMap, BTreeSet};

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
    /// How many dropped parts the query log shows.
    pub logged_drops: u64,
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
                table.commit(insert.at, (partition, block), &[insert.id]);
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
            Statement::Copy { until_seconds, .. } if !in_time(until_seconds) => {
                return LocalOutcome::Failed(159);
            }
            Statement::Copy { method, ranges, .. } => {
                let (Some(from), Some(table)) = (number(TARGET), number(&method.new.name.table)) else {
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
                for id in self.tables[&from].replicas[at].ids(Some(ranges)) {
                    parts.entry(partition_of(table, id)).or_default().push(id);
                }
                self.copies.insert(order.query_id.clone(), Copy { at, table, parts });
            }
            Statement::Wipe { method, partitions, until_seconds } => {
                let Some(number) = number(&method.new.name.table) else { return LocalOutcome::Failed(60) };
                let is_named = |id: &u64| {
                    partitions.as_ref().is_none_or(|it| it.contains(&partition_of(OLD, *id).to_string()))
                };
                let table = self.table(number);
                table.delete(
                    table
                        .committed
                        .ids(None)
                        .into_iter()
                        .filter(|id| in_time(until_seconds) && is_named(id))
                        .collect(),
                );
                self.reached.insert("copied again");
            }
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
        table.commit(copy.at, (partition, block), &ids);
        true
    }

    pub fn compare(
        &self,
        world: &Inner,
        at: usize,
        method: &Method,
        ask: &Comparison,
    ) -> Result<Vec<Difference>, u32> {
        let side = |name: &str| self.replica(world, at, name).ok_or(60_u32);
        let (old, new) = (side(TARGET)?, side(&method.new.name.table)?);
        let (both, by_partition, only) = match &ask.scope {
            Scope::Bulk { old: ranges, only_these } => {
                ([old.ids(Some(ranges)), new.ids(None)], method.located, only_these.then_some(ranges))
            }
            Scope::Count => ([old, new].map(|side| vec![0; side.ids(None).len()]), false, None),
            Scope::Remainder { old: copied, new: got } => {
                ([old.ids(Some(copied)), new.ids(Some(got))], false, None)
            }
        };
        let mut groups: BTreeMap<String, [Vec<u64>; 2]> = BTreeMap::new();
        for (side, id) in [0, 1].into_iter().flat_map(|side| both[side].iter().map(move |id| (side, *id))) {
            let partition = if by_partition { partition_of(OLD, id).to_string() } else { String::new() };
            groups.entry(partition).or_default()[side].push(id);
        }
        groups.retain(|partition, [old, new]| old != new && only.is_none_or(|it| it.contains_key(partition)));
        let difference = |(partition, ids): (String, [Vec<u64>; 2])| Difference {
            partition,
            rows: ids.map(|it| it.len() as u64),
        };
        Ok(groups.into_iter().map(difference).collect())
    }
}
