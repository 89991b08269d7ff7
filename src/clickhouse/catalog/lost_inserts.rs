//! G-7: reads which queued inserts a swap has made the servers fail. The query log is read only on a server that has had that error.

use crate::clickhouse::ddl::local::flush_logs;
use crate::clickhouse::sql::rebuild::logged;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::admission::lost_inserts::{Client, LostInserts, LostInsertsAsk};
use publication_protocol::authority::local::LocalOutcome;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::server_error::ACCESS_DENIED;
use std::time::Instant;

pub(super) async fn read(connection: &Connection, ask: &LostInsertsAsk) -> LostInserts {
    let (servers, failures) = connection.at_each(|endpoint| of_server(connection, endpoint, ask)).await;
    LostInserts { servers: servers.into_iter().flatten().collect(), failures }
}

/// None if the server has lost no insert.
async fn of_server(
    connection: &Connection,
    endpoint: &Endpoint,
    ask: &LostInsertsAsk,
) -> Result<Option<Vec<Client>>, ReadFailure> {
    let asked = Instant::now();
    let mut errors = Stack::read(connection, endpoint, &[logged::uuid_mismatches()]).await?;
    let (uptime, mut failed): (i64, Vec<(i64, Vec<String>)>) =
        errors.rows()?.pop().ok_or(ReadFailure::Malformed)?;
    let swap_age = (ask.age_seconds + asked.elapsed().as_secs()).cast_signed();
    failed.retain(|(age, _)| *age <= swap_age);
    if failed.is_empty() && uptime > swap_age {
        return Ok(None);
    }
    // Without a log, the server's last error is all that tells.
    let names_old_table = failed.iter().flat_map(|(_, uuids)| uuids).any(|uuid| ask.old_uuids.contains(uuid));
    let unlogged = names_old_table.then(Vec::new);
    match flush_logs(connection, endpoint, "query_log").await {
        LocalOutcome::Done => {}
        LocalOutcome::Failed(ACCESS_DENIED) => return Ok(unlogged),
        _ => return Err(ReadFailure::Unavailable),
    }
    let mut log = match Stack::read(connection, endpoint, &logged::lost_inserts(ask)).await {
        Err(ReadFailure::NoTable) => return Ok(unlogged),
        read => read?,
    };
    let (is_logged, is_lost): (bool, bool) = log.rows()?.pop().ok_or(ReadFailure::Malformed)?;
    let clients = log.rows()?;
    Ok(if is_logged { is_lost.then_some(clients) } else { unlogged })
}
