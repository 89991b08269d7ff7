//! lists the records of a control table, and reads many published targets at once. These reads authorise nothing.

use super::authority::raw;
use super::rows::{CatalogRow, RecordKeyRow, ReplicationRow, StoredRow};
use super::sql;
use super::transport::Endpoint;
use super::transport::ask::From;
use super::transport::connection::Connection;
use futures::future::try_join_all;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::generation::{TableFact, table_fact};
use publication_protocol::observation::unread::read_failure;
use publication_protocol::record::{Record, StoredRecord};
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::ServerUuid;
use std::collections::BTreeMap;

/// So many records of the largest size fit one response.
const RECORDS_PER_READ: usize = 64;
/// So many of the longest names fit ClickHouse's default `max_query_size`.
const TARGETS_PER_READ: usize = 1_000;

/// One record of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Listed {
    pub(crate) version: i64,
    /// It may have a retained generation.
    pub(crate) retains: bool,
    /// Its operation has not ended, or it may have a fenced name.
    pub(crate) open: bool,
}

/// Tables by database and name.
pub(crate) type Tables = BTreeMap<(String, String), TableFact>;

/// Every record by its key, from the first replica that answers.
pub(crate) async fn list(connection: &Connection) -> Result<BTreeMap<String, Listed>, Finding> {
    let query = sql::record_keys(connection.control_database()).here();
    let rows = anywhere(connection, |endpoint| connection.read_any::<RecordKeyRow>(endpoint, &query)).await?;
    let listed = |row: RecordKeyRow| {
        (row.target_key, Listed { version: row.version, retains: row.retains != 0, open: row.open != 0 })
    };
    Ok(rows.into_iter().map(listed).collect())
}

/// Gives `each` the records with these keys. One that does not decode is left out: its next publication reports that.
pub(crate) async fn read(
    connection: &Connection,
    keys: &[&str],
    mut each: impl FnMut(StoredRecord),
) -> Result<(), Finding> {
    for keys in keys.chunks(RECORDS_PER_READ) {
        let query = sql::records(connection.control_database(), keys).here();
        for row in anywhere(connection, |endpoint| connection.read_any::<StoredRow>(endpoint, &query)).await?
        {
            if let (Ok(version), Ok(record)) = (u64::try_from(row.version), Record::decode(&raw(row))) {
                each(StoredRecord { record, version });
            }
        }
    }
    Ok(())
}

/// V-1: the records of placed tables.
pub(crate) async fn placed(connection: &Connection) -> Result<Vec<Record>, Finding> {
    let (listed, mut placed) = (list(connection).await?, Vec::new());
    read(connection, &Vec::from_iter(listed.keys().map(String::as_str)), |stored| {
        if stored.record.extension.placement.is_some() || stored.record.extension.transition.is_some() {
            placed.push(stored.record);
        }
    })
    .await?;
    Ok(placed)
}

async fn anywhere<'a, T, F>(
    connection: &'a Connection,
    ask: impl Fn(&'a Endpoint) -> F,
) -> Result<Vec<T>, Finding>
where
    F: Future<Output = Result<Vec<T>, ReadFailure>>,
{
    let mut first = None;
    for endpoint in connection.endpoints() {
        match ask(endpoint).await {
            Ok(rows) => return Ok(rows),
            Err(failure) => first = first.or_else(|| Some(read_failure(endpoint.label(), failure))),
        }
    }
    first.map_or(Ok(Vec::new()), Err)
}

/// What every replica has under the names of these targets, each at its own endpoint.
pub(crate) async fn targets(
    connection: &Connection,
    targets: &[(&str, &str)],
) -> Result<Vec<(ServerUuid, Tables)>, Finding> {
    let one = |endpoint| async move {
        let found = targets_at(connection, endpoint, targets).await;
        found.map_err(|failure| read_failure(endpoint.label(), failure))
    };
    try_join_all(connection.endpoints().iter().map(one)).await
}

async fn targets_at(
    connection: &Connection,
    endpoint: &Endpoint,
    targets: &[(&str, &str)],
) -> Result<(ServerUuid, Tables), ReadFailure> {
    let (server, _) = connection.identify(endpoint).await?;
    let from = From::Server(endpoint, &server);
    let mut tables = Tables::new();
    for targets in targets.chunks(TARGETS_PER_READ) {
        let rows: Vec<CatalogRow> = from.rows(connection, &sql::target_tables(targets)).await?;
        let replicas: Vec<ReplicationRow> = from.rows(connection, &sql::target_replication(targets)).await?;
        let replicas = BTreeMap::from_iter(replicas.iter().map(|row| ((&row.database, &row.table), row)));
        for row in rows {
            let fact = table_fact(&row.with(replicas.get(&(&row.database, &row.name)).copied()));
            tables.insert((row.database, row.name), fact);
        }
    }
    Ok((server, tables))
}
