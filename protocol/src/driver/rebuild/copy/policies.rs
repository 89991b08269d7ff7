//! Y-12: a row policy hides the same rows from a chunk and from its checksum. These checks cover the tables in which the
//! comparison (Y-15) would not find that later.

use super::round::Round;
use crate::driver::rebuild::failure::hidden_rows;
use crate::driver::rebuild::port::{RebuildPort, Tally};
use crate::driver::rebuild::query_log::flush;
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::stop::waits;
use crate::observation::parts::{Part, Parts};
use crate::rebuild::chunk::Chunk;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::collections::BTreeMap;

/// The tables that a view joins, while one of its chunks is copied.
pub(super) struct Lookups<'a> {
    tables: &'a [TableName],
    /// This time of the servers' clocks is before the chunk.
    since_ms: u64,
}

impl<'a> Lookups<'a> {
    /// Fails if a row policy hides some of their rows. It gives `None` if nothing is joined.
    pub(super) async fn check(round: &Round<'a, '_, impl RebuildPort>) -> Result<Option<Self>, Finding> {
        let Some(feed) = round.method.feed.as_ref().filter(|it| !it.lookups.is_empty()) else {
            return Ok(None);
        };
        let since_ms = round.copiers.iter().map(|it| it.server.now_ms).min().unwrap_or(0);
        let lookups = Self { tables: &feed.lookups, since_ms };
        lookups.check_visible(round.run.port).await?;
        Ok(Some(lookups))
    }

    /// Fails if a policy may have hidden rows since the first check. Only the query logs show one that has come and gone.
    pub(super) async fn check_again(self, port: &impl RebuildPort) -> Result<(), Finding> {
        self.check_visible(port).await?;
        flush(port).await?;
        if port.policies_changed(self.tables, self.since_ms).await? {
            let message = "a chunk is copied again, because a row policy, a role or a user has changed while it read a joined table; if that keeps coming, stop it until the switch";
            return Err(waits(Rule::Y12, message));
        }
        Ok(())
    }

    async fn check_visible(&self, port: &impl RebuildPort) -> Result<(), Finding> {
        port.filtered(self.tables).await?.map_or(Ok(()), |table| Err(hidden_rows(&table)))
    }
}

/// Whether the checksum has counted all stored rows of each part of the chunk, or of the part into which that had merged.
/// It fails if no merge can explain a missing row. `before` and `after` have the source's parts around the chunk.
pub(super) async fn has_seen_every_row(
    reader: &Reader<'_, impl RebuildPort>,
    chunk: &Chunk,
    before: &Parts,
    after: &Parts,
    answer: &[Tally],
) -> Result<bool, Finding> {
    let (method, source) = (reader.method, &reader.method.mapping.old.name);
    if !method.has_uncompared_source() {
        return Ok(true);
    }
    let of_parts = answer.iter().filter(|it| !it.partition.is_empty());
    let counts = BTreeMap::from_iter(of_parts.map(|it| (it.partition.as_str(), it.rows)));
    let is_counted = |part: &Part| {
        let rows = chunk.slice.as_ref().map_or(part.rows, |it| it.offsets.end - it.offsets.start);
        counts.get(part.name.as_str()) == Some(&rows)
    };
    let missed = Vec::from_iter(chunk.parts(before).filter(|it| !is_counted(it)));
    if missed.is_empty() {
        return Ok(true);
    }
    if missed.iter().any(|it| after.of(&it.partition).contains(it)) {
        return Err(hidden_rows(source));
    }
    let mut seen =
        reader.port.parts(&reader.server.uuid, source, &Vec::from_iter(counts.keys().copied())).await?;
    seen.retain(is_counted);
    let covers = |merged: &Part, part: &Part| {
        part.partition.strip_prefix(method.prefix()) == Some(&merged.partition)
            && merged.min_block <= part.min_block
            && part.max_block <= merged.max_block
    };
    Ok(missed.iter().all(|part| seen.iter().any(|merged| covers(merged, part))))
}
