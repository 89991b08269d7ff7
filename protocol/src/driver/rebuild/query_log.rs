//! Y-3, Y-9: what only the servers' query logs show.

use super::copy::done;
use super::site::Site;
use crate::admission::activity::{RunningQuery, altered};
use crate::record::rebuild::Rebuild;
use crate::types::finding::Finding;

/// A server keeps its last seconds of queries in memory.
pub(super) async fn flush(site: &impl Site) -> Result<(), Finding> {
    let outcomes = site.flush_logs().await;
    outcomes.into_iter().try_for_each(|(server, outcome)| done("SYSTEM FLUSH LOGS", &server, outcome))
}

/// Grows with each part that is dropped or detached from either table. A later merge hides that from `system.parts`, so it is
/// needed wherever row counts cannot show it.
pub(super) async fn dropped_parts(site: &impl Site, record: &Rebuild) -> Result<u64, Finding> {
    if record.counted {
        return Ok(0);
    }
    flush(site).await?;
    let names = &record.names;
    let is_own = |(query, _): &(RunningQuery, u64)| {
        altered(query).is_some_and(|it| {
            it.database == names.database && [&names.target, &names.candidate].contains(&&it.table)
        })
    };
    let logged = site.dropped_parts(names, record.started_seconds).await?;
    Ok(logged.into_iter().filter(is_own).map(|(_, rows)| rows).sum())
}
