//! The inserts of clients, on their way through the view and the queues of the Distributed table.

use super::conversions::{View, Views, first_views};
use super::table::{ATTACHED, Tables};
use super::task::{FEEDER, NEW_QUERY, SOURCE, Task, VIEW, shard_of_server};
use crate::support::build::{OLD, TARGET};
use crate::support::world::Inner;
use publication_protocol::sql::marks::Mark;
use publication_protocol::types::server_error::{ALL_CONNECTION_TRIES_FAILED, TOO_MANY_PARTS};
use std::collections::{BTreeMap, BTreeSet};

/// Most queued rows wait this long, unless their queue is flushed.
const BACKOFF_MS: u64 = 30_000;

#[derive(Debug, Clone, Copy)]
enum Write {
    Table(u64),
    Queue,
}

/// It finds its tables and checks the pause. In each table it then takes a block number and commits. Anything may happen in between.
#[derive(Debug)]
pub struct Insert {
    pub id: u64,
    pub at: usize,
    pub into: &'static str,
    /// What it has not written yet.
    writes: Vec<Write>,
    is_checked: bool,
    /// It has found the new table with the old query, or the other way round.
    is_mixed: bool,
    block: Option<u64>,
    /// It does not go on before this time.
    due_ms: u64,
}

/// A row that a server has to send to another shard. It survives a restart.
#[derive(Debug, Clone, Copy)]
pub struct Queued {
    pub at: usize,
    id: u64,
    shard: usize,
    due_ms: u64,
}

#[derive(Debug, Default)]
pub struct Clients {
    pub inserts: Vec<Insert>,
    pub queued: Vec<Queued>,
    pub acknowledged: BTreeSet<u64>,
    /// Either the source or the view has written these rows, and their inserts still run or have failed.
    pub half_written: BTreeSet<u64>,
    pub was_refused: bool,
    /// The server that each client has asked, and the table that was the target there.
    pub addressed: BTreeMap<u64, (usize, u64)>,
    /// This server has no clients before this time.
    pub idle: Option<(usize, u64)>,
    /// The query of each server whose view has got a MODIFY QUERY.
    pub queries: BTreeMap<usize, String>,
    /// The views of each server, in a conversion.
    pub views: Vec<Views>,
    /// An insert with a table and a query that do not belong together has passed the pause.
    pub has_mixed: bool,
    task: Task,
    /// The last id before the view of a backfill was created, or the shard of a rebalance was added.
    last_early_id: u64,
    ids: u64,
}

impl Clients {
    pub fn new(task: Task) -> Self {
        let views = vec![if task == Task::Conversion { first_views() } else { Views::new() }; task.servers()];
        Self { task, views, last_early_id: u64::MAX, ..Self::default() }
    }

    /// Creates the view or adds the shard, once the running inserts have ended.
    pub fn end_the_early_rows(&mut self, tables: &mut Tables, now_ms: u64) {
        self.last_early_id = self.ids;
        while self.task != Task::Rebuild && !self.inserts.is_empty() {
            self.inserts[0].due_ms = 0;
            self.go_on(tables, 0, now_ms, 0);
        }
    }

    /// The shard whose target gets this row from its insert.
    pub fn destination(&self, id: u64) -> Option<usize> {
        if self.passes_no_view(id) {
            None
        } else if self.task.is_union() {
            Some(shard_of_server(self.addressed[&id].0))
        } else if id > self.last_early_id {
            self.task.keeps(id).then(|| self.task.shard_of_row(id))
        } else {
            (!self.task.is_backfill()).then_some(0)
        }
    }

    /// An ATTACH fires no view, so only the backfill brings such a row to the target. Nobody attaches one after the switch.
    fn passes_no_view(&self, id: u64) -> bool {
        self.task.is_backfill() && ATTACHED.contains(&id)
    }

    pub fn begin(&mut self, world: &Inner, tables: &Tables, at: usize, into: &'static str) {
        if self.idle.is_some_and(|(server, until_ms)| server == at && world.now.boot_ms < until_ms) {
            return;
        }
        self.ids += 1;
        if self.task == Task::Conversion {
            return self.begin_through_the_views(world, at, into);
        }
        self.addressed.insert(self.ids, (at, world.replicas[at].tables[TARGET]));
        if self.passes_no_view(self.ids) && world.replicas[at].tables[TARGET] != OLD {
            return;
        }
        let changes_view = self.task == Task::ViewChange;
        if into == FEEDER && !changes_view && tables.replica(SOURCE, at).has(Mark::Pause) {
            self.was_refused = true;
            return;
        }
        let (id, target) = (self.ids, Write::Table(world.replicas[at].tables[TARGET]));
        let mut writes = Vec::from_iter(self.task.is_backfill().then_some(Write::Table(SOURCE)));
        writes.extend(
            self.destination(id).map(|it| if it == shard_of_server(at) { target } else { Write::Queue }),
        );
        // A view can commit before its source does.
        if id.is_multiple_of(3) {
            writes.reverse();
        }
        let is_mixed = changes_view && self.has_new_query(at) == (world.replicas[at].tables[TARGET] == OLD);
        // Such an insert is slow to start, so that it could outlast the pause.
        let due_ms = if is_mixed && id.is_multiple_of(2) { world.now.boot_ms + 1_000 } else { 0 };
        self.inserts.push(Insert { id, at, into, writes, is_checked: false, is_mixed, block: None, due_ms });
    }

    /// An insert into the feeder runs every view that its server has now. One into the view only reaches that view's table.
    fn begin_through_the_views(&mut self, world: &Inner, at: usize, into: &'static str) {
        let (id, server) = (self.ids, &world.replicas[at]);
        let views = Vec::from_iter(self.views[at].iter().filter(|(name, _)| into == FEEDER || *name == VIEW));
        let write = |view: &View| server.tables.get(view.table()).copied().map(Write::Table);
        let of_source = (into == FEEDER).then_some(Some(Write::Table(SOURCE)));
        let Some(writes) = of_source.into_iter().chain(views.iter().map(|(_, view)| write(view))).collect()
        else {
            self.was_refused = true;
            return;
        };
        // An insert that has found several views is slow to start, so that it could outlast the pause.
        let due_ms = if views.len() > 1 && id.is_multiple_of(2) { world.now.boot_ms + 1_000 } else { 0 };
        self.inserts.push(Insert {
            id,
            at,
            into,
            writes,
            is_checked: false,
            is_mixed: false,
            block: None,
            due_ms,
        });
    }

    pub fn has_new_query(&self, at: usize) -> bool {
        self.queries.get(&at).is_some_and(|query| query == NEW_QUERY)
    }

    /// One step of an insert, which then takes `ms` until its next.
    pub fn go_on(&mut self, tables: &mut Tables, index: usize, now_ms: u64, ms: u64) {
        if self.inserts[index].due_ms > now_ms {
            return;
        }
        let mut insert = self.inserts.remove(index);
        let is_paused = |it: &Write| matches!(*it, Write::Table(number) if tables.replica(number, insert.at).has(Mark::Pause));
        if insert.is_checked {
            self.write(tables, &mut insert, now_ms);
        } else if insert.writes.iter().any(is_paused) {
            self.was_refused = true;
            return;
        }
        self.has_mixed |= insert.is_mixed;
        if insert.writes.is_empty() {
            self.half_written.remove(&insert.id);
            self.acknowledged.insert(insert.id);
        } else {
            self.inserts.push(Insert { is_checked: true, due_ms: now_ms + ms, ..insert });
        }
    }

    fn write(&mut self, tables: &mut Tables, insert: &mut Insert, now_ms: u64) {
        let Insert { id, at, .. } = *insert;
        match (insert.writes[0], insert.block.take()) {
            (Write::Table(number), block) => {
                let (table, partition) = (tables.on(number, at), self.task.partition_of(number, id));
                if block.is_none() && !table.is_plain {
                    insert.block = Some(table.allocate(partition));
                    return;
                }
                let block = block.unwrap_or_else(|| table.allocate(partition));
                table.commit(at, (partition, block), &[id], true);
            }
            (Write::Queue, _) => {
                let due_ms = if id.is_multiple_of(5) { now_ms } else { now_ms + BACKOFF_MS };
                self.queued.push(Queued { at, id, shard: self.destination(id).unwrap(), due_ms });
            }
        }
        insert.writes.remove(0);
        self.half_written.insert(id);
    }

    /// Sends the rows of one server's queue that are due by this time. It stops at the first error, and gives its code.
    pub fn send_queued(
        &mut self,
        world: &Inner,
        tables: &mut Tables,
        at: usize,
        by_ms: u64,
    ) -> Result<(), u32> {
        while let Some(index) = self.queued.iter().position(|it| it.at == at && it.due_ms <= by_ms) {
            let Queued { id, shard, .. } = self.queued[index];
            let to = running_replica(world, shard, id).ok_or(ALL_CONNECTION_TRIES_FAILED)?;
            let number = world.replicas[to].tables[TARGET];
            if tables.replica(number, to).has(Mark::Pause) {
                return Err(TOO_MANY_PARTS);
            }
            let (table, partition) = (tables.on(number, to), self.task.partition_of(number, id));
            let block = table.allocate(partition);
            table.commit(to, (partition, block), &[id], false);
            self.queued.remove(index);
        }
        Ok(())
    }

    pub fn crash(&mut self, tables: &mut Tables, at: usize) {
        for insert in self.inserts.extract_if(.., |insert| insert.at == at) {
            if let (Write::Table(number), Some(block)) = (insert.writes[0], insert.block) {
                tables.on(number, at).uncommitted.remove(&(self.task.partition_of(number, insert.id), block));
            }
        }
    }
}

/// The server that another one reaches in this shard. `pick` chooses among several.
pub fn running_replica(world: &Inner, shard: usize, pick: u64) -> Option<usize> {
    let is_fit = |at: &usize| shard_of_server(*at) == shard && world.replicas[*at].up;
    let all = Vec::from_iter((0..world.replicas.len()).filter(is_fit));
    Some(all[(pick as usize).checked_rem(all.len())?])
}
