//! finds the servers without the logs that show deletions from a table that is not replicated, before a load needs them.

use crate::clickhouse::ddl::local::flush_logs;
use crate::clickhouse::sql::{Inner, logs};
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::authority::local::LocalOutcome;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::sql::parse::TableName;
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;

const NEEDED: [&str; 2] = ["part_log", "query_log"];
pub(crate) const TURN_ON: &str = "Turn on part_log and query_log in the configuration of every server. To publish without them, pass --discard-writes or set discardWrites: true.";

/// Says which log the first such server lacks. A server that cannot be read has its own finding.
pub(crate) async fn missing(connection: &Connection) -> Option<String> {
    let (found, _) = connection.at_each(|endpoint| missing_on(connection, endpoint)).await;
    found.into_iter().flatten().next()
}

async fn missing_on(connection: &Connection, endpoint: &Endpoint) -> Result<Option<String>, ReadFailure> {
    let absent = || async move {
        let present: Vec<(String,)> = rows(connection, endpoint, logs::present(&NEEDED)).await?;
        Ok::<_, ReadFailure>(NEEDED.into_iter().find(|log| present.iter().all(|(name,)| name != log)))
    };
    // A new server creates a log's table at its first flush.
    if absent().await?.is_none()
        || flush_logs(connection, endpoint, &NEEDED.join(", ")).await != LocalOutcome::Done
    {
        return Ok(None);
    }
    Ok(absent().await?.map(|log| format!("{} has no system.{log}", endpoint.label())))
}

/// The MergeTree tables that are not replicated, on any server.
pub(crate) async fn plain_tables(connection: &Connection) -> BTreeSet<TableName> {
    let (found, _) = connection.at_each(|endpoint| rows(connection, endpoint, logs::plain_tables())).await;
    found.into_iter().flatten().map(|(database, table)| TableName { database, table }).collect()
}

async fn rows<T: DeserializeOwned>(
    connection: &Connection,
    endpoint: &Endpoint,
    read: Inner,
) -> Result<Vec<T>, ReadFailure> {
    Stack::read(connection, endpoint, &[read]).await?.rows()
}
