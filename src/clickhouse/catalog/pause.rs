//! T-6: reads whether the pause of a table without parts has lost an insert. Only a server that has had its error reads the log.

use crate::clickhouse::ddl::local::flush_logs;
use crate::clickhouse::sql::partitions as sql;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::authority::local::LocalOutcome;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::server_error::ACCESS_DENIED;
use std::time::Instant;

/// It is also true if the server has refused some insert, and has no log that could tell which.
pub(super) async fn has_lost_an_insert(
    connection: &Connection,
    endpoint: &Endpoint,
    table: &TableName,
    age_seconds: u64,
) -> Result<bool, ReadFailure> {
    let began = Instant::now();
    // The servers count whole seconds, and the reads of this look have taken some.
    let age_seconds = || age_seconds + began.elapsed().as_secs() + 5;
    let shows = async |read| {
        let mut stack = Stack::read(connection, endpoint, &[read]).await?;
        stack.rows::<(bool,)>()?.pop().map(|(shows,)| shows).ok_or(ReadFailure::Malformed)
    };
    if !shows(sql::may_have_refused(age_seconds())).await? {
        return Ok(false);
    }
    match flush_logs(connection, endpoint, "query_log").await {
        LocalOutcome::Done => {}
        LocalOutcome::Failed(ACCESS_DENIED) => return Err(ReadFailure::AccessDenied),
        _ => return Err(ReadFailure::Unavailable),
    }
    match shows(sql::lost_in_a_pause(table, age_seconds())).await {
        Err(ReadFailure::NoTable) => Ok(true),
        read => read,
    }
}
