//! DDL evidence from `system.distributed_ddl_queue`. For each query the server reads the whole queue from Keeper.
//!
//! Every answer has one row without an entry, which only says which server answered.

use super::Entries;
use crate::clickhouse::rows::{BacklogRow, DdlQueueRow};
use crate::clickhouse::sql;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::observation::backlog::{Backlog, EntryState};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::queue::{ExceptionText, QueueRow};

/// One row for each entry and host. It gives all or fails, because the protocol takes a missing row for a missing entry.
pub(super) async fn entries(
    connection: &Connection,
    endpoint: &Endpoint,
    cluster: &str,
    which: Entries<'_>,
) -> Result<Vec<QueueRow>, ReadFailure> {
    let query = match which {
        Entries::WithTokens(tokens) => sql::queue(cluster, tokens),
        Entries::Bootstraps => sql::bootstraps(cluster),
        Entries::All => sql::all_ours(cluster),
    };
    let (_, rows) = connection.read::<DdlQueueRow>(endpoint, &query).await?;
    rows.into_iter().filter(|row| !row.entry.is_empty()).map(queue_row).collect()
}

/// The entries that the cluster's hosts have not finished, whoever sent them, without their statements.
pub(super) async fn backlog(
    connection: &Connection,
    endpoint: &Endpoint,
    cluster: &str,
) -> Result<Vec<Backlog>, ReadFailure> {
    let (_, rows) = connection.read::<BacklogRow>(endpoint, &sql::backlog(cluster)).await?;
    Ok(rows.into_iter().filter(|row| !row.entry.is_empty()).map(backlog_row).collect())
}

fn queue_row(row: DdlQueueRow) -> Result<QueueRow, ReadFailure> {
    let exception_text = match row.exception_text {
        0 => ExceptionText::Null,
        1 => ExceptionText::Empty,
        2 => ExceptionText::Some,
        _ => return Err(ReadFailure::Malformed),
    };
    Ok(QueueRow {
        entry: row.entry,
        token: row.token,
        cluster: row.cluster,
        query: row.query,
        host: row.host,
        port: row.port,
        status: row.status,
        exception_code: row.exception_code,
        exception_text,
    })
}

fn backlog_row(row: BacklogRow) -> Backlog {
    let state = EntryState::of(&row.status);
    Backlog { entry: row.entry, host: row.host, port: row.port, state, age_s: row.age_s }
}
