//! DDL evidence from `system.distributed_ddl_queue`. For each query the server reads the whole queue from Keeper.
//!
//! Every answer has one row without an entry, which only says which server answered.

use super::{Entries, EvidenceSource};
use crate::clickhouse::rows::{BacklogRow, DdlQueueRow};
use crate::clickhouse::sql;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use futures::future::BoxFuture;
use publication_protocol::ports::ReadFailure;
use publication_protocol::preflight::{Backlog, EntryState};
use publication_protocol::queue::{ExceptionText, QueueRow};

pub(super) struct QueueTable;

impl EvidenceSource for QueueTable {
    fn entries<'a>(
        &self,
        connection: &'a Connection,
        endpoint: &'a Endpoint,
        cluster: &'a str,
        which: Entries<'a>,
    ) -> BoxFuture<'a, Result<Vec<QueueRow>, ReadFailure>> {
        let query = match which {
            Entries::WithTokens(tokens) => sql::queue(cluster, tokens),
            Entries::Bootstraps => sql::bootstraps(cluster),
            Entries::All => sql::all_ours(cluster),
        };
        Box::pin(async move {
            let (_, rows) = connection.read::<DdlQueueRow>(endpoint, &query).await?;
            rows.into_iter().filter(|row| !row.entry.is_empty()).map(queue_row).collect()
        })
    }

    fn backlog<'a>(
        &self,
        connection: &'a Connection,
        endpoint: &'a Endpoint,
        cluster: &'a str,
    ) -> BoxFuture<'a, Result<Vec<Backlog>, ReadFailure>> {
        Box::pin(async move {
            let (_, rows) = connection.read::<BacklogRow>(endpoint, &sql::backlog(cluster)).await?;
            Ok(rows.into_iter().filter(|row| !row.entry.is_empty()).map(backlog_row).collect())
        })
    }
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
