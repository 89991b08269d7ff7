//! reads from the query logs which statements may have deleted rows of a target.

use crate::clickhouse::ddl::local::flush_logs;
use crate::clickhouse::sql::rebuild::logged;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::admission::activity::RunningQuery;
use publication_protocol::admission::deletions::{Deletion, Deletions, DeletionsAsk};
use publication_protocol::authority::local::LocalOutcome;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::server_error::ACCESS_DENIED;

pub(super) async fn read(connection: &Connection, ask: &DeletionsAsk) -> Deletions {
    let one = |endpoint| async move { Ok((endpoint, of_server(connection, endpoint, ask).await?)) };
    let (servers, failures) = connection.at_each(one).await;
    let mut found = Deletions { failures, ..Deletions::default() };
    for (endpoint, statements) in servers {
        match statements {
            Some(statements) => found.statements.extend(statements),
            None => found.unlogged.push(endpoint.label().to_owned()),
        }
    }
    found
}

/// None if the server's log does not cover that time.
async fn of_server(
    connection: &Connection,
    endpoint: &Endpoint,
    ask: &DeletionsAsk,
) -> Result<Option<Vec<Deletion>>, ReadFailure> {
    match flush_logs(connection, endpoint).await {
        LocalOutcome::Done => {}
        LocalOutcome::Failed(ACCESS_DENIED) => return Err(ReadFailure::AccessDenied),
        _ => return Err(ReadFailure::Unavailable),
    }
    let since_ms = ask.since_seconds.cast_unsigned() * 1_000;
    let reads = [
        logged::logged_before(since_ms),
        logged::logs_queries(since_ms),
        logged::deletions(&ask.names, since_ms),
    ];
    let mut stack = match Stack::read(connection, endpoint, &reads).await {
        Err(ReadFailure::NoTable) => return Ok(None),
        read => read?,
    };
    let (earlier, later) = (stack.rows::<(String,)>()?, stack.rows::<(String,)>()?);
    if earlier.is_empty() || later.is_empty() {
        return Ok(None);
    }
    let deletion = |(database, head, partition): (String, String, String)| Deletion {
        query: RunningQuery { database, head, ..RunningQuery::default() },
        partition: Some(partition).filter(|id| !id.is_empty()),
    };
    Ok(Some(stack.rows()?.into_iter().map(deletion).collect()))
}
