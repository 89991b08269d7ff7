//! V-1: reads a table's copies, with one query for each replica. Rows only: the protocol judges.

use super::replicas::cluster_row;
use crate::clickhouse::rows::{Attributed, ClusterViewRow, Held, Read};
use crate::clickhouse::sql;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use clickhouse::Row;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::generation::{Replication, TableRow, identify};
use publication_protocol::placement::{CopiesAnswer, CopiesAsk, Found, Part, ReplicaCopies};
use serde::Deserialize;

/// Name, UUID, engine, `engine_full`, definition and keys.
type Table = (String, String, String, String, String, Vec<String>);
/// Table, ensemble, path, own name, whether it is writable, and all replicas with whether each is active.
type ReplicaRow = (String, String, String, String, u8, Vec<String>, Vec<u8>);

/// [`sql::copies`]
#[derive(Row, Deserialize)]
struct CopiesRow {
    server: String,
    #[serde(rename = "version")]
    _version: String,
    views: Vec<<ClusterViewRow as Held>::Columns>,
    databases: Vec<(String, String)>,
    macros: Vec<(String, String)>,
    tables: Vec<Table>,
    replicas: Vec<ReplicaRow>,
    parts: Vec<(String, String, i64, i64, u64)>,
    detached: Vec<(String, String)>,
    hidden: Vec<(String,)>,
    running: Vec<(String,)>,
}

impl Read for CopiesRow {
    const OF: &'static str = "the table's definition or parts";
}

impl Attributed for CopiesRow {
    fn server(&self) -> &str {
        &self.server
    }
}

pub(super) async fn read(connection: &Connection, ask: &CopiesAsk) -> CopiesAnswer {
    let mut answer = CopiesAnswer::default();
    (answer.replicas, answer.failures) = connection.at_each(|endpoint| one(connection, endpoint, ask)).await;
    answer
}

async fn one(
    connection: &Connection,
    endpoint: &Endpoint,
    ask: &CopiesAsk,
) -> Result<ReplicaCopies, ReadFailure> {
    let (server, rows) = connection.read::<CopiesRow>(endpoint, &sql::copies(ask).here()).await?;
    let [mut row] = <[_; 1]>::try_from(rows).map_err(|_| ReadFailure::Malformed)?;
    let view = row.views.drain(..).map(|columns| cluster_row(&columns.into())).collect();
    let mut its = ReplicaCopies::empty(server, view);
    connection.accept(&mut its.view);
    for table in std::mem::take(&mut row.tables) {
        its.tables.insert(table.0.clone(), found(table, &row)?);
    }
    its.database_engine = row.databases.pop().map(|(_, engine)| engine);
    its.macros = row.macros.into_iter().collect();
    its.hidden = row.hidden.into_iter().map(|(name,)| name).collect();
    its.busy = !row.running.is_empty();
    Ok(its)
}

fn found(
    (name, uuid, engine, engine_full, create_query, keys): Table,
    row: &CopiesRow,
) -> Result<Found, ReadFailure> {
    let replica = row.replicas.iter().find(|replica| replica.0 == name);
    let replication = replica.cloned().map(|(_, zookeeper_name, zookeeper_path, replica_name, ..)| {
        Replication { zookeeper_name, zookeeper_path, replica_name }
    });
    let keys = keys.try_into().map_err(|_| ReadFailure::Malformed)?;
    let table = TableRow { uuid, engine, engine_full, create_query, keys, replication };
    let mut found = Found::new(identify(&table), table.create_query);
    if let Some((.., writable, names, active)) = replica {
        found.writable = *writable != 0;
        found.replicas = names.iter().cloned().zip(active.iter().map(|active| *active != 0)).collect();
    }
    let parts = row.parts.iter().filter(|part| part.0 == name);
    found.parts = parts.map(|(_, id, min, max, bytes)| Part::new(id.clone(), (*min, *max), *bytes)).collect();
    found.detached =
        row.detached.iter().filter(|(table, _)| *table == name).map(|(_, part)| part.clone()).collect();
    Ok(found)
}
