//! Y-12: a view runs in the time zone of each insert. A stored row does not show that zone, so the result must not depend on it.

use crate::driver::rebuild::failure::Failure;
use crate::driver::rebuild::port::{Effort, Question, RebuildPort};
use crate::driver::rebuild::reader::Reader;
use crate::rebuild::backfill::refused;
use crate::rebuild::chunk::Chunk;
use crate::types::finding::Finding;
use futures_util::future::try_join_all;

/// A merge between two queries can change the order in which an aggregate gets its rows, but not several times in a row.
const TRIES: u32 = 3;

/// Why the view would not give this chunk the same result in every zone of its writers.
pub(super) async fn objection(
    reader: Reader<'_, impl RebuildPort>,
    chunk: &Chunk,
    effort: Effort,
) -> Result<Option<Finding>, Failure> {
    let Some(feed) = reader.method.feed.as_ref().filter(|it| it.zones.len() > 1) else { return Ok(None) };
    let checksum =
        |zone: &String| reader.read(Question::InZone { chunk: chunk.clone(), zone: zone.clone() }, effort);
    for _ in 0..TRIES {
        let checksums = try_join_all(feed.zones.iter().map(checksum)).await?;
        if checksums.iter().all(|it| *it == checksums[0]) {
            return Ok(None);
        }
    }
    let zones = Vec::from_iter(feed.zones.iter().map(String::as_str)).join(", ");
    let why = format!(
        "its result depends on session_timezone, and its writers and the rebuildUser have these zones: {zones}"
    );
    Ok(Some(refused(&feed.view, why).remedied(
        "Name the time zone in the view's query and start again, or give the rebuildUser the session_timezone that all writers have.",
    )))
}
