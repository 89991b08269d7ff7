//! Y-12: a view runs in the time zone of each insert. A stored row does not show that zone, so the result must not depend on it.

use crate::driver::rebuild::port::{Effort, Question, RebuildPort};
use crate::observation::rebuild::Server;
use crate::rebuild::backfill::refused;
use crate::rebuild::chunk::Chunk;
use crate::rebuild::method::Method;
use crate::types::finding::Finding;
use crate::types::server_error::QueryError;
use futures_util::future::join_all;

/// A merge between two queries can change the order in which an aggregate gets its rows, but not several times in a row.
const TRIES: u32 = 3;

/// Why the view would not give this chunk the same result in every zone of its writers.
pub(super) async fn objection(
    port: &impl RebuildPort,
    method: &Method,
    server: &Server,
    chunk: &Chunk,
    effort: Effort,
) -> Result<Option<Finding>, QueryError> {
    let Some(feed) = method.feed.as_ref().filter(|it| it.zones.len() > 1) else { return Ok(None) };
    for _ in 0..TRIES {
        let checksums = feed.zones.iter().map(|zone| {
            port.ask(
                method,
                &server.uuid,
                Question::InZone { chunk: chunk.clone(), zone: zone.clone() },
                effort,
            )
        });
        let checksums = join_all(checksums).await.into_iter().collect::<Result<Vec<_>, _>>()?;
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
