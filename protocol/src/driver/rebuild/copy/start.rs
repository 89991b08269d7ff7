//! Y-2: a snapshot at the tables from which a chunk can be planned.

use crate::driver::rebuild::copier::{Copier, uncommitted};
use crate::driver::rebuild::pair::{Pair, sync};
use crate::driver::rebuild::port::RebuildPort;
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::stop::{Step, waits};
use crate::observation::parts::{Ends, Parts};
use crate::observation::rebuild::TableSnapshot;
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
        let copiers = Copier::all(record, first)?;
        // The parts were read first. So each block below their end is either listed here, or committed and then fetched.
        let uncommitted = uncommitted(run, &copiers).await?;
        let committed =
            copiers.iter().zip(&uncommitted).map(|(it, held)| committed(&it.source, held)).collect();
        // Waiting for every replica of the candidate slows the copy down to the slowest of them.
        let everywhere = Pair::all(&record.names, first)?;
        let mut tables = Vec::from_iter(everywhere.iter().map(Pair::candidate));
        // A scan across shards may read any replica.
        let readers =
            if record.variant.crosses_shards() { everywhere } else { Pair::first_of_groups(&everywhere) };
        tables.extend(readers.iter().flat_map(|pair| pair.sources(record)));
        sync(port, tables).await?;

        let mut earlier = first.clone();
        let mut message = String::new();
        for _ in 0..SNAPSHOTS_MAX {
            let snapshot = run.snapshot().await;
            match unfinished_mutation(&Copier::all(record, &earlier)?, &Copier::all(record, &snapshot)?) {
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
fn unfinished_mutation(earlier: &[Copier<'_>], later: &[Copier<'_>]) -> Option<String> {
    earlier.iter().zip(later).find_map(|(before, now)| {
        let is_mutated = |before: &Parts, now: &Parts| {
            before.mutating || now.mutating || before.mutations != now.mutations
        };
        let of_source = is_mutated(&before.source, &now.source).then_some(now.tables.old);
        let table = of_source.or(is_mutated(before.parts().new, now.parts().new).then_some(now.tables.new))?;
        Some(format!("{}: waiting for a mutation on {}", table.name.table, now.server.label))
    })
}
