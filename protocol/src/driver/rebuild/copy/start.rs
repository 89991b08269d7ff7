//! Y-2: a snapshot at the tables from which a chunk can be planned.

use crate::driver::rebuild::pair::{Pair, sync, uncommitted};
use crate::driver::rebuild::port::RebuildPort;
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::sources;
use crate::driver::rebuild::stop::{Step, waits};
use crate::observation::rebuild::{Ends, TableSnapshot};
use crate::rebuild::chunk::committed;
use crate::types::rule::Rule;

/// Most mutations of a few rows end within these snapshots.
const SNAPSHOTS_MAX: u32 = 20;
const POLL_MS: u64 = 50;

#[derive(Debug)]
pub(super) struct RoundStart {
    /// No copier has an unfinished mutation.
    pub(super) snapshot: TableSnapshot,
    /// When the snapshot ended, by the monotonic clock.
    pub(super) taken_ms: u64,
    /// For each group: below these blocks, the copier has every row that the target will ever get.
    pub(super) committed: Vec<Ends>,
}

impl RoundStart {
    pub(super) async fn after(run: &Run<'_, impl RebuildPort>, first: &TableSnapshot) -> Step<Self> {
        let (port, record) = (run.port, &run.record);
        let pairs = Pair::copiers(record, first)?;
        // The parts were read first. So each block below their end is either listed here, or committed and then fetched.
        let uncommitted = uncommitted(port, record, &pairs).await?;
        let committed =
            pairs.iter().zip(&uncommitted).map(|(pair, held)| committed(pair.tables.old, held)).collect();
        // Waiting for every replica of the candidate slows the copy down to the slowest of them.
        let everywhere = Pair::all(&record.names, first)?;
        let mut tables = Vec::from_iter(everywhere.iter().map(Pair::candidate));
        // A scan across shards may read any replica.
        let readers = if record.rebalance.is_some() { &everywhere } else { &pairs };
        tables.extend(readers.iter().flat_map(|pair| pair.sources(record)));
        sync(port, tables).await?;

        let mut earlier = first.clone();
        let mut message = String::new();
        for _ in 0..SNAPSHOTS_MAX {
            let snapshot = sources::snapshot(port, record).await?;
            match unfinished_mutation(&Pair::copiers(record, &earlier)?, &Pair::copiers(record, &snapshot)?) {
                Some(found) => message = found,
                None => return Ok(Self { snapshot, taken_ms: port.now().boot_ms, committed }),
            }
            earlier = snapshot;
            port.sleep(POLL_MS).await;
        }
        Err(waits(Rule::Y3, message).into())
    }
}

/// A look reads parts and mutations at different moments, so only a later snapshot shows that a part's mutation has finished.
fn unfinished_mutation(earlier: &[Pair<'_>], later: &[Pair<'_>]) -> Option<String> {
    earlier.iter().zip(later).find_map(|(before, now)| {
        let both = [(before.tables.old, now.tables.old), (before.tables.new, now.tables.new)];
        let (_, table) = both
            .iter()
            .find(|(before, now)| before.mutating || now.mutating || before.mutations != now.mutations)?;
        Some(format!("{}: waiting for a mutation on {}", table.name.table, now.server.label))
    })
}
