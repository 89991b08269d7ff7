//! Y-2: what the steps of one round share, and the snapshot on which the round plans its chunks.

use super::pace::Pace;
use crate::driver::rebuild::copier::{Copier, uncommitted};
use crate::driver::rebuild::failure::Failure;
use crate::driver::rebuild::pair::{Pair, sync};
use crate::driver::rebuild::port::RebuildPort;
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::stop::{Step, Stop, waits};
use crate::observation::parts::{Ends, Parts};
use crate::observation::rebuild::TableSnapshot;
use crate::rebuild::chunk::{Chunk, committed};
use crate::rebuild::method::Method;
use crate::types::rule::Rule;

/// Most mutations of a few rows end while so many snapshots are taken.
const SNAPSHOTS_MAX: u32 = 20;
const POLL_MS: u64 = 50;

pub(super) struct Round<'a, 'r, P> {
    pub(super) run: &'a mut Run<'r, P>,
    pub(super) pace: &'a mut Pace,
    /// In a backfill, this is the method of one view while that view's chunk is copied.
    pub(super) method: &'a Method,
    /// They are in the order of the record's groups, and none of them has an unfinished mutation.
    pub(super) copiers: &'a [Copier<'a>],
    /// When their snapshot was complete, by the monotonic clock.
    pub(super) taken_ms: u64,
}

impl<'a, P: RebuildPort> Round<'a, '_, P> {
    pub(super) fn reader(&self, group: usize) -> Reader<'a, P> {
        Reader { port: self.run.port, method: self.method, server: self.copiers[group].server }
    }

    /// A row that does not fit the candidate fails the rebuild. After any other error, a later round tries again.
    pub(super) async fn failed(&mut self, what: &str, group: usize, rows: &Chunk, failure: Failure) -> Stop {
        if failure.error.is_about_a_row() {
            return Stop::Fail(self.reader(group).misfit(rows, failure.error).await);
        }
        self.pace.failed(what, self.copiers[group].server, failure).into()
    }
}

/// Gives each copier the blocks below which it has, from now on, every row that its sources will ever get.
pub(super) async fn fetch_committed(
    run: &Run<'_, impl RebuildPort>,
    snapshot: &TableSnapshot,
) -> Step<Vec<Ends>> {
    let copiers = Copier::all(&run.record, snapshot)?;
    // The parts were read first. So each block below their end is either listed here, or committed and then fetched.
    let uncommitted = uncommitted(run, &copiers).await?;
    // Waiting for every replica of the candidate slows the copy down to the slowest of them.
    let everywhere = Pair::all(&run.record.names, snapshot)?;
    let mut tables = Vec::from_iter(everywhere.iter().map(Pair::candidate));
    // A scan across shards may read any replica.
    let readers =
        if run.record.variant.crosses_shards() { everywhere } else { Pair::first_of_groups(&everywhere) };
    tables.extend(readers.iter().flat_map(|pair| pair.sources(&run.record)));
    sync(run.port, tables).await?;
    Ok(copiers.iter().zip(&uncommitted).map(|(it, held)| committed(&it.source, held)).collect())
}

/// Takes snapshots until two in a row show the same finished mutations. One alone reads parts and mutations at different moments.
pub(super) async fn without_mutations(
    run: &Run<'_, impl RebuildPort>,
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
    Some(format!("{}: waiting for a mutation on {}", table.name.table, now.server.label))
}
