//! P-5: reads where the candidate's rows belong, and counts those that are elsewhere. Rows only: the protocol judges.

use crate::clickhouse::rows::{Attributed, Read, rows};
use crate::clickhouse::sql;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use clickhouse::Row;
use futures::future::join_all;
use publication_protocol::admission::distribution::{
    Layout, LayoutAnswer, LayoutAsk, Scan, ScanAnswer, Scanned,
};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::identity::ServerUuid;
use serde::Deserialize;

/// [`sql::layout`]
#[derive(Row, Deserialize)]
struct LayoutRow {
    server: String,
    #[serde(rename = "version")]
    _version: String,
    tables: Vec<(String, String, String)>,
    weights: Vec<(u32, u32)>,
    macros: Vec<(String, String)>,
    versions: Vec<(String, i64)>,
}

rows! {
    /// [`sql::misplaced_rows`]
    ScanRow of "the type of the sharding key" {
        key_type: String,
        rows: u64,
        misplaced: u64,
    }
}

impl Read for LayoutRow {
    const OF: &'static str = "the definition of the Distributed table or the candidate";
}

impl Attributed for LayoutRow {
    fn server(&self) -> &str {
        &self.server
    }
}

pub(super) async fn layouts(connection: &Connection, ask: &LayoutAsk) -> LayoutAnswer {
    let mut answer = LayoutAnswer::default();
    let replicas;
    (replicas, answer.failures) = connection.at_each(|endpoint| layout(connection, endpoint, ask)).await;
    answer.replicas.extend(replicas);
    answer
}

async fn layout(
    connection: &Connection,
    endpoint: &Endpoint,
    ask: &LayoutAsk,
) -> Result<(ServerUuid, Layout), ReadFailure> {
    let (server, rows) = connection.read::<LayoutRow>(endpoint, &sql::layout(ask).here()).await?;
    let [row] = <[_; 1]>::try_from(rows).map_err(|_| ReadFailure::Malformed)?;
    let mut layout = Layout::default();
    layout.tables.extend(row.tables.into_iter().map(|(name, uuid, create)| (name, (uuid, create))));
    layout.weights.extend(row.weights);
    layout.macros.extend(row.macros);
    layout.versions.extend(row.versions);
    Ok((server, layout))
}

/// All shards at once.
pub(super) async fn scans(connection: &Connection, scans: &[Scan]) -> ScanAnswer {
    let found = join_all(scans.iter().map(|one| scan(connection, one))).await;
    scans.iter().map(|scan| scan.server.clone()).zip(found).collect()
}

async fn scan(connection: &Connection, scan: &Scan) -> Result<Scanned, ReadFailure> {
    let endpoint = connection.endpoint_of(&scan.server).await.ok_or(ReadFailure::Unavailable)?;
    // `read` fails if the endpoint reaches another server than before.
    let (_, rows) = connection.read::<ScanRow>(endpoint, &sql::misplaced_rows(scan).here()).await?;
    let [row] = <[_; 1]>::try_from(rows).map_err(|_| ReadFailure::Malformed)?;
    let mut scanned = Scanned::default();
    (scanned.key_type, scanned.rows, scanned.misplaced) = (row.key_type, row.rows, row.misplaced);
    Ok(scanned)
}
