//! Checks that no row policy hides rows from a backfill. A policy would hide the same rows from the INSERT and from its checksum,
//! so the checksums would still agree. These checks cover the tables for which the final comparison would not notice
//! either (Y-12, Y-15).

use super::round::Round;
use crate::driver::rebuild::failure::hidden_rows;
use crate::driver::rebuild::port::{QueryLog, Tables};
use crate::driver::rebuild::query_log::flush;
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::stop::waits;
use crate::observation::parts::{Part, Parts};
use crate::rebuild::chunks::chunk::Chunk;
use crate::rebuild::method::Method;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::collections::BTreeMap;

/// Fails if a row policy now hides rows of a table that a view joins.
pub(super) async fn check_lookups(port: &impl Tables, method: &Method) -> Result<(), Finding> {
    let Some(feed) = method.feed().filter(|it| !it.lookups.is_empty()) else { return Ok(()) };
    port.filtered(&feed.lookups).await?.map_or(Ok(()), |table| Err(hidden_rows(&table)))
}

/// Fails if the query logs show that a row policy may have hidden rows of a joined table at some time during this round.
pub(super) async fn check_logged_policies(round: &Round<'_, '_, impl QueryLog>) -> Result<(), Finding> {
    let Some(feed) = round.method.feed().filter(|it| !it.lookups.is_empty()) else { return Ok(()) };
    let since_ms = round.copiers.iter().map(|it| it.server.now_ms).min().unwrap_or(0);
    flush(round.run.port).await?;
    if round.run.port.policies_changed(&feed.lookups, since_ms).await? {
        let message = "a chunk is copied again, because a change of a row policy, role or user may have hidden rows of a joined table; if this repeats, postpone such changes until the switch";
        return Err(waits(Rule::Y12, message));
    }
    Ok(())
}

/// Checks that no row policy hid source rows: the checksum query must have counted all stored rows of each part of the chunk, or
/// of the part that it was merged into. Returns false if a merge leaves that open, and fails if rows are missing from an
/// unchanged part. `before` and `after` are the source's parts before and after the INSERT.
pub(super) async fn has_seen_every_row(
    reader: &Reader<'_, impl Tables>,
    chunk: &Chunk,
    before: &Parts,
    after: &Parts,
    counts: &BTreeMap<String, u64>,
) -> Result<bool, Finding> {
    let (method, source) = (reader.method, &reader.method.mapping.old.name);
    if !method.has_uncompared_source() {
        return Ok(true);
    }
    let is_counted = |part: &Part| {
        let rows = chunk.slice.as_ref().map_or(part.rows, |it| it.offsets.end - it.offsets.start);
        counts.get(&part.name) == Some(&rows)
    };
    let missed = Vec::from_iter(chunk.parts(before).filter(|it| !is_counted(it)));
    if missed.is_empty() {
        return Ok(true);
    }
    if missed.iter().any(|it| after.of(&it.partition).contains(it)) {
        return Err(hidden_rows(source));
    }
    let mut seen = reader
        .port
        .parts(&reader.server.uuid, source, &Vec::from_iter(counts.keys().map(String::as_str)))
        .await?;
    seen.retain(is_counted);
    let covers = |merged: &Part, part: &Part| {
        part.partition.strip_prefix(method.prefix()) == Some(&merged.partition)
            && merged.min_block <= part.min_block
            && part.max_block <= merged.max_block
    };
    Ok(missed.iter().all(|part| seen.iter().any(|merged| covers(merged, part))))
}
