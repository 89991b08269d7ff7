//! reads from the servers' logs which partitions of a target were changed.

use crate::clickhouse::ddl::local::flush_logs;
use crate::clickhouse::sql::deletions::{changes, first_part};
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::admission::deletions::{Deletions, DeletionsAsk, PartLog};
use publication_protocol::authority::local::LocalOutcome;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::server_error::ACCESS_DENIED;

pub(super) async fn read(connection: &Connection, ask: &DeletionsAsk) -> Deletions {
    let (logs, failures) = connection.at_each(|endpoint| of_server(connection, endpoint, ask)).await;
    Deletions { logs: logs.into_iter().flatten().collect(), failures }
}

/// None if the server has not logged the load of the candidate.
async fn of_server(
    connection: &Connection,
    endpoint: &Endpoint,
    ask: &DeletionsAsk,
) -> Result<Option<PartLog>, ReadFailure> {
    match flush_logs(connection, endpoint, "part_log, query_log").await {
        LocalOutcome::Done => {}
        LocalOutcome::Failed(ACCESS_DENIED) => return Err(ReadFailure::AccessDenied),
        _ => return Err(ReadFailure::Unavailable),
    }
    let read = async {
        let first = Stack::read(connection, endpoint, &[first_part(ask)]).await?.rows::<(i64,)>()?.pop();
        let Some((first_part_micros,)) = first else { return Ok(None) };
        let mut stack = Stack::read(connection, endpoint, &[changes(ask, first_part_micros)]).await?;
        Ok(Some(PartLog { server: stack.server.to_string(), partitions: stack.rows()? }))
    };
    match read.await {
        Err(ReadFailure::NoTable) => Ok(None),
        log => log,
    }
}
