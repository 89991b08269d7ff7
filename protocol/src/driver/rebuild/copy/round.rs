//! The state that the steps of one copy round share, and the reads of the servers from which the round plans its INSERTs (Y-2).

use super::pace::{Pace, Work};
use super::room::Room;
use super::shortcuts::Shortcuts;
use crate::authority::local::LocalOutcome;
use crate::driver::rebuild::copier::{Copier, uncommitted};
use crate::driver::rebuild::failure::Failure;
use crate::driver::rebuild::pair::{Pair, sync};
use crate::driver::rebuild::port::{Change, Order, Rows, Statement, Statements, Tables};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::stop::{Step, Stop, waits};
use crate::observation::parts::{Ends, Parts};
use crate::observation::rebuild::{Server, TableSnapshot};
use crate::rebuild::chunks::chunk::{ByShard, Chunk, committed};
use crate::rebuild::method::Method;
use crate::record::rebuild::{Open, Rebuild};
use crate::types::finding::Finding;
use crate::types::limits::DISPATCH_PERMIT_MS_MAX;
use crate::types::rule::Rule;
use crate::types::server_error::server_error;
use crate::types::server_error::{QUERY_WITH_SAME_ID_IS_ALREADY_RUNNING, UNKNOWN_STATUS_OF_INSERT};

/// How often a round polls the tables for a mutation to finish. Most small mutations end within this many polls.
const SNAPSHOTS_MAX: u32 = 20;
const POLL_MS: u64 = 50;
/// After these errors a statement may still take effect: a proxy has sent it twice, or the server does not know whether Keeper
/// has committed the inserted part.
const MAY_STILL_ARRIVE: [u32; 2] = [QUERY_WITH_SAME_ID_IS_ALREADY_RUNNING, UNKNOWN_STATUS_OF_INSERT];

pub(super) struct Round<'a, 'r, P> {
    pub(super) run: &'a mut Run<'r, P>,
    pub(super) pace: &'a mut Pace,
    pub(super) room: &'a mut Room,
    pub(super) shortcuts: &'a mut Shortcuts,
    /// How the rows are copied. In a backfill, this changes to the method of each materialized view
    /// while that view's rows are copied.
    pub(super) method: &'a Method,
    /// The replica that copies for each group, in the order of `record.groups`. None of them has an unfinished mutation.
    pub(super) copiers: &'a [Copier<'a>],
    /// When the state in `copiers` was read from the servers, by the monotonic clock.
    pub(super) taken_ms: u64,
}

impl<'a, P: Statements + Rows> Round<'a, '_, P> {
    pub(super) fn reader(&self, group: usize) -> Reader<'a, P> {
        Reader { port: self.run.port, method: self.method, server: self.copiers[group].server }
    }

    pub(super) fn shard(&self, group: usize) -> u64 {
        self.method.shard_of(&self.copiers[group].server.uuid)
    }

    /// Collects the block numbers that `of_group` returns for each replica group, keyed by shard number,
    /// for a query across shards.
    pub(super) fn by_shard(&self, of_group: impl Fn(usize) -> Ends) -> ByShard {
        (0..self.copiers.len()).map(|at| (self.shard(at), of_group(at))).collect()
    }

    /// Saves each group's next INSERT or DELETE in the Keeper record, and returns the statements to send. A statement stays in
    /// the record until it can no longer run, so that a restarted operator knows to wait for it.
    pub(super) async fn record(&mut self, changes: Vec<(usize, Change)>) -> Step<Vec<Order>> {
        let ahead_ms = self.run.now_ms() - self.taken_ms + DISPATCH_PERMIT_MS_MAX;
        let mut orders = Vec::new();
        for (at, change) in changes {
            let server = self.copiers[at].server;
            let until_seconds = server.now_seconds() + ahead_ms / 1_000;
            let statement = Statement::Rows { method: Box::new(self.method.clone()), change, until_seconds };
            let order = self.run.journal.order(&server.uuid, statement);
            let (server, query_id) = (order.server.clone(), order.query_id.clone());
            self.run.record.groups[at].open = Some(Open { server, query_id, until_seconds, work: None });
            orders.push(order);
        }
        self.run.save().await?;
        Ok(orders)
    }

    /// Removes this group's statement from the record after it has ended, unless its outcome means that it may still take effect.
    pub(super) fn answered(&mut self, group: usize, outcome: LocalOutcome) {
        let crosses_shards = self.method.destination.crosses_shards();
        self.run.record.groups[group].open.take_if(|_| match outcome {
            LocalOutcome::Done | LocalOutcome::NotSent => true,
            // After an INSERT across shards has failed, the other shards may still be writing the rows that they received.
            LocalOutcome::Failed(code) => !crosses_shards && !MAY_STILL_ARRIVE.contains(&code),
            _ => false,
        });
    }

    /// Handles a failed statement. If a row does not fit the candidate's definition, the rebuild fails. After any other error, a
    /// later round tries again.
    pub(super) async fn failed(
        &mut self,
        work: Work,
        what: &str,
        group: usize,
        rows: &Chunk,
        failure: Failure,
    ) -> Stop {
        if failure.error.is_about_a_row() {
            return Stop::Fail(self.reader(group).misfit(rows, failure.error).await);
        }
        self.pace.failed(work, what, self.copiers[group].server, failure).into()
    }
}

/// Waits until every statement that got no answer can no longer be running. Its result need not be known: the rows of such an
/// INSERT are unverified and get deleted, and a DELETE is repeated for as long as its rows exist.
pub(super) fn wait_for_unanswered(record: &mut Rebuild, snapshot: &TableSnapshot) -> Result<(), Finding> {
    for group in &mut record.groups {
        let Some(open) = &group.open else { continue };
        let may_run = |it: &&Server| {
            (it.uuid == open.server && it.now_seconds() <= open.until_seconds)
                || it.running.contains_key(&open.query_id)
        };
        if let Some(server) = snapshot.servers.iter().find(may_run) {
            let message = format!("waiting for the end of query {} on {}", open.query_id, server.label);
            return Err(waits(Rule::Y2, message));
        }
        group.open = None;
    }
    Ok(())
}

/// Syncs the replicas. Returns, for each replica group and source partition, a block number below which the replica that copies
/// has every row, and no running insert can still add one.
pub(super) async fn fetch_committed(run: &Run<'_, impl Tables>, snapshot: &TableSnapshot) -> Step<Vec<Ends>> {
    let copiers = Copier::all(&run.record, snapshot)?;
    // The order matters: the snapshot listed the parts before this read. So each earlier block either shows up here as
    // uncommitted, or is committed, and the sync below fetches it.
    let uncommitted = uncommitted(run, &copiers).await?;
    // Sync the candidate on every replica, so that the copy cannot run ahead of the slowest one.
    let everywhere = Pair::all(&run.record.names, snapshot)?;
    let mut tables = Vec::from_iter(everywhere.iter().map(Pair::candidate));
    // A query across shards may read any replica, so in that case the sources are synced on all replicas too.
    let readers = if run.record.flow.destination.crosses_shards() {
        everywhere
    } else {
        Pair::first_of_groups(&everywhere)
    };
    tables.extend(readers.iter().flat_map(|pair| pair.sources(&run.record)));
    sync(run.port, tables).await?;
    Ok(copiers.iter().zip(&uncommitted).map(|(it, held)| committed(&it.source, held)).collect())
}

/// Reads the tables until two snapshots in a row show the same mutations, all finished. One snapshot is not enough, because it
/// reads parts and mutations at different moments.
pub(super) async fn without_mutations(
    run: &Run<'_, impl Statements>,
    mut earlier: TableSnapshot,
) -> Step<TableSnapshot> {
    let mut message = String::new();
    for _ in 0..SNAPSHOTS_MAX {
        let snapshot = run.snapshot().await;
        let (before, now) = (Copier::all(&run.record, &earlier)?, Copier::all(&run.record, &snapshot)?);
        let Some(found) = before.iter().zip(&now).find_map(unfinished_mutation) else { return Ok(snapshot) };
        message = found;
        earlier = snapshot;
        run.port.sleep(POLL_MS).await;
    }
    Err(waits(Rule::Y3, message).into())
}

fn unfinished_mutation((before, now): (&Copier<'_>, &Copier<'_>)) -> Option<String> {
    let differ = |one: &Parts, next: &Parts| one.mutating || next.mutating || one.mutations != next.mutations;
    let of_source = differ(&before.source, &now.source).then_some(now.tables.old);
    let table = of_source.or(differ(before.parts().new, now.parts().new).then_some(now.tables.new))?;
    let failing = table.parts.failing_mutation.as_ref();
    let cause = failing.map(|it| format!(", where {} keeps failing with {}", it.id, server_error(it.code)));
    Some(format!(
        "{}: waiting for a mutation on {}{}",
        table.name.table,
        now.server.label,
        cause.unwrap_or_default()
    ))
}
